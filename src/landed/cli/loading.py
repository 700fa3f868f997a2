"""Finding a user's ledger by its import path: ``module:name``."""

from __future__ import annotations

import importlib
import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from landed.shared.errors import ConfigurationError

if TYPE_CHECKING:
    from types import ModuleType

    from landed.app import Landed
    from landed.webhooks import Ledger


def load_ledger(
    target: str,
    database: str | None = None,
    *,
    is_working: bool = False,
    is_migrating: bool = True,
    calls_apis: bool = True,
) -> Ledger:
    """Import a ledger, or call the function that makes it.

    Args:
        target: ``package.module:name``, of a ledger, of ``Landed``, or of an app beside one; the current
            folder is looked into first.
        database: in place of the one that was declared.
        is_working: it will call the program's functions, so their secrets and names are checked.
        is_migrating: make missing tables before that.
        calls_apis: ``False`` for a process that only receives, and needs no API keys.

    Raises:
        ConfigurationError: there is none; the message says what was found instead.
    """
    from landed.webhooks import Ledger

    module_name, colon, name = target.partition(":")
    if not colon or not module_name or not name:
        raise ConfigurationError(
            f"a ledger is named module:name, such as app:ledger, not {target!r}"
        )
    here = str(Path.cwd())
    if here not in sys.path:
        sys.path.insert(0, here)
    try:
        module = importlib.import_module(module_name)
    except ModuleNotFoundError as e:
        if e.name is None or not (module_name + ".").startswith(e.name + "."):
            raise ConfigurationError(f"{module_name} imports {e.name}, which is not there") from e
        raise ConfigurationError(
            f"there is no module {module_name} in {here} or among what is installed"
        ) from None
    found = getattr(module, name, None)
    program = _program(module, found)
    if program is not None:
        if is_working:
            program.background.load(os.environ, calls_apis=calls_apis)
        found = program.ledger
    if callable(found) and not isinstance(found, Ledger):
        found = found()
    if not isinstance(found, Ledger):
        raise ConfigurationError(
            f"{target} is {type(found).__name__}, not a Ledger"
            if found is not None
            else f"{module_name} has no {name}"
        )
    if database is not None:
        found.use_database(database)
    if program is not None and is_working:
        program.background.prepare(is_migrating=is_migrating)
    return found


def _program(module: ModuleType, found: object) -> Landed | None:
    """The ``Landed`` that was named, or the one beside an application of a web framework."""
    app = sys.modules.get("landed.app")
    if app is None:
        return None
    named = found if isinstance(found, app.Landed) else None
    if named is None and type(found).__module__.partition(".")[0] in (
        "fastapi",
        "starlette",
        "flask",
    ):
        named = next((one for one in vars(module).values() if isinstance(one, app.Landed)), None)
    return named
