"""``@landed.on_incident``: a function of the program that hears when something needs a person."""

from __future__ import annotations

import asyncio
import inspect
import json
from collections.abc import Callable
from functools import partial
from typing import Any, Protocol

from sqlalchemy import Connection, Engine

from landed.effects.database.session import LedgerContext, read
from landed.effects.publishing.sink import Delivered, OutgoingMessage, SendResult
from landed.shared.threads import on_thread
from landed.webhooks.todo.reading import Json, Todo


class Records(Protocol):
    """A ledger, whose database is opened when it is first asked for."""

    @property
    def engine(self) -> Engine: ...
    @property
    def ledger_context(self) -> LedgerContext: ...


class TodoHook:
    """Hands alerts to a function; what it raises is tried again, like any alert that was not taken."""

    def __init__(self, ledger: Records, function: Callable[[Json], Any]) -> None:
        self._ledger = ledger
        self._function = function

    async def send(self, message: OutgoingMessage) -> SendResult:
        """Tell of what is listed now; of what has ended meanwhile nothing is told."""
        subject = json.loads(message.data)["subject"].partition("/")[2]
        context = self._ledger.ledger_context

        def find(conn: Connection) -> list[Json]:
            return Todo(context.on(conn)).named(subject)

        for entry in await asyncio.to_thread(read, self._ledger.engine, find):
            if inspect.iscoroutinefunction(self._function):
                await self._function(entry)
                continue
            returned = await on_thread(partial(self._function, entry), name="landed incident")
            if inspect.isawaitable(returned):  # an `async def` under a synchronous decorator
                await returned
        return Delivered({})

    async def close(self) -> None:
        """Nothing is held open."""
