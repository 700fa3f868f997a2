"""What changes while a person looks: server-sent events, read from the records every other second."""

from __future__ import annotations

import asyncio
import json
import signal
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Final

from landed.console.events import Events
from landed.webhooks.todo import Todo

Json = dict[str, Any]
_BY_ITSELF: Final = {"at": None, "by": "It", "resolution": "has ended by itself", "reason": ""}
Read = Callable[[Callable[[Todo], Any]], Awaitable[Any]]
"""Reads from the records, in a transaction of its own."""

_PAUSE_S: Final = 2.0
_DEVELOPERS_PAUSE_S: Final = 0.5
_TICK_S: Final = 0.25
"""How soon the stream ends when the server stops."""
_LENGTH_S: Final = 15.0
"""How long one answer goes on; then the page asks again. A server that does not say that it stops waits for it."""


class Live:
    """One open page.

    Args:
        read: from the records.
        events: what arrives, in development; None elsewhere.
    """

    def __init__(self, read: Read, events: Events | None) -> None:
        self._read = read
        self._events = events
        self._open: dict[str, Json] = {}
        """What needs a person, as it was a moment ago, by its id."""
        self._arrived: dict[str, Json] = {}

    async def lines(self) -> AsyncIterator[str]:
        """The stream. The page has read everything a moment ago, so the first round tells nothing."""
        yield "retry: 1000\n\n"
        pause_s = _PAUSE_S if self._events is None else _DEVELOPERS_PAUSE_S
        for round_ in range(int(_LENGTH_S / pause_s)):
            entries = await self._read(self._entries)
            events = await self._events.read() if self._events else []
            told = [("incident", one) for one in _news(self._open, entries)]
            told += [("event", one) for one in _news(self._arrived, events)]
            for kind, document in told if round_ else ():
                yield f"event: {kind}\ndata: {json.dumps(document)}\n\n"
            yield ": still here\n\n"
            for _ in range(int(pause_s / _TICK_S)):
                if server_stops():
                    return
                await asyncio.sleep(_TICK_S)

    def _entries(self, todo: Todo) -> list[Json]:
        """What needs a person now, and how that ended which did a moment ago."""
        entries, _ = todo.page()
        there = {entry["id"] for entry in entries}
        gone = [self._open.pop(id) for id in list(self._open) if id not in there]
        return entries + [
            todo.after_all(one["id"]) or {**one, "version": todo.now_us, "ended": _BY_ITSELF}
            for one in gone
        ]


def _news(known: dict[str, Json], found: list[Json]) -> list[Json]:
    """What is another than it was; what has ended is told once."""
    news = [one for one in found if _plain(known.get(one["id"], {})) != _plain(one)]
    known.update({one["id"]: one for one in found if not one.get("ended")})
    return news


def _plain(document: Json) -> Json:
    return {**document, "version": 0}


def server_stops() -> bool:
    """Whether the web server was told to stop. It waits for open answers, and tells nobody.

    uvicorn takes the signal by a method of the server, which has the answer.
    """
    server = getattr(signal.getsignal(signal.SIGTERM), "__self__", None)
    return bool(getattr(server, "should_exit", False))
