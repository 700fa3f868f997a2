"""The types of an event's fields, as far as they decide what its stored JSON means."""

from __future__ import annotations

import typing
from collections import abc
from collections.abc import Iterator
from enum import Enum
from types import NoneType
from typing import Any

from landed.aggregates.values import Value, members_of


def describe_fields(kind: type[Value]) -> dict[str, str]:
    """Return the type of each field at any depth, such as ``{"lines": "tuple", "lines[].cents": "int"}``.

    A change that keeps the meaning of every stored value keeps its description. So it has no class name
    and no ``None``, and an ``Enum`` is a ``str``.
    """
    return {path.removeprefix("."): name for path, name in _describe_value("", kind, ())}


def _describe_value(path: str, kind: Any, outer: tuple[Any, ...]) -> Iterator[tuple[str, str]]:
    if kind not in outer:  # a value may contain its own class
        for field in kind.__landed_fields__:
            yield from _describe(f"{path}.{field}", kind.__landed_hints__[field], (*outer, kind))


def _describe(path: str, annotation: Any, outer: tuple[Any, ...]) -> Iterator[tuple[str, str]]:
    hints = [hint for hint in members_of(annotation) if hint is not NoneType]
    if len(hints) != 1:
        for kind in hints:
            yield from _describe_value(
                f"{path}<{kind.__landed_name__ or kind.__name__}>", kind, outer
            )
        return
    (hint,) = hints
    origin = typing.get_origin(hint)
    arguments = typing.get_args(hint)
    if origin is typing.Literal:
        names = {type(option).__name__ for option in arguments if option is not None}
        if len(names) == 1:
            yield path, names.pop()
    elif origin is abc.Mapping:
        yield path, "Mapping"
        yield from _describe(f"{path}.keys()", arguments[0], outer)
        yield from _describe(f"{path}[]", arguments[1], outer)
    elif origin is tuple and arguments[1:] != (...,):
        yield path, "tuple"
        for index, argument in enumerate(arguments):
            yield from _describe(f"{path}[{index}]", argument, outer)
    elif origin is not None:
        yield path, "frozenset" if origin in (frozenset, abc.Set) else "tuple"
        yield from _describe(f"{path}[]", arguments[0], outer)
    elif issubclass(hint, Value):
        yield path, "Value"
        yield from _describe_value(path, hint, outer)
    else:
        yield path, "str" if issubclass(hint, Enum) else hint.__name__
