"""Event-sourced aggregates: frozen events and states, a pure ``evolve``, and idempotent commands.

Start with :class:`Store`. See docs/log/aggregates.md.
"""

from landed.aggregates.events import AggregateEvent, HistoryEntry
from landed.aggregates.gateway.gateway import Gateway
from landed.aggregates.model import Aggregate, Loaded, Ref, Target
from landed.aggregates.projections import TableProjection
from landed.aggregates.store import Store
from landed.aggregates.values import Event, Value, readable_by_older_code

__all__ = [
    "Aggregate",
    "AggregateEvent",
    "Event",
    "Gateway",
    "HistoryEntry",
    "Loaded",
    "Ref",
    "Store",
    "TableProjection",
    "Target",
    "Value",
    "readable_by_older_code",
]
