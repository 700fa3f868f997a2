"""Cached state of one aggregate.

With many aggregates, each dictionary lookup causes several CPU cache misses. A write therefore
looks up one object and passes it along until the commit.
"""

from __future__ import annotations

from typing import Any

from landed.log.rules import Head
from landed.shared.ids import AggregateKey


class AggregateState:
    """The writer's cache entry for one aggregate, shared with the store."""

    __slots__ = (
        "accepted",
        "client",
        "highest_seq",
        "key",
        "pending_client",
        "pending_seq",
        "row",
        "used_in",
        "visible",
    )

    key: AggregateKey
    """The aggregate's key. All requests for the aggregate share this object."""
    visible: Head
    """The head that readers see. It includes durable changes only."""
    accepted: Head
    """The head including uncommitted changes. The same object as ``visible`` if there are none."""
    pending_client: int | None
    """The client that made all uncommitted changes with rising sequences, otherwise None."""
    pending_seq: int
    """The highest uncommitted client_seq of ``pending_client``."""
    client: int | None
    """The client (as ``UUID.int``) that ``highest_seq`` belongs to. Usually the only writer."""
    highest_seq: int
    """The highest committed client_seq of ``client``."""
    row: Any
    """The store's row for the aggregate as of the last commit, or None if it must be looked up.

    Only the store uses it, on the commit thread.
    """
    used_in: int
    """The lookup count when this entry was last marked as recently used, or -1."""

    def __init__(self, key: AggregateKey, head: Head) -> None:
        self.key = key
        self.visible = self.accepted = head
        self.pending_client = self.client = None
        self.pending_seq = 0
        self.highest_seq = 0
        self.row = None
        self.used_in = -1
