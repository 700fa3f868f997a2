"""Import of the user's application by its path, ``module:attribute``."""

from __future__ import annotations

import importlib
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from landed.shared.errors import ConfigurationError

if TYPE_CHECKING:
    from landed.app import Landed

_FRAMEWORKS: Final = ("fastapi", "starlette", "flask")

AppArgument = Annotated[
    str,
    typer.Argument(
        metavar="MODULE:APP", envvar="LANDED_APP", help="Your Landed object, such as shop:landed."
    ),
]


def load_app(target: str) -> Landed:
    """Import an application. Opens no connection and needs no secret.

    Args:
        target: ``package.module:attribute`` of a ``Landed``, of a function that returns one, or of a web
            application in the same module as one. The current directory is searched first.

    Raises:
        ConfigurationError: The target does not exist or is something else.
    """
    from landed.app import Landed

    module_name, colon, name = target.partition(":")
    if not colon or not module_name or not name:
        raise ConfigurationError(
            f"Name the application as module:attribute, such as shop:landed, not {target!r}."
        )
    here = str(Path.cwd())
    if here not in sys.path:
        sys.path.insert(0, here)
    try:
        module = importlib.import_module(module_name)
    except ModuleNotFoundError as e:
        if e.name is None or not (module_name + ".").startswith(e.name + "."):
            raise ConfigurationError(
                f"{module_name} imports {e.name}, which is not installed."
            ) from e
        raise ConfigurationError(
            f"There is no module {module_name} in {here} or in the installed packages."
        ) from None
    found = getattr(module, name, None)
    if found is None:
        raise ConfigurationError(f"{module_name} has no attribute {name}.")
    if any(base.__module__.partition(".")[0] in _FRAMEWORKS for base in type(found).__mro__):
        beside = {id(one): one for one in vars(module).values() if isinstance(one, Landed)}
        if len(beside) != 1:
            raise ConfigurationError(
                f"{module_name} has {len(beside)} Landed objects. Name yours: {module_name}:landed."
            )
        (found,) = beside.values()
    elif callable(found):
        found = found()
    if not isinstance(found, Landed):
        raise ConfigurationError(f"{target} is a {type(found).__name__}, not a Landed application.")
    return found
