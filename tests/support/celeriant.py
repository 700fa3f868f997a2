"""A stand-in for a Celeriant server of release 0.3, in version 5 of the protocol.

It does what that server's published clients and documents show. Nothing of it is built from our own
server or codec, so that it can disagree with them.
"""

from __future__ import annotations

import asyncio
import json
import struct
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from hashlib import sha256
from typing import Any

import msgspec

Key = tuple[bytes, bytes, bytes]

HEADER = struct.Struct("<IIIIB")
VERSION = 5
IDENTIFY, IDENTIFIED, PROTOCOL_ERROR, ERROR = 14, 16, 6, 7
OUTCOMES = {9: 11}
CONFLICTS = {3: 13, 5: 14}
COMPRESSED_FROM = 1024
PAGE_BATCHES = 3
"""Batches of a page: few, so that readers have to turn it."""
RESPONSE_MAX = 1007


class LogRejectedError(Exception):
    def __init__(self, code: int, **fields: object) -> None:
        self.code, self.fields = code, fields


class ConflictsError(Exception):
    """Every guard of the request that failed."""


class Aggregate:
    def __init__(self) -> None:
        self.batches: list[list[Any]] = []
        self.first, self.version, self.event_seq = 1, 0, 0
        self.is_deleted = self.may_return = self.goes_on = False
        self.highest: dict[bytes, int] = {}
        self.last: tuple[int, bytes, bytes | None] = (0, bytes(16), None)


