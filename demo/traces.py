"""The traces that the replicas print. The demo retains them, so that they outlive a killed replica."""

from __future__ import annotations

import json
from contextlib import suppress
from typing import Any, Final

TRACE_PREFIX: Final = "trace: "
_KEYS_MAX: Final = 2_000
_STEPS_MAX: Final = 500


class Traces:
    """The steps of the latest requests, by idempotency key. demo/faults.py describes them."""

    def __init__(self) -> None:
        self._steps: dict[str, list[dict[str, Any]]] = {}

    def add_line(self, line: str) -> None:
        """Store a replica's line of output, if it is a trace."""
        if not line.startswith(TRACE_PREFIX):
            return
        with suppress(ValueError):  # a kill can cut off a line
            step = json.loads(line.removeprefix(TRACE_PREFIX))
            steps = self._steps.setdefault(step["key"], [])
            if len(steps) < _STEPS_MAX:
                steps.append(step)
        if len(self._steps) > _KEYS_MAX:
            del self._steps[next(iter(self._steps))]

    def find(self, key: str) -> list[dict[str, Any]]:
        """Return a key's steps on all replicas, oldest first."""
        return sorted(self._steps.get(key, ()), key=lambda step: step["at"])
