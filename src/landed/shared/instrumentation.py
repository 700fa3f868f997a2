"""What production code notes about itself: the only instrument.

Logs, metrics, the simulator's history and coverage marks in tests all read the same facts.
The rules notes nothing: it returns.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

EventCallback = Callable[[str, Mapping[str, object]], None]
"""Take a fact. Handed in like the clock; must not raise and must not block."""


def ignore_event(_name: str, _fields: Mapping[str, object]) -> None:
    """Note nothing. The default where nobody listens."""
