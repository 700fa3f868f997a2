"""One group, one transaction: lock, load and judge in one round trip, write and commit in a second.

Many processes write one log, so nothing is trusted from memory. The locks of all aggregates of a
group come first, in one order in every process, so that they never wait in a circle; then a statement of
its own loads what is stored, which therefore includes all that was committed before the locks were
had. Only now the transaction gets its id, so transaction ids agree with the versions of every
aggregate, and the feed's order with both.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from hashlib import blake2b
from typing import Any, Final, NamedTuple

import psycopg

from landed.log.limits import Limits
from landed.log.rules import Busy, FeedKind, Head
from landed.log.rules.writes import keys_of
from landed.log.storage.group_commit.flush_gate import FlushGate
from landed.log.storage.group_commit.waiting import WaitingChange
from landed.log.storage.interface import LogIdentity, Stored
from landed.log.storage.postgres.arrays import blobs, ints, uuids
from landed.log.storage.postgres.feed_positions import TIMELINE, settle_place
from landed.log.storage.postgres.judge_group import (
    AnswerWhen,
    ChangeVerdict,
    Judged,
    Pairs,
    judge,
    pairs_of,
)
from landed.log.storage.postgres.pages import NEWEST
from landed.log.storage.postgres.pipeline import (
    LOST_STATEMENT,
    BoundStatement,
    Statement,
    StatementPipeline,
)
from landed.log.storage.postgres.rows import (
    HEAD_COLUMNS,
    HEAD_WIDTH,
    entries_of,
    head_of,
    heads_of,
    sequence_of,
    sequences_of,
)
from landed.log.storage.postgres.schema import ORDINAL_BITS, TURNS_MAX
from landed.log.storage.postgres.sessions import Sessions
from landed.shared.clock import Clock, ServerTime, WallMs
from landed.shared.errors import StorageDamagedError, StorageError
from landed.shared.ids import AggregateKey, ClientId
from landed.shared.instrumentation import EventCallback
from landed.shared.postgres.failures import FailureKind, TransactionPhase, explain, storage_error
from landed.shared.postgres.settings import SET_LOCALLY, transaction

LOCKS_MAX: Final = 256
"""Aggregates that one transaction locks individually. All sessions of a PostgreSQL server share one
lock table, which has about 6,400 slots by default."""
_LOG_LOCK: Final = -(2**63) + 0x4C4F47
"""Lock of the whole log, which sorts before the aggregates' locks. A write to more than ``LOCKS_MAX``
aggregates takes only this lock, exclusively. Every other transaction takes it in shared mode."""
_STUCK_MAX: Final = 1_000
"""Stuck locks that are remembered. A log with more of them waits for each once more."""


def _columns(first: int, kinds: Sequence[str]) -> str:
    """Rows from parameters that are arrays, a column each.

    In the target list they advance together and one by one; in FROM, the server would first copy
    each of them into a store of its own, which costs a lone write more than its inserts.
    """
    return ", ".join(f"unnest(${at}::{kind}[])" for at, kind in enumerate(kinds, first))


_ENTRY_KINDS: Final = (*["bigint"] * 13, "uuid", "uuid", "bytea")
_HEAD_KINDS: Final = ("bytea", *["bigint"] * 9, "uuid", "uuid")
_SEQUENCE_KINDS: Final = ("bigint", "uuid", "bigint", "bigint")
_FIRST_HEAD: Final = 1 + len(_ENTRY_KINDS)
_FIRST_SEQUENCE: Final = _FIRST_HEAD + len(_HEAD_KINDS)

BEGIN: Final = Statement("BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE")
SETTINGS: Final = Statement(
    f"SELECT {SET_LOCALLY}, "
    + ", ".join(
        f"pg_catalog.set_config('{name}', {value}, true)"
        for name, value in {
            "lock_timeout": "$1",
            "statement_timeout": "$2",
            "idle_in_transaction_session_timeout": "$3",
            "synchronous_commit": "$4",
            "enable_seqscan": "'off'",
            "enable_hashjoin": "'off'",
            "enable_mergejoin": "'off'",
            "plan_cache_mode": "'force_generic_plan'",
        }.items()
    )
)
"""For this transaction alone, so that it holds behind a pooler too. Each lock has its bound and all
of them together twice that; a process that stands still loses its locks. The plans are index
lookups, whatever the planner believes to know of a table that was empty a minute ago."""
LOCK: Final = Statement(
    "SELECT count(CASE WHEN k = ANY($2::bigint[]) THEN pg_advisory_xact_lock_shared(k) "
    "ELSE pg_advisory_xact_lock(k) END) FROM unnest($1::bigint[]) AS k"
)
TRY_LOCK: Final = Statement(
    "SELECT CASE WHEN k = ANY($2::bigint[]) THEN pg_try_advisory_xact_lock_shared(k) "
    "ELSE pg_try_advisory_xact_lock(k) END FROM unnest($1::bigint[]) AS k"
)
LOAD: Final = Statement(
    f"SELECT s.xid, s.shift, s.is_here, {', '.join(f'h.{name}' for name in HEAD_COLUMNS)}, "
    "m.highest_seq, m.row_check FROM "
    "(SELECT pg_current_xact_id()::text::bigint AS xid, shift,"
    f" timeline = {TIMELINE} AND restore_epoch = ANY($3::bigint[]) AS is_here,"
    " set_config('statement_timeout', '0', true)"
    " FROM landed.landed_log WHERE only_row OFFSET 0) AS s "
    "CROSS JOIN unnest($1::bytea[], $2::uuid[]) WITH ORDINALITY AS p (key, client, nth) "
    "LEFT JOIN landed.landed_log_heads AS h ON h.key = p.key "
    "LEFT JOIN landed.landed_log_sequences AS m ON m.number = h.number AND m.client = p.client "
    "ORDER BY p.nth"
)
"""The transaction gets its id here, after the locks. And their bound ends here: a large group may
take longer to be written. ``only_row`` is there for the planner: it reads the one row by its
index."""
WRITE: Final = Statement(
    "WITH entries AS (INSERT INTO landed.landed_log_entries "
    f"SELECT {_columns(1, _ENTRY_KINDS)}), "
    "heads AS (INSERT INTO landed.landed_log_heads "
    f"SELECT {_columns(_FIRST_HEAD, _HEAD_KINDS)} "
    "ON CONFLICT (key) DO UPDATE SET "
    + ", ".join(f"{name} = excluded.{name}" for name in HEAD_COLUMNS[2:])
    + ") INSERT INTO landed.landed_log_sequences "
    f"SELECT {_columns(_FIRST_SEQUENCE, _SEQUENCE_KINDS)} "
    "ON CONFLICT (number, client) DO UPDATE "
    "SET highest_seq = excluded.highest_seq, row_check = excluded.row_check"
)
DEAD: Final = Statement(f"INSERT INTO landed.landed_log_dead SELECT {_columns(1, ['bigint'] * 4)}")
COMMIT: Final = Statement("COMMIT")
ROLLBACK: Final = Statement("ROLLBACK")

_ATTEMPTS: Final = 4
"""For one group: a dead connection, a position that moved, a lock that was not had, a pooler that lost
a statement, in some order."""


class GroupEnd(NamedTuple):
    """How a group ended."""

    error: StorageError | None
    """Why its admitted changes did not land, or may not have."""
    position: int
    """The newest of the group, if it landed."""


class EpochChangedError(StorageError):
    """The log was restored after the pending writes were submitted. None of them was applied."""


class _ElsewhereError(Exception):
    """A standby was promoted, or the restore epoch was raised, while this connection was open."""


class _LockTimeoutError(Exception):
    """Another session kept a lock for too long."""


class Committer:
    """The committing side: one connection, used by one thread."""

    def __init__(
        self,
        sessions: Sessions,
        *,
        limits: Limits,
        clock: Clock,
        gate: FlushGate,
        on_event: EventCallback,
    ) -> None:
        self._sessions = sessions
        self._limits = limits
        self._clock = clock
        self._gate = gate
        self._on_event = on_event
        self._connection: psycopg.Connection[Any] | None = None
        self._exchange: StatementPipeline | None = None
        self._commits = "on"
        self._numbers: dict[bytes, int] = {}
        self._sequences: dict[tuple[AggregateKey, ClientId], int] = {}
        self._stuck: set[int] = set()
        """Locks that were not had in time: they are tried, not waited for, until one is had."""
        self._silence_s = 2 * limits.lock_wait_s + limits.commit_wait_s
        """A server that has been silent longer than its own bounds allow is given up; never one
        that was told to commit."""
        self._warnings: list[str] = []
        self.identity: LogIdentity | None = None
        """Of the log that the newest connection leads to."""
        self._judged_in: LogIdentity | None = None
        """The identity when the previous group was judged."""

    def judge(self, arrivals: Sequence[WaitingChange]) -> Judged:
        """Begin the transaction of a group and judge it: first round trip.

        Changes on an aggregate whose lock is not to be had in time are busy; the others go on. The
        transaction stays open if anything was admitted, for ``commit``.

        Raises:
            StorageError: it failed, and nothing was sent that could be committed.
        """
        tries_all = False
        for attempt in range(_ATTEMPTS):
            try:
                return self._judge(arrivals, tries_all=tries_all)
            except _LockTimeoutError:
                self._roll_back()
                tries_all = True
            except _ElsewhereError:
                self._roll_back()
                self._settle_place()
            except LOST_STATEMENT:
                self._roll_back()
                self._sessions.stop_preparing()
                self.close()
            except psycopg.Error as error:
                kind = explain(error, TransactionPhase.WORKING).kind
                self._roll_back()
                if kind is not FailureKind.NOT_SENT or attempt + 1 == _ATTEMPTS:
                    raise storage_error(
                        error, TransactionPhase.WORKING, doing="beginning a commit"
                    ) from error
                # It may be alive and lead to what is a standby now.
                self.close()
            except BaseException:
                self._roll_back()
                raise
        raise StorageError("beginning a commit: the database moved under every attempt")

    def commit(self, judged: Judged) -> GroupEnd:
        """Write what was admitted and commit it: second round trip. Never raises.

        Transaction: every entry, head, highest sequence and dead range of the group, or none.
        """
        try:
            self._gate.raise_if_failing()
        except StorageError as error:
            self._roll_back()
            return GroupEnd(StorageError(str(error), is_outcome_known=False), 0)
        phase = TransactionPhase.WORKING
        try:
            parameters, dead = self._drafted(judged)
            phase = TransactionPhase.COMMITTING
            self._write(parameters, dead)
        except psycopg.Error as error:
            self._roll_back()
            if isinstance(error, LOST_STATEMENT):
                self._sessions.stop_preparing()
                self.close()
            return GroupEnd(storage_error(error, phase, doing="the commit failed"), 0)
        except Exception as error:  # noqa: BLE001  # whatever it is, it must not be told as a no
            self.close()
            is_known = phase is TransactionPhase.WORKING
            text = f"the commit failed: {error!r}"
            return GroupEnd(StorageError(text, is_outcome_known=is_known), 0)
        if self._warnings:
            # The wait for a standby was cancelled: it is committed here and nowhere else.
            text = f"the commit came with a warning: {self._warnings[0]}"
            return GroupEnd(StorageError(text, is_outcome_known=False), 0)
        return GroupEnd(None, judged.group.staged[-1].position)

    def open(self) -> int:
        """Connect, and take up where the log ends; returns its newest position, 0 if empty.

        Raises:
            ConfigurationError, StorageError: see ``Sessions.open_writer``.
        """
        connection = self.connect()
        self._judged_in = self.identity
        try:
            with transaction(connection):
                row = connection.execute(NEWEST).fetchone()
        except psycopg.Error as error:
            self.close()
            raise storage_error(error, TransactionPhase.WORKING, doing="opening the log") from error
        position, last_ms = (0, 0) if row is None else row
        # No stamp is below the newest one stored.
        self._time = ServerTime(self._clock, not_below=WallMs(last_ms))
        return int(position)

    def hang_up(self) -> None:
        """Hang up under the thread that waits; from any thread. See ``StatementPipeline.hang_up``."""
        if self._exchange is not None:
            self._exchange.hang_up()

    def close(self) -> None:
        """Let go of the connection. Idempotent."""
        connection, self._connection, self._exchange = self._connection, None, None
        if connection is not None:
            connection.close()

    def connect(self) -> psycopg.Connection[Any]:
        """Open the connection, if there is none.

        Raises:
            ConfigurationError, StorageError: see ``Sessions.open_writer``.
        """
        if self._connection is None or self._connection.closed:
            connection, self.identity, self._commits = self._sessions.open_writer()
            connection.add_notice_handler(self._noticed)
            self._connection = connection
            self._exchange = StatementPipeline(connection, prepares=self._sessions.prepares)
        return self._connection

    # --- the first round trip

    def _judge(self, arrivals: Sequence[WaitingChange], *, tries_all: bool) -> Judged:
        keys = list({key: None for arrival in arrivals for key in keys_of(arrival.change)})
        pairs = pairs_of([arrival.change for arrival in arrivals])
        is_exclusive = len(keys) > LOCKS_MAX
        locks = {key: _LOG_LOCK if is_exclusive else self._lock_of(key) for key in keys}
        every = [_LOG_LOCK, *sorted(set(locks.values()) - {_LOG_LOCK})]
        tried = every if tries_all else [lock for lock in every if lock in self._stuck]
        waited = [] if tries_all else [lock for lock in every if lock not in self._stuck]
        found, had = self._begin(keys, pairs, waited, tried, is_exclusive=is_exclusive)
        if self._judged_in != self.identity:
            self._judged_in = self.identity
            raise EpochChangedError("The log was restored. Send the write again.")
        missed = {lock for lock, is_had in zip(tried, had, strict=True) if not is_had}
        self._stuck = (self._stuck - set(tried)) | missed
        if len(self._stuck) > _STUCK_MAX:
            self._stuck.clear()
        if _LOG_LOCK in missed:
            missed = set(every)
        position, stored = self._taken(found, pairs)
        left = [
            arrival
            for arrival in arrivals
            if not missed or not any(locks[key] in missed for key in keys_of(arrival.change))
        ]
        judged = judge(
            left, keys, pairs, stored, time=self._time, limits=self._limits, position=position
        )
        if len(left) != len(arrivals):
            self._on_event("engine.locks_missed", {"changes": len(arrivals) - len(left)})
            judged = judged._replace(verdicts=_with_busy(arrivals, judged.verdicts))
        if not judged.group.staged:
            self._roll_back()
        return judged

    def _begin(
        self,
        keys: Sequence[AggregateKey],
        pairs: Pairs,
        waited: Sequence[int],
        tried: Sequence[int],
        *,
        is_exclusive: bool,
    ) -> tuple[list[Any], list[bool]]:
        """Begin, lock and load: as many statements, one round trip."""
        self.connect()
        assert self.identity is not None
        limits = self._limits
        settings = (
            _ms(limits.lock_wait_s),
            _ms(2 * limits.lock_wait_s),
            _ms(2 * limits.commit_wait_s),
            self._commits.encode(),
        )
        named = {key for key, _ in pairs}
        asked: list[tuple[bytes, bytes | None]] = [
            *[(key.packed, client.bytes) for key, client in pairs],
            *[(key.packed, None) for key in keys if key not in named],
        ]
        load = (blobs([key for key, _ in asked]), uuids([client for _, client in asked]))
        calls = [BoundStatement(BEGIN), BoundStatement(SETTINGS, settings)]
        shared = ints([0 if is_exclusive else _LOG_LOCK])
        if waited:
            calls.append(BoundStatement(LOCK, (ints(waited), shared)))
        if tried:
            calls.append(BoundStatement(TRY_LOCK, (ints(tried), shared)))
        calls.append(BoundStatement(LOAD, (*load, ints([self.identity.restore_epoch]))))
        try:
            rows = self._run(calls, within_s=self._silence_s)
        except (psycopg.errors.LockNotAvailable, psycopg.errors.QueryCanceled):
            raise _LockTimeoutError from None
        return rows[-1], [row[0] for row in rows[-2]] if tried else []

    def _taken(self, rows: Sequence[Any], pairs: Pairs) -> tuple[int, Stored]:
        """Take apart what was loaded: where the group's positions begin, heads and highest sequences."""
        xid, shift, is_here = rows[0][:3]
        if not is_here:
            raise _ElsewhereError
        turn = xid + shift
        if turn > TURNS_MAX:
            raise StorageError("this log has used up the positions of its feed")
        heads: dict[AggregateKey, Head] = {}
        sequences: dict[tuple[AggregateKey, ClientId], int] = {}
        numbers: dict[bytes, int] = {}
        for at, row in enumerate(rows):
            if row[3] is None:
                continue
            found = head_of(row[3 : 3 + HEAD_WIDTH])
            if at < len(pairs):
                key, client = pairs[at]
                highest_seq, row_check = row[3 + HEAD_WIDTH :]
                if highest_seq is not None:
                    sequences[pairs[at]] = sequence_of(found.number, client, highest_seq, row_check)
            else:
                key = found.key
            if found.key != key:
                raise StorageDamagedError("the index of aggregate keys points to another aggregate")
            heads[key] = found.head
            numbers[key.packed] = found.number
        self._numbers = numbers
        self._sequences = sequences
        return turn << ORDINAL_BITS, Stored(heads, sequences)

    def _lock_of(self, key: AggregateKey) -> int:
        """The lock of an aggregate: the same in every process, another in every log."""
        assert self.identity is not None, "connect first"
        digest = blake2b(key.packed, digest_size=8, key=self.identity.log_id.bytes).digest()
        return int.from_bytes(digest, signed=True)

    # --- the second round trip

    def _drafted(self, judged: Judged) -> tuple[list[bytes], list[bytes]]:
        group, numbers = judged.group, self._numbers
        raised: dict[tuple[int, bytes], int] = {}
        dead: list[tuple[int, int, int, int]] = []
        for staged in group.staged:
            number = numbers.setdefault(staged.key.packed, staged.position)
            head = staged.head
            if staged.highest_seq:
                pair = (number, staged.client_id.bytes)
                highest_seq = raised.get(pair) or self._sequences.get(
                    (staged.key, staged.client_id), 0
                )
                # A store never lowers a highest sequence: a batch may hold lower numbers than an
                # earlier (I5).
                if staged.highest_seq > highest_seq:
                    raised[pair] = staged.highest_seq
            if staged.kind is not FeedKind.WRITTEN:
                below = head.first_version if staged.kind is FeedKind.TRIMMED else head.version + 1
                dead.append((staged.position, number, head.generation, below))
        parameters = [
            *entries_of(group.staged, numbers),
            *heads_of(group.heads, numbers),
            *sequences_of(raised),
        ]
        return parameters, [ints(column) for column in zip(*dead, strict=True)]

    def _write(self, parameters: list[bytes], dead: list[bytes]) -> None:
        self._warnings.clear()
        calls = [BoundStatement(WRITE, parameters)]
        if dead:
            calls.append(BoundStatement(DEAD, dead))
        self._run([*calls, BoundStatement(COMMIT)])

    # --- the connection

    def _run(
        self, calls: Sequence[BoundStatement], *, within_s: float | None = None
    ) -> list[list[tuple[Any, ...]]]:
        assert self._exchange is not None, "connect first"
        return self._exchange.run(calls, within_s=within_s)

    def _noticed(self, diagnostic: psycopg.errors.Diagnostic) -> None:
        if diagnostic.severity_nonlocalized == "WARNING":
            self._warnings.append(diagnostic.message_primary or "no text")

    def _roll_back(self) -> None:
        """End the transaction, or the connection if that is not possible."""
        connection = self._connection
        if connection is None:
            return
        with suppress(psycopg.Error):
            if not connection.closed:
                self._run([BoundStatement(ROLLBACK)], within_s=self._silence_s)
                return
        self.close()

    def _settle_place(self) -> None:
        connection = self.connect()
        try:
            self.identity = settle_place(connection, self._limits)
        except StorageError:
            self.close()
            raise
        self._on_event("engine.moved", {"database": self._sessions.dsn.label})


def _ms(seconds: float) -> bytes:
    """A setting of the server; at least one, since 0 is no bound at all."""
    return b"%dms" % max(seconds * 1000, 1)


def _with_busy(
    arrivals: Sequence[WaitingChange], verdicts: Sequence[ChangeVerdict]
) -> list[ChangeVerdict]:
    """Add an answer of busy for every change that was left out, in the order of arrival."""
    judged = iter(verdicts)
    following = next(judged, None)
    every = []
    for arrival in arrivals:
        if following is not None and following.arrival is arrival:
            every.append(following)
            following = next(judged, None)
        else:
            every.append(ChangeVerdict(arrival, Busy(), AnswerWhen.REFUSED))
    return every
