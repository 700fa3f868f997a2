"""The migration to version 4: the values that it converts, and the worker that it waits for."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from uuid import UUID

import pytest
from sqlalchemy import NullPool, create_engine

from landed.db.migrations import CORE, migrate_within, read_version
from tests.db.migration_steps import start
from tests.db.releases.histories import by_alembic
from tests.support.database_tools import databases, query  # noqa: F401
from tests.support.django_migrations import run_django
from tests.support.internals import run

# ruff: noqa: F811  # the fixture `databases`

CAUSE = UUID("01900000-0000-7000-8000-00000000abcd")


class Version3:
    """A database of schema 3, with rows that a test writes in SQL."""

    def __init__(self, databases):
        self.databases, self.url, self.count = databases, databases.create(), 0
        self.prefix = "landed.landed_" if databases.cluster else "landed_"
        with create_engine(self.url, poolclass=NullPool).begin() as conn:
            migrate_within(conn, CORE, 3)

    def insert(self, table, id_column, **values):
        self.count += 1
        values[id_column] = UUID(int=self.count).hex
        texts = ["NULL" if value is None else f"'{value}'" for value in values.values()]
        statement = (
            f"INSERT INTO {self.prefix}{table} ({', '.join(values)}) VALUES ({', '.join(texts)});"
        )
        self.databases.execute(self.url, statement)

    def add_task(self, table="tasks", **values):
        own = (
            {"queue": "handle", "state": "queued"}
            if table == "tasks"
            else {"state": "done", "finished_at": 1}
        )
        self.insert(
            table,
            "task_id",
            created_at=1,
            kind="job",
            function="f",
            key=self.count,
            **own,
            **values,
        )

    def add_worker(self, *, silent_s):
        seen_us = time.time_ns() // 1000 - silent_s * 1_000_000
        self.insert(
            "workers",
            "worker_id",
            host="web-1",
            pid=1,
            version="0.6.0",
            started_at=1,
            seen_at=seen_us,
            queues="[]",
        )

    @contextmanager
    def running_worker(self):
        """Send heartbeats during the block, and then record a stop."""
        self.add_worker(silent_s=0)
        engine, stopped = create_engine(self.url, poolclass=NullPool), threading.Event()

        def update(change):
            with engine.begin() as conn:
                conn.exec_driver_sql(f"UPDATE {self.prefix}workers SET {change}")

        def send_heartbeats():
            while not stopped.wait(0.1):
                update(f"seen_at = {time.time_ns() // 1000}")
            update("has_stopped = true")

        with ThreadPoolExecutor() as pool:
            sending = pool.submit(send_heartbeats)
            try:
                yield
            finally:
                stopped.set()
                sending.result()

    def migrate(self):
        assert run(["migrate", "--database", self.url]) == 0

    def read(self, columns, table):
        return query(self.url, f"SELECT {columns} FROM {self.prefix}{table}")

    def read_version(self):
        with create_engine(self.url, poolclass=NullPool).connect() as conn:
            return read_version(conn)


@pytest.fixture
def old(databases):
    return Version3(databases)


@pytest.mark.parametrize("table", ["tasks", "finished_tasks"])
def test_the_cause_of_a_job_leaves_its_origin(old, table):
    for origin in f"cause:{CAUSE}", "live", f"replay:{CAUSE}":
        old.add_task(table, origin=origin)
    old.migrate()
    rows = old.read("origin, enqueued_by", f"{table} ORDER BY task_id")
    assert [(origin, id and UUID(str(id))) for origin, id in rows] == [
        ("live", CAUSE),
        ("live", None),
        (f"replay:{CAUSE}", None),
    ]


def test_numbers_that_meant_true_become_flags(old):
    old.add_task(run_lock=884_213, lease_token=CAUSE.hex, expired_leases=2)
    old.add_task(lease_token=CAUSE.hex, expired_leases=-1)
    old.add_task()
    old.migrate()
    columns = "is_started, run_started_at, is_expiry_expected, expired_leases"
    assert old.read(columns, "tasks ORDER BY task_id") == [
        (True, 1, False, 2),
        (False, None, True, 0),
        (False, None, False, 0),
    ]


def test_the_sentences_that_decided_about_an_event_become_codes(old):
    cases = [
        ("ignored", "its type is ignored", "unhandled_type"),
        ("released", "its type is ignored", "unhandled_type"),
        ("ignored", 'it is a test event, and its provider lacks mode="test"', "test_event"),
        ("released", "parsed later, and stored as new events", "parsed_later"),
        ("ignored", "it is a ping", "it is a ping"),
        ("rejected", "its type is ignored", "its type is ignored"),  # an operator's words
    ]
    names = "source identity_rule type received_at fingerprint_form fingerprint size_bytes auth_method auth_key_id auth_result transport"
    for n, (disposition, reason, _) in enumerate(cases):
        old.insert(
            "receipts",
            "receipt_id",
            **dict.fromkeys(names.split(), 1),
            identity_digest=n,
            disposition=disposition,
            disposition_reason=reason,
        )
    old.migrate()
    assert old.read("disposition_reason", "receipts ORDER BY receipt_id") == [
        (code,) for *_, code in cases
    ]


def test_an_incident_about_401s_becomes_the_one_outage_of_its_effect(old):
    names = "subject_kind", "cause", "severity", "owner", "description", "opened_at"
    for kind, effect in ("unauthorized", "a"), ("unauthorized", "b"), ("outage", "b"):
        old.insert(
            "incidents", "incident_id", **dict.fromkeys(names, 1), kind=kind, subject_id=effect
        )
    old.migrate()
    assert old.read("kind, subject_id, state", "incidents ORDER BY incident_id") == [
        ("outage", "a", "open"),
        ("outage", "b", "closed"),
        ("outage", "b", "open"),
    ]


@pytest.mark.parametrize("databases", ["sqlite"], indirect=True)
def test_a_view_with_a_function_of_the_application_does_not_stop_the_migration(old):
    old.databases.execute(
        old.url, "CREATE TABLE t (x); CREATE VIEW v AS SELECT own_function(x) FROM t;"
    )
    old.migrate()
    assert old.read_version() == 4


def by_command(old, capsys):
    if run(["migrate", "--database", old.url]):
        raise RuntimeError(capsys.readouterr().err)


TOOLS = [
    pytest.param(by_command, id="command"),
    pytest.param(lambda old, _: start(old.url, auto_migrate=True), id="startup"),
    pytest.param(
        lambda old, _: by_alembic(old.databases, old.url, [4]), id="alembic", marks=pytest.mark.slow
    ),
    pytest.param(
        lambda old, _: run_django(old.url, "call_command('migrate', 'landed')"),
        id="django",
        marks=pytest.mark.slow,
    ),
]


@pytest.mark.parametrize("tool", TOOLS)
def test_a_running_worker_stops_the_migration_which_can_then_be_repeated(old, tool, capsys):
    old.add_task(origin=f"cause:{CAUSE}")
    message = "A worker of the previous release is running"
    with old.running_worker(), pytest.raises(Exception, match=message):
        tool(old, capsys)
    assert old.read_version() == 3
    assert old.read("origin", "tasks") == [(f"cause:{CAUSE}",)]

    tool(old, capsys)
    assert old.read_version() == 4


@pytest.mark.parametrize("tool", TOOLS[:2])
@pytest.mark.parametrize("silent_s", [28, 31])
def test_a_worker_that_was_killed_does_not_stop_the_migration(old, tool, silent_s, capsys):
    old.add_worker(silent_s=silent_s)
    tool(old, capsys)
    assert old.read_version() == 4
