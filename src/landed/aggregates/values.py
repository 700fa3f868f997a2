"""``Value`` and ``Event``: deeply immutable records with a closed set of field types, and their JSON."""

from __future__ import annotations

import dataclasses
import inspect
import math
import re
import typing
from annotationlib import Format, get_annotations
from collections import abc
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextvars import ContextVar
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from functools import partial
from itertools import takewhile
from types import NoneType, UnionType
from typing import Any, ClassVar, Final, NamedTuple, NoReturn, Self, dataclass_transform
from uuid import UUID

import msgspec

Upcast = Callable[[dict[str, Any]], dict[str, Any]]
Convert = Callable[[Any], Any]

IS_REPLAYING: Final = ContextVar("landed_replaying", default=False)
"""True while ``evolve`` applies a stored event. It then skips the type check of each member of a
collection, which would make a replay quadratic. That check changes no value, and ran when the
event was new."""

IS_UPLOAD: Final = ContextVar("landed_upload", default=False)
"""True while a client's event is decoded. Only then are mappings and sets bounded."""
MEMBERS_MAX: Final = 5_000
"""The number of members of one uploaded mapping or set."""
EQUAL_HASHES_MAX: Final = 16
"""How many of them may have one hash. A client can choose the hash of a number or a UUID, and the
time to build a mapping or a set is quadratic in the members that share one."""

NAME: Final = re.compile(r"[A-Za-z0-9_-]{1,63}")
"""The stored name of an event, a value or an aggregate."""
_TAG: Final = "_type"
"""The JSON member that names the class of a union's value. No field starts with an underscore."""
_SUPPORTED: Final = (
    "Use str, int, bool, float, bytes, Decimal, UUID, date, time, datetime, timedelta, an Enum, a "
    "Literal, a Value, a union of Values, X | None, tuple[X, ...], frozenset[X] or Mapping[K, X]."
)
_IMMUTABLE_ALTERNATIVES: Final = {list: "tuple[X, ...]", set: "frozenset[X]", dict: "Mapping[K, X]"}
_EMPTY_FACTORIES: Final = (dict, list, set, tuple, frozenset)
_RESERVED: Final = ("__init__", "__new__", "__post_init__", "__eq__", "__slots__")


class UnknownMemberError(TypeError):
    """JSON data has a field, an enum's value or a union's class that later code may define."""


class TooManyMembersError(Exception):
    """An uploaded mapping or set exceeds ``MEMBERS_MAX`` or ``EQUAL_HASHES_MAX``."""


class FrozenMap(dict[Any, Any]):
    """The value of a ``Mapping`` field. It is a ``dict``, so that every JSON encoder accepts it."""

    __slots__ = ()

    def _reject(self, *_: object, **__: object) -> NoReturn:
        raise TypeError("This mapping is read-only. Build a new one: {**old, key: value}.")

    __setitem__ = __delitem__ = __ior__ = _reject
    clear = pop = popitem = setdefault = update = _reject

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))

    def __reduce__(self) -> tuple[Any, ...]:
        return FrozenMap, (dict(self),)


def _identity(value: Any) -> Any:
    return value


class ValueCodec(NamedTuple):
    """The check and the JSON form of one annotation."""

    freeze: Convert
    """Returns a value in its immutable form, or raises ``TypeError``."""
    dump: Convert = _identity
    """Converts a frozen value to JSON data."""
    load: Convert = _identity
    """Converts JSON data to a value that ``freeze`` can check."""
    only_checks: bool = True
    """Whether ``freeze`` always returns its argument."""
    valid_types: frozenset[type] = frozenset()
    """The classes whose instances need no other check."""


