"""A projection writes and rebuilds each tenant's rows as that tenant."""

from __future__ import annotations

import asyncio
import random
from collections import Counter

import pytest
from sqlalchemy import create_engine, insert, select
from sqlalchemy.orm import Session

from landed import Aggregate, AggregateEvent, Landed, event
from landed._internal.errors import StorageError
from landed.cli.app import run
from landed.db.tables import projection_versions
from tests.both_databases.tenants.shop import TENANTS, Shop, create_tables, notes, stored_notes


class Pad(Aggregate):
    @event
    def written(self, text: str) -> None: ...


class Counted(Aggregate, shared=True):
    @event
    def counted(self) -> None: ...


def write(pad: Pad, text: str, counter: Counted | None = None) -> None:
    pad.written(text)
    if counter is not None:
        counter.counted()


@pytest.mark.real_loop
@pytest.mark.parametrize(
    ("style", "driver"), [("search_path", None), ("rls", "psycopg"), ("translate", None)]
)
async def test_a_projection_writes_each_tenants_rows_only_under_that_tenant(
    empty_postgres, style, driver
):
    create_tables(empty_postgres)
    if style == "rls":
        execute(empty_postgres, "GRANT DELETE ON notes TO app_user")
    shop, rng, expected = Shop(empty_postgres, style, driver), random.Random(1), Counter()
    landed = shop.landed
    projection = landed.projection("notes", tables=[notes])

    def add_note(event: AggregateEvent, db: Session) -> None:
        db.execute(insert(notes).values(text=f"{event.data.text} of {event.tenant}"))

    projection.on(Pad.written)(shop.flavored(add_note))
    await landed.start()
    for number in range(9):
        tenant = rng.choice(TENANTS)
        with landed.for_tenant(tenant):
            await landed.run(write, key=number, pad="same id", text=str(number))
        expected[tenant, f"{number} of {tenant}"] = 1
    for _ in range(2):
        await projection.rebuild()
        assert stored_notes(empty_postgres) == expected
    for tenant, count in Counter(tenant for tenant, _ in expected).items():
        with landed.for_tenant(tenant):
            await projection.wait(Pad, "same id", count, timeout=0)
    # The rows of a tenant go with the rebuild even if it has no aggregate left.
    await erase(landed, empty_postgres, tenant, "same id")
    await projection.rebuild()
    assert stored_notes(empty_postgres) == {one: 1 for one in expected if one[0] != tenant}
    await landed.close()
    if disposed := shop.engine.dispose():
        await disposed


@pytest.mark.real_loop
async def test_a_projection_rebuild_succeeds_when_some_schemas_lack_its_tables(empty_postgres):
    create_tables(empty_postgres)
    execute(empty_postgres, "DROP TABLE notes; INSERT INTO tenant_acme.notes VALUES ('old')")
    shop = Shop(empty_postgres, "search_path", None)
    landed = shop.landed
    projection = landed.projection("notes", tables=[notes])

    @projection.on(Pad.written, Counted.counted)
    def add_note(event: AggregateEvent, db: Session) -> None:
        if event.tenant is not None:
            db.execute(insert(notes).values(text=event.data.text))

    await landed.start()
    assert await projection.rebuild() == 0
    for tenant in ("acme", "7"):
        with landed.for_tenant(tenant):
            await landed.run(write, key=1, pad="a", text="new", counter="all")
    with pytest.raises(StorageError, match="has rows that this projection did not write"):
        await projection.rebuild()
    execute(empty_postgres, "DELETE FROM tenant_acme.notes")
    assert await projection.rebuild() == 4
    await erase(landed, empty_postgres, "7", "a")
    execute(empty_postgres, "DROP SCHEMA tenant_7 CASCADE")
    assert await projection.rebuild() == 3
    await landed.close()
    shop.engine.dispose()


async def erase(landed: Landed, url: str, tenant: str, pad: str) -> None:
    """Erase a pad, and work until the projection has noticed. PostgreSQL may hide that briefly."""
    options = ["--log", url.replace("+psycopg", ""), "--app-name", "shop", "--yes"]
    assert await asyncio.to_thread(run, ["erase", f"{tenant}:Pad/{pad}", *options]) == 0
    query = select(projection_versions).filter_by(tenant=tenant, aggregate_id=pad)
    async with asyncio.timeout(30):
        while await landed.runtime.database.read(lambda db: db.conn.execute(query).all()):
            await landed.worker(queues=["projection"]).run_until_idle()


def execute(url: str, statement: str) -> None:
    engine = create_engine(url)
    with engine.begin() as conn:
        conn.exec_driver_sql(statement)
    engine.dispose()
