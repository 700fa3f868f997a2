"""The ``Aggregate`` base class and the ``event`` decorator."""

from __future__ import annotations

import copy
import functools
import inspect
import typing
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import date, time, timedelta
from decimal import Decimal
from types import GenericAlias, MethodType, UnionType
from typing import Any, ClassVar, Final, NamedTuple, TypeVar, overload
from uuid import UUID

import msgspec
import msgspec.inspect

from landed._internal.errors import ConfigurationError, Rejected
from landed._internal.json_values import from_plain, to_plain
from landed.log.errors import UndecodableEventError
from landed.log.ids import dashed_uuid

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


def find_difference(left: Mapping[str, Any], right: Mapping[str, Any]) -> str | None:
    """Compare two aggregate states, and return the name of an attribute that differs, or None.

    The comparison is stricter than ``==``. It also checks types, the order of dict keys, the
    factory of a ``defaultdict``, and which attributes refer to the same object.
    """
    comparison = _Comparison()
    for name in {**left, **right}:
        if name not in left or name not in right or not comparison.is_same(left[name], right[name]):
            return name
    return None


class _Comparison:
    def __init__(self) -> None:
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


# --- The ``Aggregate`` base class and the ``event`` decorator.

F = TypeVar("F", bound=Callable[..., None])

Upcast = Callable[[dict[str, Any]], dict[str, Any]]

_NEVER_CHANGES: Final = (int, str, bytes, float, bool, type(None), frozenset)
_RESERVED: Final = frozenset(
    "id version _pending_events _applying _name _methods _types _data _mutable _hints".split()  # noqa: SIM905
)
_STORED: Final = msgspec.json.Decoder(dict[str, msgspec.Raw])
_ENCODE: Final = msgspec.json.Encoder(enc_hook=to_plain).encode
_ID: Final = "$id"
"""The member of a stored event that holds the aggregate's id, which its key only has as a hash."""


class EventMethod(NamedTuple):
    """A method decorated with ``@event``."""

    name: str
    """The name stored in the log."""
    function: Callable[..., None]
    upcast: Upcast | None


class ClassEvent:
    """The descriptor that replaces a method decorated with ``@event``.

    On an instance, ``card.redeemed(...)`` runs the method and records the event. On the class,
    ``Card.redeemed`` is a reference to that event type of ``Card``.
    """

    def __init__(self, method: EventMethod, kind: type[Aggregate]) -> None:
        functools.update_wrapper(self, method.function)
        self.method = method
        self.kind = kind

    def __get__(self, instance: Aggregate | None, owner: type[Aggregate]) -> Any:
        return ClassEvent(self.method, owner) if instance is None else MethodType(self, instance)

    def __call__(self, instance: Aggregate, /, *args: Any, **kwargs: Any) -> None:
        """Run the event method on an aggregate, and queue the event for writing to the log."""
        instance._record_event(self.method, args, kwargs)


class _EventType(NamedTuple):
    """An ``@event`` method of an aggregate class, with the JSON encoder and decoder for its arguments."""

    opening: bytes
    """The start of the stored JSON, which contains the name. The arguments and a brace follow."""
    method: EventMethod
    arguments: type[msgspec.Struct]
    decode: Callable[[bytes], msgspec.Struct]
    has_nested_fields: bool
    """True if an argument contains a dataclass or a model."""


@overload
def event(method: F, /) -> F: ...
@overload
def event(*, name: str = "", upcast: Upcast | None = None) -> Callable[[F], F]: ...
def event(method: Any = None, /, *, name: str = "", upcast: Upcast | None = None) -> Any:
    """Mark a method of an aggregate as an event. Calling it records the event and changes the state.

    The log stores the name and the arguments, and the method runs again on every replay. It must only
    change attributes based on its arguments: no clock, no randomness, no I/O and no other event.

    Args:
        method: A synchronous method whose arguments are annotated and can be stored as JSON.
        name: The name stored in the log, by default the method's. Set it to the old name when you
            rename the method.
        upcast: Converts the stored arguments, a dict of JSON values, to the current ones. It receives
            every stored event of this name, and must return current arguments unchanged.
    """

    def decorate(function: Callable[..., None]) -> Any:
        if inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function):
            raise ConfigurationError(
                f"The event {function.__qualname__} would never run. Define it with `def`, "
                "without `async` or `yield`."
            )
        return ClassEvent(EventMethod(name or function.__name__, function, upcast), Aggregate)

    return decorate if method is None else decorate(method)


