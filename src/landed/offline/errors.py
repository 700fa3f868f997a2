"""Exceptions specific to the device queue."""

from __future__ import annotations

from landed.shared.errors import LandedError, Outcome
from landed.shared.ids import AggregateKey


class QueueError(LandedError):
    """Base class for the errors of a device queue."""


class QueueFullError(QueueError):
    """The queue is at its size limit, or the disk is full. Nothing was saved. Sync, then retry."""

    def __init__(self, *, used_bytes: int, limit_bytes: int) -> None:
        super().__init__(
            f"The queue is full: unsynced events use {used_bytes} of {limit_bytes} bytes, so "
            "nothing was saved. Sync the queue or raise QueueLimits.disk_bytes_max."
        )
        self.used_bytes = used_bytes
        self.limit_bytes = limit_bytes


class EventIdReusedError(QueueError):
    """An event id is already queued with different content. Nothing was saved."""


class SequenceOrderError(QueueError):
    """Another event used or skipped this client sequence, so events were sent out of order."""

    outcome = Outcome.REJECTED

    def __init__(self, *, key: AggregateKey, client_seq: int) -> None:
        super().__init__(
            f"Sequence {client_seq} on aggregate {key} was used or skipped by another event. "
            "Send events in increasing sequence order, from one writer at a time."
        )
        self.key = key
        self.client_seq = client_seq


class SendingFaultError(QueueError):
    """The log returned an impossible response, which indicates a bug.

    Nothing was marked as synced.
    """

    outcome = Outcome.REJECTED
