"""The settings of each of the log's transactions."""

from __future__ import annotations

import pytest

from landed.log.postgres.connections import SESSION, open_connection, transaction
from landed.log.postgres.dsn import parse_dsn


@pytest.mark.parametrize("is_dedicated", [True, False])
def test_log_transactions_have_a_one_minute_idle_in_transaction_timeout(
    postgres_url: str, is_dedicated: bool
) -> None:
    """Locks of a machine that is gone, held for as long as TCP takes to notice it: two hours."""
    dsn = parse_dsn(postgres_url)
    with open_connection(dsn.with_settings(SESSION) if is_dedicated else dsn) as connection:
        if is_dedicated:
            found = connection.execute("SHOW idle_in_transaction_session_timeout").fetchone()
        else:
            with transaction(connection):
                found = connection.execute("SHOW idle_in_transaction_session_timeout").fetchone()
    assert found == ("1min",)
