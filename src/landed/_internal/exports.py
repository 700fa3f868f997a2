"""Lazy exports of a package."""

from collections.abc import Callable, Iterable, Mapping
from importlib import import_module
from typing import Any


def import_on_use(package: str, names: Mapping[str, Iterable[str]]) -> Callable[[str], Any]:
    """Return a package's ``__getattr__``, which imports a module when one of its ``names`` is used."""
    modules = {name: module for module, exported in names.items() for name in exported}

    def get_attribute(name: str) -> Any:
        if name not in modules:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        return getattr(import_module(modules[name]), name)

    return get_attribute
