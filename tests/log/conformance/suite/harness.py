"""An engine on trial: the engine, the controls, and short words for what requirements do to it."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Final, TypeVar
from uuid import UUID

from landed.log.ids import AggregateKey, ClientId, UserId
from landed.log.limits import Limits
from landed.log.model import (
    ANY,
    Appended,
    Batch,
    Delete,
    Deleted,
    DeletePart,
    Details,
    Event,
    FeedEntry,
    FeedPage,
    FeedRead,
    GetDetails,
    LogResponse,
    Page,
    Part,
    Read,
    ReadFilters,
    Request,
    Trim,
    Trimmed,
    Write,
)
from landed.log.storage.interface import Engine, submit_request
from landed.log.storage.sqlite.engine import SqliteEngine
from tests.support.commit_gate import PostgresGate, SqliteGate

A: Final = ClientId(UUID(int=0xA))
B: Final = ClientId(UUID(int=0xB))
C: Final = ClientId(UUID(int=0xC))


Opener = Callable[[Limits], Awaitable[Engine]]
"""Open the log on trial; called again after a close, it must open the same data."""

_Response = TypeVar("_Response", bound=LogResponse)


class LogUnderTest:
    """One engine with data of its own. ``engine`` changes when it is restarted."""

    def __init__(self, opener: Opener, limits: Limits) -> None:
        self._opener = opener
        self.limits = limits
        self.engine: Engine

    async def start(self, limits: Limits | None = None) -> None:
        engine = self.engine = await self._opener(limits or self.limits)
        self._gate = (
            SqliteGate(engine) if isinstance(engine, SqliteEngine) else PostgresGate(engine)
        )

    async def close(self) -> None:
        """Close the engine; its data stays."""
        await self.engine.close()

    # --- controls

    async def restart(self, limits: Limits | None = None) -> None:
        """Close and open again, possibly with other limits."""
        await self.engine.close()
        await self.start(limits)

    def hold(self) -> None:
        """Keep what is accepted from now on in flight."""
        self._gate.hold()

    def release(self) -> None:
        """Let it go to the disk."""
        self._gate.release()

    def fail_next(self) -> None:
        """Make the next flush fail, with nothing stored."""
        self._gate.fails_next = True

    async def reclaim(self) -> None:
        """Drop everything dead."""
        while await self.engine.reclaim():
            pass

    # --- words

    def submit(self, request: Request) -> asyncio.Future[LogResponse]:
        """Submit now, await later."""
        return submit_request(self.engine, request)

    def submit_all(self, requests: Iterable[Request]) -> asyncio.Future[list[LogResponse]]:
        """Submit all now, in order."""
        return submit_all(self.engine, requests)

    async def append(self, write: Write) -> int:
        """Write what must land; returns the version of its first part."""
        return expect(Appended, await self.submit(write)).versions[0]

    async def trim(self, key: AggregateKey, keep_from: int, client: ClientId = A) -> None:
        """Trim what must be trimmed."""
        expect(Trimmed, await self.submit(Trim(key, keep_from, client)))

    async def delete(
        self, key: AggregateKey, *, recreate: bool = False, continue_versions: bool = False
    ) -> None:
        """Delete what must be deleted."""
        expect(
            Deleted,
            await self.submit(delete(key, recreate=recreate, continue_versions=continue_versions)),
        )

    async def details(self, key: AggregateKey) -> Details:
        """Details that must be there."""
        return expect(Details, await self.submit(GetDetails(key)))

    async def pages(self, key: AggregateKey, filters: ReadFilters) -> list[Page]:
        """Read page after page to the end, as a caller does."""
        pages = [expect(Page, await self.submit(Read(key, filters)))]
        while (following := pages[-1].next_version) is not None:
            read = Read(key, filters._replace(from_version=following))
            pages.append(expect(Page, await self.submit(read)))
        return pages

    async def batches(
        self, key: AggregateKey, from_version: int = 1, **filters: Any
    ) -> list[Batch]:
        """Every batch from a version on that the filters leave."""
        chosen = ReadFilters(from_version)._replace(**filters)
        return [batch for page in await self.pages(key, chosen) for batch in page.batches]

    async def until(self, condition: Callable[[], Awaitable[bool]]) -> None:
        """Ask again until it is so, letting the engine work in between."""
        while not await condition():  # a reader who polls is what is shown
            await asyncio.sleep(0.001)

    async def versions(self, key: AggregateKey, from_version: int = 1) -> list[int]:
        """The versions that can be read."""
        return [batch.version for batch in await self.batches(key, from_version)]

    async def client_sequences(
        self, key: AggregateKey, from_version: int = 1
    ) -> list[tuple[ClientId, int]]:
        """Who wrote which sequence, event by event."""
        batches = await self.batches(key, from_version)
        return [(b.client_id, event.client_seq) for b in batches for event in b.events]

    async def entries(self, after: int = 0, limit: int = 1_000) -> list[FeedEntry]:
        """The whole feed after a position."""
        entries: list[FeedEntry] = []
        while True:
            page = expect(FeedPage, await self.submit(FeedRead(after, limit)))
            entries.extend(page.entries)
            if page.is_at_end:
                return entries
            assert page.next_after > after, "a page that is not the last moves on"
            after = page.next_after


def submit_all(engine: Engine, requests: Iterable[Request]) -> asyncio.Future[list[LogResponse]]:
    """Submit requests now, in order, and return a future for their responses."""
    return asyncio.gather(*[submit_request(engine, request) for request in requests])


def key(id: int = 1, *, type: int = 2, org: int = 1) -> AggregateKey:
    """An aggregate by a small number."""
    return AggregateKey(UUID(int=org), UUID(int=type), UUID(int=id))


def events(*seqs: int, value: bytes = b"v", type_major: int = 1) -> tuple[Event, ...]:
    """Events with these sequences, each with an id made from its sequence."""
    return tuple(
        Event.new(type_major, value, client_seq=seq, event_id=UUID(int=1_000_000 + seq))
        for seq in seqs
    )


def part(
    to: AggregateKey,
    *seqs: int,
    at: int | None = ANY,
    create: bool = True,
    enforce: bool = True,
    value: bytes = b"v",
) -> Part:
    """A part of one event a sequence; ``at`` is the version it insists on."""
    return Part(to, events(*seqs, value=value), at, create, enforce)


def write(
    to: AggregateKey,
    *seqs: int,
    at: int | None = ANY,
    client: ClientId = A,
    user: UserId | None = None,
    create: bool = True,
    enforce: bool = True,
    value: bytes = b"v",
) -> Write:
    """A write of one part, likewise."""
    return Write(
        client, (part(to, *seqs, at=at, create=create, enforce=enforce, value=value),), user
    )


def delete(
    *keys: AggregateKey,
    at: int | None = ANY,
    recreate: bool = False,
    continue_versions: bool = False,
) -> Delete:
    """A delete of these aggregates, all with the same options."""
    return Delete(A, tuple(DeletePart(each, at, recreate, continue_versions) for each in keys))


def expect(kind: type[_Response], response: LogResponse) -> _Response:
    """Return the response, which must be of this type."""
    assert isinstance(response, kind), f"expected {kind.__name__}, got {response}"
    return response


def count(kind: type[LogResponse], responses: Iterable[LogResponse]) -> int:
    """Count the responses of a type."""
    return sum(isinstance(response, kind) for response in responses)
