"""What a function of the program takes: read when it is declared, so that a mistake stops the start.

Its arguments are kept as JSON from the moment it is asked for until it is called, perhaps by another
release, and come back as the types that its annotations name.
"""

from __future__ import annotations

import dis
import inspect
import json
import types
import typing
from collections.abc import Callable, Mapping, MutableMapping, Sequence
from dataclasses import dataclass
from datetime import date, timedelta
from decimal import Decimal
from enum import Enum
from string import Formatter
from typing import Any
from uuid import UUID

from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, scoped_session

from landed.effects.declaring.codec import Codec, Encoded, describe
from landed.effects.declaring.limits import Limits
from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import Json

RESERVED = {"after": "how long it waits first", "wait": "how long its answer is waited for"}
"""The keywords that ``later`` and ``now`` take for themselves."""
_SESSIONS = (Session, AsyncSession, scoped_session, async_scoped_session)
_UNSET = "$unset"
"""The member of a stored document that lists the unset fields of its Pydantic models."""


@dataclass(frozen=True)
class Taken:
    """A function and its parameters: the session apart, which we open."""

    function: Callable[..., Any]
    name: str
    is_async: bool
    session: str | None
    parameters: tuple[inspect.Parameter, ...]
    """All others, with resolved annotations."""
    limits: Limits
    session_class: type | None = None
    """The class that the session parameter is annotated with."""

    def call(self, session: object, *first: Any, **given: Any) -> Any:
        """Call it; ``first`` are its first parameters besides the session."""
        names = (parameter.name for parameter in self.parameters)
        arguments = {**dict(zip(names, first, strict=False)), **given}
        if self.session is not None:
            arguments[self.session] = session
        return self.function(**arguments)


def taken(
    function: Callable[..., Any],
    *,
    name: str | None = None,
    limits: Mapping[str, object] | None = None,
) -> Taken:
    """Inspect a function's signature, and validate the ``**limits`` of its decorator."""
    hints = typing.get_type_hints(function)
    parameters = [
        p.replace(annotation=hints.get(p.name, Any))
        for p in inspect.signature(function).parameters.values()
    ]
    sessions = [p for p in parameters if session_class(p.annotation)]
    inner = inspect.unwrap(function)
    if inspect.isgeneratorfunction(inner) or inspect.isasyncgenfunction(inner):
        raise ConfigurationError(
            f"{function.__name__} is a generator, so its body would never run. Remove `yield`"
        )
    # A decorator's synchronous wrapper may return the coroutine of an `async def`.
    is_async = inspect.iscoroutinefunction(function) or (
        inspect.iscoroutinefunction(inner)
        and any(issubclass(session_class(p.annotation) or Session, AsyncSession) for p in sessions)
    )
    for session in sessions:
        if issubclass(session_class(session.annotation) or Session, AsyncSession) != is_async:
            raise ConfigurationError(
                f"{function.__name__} is {'an `async def`' if is_async else 'a plain `def`'}, so its "
                f"session is `{session.name}: {'AsyncSession' if is_async else 'Session'}`"
            )
    return Taken(
        function=function,
        name=name or function.__name__,
        is_async=is_async,
        session=sessions[0].name if sessions else None,
        session_class=session_class(sessions[0].annotation) if sessions else None,
        parameters=tuple(p for p in parameters if p not in sessions),
        limits=Limits.parse(name or function.__name__, limits or {}),
    )


def uses_parameter(function: Callable[..., Any], name: str) -> bool:
    """Return whether a function's body reads a parameter, or ``True`` if its code is unavailable."""
    code = getattr(inspect.unwrap(function), "__code__", None)
    if code is None or name in code.co_cellvars:
        return True
    loads = [one.argval for one in dis.get_instructions(code) if "LOAD_FAST" in one.opname]
    return any(name in (names if isinstance(names, tuple) else (names,)) for names in loads)


