"""The async database drivers that applications use."""

from __future__ import annotations

from typing import Final

import pytest

ASYNC_DRIVERS: Final = [
    ("sqlite", "sqlite+aiosqlite"),
    ("postgres", "postgresql+asyncpg"),
    ("postgres", "postgresql+psycopg"),
]
"""The kind of database, and the driver as a URL names it."""
WAYS = [
    ("postgres", "sync"),
    ("postgres", "postgresql+asyncpg"),
    ("sqlite", "sync"),
    ("sqlite", "sqlite+aiosqlite"),
]
EACH_WAY = pytest.mark.parametrize(("app_db", "way"), WAYS, indirect=["app_db"])
"""Runs a test on both databases, with synchronous and with async sessions."""
ON_POSTGRES = pytest.mark.parametrize(("app_db", "way"), WAYS[:2], indirect=["app_db"])
ON_SQLITE = pytest.mark.parametrize(("app_db", "way"), WAYS[2:], indirect=["app_db"])


def async_url(url: str, driver: str) -> str:
    """Return a database's URL with one of these drivers."""
    return f"{driver}:{url.partition(':')[2]}"
