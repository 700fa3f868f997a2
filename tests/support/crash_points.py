"""Crashes at the named points of tests/system/end_to_end/README.md."""

import os
import signal
from collections.abc import Mapping

from landed.base.instrumentation import EventCallback
from landed.testing.boundaries import Crash


def crash_at(point: str, *, passes: int = 0, kill: bool = True) -> EventCallback:
    """Return an ``on_event`` callback that crashes the process at a named point in Landed's code.

    Args:
        point: The name of the crash point, such as ``"after_attempt_commit"``.
        passes: How many times to skip the point. With 0, the first visit crashes.
        kill: Whether to send SIGKILL to this process. Use that only in a child process. If
            false, ``Crash`` is raised instead, and open transactions are rolled back.
    """
    left = passes

    def _on_event(name: str, fields: Mapping[str, object]) -> None:
        nonlocal left
        if name != "crash_point" or fields.get("point") != point:
            return
        left -= 1
        if left >= 0:
            return
        if kill:
            # On Windows, SIGTERM ends the process at once.
            os.kill(os.getpid(), getattr(signal, "SIGKILL", signal.SIGTERM))
        raise Crash(point)

    return _on_event
