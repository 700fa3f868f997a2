"""``landed.run`` with SQLAlchemy: its session, its value, and keys that a task names itself."""

import asyncio
import dataclasses
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import partial
from types import FunctionType
from typing import Any

import pytest
from pydantic import BaseModel, Field, create_model
from sqlalchemy import event, text
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session

from landed import ConfigurationError, Key, KeyProblem, Landed, Rejected
from tests.idempotency.shop import write
from tests.support.databases import on_postgres, on_sqlite

KEY = partial(Key.shared, "k")


class SoldOut(Rejected):
    def __init__(self, item):
        super().__init__("sold_out", status=402)
        self.item = item


def place(db, item="tea", *, count=1) -> str:
    write(db, item)
    if item == "jam":
        raise SoldOut(item)
    return f"{count} {item} {uuid.uuid4()}"


def ship(db, item="tea") -> str:
    return item


def run(shop, function, *args, key=None, **kwargs):
    with shop.sessions() as db:
        return shop.landed.run_sync(function, key or KEY(), db, *args, **kwargs)


# --- Shared keys


def test_a_retry_of_a_shared_key_is_the_same_function_with_equal_arguments(shop):
    first = run(shop, place, "tea", count=Decimal("2.0"))
    assert run(shop, place, count=2, item="tea") == first
    for other in (partial(run, shop, place, "tea", count=3), partial(run, shop, ship, "tea")):
        with pytest.raises(KeyProblem, match="idempotency_key_reused"):
            other()
    assert shop.notes() == ["tea"]


@on_sqlite
def test_a_call_that_a_retry_could_not_be_compared_with_raises_before_it_runs(shop):
    with pytest.raises(ConfigurationError, match=r"must be a Key, not str"):
        run(shop, place, key="a header's value")
    with pytest.raises(ConfigurationError, match="Define the function in a module"):
        run(shop, lambda db: place(db, "tea"))
    with pytest.raises(ConfigurationError, match="plain data"):
        run(shop, place, "tea", count=object())
    with pytest.raises(ConfigurationError, match="takes a Session after the key"):
        shop.landed.run_sync(place, KEY())
    with pytest.raises(ConfigurationError, match="With a Session, write"):
        asyncio.run(shop.landed.run(place, KEY(), shop.sessions()))
    assert shop.notes() == []


def test_a_retry_raises_the_same_subclass_of_rejected(shop):
    for _ in "ab":
        with pytest.raises(SoldOut) as raised:
            run(shop, place, "jam")
        assert (raised.value.item, raised.value.status, shop.notes()) == ("jam", 402, [])


def test_a_rejection_keeps_its_subclass_after_a_move_and_after_its_erasure(
    shop, monkeypatch, caplog
):
    def reject():
        with pytest.raises(Rejected) as raised:
            run(shop, place, "jam")
        return type(raised.value), raised.value.status

    reject()
    monkeypatch.setattr(SoldOut, "__module__", "shop.errors")
    assert reject() == (SoldOut, 402)
    assert asyncio.run(shop.landed.purge_responses(older_than=timedelta(0))) == 1
    assert reject() == (SoldOut, 402)
    SoldOut.__qualname__ = "Renamed"
    try:
        assert reject() == (Rejected, 402)
    finally:
        SoldOut.__qualname__ = "SoldOut"
    assert "SoldOut is replayed as a plain Rejected" in caplog.text


@on_sqlite
async def test_run_in_a_begin_block_raises_before_the_function_starts(shop):
    refused = partial(pytest.raises, ConfigurationError, match=r"with sessions\(\) as db")
    with shop.sessions.begin() as db, refused():
        shop.landed.run_sync(place, KEY(), db)
    engine = create_async_engine(shop.engine.url.set(drivername="sqlite+aiosqlite"))
    async with async_sessionmaker(engine).begin() as db:
        with refused():
            await shop.landed.run(ship, KEY(), db)
    assert shop.notes() == []
    with shop.sessions(autobegin=False) as db:
        db.begin()
        shop.landed.run_sync(place, KEY(), db)
    assert shop.notes() == ["tea"]


@on_postgres
def test_a_rejection_is_not_reported_if_a_duplicate_takes_the_key_before_it_is_stored(shop):
    """Its caller might compensate for an operation that the duplicate completes."""
    is_sold_out = iter([True, False])
    ship.is_sold_out = lambda: next(is_sold_out)
    with shop.sessions() as db:
        event.listen(db, "after_rollback", lambda _: run(shop, reserve), once=True)
        with pytest.raises(KeyProblem, match="idempotency_key_in_use"):
            shop.landed.run_sync(reserve, KEY(), db)
    assert run(shop, reserve) == "reserved"