class _ValueType(type):
    """The metaclass that makes each subclass of ``Value`` a frozen dataclass with slots.

    ``__init_subclass__`` cannot add slots. Without them, ``vars(state)`` would expose a cached state.
    """

    def __new__(
        cls,
        class_name: str,
        bases: tuple[type, ...],
        namespace: dict[str, Any],
        *,
        name: str | None = None,
        upcasts: Sequence[Upcast] = (),
        kw_only: bool = False,
    ) -> Any:
        if namespace.get("__module__") == __name__ or "__dataclass_fields__" in namespace:
            return super().__new__(
                cls, class_name, bases, namespace
            )  # the latter is dataclass's copy
        _check_definition(class_name, bases, namespace, name, upcasts)
        plain_class: Any = super().__new__(cls, class_name, bases, namespace)
        # A field can name its own class, which is not defined yet. `_compile_fields` resolves it.
        plain_class.__annotations__ = get_annotations(plain_class, format=Format.FORWARDREF)
        for field, annotation in plain_class.__annotations__.items():
            default = namespace.get(field)
            if type(default) in _IMMUTABLE_ALTERNATIVES and "ClassVar" not in str(annotation):
                # A dataclass rejects a mutable default, although each instance would freeze a copy.
                factory: Any = _Constant(default)
                setattr(plain_class, field, dataclasses.field(default_factory=factory))
        value_class = dataclasses.dataclass(frozen=True, slots=True, kw_only=kw_only)(plain_class)
        value_class.__landed_name__ = name
        value_class.__landed_upcasts__ = tuple(upcasts)
        frame: Any = inspect.currentframe()
        value_class.__landed_fields__ = _compile_fields(value_class, frame.f_back.f_locals)
        return value_class


@dataclass_transform(frozen_default=True, field_specifiers=(dataclasses.field,))
class Value(metaclass=_ValueType):
    """The base class of an aggregate's state, and of the records inside states and events.

    A subclass is a frozen dataclass, so ``dataclasses.replace`` and ``asdict`` work. Each field is
    checked whenever an instance is built. A list becomes a tuple, a dict becomes read-only, and a
    ``datetime`` keeps its UTC offset but not its time zone.

    A field is a ``str``, ``int``, ``bool``, ``float``, ``bytes``, ``Decimal``, ``UUID``, ``date``,
    ``time``, ``datetime`` or ``timedelta``, an ``Enum`` of strings, a ``Literal``, another
    ``Value``, a union of them, ``X | None``, a ``tuple``, a ``frozenset`` or a ``Mapping``. In a union,
    a ``Value`` is stored with the name of its class, or with ``name`` in ``class Cash(Value, name="cash")``.
    An event with such a union cannot be the argument of a job or an effect, so pass its id.

    Two types can make ``evolve`` depend on more than its arguments. A ``frozenset`` has no fixed order,
    so sort it. ``Decimal`` follows the settings of ``decimal``, so configure that module before you
    define the aggregate.

    Raises:
        TypeError: At import, a field has another type. Later, a value does not fit its field.
    """

    __slots__ = ()
    __landed_fields__: ClassVar[Mapping[str, ValueCodec]] = {}
    __landed_hints__: ClassVar[Mapping[str, Any]] = {}
    __landed_name__: ClassVar[str | None] = None
    __landed_upcasts__: ClassVar[tuple[Upcast, ...]] = ()

    def __post_init__(self) -> None:
        for name, codec in self.__landed_fields__.items():
            value = getattr(self, name)
            try:
                frozen = codec.freeze(value)
            except TypeError as error:
                raise TypeError(f"{type(self).__name__}.{name}: {error}") from None
            if frozen is not value:
                object.__setattr__(self, name, frozen)

    def __deepcopy__(self, memo: object) -> Self:
        return self


class Event(Value):
    """The base class of an event, such as ``class Redeemed(Event, name="redeemed")``.

    ``name`` is stored, so the class can be renamed or moved. It has 1 to 63 letters, digits, ``_`` and ``-``.

    A field that is ``None`` is not stored, so a new ``X | None`` field needs nothing else. For any other
    change of the fields, append a function to ``upcasts=[...]``. It takes the JSON of an event that was
    written before that function was added, as a dict, and returns the new JSON. A version without
    that function cannot read later events, unless you wrap it in :func:`readable_by_older_code`.
    """

    __slots__ = ()

    def __landed_queued__(self) -> tuple[str, int, dict[str, Any]]:
        """Return the name, the version and the JSON data that a device's queue stores."""
        if self.__landed_name__ is None:
            raise TypeError(f"{type(self).__name__} needs a name to be queued under.")
        return self.__landed_name__, len(self.__landed_upcasts__), dump_value(self)


@dataclasses.dataclass(frozen=True)
class _OptionalUpcast:
    """An upcast that older code does not need in order to read later events."""

    convert: Upcast

    def __call__(self, old: dict[str, Any]) -> dict[str, Any]:
        return self.convert(old)


