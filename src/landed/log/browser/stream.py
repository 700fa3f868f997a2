"""Server-sent event streams of aggregate changes, resuming from a client's position."""

from __future__ import annotations

import asyncio
import re
import signal
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final, NamedTuple, Protocol, TypeVar
from weakref import WeakSet

import msgspec
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from landed._internal.errors import LandedError
from landed.log.aggregates.base import split_event
from landed.log.aggregates.values import without_markers
from landed.log.client.base import Log
from landed.log.client.watch import FeedFollower, Reader
from landed.log.errors import AggregateMissingError, TrimmedError
from landed.log.ids import AggregateKey, UserId
from landed.log.model import Batch, Details, FeedKind, FeedPage, FeedRead, Page, Read, ReadFilters

__all__ = ["EventStreamResponse", "Follower", "RunOnLog", "Subscription", "stream_changes"]


# --- A feed reader shared by all streams of a process, which ends them on server shutdown.

T = TypeVar("T")

STOPPING_S: Final = 60.0
"""If the server is still running this long after a stop signal, streams are served again."""
READERS_MAX: Final = 256
"""Maximum concurrent streams per process."""


class RunOnLog(Protocol):
    """A callable that passes the application's open event log to an async function and awaits it."""

    async def __call__(self, work: Callable[[Log], Coroutine[Any, Any, T]], /) -> T:
        """Run ``work`` with the log and return its result."""


class Follower(FeedFollower):
    """A background task that reads the log's changes and passes them to connected browsers.

    The task runs while at least one browser is connected and the server is not shutting down.
    """

    def __init__(self, run_on_log: RunOnLog) -> None:
        async def position() -> int:
            return (await run_on_log(lambda log: log.info())).position

        async def feed(read: FeedRead) -> FeedPage:
            return await run_on_log(lambda log: log.feed(read))

        super().__init__(position, feed)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._stopping_until = 0.0

    @property
    def is_full(self) -> bool:
        """Whether this process has reached its maximum number of open event streams."""
        return self._count >= READERS_MAX

    @property
    def is_stopping(self) -> bool:
        """Whether the server is shutting down, in which case current and new streams end."""
        return asyncio.get_running_loop().time() < self._stopping_until

    def end(self) -> None:
        """End the server-sent event streams of all connected browsers. This is thread-safe."""
        loop = self._loop

        def end() -> None:
            assert loop is not None
            self._stopping_until = loop.time() + STOPPING_S
            self.miss()

        if loop is not None:
            with suppress(RuntimeError):  # the loop is closed, so its streams have already ended
                loop.call_soon_threadsafe(end)

    @contextmanager
    def reading(self, keys: set[AggregateKey]) -> Iterator[Reader]:
        """Yield a buffer that collects new changes to the aggregates in ``keys``.

        Changes are collected until the ``with`` block ends.
        """
        if self._task is None:
            self._loop = asyncio.get_running_loop()
            _end_before_stopping(self)
        with super().reading(keys) as reader:
            yield reader


_FOLLOWERS: Final[WeakSet[Follower]] = WeakSet()


def _end_before_stopping(follower: Follower) -> None:
    """End all open event streams when the process receives SIGINT or SIGTERM.

    Servers wait for open connections before they notify the application, so an open stream would
    block shutdown.
    """
    _FOLLOWERS.add(follower)

    def wrap(before: Callable[..., object]) -> Callable[..., object]:
        def handle(number: int, frame: object) -> None:
            for one in tuple(_FOLLOWERS):
                one.end()
            before(number, frame)

        handle.is_wrapped = True  # type: ignore[attr-defined]
        return handle

    with suppress(ValueError):  # not the main thread, so the server does not use signals
        for number in (signal.SIGINT, signal.SIGTERM):
            before = signal.getsignal(number)
            if callable(before) and not hasattr(before, "is_wrapped"):
                signal.signal(number, wrap(before))


# --- Server-sent event streams of aggregate changes, resuming from a client's position.

HEARTBEAT_S: Final = 15.0
"""A heartbeat is sent after this many idle seconds."""
STREAM_S: Final = 600.0
"""Maximum stream duration. The client then reconnects, which rechecks the user's access."""


