"""What needs a person, found among a million handled events while a worker handles more of them.

The records are made by statements of SQL, in the shape that the product writes. Ten thousand effects in doubt
wait for a person, and three hundred events fail at one line. The list is read as the page reads it.
"""

from __future__ import annotations

import multiprocessing
import statistics
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Final

from benchmarks.report import Figure, Plan, Report
from sqlalchemy import Connection, Engine, text

from landed._internal.clock import SystemClock
from landed.db.connection import AppContext, is_postgres, open_engine, read, transact
from landed.db.migrations import prepare
from landed.db.tables import outbox, receipts
from landed.inbox.receipts import store_receipts
from landed.ops import invariants
from landed.ops.incidents import IncidentList
from landed.worker import queue as schedule
from landed.worker import tasks as outbox_rows
from tests.both_databases import worker_lives
from tests.support import postgres

CONTEXT: Final = AppContext("bench", b"the benchmark's own digest key")
READS: Final = 20
LIST_S: Final = 0.1
DOCTOR_S: Final = 30.0


def steps(plan: Plan) -> int:  # noqa: ARG001  # as the others have it
    """How far the bar moves."""
    return 2


def run(plan: Plan, report: Report) -> None:
    """Measure on both databases, and add to the report."""
    handled, waiting = (20_000, 500) if plan.is_quick else (1_000_000, 10_000)
    with postgres.cluster() as cluster:
        urls = {
            "SQLite": f"sqlite:///{plan.folder / 'todo.sqlite'}",
            "PostgreSQL": cluster.url(cluster.create()),
        }
        for name, url in urls.items():
            report.doing(f"todo: {handled:,} events on {name}")
            engine = open_engine(url)
            prepare(engine, CONTEXT)
            fill(engine, handled, waiting)
            with _worker(url):
                took = sorted(_list(engine) for _ in range(READS))
            _add(report, f"the list on {name}, median", statistics.median(took), LIST_S)
            _add(report, f"the list on {name}, slowest of {READS}", took[-1], LIST_S)
            started = time.perf_counter()
            read(engine, lambda conn: invariants.check(CONTEXT.on(conn)))
            _add(report, f"landed doctor on {name}", time.perf_counter() - started, DOCTOR_S)
            engine.dispose()
            report.step()


def _list(engine: Engine) -> float:
    started = time.perf_counter()
    found = read(engine, lambda conn: IncidentList(CONTEXT.on(conn)).document("bench", "ann"))
    assert len(found["incidents"]) == 50
    return time.perf_counter() - started


def _add(report: Report, subject: str, seconds: float, target: float) -> None:
    measured = f"{seconds * 1000:,.0f} ms"
    report.add(
        Figure(
            bench="todo",
            subject=subject,
            rounds=(seconds,),
            unit="s",
            measured=measured,
            against="",
            target=target,
            is_more_better=False,
        )
    )


@contextmanager
def _worker(url: str) -> Iterator[None]:
    """Another process that receives events and marks them as done, as fast as it can."""
    process = multiprocessing.get_context("spawn").Process(target=_work, args=(url,), daemon=True)
    process.start()
    time.sleep(2)
    try:
        yield
    finally:
        process.terminate()
        process.join()


def _work(url: str) -> None:
    engine = open_engine(url)
    number = 0

    def handle(conn: Connection) -> None:
        arrivals = [worker_lives.arrival(f"w{number}-{i}") for i in range(16)]
        store_receipts(CONTEXT.on(conn), arrivals)
        claims = schedule.claim(CONTEXT.on(conn), queue="handle", owner="w", limit=16)
        outbox_rows.mark_done(CONTEXT.on(conn), [claim.subject_id for claim in claims])
        schedule.finish(conn, claims)

    while True:
        number += 1
        transact(engine, handle)


# --- Records ----------------------------------------------------------------------------------------


def fill(engine: Engine, handled: int, waiting: int) -> None:
    """Write what so many events, and what waits for a person, leave behind."""
    now_us = int(SystemClock().wall_ms()) * 1000
    with engine.begin() as conn:
        if not is_postgres(conn.dialect):  # or each digest is looked for on the disk
            conn.exec_driver_sql("PRAGMA cache_size = -1000000")
        _handled(conn, handled, now_us - handled * 50_000)
        _doubts(conn, waiting, now_us)
        _failing(conn, 300, now_us)
    with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as conn:
        conn.execute(text("VACUUM ANALYZE" if is_postgres(conn.dialect) else "SELECT 1"))


def _handled(conn: Connection, count: int, since_us: int) -> None:
    at = f"{since_us} + n * 50000"
    receipt = {
        "receipt_id": _id(conn, 1, since_us),
        "namespace": "'shop'",
        "identity_digest": _digest(conn, 1),
        "source": "'/shop'",
        "event_id": "'evt_' || n",
        "identity_rule": "'cloudevents'",
        "type": "'paid'",
        "received_at": at,
        "fingerprint_form": "'jcs-1'",
        "fingerprint": _digest(conn, 2),
        "size_bytes": "100",
        "auth_method": "'hmac'",
        "auth_key_id": "'k'",
        "auth_result": "'verified'",
        "transport": "'http'",
        "disposition": "'accepted'",
    }
    # An index that is made at the end takes a tenth of the time of one that grows row by row.
    indexes = [*receipts.indexes, *outbox.indexes]
    for index in indexes:
        index.drop(conn)
    _insert(conn, "receipts", count, receipt)
    _insert(
        conn, "payloads", count, {"receipt_id": receipt["receipt_id"], "body": _digest(conn, 3)}
    )
    done = {"state": "'done'", "done_at": at}
    _insert(conn, "outbox", count, _handling(conn, 2, since_us, receipt["receipt_id"]) | done)
    for index in indexes:
        index.create(conn)


