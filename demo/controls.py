"""The endpoints that let the pages list and kill the demo's processes."""

from __future__ import annotations

import json
from collections.abc import Sequence

from demo.http import RequestHead, build_response, problem_response
from demo.processes import Child


class Controls:
    """Handles requests under ``/demo/``."""

    def __init__(self, children: Sequence[Child]) -> None:
        self._children = children

    async def __call__(self, head: RequestHead, body: bytes) -> bytes | None:
        """Return the response, or ``None`` if the request is not under ``/demo/``."""
        path = head.target.partition("?")[0]
        if not path.startswith("/demo/"):
            return None
        if (head.method, path) == ("GET", "/demo/state"):
            return build_response(200, self._state())
        if (head.method, path) != ("POST", "/demo/kill"):
            return problem_response(404, title="Use /demo/state or /demo/kill.")
        # A cross-origin request with this content type needs a CORS preflight, which is never
        # allowed.
        if head.headers.get("content-type", "").partition(";")[0].strip() != "application/json":
            return problem_response(415, title="Send application/json.")
        try:
            name = json.loads(body)["name"]
        except (ValueError, KeyError, TypeError, RecursionError):
            return problem_response(400, title='The body must be {"name": "PROCESS"}.')
        is_done = any(child.kill() for child in self._children if child.name == name)
        return build_response(200, {"done": is_done, **self._state()})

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
