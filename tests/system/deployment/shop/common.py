"""Settings and effects that the three versions of the shop share."""

import os
from datetime import timedelta
from pathlib import Path

from landed import Api

RELEASE = int(Path(os.environ["SHOP_RELEASE_FILE"]).read_text(encoding="utf-8"))
"""Stands for the checked-out code. A process reads it when it imports the application."""
DATABASE_URL = os.environ["SHOP_DATABASE_URL"]
CONNECT_ARGS = (
    {"timeout": 5, "statement_cache_size": 0, "prepared_statement_cache_size": 0}
    if "asyncpg" in DATABASE_URL
    else {"connect_timeout": 5, "prepare_threshold": None}
)
ENGINE_OPTIONS = {"connect_args": CONNECT_ARGS, "pool_pre_ping": True}
TIMEOUT_S = 15

bank = Api("bank", os.environ["SHOP_BANK_URL"], idempotency_ttl=timedelta(days=1))
post = Api("post", os.environ["SHOP_POST_URL"])
