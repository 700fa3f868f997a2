"""Which extra brings a package that may be missing: the one table behind every such sentence."""

from __future__ import annotations

from importlib import import_module
from typing import Any, Final

_FASTAPI: Final = "fastapi"
EXTRA_OF: Final = {
    "cronsim": _FASTAPI,
    "cryptography": _FASTAPI,
    "fastapi": _FASTAPI,
    "httpx": _FASTAPI,
    "sqlalchemy": _FASTAPI,
    "starlette": _FASTAPI,
    "uvicorn": _FASTAPI,
    "nats": "nats",
    "psycopg": "postgres",
    "uvloop": "speed",
    "zstandard": "celeriant",
}
"""Packages that a plain installation lacks, by the name they are imported under."""


def install_hint(module: str) -> str:
    """Say which extra brings a module, in one sentence; empty if none of ours does."""
    package = module.partition(".")[0]
    if package not in EXTRA_OF:
        return ""
    return (
        f'this needs {package}, which is not installed: pip install "landed[{EXTRA_OF[package]}]"'
    )


def import_optional(module: str) -> Any:
    """Import a module that a program may have for itself; None where it is missing."""
    try:
        return import_module(module)
    except ModuleNotFoundError:
        return None


def missing_extra_error(error: ModuleNotFoundError) -> ImportError:
    """The error to raise in place of one about a missing package."""
    return ImportError(install_hint(error.name or "") or str(error), name=error.name)
