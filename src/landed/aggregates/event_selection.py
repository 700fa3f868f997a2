"""Which events of an aggregate a handler or a projection has registered for."""

from __future__ import annotations

import typing
from collections.abc import Sequence
from typing import Any

from landed.aggregates.events import AggregateEvent
from landed.aggregates.model import Aggregate
from landed.aggregates.values import Event, members_of
from landed.base.errors import ConfigurationError
from landed.runtime.functions.registry import ReceivedEvent
from landed.runtime.functions.signatures import FunctionSpec


def check_events(aggregate: object, kinds: Sequence[object]) -> None:
    """Raise ``ConfigurationError`` unless ``on`` was given an aggregate and classes of its events."""
    if not isinstance(aggregate, Aggregate):
        raise ConfigurationError(
            f"on() takes an aggregate and its event classes, not {aggregate!r}. Write "
            "on(cards, Redeemed)."
        )
    event_classes = aggregate._events
    if others := [kind for kind in kinds if kind not in event_classes.values()]:
        raise ConfigurationError(
            f"{getattr(others[0], '__name__', others[0])} is not an event of {aggregate.name}. Its "
            f"events are {', '.join(kind.__name__ for kind in event_classes.values())}."
        )


def select_events(
    aggregate: Aggregate[Any, Any], kinds: Sequence[object], spec: FunctionSpec
) -> list[str]:
    """Return the stored names of the events in ``kinds``, or else of those in the function's annotation.

    Raises:
        ConfigurationError: The function does not take one ``AggregateEvent`` of this aggregate.
    """
    annotation = spec.parameters[0].annotation if len(spec.parameters) == 1 else None
    if (typing.get_origin(annotation) or annotation) not in (Any, AggregateEvent, ReceivedEvent):
        raise ConfigurationError(
            f"{spec.name} handles an aggregate's event, but its parameters do not match. Write "
            f"`{spec.format_signature('event: AggregateEvent[...]')}`, and read event.data."
        )
    event_classes = aggregate._events
    if kinds:
        return [name for name, kind in event_classes.items() if kind in kinds]
    type_arguments = typing.get_args(annotation)
    members = members_of(type_arguments[0] if type_arguments else Any)
    if not all(isinstance(member, type) and issubclass(member, Event) for member in members):
        return list(event_classes)
    names = [name for name, kind in event_classes.items() if issubclass(kind, members)]
    if not names:
        raise ConfigurationError(
            f"The annotation of {spec.name} names no event of {aggregate.name}."
        )
    return names
