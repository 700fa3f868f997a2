"""The conversion of a function's arguments to JSON and back.

Arguments are stored as JSON until a worker calls the function, possibly in another release. They are then
converted back to their annotated types.
"""

from __future__ import annotations

import dataclasses
import inspect
import json
import typing
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import UTC, date, datetime
from decimal import Context, Decimal
from enum import Enum
from functools import partial
from itertools import product
from string import Formatter
from typing import Any, NamedTuple
from uuid import UUID

import msgspec

from landed.base.annotations import annotations_of
from landed.base.errors import ConfigurationError
from landed.base.fingerprint import Json, canonical_json
from landed.base.json_values import accepts_field_names, is_model, to_plain
from landed.base.limits import TOO_DEEP, LimitError, check_payload
from landed.base.threads import cached_property
from landed.runtime.functions.id_forms import IdForms


class EncodedArgument(NamedTuple):
    """A job's or effect's argument, converted to JSON-compatible values for storage."""

    value: Json
    unset: Json = None
    """For each Pydantic model in the value, the fields that were not set. ``None`` if all were."""


class ArgumentCodec:
    """A converter between one parameter's Python values and their stored JSON form.

    It uses Pydantic if the parameter's annotation involves Pydantic types, and otherwise msgspec.
    Sets are sorted, so that equal values have equal digests, unless ``keeps_order`` is set.
    ``check`` sees each value's JSON data before the slower checks do.
    """

    def __init__(
        self,
        annotation: Any,
        *,
        keeps_order: bool = False,
        check: Callable[[Any], None] = lambda _: None,
    ) -> None:
        self._annotation = annotation
        self._check = check
        self._keeps_order = keeps_order

    def encode(self, value: Any) -> EncodedArgument:
        """Return the JSON form of ``value``, after verifying that ``decode`` restores the value.

        Raises:
            TypeError: The value cannot be stored, or would be changed. The message does not quote it.
        """
        problem = ""
        # Defaults are stored if possible, because a default factory returns another value next
        # time. If a default fails its own field's validation, the defaults are omitted. If exact
        # JSON fails, canonical JSON is tried, in which 4.0 is a valid int.
        for omit_defaults, to_json in product((False, True), (exact_json, canonical_json)):
            try:
                encoded = self.dump(value, omit_defaults=omit_defaults)
                canonical_json(encoded.value)  # raises if no digest can be computed
                encoded = encoded._replace(value=json.loads(to_json(encoded.value)))
                restored = self.decode(encoded)
            except LimitError:
                raise
            except NameError as e:
                raise TypeError(
                    f"The types of the fields in this {type(value).__name__} are needed to store it, but "
                    f"{e}. Import it in the module of the field's class, outside `if TYPE_CHECKING:`."
                ) from None
            except (TypeError, ValueError, ConfigurationError) as e:
                reason = describe_conversion_error(e)
                problem = (
                    problem
                    or f"does not match its annotation, or cannot be stored as JSON ({reason})"
                )
                continue
            lost_enum = self._annotation is Any and isinstance(value, Enum)
            if is_same(value, restored) and not lost_enum:
                return encoded
            problem = (
                problem or f"would not arrive unchanged. {self._format_advice(value, restored)}"
            )
        raise TypeError(f"This {type(value).__name__} {problem}")

    def decode(self, encoded: EncodedArgument, *, by_alias: bool = False) -> Any:
        """Return the stored argument as the annotated type. An effect's result names fields ``by_alias``.

        Raises:
            TypeError: The annotation is not supported.
            ValueError: The stored value does not match the annotation.
        """
        if self._adapter is None:
            return msgspec.convert(encoded.value, type=self._annotation, str_keys=True)
        by_name = accepts_field_names() and not by_alias
        options = {"by_name": True, "by_alias": False} if by_name else {}
        value = self._adapter.validate_json(json.dumps(encoded.value), **options)
        unset: Any = encoded.unset or ()
        for model, names in zip(_nested_models(value), unset, strict=False):
            model.model_fields_set.difference_update(names)
        return value

    def dump(self, value: Any, *, omit_defaults: bool = False) -> EncodedArgument:
        """Convert an argument to its JSON form, without checking that it can be converted back."""
        if self._adapter is None:
            dump = partial(msgspec.to_builtins, value, str_keys=True, enc_hook=to_plain)
            self._check(dumped := dump())
            if self._keeps_order or isinstance(value, str | int | float):
                return EncodedArgument(dumped)
            return EncodedArgument(_with_order_of(dumped, dump(order="deterministic")))
        dumped = self._adapter.dump_python(
            value,
            mode="json",
            by_alias=not accepts_field_names(),
            exclude_unset=omit_defaults,
            round_trip=True,
            warnings=False,
        )
        self._check(dumped)
        unset = [_unset_fields(model) for model in _nested_models(value)]
        if omit_defaults and any(map(_has_variable_default, unset)):
            raise ValueError("A field that has a default factory cannot be omitted from storage.")
        return EncodedArgument(dumped, [sorted(names) for names in unset] if any(unset) else None)

    def example(self) -> str:
        """Return an empty string that has the annotated type's fields, with which to check a template."""
        bases = getattr(self._annotation, "__mro__", ())
        field_names = [name for base in bases for name in annotations_of(base)]
        attributes = {name: "" for name in field_names if not name.startswith("_")}
        example_class = type("Example", (str,), attributes)
        example: str = example_class()
        return example

    def _format_advice(self, value: Any, restored: Any) -> str:
        if type(restored) is not type(value):
            return (
                f"It would arrive as {type(restored).__name__}. Annotate it with its own type, "
                "or convert it first"
            )
        if self._adapter is None:
            return "Annotate it with the types of the values inside it"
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