def reserve(db) -> str:
    if ship.is_sold_out():
        raise SoldOut("tea")
    return "reserved"


# --- Values


@dataclasses.dataclass
class Placed:
    total: Decimal
    at: datetime
    lines: dict[str, int]


class Receipt(BaseModel):
    order_id: int = Field(serialization_alias="orderId")
    note: str = ""


VALUES = {
    "dataclass": Placed(Decimal("1.50"), datetime(2026, 1, 2, tzinfo=UTC), {"b": 1, "a": 2}),
    "model": Receipt(order_id=1),
    "models": [Receipt(order_id=1, note="")],
    "nothing": None,
    "vague": {"total": Decimal(1)},
    "entity": object(),
    "pair": ({}, 201),
    "huge": "x" * 2_000_000,
}


def look_up(db, name):
    write(db, name)
    return VALUES[name]


def look_up_returning(kind):
    """Return ``look_up`` as a release with another return annotation defines it."""
    function = FunctionType(look_up.__code__, globals())
    function.__annotations__ = {"return": kind}
    return function


@on_sqlite
@pytest.mark.parametrize(
    ("name", "kind"),
    [("vague", dict), ("entity", object), ("pair", Any), ("huge", str), ("model", "Undefined")],
)
def test_a_value_that_a_retry_would_not_receive_unchanged_saves_nothing(shop, name, kind):
    with pytest.raises(ConfigurationError, match="look_up"):
        run(shop, look_up_returning(kind), name)
    assert shop.notes() == []


@on_sqlite
async def test_a_retry_whose_value_has_an_older_type_or_was_erased_is_not_a_rejection(shop):
    run(shop, look_up_returning(Receipt), "model")
    newer = look_up_returning(create_model("Receipt", total=(int, ...)))
    with pytest.raises(KeyProblem, match="outcome_unknown"):
        run(shop, newer, "model")
    assert await shop.landed.purge_responses(timedelta(0)) == 1
    with pytest.raises(KeyProblem, match="response_expired"):
        run(shop, newer, "model")
    assert shop.notes() == ["model"]


# --- The session


def commit_early(db) -> None:
    write(db, "early")
    db.commit()


def nest(db) -> str:
    return Landed("tests").run_sync(place, Key.shared("inner"), db)


def nest_in_another_session(db) -> str:
    return nest(Session(db.bind))


async def place_async(db, item="tea") -> str:
    return await db.run_sync(place, item)


@on_sqlite
@pytest.mark.parametrize(
    ("function", "fix"),
    [
        (commit_early, r"db\.flush\(\).*@landed\.once"),
        (nest, "directly"),
        (nest_in_another_session, "atomic=False"),
        (place_async, "AsyncSession"),
    ],
)
def test_a_function_that_is_not_one_transaction_raises_with_the_fix(shop, function, fix):
    with pytest.raises(ConfigurationError, match=fix):
        run(shop, function)
    assert shop.notes() == []


def test_a_session_in_autocommit_mode_raises(make_shop):
    shop = make_shop(isolation_level="AUTOCOMMIT")
    with pytest.raises(ConfigurationError, match="autocommit mode"):
        run(shop, place)
    assert shop.notes() == []


def relax_durability(db) -> None:
    db.execute(text("SET LOCAL synchronous_commit = off"))


@on_postgres
def test_the_commit_is_durable_although_the_application_has_turned_that_off(shop):
    seen = []
    with shop.sessions() as db:
        show = text("SHOW synchronous_commit")
        event.listen(db, "before_commit", lambda _: seen.append(db.scalar(show)))
        shop.landed.run_sync(relax_durability, KEY(), db)
    assert seen == ["on"]


# --- Fences


def set_plan(db, version) -> None:
    Landed("tests").fence(db, "account/7", version)
    write(db, str(version))


def test_concurrent_versions_are_applied_in_increasing_order_or_rejected(shop):
    def update(version):
        try:
            run(shop, set_plan, version, key=Key.shared(str(version)))
        except Rejected as e:
            return e.status
        return 200

    assert update(1) == 200
    with ThreadPoolExecutor(4) as pool:
        assert next(pool.map(update, [9, 2, 5, 3, 8, 4])) == 200
    applied = shop.sql("SELECT what FROM notes")
    assert (applied, applied[-1], update(1), update(7)) == (sorted(applied), "9", 200, 412)
