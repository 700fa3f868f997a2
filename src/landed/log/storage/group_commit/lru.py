"""LRU eviction for dictionaries whose entries are reinserted on each use."""

from __future__ import annotations

from itertools import islice
from typing import Final, TypeVar

_K = TypeVar("_K")
_V = TypeVar("_V")

SLACK: Final = 16
"""A cache may exceed its limit by 1/SLACK, because eviction copies the dictionary."""


def evict_oldest(cache: dict[_K, _V], bound: int) -> dict[_K, _V]:
    """Return the cache if it is near its limit, otherwise a copy with the newest ``bound`` entries.

    Deleting the oldest entries in place would leave empty slots, which double the dictionary's size
    and slow down finding the oldest entry.
    """
    if len(cache) <= bound + bound // SLACK:
        return cache
    return dict(islice(cache.items(), len(cache) - bound, None))
