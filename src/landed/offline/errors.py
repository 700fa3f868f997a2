"""Exceptions specific to the device queue."""

from __future__ import annotations

from landed.shared.errors import LandedError, Outcome
from landed.shared.ids import AggregateKey


class QueueError(LandedError):
    """Base class for the errors of a device queue."""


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