class Aggregate:
    """The base class for an event-sourced entity, whose state is rebuilt from its stored events.

    Declare the initial state as class attributes, and change it in methods decorated with
    ``@event``. To load an aggregate and call those methods, add it as a parameter of a
    ``@landed.once`` function.

    Events are stored under the class name. If you rename the class, pass the old name: ``class
    Card(Aggregate, name="GiftCard")``.
    """

    _name: ClassVar[str] = ""
    _methods: ClassVar[dict[str, EventMethod]] = {}
    _types: ClassVar[dict[str, _EventType]] = {}
    _data: ClassVar[dict[str, Any]] = {}
    """The initial values of the public attributes."""
    _mutable: ClassVar[dict[str, Any]] = {}
    """The initial values, public or private, that each instance needs its own copy of."""
    _hints: ClassVar[dict[str, Any] | None] = None
    _pending_events: list[bytes] | None
    """The events recorded since the state was loaded. None in a read-only copy."""
    _applying: EventMethod | None
    """The event method that is running."""

    def __init__(self, id: str) -> None:
        """Create an aggregate without events. Only tests need this; Landed loads the others."""
        vars(self).update(id=id, version=0, _pending_events=[], _applying=None)
        vars(self).update(copy_attributes(self._mutable))

    id: str
    version: int
    """The number of writes that changed it. 0 if it does not exist yet."""

    def __init_subclass__(cls, *, name: str = "", **more: Any) -> None:
        super().__init_subclass__(**more)
        if reserved := sorted((_RESERVED - {"id", "version"}) & vars(cls).keys()):
            raise ConfigurationError(
                f"{cls.__name__}.{reserved[0]} is managed by Landed. Rename or remove the attribute."
            )
        initial = dict(cls._initial())
        cls._name = name or cls.__name__
        cls._methods, cls._types, cls._hints = {}, {}, None
        cls._data = {key: value for key, value in initial.items() if key[0] != "_"}
        # A private value that is hashable, such as a logger or a pattern, is a shared constant.
        cls._mutable = {
            key: value
            for key, value in initial.items()
            if not isinstance(value, _NEVER_CHANGES) and (key[0] != "_" or value.__hash__ is None)
        }
        for base in reversed(cls.__mro__):
            for attribute in vars(base).values():
                method = find_event_method(attribute)
                if method is None:
                    continue
                known = cls._methods.get(method.name, method).function
                if known.__name__ != method.function.__name__:
                    raise ConfigurationError(
                        f"{cls.__name__}: the methods {known.__name__} and "
                        f"{method.function.__name__} have the same event name "
                        f"{method.name!r}. Give one of them another name with "
                        "@event(name=...)."
                    )
                cls._methods[method.name] = method

    def __setattr__(self, name: str, value: object) -> None:
        if name in _RESERVED:
            raise ConfigurationError(
                f"{type(self).__name__}.{name} is managed by Landed. Use another attribute name."
            )
        if self._applying is None:
            raise ConfigurationError(
                f"{type(self).__name__}.{name} was set outside of an event, so the change would be "
                "lost. Set it in a method decorated with @event, and call that method."
            )
        object.__setattr__(self, name, value)

    def as_dict(self) -> dict[str, Any]:
        """Return the aggregate's id, version and public attributes as a dict.

        If the aggregate has unsaved events, the version is the one that it will have once they are
        saved.
        """
        state = self._data | {n: value for n, value in vars(self).items() if n[0] != "_"}
        version = state.pop("version") + bool(self._pending_events)
        return {"id": state.pop("id"), "version": version, **state}

    @classmethod
    def __get_pydantic_core_schema__(cls, _kind: Any, schema_of: Callable[[Any], Any]) -> Any:
        """Return the Pydantic schema, so that a route can be annotated with ``-> Card``."""
        from pydantic_core import core_schema  # noqa: PLC0415  # optional

        as_json = schema_of(dict[str, Any])
        either = core_schema.union_schema([core_schema.is_instance_schema(cls), as_json])
        serializer = core_schema.plain_serializer_function_ser_schema(
            lambda it: it if isinstance(it, dict) else it.as_dict(), return_schema=as_json
        )
        return core_schema.json_or_python_schema(as_json, either, serialization=serializer)

    @classmethod
    def check(cls) -> None:
        """Check that the event arguments can be stored and all attributes have initial values.

        Raises:
            ConfigurationError: An event argument has no annotation or cannot be stored as JSON, or
                an attribute has no initial value.
        """
        own = cls.__mro__[: cls.__mro__.index(Aggregate)]
        for name in [name for kind in own for name in inspect.get_annotations(kind)]:
            if not hasattr(cls, name):
                raise ConfigurationError(
                    f"{cls.__name__}.{name} has no initial value. Add one, for example "
                    f"`{name}: int = 0`."
                )
        for name in cls._methods:
            cls._type_of(name)

    @classmethod
    def _initial(cls) -> Iterable[tuple[str, Any]]:
        """Yield the class attributes that make up an aggregate's initial state."""
        for base in reversed([one for one in cls.__mro__ if one not in (Aggregate, object)]):
            for name, value in vars(base).items():
                is_data = not callable(value) and not hasattr(value, "__get__")
                if is_data and not name.startswith("__") and name not in _RESERVED:
                    yield name, value

    @classmethod
    def _type_of(cls, name: str) -> _EventType:
        found = cls._types.get(name)
        if found is None:
            found = cls._types[name] = _event_type(cls, cls._methods[name])
        return found

    def _record_event(
        self, method: EventMethod, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> None:
        """Apply an event to the aggregate, and add it to the events to be written.

        The arguments are encoded and decoded first, so the method sees the same values as during a
        replay.
        """
        name, running = method.name, self._applying
        if running is not None:
            if name == running.name and method is not running:  # super().credited(...)
                method.function(self, *args, **kwargs)
                return
            raise ConfigurationError(
                f"The event {type(self).__name__}.{running.function.__name__} calls the event "
                f"{method.function.__name__}, which a replay would apply twice. Call both from your "
                "function, or move the shared code to a method without @event."
            )
        if self._pending_events is None:
            raise ConfigurationError(
                f"{type(self).__name__}.{name} was called on a read-only copy of the "
                "aggregate. Call event methods in a @landed.once function that takes the "
                "aggregate as a parameter."
            )
        kind = self._types.get(name) or self._type_of(name)
        try:
            data = _ENCODE(kind.arguments(*args, **kwargs))
            arguments = kind.decode(data)
        except (TypeError, ValueError) as e:
            raise TypeError(
                "Invalid arguments for the event "
                f"{type(self).__name__}.{method.function.__name__}: {e}"
            ) from None
        self._apply(kind, arguments)
        self._pending_events.append(b"%b%b}" % (kind.opening, data))

    def _apply(self, kind: _EventType, arguments: msgspec.Struct) -> None:
        object.__setattr__(self, "_applying", kind.method)
        try:
            kind.method.function(self, *msgspec.structs.astuple(arguments))
        finally:
            object.__setattr__(self, "_applying", None)


def find_event_method(attribute: object) -> EventMethod | None:
    """Return the stored name, function and ``upcast`` option of a method decorated with ``@event``.

    Return None for any other object.
    """
    if callable(attribute):  # possibly below another decorator
        attribute = inspect.unwrap(attribute, stop=lambda one: isinstance(one, ClassEvent))
    return attribute.method if isinstance(attribute, ClassEvent) else None


def add_aggregate_id(stored: bytes, id: str) -> bytes:
    """Return an event's JSON with the id of its aggregate added.

    If the id is a UUID, the JSON is returned unchanged, because the log stores the event under
    that UUID anyway.
    """
    return stored if dashed_uuid(id) else b'%b,"%b":%b}' % (stored[:-1], _ID.encode(), _ENCODE(id))


def split_event(stored: bytes) -> tuple[str, msgspec.Raw, str | None]:
    """Return the name and the arguments of a stored event, and the aggregate's id if it has one.

    Raises:
        ValueError: The event was not written through an aggregate class.
    """
    members = _STORED.decode(stored)
    id = members.pop(_ID, None)
    ((name, data),) = members.items()
    return name, data, None if id is None else msgspec.json.decode(id, type=str)


def encode_arguments(arguments: msgspec.Struct) -> bytes:
    """Encode an event's arguments as JSON."""
    return _ENCODE(arguments)


def decode_arguments(cls: type[Aggregate], name: str, data: bytes) -> msgspec.Struct:
    """Decode an event's stored JSON arguments into the types that its method expects.

    If the event has an ``upcast`` function, which converts arguments stored in an older format, it
    runs first.

    Raises:
        UndecodableEventError: The class has no such event, or the arguments do not fit its method.
    """
    if name not in cls._methods:
        raise UndecodableEventError(
            f"{cls.__name__} has no method for the stored event {name!r}. If the method was renamed, "
            f'decorate it with @event(name="{name}").',
            type_major=1,
        )
    kind = cls._type_of(name)
    try:
        if kind.method.upcast is not None:
            data = _ENCODE(kind.method.upcast(msgspec.json.decode(data)))
        arguments = kind.decode(data)
        # Dataclasses and models drop unknown fields silently.
        if kind.has_nested_fields and (known := _ENCODE(arguments)) != bytes(data):
            _check_fields_kept(msgspec.json.decode(data), msgspec.json.decode(known), "$")
    except ValueError as e:
        raise UndecodableEventError(
            f"The event {cls.__name__}.{name} does not fit its method: {e}. Give a new argument a "
            "default, or convert renamed and removed arguments with @event(upcast=...). If a newer "
            "release wrote the event, deploy that release.",
            type_major=1,
        ) from None
    return arguments


def _check_fields_kept(stored: Any, known: Any, path: str) -> None:
    if isinstance(stored, dict) and isinstance(known, dict):
        for name, value in stored.items():
            if name not in known:
                raise ValueError(f"Object contains unknown field `{name}` - at `{path}`")
            _check_fields_kept(value, known[name], f"{path}.{name}")
    elif isinstance(stored, list) and isinstance(known, list):
        for index, pair in enumerate(zip(stored, known, strict=False)):
            _check_fields_kept(*pair, f"{path}[{index}]")


def fold(state: Aggregate, stored: bytes) -> None:
    """Update an aggregate in place by decoding one stored event and running its ``@event`` method.

    Raises:
        UndecodableEventError: The class has no such event, or the arguments do not fit its method.
    """
    try:
        for name, data in _STORED.decode(stored).items():
            if name != _ID:
                arguments = decode_arguments(type(state), name, data)
                state._apply(state._type_of(name), arguments)
    except msgspec.DecodeError as e:
        raise UndecodableEventError(
            f"An event of {type(state).__name__} {state.id!r} is not a JSON object: {e}",
            type_major=1,
        ) from None
    except UndecodableEventError as e:
        e.add_note(f"While loading {type(state).__name__} {state.id!r}.")
        raise


def replay_decision(before: A, decided: A) -> A:
    """Check that a request handler changed an aggregate only through its ``@event`` methods.

    ``before`` is the aggregate before the handler ran, and ``decided`` is the copy that the handler
    changed. Applying the new events to a copy of ``before`` must give the same state as
    ``decided``.

    Returns:
        The aggregate with the new events applied. It shares no mutable object with ``decided``.

    Raises:
        ConfigurationError: The two states differ.
    """
    replayed = before
    if decided._pending_events:
        replayed = copy_of(before, is_for_decision=False)
        for stored in decided._pending_events:
            fold(replayed, stored)
    if name := find_difference(attributes_of(decided), attributes_of(replayed)):
        raise ConfigurationError(
            f"{type(decided).__name__}.{name} differs from the result of replaying the "
            "events, so nothing was written. Change it only in methods decorated with "
            "@event. Other possible causes: reading a missing key of a defaultdict outside "
            "an event, using the clock or random values in an event (pass them as "
            "arguments), catching an exception raised by an event, or an upcast= function "
            "that changes arguments already in the current format."
        )
    return replayed


def check_arguments(kind: type[Aggregate], name: str, data: bytes) -> None:
    """Check that the name and arguments of an event sent by a client match an ``@event`` method.

    Raises:
        Rejected: The class has no such event, or the event takes other arguments.
    """
    if name not in kind._methods:
        raise Rejected("unknown_event", f"{kind.__name__} has no event {name!r}")
    try:
        decode_arguments(kind, name, data)
    except UndecodableEventError as e:
        raise Rejected("invalid_event", f"{kind.__name__}.{name}: {e.__context__}") from None


def attributes_of(state: Aggregate) -> dict[str, Any]:
    """Return a dict of an aggregate's attributes, including its id, version and private ones.

    The values are not copied.
    """
    attributes = vars(state).copy()
    del attributes["_pending_events"], attributes["_applying"]
    return attributes


def copy_of(state: A, *, is_for_decision: bool) -> A:
    """Return a deep copy of an aggregate.

    If ``is_for_decision`` is true, a request handler may call ``@event`` methods on the copy.
    Otherwise such calls raise an error.
    """
    copied = object.__new__(type(state))
    vars(copied).update(
        copy_attributes(attributes_of(state)),
        _pending_events=[] if is_for_decision else None,
        _applying=None,
    )
    return copied


def from_dict(kind: type[A], values: dict[str, Any]) -> A:
    """Build a read-only aggregate from JSON values, converted to the attributes' types if possible."""
    state = kind(values["id"])
    if kind._hints is None:
        try:
            kind._hints = typing.get_type_hints(kind)
        except NameError:
            kind._hints = {}
    for name, value in values.items():
        vars(state)[name] = _restore(value, kind._hints.get(name), getattr(state, name, None))
    vars(state)["_pending_events"] = None
    return state


def _restore(value: Any, hint: Any, initial: Any) -> Any:
    if hint is None and not isinstance(initial, int | float | str | dict | None):
        hint = type(initial)
    if isinstance(initial, dict) and len(arguments := typing.get_args(hint)) == 2:
        hint = hint if typing.get_origin(hint) is UnionType else GenericAlias(dict, arguments)
    with suppress(TypeError, ValueError, ConfigurationError):
        value = msgspec.convert(value, hint or Any, str_keys=True, dec_hook=from_plain)
    if isinstance(initial, dict) and type(value) is dict:  # keep a defaultdict or a Counter
        restored = copy.copy(initial)
        restored.clear()
        restored.update(value)
        return restored
    return value


def decode_event(stored: bytes) -> tuple[str, dict[str, Any]]:
    """Return the name and the JSON-decoded arguments of a stored event."""
    name, data, _ = split_event(stored)
    return name, msgspec.json.decode(data)


def get_pending_events(state: Aggregate) -> list[bytes]:
    """Return the encoded events that an aggregate has recorded since it was loaded from the log."""
    return state._pending_events or []


def at_version(state: A, version: int) -> A:
    """Set an aggregate's ``version`` attribute, and return the aggregate.

    The version is the number of writes that have changed the aggregate.
    """
    object.__setattr__(state, "version", version)
    return state


A = TypeVar("A", bound=Aggregate)


def _event_type(cls: type[Aggregate], declared: EventMethod) -> _EventType:
    name, method, _ = declared
    _, *parameters = inspect.signature(method).parameters.values()
    where = f"{cls.__name__}.{method.__name__}"
    try:
        hints = typing.get_type_hints(method, include_extras=True)
        fields: list[Any] = []
        for parameter in parameters:
            if parameter.kind is not parameter.POSITIONAL_OR_KEYWORD:
                raise ConfigurationError(
                    f"{where}: events do not support the parameter {parameter}. Use named "
                    "parameters, without *, ** or /."
                )
            if parameter.name not in hints:
                raise ConfigurationError(
                    f"{where}: the parameter {parameter.name} has no type annotation. Add "
                    f"one, for example `{parameter.name}: int`."
                )
            default = () if parameter.default is parameter.empty else (parameter.default,)
            fields.append((parameter.name, hints[parameter.name], *default))
        arguments = msgspec.defstruct(name, fields, forbid_unknown_fields=True)
        _, *nested = _walk_types(msgspec.inspect.type_info(arguments), set())
        models = [one.cls for one in nested if isinstance(one, msgspec.inspect.CustomType)]
        for model in models:
            if not hasattr(model, "model_validate"):
                raise TypeError(f"{model.__name__} is neither a dataclass nor a Pydantic model.")  # noqa: TRY301
        has_fields = bool(models) or any(hasattr(one, "fields") for one in nested)
        decode = msgspec.json.Decoder(arguments, dec_hook=from_plain).decode
        return _EventType(b"{%b:" % _ENCODE(name), declared, arguments, decode, has_fields)
    except (TypeError, NameError) as e:
        raise ConfigurationError(f"{where}: its arguments cannot be stored as JSON: {e}") from None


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