class Arguments:
    """The arguments that a function is asked for with, and the key among them.

    Args:
        name: of the function, for messages.
        parameters: what it is asked for with.
        key: how the key is made of them, as ``{order}/{part}``; None: it is the first one.

    Raises:
        ConfigurationError: they cannot be kept as they are declared.
    """

    def __init__(
        self, name: str, parameters: Sequence[inspect.Parameter], key: str | None = None
    ) -> None:
        self._name = name
        self._types = {parameter.name: Codec(parameter.annotation) for parameter in parameters}
        variable = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)
        if not parameters or any(p.kind in variable for p in parameters):
            raise ConfigurationError(
                f"{name} must name what it is about, and everything it needs: `{name}(…, order: int)`; "
                "the first is its key"
            )
        for reserved in self._types.keys() & RESERVED:
            raise ConfigurationError(
                f"{name}: `{reserved}` says {RESERVED[reserved]}; give the parameter another name"
            )
        self.about = parameters[0].name
        """What its key is about, for people: ``order`` in ``order/77``."""
        self._key = f"{{{parameters[0].name}}}" if key is None else key
        self._signature = inspect.Signature(parameters)
        self._in_key = self.parse_template("key", self._key)
        self._always_stored = list(self._in_key)

    def parse_template(self, option: str, template: object) -> list[str]:
        """Return the parameters that a template such as ``"{order}/{part}"`` names.

        Raises:
            ConfigurationError: It is not a template over the function's parameters.
        """
        names = ", ".join(self._types)
        if not isinstance(template, str) or not template or template in self._types:
            example = template if isinstance(template, str) and template else self.about
            raise ConfigurationError(
                f'{self._name}: {option}={template!r} is not a template. Write {option}="{{{example}}}"'
            )
        try:
            template.format(**dict.fromkeys(self._types, ""))
        except (KeyError, IndexError, AttributeError, ValueError):
            raise ConfigurationError(
                f'{self._name}: {option}="{template}" names what is no parameter of it; there are {names}'
            ) from None
        return [name for _, name, _, _ in Formatter().parse(template) if name]

    def template(self, option: str, template: str) -> Callable[[Mapping[str, Json]], str]:
        """Return a function that fills in a template from a document that ``kept`` has returned."""
        names = self.parse_template(option, template)
        self._always_stored += names

        def fill(document: Mapping[str, Json]) -> str:
            values = self.typed({name: document[name] for name in names})
            return template.format(**{name: _in_key(value) for name, value in values.items()})

        return fill

    def kept(self, args: Sequence[Any], given: Mapping[str, Any]) -> tuple[str, dict[str, Json]]:
        """Return the key, and the arguments as a JSON document.

        Raises:
            TypeError: The function does not accept the arguments, or one would not arrive unchanged.
        """
        try:
            bound = self._signature.bind(*args, **given).arguments
        except TypeError as e:
            asked = f"{self._name}({', '.join(self._types)})"
            raise TypeError(f"{asked}: {e}; `later` takes the session before these") from None
        for name in self._always_stored:  # another release may change its default
            bound.setdefault(name, self._signature.parameters[name].default)
        document: dict[str, Json] = {}
        unset: dict[str, Json] = {}
        for name, value in bound.items():
            try:
                document[name], unset[name] = self._types[name].encode(value)
            except TypeError as e:
                raise TypeError(f"{self._name}({name}=…): {e}") from None
        if any(unset.values()):
            document[_UNSET] = {name: fields for name, fields in unset.items() if fields}
        named = {name: _in_key(value) for name, value in bound.items()}
        return self._key.format(**named), document

    def in_key(self, document: Mapping[str, Json]) -> dict[str, str]:
        """The arguments that the key is made of: together no other key has them."""
        return {name: str(document[name]) for name in self._in_key}

    def typed(self, document: Mapping[str, Json]) -> dict[str, Any]:
        """Return the stored arguments as their annotated types.

        Raises:
            TypeError: An argument does not match its annotation, which another release may have changed.
        """
        found = {}
        unset: Any = document.get(_UNSET, {})
        for name, value in document.items():
            if name == _UNSET:
                continue
            try:
                codec = self._types.get(name) or Codec(Any)
                found[name] = codec.decode(Encoded(value, unset.get(name)))
            except Exception as e:  # noqa: BLE001  # the application's validators may raise anything
                raise TypeError(f"{self._name}({name}=…): {describe(e)}") from None
        return found

    def mismatch(self, stored: bytes) -> str | None:
        """Return why this release cannot call the function with stored arguments, or ``None`` if it can."""
        try:
            self._signature.bind(**self.typed(json.loads(stored)))
        except TypeError as e:
            return (
                f"The stored arguments do not match {self._name}({', '.join(self._types)}): {e}. Give a new "
                "parameter a default value, and keep an old one until the waiting work is done"
            )
        return None


def delay(given: MutableMapping[str, Any]) -> timedelta | None:
    """Take ``after`` out of what ``later`` was given.

    Raises:
        TypeError: it is no length of time.
    """
    after = given.pop("after", None)
    if after is None or isinstance(after, timedelta):
        return after
    raise TypeError(f"after={after!r} is no length of time: write after=timedelta(minutes=10)")


class _NoKey:
    """What would be another text in another process."""

    def __format__(self, _: str) -> str:
        raise TypeError("a key is made of texts, numbers, ids and dates")


def _in_key(value: object) -> object:
    if isinstance(value, Enum):
        return value.value
    return value if isinstance(value, str | int | UUID | date | Decimal) else _NoKey()


def session_class(annotation: Any) -> type | None:
    """Return the session class that an annotation names, through ``Annotated``, ``NewType`` and aliases."""
    if isinstance(annotation, type) and issubclass(annotation, _SESSIONS):
        return annotation
    origin = typing.get_origin(annotation)
    if origin in (typing.Union, types.UnionType):
        members = [member for member in typing.get_args(annotation) if member is not type(None)]
        return session_class(members[0]) if len(members) == 1 else None
    for inner in ("__supertype__", "__origin__", "__value__"):
        if hasattr(annotation, inner):
            return session_class(getattr(annotation, inner))
    return None
