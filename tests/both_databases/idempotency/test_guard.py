"""The library for APIs: a request is executed once per key, even if it is repeated, races or fails."""

from __future__ import annotations

import asyncio
import threading

import pytest
from sqlalchemy import (
    Column,
    Integer,
    MetaData,
    Table,
    Text,
    create_engine,
    event,
    func,
    insert,
    select,
    text,
)
from sqlalchemy.exc import OperationalError
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session

from landed._internal.errors import ConfigurationError
from landed._internal.task_errors import NotInTransactionError
from landed.db import migrations
from landed.idempotency import (
    IdempotencyError,
    KeyState,
    RejectionReason,
    StoredResponse,
    create_tables,
    erase,
    guard,
    key_status,
    tombstone,
)
from landed.idempotency.models import TABLES, fences, keys
from tests.both_databases import worker_lives

pytestmark = pytest.mark.real_loop

SCOPE = "acct"
own = MetaData()
charges = Table("their_charges", own, Column("id", Integer, primary_key=True), Column("key", Text))


@pytest.fixture
def db(app_db):
    with app_db.engine.begin() as conn:
        create_tables(conn)
        own.create_all(conn)
    return app_db


def charge(conn, key, *, body=b"1200", response=None, **more):
    """One request as a service would take it."""
    with guard(conn, scope=SCOPE, key=key, fingerprint=body, **more) as op:
        if not op.replayed:
            conn.execute(insert(charges).values(key=key))
            op.response = response or StoredResponse(201, f"charged {key}".encode())
    return op


def charged(engine, key, **more):
    with engine.begin() as conn:
        return charge(conn, key, **more)


def rejection(engine, key, **more):
    with pytest.raises(IdempotencyError) as caught:
        charged(engine, key, **more)
    return caught.value


def count(db, table=charges):
    with db.engine.connect() as conn:
        return conn.execute(select(func.count()).select_from(table)).scalar_one()


def fence(version, key="i1"):
    return {"fence": ("invoice", key, version)}


def test_fifty_concurrent_requests_with_one_key_make_one_change_and_get_equal_responses(db):
    engine = db.open(pool_size=10)
    ops = worker_lives.together(*[lambda: charged(engine, "k", wait=60)] * 50)
    assert count(db) == 1
    assert {op.response for op in ops} == {StoredResponse(201, b"charged k")}
    assert sorted(op.replayed for op in ops) == [False] + [True] * 49


def test_an_idempotent_with_block_that_raises_stores_no_key_or_fence_and_the_retry_executes(db):
    def fail():
        with (
            db.engine.begin() as conn,
            guard(conn, scope=SCOPE, key="k", fingerprint=b"1200", **fence(3)),
        ):
            conn.execute(insert(charges).values(key="k"))
            raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        fail()
    assert [count(db, table) for table in (charges, keys, fences)] == [0, 0, 0]
    assert charged(db.engine, "k", **fence(3)).replayed is False
    assert [count(db, table) for table in (charges, keys, fences)] == [1, 1, 1]


def test_an_idempotent_with_block_that_sets_no_response_raises_and_stores_nothing(db):
    with (
        pytest.raises(ConfigurationError, match=r"op\.response"),
        db.engine.begin() as conn,
        guard(conn, scope=SCOPE, key="k", fingerprint=b"1"),
    ):
        conn.execute(insert(charges).values(key="k"))
    assert [count(db, table) for table in (charges, keys)] == [0, 0]


def test_a_retry_gets_its_stored_response_even_after_requests_with_a_higher_fence_were_accepted(db):
    first = charged(db.engine, "k1", **fence(1))
    charged(db.engine, "k2", **fence(2))
    again = charged(db.engine, "k1", **fence(1))
    assert again.replayed
    assert again.response == first.response
    late = rejection(db.engine, "k0", **fence(1))
    assert (late.status, late.code, late.extensions) == (412, "fenced", {"current_version": 2})
    assert count(db) == 2


def test_a_fence_accepts_only_higher_versions_per_order_key(db):
    charged(db.engine, "k5", **fence(5))
    for version in (4, 5):
        assert (
            rejection(db.engine, f"other{version}", **fence(version)).reason
            is RejectionReason.FENCED
        )
    charged(db.engine, "k6", **fence(6))
    charged(db.engine, "elsewhere", **fence(1, key="i2"))
    with db.engine.connect() as conn:
        taken = conn.execute(select(fences.c.fence_key, fences.c.version)).all()
    assert sorted(map(tuple, taken)) == [("i1", 6), ("i2", 1)]


def test_the_fence_ends_at_the_highest_version_of_concurrent_requests(db):
    engine = db.open(pool_size=10)

    def at(version):
        return lambda: charged(engine, f"k{version}", wait=60, **fence(version))

    results = worker_lives.together(*[at(version) for version in range(1, 11)])
    rejected = [result for result in results if isinstance(result, Exception)]
    assert all(
        isinstance(r, IdempotencyError) and r.reason is RejectionReason.FENCED for r in rejected
    )
    with db.engine.connect() as conn:
        assert conn.execute(select(fences.c.version)).scalar_one() == 10
    assert count(db) == 10 - len(rejected)