def readable_by_older_code(upcast: Upcast, /) -> Upcast:
    """Declare that the version before an upcast understands the events that are written after it.

    Write ``upcasts=[readable_by_older_code(add_currency)]``. Each new event stores this, so a version
    without the upcast reads the event's fields as they are. That allows a rolling deploy and a rollback.

    The older class must already have every field that the new one writes, or it raises
    ``UndecodableEventError``. Each field must keep its meaning, which Landed cannot check.

    Raises:
        TypeError: ``upcast`` is not a function.
    """
    if not callable(upcast):
        raise TypeError(f"readable_by_older_code takes one upcast, not {type(upcast).__name__}.")
    return _OptionalUpcast(upcast)


def count_optional_upcasts(kind: type[Event]) -> int:
    """Return how many of an event's last upcasts older code may lack, and still read the event."""
    newest_first = reversed(kind.__landed_upcasts__)
    return len(list(takewhile(lambda upcast: isinstance(upcast, _OptionalUpcast), newest_first)))


class _Constant(NamedTuple):
    """The factory of a default that was written as a list, a set or a dict."""

    value: object

    def __call__(self) -> Any:
        return self.value


def _check_definition(
    class_name: str,
    bases: tuple[type, ...],
    namespace: Mapping[str, Any],
    name: str | None,
    upcasts: Sequence[Upcast],
) -> None:
    if other := [base for base in bases if not isinstance(base, _ValueType)]:
        raise TypeError(
            f"{class_name} can inherit only from Value classes, not {other[0].__name__}."
        )
    if reserved := [member for member in _RESERVED if member in namespace]:
        raise TypeError(
            f"{class_name} cannot define {reserved[0]}, because a replay builds it again from stored "
            "fields. Check rules in a command, and build instances in a classmethod."
        )
    if name is not None and not NAME.fullmatch(name):
        raise TypeError(
            f"The name of {class_name} has 1 to 63 letters, digits, _ and -, unlike {name!r}."
        )
    if upcasts and not (name and any(issubclass(base, Event) for base in bases)):
        raise TypeError(
            f"{class_name} is not an Event with a name. Add the upcast to each such event."
        )
    if callable(upcasts) or not all(map(callable, upcasts)):
        raise TypeError(
            f"The upcasts of {class_name} must be a list of functions: upcasts=[add_till]."
        )


def _compile_fields(kind: Any, scope: Mapping[str, Any]) -> dict[str, ValueCodec]:
    try:
        hints = typing.get_type_hints(kind, localns={**scope, kind.__name__: kind})
    except NameError as error:
        raise TypeError(f"{kind.__name__}: {error}. Define that class first.") from None
    kind.__landed_hints__ = hints
    codecs = {}
    for field in dataclasses.fields(kind):
        try:
            if field.name.startswith("_") or not (field.init and field.compare):
                raise TypeError("Every field is stored and compared, so it cannot be private.")  # noqa: TRY301
            factory: Any = field.default_factory
            if not (
                isinstance(factory, _Constant)
                or factory in (dataclasses.MISSING, *_EMPTY_FACTORIES)
            ):
                raise TypeError("A default must be a constant. Create this value in a command.")  # noqa: TRY301
            codec = compile_codec(hints[field.name])
            codecs[field.name] = codec
            if field.default is not dataclasses.MISSING:
                codec.freeze(field.default)
            elif factory is not dataclasses.MISSING:
                codec.freeze(factory())
        except TypeError as error:
            raise TypeError(f"{kind.__name__}.{field.name}: {error}") from None
    return codecs


# --- The JSON of a ``Value``


def dump_value(value: Value) -> dict[str, Any]:
    """Return a value's fields as JSON data, without those that are ``None``."""
    return {
        name: codec.dump(member)
        for name, codec in value.__landed_fields__.items()
        if (member := getattr(value, name)) is not None
    }


def list_fields(value: object) -> set[tuple[str, ...]]:
    """Return the names of the fields of each ``Value`` in a frozen value, at any depth."""
    if isinstance(value, Value):
        names = tuple(value.__landed_fields__)
        return {names} | list_fields(tuple(getattr(value, name) for name in names))
    members = value.values() if isinstance(value, FrozenMap) else value
    if isinstance(members, tuple | frozenset | abc.ValuesView):
        return set().union(*map(list_fields, members))
    return set()


