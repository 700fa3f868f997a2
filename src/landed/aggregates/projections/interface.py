"""The ``Domain`` and ``Projection`` protocols, and the values that they exchange.

A projection stores an aggregate's cursor together with the results of recent requests. It must
update both atomically, because a result is lost if the cursor passes its event without storing it
(rule S25).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Generic, NamedTuple, Protocol, TypeVar, runtime_checkable
from uuid import UUID

from landed.log.rules import Event
from landed.shared.ids import AggregateKey, ClientId, EventId

S = TypeVar("S")


class Domain(Protocol[S]):
    """The rules that turn your events into states. The methods must not use I/O or the clock.

    States must be treated as immutable, because stored results refer to earlier states.
    """

    def initial(self, key: AggregateKey, /) -> S:
        """Return the state of an aggregate that has no events."""

    def fold(self, state: S, event: Event, key: AggregateKey, /) -> S:
        """Return a new state with the event applied.

        Raises:
            UndecodableEventError: The event's type or payload is unknown. Raise it instead of
                skipping the event, which would produce a wrong state (rule S10).
        """

    def fingerprint_of(self, event: Event, key: AggregateKey, /) -> bytes | None:
        """Return the fingerprint of the command that produced this event.

        It must equal that command's ``fingerprint``, so that any replica can distinguish a retry
        from a reused key. Return None if the event does not carry enough information. If all events
        of a batch return None, the batch matches any command.
        """


@runtime_checkable
class SnapshotDomain(Protocol):
    """A domain with snapshot events. The history before a snapshot event can be trimmed."""

    def is_snapshot(self, event: Event, /) -> bool:
        """Return True if applying only this event to the initial state yields the complete state."""


class RecordedResult(NamedTuple, Generic[S]):
    """The result of a request on one aggregate, stored so that retries receive the same result."""

    state: S
    """The state after the last of the request's events."""
    version: int
    """The version of the batch that contains the request's events."""
    fingerprint: bytes | None
    is_exact: bool = True
    """False if a scan found the request, in which case ``state`` is a later state."""
    other_writer: ClientId | None = None
    """The client id that wrote the events, if it is not one of this service's ids."""


class View(NamedTuple, Generic[S]):
    """A consistent read of one aggregate from a projection."""

    key: AggregateKey
    state: S
    version: int
    """The cursor: the last folded version, or 0."""
    client_seq: int
    """The highest folded sequence of this service's client id, or 0."""
    client_seq_floor: int
    """The highest sequence that the log reported as taken, or 0."""
    newest_ms: int
    """The newest folded server time, as Unix time in milliseconds, or 0."""
    recorded: RecordedResult[S] | None
    """The unexpired result for the requested event id, from this service or another writer."""

    @property
    def own_result(self) -> RecordedResult[S] | None:
        """The stored result, if this service wrote the request."""
        recorded = self.recorded
        return None if recorded is None or recorded.other_writer is not None else recorded


class ResultEntry(NamedTuple, Generic[S]):
    """A result to store, with its time to live."""

    event_id: EventId
    recorded: RecordedResult[S]
    life_ms: float
    """Time to live in milliseconds, measured on the projection's clock."""


class Advance(NamedTuple, Generic[S]):
    """An atomic update of one aggregate: the new cursor and the results of the events it passes."""

    key: AggregateKey
    base: int
    """The cursor that this update was computed from."""
    state: S
    version: int
    client_seq: int
    newest_ms: int
    entries: tuple[ResultEntry[S], ...]


class Projection(Protocol[S]):
    """A store of folded states, their cursors and recent results.

    Each method is one transaction. Storage failures are raised as ``StorageError``.
    """

    async def load(
        self, keys: Sequence[AggregateKey], event_id: EventId | None, domain: Domain[S], /
    ) -> tuple[View[S], ...]:
        """Return a consistent view of each key, in order, including any result for ``event_id``.

        An unknown key has the initial state at version 0.
        """

    async def advance(self, step: Advance[S], /) -> bool:
        """Store the result of folding events from the log.

        The results are stored before the cursor moves, and the cursor never moves back. If a result
        is already stored, the higher version and the later expiry win.

        Returns:
            False if the cursor is below ``base`` because the aggregate was evicted. Nothing is
            stored then, and the catch-up must restart.
        """

    async def record(self, steps: Sequence[Advance[S]], /) -> None:
        """Store the results of this service's own write, atomically for all its aggregates.

        The results are always stored. A cursor moves only from ``base``, and only by one version.
        """

    async def raise_floor(self, key: AggregateKey, client_seq: int, /) -> None:
        """Record that all client sequences up to this one are taken."""

    async def bind_log(self, *, log_id: UUID, restore_epoch: int) -> None:
        """Bind the projection to a log, and stop using any data that came from a different log.

        Raises:
            StorageError: The projection belongs to another log and cannot reset itself.
        """
