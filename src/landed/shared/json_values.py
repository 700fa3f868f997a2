"""What JSON has no words for, and the models of pydantic have: hooks for msgspec."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable
from typing import Any

from landed.shared.errors import ConfigurationError


def to_plain(value: Any) -> Any:
    """Write a model as what JSON has. ``enc_hook`` of msgspec.

    Raises:
        ConfigurationError: it is no model.
    """
    if hasattr(value, "model_dump"):  # pydantic, which is not needed here
        by_name = _accepts_field_names(value.model_validate.__func__)
        return value.model_dump(mode="json", by_alias=not by_name)
    raise ConfigurationError(
        f"{type(value).__name__} is no JSON: what is kept must be text, numbers, lists, dicts, dataclasses "
        "or models"
    )


def from_plain(kind: type, value: Any) -> Any:
    """Read a model back. ``dec_hook`` of msgspec.

    Raises:
        ConfigurationError: it is no model.
    """
    if hasattr(kind, "model_validate"):
        # Without by_name, an aliased field would silently fall back to its default.
        by_name = _accepts_field_names(kind.model_validate.__func__)
        return kind.model_validate(value, **({"by_name": True} if by_name else {}))
    raise ConfigurationError(f"{kind.__name__} cannot be read back from JSON")


@functools.cache
def _accepts_field_names(validate: Callable[..., Any]) -> bool:
    """Return whether a model can be read by field names, which Pydantic supports since 2.11."""
    return "by_name" in inspect.signature(validate).parameters
