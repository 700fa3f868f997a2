"""Outcomes that an API reports as the status of an object, such as a refund, inside a successful response."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from enum import Enum, auto
from typing import NamedTuple

import httpx
from msgspec.structs import replace

from landed.effects.call.results import (
    REJECTED_TOO_EARLY,
    Tracking,
    add_tracking,
    decode_result,
    encode_body,
    omit_result,
)
from landed.effects.call.status_fields import update_status_fields
from landed.effects.rules.states import (
    Accepted,
    EffectReason,
    Failed,
    Inconclusive,
    InProgress,
    LookupOutcome,
    Present,
    RejectedByApi,
)


class Progress(Enum):
    """The meaning of an object's status."""

    SUCCEEDED = auto()
    PENDING = auto()
    NEEDS_ACTION = auto()
    """It continues only if somebody acts, or its status is not known to Landed."""
    FAILED = auto()


class SentWrite(NamedTuple):
    """A recorded write, with the headers that its client has set."""

    request: httpx.Request
    headers: Mapping[str, str | bytes]


class ObjectStatus(NamedTuple):
    """The state of the object in a response."""

    progress: Progress
    status: str = ""
    id: str | None = None
    tracking: Tracking | None = None
    """``None`` if Landed cannot read the object again."""


class StatusReader(ABC):
    """The base of an ``Api`` that knows the statuses of its objects."""

    @abstractmethod
    def read_write(self, write: SentWrite, body: bytes) -> ObjectStatus | None:
        """Return the state of what a successful write has started, or ``None`` if the write is the whole effect."""

    @abstractmethod
    def read_returned(self, value: object) -> ObjectStatus | None:
        """Do the same for the return value of a function whose write was not recorded."""

    @abstractmethod
    def read_tracked(self, tracking: Tracking, body: bytes) -> ObjectStatus:
        """Return the state of an object, from the response to its ``Tracking``."""


def outcome_of_status(
    status: ObjectStatus, code: str, value: bytes, *, is_handled: bool, is_rejection: bool = False
) -> Accepted | RejectedByApi | None:
    """Return the outcome that replaces a write's success, if any.

    ``value`` is the stored form of the function's return value, or of its rejection. ``is_handled`` means that it has returned
    ``Found``, so that the application deals with an unfinished object by itself.
    """
    if status.progress is Progress.FAILED:
        return RejectedByApi(value, status.status)
    if status.progress is Progress.SUCCEEDED or is_handled:
        return None
    reason = EffectReason.NEEDS_ACTION if status.progress is Progress.NEEDS_ACTION else None
    if status.tracking is None:
        return Accepted(code, value, reason)
    stored = decode_result(value)
    is_object = isinstance(stored, dict) and "object" in stored and stored.get("id") == status.id
    tracking = replace(
        status.tracking, updates_value=is_object, status=status.status, is_rejection=is_rejection
    )
    return Accepted(code, add_tracking(value, tracking), reason or EffectReason.TRACKED)


async def track(
    reader: StatusReader, client: httpx.AsyncClient, tracking: Tracking, value: bytes
) -> LookupOutcome:
    """Read an object again, and return what follows for its effect. ``value`` is the effect's stored value."""
    response = await client.get(tracking.path, headers=tracking.headers)
    if response.status_code != 200:
        return Inconclusive(f"reading the object returned status {response.status_code}")
    status = reader.read_tracked(tracking, response.content)
    if tracking.is_rejection:
        result = value if status.progress is Progress.FAILED else omit_result(REJECTED_TOO_EARLY)
    elif tracking.updates_value:
        result = encode_body(response.content)
    else:
        result = update_status_fields(value, tracking.status, status.status)
    match status.progress:
        case Progress.SUCCEEDED:
            return Present(result)
        case Progress.FAILED:
            return Failed(result)
        case Progress.PENDING:
            return InProgress()
        case Progress.NEEDS_ACTION:
            return Inconclusive(f"the object has the status {status.status}")
