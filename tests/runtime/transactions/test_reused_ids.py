"""Keys that have the id of a row, on SQLite, which gives a deleted row's id to the next one."""

from contextlib import nullcontext, suppress
from functools import partial

import pytest
from pydantic import BaseModel
from sqlalchemy import delete, insert
from sqlalchemy.dialects import sqlite
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from landed import ConfigurationError
from tests.support.databases import on_sqlite
from tests.support.sample_app import SampleApp


class Base(DeclarativeBase): ...


class SalesOrder(Base):
    __tablename__ = "sales_orders"
    id: Mapped[int] = mapped_column(primary_key=True)


class Invoice(Base):
    __tablename__ = "invoices"
    __table_args__ = ({"sqlite_autoincrement": True},)
    id: Mapped[int] = mapped_column(primary_key=True)


class Import(Base):
    __tablename__ = "imports"
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False, default=1)


class ReusedIdShop(SampleApp):
    def __init__(self, db, driver=None):
        super().__init__(db, driver)
        with db.engine.begin() as conn:
            Base.metadata.create_all(conn)

        @self.landed.effect(self.api, key="{sales_order}")
        def charge(api, sales_order: int):
            return api.post("/charges")

        @self.landed.job(key="{sales_order_id}", atomic=False)
        def ship(sales_order_id: int) -> None: ...

        @self.landed.job(key="{invoice}", atomic=False)
        def send(invoice: int) -> None: ...

        @self.landed.job(key="{import_id}", atomic=False)
        def load(import_id: int) -> None: ...

        def sell(db: Session) -> None:
            replace_row(db, SalesOrder, charge.later)

        self.sell = None if driver else self.landed.job(retries=0)(sell)
        self.calls = {
            "effect": charge.later,
            "job": ship.later,
            "many": lambda db, key: ship.later_many(db, [(key,)])[0],
            "invoice": send.later,
            "import": load.later,
        }

    async def transact(self, work):
        if self.sessions.class_.__name__ == "AsyncSession":
            async with self.sessions.begin() as db:
                return await db.run_sync(work)
        with self.sessions.begin() as db:
            return work(db)


def replace_row(db, model, later, *, in_savepoint=False):
    """Delete all rows, insert one, and enqueue its work twice. Return whether that was new."""
    db.execute(delete(getattr(model, "func", model)))
    with db.begin_nested() if in_savepoint else nullcontext():
        db.add(row := model())
        db.flush()
    created = later(db, row.id).created
    assert not later(db, row.id).created
    return created


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("driver", [None, "sqlite+aiosqlite"])
@pytest.mark.parametrize("call", ["effect", "job", "many"])
@pytest.mark.parametrize("in_savepoint", [False, True])
async def test_a_new_row_does_not_get_the_work_of_a_deleted_one(app_db, driver, call, in_savepoint):
    async with ReusedIdShop(app_db, driver) as shop:

        def work(db):
            return replace_row(db, SalesOrder, shop.calls[call], in_savepoint=in_savepoint)

        assert await shop.transact(work)
        with pytest.raises(ConfigurationError, match="sqlite_autoincrement"):
            await shop.transact(work)


class Reference(BaseModel):
    id: int


def add_row(db):
    db.add(row := SalesOrder())
    db.flush()
    return row.id


def add_rows(db):
    db.add_all(rows := [SalesOrder(), SalesOrder()])
    db.flush()
    return rows[0].id


def insert_row(db):
    return db.execute(insert(SalesOrder)).inserted_primary_key[0]


@on_sqlite
@pytest.mark.parametrize("create", [add_row, add_rows, insert_row])
@pytest.mark.parametrize("is_nested", [False, True])
async def test_a_reused_id_is_noticed_if_a_helper_returns_only_that_id(app_db, create, is_nested):
    shop = ReusedIdShop(app_db)

    @shop.landed.job(key="{sales_order.id}", atomic=False)
    def pack(sales_order: Reference) -> None: ...

    def work(db):
        db.execute(delete(SalesOrder))
        id = create(db)
        return pack.later(db, Reference(id=id)) if is_nested else shop.calls["effect"](db, id)

    async with shop:
        await shop.transact(work)
        with pytest.raises(ConfigurationError, match="sqlite_autoincrement"):
            await shop.transact(work)


@on_sqlite
@pytest.mark.parametrize("prefix", ["OR IGNORE", "OR ABORT", "upsert"])
async def test_an_insert_that_meets_an_existing_row_is_not_taken_for_a_new_one(app_db, prefix):
    statement = sqlite.insert(SalesOrder).values(id=1)
    statement = (
        statement.on_conflict_do_nothing() if prefix == "upsert" else statement.prefix_with(prefix)
    )

    def work(db):
        with suppress(IntegrityError), db.begin_nested():
            db.execute(statement)
        return shop.calls["effect"](db, 1).created

    async with ReusedIdShop(app_db) as shop:
        assert [await shop.transact(work) for _ in range(2)] == [True, False]


@on_sqlite
async def test_an_id_that_the_application_assigns_is_not_taken_for_a_reused_one(app_db):
    async with ReusedIdShop(app_db) as shop:

        def work(db):
            return replace_row(db, partial(SalesOrder, id=583231), shop.calls["job"])

        assert [await shop.transact(work) for _ in range(2)] == [True, False]


@on_sqlite
async def test_an_insert_whose_result_is_not_read_can_commit(app_db):
    async with ReusedIdShop(app_db) as shop:
        await shop.transact(
            lambda db: bool(db.execute(insert(SalesOrder).returning(SalesOrder.id)))
        )
        assert await shop.transact(lambda db: db.get(SalesOrder, 1) is not None)


async def test_a_job_that_meets_a_reused_id_opens_an_incident(app_db):
    async with ReusedIdShop(app_db) as shop:
        for _ in range(2):
            shop.enqueue(shop.sell)
            await shop.work()
        errors = [incident["error"]["text"] for incident in await shop.incidents()]
    assert len(shop.requested) == 1 + app_db.is_postgres
    assert ["sqlite_autoincrement" in error for error in errors] == [True] * (
        not app_db.is_postgres
    )


@on_sqlite
@pytest.mark.parametrize(
    ("model", "call", "is_new"),
    [(Invoice, "invoice", True), (Import, "import", False), (Import, "effect", False)],
    ids=["AUTOINCREMENT", "an assigned id", "another model with that id"],
)
async def test_other_new_rows_are_not_taken_for_a_reused_id(app_db, model, call, is_new):
    async with ReusedIdShop(app_db) as shop:
        results = [
            await shop.transact(lambda db: replace_row(db, model, shop.calls[call]))
            for _ in range(2)
        ]
    assert results == [True, is_new]