def _with_order_of(original: Any, value: Any) -> Any:
    """Return a sorted JSON value with the members of its objects in their original order.

    msgspec cannot sort sets without also sorting dicts.
    """
    if isinstance(value, dict) and isinstance(original, dict) and value.keys() == original.keys():
        return {name: _with_order_of(item, value[name]) for name, item in original.items()}
    if isinstance(value, list | tuple) and isinstance(original, list | tuple):
        return (
            list(map(_with_order_of, original, value, strict=True))
            if len(value) == len(original)
            else value
        )
    return value


def exact_json(value: Json) -> bytes:
    """Return the stored form of arguments. Unlike canonical JSON, it keeps the order of members, and ``4.0``."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()


def _unset_fields(model: Any) -> dict[str, Any]:
    """Return the fields of a Pydantic model that have their default value, by name."""
    fields = type(model).model_fields
    return {name: field for name, field in fields.items() if name not in model.model_fields_set}


def _has_variable_default(fields: Mapping[str, Any]) -> bool:
    """Return whether one of these Pydantic fields may get another default value next time."""
    constant_factories = (None, list, dict, set)
    return any(field.default_factory not in constant_factories for field in fields.values())


def describe_conversion_error(error: Exception) -> str:
    """Format an error from converting an argument to or from JSON, omitting the argument's value."""
    errors = getattr(error, "errors", None)
    if not callable(errors):
        return str(error)
    problems = []
    for problem in errors()[:3]:
        location = ".".join(map(str, problem["loc"]))
        problems.append(f"{location}: {problem['msg']}")
    return "; ".join(problems)


def is_same(passed: Any, restored: Any) -> bool:
    """Return whether an argument still has the same value after a round trip through JSON.

    Models and dataclasses are compared field by field. A plain tuple may come back as a list.
    """
    fields = _read_fields(passed)
    if fields is not None:
        return type(restored) is type(passed) and is_same(fields, _read_fields(restored))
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
            and all(map(is_same, passed, restored, strict=False))
        )
    if isinstance(passed, datetime) and isinstance(restored, datetime):
        # In the hour that daylight saving time repeats, == is always False across time zones.
        return passed.isoformat() == restored.isoformat()
    return bool(passed == restored)


def _read_fields(value: Any) -> Mapping[str, Any] | None:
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
    if isinstance(value, tuple) and hasattr(value, "_asdict"):
        fields: Mapping[str, Any] = value._asdict()
        return fields
    return None


def _nested_models(value: Any) -> Iterator[Any]:
    """Yield the Pydantic models nested in a value, in the same order before and after storage."""
    return filter(is_model, nested_values(value))


def nested_values(value: Any) -> Iterator[Any]:
    """Yield a value and those in its fields, mappings and sequences, in a stable order."""
    yield value
    inner = _read_fields(value) or value
    if isinstance(inner, Mapping):
        inner = [inner[name] for name in sorted(inner, key=str)]
    if isinstance(inner, list | tuple):
        for item in inner:
            yield from nested_values(item)


