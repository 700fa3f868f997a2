"""NATS JetStream storage. The servers replicate the log, and each node has a SQLite copy.

Experimental: this may change in any release. Start with store.py.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Final

from landed._internal.clock import Clock
from landed._internal.instrumentation import EventCallback, ignore_event
from landed.log.limits import MIB, Limits
from landed.log.storage.jetstream.address import StreamAddress, check_flushing
from landed.log.storage.jetstream.engine import JetStreamEngine
from landed.log.storage.jetstream.stream import Servers

__all__ = ["JetStreamEngine", "open_jetstream"]

GROUP_BYTES_MAX: Final = 4 * MIB
HEADERS_BYTES: Final = 64 * 1024
CHANGE_BYTES: Final = 2_000
"""Message space reserved per change, well above the size of its metadata."""


async def open_jetstream(
    address: StreamAddress, *, limits: Limits, clock: Clock, on_event: EventCallback = ignore_event
) -> JetStreamEngine:
    """Open the event log stored in a NATS JetStream stream, creating the log if necessary.

    Return the storage engine for this process, which keeps a copy of the log in a local SQLite
    file.

    Raises:
        ConfigurationError: The NATS servers are too old, or the server or stream settings could
            lose acknowledged writes.
        IncompatibleStorageError: The SQLite file belongs to another log, or has entries that the
            stream lacks.
        StorageInUseError: Another process has the SQLite file open.
        StorageError: The NATS servers did not respond.
    """
    await asyncio.to_thread(check_flushing, address)
    servers = await asyncio.to_thread(Servers, address)
    engine = JetStreamEngine(
        servers,
        address,
        limits=fit_limits(limits, servers.payload_max),
        clock=clock,
        on_event=on_event,
    )
    try:
        await engine.open()
    except BaseException:
        await engine.close()
        raise
    return engine


def fit_limits(limits: Limits, payload_max: int) -> Limits:
    """Return ``limits`` with the request and commit sizes lowered to suit JetStream.

    Each commit is stored as one JetStream message, so it must fit in ``payload_max`` bytes.
    """
    room = payload_max - HEADERS_BYTES
    return replace(
        limits,
        inline_commit_ms=0,  # commits wait for the network, so never run them on the loop
        max_request_size=min(limits.max_request_size, room // 3),
        group_bytes_max=min(limits.group_bytes_max, GROUP_BYTES_MAX, room // 8),
        group_writes_max=min(limits.group_writes_max, room // CHANGE_BYTES),
    )
