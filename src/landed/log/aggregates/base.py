"""The ``Aggregate`` base class and the ``event`` decorator."""

from __future__ import annotations

import copy
import functools
import inspect
import re
import sys
import typing
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context, ContextVar
from enum import Enum
from types import GenericAlias, MethodType, UnionType
from typing import Annotated, Any, ClassVar, Final, NamedTuple, Self, TypeVar, overload
from uuid import UUID

import msgspec

from landed._internal.annotations import annotations_of
from landed._internal.errors import ConfigurationError, Rejected
from landed._internal.json_values import from_plain
from landed.log.aggregates.declarations import (
    check_constructor,
    check_initial_values,
    check_no_clock,
    check_no_set_pop,
    constructor_error,
)
from landed.log.aggregates.values import (
    Load,
    build_loader,
    copy_attributes,
    encode,
    find_difference,
    is_equivalent,
    is_plain,
    load_at,
    without_markers,
)
from landed.log.errors import UndecodableEventError
from landed.log.ids import dashed_uuid
from landed.log.model import Batch

A = TypeVar("A", bound="Aggregate")
F = TypeVar("F", bound=Callable[..., None])

Upcast = Callable[[dict[str, Any]], dict[str, Any]]

_RESERVED: Final = frozenset(
    {"id", "version", "_pending_events", "_applying", "_is_result"}
    | {"_name", "_is_shared", "_methods", "_types", "_data", "_mutable", "_loaders"}
    | {"check", "_initial", "_type_of", "_record_event", "_encode_event", "_apply"}
)
_STORED: Final = msgspec.json.Decoder(dict[str, msgspec.Raw])
_MEMBER: Final[Callable[[msgspec.Raw], Any]] = msgspec.json.Decoder(str | int).decode
_METADATA: Final = ("$id", "$tenant", "$caller", "$correlation", "$order")
"""The optional members of a stored event. Its key in the log has the id and tenant only as a hash."""
_COPY: Final = "$copy"
"""Marks the last event of a write that put an object such as a constant list into the state.

Each command works on a copy. Unless a replay does so too, a later event changes the constant itself.
"""
HASH_MARK: Final = b"\xa6\x6e"


class Presence(Enum):
    """A requirement on whether the aggregate that a parameter names exists."""

    EXISTING = "existing"
    NEW = "new"


Existing = Annotated[A, Presence.EXISTING]
"""``card: Existing[Card]`` rejects the request with ``not_found`` (404) if the card has no events."""
New = Annotated[A, Presence.NEW]
"""``card: New[Card]`` rejects the request with ``already_exists`` (409) if the card has events."""


class Tracker:
    """The owner of the aggregates on which events can be recorded: a command's run, or a unit test."""

    _is_active = False

    def add(self, aggregate: Aggregate) -> None:
        """Track an aggregate that the application has constructed."""
        raise NotImplementedError

    def is_tracking(self, aggregate: Aggregate) -> bool:
        """Return whether this very object is tracked. A copy is not."""
        raise NotImplementedError

    def on_event(self, aggregate: Aggregate, name: str, arguments: msgspec.Struct) -> None:
        """Observe an event before it is applied."""

    @contextmanager
    def activate(self) -> Iterator[None]:
        """Make this the current tracker within the block. Tasks that outlive it have none."""
        token, self._is_active = _TRACKER.set(self), True
        try:
            yield
        finally:
            self._is_active = False
            _TRACKER.reset(token)


_TRACKER: Final[ContextVar[Tracker | None]] = ContextVar("landed_aggregates", default=None)


def get_tracker() -> Tracker | None:
    """Return the tracker of the command or unit test that is running, or None."""
    tracker = _TRACKER.get()
    return tracker if tracker is not None and tracker._is_active else None


