"""The class of a stored ``Rejected``, so that ``except SoldOut`` also catches its replay."""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

import msgspec

from landed.base.errors import Rejected

_LOG: Final = logging.getLogger("landed")
_FIELDS: Final = frozenset({"code", "detail", "status", "retryable", "extensions"})


def subclass_name(error: Rejected | None) -> str | None:
    """Return the name to store for a subclass of ``Rejected``, such as ``shop.errors:SoldOut``."""
    if error is None or type(error) is Rejected:
        return None
    return f"{type(error).__module__}:{type(error).__qualname__}"


def own_attributes(error: Rejected) -> dict[str, Any]:
    """Return the attributes that a subclass has added, as JSON data. A value that JSON cannot hold is lost."""
    attributes = {}
    for name in vars(error).keys() - _FIELDS:
        with suppress(TypeError, ValueError, RecursionError):
            attributes[name] = json.loads(json.dumps(msgspec.to_builtins(getattr(error, name))))
    return attributes


def as_subclass(plain: Rejected, name: str | None, attributes: Mapping[str, Any]) -> Rejected:
    """Return a rejection as the subclass with a stored name. If that is gone, log it and return ``plain``."""
    if name is None:
        return plain
    if (subclass := _find_subclass(name)) is None:
        _LOG.warning(
            "A stored %s is replayed as a plain Rejected, because this process has no such class. "
            "Import it under that name, or catch Rejected.",
            name,
        )
        return plain
    error = subclass.__new__(subclass, *plain.args)  # its constructor may take other arguments
    vars(error).update({**attributes, **vars(plain)})
    return error


def _find_subclass(name: str) -> type[Rejected] | None:
    module, _, qualified_name = name.partition(":")
    classes = [Rejected]
    moved = set()
    for candidate in classes:  # grows while it is iterated
        classes += reversed(candidate.__subclasses__())
        if candidate.__qualname__ == qualified_name:
            if candidate.__module__ == module:
                return candidate
            moved.add(candidate)
    return moved.pop() if len(moved) == 1 else None