def _mentions_pydantic(annotation: Any, visited_ids: set[int]) -> bool:
    if id(annotation) in visited_ids:
        return False
    visited_ids.add(id(annotation))
    if hasattr(annotation, "__get_pydantic_core_schema__") or hasattr(
        annotation, "__pydantic_fields__"
    ):
        return True
    inner = typing.get_args(annotation)
    if dataclasses.is_dataclass(annotation) or typing.is_typeddict(annotation):
        inner = tuple(typing.get_type_hints(annotation).values())
    return any(_mentions_pydantic(argument, visited_ids) for argument in inner)


_UNSET = "$unset"
"""The member of a stored document that lists the unset fields of its Pydantic models."""


class Arguments:
    """A serializer for a job's or effect's arguments, which also builds its deduplication key.

    Args:
        name: The function's name, for error messages.
        parameters: Its parameters, without the session.
        key: A template such as ``{order}/{part}``. With ``None``, the key of every call is empty.

    Raises:
        ConfigurationError: The parameters cannot be stored, or the template is invalid.
    """

    def __init__(self, name: str, parameters: Sequence[inspect.Parameter], key: str | None) -> None:
        self._name = name
        self._ids = {parameter.name: IdForms(parameter.annotation) for parameter in parameters}
        self._codecs = {
            name: ArgumentCodec(forms.stored_as, check=check_payload)
            for name, forms in self._ids.items()
        }
        variadic_kinds = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)
        if any(parameter.kind in variadic_kinds for parameter in parameters):
            raise ConfigurationError(f"{name} has *args or **kwargs. Name each parameter.")
        if key is not None and not parameters:
            raise ConfigurationError(
                f"{name} needs a parameter for its key, as in `{name}(…, order: int)`."
            )
        self._always_stored = [] if key is None else self.parse_template("key", key)
        self.about = next(iter(self._always_stored), name)
        """The subject of the key, as shown to operators: ``order`` in ``order/77``."""
        self.key = key or ""
        """The key's template, or an empty string if calls have no key."""
        self.order = ""
        """An effect's ``order_by`` template, including its name."""
        self._signature = inspect.Signature(parameters)

    def describe(self) -> dict[str, str]:
        """Return each parameter's type name, followed by ``=`` if it has a default."""
        descriptions = {}
        for name, parameter in self._signature.parameters.items():
            type_name = getattr(parameter.annotation, "__name__", "")
            has_default = parameter.default is not parameter.empty
            descriptions[name] = f"{type_name}=" if has_default else type_name
        return descriptions

    def parse_template(self, option: str, template: object) -> list[str]:
        """Return the parameter names in a template such as ``"{order}/{part}"``.

        Raises:
            ConfigurationError: The template is malformed, or names a parameter that the job or
                effect does not have.
        """
        names = ", ".join(self._codecs)
        if not isinstance(template, str) or not template or template in self._codecs:
            is_name = isinstance(template, str) and template
            example = template if is_name else next(iter(self._codecs), "parameter")
            raise ConfigurationError(
                f'{self._name}: {option}={template!r} is not a template. Write {option}="{{{example}}}"'
            )
        try:
            template.format(**{name: codec.example() for name, codec in self._codecs.items()})
        except KeyError, IndexError, AttributeError, ValueError:
            raise ConfigurationError(
                f'{self._name}: {option}="{template}" names an unknown parameter. The parameters are: {names}.'
            ) from None
        return [name.partition(".")[0] for _, name, _, _ in Formatter().parse(template) if name]

    def template(self, option: str, template: str) -> Callable[[Mapping[str, Json]], str]:
        """Return a function that fills a template such as ``"{order}"`` with stored arguments.

        ``option`` is the decorator option that the template came from, for error messages.
        """
        names = self.parse_template(option, template)
        self._always_stored += names

        def fill(document: Mapping[str, Json]) -> str:
            values = self.decode({name: document[name] for name in names})
            return template.format(**{name: _to_key_part(value) for name, value in values.items()})

        return fill

    def encode(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> tuple[str, dict[str, Json]]:
        """Return a call's deduplication key, such as ``"77"``, and its arguments as JSON.

        Raises:
            TypeError: The function does not accept the arguments, or storing one would change it.
        """
        try:
            bound = self._signature.bind(*args, **kwargs).arguments
        except TypeError as e:
            signature = f"{self._name}({', '.join(self._codecs)})"
            raise TypeError(
                f"{signature}: {e}. Pass the session first, then these arguments. Pass an option "
                f"as in {self._name}.options(after=…).later(…)."
            ) from None
        # A key's arguments are stored even if omitted, because a release may change a default.
        for name in self._always_stored:
            bound.setdefault(name, self._signature.parameters[name].default)
        document: dict[str, Json] = {}
        unset: dict[str, Json] = {}
        for name, value in bound.items():
            bound[name] = self._ids[name].to_stored(value)
            try:
                document[name], unset[name] = self._codecs[name].encode(bound[name])
            except RecursionError:
                raise TypeError(f"{self._name}({name}=…): {TOO_DEEP}") from None
            except TypeError as e:
                raise TypeError(f"{self._name}({name}=…): {e}") from None
        if any(unset.values()):
            document[_UNSET] = {name: fields for name, fields in unset.items() if fields}
        key_parts = {name: _to_key_part(value) for name, value in bound.items()}
        return self.key.format(**key_parts), document

    def decode(self, document: Mapping[str, Json]) -> dict[str, Any]:
        """Return the stored arguments as their annotated types.

        Raises:
            TypeError: An argument does not match its annotation, which another release may have changed.
        """
        arguments = {}
        unset: Any = document.get(_UNSET, {})
        for name, value in document.items():
            if name == _UNSET:
                continue
            try:
                codec = self._codecs.get(name) or ArgumentCodec(Any)
                decoded = codec.decode(EncodedArgument(value, unset.get(name)))
                arguments[name] = self._ids[name].restore(decoded) if name in self._ids else decoded
            except Exception as e:  # noqa: BLE001  # the application's validators may raise anything
                raise TypeError(f"{self._name}({name}=…): {describe_conversion_error(e)}") from None
        return arguments

    def mismatch(self, stored: bytes) -> str | None:
        """Return why the stored arguments do not fit the function's current signature, or ``None`` if they fit."""
        try:
            self._signature.bind(**self.decode(json.loads(stored)))
        except TypeError as e:
            return (
                f"The stored arguments do not match {self._name}({', '.join(self._codecs)}): {e}. Deploy a version "
                "that accepts them. A new parameter needs a default value, and a parameter that was removed "
                "or rolled back must stay until the waiting work is done"
            )
        return None


def to_comparable(stored: bytes) -> bytes:
    """Return stored arguments in the form in which a repeated call is compared with the first one.

    An absent field equals ``None``, so a release that adds an optional one still recognizes a used key.
    """
    document = json.loads(
        stored,
        object_hook=lambda fields: {
            name: value for name, value in fields.items() if value is not None
        },
    )
    document.pop(_UNSET, None)
    return canonical_json(document)


def changed_arguments(stored: bytes | None, requested: bytes | None) -> list[str]:
    """Return the names of the arguments that differ. There are none if the stored ones have been erased."""
    if not stored or not requested:
        return []
    stored_arguments = json.loads(to_comparable(stored))
    requested_arguments = json.loads(to_comparable(requested))
    names = sorted(stored_arguments.keys() | requested_arguments.keys())
    return [
        name
        for name in names
        if json.dumps(stored_arguments.get(name)) != json.dumps(requested_arguments.get(name))
    ]


class _NoKey:
    """A placeholder that raises ``TypeError`` when it is formatted into a deduplication key.

    It replaces an argument whose type has no stable string form. A key may contain one of its fields.
    """

    def __init__(self, value: object) -> None:
        self._value = value

    def __getattr__(self, field: str) -> object:
        return _to_key_part(getattr(self._value, field))

    def __format__(self, _: str) -> str:
        raise TypeError(
            "A key can contain only strings, integers, decimals, UUIDs, enums and dates. "
            "Use key= to name a parameter of one of these types."
        )


def normalize_key(value: object) -> object:
    """Return a value in the form that it has in a key, where equal values must have the same text."""
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, datetime) and value.utcoffset() is not None:
        return value.astimezone(UTC)
    if isinstance(value, Decimal) and value.is_finite():
        # The precision is explicit, because the thread's context would round a long number.
        value = value.normalize(Context(prec=len(value.as_tuple().digits))) or Decimal(0)
        return f"{value:f}" if abs(value.adjusted()) < 100 else value  # 10, and not 1E+1
    return value


def _to_key_part(value: object) -> object:
    is_stable = isinstance(value, Enum | str | int | UUID | date | Decimal)
    return normalize_key(value) if is_stable else _NoKey(value)
