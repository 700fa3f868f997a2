"""What the pages may do to the demo: see its processes, and kill one."""

from __future__ import annotations

import json
from collections.abc import Sequence

from demo.http import RequestHead, answer, whole_answer
from demo.processes import Child


class Controls:
    """Answer requests below ``/demo/``; everything else is for the processes."""

    def __init__(self, children: Sequence[Child]) -> None:
        self._children = children

    async def __call__(self, head: RequestHead, body: bytes) -> bytes | None:
        """Answer a request of the demo's own, or return None."""
        path = head.target.partition("?")[0]
        if not path.startswith("/demo/"):
            return None
        if (head.method, path) == ("GET", "/demo/state"):
            return whole_answer(200, self._state())
        if (head.method, path) != ("POST", "/demo/kill"):
            return answer(404, title="the demo has /demo/state and /demo/kill")
        # A page from elsewhere cannot send this type without asking first, and is never allowed.
        if head.headers.get("content-type", "").partition(";")[0].strip() != "application/json":
            return answer(415, title="send application/json")
        try:
            name = json.loads(body)["name"]
        except (ValueError, KeyError, TypeError, RecursionError):
            return answer(400, title="the body is not what this control takes")
        is_done = any(child.kill() for child in self._children if child.name == name)
        return whole_answer(200, {"done": is_done, **self._state()})

    def _state(self) -> dict[str, object]:
        return {
            "processes": [
                {
                    "name": child.name,
                    "state": child.state.value,
                    "pid": child.pid,
                    "restarts": child.restarts,
                }
                for child in self._children
            ]
        }
