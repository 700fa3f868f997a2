"""Test an inbox and an outbox without a broker.    pytest test_warehouse.py"""

import asyncio

from landed.testing import harness


def test_a_redelivered_order_is_reserved_once(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # for the example's SQLite file
    asyncio.run(deliver_an_order_twice())


async def deliver_an_order_twice():
    import warehouse

    async with warehouse.engine.connect() as conn:
        transaction = await conn.begin()
        await conn.run_sync(warehouse.Base.metadata.create_all)
        async with harness(warehouse.landed, conn) as app:
            for _ in range(2):
                line = {"sku": "tea", "count": 2}
                await app.receive(warehouse.orders, "order.placed", line, id="order-1")
            await app.settle()
            (message,) = app.published(warehouse.stock)
            assert message.data == {"sku": "tea", "reserved": 2}
        await transaction.rollback()
    await warehouse.engine.dispose()
