"""The async database drivers that applications use."""

from __future__ import annotations

from typing import Final

ASYNC_DRIVERS: Final = [
    ("sqlite", "sqlite+aiosqlite"),
    ("postgres", "postgresql+asyncpg"),
    ("postgres", "postgresql+psycopg"),
]
"""The kind of database, and the driver as a URL names it."""


def async_url(url: str, driver: str) -> str:
    """Return a database's URL with one of these drivers."""
    return f"{driver}:{url.partition(':')[2]}"
