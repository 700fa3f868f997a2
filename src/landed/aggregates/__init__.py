"""Event-sourced aggregates: frozen events and states, a pure ``evolve``, and idempotent commands.

Start with :class:`Store`. See docs/log/aggregates.md.
"""

from landed.aggregates.events import AggregateEvent, HistoryEntry
from landed.aggregates.model import Loaded
from landed.aggregates.store import Store
from landed.aggregates.values import Event, Value, readable_by_older_code

__all__ = [
    "AggregateEvent",
    "Event",
    "HistoryEntry",
    "Loaded",
    "Store",
    "Value",
    "readable_by_older_code",
]
