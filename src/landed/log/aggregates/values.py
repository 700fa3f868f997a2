"""The values in events and in aggregates: copying, comparing, encoding and decoding them."""

from __future__ import annotations

import copy
import dataclasses
import functools
import typing
from collections import abc, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from types import UnionType
from typing import Annotated, Any, Final, Literal, NamedTuple, TypeVar
from uuid import UUID

import msgspec
import msgspec.inspect

from landed._internal.errors import import_optional
from landed._internal.json_values import is_model

# --- Copying and comparing the attributes of aggregates.

_EXACT: Final = frozenset({int, str, bytes, bool, type(None), UUID, date, timedelta})
"""Immutable types whose equal values are indistinguishable."""
_IMMUTABLE: Final = _EXACT | {float, Decimal, time}


def copy_attributes(attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Return a deep copy of an aggregate's attributes.

    If two attributes refer to the same object, so do their copies.
    """
    memo: dict[int, Any] = {}
    return {
        name: value if type(value) in _IMMUTABLE else _copy(value, memo)
        for name, value in attributes.items()
    }


def _copy(value: Any, memo: dict[int, Any]) -> Any:
    # Flat containers are the common case, and deepcopy takes about twenty times as long.
    if id(value) not in memo and _is_flat(value):
        memo[id(value)] = value.copy()
    return copy.deepcopy(value, memo)


def _is_flat(value: Any) -> bool:
    if type(value) is dict:
        return _EXACT.issuperset(map(type, value)) and _EXACT.issuperset(map(type, value.values()))
    return type(value) in (list, set) and _EXACT.issuperset(map(type, value))


def find_difference(
    left: Mapping[str, Any], right: Mapping[str, Any], shared: list[Any] | None = None
) -> str | None:
    """Compare two aggregate states, and return the name of an attribute that differs, or None.

    The comparison is stricter than ``==``. It also checks types, the order of dict keys, the
    factory of a ``defaultdict``, and which attributes refer to the same object. An object that
    is part of both states is appended to ``shared``, unless it is its own copy.
    """
    comparison = _Comparison([] if shared is None else shared)
    for name in {**left, **right}:
        if name not in left or name not in right or not comparison.is_same(left[name], right[name]):
            return name
    return None


class _Comparison:
    def __init__(self, shared: list[Any]) -> None:
        self._shared = shared
        # The objects are held so that the ids of temporary ones are not reused.
        self._partner_of_left: dict[int, Any] = {}
        self._partner_of_right: dict[int, Any] = {}

    def is_same(self, left: Any, right: Any) -> bool:
        if type(left) is not type(right):
            return False
        if type(left) in _EXACT:
            return bool(left == right)
        if isinstance(left, tuple):
            return self._are_same(left, right)
        if isinstance(left, float | Decimal | date | time):  # NaN, trailing zeros, time zones
            return repr(left) == repr(right)
        if isinstance(left, frozenset):
            return _is_same_set(left, right)
        if isinstance(left, str | bytes | int):  # subclasses, such as enums
            return bool(left == right)
        if id(left) in self._partner_of_left or id(right) in self._partner_of_right:
            return self._partner_of_left.get(id(left)) is right
        self._partner_of_left[id(left)], self._partner_of_right[id(right)] = right, left
        if left is right and copy.deepcopy(left) is not left:
            self._shared.append(left)
        return left is right or self._has_same_content(left, right)

    def _has_same_content(self, left: Any, right: Any) -> bool:
        if isinstance(left, set):
            return _is_same_set(left, right)
        if isinstance(left, defaultdict) and left.default_factory != right.default_factory:
            return False
        if isinstance(left, dict):
            return self._are_same(left, right) and self._are_same(left.values(), right.values())
        if isinstance(left, list):
            return self._are_same(left, right)
        if callable(left):
            return bool(left == right)
        # The pickle protocol exposes the state of any object that deepcopy can copy.
        return self._are_same(_reduce(left), _reduce(right))

    def _are_same(self, left: Iterable[Any], right: Iterable[Any]) -> bool:
        left, right = list(left), list(right)
        types = list(map(type, left))
        if types != list(map(type, right)):
            return False
        return left == right if _EXACT.issuperset(types) else all(map(self.is_same, left, right))


def _is_same_set(left: Any, right: Any) -> bool:
    return bool(left == right) and set(map(type, left)) == set(map(type, right))


def _reduce(value: Any) -> list[Any]:
    _, arguments, *rest = value.__reduce_ex__(4)
    state, *items = rest or [None]
    return [arguments, state, *[list(one or ()) for one in items[:2]]]


# --- Encoding. Serializers are skipped, because only their validators could reverse them.

_DEFAULTED: Final = "$defaulted"
"""The member of a stored Pydantic model that lists the fields that were not set explicitly."""
_SECRETS: Final = ("Secret", "SecretStr", "SecretBytes")


def _dump(value: Any) -> Any:
    if not is_model(value):
        if isinstance(value, str):
            return str.__str__(value)
        return _find_adapter(typing.cast("Any", type(value))).dump_python(value, mode="json")
    if value.__pydantic_root_model__:
        return value.root
    fields = {name: getattr(value, name) for name in type(value).model_fields}
    if defaulted := [name for name in fields if name not in value.model_fields_set]:
        fields[_DEFAULTED] = defaulted
    return fields | (value.model_extra or {})


encode: Final = msgspec.json.Encoder(enc_hook=_dump).encode
"""Encode a value as JSON. Raises ``TypeError`` for an unsupported type."""


def without_markers(data: bytes | msgspec.Raw) -> bytes:
    """Return stored JSON without the members that only ``build_loader`` needs."""

    def strip(value: Any) -> Any:
        if isinstance(value, dict):
            return {name: strip(item) for name, item in value.items() if name != _DEFAULTED}
        return list(map(strip, value)) if isinstance(value, list) else value

    data = bytes(data)
    return encode(strip(msgspec.json.decode(data))) if _DEFAULTED.encode() in data else data


@functools.lru_cache(256)
def _find_adapter(kind: Any) -> Any:
    """Return Pydantic's adapter for a scalar that msgspec lacks, such as a URL or an IP address."""
    if any(_is_from_pydantic(one) and one.__name__ in _SECRETS for one in kind.__mro__):
        raise TypeError(
            f"A {kind.__name__} would be stored permanently and in clear text. Pass a hash of it, or "
            "pass get_secret_value() as a str."
        )
    try:
        return import_optional("pydantic").TypeAdapter(kind)
    except Exception:  # noqa: BLE001  # Pydantic is missing, or has no schema for the class
        raise TypeError(f"{kind.__name__} is neither a dataclass nor a Pydantic model.") from None


def _is_from_pydantic(kind: type) -> bool:
    return kind.__module__.startswith("pydantic.")


def is_equivalent(given: Any, decoded: Any) -> bool:
    """Return whether a value was encoded and decoded without loss.

    Equal values of different types are equivalent, such as 5 and 5.0, or a tuple and a list.
    """
    if is_model(given) or _is_record(type(given)):
        return type(given) is type(decoded) and is_equivalent(_state_of(given), _state_of(decoded))
    if isinstance(given, Mapping) and isinstance(decoded, Mapping):
        return len(given) == len(decoded) and all(
            key in decoded and is_equivalent(item, decoded[key]) for key, item in given.items()
        )
    if isinstance(given, list | tuple) and isinstance(decoded, list | tuple):
        return len(given) == len(decoded) and all(map(is_equivalent, given, decoded))
    if isinstance(given, datetime) and isinstance(decoded, datetime):
        return given.isoformat() == decoded.isoformat()  # == fails in the hour that DST repeats
    return bool(given == decoded) or (isinstance(given, Decimal) and repr(given) == repr(decoded))


def _state_of(record: Any) -> Any:
    kind = type(record)
    attributes = {
        name: value
        for name, value in getattr(record, "__dict__", {}).items()
        if not name.startswith("__")
        and not isinstance(getattr(kind, name, None), functools.cached_property)
    }
    if is_model(record):
        return attributes, record.model_extra, record.__pydantic_private__
    return attributes | {name: getattr(record, name) for name in _defaults_of(kind)}


# --- Decoding. A stored value is a fact, so no validator may change or reject it.

Load = Callable[[Any], Any]
"""A function from a JSON value to a Python value. It raises ``ValueError`` if the value does not fit."""

_SCALARS: Final = _IMMUTABLE | {datetime, bytearray}
_COLLECTIONS: Final[dict[Any, type]] = {
    **dict.fromkeys((list, abc.Sequence, abc.MutableSequence, abc.Collection), list),
    **dict.fromkeys((set, abc.Set, abc.MutableSet), set),
    **dict.fromkeys((dict, abc.Mapping, abc.MutableMapping), dict),
    frozenset: frozenset,
    tuple: tuple,
}
_CONSTRAINED: Final[dict[str, type]] = {
    "EmailStr": str,
    **dict.fromkeys(("PastDate", "FutureDate"), date),
    **dict.fromkeys(("PastDatetime", "FutureDatetime", "AwareDatetime", "NaiveDatetime"), datetime),
}
"""Pydantic's classes that only name a validator, and the types of their values."""


class _MismatchError(ValueError):
    """A JSON value that does not fit its annotation, and the path to that value."""

    def __str__(self) -> str:
        return f"{self.args[0]} - at `${self.args[1]}`"


@dataclasses.dataclass(frozen=True)
class _Factory:
    """A field's ``default_factory``."""

    build: Callable[[], Any]

    def __call__(self) -> Any:
        return self.build()

    def check_constant(self, name: str, value: Any) -> None:
        """Raise ``ValueError`` if a stored value that lacks the field would differ in each replay."""
        # Two readings of a clock can be equal.
        if isinstance(value, date) or find_difference({name: value}, {name: self.build()}):
            raise ValueError(f"Object lacks the field `{name}`, whose default is not a constant")


class _Field(NamedTuple):
    load: Load
    default: Callable[[], Any] | None


def is_plain(annotation: Any) -> bool:
    """Return whether msgspec decodes a type exactly, without running the application's code."""
    try:
        types = list(_walk_types(msgspec.inspect.type_info(annotation), set()))
    except TypeError:
        return False
    return not any(
        isinstance(one, msgspec.inspect.CustomType) or hasattr(one, "fields") for one in types
    )


def _walk_types(found: Any, seen: set[int]) -> Iterator[Any]:
    """Yield a type description from ``msgspec.inspect``, and all descriptions nested in it."""
    if id(found) in seen:
        return
    seen.add(id(found))
    if isinstance(found, msgspec.Struct):
        yield found
        found = msgspec.structs.astuple(found)
    if isinstance(found, tuple):
        for one in found:
            yield from _walk_types(one, seen)


def load_at(step: str, load: Load, value: Any) -> Any:
    """Call ``load``, and add ``step``, such as ``.cents``, to the path in its error."""
    try:
        return load(value)
    except _MismatchError as e:
        raise _MismatchError(e.args[0], step + e.args[1]) from None
    except ValueError as e:
        raise _MismatchError(str(e), step) from None


def build_loader(annotation: Any, known: dict[Any, Load] | None = None) -> Load:
    """Build the function that restores a value of the annotated type from its JSON value.

    It runs no validator, constraint or ``__post_init__``, and it rejects unknown fields.

    Args:
        annotation: The value's type.
        known: The loaders of the types that are being built, which may refer to themselves.

    Raises:
        TypeError: Values of this type cannot be stored.
    """
    known = {} if known is None else known
    origin, inner = typing.get_origin(annotation), typing.get_args(annotation)
    kind = origin or annotation
    if origin is Annotated:
        return build_loader(inner[0], known)
    if kind is Any or kind is object or isinstance(kind, TypeVar):
        return lambda value: value
    if origin in (typing.Union, UnionType):
        return functools.partial(_load_first, [build_loader(one, known) for one in inner])
    if origin is Literal:
        return functools.partial(_load_literal, inner)
    if kind in _COLLECTIONS:
        return _build_collection_loader(_COLLECTIONS[kind], inner, known)
    if kind is None or kind in _SCALARS or (isinstance(kind, type) and issubclass(kind, Enum)):
        return lambda value: msgspec.convert(value, kind)
    if annotation not in known:
        known[annotation] = lambda value: known[annotation](value)  # noqa: PLW0108  # bound late
        known[annotation] = _build_named_loader(annotation, known)
    return known[annotation]


def _build_named_loader(annotation: Any, known: dict[Any, Load]) -> Load:
    kind = typing.get_origin(annotation) or annotation
    if not isinstance(kind, type):  # a NewType or a type alias
        if (inner := getattr(kind, "__supertype__", getattr(kind, "__value__", None))) is None:
            raise TypeError(f"{annotation} is not supported.")
        return build_loader(inner, known)
    if hasattr(kind, "__landed_load__"):
        return typing.cast("Load", kind.__landed_load__)
    if hasattr(kind, "model_construct"):
        return _build_model_loader(kind, known)
    if _is_record(kind) or hasattr(kind, "__required_keys__") or hasattr(kind, "_field_defaults"):
        return _build_record_loader(annotation, known)
    if issubclass(kind, msgspec.Struct):
        return _build_struct_loader(annotation)
    if _is_from_pydantic(kind) and kind.__name__ in _CONSTRAINED:
        return build_loader(_CONSTRAINED[kind.__name__])
    if kind is not annotation:
        raise TypeError(f"{annotation} is not supported. Use a list, set, tuple or dict.")
    return typing.cast("Load", _find_adapter(typing.cast("Any", annotation)).validate_python)


def _load_first(loaders: list[Load], value: Any) -> Any:
    errors = []
    for load in loaders:
        try:
            return load(value)
        except ValueError as e:
            errors.append(e)
    raise errors[0]


def _load_literal(choices: tuple[Any, ...], value: Any) -> Any:
    for choice in choices:
        if value == (choice.value if isinstance(choice, Enum) else choice):
            return choice
    raise ValueError(f"Expected one of {choices}")


def _expect(value: Any, kind: type) -> Any:
    if not isinstance(value, kind):
        raise ValueError(f"Expected `{kind.__name__}`, got `{type(value).__name__}`")  # noqa: TRY004
    return value


def _build_collection_loader(kind: type, inner: tuple[Any, ...], known: dict[Any, Load]) -> Load:
    loaders = [build_loader(one, known) for one in inner or (Any, Any) if one is not ...]
    is_fixed = kind is tuple and bool(inner) and ... not in inner

    def load_key(key: str) -> Any:
        try:
            return loaders[0](key)
        except ValueError:  # JSON has only strings as keys
            return loaders[0](msgspec.json.decode(key))

    def load_dict(value: Any) -> Any:
        items = _expect(value, dict).items()
        return {load_key(key): load_at("[...]", loaders[1], item) for key, item in items}

    def load_items(value: Any) -> Any:
        each = loaders if is_fixed else loaders[:1] * len(_expect(value, list))
        pairs = enumerate(zip(each, _expect(value, list), strict=True))
        return kind([load_at(f"[{index}]", load, item) for index, (load, item) in pairs])

    return load_dict if kind is dict else load_items


def _load_fields(fields: Mapping[str, _Field], stored: dict[str, Any]) -> dict[str, Any]:
    for name in stored.keys() - fields.keys():
        raise ValueError(f"Object contains unknown field `{name}`")
    values = {}
    for name, (load, default) in fields.items():
        if name not in stored:
            if default is None:
                raise ValueError(f"Object missing required field `{name}`")
            values[name] = default()
            if isinstance(default, _Factory):
                default.check_constant(name, values[name])
        elif stored[name] is None and default is not None and default() is None:
            values[name] = None  # `note: str = None` is common
        else:
            values[name] = load_at(f".{name}", load, stored[name])
    return values


def _build_model_loader(kind: Any, known: dict[Any, Load]) -> Load:
    kind.model_rebuild()  # resolves forward references
    fields = {
        name: _Field(build_loader(field.annotation, known), _default_of(field))
        for name, field in kind.model_fields.items()
    }
    if kind.__pydantic_root_model__:
        return lambda value: kind.model_construct(fields["root"].load(value))
    config = kind.model_config

    def load(value: Any) -> Any:
        stored = dict(_expect(value, dict))
        defaulted = stored.pop(_DEFAULTED, ())
        given, extra = stored.keys() - defaulted, {}
        if config.get("extra") == "allow":
            extra = {name: stored.pop(name) for name in list(stored) if name not in fields}
        values = _load_fields(fields, stored)
        if config.get("use_enum_values"):
            values = {n: v.value if isinstance(v, Enum) else v for n, v in values.items()}
        return kind.model_construct(given, **values, **extra)

    return load


def _is_record(kind: type) -> bool:
    return dataclasses.is_dataclass(kind) or hasattr(kind, "__attrs_attrs__")


def _defaults_of(kind: Any) -> dict[str, Callable[[], Any] | None]:
    """Return the fields of a dataclass or an attrs class, and the function for each default."""
    fields = getattr(kind, "__attrs_attrs__", None)
    return {
        f.name: _default_of(f) for f in (dataclasses.fields(kind) if fields is None else fields)
    }


def _default_of(field: Any) -> Callable[[], Any] | None:
    if hasattr(field, "is_required"):  # Pydantic
        get = functools.partial(field.get_default, call_default_factory=True)
        return None if field.is_required() else _Factory(get) if field.default_factory else get
    default = field.default
    if hasattr(default, "is_required"):
        return _default_of(default)
    factory = getattr(default, "factory", getattr(field, "default_factory", dataclasses.MISSING))
    if factory is not dataclasses.MISSING:
        return _Factory(typing.cast("Callable[[], Any]", factory))
    return None if default is dataclasses.MISSING or repr(default) == "NOTHING" else lambda: default


def _build_record_loader(annotation: Any, known: dict[Any, Load]) -> Load:
    """Build the loader of a dataclass, an attrs class, a ``TypedDict`` or a ``NamedTuple``."""
    kind = typing.get_origin(annotation) or annotation
    variables = getattr(kind, "__parameters__", ())
    bound = dict(zip(variables, typing.get_args(annotation), strict=False))
    hints = typing.get_type_hints(kind)

    def build(name: str) -> Load:
        hint = hints.get(name, Any)
        if bound and typing.get_origin(hint) and (free := hint.__parameters__):
            hint = hint[tuple(bound.get(one, Any) for one in free)]
        return build_loader(bound.get(hint, hint), known)

    if issubclass(kind, tuple):
        names, load_items = typing.cast("Any", kind)._fields, build_loader(list)
        by_position = {name: _Field(build(name), None) for name in names}

        def load_tuple(value: Any) -> Any:
            items = load_items(value)
            used = {name: by_position[name] for name in names[: len(items)]}
            try:
                return kind(*_load_fields(used, dict(zip(used, items, strict=True))).values())
            except TypeError as e:
                raise ValueError(e) from None

        return load_tuple
    defaults = dict.fromkeys(hints) if issubclass(kind, dict) else _defaults_of(kind)
    fields = {name: _Field(build(name), default) for name, default in defaults.items()}

    def load_dict(value: Any) -> Any:
        wanted = [*_expect(value, dict), *kind.__required_keys__]
        return _load_fields({name: fields[name] for name in wanted if name in fields}, value)

    def load_object(value: Any) -> Any:
        record = object.__new__(kind)
        for name, item in _load_fields(fields, _expect(value, dict)).items():
            object.__setattr__(record, name, item)
        return record

    return load_dict if issubclass(kind, dict) else load_object


def _build_struct_loader(annotation: Any) -> Load:
    for one in _walk_types(msgspec.inspect.type_info(annotation), set()):
        kind = getattr(one, "cls", None)
        if isinstance(one, msgspec.inspect.CustomType) or hasattr(kind, "__post_init__"):
            raise TypeError(
                f"{annotation} is a msgspec Struct that cannot be read without validating it again. "
                "Use a dataclass or a Pydantic model."
            )

    def load(value: Any) -> Any:
        struct = msgspec.convert(value, annotation, str_keys=True)
        known = msgspec.json.decode(encoded := encode(struct))
        _check_fields_kept(value, known)
        if known != value and encoded != encode(msgspec.convert(value, annotation, str_keys=True)):
            raise ValueError("Object lacks a field whose default is not a constant")
        return struct

    return load


def _check_fields_kept(stored: Any, known: Any) -> None:
    if isinstance(stored, dict) and isinstance(known, dict):
        for name, value in stored.items():
            if name not in known:
                raise ValueError(f"Object contains unknown field `{name}`")
            _check_fields_kept(value, known[name])
    elif isinstance(stored, list) and isinstance(known, list):
        for pair in zip(stored, known, strict=False):
            _check_fields_kept(*pair)
