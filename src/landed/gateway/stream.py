"""What is new in some aggregates, told as server-sent events from where a reader is."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncGenerator, AsyncIterator
from typing import Any, Final, NamedTuple

import msgspec
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from landed.aggregates.aggregate import split_event
from landed.gateway.follower import AskLog, Follower
from landed.log.errors import AggregateMissingError, TrimmedError
from landed.log.rules import Batch, Details, FeedKind, Page, Read, ReadFilters
from landed.shared.errors import LandedError
from landed.shared.ids import AggregateKey, UserId

__all__ = ["AskLog", "Followed", "Follower", "Streamed", "tell"]

SILENCE_S: Final = 15.0
"""After so long without news it says that there is none."""
STREAM_S: Final = 600.0
"""Then a stream ends and is begun again, so that a user who may no longer read is noticed."""


class Copy(NamedTuple):
    """What a reader has of an aggregate. It travels as ``17-1766260800000-1``; ``17`` says less, and is checked less."""

    after: int
    """The last version."""
    at: int = 0
    """When the log took that one, in ms. Another history may have as many versions: after a delete, or a restored backup."""
    first: int = 0
    """The version that it begins with."""

    def __str__(self) -> str:
        return "-".join(map(str, self))

    @classmethod
    def of(cls, text: str) -> Copy | None:
        """Read it; None: it is something else."""
        return cls(*map(int, text.split("-"))) if _COPY.fullmatch(text) else None


_COPY: Final = re.compile(r"[0-9]{1,15}(-[0-9]{1,15}){0,2}")


class Followed(NamedTuple):
    """One name that a reader follows."""

    name: str
    key: AggregateKey | None
    """None: it is not for this user."""
    copy: Copy


async def tell(
    ask: AskLog, follower: Follower, wanted: list[Followed], user_id: UserId, *, known_log: str
) -> AsyncGenerator[bytes, None]:
    """What was missed, ``live``, then what comes; and ``live`` again when nothing does."""
    now = asyncio.get_running_loop().time
    ends_at = now() + STREAM_S
    info = await ask(lambda log: log.info())
    this_log = f"{info.log_id}.{info.restore_epoch}"
    # Versions of another log, or of this one before it was restored, mean nothing here.
    is_other = known_log not in ("", this_log)
    telling = _Telling(ask, wanted, user_id)
    yield telling.message("log", {"log": this_log})
    for name, key, _ in wanted:
        if key is None:
            yield telling.message("barred", {"name": name})
        elif is_other:
            yield telling.reset(name, 0)
    with follower.reading({key for _, key, _ in wanted if key is not None}) as reader:
        is_live = False
        while not follower.is_over and now() < ends_at:
            try:
                async for message in telling.news(reader.take()):
                    yield message
            except LandedError:
                return  # begun again by the reader, from where it is
            if not is_live:
                is_live = True
                yield telling.message("live", {})
            try:
                async with asyncio.timeout(SILENCE_S):
                    await reader.arrived.wait()
            except TimeoutError:
                is_live = False


class _Telling:
    """How far one reader is."""

    def __init__(self, ask: AskLog, wanted: list[Followed], user_id: UserId) -> None:
        self._ask = ask
        self._user_id = user_id
        self._copies = {name: copy for name, _, copy in wanted}
        self._keys = {name: key for name, key, _ in wanted if key is not None}

    async def news(self, entries: list[Any] | None) -> AsyncIterator[bytes]:
        """What the feed brought; None: it may have left something out, so the log is read."""
        if entries is None:
            for name in self._keys:
                async for message in self._missed(name):
                    yield message
            return
        for entry in entries:
            for name in [name for name, key in self._keys.items() if key == entry.key]:
                after = self._copies[name].after
                is_known = entry.kind is FeedKind.WRITTEN and entry.version <= after
                if entry.batch is not None and entry.version == after + 1:
                    yield self._batch(name, entry.batch)
                elif not is_known:
                    async for message in self._missed(name):
                        yield message

    async def _missed(self, name: str) -> AsyncIterator[bytes]:
        """Everything between where the reader is and now."""
        key, copy = self._keys[name], self._copies[name]
        try:
            details: Details = await self._ask(lambda log: log.details(key))
            if copy.after and (details.is_deleted or not await self._has(key, copy)):
                yield self.reset(name, 0)
            if details.is_deleted:
                return
            copy = self._copies[name]
            if details.first_version > (copy.first or copy.after + 1):
                yield self.reset(name, details.first_version - 1)
            following: int | None = self._copies[name].after + 1
            while following is not None and following <= details.version:
                page = await self._read(key, ReadFilters(following))
                for batch in page.batches:
                    yield self._batch(name, batch)
                following = page.next_version
        except AggregateMissingError:
            if self._copies[name].after:
                yield self.reset(name, 0)
        except TrimmedError:
            pass  # since then: the feed tells of it

    async def _has(self, key: AggregateKey, copy: Copy) -> bool:
        """Whether the log has what a copy ends with. Where that is trimmed, the copy goes as well."""
        at = copy.at or None
        same = ReadFilters(copy.after, copy.after, min_server_ms=at, max_server_ms=at)
        try:
            return bool((await self._read(key, same)).batches)
        except TrimmedError:
            return True

    async def _read(self, key: AggregateKey, filters: ReadFilters) -> Page:
        return await self._ask(lambda log: log.read(Read(key, filters)))

    def reset(self, name: str, after: int) -> bytes:
        """The reader's copy is worth nothing: it begins anew behind a version."""
        self._copies[name] = Copy(after, first=after + 1)
        return self.message("reset", {"name": name, "after": after})

    def _batch(self, name: str, batch: Batch) -> bytes:
        first = self._copies[name].first or batch.version
        self._copies[name] = Copy(batch.version, batch.server_ms, first)
        seen: set[object] = set()
        events = []
        for event in batch.events:
            type, data = _told(event.value)
            # Events of one decision on the server share their id; a reader tells them apart.
            is_own_id = event.event_id is not None and event.event_id not in seen
            seen.add(event.event_id)
            id = str(event.event_id) if is_own_id else f"{batch.version}.{event.event_seq}"
            ms = event.event_ms or batch.server_ms
            events.append({"id": id, "type": type, "ms": ms, "data": data})
        told = {"name": name, "version": batch.version, "at": batch.server_ms}
        is_mine = batch.user_id == self._user_id
        return self.message("batch", {**told, "isMine": is_mine, "events": events})

    def message(self, kind: str, data: object) -> bytes:
        """One event of the stream. Its id says how far the reader is with it."""
        copies = ".".join(map(str, self._copies.values()))
        # A line break in JSON is only space, and would end the line here.
        text = msgspec.json.encode(data).replace(b"\n", b" ").replace(b"\r", b" ")
        return f"event: {kind}\nid: {copies}\ndata: ".encode() + text + b"\n\n"


def _told(value: bytes) -> tuple[str, object]:
    """An event's name and what it says; nothing of one that another program wrote in a form of its own."""
    try:
        name, data, _ = split_event(value)
    except (msgspec.DecodeError, ValueError):
        return "", None
    return name, data


class Streamed(Response):
    """A stream that ends when its reader leaves."""

    def __init__(self, messages: AsyncGenerator[bytes, None]) -> None:
        super().__init__(
            media_type="text/event-stream",
            headers={"Cache-Control": "no-store", "X-Accel-Buffering": "no"},
        )
        del self.headers["content-length"]
        self._messages = messages

    async def __call__(self, _scope: Scope, receive: Receive, send: Send) -> None:
        """Send until one side has enough."""

        async def tell_all() -> None:
            await send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})
            async for message in self._messages:
                await send({"type": "http.response.body", "body": message, "more_body": True})
            await send({"type": "http.response.body", "body": b""})

        async def until_left() -> None:
            while (await receive())["type"] != "http.disconnect":
                pass

        tasks = [asyncio.create_task(tell_all()), asyncio.create_task(until_left())]
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            await self._messages.aclose()
