"""A ledger joins a user's transaction, whichever driver the user's engine has."""

from __future__ import annotations

import pytest
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from landed.effects.errors import NotInTransactionError
from landed.effects.transactions.tx import Tx
from tests.both_databases.conftest import LedgerDb
from tests.both_databases.declarations import Charge, shop
from tests.support.async_drivers import ASYNC_DRIVERS, async_url


@pytest.mark.parametrize(("ledger_db", "driver"), ASYNC_DRIVERS, indirect=["ledger_db"])
async def test_an_async_session_of_every_driver_is_joined(ledger_db: LedgerDb, driver: str):
    """Guards against asking a driver what only another one knows."""
    engine = create_async_engine(async_url(ledger_db.url, driver))
    with shop(ledger_db) as made:
        async with AsyncSession(engine) as session, session.begin():
            await session.run_sync(
                lambda mine: made.ledger.join(mine).request(
                    made.collect, "i1/collect", Charge("i1", 1200)
                )
            )
        assert await made.ledger.effect(made.collect, "i1/collect") is not None
        async with engine.connect() as conn:
            await conn.execution_options(isolation_level="AUTOCOMMIT")
            await conn.begin()
            with pytest.raises(NotInTransactionError, match="autocommit"):
                await conn.run_sync(made.ledger.join)
    await engine.dispose()


async def test_an_effect_is_undone_with_the_savepoint_of_a_session(ledger_db: LedgerDb):
    """A session sets its savepoint only with its next statement, and ours are not its own."""
    with shop(ledger_db) as made:

        def work(tx: Tx) -> None:
            savepoint = tx.session.begin_nested()
            tx.request(made.collect, "undone", Charge("i1", 1200))
            savepoint.rollback()
            tx.request(made.collect, "kept", Charge("i2", 1200))

        made.ledger.transact(work)
        assert await made.ledger.effect(made.collect, "undone") is None
        assert await made.ledger.effect(made.collect, "kept") is not None
