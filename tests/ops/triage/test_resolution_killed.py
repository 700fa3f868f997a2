"""Operator actions, retention and migrations are atomic when their process is killed."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from uuid import uuid4

import pytest
from sqlalchemy import func, inspect, select

from landed.db import migrations
from landed.db.connections.engines import open_engine
from landed.db.schema.namespace import PREFIX, SCHEMA
from landed.db.startup_checks import prepare_database
from landed.inbox import quarantine as quarantines
from landed.inbox import receipts
from landed.inbox.classification import QuarantinedEvent, QuarantineReason
from landed.ops import audit as actions
from landed.ops.monitoring import invariants
from tests.ops.triage import killed_actions
from tests.ops.triage.killed_actions import AFTER
from tests.support import work_records
from tests.support.billing_fixtures import SQLITE_FIRST
from tests.support.databases import APP_NAME, DIGEST_KEY, AppDb
from tests.support.expiry import POLICY, aged, handled_event, settle
from tests.support.internals import all_tasks, audit_log, markers
from tests.support.internals import effects as effect_rows
from tests.support.internals import receipts as receipt_rows

pytestmark = pytest.mark.slow


def kill_points(step: int = 1) -> Iterator[int]:
    """Count the statements at which to kill. The caller stops once an action completes."""
    return itertools.count(0, step)


@SQLITE_FIRST
def test_a_quarantine_release_is_atomic_when_killed_at_any_statement(app_db: AppDb):
    receipt = work_records.new_receipt(
        "e", disposition=QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, "v2")
    )
    (kept,) = app_db.call(receipts.store_receipts, [receipt])
    action_id = uuid4()

    def decision() -> str:
        with app_db.engine.connect() as conn:
            found = quarantines.find(conn, kept.receipt_id)
        assert found is not None
        return found["decision"]

    def handlings() -> int:
        with app_db.engine.connect() as conn:
            query = select(func.count()).where(all_tasks.c.kind == "handler")
            return conn.execute(query).scalar_one()

    for statement in kill_points():
        if not killed_actions.run_and_kill(
            killed_actions.release, app_db.url, kept.receipt_id, action_id, at=statement
        ):
            break
        assert (decision(), handlings(), app_db.count(audit_log)) == ("open", 0, 0)
        assert app_db.find_violations() == []
    assert statement > 6, "there were statements to be killed at"
    assert (decision(), handlings(), app_db.count(audit_log)) == ("released", 1, 1)
    assert app_db.find_violations() == []


@SQLITE_FIRST
def test_an_operator_action_repeated_after_a_process_kill_takes_effect_once(app_db: AppDb):
    receipt = work_records.new_receipt(
        "e", disposition=QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, "v2")
    )
    (kept,) = app_db.call(receipts.store_receipts, [receipt])
    action_id = uuid4()
    given = (kept.receipt_id, action_id)
    assert killed_actions.run_and_kill(killed_actions.release, app_db.url, *given, at=AFTER)
    again = killed_actions.release(app_db.engine, app_db.app_context, *given)
    assert again.is_repeat
    assert again.after["decision"] == "released"
    assert app_db.count(audit_log) == 1
    with app_db.engine.connect() as conn:
        found = actions.find(conn, action_id)
    assert found is not None
    assert app_db.find_violations() == []


@SQLITE_FIRST
def test_retention_leaves_a_row_or_its_marker_when_killed_at_any_statement(app_db: AppDb):
    for n in range(3):
        handled_event(app_db, f"e{n}", f"invoice/{n}")
    settle(app_db)
    aged(app_db, days=2)
    for statement in range(1, 1000, 5):
        if not killed_actions.run_and_kill(killed_actions.erase, app_db.url, POLICY, at=statement):
            break
        assert sum(app_db.count(table) for table in (receipt_rows, effect_rows, markers)) == 6
    assert statement > 6, "there were statements to be killed at"
    assert app_db.count(markers) == 6
    assert app_db.find_violations() == []
    again = app_db.call(receipts.store_receipts, [work_records.new_receipt("e0")])
    assert type(again[0]) is receipts.DuplicateReceipt


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.long)])
def empty(request, tmp_path) -> str:
    if request.param == "sqlite":
        return f"sqlite:///{tmp_path}/empty.db"
    return request.getfixturevalue("empty_postgres")


def test_a_migration_is_atomic_when_killed_at_any_statement(empty: str):
    engine = open_engine(empty)
    schema = None if engine.dialect.name == "sqlite" else SCHEMA
    for statement in kill_points(9):
        if not killed_actions.run_and_kill(killed_actions.migrate, empty, at=statement):
            break
        names = [
            name for name in inspect(engine).get_table_names(schema) if name.startswith(PREFIX)
        ]
        assert names == [], "a step and its number commit together"
    assert statement > 30, "there were statements to be killed at"
    with engine.connect() as conn:
        assert migrations.read_version(conn) == migrations.CORE.newest
    app_context = killed_actions.AppContext(APP_NAME, DIGEST_KEY)
    prepare_database(engine, app_context)
    with engine.connect() as conn:
        assert invariants.check(app_context.on(conn)) == []
    engine.dispose()
