"""The callback for instrumentation events.

Logs, metrics, the simulator's history and tests all consume the same events.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

EventCallback = Callable[[str, Mapping[str, object]], None]
"""Callback that receives an event's name and fields. It must not raise or block."""


def ignore_event(_name: str, _fields: Mapping[str, object]) -> None:
    """Discard the event. This is the default callback."""
