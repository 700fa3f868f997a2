"""The types that a device queue takes, returns or raises."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Final, NamedTuple, Protocol

from landed.base.durations import POSITIVE, store_seconds, to_seconds
from landed.base.errors import ConfigurationError, LandedError, Outcome
from landed.base.exports import exported_from
from landed.log.ids import AggregateKey, ClientId, EventId
from landed.log.limits import MIB
from landed.log.model import Event
from landed.log.offline.protocol import EVENTS_MAX

# --- Exceptions specific to the device queue.


@exported_from("landed.log")
class QueueError(LandedError):
    """Base class for errors of the local queue that holds a device's events while it is offline."""


@exported_from("landed.log")
class QueueFullError(QueueError):
    """The queue reached its size limit, or its disk is full. The transaction was rolled back.

    At the size limit, sync and save again. If ``is_disk_full`` is true, free disk space first,
    because syncing also writes to the queue file.
    """

    def __init__(self, *, used_bytes: int, limit_bytes: int, full_disk: str | None = None) -> None:
        if full_disk is None:
            message = (
                f"The queue is full, so nothing was saved. Unsynced events use {used_bytes} of "
                f"{limit_bytes} bytes. Sync the queue or raise QueueLimits.disk_bytes_max."
            )
        else:
            message = (
                f"The disk that holds {full_disk} is full, so the queue can neither save nor sync. "
                "Queued events are intact. Free some disk space and try again."
            )
        super().__init__(message)
        self.is_disk_full = full_disk is not None
        self.used_bytes = used_bytes
        self.limit_bytes = limit_bytes


@exported_from("landed.log")
class EventIdReusedError(QueueError):
    """An event id is already queued with different content. Nothing was saved."""


@exported_from("landed.log")
class SequenceOrderError(QueueError):
    """An event was not written, because its sequence number is too low.

    Another event from the same client already has this number or a higher one. Send events in
    increasing order of sequence number, from one writer at a time.
    """

    outcome = Outcome.REJECTED

    def __init__(self, *, key: AggregateKey, client_seq: int) -> None:
        super().__init__(
            f"Sequence {client_seq} on aggregate {key} was used or skipped by another event. "
            "Send events in increasing sequence order, from one writer at a time."
        )
        self.key = key
        self.client_seq = client_seq


@exported_from("landed.log")
class SendingFaultError(QueueError):
    """Sending queued events stopped because the log's response violates the protocol.

    This indicates a bug in Landed or in a Celeriant server. The events stay in the queue.
    """

    outcome = Outcome.REJECTED


# --- Value types of the device queue.

UNKNOWN_OUTCOME_REASON: Final = (
    "The event was sent, but the log does not show whether it was committed. Abandon it, "
    "and save it again if it is missing."
)
"""The reason given for an aggregate that is blocked until an operator reviews it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class QueueLimits:
    """The options of ``DeviceQueue.open``: size limits, timeouts and retry delays. Retries are unlimited.

    Each duration is a ``timedelta`` or seconds, more than 0.
    """

    disk_bytes_max: int = 256 * MIB
    """Maximum file size. At the limit, saving fails, but syncing still works and frees space."""
    event_bytes_max: int = 8 * MIB
    """Maximum event size.

    The default is half of the server's limit, so any saved event can be sent.
    """
    run_events_max: int = 256
    """Maximum number of events per request of direct sync. They share one disk flush on each side."""
    upload_events_max: int = 1_000
    """Maximum number of events per request to the gateway, from 1 to 1,000.

    A value above 200 acts as 200, because the gateway commits no more at once.
    """
    run_bytes_max: int = 1 * MIB
    """Maximum payload bytes per request. A larger event is sent alone."""
    synced_events_max: int = 1_000
    """Number of synced events to retain. When it is exceeded, all synced events are deleted."""
    remembered_ids_max: int = 10_000
    """Number of deleted events whose ids are retained, so that saving one again has no effect.

    At most one id is retained for each 512 bytes of ``disk_bytes_max``.
    """
    attempt_timeout: timedelta | float = 30.0
    """Timeout of each request to the log."""
    backoff_first: timedelta | float = 0.5
    """Upper bound of the first delay, doubled after each failure. A delay is 50 to 100% of the bound."""
    backoff_max: timedelta | float = 60.0

    def __post_init__(self) -> None:
        if self.disk_bytes_max < MIB // 4:
            raise ConfigurationError(
                f"disk_bytes_max must be at least 262144, not {self.disk_bytes_max}."
            )
        if min(self.event_bytes_max, self.run_events_max, self.run_bytes_max) < 1:
            raise ConfigurationError(
                "event_bytes_max, run_events_max and run_bytes_max must be at least 1. Got "
                f"{self.event_bytes_max}, {self.run_events_max} and {self.run_bytes_max}."
            )
        if not 1 <= self.upload_events_max <= EVENTS_MAX:
            raise ConfigurationError(
                f"upload_events_max must be 1 to {EVENTS_MAX}, not {self.upload_events_max}."
            )
        for name in ("attempt_timeout", "backoff_first", "backoff_max"):
            store_seconds(self, name, minimum=POSITIVE)
        if to_seconds(self.backoff_max) < to_seconds(self.backoff_first):
            raise ConfigurationError(
                f"backoff_max must be at least backoff_first, which is {self.backoff_first} seconds, "
                f"not {self.backoff_max}."
            )

    def backoff_s(self, failures: int, jitter: float) -> float:
        """Return the delay after a number of consecutive failures. ``jitter`` is between 0 and 1.

        :meta private:
        """
        doubled_s = to_seconds(self.backoff_first) * 2.0 ** min(failures - 1, 30)
        bound_s = min(to_seconds(self.backoff_max), doubled_s)
        return bound_s * (0.5 + 0.5 * jitter)


QueueKey = AggregateKey | str
"""An aggregate's key in the log for direct sync, or its name for the gateway."""