class StoredEvent(NamedTuple):
    """The parts of an event's value in the log."""

    name: str
    arguments: msgspec.Raw
    id: str | None
    """The aggregate's id. None if it is the UUID in the event's key."""
    tenant: str | None
    caller: str | None
    correlation_id: str | None
    """None if the request had none. The event's ``event_id`` then takes its place."""
    order: int | None
    """Increases with each event that a command records. None if it changed only one aggregate."""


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

    def __call__(self, instance: Aggregate, /, *args: Any, **kwargs: Any) -> Any:
        """Run the event method on an aggregate, and queue the event for writing to the log."""
        return instance._record_event(self.method, args, kwargs)


class _PrivateAttribute:
    """The initial value of a private attribute, which must not stand in for one that a result lacks."""

    def __init__(self, name: str, initial: Any) -> None:
        self.name = name
        self.initial = initial

    def __get__(self, instance: Aggregate | None, owner: type[Aggregate]) -> Any:
        if instance is not None and "_is_result" in vars(instance):
            raise ConfigurationError(
                f"A command's result has only public attributes, so {owner.__name__}.{self.name} is "
                f"unknown. Return the value itself, or load it with landed.aggregates.get."
            )
        return self.initial


class _EventType(NamedTuple):
    """An ``@event`` method of an aggregate class, with the JSON encoder and decoder for its arguments."""

    opening: bytes
    """The start of the stored JSON, which contains the name. The arguments and a brace follow."""
    method: EventMethod
    arguments: type[msgspec.Struct]
    """With the method's own annotations."""
    decode_new: Callable[[bytes], msgspec.Struct]
    """Also checks ``msgspec.Meta`` constraints, which a stored event need not meet any more."""
    decode: Callable[[bytes], msgspec.Struct]
    is_plain: bool
    """True if no argument contains a dataclass or a model."""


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
        if not callable(function):
            raise ConfigurationError(f"Pass the name as a keyword: @event(name={function!r}).")
        if function.__name__ == "__init__":
            raise constructor_error(function.__qualname__.rpartition(".")[0])
        if name.startswith("$"):
            raise ConfigurationError(f"The event name {name!r} is reserved. Remove the `$`.")
        return ClassEvent(EventMethod(name or function.__name__, function, upcast), Aggregate)

    return decorate if method is None else decorate(method)


