"""Settings that are read from environment variables."""

from __future__ import annotations

import os
from typing import Final

from landed.shared.errors import ConfigurationError

_TRUE: Final = ("1", "true", "yes", "on")
_FALSE: Final = ("", "0", "false", "no", "off")


def environment_flag(name: str) -> bool:
    """Return the value of a boolean environment variable. An unset or empty one is false.

    Raises:
        ConfigurationError: The value is not a boolean.
    """
    value = os.environ.get(name, "")
    word = value.strip().lower()
    if word not in (*_TRUE, *_FALSE):
        raise ConfigurationError(f"{name} must be true or false, not {value!r}.")
    return word in _TRUE
