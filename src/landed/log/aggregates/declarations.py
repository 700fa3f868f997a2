"""Checks for declarations in an aggregate class that would silently give a wrong state."""

from __future__ import annotations

import dis
import inspect
import time
from collections.abc import Callable, Iterator, Mapping
from datetime import date, datetime
from itertools import pairwise
from types import CodeType, ModuleType
from typing import Any, Final

from landed._internal.errors import ConfigurationError

_FIELDS: Final = ("dataclasses.Field", "pydantic.fields.", "attr._make._CountingAttr")
_CLOCKS: Final = [
    date.today,
    time.time,  # noqa: TID251  # it is not called
    *(getattr(datetime, name) for name in ("now", "today", "utcnow")),
]


def check_initial_values(cls: type, initial: Mapping[str, Any]) -> None:
    """Raise ``ConfigurationError`` if an initial value is another library's description of a field."""
    for name, value in initial.items():
        if f"{type(value).__module__}.{type(value).__name__}".startswith(_FIELDS):
            raise ConfigurationError(
                f"{cls.__name__}.{name} is declared with a field function. Assign the initial value "
                f"itself, as in `{name}: list[str] = []`. Each aggregate gets its own copy."
            )


def check_constructor(cls: type[Any]) -> None:
    """Raise ``ConfigurationError`` if ``__init__`` sets attributes, which a load would not repeat."""
    code = getattr(cls.__init__, "__code__", None)
    if code is not None and any(one.opname == "STORE_ATTR" for one in dis.get_instructions(code)):
        raise constructor_error(cls.__name__)


def constructor_error(kind: str) -> ConfigurationError:
    """Build the error for an ``__init__`` that sets the state."""
    return ConfigurationError(
        f"{kind}.__init__ does not run when an aggregate is loaded. Remove it, or @dataclass. Declare "
        "the initial values as class attributes, and set the others in an event such as `opened`."
    )


def check_no_clock(where: str, method: Callable[..., None]) -> None:
    """Raise ``ConfigurationError`` if an event method names a clock.

    The replay before a write misses a clock whose value has not changed yet, such as today's date.
    """
    function = inspect.unwrap(method)
    for value in _find_globals(function.__code__, function.__globals__):
        if inspect.isbuiltin(value) and value in _CLOCKS:
            raise ConfigurationError(
                f"The event {where} calls {value.__name__}(), so every replay would give another "
                "state. Read the clock in the command, and pass the value as an argument."
            )


def check_no_set_pop(where: str, method: Callable[..., None], initial: Mapping[str, Any]) -> None:
    """Raise ``ConfigurationError`` if an event method takes an arbitrary element of a set.

    The replay before a write misses that, because the order changes only with the process.
    """
    for one, following in pairwise(dis.get_instructions(inspect.unwrap(method))):
        is_set = one.opname == "LOAD_ATTR" and isinstance(initial.get(one.argval), set)
        if (
            is_set
            and following.opname in ("LOAD_ATTR", "LOAD_METHOD")
            and following.argval == "pop"
        ):
            raise ConfigurationError(
                f"The event {where} calls {one.argval}.pop(), which takes another element of the set "
                "after a restart. Choose the element in the command, and pass it as an argument."
            )


def _find_globals(code: CodeType, namespace: Mapping[str, Any]) -> Iterator[Any]:
    """Yield the global values that code names, including the members of modules and classes."""
    value = None
    for one in dis.get_instructions(code):
        if one.opname in ("LOAD_ATTR", "LOAD_METHOD") and isinstance(value, ModuleType | type):
            value = getattr(value, one.argval, None)
        else:
            value = namespace.get(one.argval) if one.opname == "LOAD_GLOBAL" else None
        yield value
