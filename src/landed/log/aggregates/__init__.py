"""Event-sourced aggregates, and commands that are safe to retry.

``Aggregate`` and ``event`` define entities for use with ``@landed.once``. ``SafeLoop`` is the
lower-level API, which executes a ``Command`` against your own event encoding and projection.
"""

from landed.log.aggregates.base import Aggregate, Existing, New, event
from landed.log.aggregates.records import is_key_record
from landed.log.aggregates.store import Change

__all__ = [
    "Aggregate",
    "Change",
    "Existing",
    "New",
    "event",
    "is_key_record",
]
