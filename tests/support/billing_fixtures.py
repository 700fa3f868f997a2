"""The bank, the bus and the databases of the tests that run the billing service."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from landed.testing import FaultyApi

SQLITE_FIRST = pytest.mark.parametrize(
    "app_db", ["sqlite", pytest.param("postgres", marks=pytest.mark.long)], indirect=True
)
"""Each of these tests starts a process, so only `make long` runs them on PostgreSQL."""


@pytest.fixture
def bank() -> Iterator[FaultyApi]:
    with FaultyApi() as running:
        yield running


@pytest.fixture
def bus(tmp_path: Path) -> Path:
    return tmp_path / "bus"