def _handling(conn: Connection, kind: int, since_us: int, cause: str) -> dict[str, str]:
    return {
        "outbox_id": _id(conn, kind, since_us),
        "kind": "'handle'",
        "destination": "'handler:shop.paid/paid'",
        "message_id": f"'{kind}:' || n",
        "cause_kind": "'receipt'",
        "cause_id": cause,
        "type": "'paid'",
        "created_at": f"{since_us} + n * 50000",
    }


def _doubts(conn: Connection, count: int, since_us: int) -> None:
    id = _id(conn, 3, since_us)
    _insert(
        conn,
        "effects",
        count,
        {
            "effect_id": id,
            "recipient": "'acme'",
            "effect_type": "'charge'",
            "effect_key": "'' || n",
            "payload_form": "'raw'",
            "fingerprint": _digest(conn, 4),
            "idempotency_key": _id(conn, 4, since_us),
            "contract_digest": "'no contract'" if is_postgres(conn.dialect) else "x'00'",
            "is_behind_head": "false",
            "state": "'unknown'",
            "attempt_no": "1",
            "first_unknown_attempt": "1",
            "is_absence_final": "false",
            "has_late_success": "false",
            "is_contradicted": "false",
            "is_cancel_requested": "false",
            "created_at": f"{since_us} + n",
        },
    )
    attempt = {"effect_id": id, "attempt_no": "1", "started_at": f"{since_us} + n", "worker": "'w'"}
    answer = {"ended_at": f"{since_us} + n", "outcome": "'ambiguous'", "error": "'no answer'"}
    _insert(conn, "attempts", count, attempt | answer)
    _reviews(conn, count, 5, since_us, "unknown_outcome", "effect", id, "")


def _failing(conn: Connection, count: int, since_us: int) -> None:
    row = _handling(conn, 6, since_us, _id(conn, 1, since_us))
    failed = {"state": "'parked'", "attempts": "10", "last_error": "'KeyError: 1'"}
    _insert(conn, "outbox", count, row | failed)
    cause = "'one line'"
    _reviews(conn, count, 7, since_us, "handler_poison", "outbox", row["outbox_id"], cause)


def _reviews(
    conn: Connection, count: int, kind: int, since_us: int, word: str, of: str, id: str, cause: str
) -> None:
    subject = f"CAST({id} AS TEXT)" if is_postgres(conn.dialect) else _dashed(id)
    _insert(
        conn,
        "reviews",
        count,
        {
            "incident_id": _id(conn, kind, since_us),
            "kind": f"'{word}'",
            "subject_kind": f"'{of}'",
            "subject_id": subject,
            "cause": cause or subject,
            "severity": "'warning'",
            "owner": "'o'",
            "description": "''",
            "opened_at": f"{since_us} + n",
        },
    )


def _insert(conn: Connection, table: str, count: int, values: Mapping[str, str]) -> None:
    """One row for each ``n`` from 1 to ``count``, by expressions."""
    schema = "landed." if is_postgres(conn.dialect) else ""
    series = (
        f"SELECT n FROM generate_series(1::bigint, {count}) AS n"
        if is_postgres(conn.dialect)
        else f"WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < {count}) SELECT n FROM s"
    )
    columns, expressions = ", ".join(values), ", ".join(values.values())
    conn.exec_driver_sql(
        f"INSERT INTO {schema}landed_{table} ({columns}) SELECT {expressions} FROM ({series}) AS series"
    )


def _id(conn: Connection, kind: int, since_us: int) -> str:
    """An id of version 7: it rises with ``n``."""
    stamp = f"({since_us // 1000} + n * 50)"
    if is_postgres(conn.dialect):
        text_ = f"lpad(to_hex({stamp}), 12, '0') || '7{kind:03x}8' || lpad(to_hex(n), 15, '0')"
        return f"CAST({text_} AS UUID)"
    return f"printf('%012x7{kind:03x}8%015x', {stamp}, n)"


def _dashed(id: str) -> str:
    parts = [f"substr({id}, {start}, {size})" for start, size in _UUID_PARTS]
    return " || '-' || ".join(parts)


_UUID_PARTS: Final = ((1, 8), (9, 4), (13, 4), (17, 4), (21, 12))


def _digest(conn: Connection, kind: int) -> str:
    """32 bytes that are all over the place, as those of a digest are."""
    if is_postgres(conn.dialect):
        return f"sha256(convert_to('{kind}:' || n, 'UTF8'))"
    return f"CAST(printf('%016x%015x{kind}', (n * 2654435761) % 4294967296, n) AS BLOB)"
