"""Event-sourced aggregates: frozen events and states, a pure ``evolve``, and idempotent commands.

Start with :class:`Store`. See docs/guides/aggregates.md.
"""

from landed.aggregates.events import AggregateEvent
from landed.aggregates.model import Aggregate, Loaded, Ref, Target
from landed.aggregates.projections import TableProjection
from landed.aggregates.store import Store
from landed.aggregates.values import Event, Value

__all__ = [
    "Aggregate",
    "AggregateEvent",
    "Event",
    "Loaded",
    "Ref",
    "Store",
    "TableProjection",
    "Target",
    "Value",
]
