"""The stored outcome of a step, a call or a whole flow, and the conversion of its value."""

from __future__ import annotations

import copy
import json
import types
import typing
from collections.abc import Callable, Sequence
from datetime import datetime
from typing import Any
from zoneinfo import ZoneInfo

import msgspec
from msgspec import Struct

from landed.base.annotations import resolve_annotation, signature_of, undefined_type
from landed.base.encryption_keys import StoredPayload, readable
from landed.base.errors import Rejected
from landed.base.limits import check_payload
from landed.base.rejections import as_subclass, own_attributes, subclass_name
from landed.effects.rules.lookup_results import Accepted, Found
from landed.flows.errors import FlowError
from landed.runtime.functions.arguments import (
    ArgumentCodec,
    EncodedArgument,
    describe_conversion_error,
    nested_values,
)


class StoredRejection(Struct, frozen=True):
    """A ``Rejected`` as JSON data."""

    document: str
    subclass: str | None
    attributes: dict[str, Any]

    @classmethod
    def of(cls, error: Rejected) -> StoredRejection:
        """Return the stored form of an exception."""
        return cls(error.document().decode(), subclass_name(error), own_attributes(error))

    def rebuild(self) -> Rejected:
        """Return the exception, as its subclass if that is still defined."""
        plain = Rejected.from_document(self.document.encode())
        return as_subclass(plain, self.subclass, self.attributes)


class StepResult(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One outcome. It does not depend on the function's annotation, which a deploy may change."""

    state: str = "confirmed"
    """As in ``Result.state``."""
    key: str = ""
    value: Any = None
    unset: Any = None
    """See ``EncodedArgument.unset``."""
    zones: dict[str, str] = {}
    """The ``ZoneInfo`` of each ``datetime`` in the value, by its index and its ISO form."""
    missing: str | None = None
    """Why the value is not available."""
    status_code: int | None = None
    rejection: StoredRejection | None = None

    @property
    def succeeded(self) -> bool | None:
        """``None`` if the outcome is unknown."""
        return None if self.state == "given_up" else self.state == "confirmed"


def encode_results(results: Sequence[StepResult]) -> bytes:
    """Return the stored form of outcomes. A provider's JSON may have values that msgspec cannot write."""
    return json.dumps(msgspec.to_builtins(results), separators=(",", ":")).encode()


def decode_results(stored: StoredPayload | None) -> list[StepResult]:
    """Return the outcomes from ``encode_results``. There are none after an erasure."""
    return msgspec.convert(json.loads(readable(stored) or b"[]"), list[StepResult])


class ValueType:
    """The annotated type of the value of a step, an effect, a flow or a signal."""

    def __init__(self, name: str, annotation: Any, *, by_alias: bool = False) -> None:
        self._name = name
        self._by_alias = by_alias
        self._codec = ArgumentCodec(annotation, keeps_order=True, check=check_payload)
        self.is_none = annotation is types.NoneType

    @classmethod
    def returned_by(cls, name: str, function: Callable[..., Any]) -> ValueType:
        """Return the type of a step's or a flow's value."""
        return cls(name, _read_annotation(name, function))

    @classmethod
    def of_effect(cls, name: str, function: Callable[..., Any]) -> ValueType:
        """Return the type of an effect's value. A response or an SDK's object stands for its JSON."""
        annotation = _read_annotation(name, function)
        members = (
            typing.get_args(annotation) if isinstance(annotation, types.UnionType) else [annotation]
        )
        values = tuple(member for member in members if member not in (Found, Accepted))
        is_json = not values or any(map(_has_no_json_form, values))
        return cls(name, Any if is_json else typing.Union[values], by_alias=True)  # noqa: UP007

    def encode(self, value: object) -> StepResult:
        """Return the outcome that has this value, or raise ``TypeError`` if storing would change it."""
        try:
            encoded = self._codec.encode(value)
        except (TypeError, RecursionError) as e:
            raise TypeError(
                f"The value of {self._name} cannot be stored. Use JSON data, a dataclass or a Pydantic "
                f"model, and annotate its type. {e}."
            ) from None
        return StepResult(value=encoded.value, unset=encoded.unset, zones=_zones_of(value))

    def decode(self, result: StepResult) -> Any:
        """Return the value of a success, or raise ``FlowError`` if this type does not fit it."""
        if self.is_none:
            return None
        subject = f"{self._name} {result.key!r}" if result.key else self._name
        if result.missing is not None:
            raise FlowError(
                f"{subject} has succeeded, but has no stored value, because {result.missing} If no flow "
                f"needs the value, annotate {self._name} with `-> None`."
            )
        try:
            encoded = EncodedArgument(result.value, result.unset)
            value = self._codec.decode(encoded, by_alias=self._by_alias)
        except (TypeError, ValueError) as e:
            raise FlowError(
                f"The stored value of {subject} does not match its annotation "
                f"({describe_conversion_error(e)}). Roll back, or widen the annotation."
            ) from None
        return _with_zones(value, result.zones) if result.zones else value


def _times_in(value: object) -> dict[str, datetime]:
    times = (item for item in nested_values(value) if isinstance(item, datetime))
    return {f"{index} {time.isoformat()}": time for index, time in enumerate(times)}


def _zones_of(value: object) -> dict[str, str]:
    return {
        key: time.tzinfo.key
        for key, time in _times_in(value).items()
        if isinstance(time.tzinfo, ZoneInfo) and time.tzinfo.key
    }


def _with_zones(value: object, zones: dict[str, str]) -> object:
    """Return a copy with the stored zones, so that a day can be added across a change of the clocks."""
    replacements = {
        id(time): time.astimezone(ZoneInfo(zones[key]))
        for key, time in _times_in(value).items()
        if key in zones
    }
    return copy.deepcopy(value, replacements)


def _read_annotation(name: str, function: Callable[..., Any]) -> Any:
    try:
        return resolve_annotation(function, signature_of(function).return_annotation)
    except NameError as e:
        raise undefined_type(f"A flow needs the return type of {name}", e) from None


def _has_no_json_form(annotation: Any) -> bool:
    if not isinstance(annotation, type) or hasattr(annotation, "__pydantic_fields__"):
        return False
    try:
        return isinstance(msgspec.inspect.type_info(annotation), msgspec.inspect.CustomType)
    except TypeError:  # only Pydantic supports its fields
        return False