class ClientPosition(NamedTuple):
    """The point in an aggregate's history from which a browser resumes its event stream.

    In the string form ``17-1766260800000-1``, 17 is the newest version that the browser has. The
    optional numbers after it are that version's Unix time in milliseconds, and the oldest version
    that the browser has.
    """

    after: int
    """The last version."""
    at: int = 0
    """The server time of the last version, in milliseconds.

    It detects a history that was replaced by a delete or a restore.
    """
    first: int = 0
    """The first version."""

    def __str__(self) -> str:
        return "-".join(map(str, self))

    @classmethod
    def of(cls, text: str) -> ClientPosition | None:
        """Parse a position such as ``17-1766260800000-1``. Return None if it is invalid."""
        return cls(*map(int, text.split("-"))) if _POSITION.fullmatch(text) else None


_POSITION: Final = re.compile(r"[0-9]{1,15}(-[0-9]{1,15}){0,2}")


class Subscription(NamedTuple):
    """A browser's subscription to the events of one named aggregate."""

    name: str
    key: AggregateKey | None
    """None if the user may not access it."""
    position: ClientPosition


async def stream_changes(
    run_on_log: RunOnLog,
    follower: Follower,
    wanted: list[Subscription],
    user_id: UserId,
    *,
    known_log: str,
) -> AsyncGenerator[bytes, None]:
    """Yield the server-sent events for a browser's subscriptions.

    The events that the browser missed come first, then a ``live`` message, and then new events. The
    ``live`` message is also repeated as a heartbeat.
    """
    now = asyncio.get_running_loop().time
    ends_at = now() + STREAM_S
    info = await run_on_log(lambda log: log.info())
    this_log = f"{info.log_id}.{info.restore_epoch}"
    # Versions from another log, or from before a restore, are not valid here.
    is_other = known_log not in ("", this_log)
    state = _StreamState(run_on_log, wanted, user_id)
    yield state.message("log", {"log": this_log})
    for name, key, _ in wanted:
        if key is None:
            yield state.message("forbidden", {"name": name})
        elif is_other:
            yield state.reset(name, 0)
    with follower.reading({key for _, key, _ in wanted if key is not None}) as reader:
        is_live = False
        while not follower.is_stopping and now() < ends_at:
            try:
                async for message in state.encode_changes(reader.take()):
                    yield message
            except LandedError:
                return  # the client reconnects from its last position
            if not is_live:
                is_live = True
                yield state.message("live", {})
            try:
                async with asyncio.timeout(HEARTBEAT_S):
                    await reader.arrived.wait()
            except TimeoutError:
                is_live = False


