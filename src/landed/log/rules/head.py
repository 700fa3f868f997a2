"""The per-aggregate state needed to validate a change."""

from __future__ import annotations

from enum import IntEnum
from typing import Final
from uuid import UUID

from msgspec import Struct

from landed.shared.ids import ClientId, UserId


class Lifecycle(IntEnum):
    """Whether an aggregate was never written, exists or is deleted."""

    NEVER = 0
    """Never written."""
    LIVE = 1
    DELETED = 2


class Head(Struct, frozen=True, gc=False):
    """An immutable summary of an aggregate's current state.

    One is created per write. A struct is fast to build and is skipped by the garbage collector.
    """

    lifecycle: Lifecycle
    generation: int
    """Number of times the aggregate was created. Earlier generations are not readable."""
    version: int
    """The current version, or the version at deletion."""
    event_seq: int
    """The highest ``event_seq``, or its value at deletion."""
    first_version: int
    """The first version still readable."""
    allow_recreate: bool
    allow_continuation: bool
    last_ms: int
    """Server time, client and user of the newest record of any kind (rule N4)."""
    last_client: ClientId
    last_user: UserId | None


NEVER: Final = Head(Lifecycle.NEVER, 0, 0, 0, 0, False, False, 0, ClientId(UUID(int=0)), None)
"""The head of an aggregate that was never written."""
