"""Where a route raised, which tells an operator how far its request got."""

from __future__ import annotations

import linecache
import traceback
from pathlib import Path
from typing import Final, NamedTuple

from landed.db.types import storable
from landed.worker.failures import is_application

_LOCATION_CHARS: Final = 1_000


class RouteError(NamedTuple):
    """An exception without its message, which may quote the request."""

    type: str
    location: str | None
    """The application's calls, outermost first. One helper may be called before a payment and after it."""
    source: str
    """The text of those lines. It groups requests, because another release changes the lines' numbers."""


def describe_error(error: BaseException, function: str) -> RouteError:
    """Return the type and the location of an exception. ``function`` is the route's dotted name."""
    # An application that is installed like a library is recognized by its route's package.
    package = function.partition(".")[0]
    source_at: dict[str, str] = {}
    for frame, number in traceback.walk_tb(error.__traceback__):
        module = str(frame.f_globals.get("__name__"))
        if is_application(frame) or module.partition(".")[0] == package:
            code = frame.f_code
            place = f"{code.co_name}, in {Path(code.co_filename).name} line {number}"
            line = linecache.getline(code.co_filename, number).strip()
            # The offset separates equal lines in one function, such as two commits.
            source_at[place] = f"{code.co_name} {number - code.co_firstlineno} {line}"
    location = storable(" > ".join(source_at)[:_LOCATION_CHARS])
    return RouteError(type(error).__name__, location or None, "\n".join(source_at.values()))
