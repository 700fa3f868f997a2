"""The example of a shop that is paid by webhook, on each driver that its reader may have."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from tests.support.async_drivers import async_url


@pytest.mark.parametrize("driver", ["postgresql+asyncpg", "postgresql+psycopg"])
def test_the_paid_orders_example_captures_and_emails_once_with_each_postgres_driver(
    empty_postgres: str, driver: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against records that only one driver can write in the application's own session."""
    import test_examples

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("DATABASE_URL", async_url(empty_postgres, driver))
    monkeypatch.setattr(test_examples._Bank, "keys", [])
    sys.modules.pop("paid_orders", None)
    try:
        test_examples.test_the_paid_orders_example_captures_and_emails_once_with_each_postgres_driver(
            monkeypatch
        )
    finally:
        del sys.modules["paid_orders"]  # other tests import it for another database
