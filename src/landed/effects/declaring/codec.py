"""Conversion of one argument of an effect or job to JSON and back, without changing its value."""

from __future__ import annotations

import dataclasses
import json
import typing
from collections.abc import Iterator, Mapping
from datetime import datetime
from enum import Enum
from functools import cached_property
from typing import Any, NamedTuple

import msgspec

from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import Json, canonical_json
from landed.shared.json_values import accepts_field_names, is_model, to_plain


class Encoded(NamedTuple):
    """An argument as it is stored."""

    value: Json
    unset: Json = None
    """For each Pydantic model in the value, the fields that were not set. ``None`` if all were."""


class Codec:
    """The converter for one parameter: Pydantic if its annotation mentions Pydantic, otherwise msgspec."""

    def __init__(self, annotation: Any) -> None:
        self._annotation = annotation

    def encode(self, value: Any) -> Encoded:
        """Return the JSON form of ``value``, after verifying that ``decode`` restores the value.

        Raises:
            TypeError: The value cannot be stored, or would be changed. The message does not quote it.
        """
        problem = ""
        # Defaults are stored if possible, because a default factory returns another value next time.
        # A default need not pass its own field's validation, though; then it is left out.
        for omit_defaults in (False, True):
            try:
                encoded = self.dump(value, omit_defaults=omit_defaults)
                restored = self.decode(
                    Encoded(json.loads(canonical_json(encoded.value)), encoded.unset)
                )
            except (TypeError, ValueError, ConfigurationError) as e:
                problem = problem or f"cannot be stored as JSON ({describe(e)})"
                continue
            lost_enum = self._annotation is Any and isinstance(value, Enum)
            if is_same(value, restored) and not lost_enum:
                return encoded
            problem = problem or f"would not arrive unchanged. {self._advice(value, restored)}"
        raise TypeError(f"this {type(value).__name__} {problem}")

    def decode(self, encoded: Encoded) -> Any:
        """Return the stored argument as the annotated type.

        Raises:
            TypeError: The annotation is not supported.
            ValueError: The stored value does not match the annotation.
        """
        if self._adapter is None:
            return msgspec.convert(encoded.value, type=self._annotation, str_keys=True)
        options = {"by_name": True, "by_alias": False} if accepts_field_names() else {}
        value = self._adapter.validate_json(json.dumps(encoded.value), **options)
        unset: Any = encoded.unset or ()
        for model, names in zip(_models(value), unset, strict=False):
            model.model_fields_set.difference_update(names)
        return value

    def dump(self, value: Any, *, omit_defaults: bool = False) -> Encoded:
        """Return the JSON form of ``value`` without verifying it."""
        if self._adapter is None:
            builtins = msgspec.to_builtins(
                value, str_keys=True, order="deterministic", enc_hook=to_plain
            )
            return Encoded(builtins)
        unset = [
            {n: f for n, f in type(model).model_fields.items() if n not in model.model_fields_set}
            for model in _models(value)
        ]
        constant = (None, list, dict, set)
        if omit_defaults and any(
            f.default_factory not in constant for u in unset for f in u.values()
        ):
            raise ValueError("a default factory's value cannot be left out")
        dumped = self._adapter.dump_python(
            value,
            mode="json",
            by_alias=not accepts_field_names(),
            exclude_unset=omit_defaults,
            round_trip=True,
            warnings=False,
        )
        return Encoded(dumped, [sorted(names) for names in unset] if any(unset) else None)

    def _advice(self, value: Any, restored: Any) -> str:
        if type(restored) is not type(value):
            return (
                f"It would arrive as {type(restored).__name__}. Annotate the parameter with the type that "
                "you pass, or convert the value first"
            )
        if self._adapter is None:
            return "Annotate the parameter with the types of the values inside it"
        return (
            "Secrets, excluded fields and private attributes are not stored, and validators run again. "
            "Pass plain values or an id instead"
        )

    @cached_property
    def _adapter(self) -> Any:
        if not _mentions_pydantic(self._annotation, set()):
            return None
        from pydantic import TypeAdapter  # noqa: PLC0415  # optional dependency

        return TypeAdapter(self._annotation)


def describe(error: Exception) -> str:
    """Format a conversion error without the input values that Pydantic quotes."""
    errors = getattr(error, "errors", None)
    if not callable(errors):
        return str(error)
    return "; ".join(f"{'.'.join(map(str, one['loc']))}: {one['msg']}" for one in errors()[:3])


def is_same(passed: Any, restored: Any) -> bool:
    """Compare by value, also for classes without ``__eq__``. A plain tuple may arrive as a list."""
    fields = _fields(passed)
    if fields is not None:
        return type(restored) is type(passed) and is_same(fields, _fields(restored))
    if isinstance(passed, Mapping):
        return (
            isinstance(restored, Mapping)
            and passed.keys() == restored.keys()
            and all(is_same(item, restored[name]) for name, item in passed.items())
        )
    if isinstance(passed, list | tuple):
        return (
            isinstance(restored, list | tuple)
            and len(passed) == len(restored)
            and all(map(is_same, passed, restored))
        )
    if isinstance(passed, datetime) and isinstance(restored, datetime):
        # In the hour that daylight saving time repeats, == is always False across time zones.
        return passed.isoformat() == restored.isoformat()
    return bool(passed == restored)


def _fields(value: Any) -> Mapping[str, Any] | None:
    """Return the state of a model, dataclass, struct or named tuple; ``None`` for other values."""
    if is_model(value):
        return {
            **{name: getattr(value, name, None) for name in type(value).model_fields},
            "$extra": value.model_extra,
            "$private": value.__pydantic_private__,
            "$set": value.model_fields_set,
        }
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.asdict(value)
    return value._asdict() if isinstance(value, tuple) and hasattr(value, "_asdict") else None


def _models(value: Any) -> Iterator[Any]:
    """Yield the Pydantic models in a value, in an order that survives storage."""
    if is_model(value):
        yield value
    inner = _fields(value) or value
    if isinstance(inner, Mapping):
        inner = [inner[name] for name in sorted(inner, key=str)]
    if isinstance(inner, list | tuple):
        for item in inner:
            yield from _models(item)


def _mentions_pydantic(annotation: Any, seen: set[int]) -> bool:
    if id(annotation) in seen:
        return False
    seen.add(id(annotation))
    if hasattr(annotation, "__get_pydantic_core_schema__") or hasattr(
        annotation, "__pydantic_fields__"
    ):
        return True
    inner = typing.get_args(annotation)
    if dataclasses.is_dataclass(annotation) or typing.is_typeddict(annotation):
        inner = tuple(typing.get_type_hints(annotation).values())
    return any(_mentions_pydantic(one, seen) for one in inner)