def load_value(kind: type[Value], data: Any) -> Any:
    """Build a value from JSON data. An absent field is ``None``, and never gets its default.

    Raises:
        TypeError: A field is unknown, missing or invalid.
    """
    fields = kind.__landed_fields__
    members = {}
    if type(data) is not dict:
        raise TypeError(f"{kind.__name__} is stored as an object, not as {type(data).__name__}.")
    for name, member in data.items():
        if member is None:
            continue
        if name not in fields:
            raise UnknownMemberError(f"{kind.__name__} has no field {name!r}.")
        try:
            members[name] = fields[name].load(member)
        except UnknownMemberError as error:
            raise UnknownMemberError(f"{kind.__name__}.{name}: {error}") from None
        except (TypeError, ValueError, AttributeError) as error:
            raise TypeError(f"{kind.__name__}.{name}: {error}") from None
    if len(members) < len(fields):
        members = dict.fromkeys(fields) | members
    return kind(**members)


# --- The codec of each annotation


def members_of(hint: Any) -> tuple[Any, ...]:
    """Return the members of a union, or any other annotation alone, without aliases."""
    while hasattr(hint, "__supertype__") or type(hint).__name__ == "TypeAliasType":
        hint = getattr(hint, "__supertype__", None) or hint.__value__  # NewType, or `type X = ...`
    if typing.get_origin(hint) not in (typing.Union, UnionType):
        return (NoneType if hint is None else hint,)
    return tuple(member for argument in typing.get_args(hint) for member in members_of(argument))


def compile_codec(annotation: Any) -> ValueCodec:
    """Return the codec of an annotation. Raise ``TypeError`` if it is not supported."""
    members = members_of(annotation)
    if len(members) > 1:
        non_null = [member for member in members if member is not NoneType]
        codec = compile_codec(non_null[0]) if len(non_null) == 1 else _union_codec(non_null)
        return codec if len(non_null) == len(members) else _optional_codec(codec)
    (hint,) = members
    origin = typing.get_origin(hint)
    arguments = typing.get_args(hint)
    if origin is typing.Literal:
        return _literal_codec(arguments)
    if origin in (abc.Sequence, frozenset, abc.Set) or (
        origin is tuple and arguments[1:] == (...,)
    ):
        is_set = origin in (frozenset, abc.Set)
        return _collection_codec(frozenset if is_set else tuple, compile_codec(arguments[0]))
    if origin is tuple and arguments:
        return _fixed_tuple_codec([compile_codec(argument) for argument in arguments])
    if origin is abc.Mapping and arguments:
        return _mapping_codec(arguments[0], compile_codec(arguments[1]))
    if isinstance(hint, _ValueType):
        return _codec_of_types([hint], dump_value, partial(load_value, hint))  # type: ignore[arg-type]
    if isinstance(hint, type) and issubclass(hint, Enum):
        if not all(type(member.value) is str for member in hint):
            # A new member changes the numbers of auto(), and with them the meaning of stored events.
            raise TypeError(f"The values of {hint.__name__} must be strings. Use a StrEnum.")
        return _codec_of_types([hint], lambda member: member.value, partial(_load_enum, hint))
    if isinstance(hint, type) and hint in _SCALARS:
        return _SCALARS[hint]
    name = hint.__name__ if isinstance(hint, type) else hint
    instead = _IMMUTABLE_ALTERNATIVES.get(origin or hint)
    advice = f"Write {instead}. " if instead else ""
    raise TypeError(f"{name} is not supported. {advice}{_SUPPORTED}")


def _raise_wrong_type(expected: str, value: object) -> NoReturn:
    # The value is left out, because it may be personal.
    raise TypeError(
        f"Expected {expected}, but got {'None' if value is None else type(value).__name__}."
    )


def _build_type_check(*kinds: type) -> Convert:
    expected = " or ".join(kind.__name__ for kind in kinds)
    return lambda value: value if type(value) in kinds else _raise_wrong_type(expected, value)


def _codec_of_types(
    kinds: Sequence[type], dump: Convert = _identity, load: Convert = _identity
) -> ValueCodec:
    return ValueCodec(_build_type_check(*kinds), dump, load, valid_types=frozenset(kinds))


