"""The three right sources of a sequence: ``from_stream``, ``from_upstream`` and ``from_row``.

An event keeps its number over every restart (rule Q21). A counter in memory
breaks that: after a crash it gives a written event a second number, and the log takes it for new.
So ``SequencedWriter`` takes a ``Sequence``, never an int, and a ``Sequence`` is only made here.
"""

from __future__ import annotations

import sqlite3
from typing import Any, Final, NamedTuple, Protocol
from uuid import UUID

from landed.log.client.log import Log, for_decisions
from landed.log.errors import SequenceTakenError
from landed.log.rules import ANY, Event, Write
from landed.offline.errors import SequenceOrderError
from landed.offline.sending.taken_numbers import owners_of
from landed.shared.errors import ConfigurationError, OutcomeUnknownError
from landed.shared.ids import AggregateKey, ClientId

_MADE_HERE: Final = object()


class Sequence:
    """A number that is the same after a restart. Made by the functions below only."""

    __slots__ = ("number", "origin")

    def __init__(self, number: Any, origin: str, made_here: object = None) -> None:
        if made_here is not _MADE_HERE:
            raise TypeError(
                "a sequence is made by from_stream, from_upstream or from_row, which survive a restart"
            )
        if isinstance(number, bool) or not isinstance(number, int) or number < 1:
            raise ConfigurationError(f"a sequence is a number from 1 up, not {number!r} ({origin})")
        self.number: int = number
        self.origin = origin

    def __repr__(self) -> str:
        return f"<Sequence {self.number} from {self.origin}>"


class DatabaseRow(Protocol):
    """A row of a database, by column name: sqlite3.Row, a mapping, a SQLAlchemy mapping."""

    def __getitem__(self, column: str, /) -> Any: ...


async def from_stream(log: Log, key: AggregateKey, *, client_id: UUID, event_id: UUID) -> Sequence:
    """Derive it from the log: the number that this event has there, else the next one of this client id.

    Only events of this client id count: every writer has its own numbers. For one writer at a time; a
    service with replicas uses `SafeLoop`, which also checks the version.

    Raises:
        TrimmedError: the event may have been in the part that is gone: take another source.
        LandedError: the read failed.
    """
    owners = await owners_of(
        for_decisions(log), key, client_id=ClientId(client_id), first=1, is_all_needed=True
    )
    for number, owner in owners.items():
        if owner == event_id:
            return Sequence(number, "stream", _MADE_HERE)
    return Sequence(max(owners, default=0) + 1, "stream", _MADE_HERE)


def from_upstream(upstream_id: int) -> Sequence:
    """Take a durable upstream number: the outbox row's primary key, the message's offset.

    It must grow along the order of sending, per aggregate, and never be given out twice: with
    SQLite, say AUTOINCREMENT, or a deleted row's number comes back.

    Raises:
        ConfigurationError: below 1, or no number.
    """
    return Sequence(upstream_id, "upstream", _MADE_HERE)


def number_with_data(sql: sqlite3.Connection, writer: str = "log") -> int:
    """Take the next number in the transaction that saves the data; store it in the data's own row.

    The counter lives in ``landed_sequence`` in your database and only grows.

    Raises:
        ConfigurationError: no transaction is open: number and data would not be one.
    """
    if not sql.in_transaction:
        raise ConfigurationError(
            "number_with_data belongs into the transaction that saves the data: begin it first"
        )
    sql.execute(
        "CREATE TABLE IF NOT EXISTS landed_sequence "
        "(writer TEXT PRIMARY KEY, next_seq INTEGER NOT NULL)"
    )
    (number,) = sql.execute(
        "INSERT INTO landed_sequence VALUES (?, 2) "
        "ON CONFLICT (writer) DO UPDATE SET next_seq = next_seq + 1 RETURNING next_seq - 1",
        (writer,),
    ).fetchone()
    return int(number)


def from_row(row: DatabaseRow, column: str = "client_seq") -> Sequence:
    """Take the number that was saved with the data (``number_with_data``), from the row itself.

    Raises:
        ConfigurationError: the column holds no number from 1 up.
    """
    return Sequence(row[column], f"row column {column}", _MADE_HERE)


class Written(NamedTuple):
    """The event is in the log, once."""

    sequence: Sequence
    version: int | None
    """None: it was there already; an earlier answer was lost."""


class SequencedWriter:
    """Write events whose numbers come from a durable source; for outbox workers and consumers.

    Sending a row again is always safe: with the same number it lands once. One writer at a time.
    """

    def __init__(self, log: Log, *, client_id: UUID) -> None:
        """``client_id`` comes from configuration and never changes."""
        if not client_id.int:
            raise ConfigurationError("the nil UUID is no client id")
        self._log = for_decisions(log)
        self._client_id = ClientId(client_id)

    async def write(
        self,
        key: AggregateKey,
        type_major: int,
        value: bytes,
        *,
        sequence: Sequence,
        event_id: UUID,
        event_ms: int = 0,
        timeout_s: float | None = None,
    ) -> Written:
        """Write one event, or find that it is there already.

        Raises:
            SequenceOrderError: the number is another event's, or was skipped: rows were sent
                out of order, or by two workers. Never success.
            SequenceInFlightError, OutcomeUnknownError, NotSentError, BusyError: pause, and write the same
                row again with the same number.
        """
        if not isinstance(sequence, Sequence):
            raise TypeError(
                f"{sequence!r} is a bare number; say where it comes from: "
                "from_stream, from_upstream or from_row"
            )
        event = Event.new(
            type_major, value, client_seq=sequence.number, event_id=event_id, event_ms=event_ms
        )
        write = Write.to(key, [event], client_id=self._client_id, expected_version=ANY)
        try:
            landed = await self._log.write(write, timeout_s=timeout_s)
        except SequenceTakenError as taken:
            await self._check_owner(key, sequence.number, event_id, taken)
            return Written(sequence, None)
        return Written(sequence, landed.versions[0] if landed.versions else None)

    async def _check_owner(
        self, key: AggregateKey, number: int, event_id: UUID, taken: SequenceTakenError
    ) -> None:
        owners = await owners_of(self._log, key, client_id=self._client_id, first=1)
        if owners.get(number) == event_id:
            return
        # Numbers rise along the history: if a lower and a higher one are shown, this one would be too.
        is_skipped = any(one < number for one in owners) and any(one > number for one in owners)
        if number in owners or is_skipped:
            raise SequenceOrderError(key=key, client_seq=number) from taken
        raise OutcomeUnknownError(
            "server", detail=f"sequence {number} is taken, but its event is not shown"
        ) from taken
