"""The JetStream engine, which acts as either leader or follower.

Committed messages alone determine the leader. Nodes do not vote or compare clocks.
"""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any, Final, NamedTuple, TypeVar

import msgspec

from landed._internal.clock import Clock
from landed._internal.errors import IncompatibleStorageError, LandedError, StorageError
from landed._internal.instrumentation import EventCallback
from landed.log.limits import Limits
from landed.log.model import Appended, LogResponse, NotLeader, Request, Unknown
from landed.log.model.requests import PlainWrite
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import LogIdentity, ResponseCallback
from landed.log.storage.jetstream.address import StreamAddress, describe_data_loss, query_flushing
from landed.log.storage.jetstream.rules import (
    POLL_SHARE,
    RENEW_SHARE,
    find_config_problems,
    is_snapshot_due,
    may_claim,
    may_respond,
)
from landed.log.storage.jetstream.store import (
    AheadOfStreamError,
    DeposedError,
    JetStreamStore,
    boot_time_s,
)
from landed.log.storage.jetstream.stream import Servers, Snapshots, Stream

# --- Read-only health check of a JetStream log's servers, stream and nodes.

NODES_S = 0.5
"""Seconds to wait for the nodes' status replies."""


class StreamHealth(NamedTuple):
    """The status of a JetStream log's NATS servers, stream and nodes, with any problems found."""

    flushes: dict[str, bool | None]
    """Whether each server flushes before acknowledging, by monitoring address. None if unknown."""
    last: int | None
    """Sequence of the latest message, or None if the stream is missing or has no leader."""
    snapshot: int | None
    """Position of the latest snapshot, if any."""
    nodes: list[dict[str, Any]]
    """Each node's ``address``, ``file``, ``position``, ``sequence`` and ``writes``."""
    faults: list[str]
    """Problems that could lose data or prevent writes."""


def check_health(address: StreamAddress) -> StreamHealth:
    """Query the servers and nodes, and return their status.

    Raises:
        StorageError: No server is reachable.
    """
    flushes = query_flushing(address)
    faults = [why] if (why := describe_data_loss(flushes)) else []
    servers = Servers(address)
    try:
        stream = Stream(servers, address.name, [f"landed.{address.name}"])
        state = stream.state()
        if state is None:
            faults.append(f"Stream {address.name} does not exist or currently has no leader.")
        else:
            faults += find_config_problems(state.config, [f"landed.{address.name}"])
        snapshot = Snapshots(servers, address.name).newest()
        nodes = query_nodes(servers, address)
    finally:
        servers.close()
    if not any(node["writes"] for node in nodes):
        faults.append(
            "No node is the leader. Check that `landed log serve` is running and can reach the "
            "servers."
        )
    return StreamHealth(
        flushes,
        None if state is None else state.last,
        None if snapshot is None else snapshot.position,
        nodes,
        faults,
    )


def query_nodes(servers: Servers, address: StreamAddress) -> list[dict[str, Any]]:
    """Return the status of each running Landed node of this log, as a list sorted by address.

    Each status is a dictionary with the keys ``address``, ``file``, ``position`` (in the log),
    ``sequence`` (in the stream) and ``writes`` (True for the leader).
    """
    replies = servers.request_many(
        status_subject(address), b"", lambda reply: "Status" in reply.headers, within_s=NODES_S
    )
    return sorted((json.loads(reply.data) for reply in replies), key=lambda node: node["address"])


def status_subject(address: StreamAddress) -> str:
    """Return the NATS subject on which the nodes of a log cluster receive status requests."""
    return f"landed.{address.name}.nodes"


# --- Scheduling of the snapshot subprocess.


