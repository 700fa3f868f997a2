"""Transactions that number messages and effects with the same order keys."""

import asyncio

import pytest
from sqlalchemy import select, text

from landed.effects import Contract, Fence
from landed.outbox import Delivered
from tests.support.databases import on_postgres
from tests.support.effect_shop import EffectShop
from tests.support.internals import order_heads


class Sink:
    """A destination that never responds to the key ``slow``."""

    def __init__(self):
        self.received = asyncio.Queue()

    async def send(self, message):
        self.received.put_nowait(message)
        if message.order_key == "slow":
            await asyncio.Event().wait()
        return Delivered()


@on_postgres
@pytest.mark.parametrize("version", [None, "{revision}"])
async def test_transactions_that_use_order_keys_in_opposite_order_do_not_deadlock(app_db, version):
    shop, sink = EffectShop(app_db, contract=Contract(fence=Fence())), Sink()
    stock = shop.landed.outbox("stock", sink)
    reserve = shop.effect(key="{order}/{revision}", order_by="{order}", version=version)

    def use(db, sku, revision):
        db.execute(text("SET LOCAL lock_timeout = 1000"))  # one thread runs both transactions
        stock.publish(db, "reserved", revision, key=sku)
        reserve.later(db, sku, revision)

    async with shop:
        with shop.sessions() as first, shop.sessions() as second:
            for db, sku, revision in (second, 7, 2), (first, 8, 1), (second, 8, 2), (first, 7, 1):
                use(db, sku, revision)
            with first.begin_nested() as savepoint:
                use(first, 7, 9)
                savepoint.rollback()
            use(second, 7, 3)
            first.execute(text("SET CONSTRAINTS ALL IMMEDIATE"))
            locks = "SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid() AND objsubid = 2"
            assert first.scalar(text(locks)) > 1, "the commit locks its keys before it numbers them"
            first.commit()
            second.commit()
        await shop.work()
    with app_db.engine.connect() as conn:  # Python and SQL hash a key alike
        assert conn.scalar(select(order_heads.c.last_version).filter_by(order_key="order/7")) == 3
    sent = [sink.received.get_nowait() for _ in range(sink.received.qsize())]
    fences = [(one.url.path, one.headers["landed-fence"]) for one in shop.requested]
    for sku, revisions in (7, [1, 2, 3]), (8, [1, 2]):
        messages = [(int(one.data), one.order_seq) for one in sent if one.order_key == str(sku)]
        assert messages == [(n, n) for n in revisions]
        expected = [(f"/charge/{sku}/{n}", f"acme/order%2F{sku}/{n}") for n in revisions]
        assert [one for one in fences if f"/{sku}/" in one[0]] == expected
