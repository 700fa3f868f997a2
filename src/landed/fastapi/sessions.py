"""Find the session of a route that has no parameter annotated as one."""

from __future__ import annotations

import inspect
from collections.abc import Iterable, Iterator
from types import MemberDescriptorType, ModuleType
from typing import Any, Final

from fastapi.dependencies.utils import get_typed_signature

from landed.effects.declaring.functions import session_class
from landed.idempotency.checks import dependency_of, kinds_of
from landed.idempotency.once import unwrap_session

_DEPTH_MAX: Final = 3
"""Reaches ``service.unit_of_work.repository.session``."""


def nested_sessions(parameters: Iterable[inspect.Parameter]) -> list[inspect.Parameter]:
    """Return one parameter for each dependency that is annotated as a session, at any depth."""
    found = (p for p in _dependencies(parameters) if session_class(p.annotation))
    return list({dependency_of(p): p for p in found}.values())


def may_hold_session(parameter: inspect.Parameter) -> bool:
    """Return whether a dependency's value could be or contain a session, unlike a string or a model."""
    return dependency_of(parameter) is not None and not all(
        hasattr(kind, "model_dump") or kind in (str, int, bool, dict, list, type(None))
        for kind in kinds_of(parameter.annotation)
    )


def session_sources(parameters: Iterable[inspect.Parameter]) -> list[inspect.Parameter]:
    """Return the dependencies that may provide the session, the most likely first."""
    own = list(filter(may_hold_session, parameters))
    ordered = [
        *(p for p in own if _yields(p) and p.annotation in (p.empty, Any)),
        *nested_sessions(parameters),
        *filter(_yields, _dependencies(own)),
        *own,
    ]
    return list({dependency_of(p): p for p in ordered}.values())


def sessions_in(values: list[Any]) -> set[Any]:
    """Return the values that are sessions or, if there are none, the sessions in their attributes."""
    if found := set(map(unwrap_session, values)) - {None}:
        return found
    for _ in range(_DEPTH_MAX):
        level = {id(inner): inner for value in values for inner in _attributes(value)}.values()
        found |= set(map(unwrap_session, level)) - {None}
        values = [value for value in level if unwrap_session(value) is None]
    return found


def _attributes(value: object) -> Iterator[object]:
    """Yield an object's stored attributes, without evaluating properties."""
    if isinstance(value, type | ModuleType):
        return
    yield from list(getattr(value, "__dict__", {}).values())
    for kind in type(value).__mro__:
        if vars(kind).get("__slots__"):
            for name, slot in vars(kind).items():
                if isinstance(slot, MemberDescriptorType):
                    try:
                        yield object.__getattribute__(value, name)
                    except AttributeError:  # the slot is empty
                        continue


def _dependencies(parameters: Iterable[inspect.Parameter]) -> Iterator[inspect.Parameter]:
    """Yield the parameters with a dependency, each after those of that dependency. Stops at a session."""
    for parameter in parameters:
        if (dependency := dependency_of(parameter)) is None:
            continue
        if not session_class(parameter.annotation):
            yield from _dependencies(get_typed_signature(dependency).parameters.values())
        yield parameter


def _yields(parameter: inspect.Parameter) -> bool:
    dependency = dependency_of(parameter)
    return inspect.isgeneratorfunction(dependency) or inspect.isasyncgenfunction(dependency)