def _optional_codec(codec: ValueCodec) -> ValueCodec:
    def or_none(convert: Convert) -> Convert:
        return lambda value: None if value is None else convert(value)

    converters = or_none(codec.freeze), or_none(codec.dump), or_none(codec.load)
    return ValueCodec(*converters, codec.only_checks, codec.valid_types | {NoneType})


def _union_codec(kinds: Sequence[Any]) -> ValueCodec:
    if not all(isinstance(kind, _ValueType) for kind in kinds):
        raise TypeError("A union can contain only Value classes and None. Wrap each member in one.")
    tags = {kind: kind.__landed_name__ or kind.__name__ for kind in kinds}
    by_tag = {tag: kind for kind, tag in tags.items()}
    if len(by_tag) < len(tags):
        raise TypeError("Two classes of this union have the same name. Give one of them name=.")

    def load(data: dict[str, Any]) -> Any:
        fields = {**data}
        kind = by_tag.get(fields.pop(_TAG, None))
        if kind is None:
            error = UnknownMemberError if type(data.get(_TAG)) is str else TypeError
            raise error(f"Its {_TAG!r} is {data.get(_TAG)!r}, and not one of {list(by_tag)}.")
        return load_value(kind, fields)

    return _codec_of_types(
        kinds, lambda value: {_TAG: tags[type(value)], **dump_value(value)}, load
    )


def _literal_codec(options: Sequence[Any]) -> ValueCodec:
    if not all(type(option) in (str, int, bool, NoneType) for option in options):
        raise TypeError("A Literal can contain only strings, integers, booleans and None.")
    allowed = [(type(option), option) for option in options]
    expected = f"one of {list(options)}"

    def freeze(value: Any) -> Any:
        return value if (type(value), value) in allowed else _raise_wrong_type(expected, value)

    def load(value: Any) -> Any:
        if value not in options and type(value) in map(type, options):
            raise UnknownMemberError(f"Expected {expected}, but got another value.")
        return value

    return ValueCodec(freeze, load=load)


def _load_enum(kind: type[Enum], value: Any) -> Enum:
    try:
        return kind(value)
    except ValueError as error:
        error_class = UnknownMemberError if type(value) is str else TypeError
        raise error_class(str(error)) from None


def _freeze_all(item: ValueCodec, values: Iterable[Any]) -> Iterable[Any]:
    """Return the frozen members of a collection. That is ``values`` itself if none can change."""
    if not item.only_checks:
        return map(item.freeze, values)
    if not (IS_REPLAYING.get() or item.valid_types.issuperset(map(type, values))):
        for value in values:
            item.freeze(value)
    return values


def _load_keys(load: Convert, data: Collection[Any]) -> Iterable[Any]:
    """Return the keys of a mapping or the members of a set, before they are put into a hash table."""
    if not IS_UPLOAD.get():
        return map(load, data)
    if len(data) > MEMBERS_MAX:
        raise TooManyMembersError(f"A mapping or a set must not exceed {MEMBERS_MAX} members.")
    keys = list(map(load, data))
    by_hash: dict[int, list[Any]] = {}
    for key in keys:
        colliding = by_hash.setdefault(hash(key), [])
        if key not in colliding:
            colliding.append(key)
        if len(colliding) > EQUAL_HASHES_MAX:
            raise TooManyMembersError("A mapping or a set has too many members with equal hashes.")
    return keys


def _collection_codec(kind: Any, item: ValueCodec) -> ValueCodec:
    check = _build_type_check(tuple, list) if kind is tuple else _build_type_check(frozenset, set)
    check_stored = _build_type_check(list)
    load_all = map if kind is tuple else _load_keys

    def dump(values: Iterable[Any]) -> list[Any]:
        dumped = list(map(item.dump, values))
        return dumped if kind is tuple else sorted(dumped, key=msgspec.json.encode)

    return ValueCodec(
        lambda values: kind(_freeze_all(item, check(values))),
        dump,
        lambda data: kind(load_all(item.load, check_stored(data))),
        only_checks=False,
    )


def _fixed_tuple_codec(items: Sequence[ValueCodec]) -> ValueCodec:
    check = _build_type_check(tuple, list)

    def convert_members(converters: Sequence[Convert], values: Any) -> tuple[Any, ...]:
        if len(check(values)) != len(converters):
            raise TypeError(f"Expected {len(converters)} members, but got {len(values)}.")
        return tuple([convert(value) for convert, value in zip(converters, values, strict=True)])

    freezers, dumpers, loaders, *_ = zip(*items, strict=True)
    return ValueCodec(
        partial(convert_members, freezers),
        partial(convert_members, dumpers),
        partial(convert_members, loaders),
        False,
    )


