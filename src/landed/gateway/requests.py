"""The request bodies that the browser client sends."""

from __future__ import annotations

from typing import Annotated, Final
from uuid import UUID

import msgspec

BODY_BYTES_MAX: Final = 1024 * 1024
EVENTS_MAX: Final = 1_000
"""Maximum events per write request. The client sends fewer if they are large."""
QUEUED_MAX: Final = 10_000
"""Maximum events per recovery request, which carries only sequences and ids."""
NAMES_MAX: Final = 32
"""Maximum names per stream."""

_Number = Annotated[int, msgspec.Meta(ge=0, lt=2**53)]
_Sequence = Annotated[int, msgspec.Meta(ge=1, lt=2**53)]
_Text = Annotated[str, msgspec.Meta(min_length=1, max_length=200)]


class SentEvent(msgspec.Struct):
    """One event that was saved in a browser."""

    seq: _Sequence
    id: UUID
    type: _Text
    ms: _Number
    data: msgspec.Raw


class QueuedNumber(msgspec.Struct):
    """The identifiers of a queued event, without its payload."""

    seq: _Sequence
    id: UUID
    isTried: bool  # noqa: N815  # the name on the wire


class FromBrowser(msgspec.Struct):
    """The fields that identify the user, the device and the aggregate in every request."""

    user: str
    device: UUID
    name: _Text


class SentEvents(FromBrowser):
    """A request to append events in order."""

    tried: _Number
    """The highest sequence that the browser previously sent for this name."""
    events: Annotated[list[SentEvent], msgspec.Meta(min_length=1, max_length=EVENTS_MAX)]


class QueuedNumbers(FromBrowser):
    """A recovery request from a browser whose storage was restored or copied."""

    highest: _Number
    """The highest sequence that the log reported."""
    events: Annotated[list[QueuedNumber], msgspec.Meta(min_length=1, max_length=QUEUED_MAX)]