class SnapshotProcess:
    """A manager of the subprocess that uploads a snapshot of the leader's SQLite file.

    At most one subprocess runs at a time, and killing it is safe.
    """

    def __init__(
        self, store: JetStreamStore, address: StreamAddress, on_event: EventCallback
    ) -> None:
        self._store = store
        self._address = address
        self._on_event = on_event
        self._since_s = boot_time_s()
        self._running: subprocess.Popen[bytes] | None = None
        self._thread: threading.Thread | None = None

    def start_if_due(self) -> None:
        """Start uploading a snapshot of the SQLite file if enough data has changed.

        Does nothing while an upload is running.
        """
        changed = self._store.changed_bytes
        if changed and not self._is_running():
            size = self._address.file.stat().st_size
            if is_snapshot_due(changed, size, boot_time_s() - self._since_s):
                self.start()

    def start(self) -> None:
        """Start a subprocess that uploads a snapshot of the log's SQLite file to JetStream."""
        self._since_s = boot_time_s()
        command = [sys.executable, "-m", "landed.log.storage.jetstream.snapshot_writer"]
        self._running = subprocess.Popen(  # noqa: S603  # fixed command
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        self._thread = threading.Thread(
            target=self._wait, args=(self._running, self._store.changed_bytes), daemon=True
        )
        self._thread.start()

    def _wait(self, process: subprocess.Popen[bytes], changed: int) -> None:
        output, _ = process.communicate(msgspec.json.encode(self._address, enc_hook=str))
        if process.returncode == 0:
            self._store.changed_bytes -= changed
            self._on_event("jetstream.snapshot", {"position": int(output)})
        else:
            self._on_event("jetstream.snapshot_failed", {"error": output.decode(errors="replace")})

    def _is_running(self) -> bool:
        return self._thread is not None and self._thread.is_alive()

    def close(self) -> None:
        """Kill the subprocess that is uploading a snapshot of the log's SQLite file, if any."""
        if self._running is not None and self._thread is not None:
            self._running.kill()
            self._thread.join()


# --- The JetStream engine, which acts as either leader or follower.

START_S: Final = 15.0
"""Seconds to wait at startup for the stream to have a leader."""
_T = TypeVar("_T")


class JetStreamEngine:
    """The ``Engine`` of one node in a cluster that replicates the log through NATS JetStream.

    The leader handles requests, and followers return ``NotLeader``.
    """

    def __init__(
        self,
        servers: Servers,
        address: StreamAddress,
        *,
        limits: Limits,
        clock: Clock,
        on_event: EventCallback,
    ) -> None:
        """Create a JetStream engine. Call ``await open()`` before using it.

        The engine takes ownership of ``servers``, the connection to NATS.
        """
        self._servers = servers
        self._address = address
        self._limits = limits
        self._clock = clock
        self._on_event = on_event
        self._store = JetStreamStore(servers, address, limits=limits)
        self._writer: GroupCommitWriter | None = None
        self._thread = ThreadPoolExecutor(1, "landed-follow")
        self._closing = asyncio.Event()
        self._role: asyncio.Task[None] | None = None
        self._last_error = ""
        self._is_closed = False

    async def open(self) -> None:
        """Start this node by updating its local SQLite file from the JetStream stream.

        The node then keeps copying new commits in the background, and becomes the cluster's leader
        if there is none.

        Raises:
            ConfigurationError, IncompatibleStorageError: The stream is misconfigured or does not
                match the local file.
            StorageError: The NATS servers did not respond.
        """
        until = boot_time_s() + START_S
        while True:
            try:
                await self._run(self._store.follow)
            except StorageError as error:
                # A leader that was just elected may not have applied the newest messages yet.
                is_final = isinstance(error, IncompatibleStorageError) and not isinstance(
                    error, AheadOfStreamError
                )
                if is_final or boot_time_s() >= until:
                    raise
                await asyncio.sleep(0.1)
            else:
                break
        await self._run(partial(self._servers.serve, status_subject(self._address), self._report))
        self._role = asyncio.create_task(self._run_roles())

    @property
    def identity(self) -> LogIdentity:
        """The log's UUID and its restore epoch, which counts restores from a backup."""
        return self._store.identity

    @property
    def position(self) -> int:
        """The position of the last log entry that this node has stored."""
        return self._store.position if self._writer is None else self._writer.position

    @property
    def is_stopped(self) -> bool:
        """Always False, because this engine recovers from a commit with an unknown outcome.

        The node gives up leadership and catches up with the stream again.
        """
        return False

    @property
    def not_leader(self) -> NotLeader | None:
        """A response that redirects clients to the leader, or None if this node is the leader."""
        if self._writer is not None and self._store.ended is None:
            return None
        writer = self._store.writer
        return NotLeader(None if writer == self._address.advertise else writer)

    def submit(self, request: Request, done: ResponseCallback, /) -> None:
        """Submit a request and call ``done`` once with the response. See ``Engine.submit``."""
        rejection = self.not_leader
        if rejection is not None:
            done(rejection)
        else:
            assert self._writer is not None, "this node writes"
            self._writer.submit(request, partial(self._respond, done))

    def _respond(self, done: ResponseCallback, response: LogResponse) -> None:
        """Call ``done`` with ``response``, or ``NotLeader`` if another node may now be leader.

        This prevents a former leader from serving stale reads. A write that was not stored because
        another node became the leader also gets ``NotLeader``.
        """
        if type(response) is not Appended:
            store = self._store
            if type(response) is Unknown and isinstance(store.ended, DeposedError):
                response = self.not_leader or response
            elif not may_respond(response, store.committed_s, boot_time_s(), self._address.lease_s):
                response = NotLeader(None)
        done(response)

    def submit_plain(self, write: PlainWrite, done: ResponseCallback, /) -> None:
        """Submit a write that appends one event, and call ``done`` with the response."""
        self.submit(write.as_write(), done)

    async def close(self) -> None:
        """Finish pending requests, give up leadership and close the local file. Idempotent."""
        self._closing.set()
        if self._role is not None:
            await asyncio.shield(self._role)
        if not self._is_closed:
            self._is_closed = True
            await self._run(self._store.close)
            await self._run(self._servers.close)
            self._thread.shutdown()

    # --- roles

    async def _run_roles(self) -> None:
        while not self._closing.is_set():
            try:
                if await self._follow():
                    await self._write()
            except Exception as error:  # noqa: BLE001  # on any error, become a follower again
                self._log_error(error)
                await self._sleep(self._address.lease_s)

    async def _follow(self) -> bool:
        """Act as a follower: copy new commits to the local file, and watch for a missing leader.

        Return True once this node has become the leader, or False if the engine is closing.
        """
        lease_s = self._address.lease_s
        newest_since_s = reclaimed_s = boot_time_s()
        while not self._closing.is_set():
            try:
                is_new = await self._run(self._store.follow)
                now_s = boot_time_s()
                if is_new:
                    newest_since_s = now_s
                if self._store.is_vacant or may_claim(newest_since_s, now_s, lease_s):
                    newest_since_s = now_s
                    if await self._run(self._claim):
                        return True
                elif now_s - reclaimed_s >= self._limits.reclaim_after_s:
                    reclaimed_s = now_s
                    while await self._run(self._store.reclaim):
                        pass
                self._last_error = ""
            except LandedError as error:
                # No node can write while the stream is unavailable, so restart the lease timer.
                newest_since_s = boot_time_s()
                self._log_error(error)
            await self._sleep(lease_s * POLL_SHARE)
        return False

    def _claim(self) -> bool:
        store = self._store
        if store.is_new and (ahead := self._nodes_ahead()):
            raise StorageError(
                f"The file {ahead} has changes that the stream lacks, so JetStream has lost "
                "data. Stop every node and recreate the stream from that file with "
                "`landed log copy`."
            )
        store.is_new = False
        return store.claim()

    def _nodes_ahead(self) -> str:
        """Return the SQLite file path of a node that has more log entries than this node, or "".

        Call this only after this node has copied the whole JetStream stream. If another node still
        has more entries, the stream has lost data.
        """
        nodes = query_nodes(self._servers, self._address)
        return next((n["file"] for n in nodes if n["position"] > self._store.position), "")

    async def _write(self) -> None:
        """Serve requests as the leader, while renewing the leadership and taking snapshots.

        Return when another node takes over, a commit's outcome is unknown, or the engine closes.
        """
        lease_s, store = self._address.lease_s, self._store
        writer = GroupCommitWriter(
            store, limits=self._limits, clock=self._clock, on_event=self._on_event
        )
        await writer.open()
        self._writer = writer
        self._on_event("jetstream.writes", {"sequence": store.sequence, "position": store.position})
        snapshots = SnapshotProcess(store, self._address, self._on_event)
        try:
            while store.ended is None and not self._closing.is_set():
                snapshots.start_if_due()
                await self._sleep(lease_s * POLL_SHARE)
                with suppress(StorageError):  # recorded in store.ended
                    await self._run(partial(store.renew, lease_s * RENEW_SHARE))
        finally:
            self._on_event("jetstream.steps_down", {"reason": str(store.ended or "closed")})
            await self._run(snapshots.close)
            await writer.close()
            self._writer = None

    def _log_error(self, error: Exception) -> None:
        """Log an error, unless it is the same as the previous one."""
        message = str(error) if isinstance(error, LandedError) else repr(error)
        if message != self._last_error:
            self._last_error = message
            self._on_event("jetstream.cannot_follow", {"error": message})

    async def _sleep(self, seconds: float) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._closing.wait(), seconds)

    async def _run(self, work: Callable[[], _T]) -> _T:
        return await asyncio.get_running_loop().run_in_executor(self._thread, work)

    # --- status requests

    def _report(self) -> bytes:
        store = self._store
        return json.dumps(
            {
                "address": self._address.advertise,
                "file": str(self._address.file.absolute()),
                "sequence": store.sequence,
                "position": store.position,
                "writes": self.not_leader is None,
            }
        ).encode()
