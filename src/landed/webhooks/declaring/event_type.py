"""Conversion of an event's JSON to the model in a handler's annotation."""

from __future__ import annotations

from typing import Any

import msgspec

from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import Json
from landed.webhooks.deliveries.producers import Invalid, SchemaCheck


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


def _pydantic(validate: Any) -> SchemaCheck:
    def _convert(document: Json) -> object:
        try:
            return validate(document)
        except ValueError as e:
            raise Invalid(str(e)) from None

    return _convert
