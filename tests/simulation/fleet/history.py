"""The record of a run, which is the only input of the invariants."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from uuid import UUID

from demo.banking.decide import AccountResponse, command_of
from demo.banking.domain import BankOrder, Transfer, Withdrawal, account_key
from landed.log import Command, Done
from landed.log.commands.models import CommandOutcome
from landed.log.ids import AggregateKey, EventId
from landed.log.model import Batch, Delete, FeedEntry, Trim, Write
from tests.simulation.fleet.disk.expected_log import LogChange
from tests.simulation.fleet.disk.file_reader import BatchRow


class TimelineEntry(NamedTuple):
    """One line of the timeline."""

    at: float
    """Virtual seconds."""
    host: str
    name: str
    """A dotted name, like that of a log event."""
    fields: Mapping[str, object]


@dataclass(slots=True)
class CallerRequest:
    """A caller's request. All of its calls, including retries, have the same event id."""

    number: int
    event_id: EventId
    order: BankOrder
    began_at: float = 0.0
    """The start of its first call, from which the caller counts the idempotency window."""
    _command: Command[Any, Any] | None = field(default=None, repr=False, compare=False)

    def command(self) -> Command[Any, Any]:
        """Return the command for this request, which all of its calls share."""
        if self._command is None:
            self._command = command_of(self.order, self.event_id)
        return self._command

    @property
    def targets(self) -> tuple[AggregateKey, ...]:
        """The accounts it changes, in the order of its command's targets. A guarantor is not one."""
        if isinstance(self.order, Transfer):
            return (account_key(self.order.source), account_key(self.order.target))
        return (account_key(self.order.account),)

    @property
    def guarantor(self) -> AggregateKey | None:
        """The account that it only reads, which is the last target of its command."""
        if isinstance(self.order, Withdrawal) and self.order.guarantor is not None:
            return account_key(self.order.guarantor)
        return None


@dataclass(slots=True)
class RecordedCall:
    """One call of one request on one replica."""

    number: int
    request: CallerRequest
    replica: str
    began_at: float
    ended_at: float | None = None
    outcome: CommandOutcome[AccountResponse, int] | None = None
    """The loop's outcome, whether or not the caller received it. None if it was cancelled or interrupted."""
    writes: int = 0
    """The number of writes that it sent."""
    is_resent: bool = False
    """Whether the pool resent one of its writes, and returned only the second response."""
    deadline_at: float = math.inf
    """The time by which each of its requests to the log must time out."""
    is_after_faults: bool = False
    """Whether it began after all faults and delays had ended."""

    @property
    def done(self) -> Done[AccountResponse] | None:
        """The outcome, if it is a success."""
        return self.outcome if isinstance(self.outcome, Done) else None


class BalanceRead(NamedTuple):
    """A read of one account through a replica."""

    key: AggregateKey
    replica: str
    began_at: float
    ended_at: float
    balance_cents: int
    version: int


class ForeignEvent(NamedTuple):
    """An event that the foreign writer knows to be in the log."""

    key: AggregateKey
    client_seq: int
    event_id: EventId
    cents: int


@dataclass(slots=True)
class WriterOperation:
    """One operation of a random writer."""

    request: Write | Trim | Delete
    is_acknowledged: bool = False


@dataclass(slots=True)
class FinalLog:
    """The contents of the log at the end of a run."""

    batches: dict[AggregateKey, tuple[Batch, ...]] = field(default_factory=dict)
    feed: tuple[FeedEntry, ...] = ()
    file_rows: Mapping[bytes, Sequence[BatchRow]] | None = None
    """The batches as read directly from the file, by packed key. ``None`` if the log was in memory."""
    operations: Sequence[LogChange] = ()
    """Every committed change of the random writers' aggregates, in order, readable or not."""
    _cache: dict[tuple[AggregateKey, UUID], tuple[tuple[Batch, ...], dict[int, list[Batch]]]] = (
        field(default_factory=dict)
    )

    def batches_by_event_id(self, key: AggregateKey, client_id: UUID) -> dict[int, list[Batch]]:
        """Return one client's batches on an aggregate, by event id."""
        batches = self.batches.get(key, ())
        cached = self._cache.get((key, client_id))
        if cached is not None and cached[0] is batches:
            return cached[1]
        by_id: dict[int, list[Batch]] = {}
        for batch in batches:
            if batch.client_id == client_id:
                for number in {event.event_id.int for event in batch.events if event.event_id}:
                    by_id.setdefault(number, []).append(batch)
        self._cache[key, client_id] = batches, by_id
        return by_id


class History:
    """Everything that was recorded in one run."""

    def __init__(
        self,
        *,
        service: UUID,
        window_s: float,
        names: Mapping[AggregateKey, str],
    ) -> None:
        self.service = service
        """The client id of the fleet."""
        self.window_s = window_s
        self.names = names
        """The short names of the aggregates, for messages."""
        self.entries: list[TimelineEntry] = []
        self.requests: list[CallerRequest] = []
        self.calls: list[RecordedCall] = []
        self._calls_of: dict[int, list[RecordedCall]] = {}
        self.reads: list[BalanceRead] = []
        self.foreign_events: list[ForeignEvent] = []
        self.random_writes: list[WriterOperation] = []
        self.final_log = FinalLog()
        self.violations: list[str] = []
        """The violations that were detected during the run."""
        self.now: Callable[[], float] = float
        """The loop's time; set when the run begins."""

    def record(self, host: str, name: str, /, **fields: object) -> None:
        """Add a line to the timeline."""
        self.entries.append(TimelineEntry(self.now(), host, name, fields))

    def event_callback(self, host: str) -> Callable[[str, Mapping[str, object]], None]:
        """Return the callback that records one host's log events."""

        def on_event(name: str, fields: Mapping[str, object]) -> None:
            self.entries.append(TimelineEntry(self.now(), host, name, fields))

        return on_event

    def begin(self, request: CallerRequest, replica: str, *, is_after_faults: bool) -> RecordedCall:
        """Record the start of a call."""
        call = RecordedCall(
            len(self.calls) + 1, request, replica, self.now(), is_after_faults=is_after_faults
        )
        if not request.began_at:
            request.began_at = self.now()
        self.calls.append(call)
        self._calls_of.setdefault(request.event_id.int, []).append(call)
        return call

    def calls_of(self, event_id: EventId) -> list[RecordedCall]:
        """Return all calls with an event id."""
        return self._calls_of.get(event_id.int, [])

    def batches_of(self, key: AggregateKey, event_id: EventId) -> list[Batch]:
        """Return the fleet's committed batches on an aggregate that contain an event id."""
        return self.final_log.batches_by_event_id(key, self.service).get(event_id.int, [])
