"""A projection writes and rebuilds each tenant's rows as that tenant."""

from __future__ import annotations

import asyncio
import random
from collections import Counter

import pytest
from sqlalchemy import create_engine, delete, insert, select
from sqlalchemy.orm import Session

from landed import Key
from landed.aggregates import AggregateEvent, Store
from tests.aggregates.shop import Cart, add, evolve_cart
from tests.runtime.functions.multi_tenant_shop import (
    TENANTS,
    MultiTenantShop,
    create_tables,
    notes,
    stored_notes,
)
from tests.support.internals import projection_versions

pytestmark = pytest.mark.slow


def add_twice(own: Cart, shared: Cart):
    return add(own, "new"), add(shared, "new")


@pytest.mark.parametrize(
    ("style", "driver"), [("search_path", None), ("rls", "psycopg"), ("translate", None)]
)
async def test_a_projection_writes_each_tenants_rows_only_under_that_tenant(
    empty_postgres, style, driver
):
    create_tables(empty_postgres)
    if style == "rls":
        execute(empty_postgres, "GRANT DELETE ON notes TO app_user")
    shop, rng, expected = (
        MultiTenantShop(empty_postgres, style, driver),
        random.Random(1),
        Counter(),
    )
    landed, store = shop.landed, Store(shop.landed, empty_postgres.replace("+psycopg", ""))
    carts = store.aggregate("cart", Cart(), evolve_cart)

    def reset(db: Session) -> None:
        db.execute(delete(notes))

    projection = store.projection("notes", version=1, reset=shop.flavored(reset))

    def forget(id: str, db: Session) -> None:
        reset(db)

    def add_note(event: AggregateEvent, db: Session) -> None:
        db.execute(insert(notes).values(text=f"{event.data.product} of {event.tenant}"))

    projection.on(carts)(shop.flavored(add_note))
    projection.on_erased(carts)(shop.flavored(forget))
    await landed.start()
    for number in range(9):
        tenant = rng.choice(TENANTS)
        with landed.for_tenant(tenant):
            await store.execute(carts["same id"], add, str(number), key=Key.shared(str(number)))
        expected[tenant, f"{number} of {tenant}"] = 1
    for _ in range(2):
        await projection.rebuild()
        assert stored_notes(empty_postgres) == expected
    for tenant, count in Counter(tenant for tenant, _ in expected).items():
        with landed.for_tenant(tenant):
            await projection.wait(carts["same id"].at(count), timeout=0)
    await erase(landed, store, tenant, carts["same id"])
    left = {one: 1 for one in expected if one[0] != tenant}
    assert stored_notes(empty_postgres) == left
    # The reset also runs for a tenant that has no aggregate left.
    table = (
        "notes VALUES ('stale', '{0}')"
        if style == "rls"
        else "\"tenant_{0}\".notes VALUES ('stale')"
    )
    execute(empty_postgres, "INSERT INTO " + table.format(tenant))
    await projection.rebuild()
    assert stored_notes(empty_postgres) == left
    await landed.close()
    if disposed := shop.engine.dispose():
        await disposed


async def test_a_projection_rebuild_skips_a_tenant_that_was_erased_and_dropped(empty_postgres):
    create_tables(empty_postgres)
    shop = MultiTenantShop(empty_postgres, "search_path", None)
    landed, store = shop.landed, Store(shop.landed)
    carts = store.aggregate("cart", Cart(), evolve_cart)
    totals = store.aggregate("total", Cart(), evolve_cart, shared=True)
    projection = store.projection("notes", version=1, reset=lambda db: db.execute(delete(notes)))

    @projection.on(carts)
    @projection.on(totals)
    def add_note(event: AggregateEvent, db: Session) -> None:
        assert shop.tenant.get(None) == event.tenant
        if event.tenant is not None:
            db.execute(insert(notes).values(text=event.data.product))

    await landed.start()
    assert await projection.rebuild() == 0
    for tenant in ("acme", "7"):
        with landed.for_tenant(tenant):
            await store.execute((carts["a"], totals["all"]), add_twice, key=Key.shared(tenant))
    caller = shop.tenant.set("acme")  # as in an operator's route
    assert await projection.rebuild() == 4
    shop.tenant.reset(caller)
    await erase(landed, store, "7", carts["a"])
    execute(empty_postgres, "DROP SCHEMA tenant_7 CASCADE")
    assert await projection.rebuild() == 3
    await landed.close()
    shop.engine.dispose()


async def erase(landed, store: Store, tenant: str, cart) -> None:
    """Erase a tenant's only cart, and work until the projection has noticed."""
    with landed.for_tenant(tenant):
        id = (await store.load(cart)).id
        await store.erase(cart)
    query = select(projection_versions).filter_by(tenant=tenant, aggregate_id=id)
    async with asyncio.timeout(30):
        while await landed.runtime.database.read(lambda db: db.conn.execute(query).all()):
            await landed.worker(queues=["projection"]).run_until_idle()


def execute(url: str, statement: str) -> None:
    engine = create_engine(url)
    with engine.begin() as conn:
        conn.exec_driver_sql(statement)
    engine.dispose()
