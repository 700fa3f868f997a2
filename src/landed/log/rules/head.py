"""What the rules need to know of an aggregate before it admits a change."""

from __future__ import annotations

from enum import IntEnum
from typing import Final
from uuid import UUID

from msgspec import Struct

from landed.shared.ids import ClientId, UserId


class Lifecycle(IntEnum):
    NEVER = 0
    """Never written."""
    LIVE = 1
    DELETED = 2


class Head(Struct, frozen=True, gc=False):
    """An aggregate in one line. Replaced, never changed.

    A struct, as all that is made for each write: it is made and read in C, and the collector of cycles
    need not look through a hundred thousand of them.
    """

    lifecycle: Lifecycle
    generation: int
    """How many lives the key has had; 0 if never written. Old lives are never readable again."""
    version: int
    """The newest version; of a deleted aggregate the one it had when it was deleted."""
    event_seq: int
    """The newest event_seq, likewise."""
    first_version: int
    """The first version still readable."""
    allow_recreate: bool
    allow_continuation: bool
    last_ms: int
    """Server time, client and user of the newest record of any kind (rule N4)."""
    last_client: ClientId
    last_user: UserId | None


NEVER: Final = Head(Lifecycle.NEVER, 0, 0, 0, 0, False, False, 0, ClientId(UUID(int=0)), None)
"""The head of every key that nobody has written yet."""
