"""Settings, sessions and timestamps shared by the applications that the benchmarks start."""

import os
import time

from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine

DATABASE_URL = os.environ["BENCH_DATABASE_URL"]
ASYNCPG_URL = DATABASE_URL.replace("postgresql:", "postgresql+asyncpg:", 1)
POOL = {"pool_size": 15, "max_overflow": 0}
"""Every side keeps its connections. SQLAlchemy's default pool reopens all but five under load."""
BATCH = 50
PROVIDER_URL = os.environ["BENCH_PROVIDER_URL"]
_MARKS = os.open(os.environ["BENCH_MARKS"], os.O_WRONLY | os.O_APPEND)
sessions = async_sessionmaker(create_async_engine(ASYNCPG_URL, **POOL))


def mark(event: str, key: int) -> None:
    """Record the time of an event. The monotonic clock is shared by all processes."""
    os.write(_MARKS, f"{event} {key} {time.monotonic()}\n".encode())
