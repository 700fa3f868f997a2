"""Classifying PostgreSQL errors. Only a failure during COMMIT can have an unknown outcome."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import psycopg
import pytest

from landed.log.postgres.dsn import parse_dsn
from landed.log.postgres.failures import (
    FailureKind,
    TransactionPhase,
    classify_error,
    storage_error,
)

COMMITTING, WORKING, CONNECTING = (
    TransactionPhase.COMMITTING,
    TransactionPhase.WORKING,
    TransactionPhase.CONNECTING,
)


@pytest.fixture
def connection(postgres_url: str) -> Iterator[psycopg.Connection[Any]]:
    with psycopg.connect(parse_dsn(postgres_url).conninfo, autocommit=True) as opened:
        yield opened


def capture_error(connection: psycopg.Connection[Any], *statements: str) -> psycopg.Error:
    *before, last = statements
    with suppress(psycopg.Error):
        for statement in before:
            connection.execute(statement)  # type: ignore[arg-type]
    with pytest.raises(psycopg.Error) as failed:
        connection.execute(last)  # type: ignore[arg-type]
    return failed.value


@pytest.mark.parametrize(
    ("statements", "kind"),
    [
        (["SET statement_timeout = 20", "SELECT pg_sleep(5)"], FailureKind.BUSY),
        (["SELECT * FROM nothing_there"], FailureKind.REJECTED),
        (["SELECT 1/0"], FailureKind.REJECTED),
        (["DO $$ BEGIN RAISE EXCEPTION 'x' USING ERRCODE = '40001'; END $$"], FailureKind.BUSY),
        (["DO $$ BEGIN RAISE EXCEPTION 'x' USING ERRCODE = '40P01'; END $$"], FailureKind.BUSY),
        (["DO $$ BEGIN RAISE EXCEPTION 'x' USING ERRCODE = '53100'; END $$"], FailureKind.REJECTED),
        (["DO $$ BEGIN RAISE EXCEPTION 'x' USING ERRCODE = '42501'; END $$"], FailureKind.REJECTED),
        (["SET default_transaction_read_only = on", "CREATE TABLE t ()"], FailureKind.NOT_SENT),
    ],
)
def test_an_ordinary_postgres_error_response_has_a_known_outcome_even_during_commit(
    connection, statements, kind
) -> None:
    error = capture_error(connection, *statements)
    assert {classify_error(error, phase).kind for phase in (WORKING, COMMITTING)} == {kind}
    assert storage_error(error, COMMITTING).is_outcome_known


def test_postgres_sqlstate_08007_during_commit_is_classified_as_an_unknown_outcome(
    connection,
) -> None:
    error = capture_error(
        connection, "DO $$ BEGIN RAISE EXCEPTION 'x' USING ERRCODE = '08007'; END $$"
    )
    assert classify_error(error, COMMITTING).kind is FailureKind.UNKNOWN


def test_a_terminated_postgres_session_is_an_unknown_outcome_only_during_a_commit(
    connection,
) -> None:
    error = capture_error(connection, "SELECT pg_terminate_backend(pg_backend_pid())")
    assert (error.sqlstate, classify_error(error, COMMITTING).kind) == (
        "57P01",
        FailureKind.UNKNOWN,
    )
    assert classify_error(error, WORKING).kind is FailureKind.NOT_SENT
    assert not storage_error(error, COMMITTING).is_outcome_known
    assert storage_error(error, WORKING).is_outcome_known
    after = capture_error(connection, "SELECT 1")
    assert classify_error(after, WORKING).kind is FailureKind.NOT_SENT


def test_an_idle_session_timeout_during_commit_counts_as_not_committed(connection) -> None:
    connection.execute("SET idle_in_transaction_session_timeout = 30")
    connection.execute("BEGIN")
    with psycopg.connect(connection.info.dsn, autocommit=True) as other:
        for _ in range(1000):
            left = other.execute(
                "SELECT count(*) FROM pg_stat_activity WHERE pid = %s AND pg_sleep(0.01) IS NOT NULL",
                (connection.info.backend_pid,),
            ).fetchone()
            if left == (0,):
                break
    error = capture_error(connection, "COMMIT")
    assert (error.sqlstate, classify_error(error, COMMITTING).kind) == (
        "25P03",
        FailureKind.NOT_SENT,
    )


@pytest.mark.parametrize(
    ("change", "kind"),
    [
        ("dbname=nowhere", FailureKind.REJECTED),
        ("user=nobody_at_all", FailureKind.REJECTED),
        ("host=/nowhere", FailureKind.NOT_SENT),
    ],
)
def test_a_failed_connection_attempt_counts_as_not_sent(
    connection, change: str, kind: FailureKind
) -> None:
    with pytest.raises(psycopg.OperationalError) as failed:
        psycopg.connect(connection.info.dsn + " " + change)
    assert classify_error(failed.value, CONNECTING).kind is kind
    assert "\n" not in str(storage_error(failed.value, CONNECTING, operation="here"))


def test_a_client_side_psycopg_error_is_classified_as_rejected_even_during_commit(
    connection,
) -> None:
    with pytest.raises(psycopg.ProgrammingError) as failed:
        connection.execute("SELECT %s", (object(),))
    assert classify_error(failed.value, COMMITTING).kind is FailureKind.REJECTED
