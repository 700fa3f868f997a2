"""The state of one aggregate: found once for a change, and handed along with it to the disk.

With a hundred thousand aggregates every look-up in a dictionary waits for memory several times, so
what a write needs of its aggregate is together in one object.
"""

from __future__ import annotations

from typing import Any

from landed.log.rules import Head
from landed.shared.ids import AggregateKey


class AggregateState:
    """What a writer knows of one aggregate, and its store. One for each, as long as it is cached."""

    __slots__ = (
        "accepted",
        "ahead_client",
        "ahead_seq",
        "client",
        "highest_seq",
        "key",
        "row",
        "used_in",
        "visible",
    )

    key: AggregateKey
    """One object, however many requests have named it."""
    visible: Head
    """What readers may see: everything durable."""
    accepted: Head
    """With every accepted change in it; the very same object as ``visible`` if none is in flight."""
    ahead_client: int | None
    """While changes are in flight: who made them all, by batches whose sequences rise, else None."""
    ahead_seq: int
    """The highest client_seq in flight, if there is such a client."""
    client: int | None
    """The pair whose highest sequence is kept here, by its client id as a number: most often the only one."""
    highest_seq: int
    """The visible highest sequence of that pair."""
    row: Any
    """For the store alone, on the committing thread: the aggregate's row as the last commit left it;
    None if it is to be looked up."""
    used_in: int
    """After which lookup it was last moved to the end of the cache; -1: never."""

    def __init__(self, key: AggregateKey, head: Head) -> None:
        self.key = key
        self.visible = self.accepted = head
        self.ahead_client = self.client = None
        self.ahead_seq = 0
        self.highest_seq = 0
        self.row = None
        self.used_in = -1
