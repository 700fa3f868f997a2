"""Test a paid order without a worker, a network or sleeps.    pytest test_paid_orders.py"""

import asyncio

from landed.testing import harness


def test_a_paid_order_is_captured_and_emailed():
    asyncio.run(pay_an_order())


async def pay_an_order():
    import paid_orders as shop

    async with shop.engine.connect() as conn:
        transaction = await conn.begin()
        await conn.run_sync(shop.Base.metadata.create_all)
        async with harness(shop.landed, conn) as world:
            async with shop.sessions.begin() as db:
                order = (await shop.create_order(db, "ann@example.org")).id
            checkout = {"client_reference_id": str(order), "payment_intent": "pi_1"}
            await world.receive(shop.stripe, "checkout.session.completed", checkout)
            await world.settle()
            assert world.sent(shop.capture) == [{"order": order, "payment": "pi_1"}]
            assert world.sent(shop.thank) == [{"order": order, "to": "ann@example.org"}]
        await transaction.rollback()  # nothing is left
    await shop.engine.dispose()
