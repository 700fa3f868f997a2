"""The JSON that clients and the HTTP gateway exchange. See docs/reference/gateway.md.

A client sends the oldest queued events of one name, with the cursor that it last received for that name.
The gateway appends only if that cursor is current. Otherwise it returns the ids that were committed since.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Any, Final, TypedDict
from uuid import UUID

import msgspec

from landed.log.limits import MIB

BODY_BYTES_MAX: Final = MIB
EVENTS_MAX: Final = 1_000
"""The number of events in one request."""
COMMIT_EVENTS_MAX: Final = 200
"""The number of events that one request commits. The client sends the others again.

A lower limit would slow down a client that sends ``EVENTS_MAX`` each time.
"""
DATA_BYTES_MAX: Final = MIB // 2
"""The size of one event's data."""
NAME_CHARS_MAX: Final = 255
NEWER: Final = "newer_than_server"
"""The code of an event that is deferred, because the server does not know it yet."""
NOT_APPLICABLE: Final = "event_not_applicable"
"""The code of an event that is deferred, because the application's code has failed."""
DEFERRED_CODES: Final = (NEWER, NOT_APPLICABLE)


class _SkippedArray(msgspec.Struct, array_like=True):
    pass


class _SkippedObject(TypedDict):
    pass


if TYPE_CHECKING:
    _Scalar = Any  # the gateway checks the type of each
else:
    _Scalar = str | int | float | bool | _SkippedArray | _SkippedObject | None
"""Any JSON value, without the content of an array or an object. Building 1 MiB of nested arrays would
hold the event loop for half a second."""


class SentEvent(msgspec.Struct):
    """One queued event. Only the id is checked here, so that a malformed event gets its own rejection."""

    id: UUID
    type: _Scalar = None
    version: _Scalar = None
    """The number of upcasts that the event's class had in the client's code."""
    ms: _Scalar = None
    """The Unix time at which it was saved, on the client's clock."""
    data: msgspec.Raw = msgspec.Raw(b"null")


class Upload(msgspec.Struct, kw_only=True):
    """The body of a request."""

    user: str
    tenant: str | None = None
    device: UUID
    name: Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_CHARS_MAX)]
    cursor: Annotated[str, msgspec.Meta(max_length=100)] = ""
    tried: bool = False
    """Whether an earlier request with this cursor may still commit."""
    events: Annotated[list[SentEvent], msgspec.Meta(max_length=EVENTS_MAX)]
    """Without events, the request is only a lookup."""


class Verdict(msgspec.Struct):
    """The reason why an event was not committed. No earlier request can commit it either."""

    id: UUID
    code: str
    detail: str


class UploadResult(msgspec.Struct, omit_defaults=True):
    """The body of a response with status 200."""

    device: UUID
    """Repeats the request, which a proxy's or a captive portal's response does not."""
    cursor: str
    committed: list[UUID]
    """The ids that were committed between the request's cursor and this one."""
    rejected: Verdict | None = None
    deferred: Verdict | None = None
    """An event that is newer than the server or fails in its code, and must be sent again later."""