@pytest.mark.parametrize("races", [100, pytest.param(1000, marks=pytest.mark.long)])
def test_a_request_racing_with_a_tombstone_either_completes_or_is_rejected_with_410(db, races):
    engine = db.open(pool_size=2)

    def tombstoned(key):
        with engine.begin() as conn:
            return tombstone(conn, scope=SCOPE, key=key)

    won = {KeyState.COMPLETED: 0, KeyState.TOMBSTONED: 0}
    for number in range(races):
        key = f"k{number}"
        executed, found = worker_lives.together(
            lambda k=key: charged(engine, k), lambda k=key: tombstoned(k)
        )
        if found.state is KeyState.TOMBSTONED:
            assert isinstance(executed, IdempotencyError)
            assert (executed.reason, executed.status) == (RejectionReason.TOMBSTONED, 410)
        else:
            assert found == (KeyState.COMPLETED, executed.response)
        won[found.state] += 1
    assert count(db) == won[KeyState.COMPLETED]
    assert count(db, keys) == races


def test_a_tombstoned_key_never_executes_and_tombstoning_is_idempotent(db):
    for _ in range(2):
        with db.engine.begin() as conn:
            assert tombstone(conn, scope=SCOPE, key="k").state is KeyState.TOMBSTONED
    assert rejection(db.engine, "k").reason is RejectionReason.TOMBSTONED
    with db.engine.begin() as conn:
        assert tombstone(conn, scope="other", key="k").state is KeyState.TOMBSTONED
        assert charge(conn, "k2").replayed is False
    with db.engine.begin() as conn:
        assert tombstone(conn, scope=SCOPE, key="k2") == (
            KeyState.COMPLETED,
            StoredResponse(201, b"charged k2"),
        )


def test_a_lookup_never_reports_a_request_in_progress_as_absent(db):
    asker = db.open(pool_size=1)
    if not db.is_postgres:
        event.listen(asker, "connect", lambda c, _: c.execute("PRAGMA busy_timeout = 30"))

    def state():
        try:
            with asker.begin() as conn:
                return key_status(conn, scope=SCOPE, key="k").state
        except OperationalError:  # SQLite: the question itself has to wait, and here it may not
            return KeyState.IN_PROGRESS

    assert state() is KeyState.ABSENT
    with db.engine.begin() as conn:
        with guard(conn, scope=SCOPE, key="k", fingerprint=b"1") as op:
            assert state() is KeyState.IN_PROGRESS
            op.response = StoredResponse(201)
        assert state() is KeyState.IN_PROGRESS, "it has not committed"
    assert state() is KeyState.COMPLETED


def test_a_key_lookup_waits_or_reports_in_progress_until_the_request_with_that_key_commits(db):
    """The engine as it is: on SQLite the question waits for the writer, and then it knows."""
    entered, reported = threading.Event(), []

    def send():
        entered.wait(60)
        with db.engine.begin() as conn:
            reported.append(key_status(conn, scope=SCOPE, key="k").state)

    asker = threading.Thread(target=send)
    asker.start()
    with db.engine.begin() as conn:
        charge(conn, "k")
        entered.set()
        if db.is_postgres:
            asker.join(60)
    asker.join(60)
    assert reported == [KeyState.IN_PROGRESS if db.is_postgres else KeyState.COMPLETED]


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
def test_waiting_for_a_key_in_use_times_out_with_409_and_leaves_the_transaction_usable(db):
    with db.engine.begin() as holder:
        charge(holder, "k")
        with db.engine.begin() as conn:
            before = conn.exec_driver_sql("SHOW lock_timeout").scalar_one()
            with pytest.raises(IdempotencyError) as caught:
                charge(conn, "k", wait=0.05)
            assert (caught.value.reason, caught.value.status) == (RejectionReason.KEY_IN_USE, 409)
            assert charge(conn, "another").replayed is False
            assert conn.exec_driver_sql("SHOW lock_timeout").scalar_one() == before
    assert count(db) == 2


def test_checking_and_storing_an_idempotency_key_takes_three_sql_statements_and_no_table_scan(db):
    """Guards against safety that costs more than the change itself, or more with each key."""
    charged(db.engine, "before")
    requested = []
    event.listen(db.engine, "before_cursor_execute", lambda *given: requested.append(given[2:4]))
    charged(db.engine, "k")
    guarding = [
        each for each in requested if "landed_idempotency_keys" in each[0] or "lock" in each[0]
    ]
    assert len(guarding) == 3, guarding
    if not db.is_postgres:
        plans = [
            row[3]
            for statement, parameters in guarding
            for row in db.transact(
                lambda conn, s=statement, p=parameters: conn.exec_driver_sql(
                    f"EXPLAIN QUERY PLAN {s}", p
                ).all()
            )
        ]
        assert not [plan for plan in plans if plan.startswith("SCAN")], plans