class _StreamState:
    """The state of one browser's event stream, including the last version sent for each aggregate."""

    def __init__(self, run_on_log: RunOnLog, wanted: list[Subscription], user_id: UserId) -> None:
        self._run_on_log = run_on_log
        self._user_id = user_id
        self._positions = {name: position for name, _, position in wanted}
        self._keys = {name: key for name, key, _ in wanted if key is not None}

    async def encode_changes(self, entries: list[Any] | None) -> AsyncIterator[bytes]:
        """Convert the event log changes in ``entries`` to server-sent events for one browser.

        If ``entries`` is None, read the events that the browser lacks from the log instead.
        """
        if entries is None:
            for name in self._keys:
                async for message in self._missed(name):
                    yield message
            return
        for entry in entries:
            for name in [name for name, key in self._keys.items() if key == entry.key]:
                after = self._positions[name].after
                is_known = entry.kind is FeedKind.WRITTEN and entry.version <= after
                if entry.batch is not None and entry.version == after + 1:
                    yield self._batch(name, entry.batch)
                elif not is_known:
                    async for message in self._missed(name):
                        yield message

    async def _missed(self, name: str) -> AsyncIterator[bytes]:
        """Yield server-sent events for all events in the log that the browser has not received."""
        key, position = self._keys[name], self._positions[name]
        try:
            details: Details = await self._run_on_log(lambda log: log.details(key))
            if position.after and (details.is_deleted or not await self._has(key, position)):
                yield self.reset(name, 0)
            if details.is_deleted:
                return
            position = self._positions[name]
            if details.first_version > (position.first or position.after + 1):
                yield self.reset(name, details.first_version - 1)
            following: int | None = self._positions[name].after + 1
            while following is not None and following <= details.version:
                page = await self._read(key, ReadFilters(following))
                for batch in page.batches:
                    yield self._batch(name, batch)
                following = page.next_version
        except AggregateMissingError:
            if self._positions[name].after:
                yield self.reset(name, 0)
        except TrimmedError:
            pass  # trimmed during the read, which the feed will report

    async def _has(self, key: AggregateKey, position: ClientPosition) -> bool:
        """Return whether a browser can resume its event stream from ``position``.

        Return True if the log still has the last event that the browser received, or has removed it
        as old history. Return False if the history was replaced, for example by a restore from a
        backup.
        """
        at = position.at or None
        same = ReadFilters(position.after, position.after, min_server_ms=at, max_server_ms=at)
        try:
            return bool((await self._read(key, same)).batches)
        except TrimmedError:
            return True

    async def _read(self, key: AggregateKey, filters: ReadFilters) -> Page:
        return await self._run_on_log(lambda log: log.read(Read(key, filters)))

    def reset(self, name: str, after: int) -> bytes:
        """Return a ``reset`` message, which tells the browser to discard its copy of an aggregate.

        The stream then continues with the events that follow version ``after``.
        """
        self._positions[name] = ClientPosition(after, first=after + 1)
        return self.message("reset", {"name": name, "after": after})

    def _batch(self, name: str, batch: Batch) -> bytes:
        first = self._positions[name].first or batch.version
        self._positions[name] = ClientPosition(batch.version, batch.server_ms, first)
        seen: set[str] = set()  # not UUIDs, which a sender can choose with equal hashes
        events = []
        for event in batch.events:
            type, data = _decode_event(event.value)
            # The events of one server-side request share an id, but clients need unique ids.
            id = str(event.event_id)
            if event.event_id is None or id in seen:
                id = f"{batch.version}.{event.event_seq}"
            seen.add(id)
            ms = event.event_ms or batch.server_ms
            events.append({"id": id, "type": type, "ms": ms, "data": data})
        header = {"name": name, "version": batch.version, "at": batch.server_ms}
        is_mine = batch.user_id == self._user_id
        return self.message("batch", {**header, "isMine": is_mine, "events": events})

    def message(self, kind: str, data: object) -> bytes:
        """Encode one server-sent event, with ``data`` as JSON.

        Its id lists the last version sent for each aggregate, so that a browser can resume there.
        """
        positions = ".".join(map(str, self._positions.values()))
        # A line break is only whitespace in JSON, but would end the data field.
        text = msgspec.json.encode(data).replace(b"\n", b" ").replace(b"\r", b" ")
        return f"event: {kind}\nid: {positions}\ndata: ".encode() + text + b"\n\n"


def _decode_event(value: bytes) -> tuple[str, object]:
    """Return an event's name and arguments, or ``("", None)`` for an event in another format."""
    try:
        name, data, *_ = split_event(value)
    except (msgspec.DecodeError, ValueError):
        return "", None
    return name, msgspec.Raw(without_markers(data))


class EventStreamResponse(Response):
    """A server-sent events response that ends when the client disconnects."""

    def __init__(self, messages: AsyncGenerator[bytes, None]) -> None:
        super().__init__(
            media_type="text/event-stream",
            headers={"Cache-Control": "no-store", "X-Accel-Buffering": "no"},
        )
        del self.headers["content-length"]
        self._messages = messages

    async def __call__(self, _scope: Scope, receive: Receive, send: Send) -> None:
        """Send messages until the stream ends or the client disconnects."""

        async def send_all() -> None:
            await send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})
            async for message in self._messages:
                await send({"type": "http.response.body", "body": message, "more_body": True})
            await send({"type": "http.response.body", "body": b""})

        async def until_left() -> None:
            while (await receive())["type"] != "http.disconnect":
                pass

        tasks = [asyncio.create_task(send_all()), asyncio.create_task(until_left())]
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            await self._messages.aclose()
