"""What a user may write for an event type, turned into its declaration."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import Json
from landed.webhooks.deliveries.producers import EventType, Invalid, SchemaCheck

Declared = type[Any] | SchemaCheck | EventType | None
"""A payload class, a check of one's own, a whole declaration, or None for JSON as it is."""


def event_types(types: Mapping[str, Declared] | Iterable[EventType]) -> dict[str, EventType]:
    """Event types by name."""
    if not isinstance(types, Mapping):
        return {declared.name: declared for declared in types}
    return {name: _event_type(name, declared) for name, declared in types.items()}


def check_of(payload: Any) -> SchemaCheck:
    """Return a function that converts JSON to a type, or raises ``Invalid``.

    Dataclasses, TypedDict, attrs classes and msgspec structs are converted strictly by msgspec. Pydantic models, and
    types that contain them, are converted by pydantic.

    Raises:
        ConfigurationError: Neither library can build the type from JSON.
    """
    validate = getattr(payload, "model_validate", None)
    if validate is not None:
        return _pydantic(validate)
    try:
        msgspec.json.schema(payload)
    except TypeError:
        return _pydantic(_type_adapter(payload).validate_python)

    def _convert(document: Json) -> object:
        try:
            return msgspec.convert(document, type=payload, str_keys=True)
        except msgspec.ValidationError as e:
            raise Invalid(str(e)) from None

    return _convert


def _type_adapter(payload: Any) -> Any:
    try:
        from pydantic import TypeAdapter  # noqa: PLC0415  # optional

        return TypeAdapter(payload)
    except (ImportError, TypeError, RuntimeError):
        raise ConfigurationError(
            f"An event cannot be converted to {payload!r}. Use a pydantic model, a dataclass, a TypedDict or a "
            "msgspec Struct, or annotate the parameter as ReceivedEvent and read event.object."
        ) from None


def _event_type(name: str, declared: Declared) -> EventType:
    if declared is None:
        return EventType(name=name)
    if isinstance(declared, EventType):
        if declared.name != name:
            raise ConfigurationError(f"the type {declared.name} is declared under the name {name}")
        return declared
    check = check_of(declared) if isinstance(declared, type) else declared
    return EventType(name=name, versions={None: check})


def _pydantic(validate: Any) -> SchemaCheck:
    def _convert(document: Json) -> object:
        try:
            return validate(document)
        except ValueError as e:
            raise Invalid(str(e)) from None

    return _convert
