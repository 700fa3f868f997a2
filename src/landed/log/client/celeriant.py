"""The precautions that a writer needs on a Celeriant server, and on no other log."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final
from uuid import UUID

from landed._internal.errors import NotSentError
from landed.log.client.base import Log
from landed.log.errors import (
    AggregateMissingError,
    LogRejectedError,
    NotAllowedError,
    ReadFailedError,
    RemoteProtocolError,
)
from landed.log.ids import AggregateKey, ClientId
from landed.log.model import Appended, Event, Part, Write

_MULTIPLE_SHARDS: Final = 9001
_UNREACHABLE_VERSION: Final = 2**62


async def write_after_read(log: Log, write: Write, *, timeout_s: float | None) -> Appended:
    """Call ``log.write`` for aggregates that the caller has not read. On Celeriant, read them first.

    Celeriant 0.1.1 searches its files for an aggregate that is not in its cache of reads. If a write
    commits during that search, the outdated result replaces it in the cache. The acknowledged write is
    then hidden from all readers. An earlier read fills the cache, so that no such search begins.

    Raises:
        NotSentError: The read failed, so nothing was written.
        LandedError: See ``Log.write``.
    """
    if getattr(log, "_is_celeriant", False):  # an application may pass its own wrapper of a log
        now = asyncio.get_running_loop().time
        for part in write.parts:
            started_at = now()
            try:
                with suppress(AggregateMissingError, NotAllowedError):  # the write reports these
                    await log.details(part.key, timeout_s=timeout_s)
            except (LogRejectedError, ReadFailedError, RemoteProtocolError) as error:
                raise NotSentError(f"The read before a write failed: {error}") from error
            if timeout_s is not None:
                timeout_s -= now() - started_at
    return await log.write(write, timeout_s=timeout_s)


async def is_split_over_shards(
    log: Log, org: UUID, client_id: ClientId, *, timeout_s: float
) -> bool:
    """Return whether the server puts the aggregates of one organization on several shards.

    The protocol cannot ask for the routing rule, so this sends a write that can never commit. A shard
    is an id modulo the number of shards. Consecutive types and ids therefore share one only if all do.

    Raises:
        LandedError: The server did not respond, so the result is unknown.
    """
    events = (Event.new(1, b"", client_seq=0, event_id=None),)
    keys = [AggregateKey(org, UUID(int=number), UUID(int=number)) for number in (1, 2)]
    parts = [
        Part(key, events, _UNREACHABLE_VERSION, allow_create=False, enforce_sequence=False)
        for key in keys
    ]
    try:
        await log.write(Write(client_id, tuple(parts)), timeout_s=timeout_s)
    except LogRejectedError as error:  # the server routes a write before it checks anything else
        return error.code == _MULTIPLE_SHARDS
    return False
