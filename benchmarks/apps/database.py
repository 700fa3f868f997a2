"""The sessions of the async applications."""

import os

from benchmarks.apps.common import DATABASE_URL
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine

POOLS = {
    "large": {"pool_size": 15, "max_overflow": 0},  # no side reconnects
    "default": {},  # keeps five connections
    "fitted": {"pool_size": 8, "max_overflow": 7},  # keeps one for each slot
}
POOL = POOLS[os.environ.get("BENCH_POOL", "large")]
ASYNCPG_URL = DATABASE_URL.replace("postgresql:", "postgresql+asyncpg:", 1)
sessions = async_sessionmaker(create_async_engine(ASYNCPG_URL, **POOL))
