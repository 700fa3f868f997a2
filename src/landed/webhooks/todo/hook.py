"""``@landed.on_incident``: a function of the program that hears when something needs a person."""

from __future__ import annotations

import inspect
import json
from collections.abc import Callable
from functools import partial
from typing import Any

from landed.effects.publishing.sink import Delivered, OutgoingMessage, SendResult
from landed.effects.runtime import Runtime
from landed.shared.threads import on_thread
from landed.webhooks.todo.reading import Json, Todo


class TodoHook:
    """Hands alerts to a function; what it raises is tried again, like any alert that was not taken."""

    def __init__(self, runtime: Runtime, function: Callable[[Json], Any]) -> None:
        self._runtime = runtime
        self._function = function

    async def send(self, message: OutgoingMessage) -> SendResult:
        """Tell of what is listed now; of what has ended meanwhile nothing is told."""
        subject = json.loads(message.data)["subject"].partition("/")[2]
        for entry in await self._runtime.query(lambda db: Todo(db).named(subject)):
            if inspect.iscoroutinefunction(self._function):
                await self._function(entry)
                continue
            returned = await on_thread(partial(self._function, entry), name="landed incident")
            if inspect.isawaitable(returned):  # an `async def` under a synchronous decorator
                await returned
        return Delivered({})

    async def close(self) -> None:
        """Nothing is held open."""
