"""Settings for Landed's transactions, which override server, role and pooler defaults."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

import psycopg

SCHEMA: Final = "landed"
"""The schema that contains Landed's tables."""

SESSION: Final = {
    "jit": "off",
    "search_path": "pg_catalog,pg_temp",
    "idle_in_transaction_session_timeout": "60000",
}
"""Settings for sessions that only Landed uses.

- JIT is off, because compiling these short statements costs far more than running them.
- The search path is fixed, so that objects in other schemas cannot run with Landed's privileges.
- The idle timeout (in milliseconds) releases the locks of an unreachable host before TCP would.
"""

SET_LOCALLY: Final = (
    "pg_catalog.set_config('jit', 'off', true),"
    " pg_catalog.set_config('search_path', 'pg_catalog,pg_temp', true)"
)
"""A select list that sets ``jit`` and ``search_path`` for the current transaction only, because a
pooler may give the session to another client.
"""


@contextmanager
def transaction(connection: psycopg.Connection[Any]) -> Iterator[None]:
    """Run a block in a transaction with Landed's settings.

    The isolation level is always READ COMMITTED, so that statements after a lock wait see the
    previous holder's commit.
    """
    with connection.transaction():
        connection.execute(
            "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;"
            " SET LOCAL jit = off; SET LOCAL search_path = pg_catalog, pg_temp;"
            " SET LOCAL idle_in_transaction_session_timeout = '60s'"
        )
        yield
