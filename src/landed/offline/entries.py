"""Value types of the device queue."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, NamedTuple

from landed.log.limits import MIB
from landed.log.rules import Event
from landed.shared.errors import ConfigurationError
from landed.shared.ids import AggregateKey, ClientId, EventId

UNKNOWN_OUTCOME_REASON: Final = (
    "The event was sent, but the log does not show whether it was committed. Abandon it, "
    "and save it again if it is missing."
)
"""The reason given for an aggregate that is blocked until an operator reviews it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class QueueLimits:
    """Size limits of a device queue."""

    disk_bytes_max: int = 256 * MIB
    """Maximum file size. At the limit, saving fails, but syncing still works and frees space."""
    event_bytes_max: int = 8 * MIB
    """Maximum event size.

    The default is half of the server's limit, so any saved event can be sent.
    """
    run_events_max: int = 256
    """Maximum number of events per request. They share one disk flush on each side."""
    run_bytes_max: int = 1 * MIB
    """Maximum payload bytes per request. A larger event is sent alone."""
    synced_events_max: int = 1_000
    """Number of synced events to retain. When it is exceeded, all synced events are deleted."""

    def __post_init__(self) -> None:
        if self.disk_bytes_max < MIB // 4:
            raise ConfigurationError(
                f"disk_bytes_max must be at least 262144, not {self.disk_bytes_max}."
            )
        if min(self.event_bytes_max, self.run_events_max, self.run_bytes_max) < 1:
            raise ConfigurationError(
                "event_bytes_max, run_events_max and run_bytes_max must be at least 1."
            )


class Saved(NamedTuple):
    """The identifiers of an event that was durably saved."""

    client_seq: int
    event_id: EventId
    key: AggregateKey


class QueuedEvent(NamedTuple):
    """A queued event."""

    client_seq: int
    event_id: EventId
    event_ms: int
    type_major: int
    type_minor: int
    value: bytes
    iv: bytes | None
    is_attempted: bool
    """Whether the event may have been sent, and may therefore be in the log."""

    def event(self) -> Event:
        """Return the event in the form that the log accepts."""
        return Event.new(
            self.type_major,
            self.value,
            client_seq=self.client_seq,
            event_id=self.event_id,
            type_minor=self.type_minor,
            event_ms=self.event_ms,
            iv=self.iv,
        )


class Run(NamedTuple):
    """Consecutive queued events of one aggregate, sent as one request."""

    aggregate: int
    """The aggregate's row id in the queue file."""
    key: AggregateKey
    entries: tuple[QueuedEvent, ...]
    attempted_seq: int
    """The highest sequence sent for this aggregate before this request, or 0."""

    @property
    def first(self) -> int:
        """The lowest sequence, which the log uses to detect duplicates."""
        return self.entries[0].client_seq

    @property
    def last(self) -> int:
        """The highest sequence."""
        return self.entries[-1].client_seq


class ConfirmedRun(NamedTuple):
    """The leading events of a run that are confirmed to be in the log, up to sequence ``upto``."""

    run: Run
    upto: int


class Blocked(NamedTuple):
    """An aggregate whose sync is suspended, because the log permanently rejected its next event."""

    key: AggregateKey
    client_seq: int
    """The sequence of the rejected event."""
    code: int
    """The protocol error code, or 0 if there is none."""
    reason: str
    queued: int
    """The number of queued events, including the rejected one."""


class Status(NamedTuple):
    """A summary of a device queue."""

    client_id: ClientId
    next_seq: int
    queued: int
    attempted: int
    """The number of queued events that may already be in the log."""
    synced: int
    """The number of synced events that are still in the file."""
    abandoned: int
    pruned_seq: int
    """Synced events up to this sequence may have been deleted. 0 if none were."""
    blocked: tuple[Blocked, ...]
    used_bytes: int
    limit_bytes: int | None
    """None if the status was read with ``status_of``."""
