"""Everything that needs a person, and the decisions that end it.

``reading`` lists it, ``deciding`` does what a person says, ``sentences`` holds every text.
"""

from landed.webhooks.todo.deciding import Press, ReasonMissingError, decide, find_decision
from landed.webhooks.todo.reading import Todo, metrics

__all__ = ["Press", "ReasonMissingError", "Todo", "decide", "find_decision", "metrics"]