class Aggregate:
    """The base class for an event-sourced entity, whose state is rebuilt from its stored events.

    Declare the initial state as class attributes, and change it in methods decorated with
    ``@event``. Each aggregate gets its own copy of every attribute that is not a ``ClassVar``.

    Events can be recorded only in a command, which is a ``@landed.once`` function that takes
    aggregates. It can also load more with ``landed.aggregates.get``, and create them with ``Card(id)``.

    Events are stored under the class name. If you rename the class, pass the old name: ``class
    Card(Aggregate, name="GiftCard")``. With ``Landed(tenants=...)``, each tenant has its own
    aggregates, unless you write ``class Email(Aggregate, shared=True)``.
    """

    _name: ClassVar[str] = ""
    _is_shared: ClassVar[bool] = False
    _methods: ClassVar[dict[str, EventMethod]] = {}
    _types: ClassVar[dict[str, _EventType]] = {}
    _data: ClassVar[dict[str, Any]] = {}
    """The initial values of the public attributes."""
    _mutable: ClassVar[dict[str, Any]] = {}
    """The initial values, public or private, that each instance needs its own copy of."""
    _loaders: ClassVar[dict[str, Load]] = {}
    _pending_events: list[bytes]
    """The events recorded since the state was loaded."""
    _applying: EventMethod | None = None
    """The event method that is running."""

    def __init__(self, id: str | int | UUID) -> None:
        """Create an aggregate without events. Outside a command, it is read-only.

        Raises:
            Rejected: In a command, ``already_exists`` (409) if an aggregate has this id.
            ConfigurationError: The id is not a str, an int or a UUID.
        """
        _initialize(self, parse_id(type(self), id))
        if (tracker := get_tracker()) is not None:
            tracker.add(self)

    id: str
    version: int
    """The number of writes that changed it. 0 if it does not exist yet."""

    def __init_subclass__(cls, *, name: str = "", shared: bool | None = None, **more: Any) -> None:
        super().__init_subclass__(**more)
        if shared is None and cls._is_shared:
            raise ConfigurationError(
                f"{cls.__name__} inherits from a class that all tenants share. Say whether they share "
                f"it too: add shared=True or shared=False to `class {cls.__name__}(...)`."
            )
        if reserved := sorted((_RESERVED - {"id", "version"}) & vars(cls).keys()):
            raise ConfigurationError(
                f"{cls.__name__}.{reserved[0]} is managed by Landed. Rename or remove the attribute."
            )
        initial = dict(cls._initial())
        check_initial_values(cls, initial)
        for key, value in initial.items():
            if key[0] == "_" and not key.isupper() and inspect.getattr_static(cls, key) is value:
                setattr(cls, key, _PrivateAttribute(key, value))
        cls._name, cls._is_shared = name or cls.__name__, bool(shared)
        cls._methods, cls._types, cls._loaders = {}, {}, {}
        cls._data = {key: value for key, value in initial.items() if key[0] != "_"}
        cls._mutable = {
            key: value for key, value in initial.items() if _needs_copy(cls, key, value)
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
                        f"{method.function.__name__} have the same event name {method.name!r}. "
                        "Give one of them another name with @event(name=...)."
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
        if name not in vars(self):
            _check_not_event(type(self), name)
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
    def __landed_load__(cls, values: Any) -> Self:
        """Build a read-only aggregate from the JSON of ``as_dict``."""
        if not isinstance(values, dict) or "id" not in values:
            raise ValueError(f"Expected a {cls.__name__}")
        state = from_dict(cls, values)
        for name in cls._mutable.keys() - values.keys():
            del vars(state)[name]
        vars(state)["_is_result"] = True
        return state

    @classmethod
    def check(cls) -> None:
        """Check that the event arguments can be stored and all attributes have initial values.

        Raises:
            ConfigurationError: An event argument has no annotation or cannot be stored as JSON, an
                attribute has no initial value or is set in ``__init__``, or an event reads the clock.
        """
        check_constructor(cls)
        own = cls.__mro__[: cls.__mro__.index(Aggregate)]
        for name in [name for kind in own for name in annotations_of(kind)]:
            _check_not_event(cls, name)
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
            for name, declared in list(vars(base).items()):  # Python 3.14 caches annotations there
                value = declared.initial if isinstance(declared, _PrivateAttribute) else declared
                is_data = not callable(value) and not hasattr(value, "__get__")
                is_own = not name.startswith(("__", "_abc_")) and name not in _RESERVED
                if is_data and is_own and not _is_class_variable(cls, name):
                    yield name, value

    @classmethod
    def _type_of(cls, name: str) -> _EventType:
        found = cls._types.get(name)
        if found is None:
            found = cls._types[name] = _event_type(cls, cls._methods[name])
        return found

    def _record_event(
        self, method: EventMethod, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> Any:
        """Apply an event, add it to the events to be written, and return what its method returns.

        The arguments are encoded and decoded first, so the method sees the same values as during a
        replay.
        """
        name, running = method.name, self._applying
        if running is not None:
            if name == running.name and method is not running:  # super().credited(...)
                return method.function(self, *args, **kwargs)
            raise ConfigurationError(
                f"The event {type(self).__name__}.{running.function.__name__} calls the event "
                f"{method.function.__name__}, which a replay would apply twice. Call both from your "
                "function, or move the shared code to a method without @event."
            )
        tracker = get_tracker()
        if tracker is None or not tracker.is_tracking(self):
            raise _read_only_error(type(self).__name__, method.function.__name__)
        kind, arguments, stored = self._encode_event(method, args, kwargs)
        tracker.on_event(self, name, arguments)
        returned = self._apply(kind, arguments)
        self._pending_events.append(stored)
        return returned

    def _encode_event(
        self, method: EventMethod, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> tuple[_EventType, msgspec.Struct, bytes]:
        """Return an event's type, its arguments as a replay decodes them, and its JSON."""
        kind = self._types.get(method.name) or self._type_of(method.name)
        try:
            given = kind.arguments(*args, **kwargs)
            data = encode(given)
            arguments = kind.decode_new(data)
        except (TypeError, ValueError) as e:
            raise TypeError(
                "Invalid arguments for the event "
                f"{type(self).__name__}.{method.function.__name__}: {e}"
            ) from None
        _check_survival(self, kind, given, arguments)
        return kind, arguments, b"%b%b}" % (kind.opening, data)

    def _apply(self, kind: _EventType, arguments: msgspec.Struct) -> Any:
        object.__setattr__(self, "_applying", kind.method)
        try:
            return kind.method.function(self, *msgspec.structs.astuple(arguments))
        finally:
            object.__setattr__(self, "_applying", None)


def register_with_fastapi(kind: type[Aggregate]) -> None:
    """Make FastAPI encode a class with ``as_dict``. It would otherwise send the private attributes."""
    encoders = sys.modules.get("fastapi.encoders")
    by_type = getattr(encoders, "ENCODERS_BY_TYPE", None)  # None while FastAPI is being imported
    if encoders is not None and by_type is not None and kind not in by_type:
        by_type[kind] = lambda state: encoders.jsonable_encoder(state.as_dict())


def _check_not_event(cls: type, name: str) -> None:
    if isinstance(getattr(cls, name, None), ClassEvent):
        raise ConfigurationError(
            f"{cls.__name__}.{name} is both an event and an attribute, so reading it would return the "
            f"method, which is always true. Rename the attribute, for example to is_{name}."
        )


def _is_class_variable(cls: type, name: str) -> bool:
    annotations = [annotations_of(base).get(name) for base in cls.__mro__]
    return any(str(one).partition("[")[0].endswith("ClassVar") for one in annotations)


def _needs_copy(cls: type, name: str, value: Any) -> bool:
    try:
        return type(value) is not object and copy.deepcopy(value) is not value
    except Exception as e:
        raise ConfigurationError(
            f"{cls.__name__}.{name} cannot be copied, so all aggregates would share it. If it is not "
            f"part of the state, write `{name}: ClassVar = ...`."
        ) from e


def _read_only_error(kind: str, method: str) -> ConfigurationError:
    return ConfigurationError(
        f"{kind}.{method} was called on a read-only aggregate, so the event would be lost. In a "
        f"@landed.once function, take the {kind} as a parameter, load it with landed.aggregates.get, "
        f"or create it with {kind}(id). A function without an aggregate parameter needs "
        "@landed.once(aggregates=True). In a unit test, use `with landed.testing.record_events():`."
    )


def _check_survival(
    aggregate: Aggregate, kind: _EventType, given: msgspec.Struct, decoded: msgspec.Struct
) -> None:
    before, after = msgspec.structs.astuple(given), msgspec.structs.astuple(decoded)
    if kind.is_plain and before == after:
        return
    for name, one, other in zip(given.__struct_fields__, before, after, strict=True):
        if not is_equivalent(one, other):
            raise ConfigurationError(
                f"The argument {name} of {type(aggregate).__name__}.{kind.method.function.__name__} "
                f"changes when it is stored as JSON and read back as its annotation. It is a "
                f"{type(one).__name__}. Annotate the exact types of the value and its members, "
                "instead of Any or a base class, and keep all of its data in fields."
            )


def _initialize(state: Aggregate, id: str) -> None:
    vars(state).update(id=id, version=0, _pending_events=[], _applying=None)
    vars(state).update(copy_attributes(state._mutable))


def build_empty(kind: type[A], id: str) -> A:
    """Return the state of an aggregate that has no events, without tracking it."""
    state = object.__new__(kind)
    _initialize(state, id)
    return state


ID_CHARS_MAX: Final = 255
"""Clients choose ids. They are cached, and handlers and projections store them in indexed text columns."""
_UNSTORABLE: Final = re.compile("[\0\ud800-\udfff]")


def parse_id(kind: type[Aggregate], value: object) -> str:
    """Return the id for a str, an int, a UUID or an aggregate of the class. A UUID is in lower case.

    Raises:
        ConfigurationError: The value has another type.
        Rejected: ``invalid_id`` (422) if the string is blank, too long or cannot be stored.
    """
    if type(value) is not str:
        if type(value) is kind:
            return value.id
        plain = value.value if isinstance(value, Enum) else value
        if isinstance(plain, bool) or not isinstance(plain, str | int | UUID):
            raise ConfigurationError(
                f"The id of a {kind.__name__} must be a str, an int or a UUID, not "
                f"{type(value).__name__}. Pass or return the id. If the aggregate is optional, "
                f"annotate the parameter with `{kind.__name__} | None`."
            )
        value = str(plain)
    if len(value) > ID_CHARS_MAX or not value.strip() or _UNSTORABLE.search(value):
        detail = f"The id of the {kind._name} is blank, invalid or longer than {ID_CHARS_MAX} characters."
        raise Rejected("invalid_id", detail, status=422)
    return value.lower() if len(value) == 36 and dashed_uuid(value) else value


def check_presence(aggregate: Aggregate, presence: Presence | None) -> None:
    """Raise ``Rejected`` if an aggregate exists and must not, or the reverse."""
    exists = bool(aggregate.version or aggregate._pending_events)
    if presence is Presence.EXISTING and not exists:
        detail = f"The {aggregate._name} does not exist."
        raise Rejected("not_found", detail, status=404, id=aggregate.id)
    if presence is Presence.NEW and exists:
        raise Rejected("already_exists", f"The {aggregate._name} already exists.", id=aggregate.id)


def find_direct_uuid(id: str, tenant: str | None) -> UUID | None:
    """Return the UUID that is both an aggregate's id and part of its key. None if the key is a hash.

    Hashes end in ``HASH_MARK``, and a UUID that does so is hashed too. No caller can therefore
    reach an aggregate under a second id, by sending the hash of the first.
    """
    found = dashed_uuid(id) if tenant is None else None
    return None if found is None or found.bytes.endswith(HASH_MARK) else found


def find_event_method(attribute: object) -> EventMethod | None:
    """Return the stored name, function and ``upcast`` option of a method decorated with ``@event``.

    Return None for any other object.
    """
    if callable(attribute):  # possibly below another decorator
        attribute = inspect.unwrap(attribute, stop=lambda one: isinstance(one, ClassEvent))
    return attribute.method if isinstance(attribute, ClassEvent) else None


def add_metadata(
    stored: bytes,
    id: str,
    tenant: str | None = None,
    caller: str | None = None,
    correlation_id: str | None = None,
    *,
    order: int | None = None,
) -> bytes:
    """Return an event's JSON with the members that ``split_event`` reads."""
    values = (None if find_direct_uuid(id, tenant) else id, tenant, caller, correlation_id, order)
    members = {n: value for n, value in zip(_METADATA, values, strict=True) if value is not None}
    return b"%b,%b" % (stored[:-1], encode(members)[1:]) if members else stored


def split_event(stored: bytes) -> StoredEvent:
    """Return the name, the undecoded arguments and the metadata of a stored event.

    Raises:
        ValueError: The event was not written through an aggregate class.
    """
    members = _STORED.decode(stored)
    members.pop(_COPY, None)
    metadata = [_MEMBER(members.pop(name)) if name in members else None for name in _METADATA]
    ((name, data),) = members.items()
    return StoredEvent(name, data, *metadata)


def encode_arguments(arguments: msgspec.Struct) -> bytes:
    """Encode an event's arguments as JSON, for the application to read."""
    return without_markers(encode(arguments))


def decode_arguments(cls: type[Aggregate], name: str, data: bytes) -> msgspec.Struct:
    """Decode an event's stored JSON arguments into the types that its method expects.

    If the event has an ``upcast`` function, which converts arguments stored in an older format, it
    runs first. Validators do not run.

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
            data = encode(kind.method.upcast(msgspec.json.decode(data)))
        arguments = kind.decode(data)
    except ValueError as e:
        raise UndecodableEventError(
            f"The event {cls.__name__}.{name} does not fit its method: {e}. Give a new argument a "
            "default, or convert renamed and removed arguments with @event(upcast=...). If a newer "
            "release wrote the event, deploy that release.",
            type_major=1,
        ) from None
    return arguments


def fold(state: Aggregate, stored: bytes) -> None:
    """Update an aggregate in place by decoding one stored event and running its ``@event`` method.

    Raises:
        UndecodableEventError: The class has no such event, or the arguments do not fit its method.
    """
    try:
        for name, data in _STORED.decode(stored).items():
            if name == _COPY:  # it follows the event
                vars(state).update(copy_attributes(attributes_of(state)))
            elif name not in _METADATA:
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


def replay(state: Aggregate, batches: Iterable[Batch]) -> None:
    """Update an aggregate in place with stored writes, independently of the reader's context.

    Raises:
        UndecodableEventError: An event cannot be decoded, or its method raises.
    """
    context = Context()
    for batch in batches:
        for stored in batch.events:
            try:
                context.run(fold, state, stored.value)
            except UndecodableEventError:
                raise
            except (
                Exception
            ) as e:  # a Rejected would look like a decision about the current request
                raise UndecodableEventError(
                    f"{type(state).__name__} {state.id!r} cannot be loaded, because its stored event "
                    f"{split_event(stored.value).name} of version {batch.version} raises "
                    f"{type(e).__name__}. Make the method accept it, and check rules in the command.",
                    version=batch.version,
                    type_major=1,
                ) from e
        at_version(state, batch.version)


def replay_decision(before: A, decided: A) -> A:
    """Check that a request handler changed an aggregate only through its ``@event`` methods.

    ``before`` is the aggregate before the handler ran, and ``decided`` is the copy that the handler
    changed. Applying the new events to a copy of ``before`` must give the same state as
    ``decided``. If both hold the same object, the last new event is marked with ``_COPY``.

    Returns:
        The aggregate with the new events applied. It shares no mutable object with ``decided``.

    Raises:
        ConfigurationError: The two states differ.
    """
    replayed = before
    if decided._pending_events:
        replayed, context = copy_of(before), Context()  # a later replay has no request either
        for stored in decided._pending_events:
            context.run(fold, replayed, stored)
    shared: list[Any] = []
    if name := find_difference(attributes_of(decided), attributes_of(replayed), shared):
        raise ConfigurationError(
            f"{type(decided).__name__}.{name} differs from the result of replaying the "
            "events, so nothing was written. Change it only in methods decorated with "
            "@event. Other possible causes: reading a missing key of a defaultdict outside "
            "an event, using the clock, random values or a context variable in an event "
            "(pass them as arguments), catching an exception raised by an event, or an upcast= function "
            "that changes arguments already in the current format."
        )
    if shared and (events := decided._pending_events):
        events[-1] = b'%b,"%b":1}' % (events[-1][:-1], _COPY.encode())
        return copy_of(replayed)
    return replayed


def validate_arguments(kind: type[Aggregate], name: str, data: bytes) -> bytes:
    """Validate the arguments of an event that a client sent, and return the JSON to store.

    Validators run here, and never again, so the result holds the values that they produced.

    Raises:
        Rejected: The class has no such event, or the event takes other arguments.
    """
    if name not in kind._methods:
        raise Rejected("unknown_event", f"{kind.__name__} has no event {name!r}")
    event = kind._type_of(name)
    try:
        current = data
        if event.method.upcast is not None:
            current = encode(event.method.upcast(msgspec.json.decode(data)))
        validated = msgspec.json.decode(current, type=event.arguments, dec_hook=from_plain)
        return data if event.is_plain else encode(validated)
    except ValueError as e:
        raise Rejected("invalid_event", f"{kind.__name__}.{name}: {e}") from None


def attributes_of(state: Aggregate) -> dict[str, Any]:
    """Return a dict of an aggregate's attributes, including its id, version and private ones.

    The values are not copied.
    """
    attributes = vars(state).copy()
    del attributes["_pending_events"], attributes["_applying"]
    return attributes


def copy_of(state: A) -> A:
    """Return a deep copy of an aggregate, without its pending events. It is read-only until tracked."""
    copied = object.__new__(type(state))
    vars(copied).update(copy_attributes(attributes_of(state)), _pending_events=[], _applying=None)
    return copied


def from_dict(kind: type[A], values: dict[str, Any]) -> A:
    """Build a read-only aggregate from JSON values, converted to the attributes' types if possible."""
    state = build_empty(kind, values["id"])
    for name, value in values.items():
        initial = getattr(state, name, None)
        if name not in kind._loaders:
            kind._loaders[name] = _build_attribute_loader(kind, name, initial)
        restored = value
        with suppress(ValueError):
            restored = kind._loaders[name](value)
        if isinstance(initial, dict) and type(restored) is dict:  # keep a defaultdict or a Counter
            items, restored = restored, copy.copy(initial)
            restored.clear()
            restored.update(items)
        vars(state)[name] = restored
    return state


def _build_attribute_loader(kind: type[Aggregate], name: str, initial: Any) -> Load:
    with suppress(NameError, TypeError):
        hint = typing.get_type_hints(kind).get(name)
        if hint is None and not isinstance(initial, int | float | str | dict | None):
            hint = type(initial)
        if isinstance(initial, dict) and len(arguments := typing.get_args(hint)) == 2:
            hint = hint if typing.get_origin(hint) is UnionType else GenericAlias(dict, arguments)
        return build_loader(hint or Any)
    return build_loader(Any)


def get_pending_events(state: Aggregate) -> list[bytes]:
    """Return the encoded events that an aggregate has recorded since it was loaded from the log."""
    return state._pending_events


def at_version(state: A, version: int) -> A:
    """Set an aggregate's ``version`` attribute, and return the aggregate.

    The version is the number of writes that have changed the aggregate.
    """
    object.__setattr__(state, "version", version)
    return state


def _event_type(cls: type[Aggregate], declared: EventMethod) -> _EventType:
    name, method, _ = declared
    _, *parameters = inspect.signature(method).parameters.values()
    where = f"{cls.__name__}.{method.__name__}"
    check_no_clock(where, method)
    check_no_set_pop(where, method, cls._mutable)
    try:
        hints = typing.get_type_hints(method, include_extras=True)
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
        loaders = [
            (p, build_loader(hints[p.name])) for p in parameters if not is_plain(hints[p.name])
        ]
    except (TypeError, NameError) as e:
        raise ConfigurationError(f"{where}: its arguments cannot be stored as JSON: {e}") from None

    def define(types: dict[str, Any]) -> type[msgspec.Struct]:
        fields: list[Any] = [
            (p.name, types[p.name], *(() if p.default is p.empty else (p.default,)))
            for p in parameters
        ]
        try:
            return msgspec.defstruct(name, fields, forbid_unknown_fields=True)
        except TypeError as e:
            raise ConfigurationError(f"{where}: a default is not supported: {e}") from None

    def build_decoder(types: dict[str, Any]) -> Callable[[bytes], msgspec.Struct]:
        decode = msgspec.json.Decoder(define(types | {p.name: Any for p, _ in loaders})).decode

        def decode_and_load(data: bytes) -> msgspec.Struct:
            arguments = decode(data)
            for parameter, load in loaders:
                if (value := getattr(arguments, parameter.name)) is not parameter.default:
                    setattr(arguments, parameter.name, load_at(f".{parameter.name}", load, value))
                elif value is not None:  # all aggregates would otherwise share the default
                    setattr(arguments, parameter.name, copy.deepcopy(value))
            return arguments

        return decode_and_load if loaders else decode

    decoders = build_decoder(hints), build_decoder(typing.get_type_hints(method))
    return _EventType(b"{%b:" % encode(name), declared, define(hints), *decoders, not loaders)
