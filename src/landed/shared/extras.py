"""Optional dependencies and the extras that install them."""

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
    "prometheus_client": "metrics",
    "psycopg": "postgres",
    "uvloop": "speed",
    "zstandard": "celeriant",
}
"""The extra for each optional package, by import name."""


def install_hint(module: str) -> str:
    """Return installation instructions for a module, or "" if no extra provides it."""
    package = module.partition(".")[0]
    if package not in EXTRA_OF:
        return ""
    return (
        f'{package} is required but not installed. Run: pip install "landed[{EXTRA_OF[package]}]"'
    )


def import_optional(module: str) -> Any:
    """Import and return a module, or return ``None`` if it is not installed."""
    try:
        return import_module(module)
    except ModuleNotFoundError:
        return None


def missing_extra_error(error: ModuleNotFoundError) -> ImportError:
    """Return an ``ImportError`` that names the extra to install."""
    return ImportError(install_hint(error.name or "") or str(error), name=error.name)
