"""Effects and publications inside a transaction that the user owns."""

from __future__ import annotations

import threading
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

import pytest
from sqlalchemy import Connection, create_engine, event, insert, select
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from landed._internal.task_errors import NotInTransactionError, RetryTransactionError
from landed.db.tables import effects, order_heads
from landed.worker.tasks import all_tasks
from tests.both_databases.conftest import AppDb
from tests.both_databases.declarations import Charge, Shop, bills, shop
from tests.support.async_drivers import ASYNC_DRIVERS
from tests.support.async_drivers import async_url as driver_url

CHARGE = Charge("i1", 1200)


def write(made: Shop, db: Session) -> None:
    made.collect.later(db, "i1/collect", CHARGE)
    made.ordered.later(db, "i1/remind/1", "i1", 1)
    made.bus.publish(db, "billing.invoice.opened", {"id": "i1"}, key="i1")


def enqueue(made: Shop, conn: Connection) -> bool:
    """Enqueue the key ``one`` in a connection's transaction, and return whether it is new."""
    with Session(conn) as db:
        return made.collect.later(db, "one", CHARGE).created


def async_url(db: AppDb) -> str:
    if db.is_postgres:
        return "postgresql+psycopg" + db.url[db.url.index("://") :]
    return db.url.replace("sqlite:", "sqlite+aiosqlite:")


def test_a_savepoint_rollback_discards_its_effects_and_sequence_numbers(app_db: AppDb):
    with shop(app_db) as made:
        with made.sessions.begin() as db:
            made.collect.later(db, "kept", CHARGE)
            made.bus.publish(db, "a", {}, key="i1")
            nested = db.begin_nested()
            made.collect.later(db, "gone", CHARGE)
            made.bus.publish(db, "b", {}, key="i1")
            nested.rollback()
            made.bus.publish(db, "c", {}, key="i1")
        with made.engine.connect() as conn:
            assert list(conn.execute(select(effects.c.effect_key)).scalars()) == ["kept"]
            sent = conn.execute(
                select(all_tasks.c.type, all_tasks.c.order_seq).order_by("order_seq")
            )
            assert sent.all() == [("a", 1), ("c", 2)]
            assert conn.execute(select(order_heads.c.last_seq)).scalar_one() == 2


@dataclass
class Heard:
    """The calls that an engine received, and every statement that it ran."""

    statements: list[str] = field(default_factory=list)
    ends: list[str] = field(default_factory=list)


@contextmanager
def listening(engine: Any):
    heard = Heard()

    def statement(_conn, _cursor, text, *_rest):
        heard.statements.append(text)

    handlers = [("before_cursor_execute", statement)]
    for name in (
        "begin",
        "commit",
        "rollback",
        "savepoint",
        "rollback_savepoint",
        "release_savepoint",
    ):

        def end(*_args, name=name):
            heard.ends.append(name)

        handlers.append((name, end))
    for name, handler in handlers:
        event.listen(engine, name, handler)
    try:
        yield heard
    finally:
        for name, handler in handlers:
            event.remove(engine, name, handler)


def test_enqueuing_in_the_applications_transaction_issues_no_begin_commit_or_savepoint(
    app_db: AppDb,
):
    with shop(app_db) as made, made.engine.connect() as conn, Session(conn) as db:
        transaction = conn.begin()
        with listening(made.engine) as heard:
            write(made, db)
        assert heard.ends == []
        assert heard.statements, "the listener hears"
        words = ("BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE", "SET ", "SELECT SET_CONFIG")
        assert [s for s in heard.statements if s.upper().startswith(words)] == []
        assert transaction.is_active
        transaction.rollback()


@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])
async def test_enqueuing_works_with_every_async_driver_but_raises_in_autocommit_mode(
    app_db: AppDb, driver: str
):
    engine = create_async_engine(driver_url(app_db.url, driver))
    with shop(app_db) as made:
        async with AsyncSession(engine) as db, db.begin():
            await made.collect.later(db, "kept", CHARGE)
        assert await made.collect.get("kept") is not None
        async with AsyncSession(engine.execution_options(isolation_level="AUTOCOMMIT")) as db:
            with pytest.raises(NotInTransactionError, match="autocommit"):
                await made.collect.later(db, "one", CHARGE)
    await engine.dispose()


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
def test_two_concurrent_transactions_that_enqueue_the_same_key_create_one_effect(
    app_db: AppDb, level: str
):
    """The second meets the first one's row after its own snapshot was taken."""
    with shop(app_db) as made:
        engine = create_engine(async_url(app_db), isolation_level=level)
        first, second = engine.connect(), engine.connect()
        first.begin()
        second.begin()
        second.execute(select(bills)).all()  # takes its snapshot
        assert enqueue(made, first)
        responses: list[Any] = []

        def send() -> None:
            try:
                responses.append(enqueue(made, second))
            except RetryTransactionError as e:
                responses.append(e)

        waiting = threading.Thread(target=send)
        waiting.start()
        wait_for_lock(app_db)
        first.commit()
        waiting.join(60)
        if level == "READ COMMITTED":
            assert responses == [False]
            second.commit()
        else:
            assert isinstance(responses[0], RetryTransactionError)
            assert responses[0].__cause__ is not None, "the original is inside"
            second.rollback()
            with engine.begin() as again:
                assert not enqueue(made, again)
        first.close()
        second.close()
        engine.dispose()
        with made.engine.connect() as conn:
            assert len(conn.execute(select(effects)).all()) == 1


def wait_for_lock(db: AppDb) -> None:
    """Until one transaction waits for another."""
    for _ in range(10_000):
        with db.engine.connect() as conn:
            if conn.exec_driver_sql("SELECT 1 FROM pg_locks WHERE NOT granted").first():
                return
    raise AssertionError("nobody waits")


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
def test_enqueuing_in_a_stale_deferred_sqlite_transaction_raises_a_retryable_error(app_db: AppDb):
    with shop(app_db) as made:
        deferred = create_engine(app_db.url)

        @event.listens_for(deferred, "connect")
        def _plain(connection, _entry):
            connection.isolation_level = None

        @event.listens_for(deferred, "begin")
        def _begin(conn):
            conn.exec_driver_sql("BEGIN")

        with deferred.connect() as conn:
            conn.begin()
            conn.execute(select(bills)).all()
            with made.engine.begin() as other:
                other.execute(insert(bills).values(id="other", cents=1))
            with pytest.raises(RetryTransactionError, match="BEGIN IMMEDIATE"):
                enqueue(made, conn)
            conn.rollback()
        deferred.dispose()
        with made.engine.connect() as conn:
            assert conn.execute(select(effects)).all() == []
