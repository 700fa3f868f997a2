"""Execution of several prepared statements in one round trip, using libpq's pipeline mode.

psycopg's own pipeline adds a cursor, adapters and a wait per statement, which cost a single write
more than the server's work. It also discards prepared statements after each rollback.
"""

from __future__ import annotations

import os
import select
import socket
from collections.abc import Sequence
from contextlib import suppress
from hashlib import blake2b
from typing import Any, Final, NamedTuple

import psycopg
from psycopg.adapt import Transformer
from psycopg.errors import error_from_result
from psycopg.pq import ConnStatus, ExecStatus, Format
from psycopg.pq.abc import PGresult

LOST_STATEMENT: Final = (
    psycopg.errors.InvalidSqlStatementName,
    psycopg.errors.DuplicatePreparedStatement,
)
"""Errors raised when a pooler switches to a session with different prepared statements."""
_FAILED: Final = (ExecStatus.FATAL_ERROR, ExecStatus.BAD_RESPONSE, ExecStatus.NONFATAL_ERROR)


class Statement:
    """A statement with numbered parameters (``$1``)."""

    __slots__ = ("name", "sql")

    def __init__(self, sql: str) -> None:
        self.sql = sql.encode()
        self.name = b"landed_" + blake2b(self.sql, digest_size=8).hexdigest().encode()
        """The prepared statement's name.

        It is a hash of the SQL, so that versions of Landed that share a pooled session cannot
        collide.
        """


class BoundStatement(NamedTuple):
    """A statement with its parameter values in PostgreSQL's binary format."""

    statement: Statement
    values: Sequence[bytes | None] = ()


class StatementPipeline:
    """A pipeline on one connection. Transactions are controlled by the statements that it runs."""

    __slots__ = ("_connection", "_pgconn", "_poll", "_prepared", "_prepares")

    def __init__(self, connection: psycopg.Connection[Any], *, prepares: bool) -> None:
        """Create a pipeline. Set ``prepares`` to False for poolers without prepared statements."""
        self._connection = connection
        self._pgconn = connection.pgconn
        self._prepares = prepares
        self._prepared: set[bytes] = set()
        self._poll = select.poll()

    def run(
        self, calls: Sequence[BoundStatement], *, within_s: float | None = None
    ) -> list[list[tuple[Any, ...]]]:
        """Send all statements at once and return the rows of each, in order.

        The server skips all statements after the first failure.

        Args:
            calls: The statements to run.
            within_s: Seconds of inactivity after which the connection is closed. None waits
                indefinitely, which a commit needs if it waits for a standby.

        Raises:
            psycopg.Error: A statement failed or the connection was lost.
        """
        pgconn = self._pgconn
        if pgconn.status != ConnStatus.OK:
            raise psycopg.OperationalError("the connection is lost")
        pgconn.enter_pipeline_mode()
        try:
            expected = [self._send(call) for call in calls]
            pgconn.pipeline_sync()
            results = self._receive(sum(expected), within_s)
        except psycopg.Error:
            # The connection may still hold unread results.
            self._connection.close()
            raise
        pgconn.exit_pipeline_mode()
        rows: list[list[tuple[Any, ...]]] = []
        at = 0
        for call, count in zip(calls, expected, strict=True):
            if count == 2 and results[at].status == ExecStatus.COMMAND_OK:
                self._prepared.add(call.statement.name)
            at += count
        self._raise_first(results)
        at = -1
        for count in expected:
            at += count
            rows.append(self._rows(results[at]))
        return rows

    def close(self) -> None:
        """Close the connection. Idempotent."""
        self._connection.close()

    def interrupt(self) -> None:
        """Interrupt the waiting thread by shutting down the socket. Thread-safe.

        No cancel request is sent, so the server completes a COMMIT that it has received.
        """
        with (
            suppress(OSError, psycopg.Error),
            socket.socket(fileno=os.dup(self._connection.fileno())) as copy,
        ):
            copy.shutdown(socket.SHUT_RDWR)

    def _send(self, call: BoundStatement) -> int:
        """Queue a statement and return the number of results that it will produce."""
        statement, values = call
        name, sql = statement.name, statement.sql
        formats = [Format.BINARY] * len(values)
        if not self._prepares:
            self._pgconn.send_query_params(
                sql, values, param_formats=formats, result_format=Format.BINARY
            )
            return 1
        is_new = name not in self._prepared
        if is_new:
            self._pgconn.send_prepare(name, sql)
        self._pgconn.send_query_prepared(
            name, values, param_formats=formats, result_format=Format.BINARY
        )
        return 1 + is_new

    def _receive(self, count: int, within_s: float | None) -> list[PGresult]:
        """Wait for ``count`` results and the pipeline sync."""
        pgconn = self._pgconn
        results: list[PGresult] = []
        while True:
            self._wait(within_s)
            while not pgconn.is_busy():
                result = pgconn.get_result()
                if result is None:
                    if pgconn.status != ConnStatus.OK:
                        self._raise_first(results)
                        raise psycopg.OperationalError(pgconn.get_error_message())
                    continue
                if result.status == ExecStatus.PIPELINE_SYNC:
                    return results
                results.append(result)
                if len(results) > count:
                    # libpq reports a lost connection as extra results.
                    self._raise_first(results)
                    raise psycopg.OperationalError(pgconn.get_error_message())

    def _wait(self, within_s: float | None) -> None:
        """Flush the output buffer and wait for input.

        Raises:
            psycopg.OperationalError: The socket was inactive for ``within_s`` seconds.
        """
        pgconn = self._pgconn
        descriptor = pgconn.socket
        while True:
            is_flushed = not pgconn.flush()
            self._poll.register(
                descriptor, select.POLLIN if is_flushed else select.POLLIN | select.POLLOUT
            )
            ready = self._poll.poll(None if within_s is None else within_s * 1000)
            self._poll.unregister(descriptor)
            if not ready:
                raise psycopg.OperationalError(f"the server did not respond within {within_s:g} s")
            ((_, events),) = ready
            if events & ~select.POLLOUT:
                pgconn.consume_input()
                return

    def _rows(self, result: PGresult) -> list[tuple[Any, ...]]:
        if not result.ntuples:
            return []
        transformer = Transformer.from_context(self._connection)
        transformer.set_pgresult(result)
        return transformer.load_rows(0, result.ntuples, tuple)

    def _raise_first(self, results: Sequence[PGresult]) -> None:
        for result in results:
            if result.status in _FAILED:
                raise error_from_result(result, encoding="utf-8")