def _mapping_codec(key_hint: Any, item: ValueCodec) -> ValueCodec:
    key = compile_codec(key_hint)
    kind, *others = members_of(key_hint)
    options = (
        [member.value for member in kind] if isinstance(kind, type(Enum)) else typing.get_args(kind)
    )
    stored = {type(option) for option in options} or {kind}
    if others or not (stored in ({str}, {int}) or kind in (UUID, _CLOCK[0])):
        raise TypeError("The key of a Mapping must be a str, an int, a UUID, a date or an Enum.")
    parse: Convert = int if stored == {int} else _identity

    def freeze(members: Any) -> FrozenMap:
        if not isinstance(members, Mapping):
            _raise_wrong_type("a mapping", members)
        keys = members.keys()
        values = members.values()
        frozen_keys = _freeze_all(key, keys)
        frozen_values = _freeze_all(item, values)
        if frozen_keys is not keys or frozen_values is not values:
            return FrozenMap(zip(frozen_keys, frozen_values, strict=True))
        return members if type(members) is FrozenMap else FrozenMap(members)

    def load_key(name: str) -> Any:
        return key.load(parse(name))

    def load(data: dict[str, Any]) -> dict[Any, Any]:
        values = map(item.load, data.values())
        return dict(zip(_load_keys(load_key, data), values, strict=True))

    return ValueCodec(
        freeze,
        lambda members: {
            str(key.dump(name)): item.dump(member) for name, member in members.items()
        },
        load,
        only_checks=False,
    )


# A tuple, because a frozen clock replaces the names of these classes in every module.
_CLOCK: Final = (date, datetime)


def _freeze_float(value: Any) -> float:
    is_number = isinstance(value, float) or type(value) is int
    return (
        float(value)
        if is_number and math.isfinite(value)
        else _raise_wrong_type("a finite float", value)
    )


def _freeze_decimal(value: Any) -> Any:
    is_valid = type(value) is Decimal and value.is_finite()
    return value if is_valid else _raise_wrong_type("a finite Decimal", value)


def _freeze_date(value: Any) -> Any:
    is_valid = isinstance(value, _CLOCK[0]) and not isinstance(value, _CLOCK[1])
    return value if is_valid else _raise_wrong_type("date", value)


def _freeze_datetime(value: Any) -> Any:
    if not isinstance(value, _CLOCK[1]):
        _raise_wrong_type("datetime", value)
    if not value.fold and (value.tzinfo is None or type(value.tzinfo) is timezone):
        return value
    offset = value.utcoffset()  # JSON has an offset, and no zone
    return value.replace(tzinfo=None if offset is None else timezone(offset), fold=0)


def _freeze_time(value: Any) -> Any:
    is_valid = type(value) is time and value.tzinfo is None
    return value if is_valid else _raise_wrong_type("a time without a time zone", value)


def _freeze_uuid(value: Any) -> Any:
    return (
        value if isinstance(value, UUID) else _raise_wrong_type("UUID", value)
    )  # drivers have subclasses


def _format_iso(value: Any) -> Any:
    return value.isoformat()


def _msgspec_codec(kind: type, freeze: Convert) -> ValueCodec:
    return ValueCodec(freeze, msgspec.to_builtins, partial(msgspec.convert, type=kind))


_SCALARS: Final[dict[type, ValueCodec]] = {
    **{kind: _codec_of_types([kind]) for kind in (str, int, bool, NoneType)},
    float: ValueCodec(_freeze_float, only_checks=False),
    bytes: _msgspec_codec(bytes, _build_type_check(bytes)),
    timedelta: _msgspec_codec(timedelta, _build_type_check(timedelta)),
    Decimal: _msgspec_codec(Decimal, _freeze_decimal),
    UUID: ValueCodec(_freeze_uuid, str, UUID, valid_types=frozenset({UUID})),
    date: ValueCodec(_freeze_date, _format_iso, date.fromisoformat),
    time: ValueCodec(_freeze_time, _format_iso, time.fromisoformat),
    datetime: ValueCodec(_freeze_datetime, _format_iso, datetime.fromisoformat, only_checks=False),
}