class Celeriant:
    """One node with one shard. ``dictionary``: what it compresses with, if at all."""

    def __init__(self, dictionary: bytes | None = None) -> None:
        self.dictionary = dictionary
        self.aggregates: dict[Key, Aggregate] = {}
        self.hung_up_on: list[str] = []
        self.compressed = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve one connection, one request after the other."""
        try:
            while (why := await self._handle_request(reader, writer)) is None:
                await writer.drain()
            self.hung_up_on.append(why)
        except (asyncio.IncompleteReadError, ConnectionError):
            pass
        finally:
            writer.close()

    async def _handle_request(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> str | None:
        """Say why the connection ends now, if it does."""
        version, type, size, plain, compression = HEADER.unpack(await reader.readexactly(17))
        if version != VERSION or compression or size != plain:
            return f"version {version}"
        body = await reader.readexactly(size)
        is_first = not hasattr(writer, "is_known")
        if is_first != (type == IDENTIFY):
            writer.write(HEADER.pack(VERSION, PROTOCOL_ERROR, 1, 1, 0) + b"\x90")
            return f"type {type} in the wrong place"
        if is_first:
            writer.is_known = True  # type: ignore[attr-defined]
            correlation, *_, known = msgspec.msgpack.decode(body)
            held = self.dictionary and sha256(self.dictionary).hexdigest()
            shown = None if held == known or not held else list(self.dictionary or b"")
            self._send(writer, IDENTIFIED, [correlation, None, None, held, shown])
            return None
        handle: Callable[..., list[Any]] | None = {
            1: self._details,
            2: self._read,
            3: self._write,
            4: self._trim,
            5: self._delete,
            9: self._list,
        }.get(type)
        if handle is None:
            return f"type {type}"
        correlation, *requested = msgspec.msgpack.decode(body, type=_SHAPES[type])
        try:
            responded = handle(*requested)
            self._send(writer, OUTCOMES.get(type, type), [correlation, *responded])
        except ConflictsError as failed:
            self._send(writer, CONFLICTS[type], [correlation, *failed.args])
        except LogRejectedError as rejected:
            text = json.dumps(rejected.fields, separators=(",", ":"))
            self._send(writer, ERROR, [correlation, rejected.code, text])
        return None

    def _send(self, writer: asyncio.StreamWriter, type: int, response: list[Any]) -> None:
        body = msgspec.msgpack.encode(response)
        if type == 2 and self.dictionary and len(body) >= COMPRESSED_FROM:
            import zstandard

            shown = zstandard.ZstdCompressionDict(self.dictionary)
            small = zstandard.ZstdCompressor(dict_data=shown).compress(body)
            self.compressed += 1
            writer.write(HEADER.pack(VERSION, type, len(small), len(body), 1) + small)
            return
        writer.write(HEADER.pack(VERSION, type, len(body), len(body), 0) + body)

    # --- requests ---------------------------------------------------------------------------------

    def _details(self, key: Key) -> list[Any]:
        found = self.aggregates.get(key)
        if found is None:
            raise LogRejectedError(7001)
        flags = [found.is_deleted, found.may_return, found.goes_on]
        return [found.first, found.version, found.event_seq, *flags, *found.last]

    def _living(self, key: Key, missing: int) -> Aggregate:
        found = self.aggregates.get(key)
        if found is None or found.is_deleted:
            raise LogRejectedError(missing)
        return found

    def _read(self, key: Key, filters: list[Any]) -> list[Any]:
        found = self._living(key, 1001)
        start, end = filters[:2]
        if start < found.first:
            raise LogRejectedError(1000, requested=start, minimum_available=found.first)
        inside = [b for b in found.batches if start <= b[0] <= (end or found.version)]
        page, rest = inside[:PAGE_BATCHES], inside[PAGE_BATCHES:]
        kept = [batch for batch in (_filtered(batch, *filters[2:]) for batch in page) if batch]
        return [kept, rest[0][0] if rest else None]

    def _list(self, shard: int, org: Any, type: Any, cursor: int | None) -> list[Any]:
        """The newest first, a few at a time; and the one before the page again, as it once was."""
        if shard:
            raise LogRejectedError(9002, detail="no such shard", num_shards=1)
        found = [
            [each.is_deleted, *key, each.version, 0, 0, each.first, each.version, *[0] * 6]
            for key, each in reversed(self.aggregates.items())
            if org in (None, key[0]) and type in (None, key[1])
        ]
        start = cursor or 0
        again = [[False, *row[1:4], *[1] * 11] for row in found[max(0, start - 1) : start]]
        end = start + PAGE_BATCHES
        return [again + found[start:end], end if end < len(found) else None]

    def _write(self, client: bytes, user: bytes | None, parts: dict[Key, list[Any]]) -> list[Any]:
        if not parts:
            raise LogRejectedError(9002, detail="nothing to route by", num_shards=1)
        for events, may_create, expected, is_enforced in parts.values():
            if not events and (expected is None or may_create or is_enforced):
                raise LogRejectedError(2014)
            if any(event[4] == 0 for event in events):
                raise LogRejectedError(2001, client_seq=0)
        if not any(events for events, *_ in parts.values()):
            raise LogRejectedError(2000)
        for key, (events, may_create, _, _) in parts.items():
            found = self.aggregates.get(key)
            if events and found and found.is_deleted and not found.may_return:
                raise LogRejectedError(2006)
            if events and not may_create and (not found or found.is_deleted):
                raise LogRejectedError(2005)
        self._check_guards({key: part[2] for key, part in parts.items()})
        for key, (events, _, _, is_enforced) in parts.items():
            found = self.aggregates.get(key)
            highest = found.highest.get(client, 0) if found else 0
            lowest = min((event[0] for event in events), default=0)
            if events and is_enforced and highest and lowest <= highest:
                raise LogRejectedError(2002, last_client_seq=highest, attempted_client_seq=lowest)
        appended = [
            self._append(key, client, user, events) for key, (events, *_) in parts.items() if events
        ]
        return [appended[0] if len(appended) == 1 else None]

    def _check_guards(self, expected: dict[Key, int | None]) -> None:
        current = {key: getattr(self.aggregates.get(key), "version", 0) for key in expected}
        failed = sorted(
            [key, version, current[key]]
            for key, version in expected.items()
            if version not in (None, current[key])
        )
        if failed:
            raise ConflictsError(failed)

    def _append(self, key: Key, client: bytes, user: bytes | None, events: list[Any]) -> int:
        found = self.aggregates.setdefault(key, Aggregate())
        if found.is_deleted:
            found.is_deleted, found.batches = False, []
            if found.goes_on:
                found.first = found.version + 1
            else:
                found.first, found.version, found.event_seq = 1, 0, 0
        found.version += 1
        for event in events:
            found.event_seq += 1
            event[1] = found.event_seq
        now_ms = time.time_ns() // 1_000_000
        found.last = (now_ms, client, user)
        found.batches.append([found.version, client, user, now_ms, events])
        numbers = (event[0] for event in events)
        found.highest[client] = max(found.highest.get(client, 0), *numbers)
        return found.version

    def _trim(self, key: Key, keep_from: int, client: bytes, user: bytes | None) -> list[Any]:
        found = self._living(key, 3000)
        if keep_from > found.version:
            raise LogRejectedError(3004, requested=keep_from, max_aggregate_version=found.version)
        found.first = max(found.first, keep_from)
        found.batches = [batch for batch in found.batches if batch[0] >= found.first]
        return []

    def _delete(self, client: bytes, user: bytes | None, parts: dict[Key, list[Any]]) -> list[Any]:
        for key in parts:
            self._living(key, 4000)
        self._check_guards({key: part[2] for key, part in parts.items()})
        for key, (may_return, goes_on, _) in parts.items():
            found = self.aggregates[key]
            found.is_deleted, found.may_return, found.goes_on = True, may_return, goes_on
        return []


def _filtered(batch: list[Any], types: Any, *bounds: Any) -> list[Any] | None:
    """What is left of a batch; None if it is not wanted."""
    version, client, user, at, events = batch
    not_client, only_client, not_user, only_user, *ranges = bounds
    if client == not_client or only_client not in (None, client):
        return None
    if (user is not None and user == not_user) or only_user not in (None, user):
        return None
    if not _within(at, *ranges[:2]):
        return None
    left = [
        event
        for event in events
        if (not types or event[4] in types)
        and _within(event[0], *ranges[2:4])
        and _within(event[3], *ranges[4:6])
        and _within(event[1], *ranges[6:8])
    ]
    return [version, client, user, at, left] if left else None


def _within(number: int, least: int | None, most: int | None) -> bool:
    return (least is None or number >= least) and (most is None or number <= most)


_PARTS = dict[Key, list[Any]]
_SHAPES: dict[int, Any] = {
    1: tuple[Any, Key],
    2: tuple[Any, Key, list[Any]],
    3: tuple[Any, bytes, bytes | None, _PARTS],
    4: tuple[Any, Key, int, bytes, bytes | None],
    5: tuple[Any, bytes, bytes | None, _PARTS],
    9: tuple[Any, int, bytes | None, bytes | None, int | None],
}


@asynccontextmanager
async def standing_in(dictionary: bytes | None = None) -> AsyncIterator[tuple[Celeriant, str]]:
    """The server on a port of its own, and its address."""
    node = Celeriant(dictionary)
    server = await asyncio.start_server(node.serve, "127.0.0.1", 0)
    async with server:
        yield node, "127.0.0.1:{1}".format(*server.sockets[0].getsockname())