class QueueOwner(NamedTuple):
    """The user and the tenant whose events a queue sends to the gateway. For direct sync, both are None."""

    user: str | None = None
    tenant: str | None = None


class TypedEvent(Protocol):
    """An instance of a ``landed.aggregates.Event`` class."""

    def __landed_queued__(self) -> tuple[str, int, dict[str, Any]]:
        """Return its name, its version and its JSON data."""


@dataclass(frozen=True, slots=True)
class Saved:
    """The identifiers of an event that was saved in a device's local queue."""

    client_seq: int
    event_id: EventId
    key: QueueKey


@dataclass(frozen=True, slots=True)
class QueuedEvent:
    """An event that was saved in a device's local queue, to be sent to the log later."""

    client_seq: int
    event_id: EventId
    event_ms: int
    type_major: int
    type_minor: int
    value: bytes
    """The payload. For the gateway, it is a JSON object with ``type``, ``version`` and ``data``."""
    iv: bytes | None
    is_attempted: bool
    """Whether the event may have been sent, and may therefore be in the log."""

    def event(self) -> Event:
        """Convert this queued event to an ``Event`` that can be written to the log."""
        return Event.new(
            self.type_major,
            self.value,
            client_seq=self.client_seq,
            event_id=self.event_id,
            type_minor=self.type_minor,
            event_ms=self.event_ms,
            iv=self.iv,
        )


class Run[K: (AggregateKey, str)](NamedTuple):
    """Consecutive events of one aggregate in an offline queue, sent to the log in one request."""

    aggregate: int
    """The aggregate's row id in the queue file."""
    key: K
    entries: tuple[QueuedEvent, ...]
    attempted_seq: int
    """The highest sequence sent for this aggregate before this request, or 0."""

    @property
    def first(self) -> int:
        """The sequence number of the first event in this run of consecutive queued events."""
        return self.entries[0].client_seq

    @property
    def last(self) -> int:
        """The sequence number of the last event in this run of consecutive queued events."""
        return self.entries[-1].client_seq


class ConfirmedRun(NamedTuple):
    """Confirmation that the log has stored some or all of the events sent in one request.

    ``run`` holds the events that were sent. Those with a sequence number up to ``upto`` are stored.
    """

    run: Run[Any]
    upto: int


@dataclass(frozen=True, slots=True)
class Blocked:
    """An aggregate whose queued events cannot be sent, because the server did not accept the oldest one."""

    key: QueueKey
    client_seq: int
    """The sequence of the rejected event."""
    code: int | str
    """The gateway's code, such as ``not_allowed``. For direct sync, the protocol's code, or else 0."""
    reason: str
    queued: int
    """The number of queued events, including the rejected one."""
    is_outcome_unknown: bool = False
    """Whether an earlier attempt may have committed the event. This happens only with direct sync."""


@dataclass(frozen=True, slots=True)
class Status:
    """A device queue's event counts, its size, and the aggregates that cannot sync."""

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
    limit_bytes: int
    deferred: tuple[Blocked, ...] = ()
    """The aggregates whose oldest event is newer than the server, or fails in its code. Each sync retries them."""


@dataclass(frozen=True, slots=True)
class Recovered:
    """A report of the repairs made to an offline queue, for display to the user.

    A queue needs repair when its file was copied or restored from a backup.
    """

    synced: tuple[int, ...]
    """The sequences of events that were already in the log."""
    renumbered: tuple[tuple[int, int], ...]
    """The old and new sequence of each event that had not been committed."""
    stuck: tuple[int, ...]
    """The sequences of events with an unknown outcome. Their aggregates are blocked."""
