"""A log on NATS JetStream: replicated by its servers, and kept whole in a SQLite file of each node.

Start with store.py.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Final

from landed.log.limits import MIB, Limits
from landed.log.storage.jetstream.address import StreamAddress
from landed.log.storage.jetstream.engine import JetStreamEngine
from landed.log.storage.jetstream.flushing import check_flushing
from landed.log.storage.jetstream.servers import Servers
from landed.shared.clock import Clock
from landed.shared.instrumentation import EventCallback, ignore_event

__all__ = ["JetStreamEngine", "open_jetstream"]

GROUP_BYTES_MAX: Final = 4 * MIB
HEADERS_BYTES: Final = 64 * 1024
CHANGE_BYTES: Final = 2_000
"""Of a message's room for each change of a group: several times what one takes besides its events."""


async def open_jetstream(
    address: StreamAddress, *, limits: Limits, clock: Clock, on_event: EventCallback = ignore_event
) -> JetStreamEngine:
    """Take part in the log of a stream, or create it; any number of nodes may.

    Raises:
        ConfigurationError: the servers or the stream could lose what they acknowledge, or are too old.
        StorageForeignError: the file belongs to another log, or holds what the stream lacks.
        StorageInUseError: another process has the file open.
        StorageError: the servers do not answer.
    """
    await asyncio.to_thread(check_flushing, address)
    servers = await asyncio.to_thread(Servers, address)
    engine = JetStreamEngine(
        servers, address, limits=fitted(limits, servers.payload_max), clock=clock, on_event=on_event
    )
    try:
        await engine.open()
    except BaseException:
        await engine.close()
        raise
    return engine


def fitted(limits: Limits, payload_max: int) -> Limits:
    """Bounds with which every group fits one message of the stream.

    A group is closed by the change that fills it, so it needs room for one more, the largest there may be;
    and what many small changes take besides their events is more than what a request takes for them.
    """
    room = payload_max - HEADERS_BYTES
    return replace(
        limits,
        inline_commit_ms=0,  # a commit waits for the network, which the event loop must not
        max_request_size=min(limits.max_request_size, room // 3),
        group_bytes_max=min(limits.group_bytes_max, GROUP_BYTES_MAX, room // 8),
        group_writes_max=min(limits.group_writes_max, room // CHANGE_BYTES),
    )
