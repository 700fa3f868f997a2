"""One of several nodes: it follows the log, or writes it, and tells callers who writes.

Which of the two is decided by committed messages alone. Nodes do not vote, and compare no clocks.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Final, TypeVar

from landed.log.limits import Limits
from landed.log.rules import Appended, LogResponse, NotLeader, Request, Unknown
from landed.log.rules.writes import PlainWrite
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import LogIdentity, OnAnswer
from landed.log.storage.jetstream.address import StreamAddress
from landed.log.storage.jetstream.background import SnapshotProcess
from landed.log.storage.jetstream.examine import nodes_of, subject_of_nodes
from landed.log.storage.jetstream.finding import AheadOfStreamError
from landed.log.storage.jetstream.rules import LOOK_SHARE, RENEW_SHARE, may_answer, may_claim
from landed.log.storage.jetstream.servers import Servers
from landed.log.storage.jetstream.store import DeposedError, JetStreamStore, awake_s
from landed.shared.clock import Clock
from landed.shared.errors import IncompatibleStorageError, LandedError, StorageError
from landed.shared.instrumentation import EventCallback

START_S: Final = 15.0
"""How long a start waits for the stream to have a leader."""
_T = TypeVar("_T")


class JetStreamEngine:
    """See ``Engine``. Changes and reads are answered by the node that writes; others name it."""

    def __init__(
        self,
        servers: Servers,
        address: StreamAddress,
        *,
        limits: Limits,
        clock: Clock,
        on_event: EventCallback,
    ) -> None:
        """``await open()`` first. The engine owns the connection from here on."""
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
        self._told = ""
        self._is_closed = False

    async def open(self) -> None:
        """Take over what the stream has; then follow it, and write when no other node does.

        Raises:
            ConfigurationError, StorageForeignError: this file and this stream do not go together.
            StorageError: the servers do not answer.
        """
        until = awake_s() + START_S
        while True:
            try:
                await self._run(self._store.follow)
            except StorageError as error:
                # A leader that was just elected may not have applied the newest messages yet.
                is_final = isinstance(error, IncompatibleStorageError) and not isinstance(
                    error, AheadOfStreamError
                )
                if is_final or awake_s() >= until:
                    raise
                await asyncio.sleep(0.1)
            else:
                break
        await self._run(
            partial(self._servers.answer, subject_of_nodes(self._address), self._report)
        )
        self._role = asyncio.create_task(self._take_turns())

    @property
    def identity(self) -> LogIdentity:
        return self._store.identity

    @property
    def position(self) -> int:
        """Of the newest entry that this node has."""
        return self._store.position if self._writer is None else self._writer.position

    @property
    def is_stopped(self) -> bool:
        """After a commit in doubt it follows again, and learns what became of it."""
        return False

    @property
    def not_leader(self) -> NotLeader | None:
        """What to answer while another node writes; None while this one does."""
        if self._writer is not None and self._store.ended is None:
            return None
        writer = self._store.writer
        return NotLeader(None if writer == self._address.advertise else writer)

    def submit(self, request: Request, done: OnAnswer, /) -> None:
        """See ``Engine.submit``."""
        refusal = self.not_leader
        if refusal is not None:
            done(refusal)
        else:
            assert self._writer is not None, "this node writes"
            self._writer.submit(request, partial(self._answer, done))

    def _answer(self, done: OnAnswer, answer: LogResponse) -> None:
        """Pass on what is true now (rule J4).

        What waited for a commit when another node took over did not land, and is told so (rule J2).
        """
        if type(answer) is not Appended:
            store = self._store
            if type(answer) is Unknown and isinstance(store.ended, DeposedError):
                answer = self.not_leader or answer
            elif not may_answer(answer, store.committed_s, awake_s(), self._address.lease_s):
                answer = NotLeader(None)
        done(answer)

    def submit_plain(self, write: PlainWrite, done: OnAnswer, /) -> None:
        """See ``Engine.submit_plain``."""
        self.submit(write.as_write(), done)

    async def close(self) -> None:
        """Finish what was submitted, step down, and let go of the file. Idempotent."""
        self._closing.set()
        if self._role is not None:
            await asyncio.shield(self._role)
        if not self._is_closed:
            self._is_closed = True
            await self._run(self._store.close)
            await self._run(self._servers.close)
            self._thread.shutdown()

    # --- roles

    async def _take_turns(self) -> None:
        while not self._closing.is_set():
            try:
                if await self._follow():
                    await self._write()
            except Exception as error:  # noqa: BLE001  # whatever it is, this node follows again
                self._tell(error)
                await self._rest(self._address.lease_s)

    async def _follow(self) -> bool:
        """Follow until this node is the writer; False if it is closed before."""
        lease_s = self._address.lease_s
        newest_since_s = reclaimed_s = awake_s()
        while not self._closing.is_set():
            try:
                is_new = await self._run(self._store.follow)
                now_s = awake_s()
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
                self._told = ""
            except LandedError as error:
                # While the stream has no leader nobody can write, which says nothing about the writer.
                newest_since_s = awake_s()
                self._tell(error)
            await self._rest(lease_s * LOOK_SHARE)
        return False

    def _claim(self) -> bool:
        store = self._store
        if store.is_new and (ahead := self._nodes_ahead()):
            raise StorageError(
                f"{ahead} has changes that the stream lacks: stop every node, and make the stream anew "
                "from that node's file with landed copy"
            )
        store.is_new = False
        return store.claim()

    def _nodes_ahead(self) -> str:
        """A node whose file holds more than the stream; a new file cannot tell (rule J7)."""
        nodes = nodes_of(self._servers, self._address)
        return next((n["file"] for n in nodes if n["position"] > self._store.position), "")

    async def _write(self) -> None:
        """Write until another node does, or the outcome of a commit is unknown."""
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
                await self._rest(lease_s * LOOK_SHARE)
                with suppress(StorageError):  # `ended` says it
                    await self._run(partial(store.renew, lease_s * RENEW_SHARE))
        finally:
            self._on_event("jetstream.steps_down", {"reason": str(store.ended or "closed")})
            await self._run(snapshots.close)
            await writer.close()
            self._writer = None

    def _tell(self, error: Exception) -> None:
        """Note what keeps this node from taking part, once."""
        told = str(error) if isinstance(error, LandedError) else repr(error)
        if told != self._told:
            self._told = told
            self._on_event("jetstream.cannot_follow", {"error": told})

    async def _rest(self, seconds: float) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._closing.wait(), seconds)

    async def _run(self, work: Callable[[], _T]) -> _T:
        return await asyncio.get_running_loop().run_in_executor(self._thread, work)

    # --- what other nodes and the operator ask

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