def test_a_reused_key_with_another_payload_is_rejected(db):
    charged(db.engine, "k", body=b"1200")
    other = rejection(db.engine, "k", body=b"1300")
    assert (other.reason, other.status) == (RejectionReason.KEY_REUSED, 422)
    assert count(db) == 1
    assert rejection(db.engine, "").status == 400


def test_a_request_past_its_expiry_time_gets_408_even_if_its_key_has_a_stored_response(db):
    charged(db.engine, "k", expires_us=2**60)
    for key in ("k", "new"):
        late = rejection(db.engine, key, expires_us=1)
        assert (late.reason, late.status) == (RejectionReason.EXPIRED, 408)
    assert count(db) == 1


def test_erasure_removes_the_stored_response_and_a_duplicate_request_still_does_not_execute(db):
    charged(db.engine, "k")
    with db.engine.begin() as conn:
        assert erase(conn, older_than_us=1, now_us=2) == 0
        assert erase(conn, older_than_us=2**60, now_us=2) == 1
        row = conn.execute(select(keys)).one()
    assert (row.headers, row.body) == (None, None)
    again = charged(db.engine, "k")
    erased = StoredResponse(201, b"", "", (("landed-response-erased", "true"),))
    assert (again.replayed, again.response) == (True, erased)
    assert count(db) == 1


def test_an_idempotent_with_block_rejects_a_connection_in_autocommit_mode(db):
    engine = create_engine(db.engine.url)
    with (
        engine.connect().execution_options(isolation_level="AUTOCOMMIT") as conn,
        pytest.raises(NotInTransactionError),
    ):
        charge(conn, "k")
    engine.dispose()
    assert count(db) == 0


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
def test_storing_a_response_or_tombstone_turns_synchronous_commit_on_if_the_application_turned_it_off(
    db,
):
    """Guards against a stored response that survives a server crash while its change does not."""

    def kept(keep):
        with db.engine.begin() as conn:
            conn.execute(text("SET LOCAL synchronous_commit = off"))
            keep(conn)
            return conn.scalar(text("SHOW synchronous_commit"))

    def action(conn):
        with guard(conn, scope=SCOPE, key="k", fingerprint=b"1") as op:
            conn.execute(text("SET LOCAL synchronous_commit = off"))
            op.response = StoredResponse(201)

    assert kept(action) == "on"
    assert kept(lambda conn: tombstone(conn, scope=SCOPE, key="other")) == "on"


def test_an_idempotent_with_block_on_an_orm_session_executes_once_per_key(db):
    for expected in (False, True):
        with Session(db.engine) as session, session.begin():
            with guard(session, scope=SCOPE, key="k", fingerprint=b"1") as op:
                if not op.replayed:
                    session.execute(insert(charges).values(key="k"))
                    op.response = StoredResponse(201)
            assert op.replayed is expected
    assert count(db) == 1


async def test_idempotent_with_blocks_tombstones_and_key_lookups_work_on_async_connections(db):
    url = db.url if db.is_postgres else db.url.replace("sqlite:", "sqlite+aiosqlite:")
    engine = create_async_engine(url)

    async def action():
        async with (
            engine.begin() as conn,
            guard(conn, scope=SCOPE, key="k", fingerprint=b"1", wait=30) as op,
        ):
            if not op.replayed:
                await conn.execute(insert(charges).values(key="k"))
                op.response = StoredResponse(201, b"once")
        return op.replayed

    assert sorted(await asyncio.gather(*[action() for _ in range(4)])) == [False, True, True, True]
    async with engine.begin() as conn:
        assert await key_status(conn, scope=SCOPE, key="k") == (
            KeyState.COMPLETED,
            StoredResponse(201, b"once"),
        )
        assert (await tombstone(conn, scope=SCOPE, key="k2")).state is KeyState.TOMBSTONED
    await engine.dispose()
    assert count(db) == 1


# --- Tables --------------------------------------------------------------------------------------


def test_replicas_that_create_the_tables_concurrently_all_become_ready(app_db):
    engine = app_db.open(pool_size=4)

    def start():
        with engine.begin() as conn:
            create_tables(conn)

    assert worker_lives.together(*[start] * 4) == [None] * 4
    assert app_db.transact(lambda conn: migrations.version(conn, TABLES)) == 1


def test_idempotency_tables_with_a_newer_schema_version_are_rejected(db):
    from landed._internal.errors import IncompatibleStorageError

    db.transact(
        lambda conn: conn.execute(
            insert(migrations.applied).values(tables=TABLES.name, version=TABLES.newest + 1)
        )
    )
    with pytest.raises(IncompatibleStorageError, match="Upgrade Landed"):
        db.transact(create_tables)
