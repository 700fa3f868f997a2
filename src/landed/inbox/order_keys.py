"""The order key of an event, from a handler's ``order_by``."""

from __future__ import annotations

import re
from collections.abc import Callable
from types import NoneType
from typing import Any, Final
from uuid import UUID

from landed.base.errors import ConfigurationError
from landed.inbox.classification import Invalid
from landed.inbox.event_models import check_sync_function
from landed.runtime.functions.registry import ReceivedEvent

OrderBy = str | Callable[[ReceivedEvent[Any]], object]
"""A template over ``event.object``, such as ``"{customer}"``, or a function of the event."""
FIELD_PATH: Final = re.compile(r"\{([^{}]+)\}")
_PLAIN_TYPES: Final = (dict, list, str, bytes, int, float)


def order_function(
    source: str, option: str, order_by: OrderBy | None
) -> Callable[[ReceivedEvent[Any]], object] | None:
    """Return the function that gives an event's order key, for a template or a function."""
    if not isinstance(order_by, str):
        if order_by is not None:
            check_sync_function(source, option, order_by)
        return order_by
    paths = FIELD_PATH.findall(order_by)
    if not paths:
        raise ConfigurationError(
            f"{source}: {option}={order_by!r} names no field of event.object. For a field, write "
            f'{option}="{{{order_by}}}". For a constant, write {option}=lambda event: {order_by!r}.'
        )

    def key(event: ReceivedEvent[Any]) -> str | None:
        values = {path: value_at(event.object, path) for path in paths}
        if None in values.values():
            return None
        return FIELD_PATH.sub(lambda field: str(values[field[1]]), order_by)

    return key


def value_at(document: Any, path: str) -> object:
    """Return the value at a dotted path such as ``customer.id``, or ``None`` if it is null.

    Raises ``Invalid`` if the value is an object or a list, or if the field is missing. A misspelled
    ``order_by`` field would otherwise silently disable ordering.
    """
    for name in path.split("."):
        if document is None:
            return None
        if not isinstance(document, _PLAIN_TYPES) and hasattr(
            document, name
        ):  # from an inbox's decode=
            document = {name: getattr(document, name)}
        if not isinstance(document, dict) or name not in document:
            raise Invalid(
                f"event.object has no field {path!r}. Check the field's name. If only some "
                "events have it, replace the template with a function that returns None for "
                "the others."
            )
        document = document[name]
    if isinstance(document, dict | list) or not isinstance(
        document, (*_PLAIN_TYPES, UUID, NoneType)
    ):
        raise Invalid(
            f"The field {path!r} is not a string or a number, so it cannot be used as a key."
        )
    return document
