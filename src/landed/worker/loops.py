"""The loop that every background task runs in, wake-ups and lease renewal.

An agent is anything with a ``name`` and ``run_once() -> int``. ``QueueRunner`` is one that claims
work from a queue of the schedule and does several things at once.
"""

from __future__ import annotations

import asyncio
import threading
import traceback
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Any, Final, Generic, Protocol, TypeVar
from uuid import UUID

from landed._internal.errors import StorageError
from landed._internal.instrumentation import EventCallback
from landed.db.database import WorkerDatabase
from landed.worker import queue

# --- Tells the workers of this process that something was committed, so that they need not poll for it.
#
# A lost wake-up costs latency and nothing else: every worker also looks by itself.

Notify = Callable[[], None]
"""Say that there may be work. From any thread; does not wait, and does not fail."""


def silent() -> None:
    """Notifies no worker."""


class Wakeup:
    """Wakes an application's workers in this process, which may run on other event loops."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._hearing: tuple[tuple[asyncio.AbstractEventLoop, Notify], ...] = ()

    @contextmanager
    def heard(self, wake: Notify) -> Iterator[None]:
        """Have ``wake`` called on this event loop at every ``notify`` within the block."""
        mine = (asyncio.get_running_loop(), wake)
        with self._lock:
            self._hearing = (*self._hearing, mine)
        try:
            yield
        finally:
            with self._lock:
                self._hearing = tuple(one for one in self._hearing if one is not mine)

    def notify(self) -> None:
        """There may be work. To be called after the commit: before it, nothing is found."""
        for loop, wake in self._hearing:
            try:
                loop.call_soon_threadsafe(wake)
            except RuntimeError:  # that loop was closed with its worker still on it
                continue


# --- The shape of every agent: a bounded amount of work at a time, again and again until the stop.

W = TypeVar("W")

IDLE_MIN_S: Final = 0.02
"""First rest of an agent that found nothing; each further one is twice as long."""
IDLE_MAX_S: Final = 1.0
"""Longest rest: how late work is found when every wake-up is lost."""
NUDGE_S: Final = 0.02
"""Wake-ups from finished work are gathered for so long, or a busy worker would do nothing but query."""
GRACE_S: Final = 10.0
"""After the stop, what is under way may finish within this time."""


class Loop(Protocol):
    """Something that works in the background."""

    @property
    def name(self) -> str: ...

    async def run_once(self) -> int:
        """Do a bounded amount of work; return how much there was. 0: nothing is due."""
        ...


class WorkerRun:
    """One run of a worker, as its agents see it: wake-ups, and the stop.

    A lost wake-up costs latency and nothing else.
    """

    def __init__(self, *, grace_s: float = GRACE_S, idle_max_s: float = IDLE_MAX_S) -> None:
        self.grace_s = grace_s
        self.idle_max_s = idle_max_s
        self._stopping = asyncio.Event()
        self._woken = asyncio.Event()
        self._nudge: asyncio.TimerHandle | None = None
        self._hurried: dict[str, float] = {}

    @property
    def is_stopping(self) -> bool:
        return self._stopping.is_set()

    def stop(self) -> None:
        """Claim nothing more. What is under way gets its grace."""
        self._stopping.set()
        self.wake()

    def wake(self) -> None:
        """There may be work: resting agents look again at once."""
        woken, self._woken = self._woken, asyncio.Event()
        woken.set()

    @property
    def now(self) -> asyncio.Event:
        """This moment: set by the next wake-up."""
        return self._woken

    def hurry(self, by: str = "") -> None:
        """Something was committed, by this agent or elsewhere: wake at once, but not for each of many."""
        now = asyncio.get_running_loop().time()
        if now - self._hurried.get(by, -NUDGE_S) < NUDGE_S:
            self.nudge()
            return
        self._hurried[by] = now
        self.wake()

    def nudge(self) -> None:
        """Something was done, and may have made work for another queue: wake, but not for each."""
        if self._nudge is None and not self.is_stopping:
            loop = asyncio.get_running_loop()
            self._nudge = loop.call_later(NUDGE_S, self._nudged)

    def _nudged(self) -> None:
        self._nudge = None
        self.wake()

    async def rest(
        self, seconds: float, *, is_wakeful: bool = True, since: asyncio.Event | None = None
    ) -> None:
        """Rest until a wake-up or the stop, or for so long; only the stop ends a sound rest.

        Args:
            seconds: the longest.
            is_wakeful: False for a sound rest.
            since: the moment (``now``) from which on a wake-up counts; None: from here on.
        """
        end = (since or self._woken) if is_wakeful else self._stopping
        if self.is_stopping:
            return
        try:
            async with asyncio.timeout(seconds):
                await end.wait()
        except TimeoutError:
            return

    async def stopped(self) -> None:
        """Wait for the stop."""
        await self._stopping.wait()


class IdleBackoff:
    """How long to rest: twice as long each time nothing was found."""

    def __init__(self, worker_run: WorkerRun, *, is_wakeful: bool = True) -> None:
        self._worker_run = worker_run
        self._is_wakeful = is_wakeful
        self._idle_s = IDLE_MIN_S
        self._since: asyncio.Event | None = None

    def looks(self) -> None:
        """A look begins: what wakes while it goes on may have come too late for it."""
        self._since = self._worker_run.now

    def found(self) -> None:
        """Work was found: the next rest is short again."""
        self._idle_s = IDLE_MIN_S

    async def take(self) -> None:
        """Rest once."""
        idle_s = min(self._idle_s, self._worker_run.idle_max_s)
        self._idle_s = min(self._idle_s * 2, self._worker_run.idle_max_s)
        since, self._since = self._since, None
        await self._worker_run.rest(idle_s, is_wakeful=self._is_wakeful, since=since)


async def run(agent: Loop, worker_run: WorkerRun, *, note: EventCallback) -> None:
    """Run an agent until the stop. A failure of one round is noted, and the next one comes.

    An agent with a ``run`` of its own (``QueueRunner``) is run by that. At the stop, a round that is
    under way gets the grace, and is then cancelled.
    """
    if isinstance(agent, QueueRunner):
        await agent.run(worker_run)
        return
    # What only time brings (deadlines) is not hurried by what others did.
    rest = IdleBackoff(worker_run, is_wakeful=not getattr(agent, "ignores_wakeups", False))
    while not worker_run.is_stopping:
        done = 0
        rest.looks()
        round_ = asyncio.ensure_future(agent.run_once())
        await until_stopped(worker_run, {round_})
        try:
            done = await round_
        except asyncio.CancelledError:
            if not worker_run.is_stopping:
                raise
        except Exception as e:  # noqa: BLE001  # one agent's failure must not stop the others
            report_failure(note, agent.name, e)
        if done:
            rest.found()
            worker_run.nudge()
        else:
            await rest.take()


async def until_stopped(worker_run: WorkerRun, tasks: set[asyncio.Future[int]]) -> None:
    """Wait for tasks; once the stop has come, for the grace only, then cancel what is left."""
    stopped: asyncio.Future[None] = asyncio.ensure_future(worker_run.stopped())
    try:
        pending = set(tasks)
        while pending and not worker_run.is_stopping:
            waited: set[asyncio.Future[Any]] = {*pending, stopped}
            await asyncio.wait(waited, return_when="FIRST_COMPLETED")
            pending = {task for task in pending if not task.done()}
        if pending:
            _, pending = await asyncio.wait(pending, timeout=worker_run.grace_s)
    finally:
        stopped.cancel()
        left = [task for task in tasks if not task.done()]
        for task in left:
            task.cancel()
        if left:
            await asyncio.gather(*left, return_exceptions=True)


def report_failure(note: EventCallback, name: str, error: BaseException) -> None:
    """Note that a round, or an item of work, failed; storage's failures are told from our own.

    An error that is not ours is named by its class and its line: its text may hold a payload.
    """
    if isinstance(error, StorageError):
        note("worker.storage_failed", {"agent": name, "detail": str(error)[:500]})
        return
    frames = traceback.extract_tb(error.__traceback__)
    line = f"{frames[-1].filename}:{frames[-1].lineno}" if frames else ""
    note("worker.loop_failed", {"agent": name, "error": type(error).__name__, "at": line})


class QueueRunner(ABC, Generic[W]):
    """Claims work of one queue and does up to ``slots`` items at once.

    Each queue has its own slots, so that a slow recipient holds up no other.
    """

    def __init__(self, name: str, *, slots: int, note: EventCallback) -> None:
        self.name = name
        self.slots = slots
        self.is_idle = True
        """Whether nothing that was taken before is still at work, when more is taken."""
        self.is_alone = False
        """Whether what was taken last may end the process: nothing is taken beside it."""
        self._note = note
        self._has_room = asyncio.Event()

    @abstractmethod
    async def take(self, limit: int) -> Sequence[W]:
        """Claim and load at most ``limit`` items of work, oldest first."""

    @abstractmethod
    async def work(self, item: W) -> None:
        """Do one item. What it cannot finish is claimed again when its lease ends."""

    def room(self, held: int) -> int:
        """How many slots are free, while so many are taken up."""
        return self.slots - held

    def notify_room(self) -> None:
        """Report that ``room`` has grown although no item has finished."""
        self._has_room.set()

    async def run_once(self) -> int:
        """Claim what the slots allow, do it, and return how much it was."""
        items = await self.take(self.room(0))
        await asyncio.gather(*(self._guarded(item) for item in items))
        return len(items)

    async def run(self, worker_run: WorkerRun) -> None:
        """Claim as slots become free, until the stop; then let open work finish within the grace.

        Whatever is left then is cancelled and stays open: its attempt is rescued later, and never
        rewritten to be sent again.
        """
        rest = IdleBackoff(worker_run)
        running: set[asyncio.Future[None]] = set()

        def _done(task: asyncio.Future[None]) -> None:
            running.remove(task)
            if running:
                worker_run.nudge()
            else:
                # Nothing more is coming that the next queue could wait for.
                worker_run.hurry(self.name)

        try:
            while not worker_run.is_stopping:
                rest.looks()
                items = await self._taken(self._free_beside(running))
                for item in items:
                    task: asyncio.Future[None] = asyncio.ensure_future(self._guarded(item))
                    running.add(task)
                    task.add_done_callback(_done)
                if items:
                    rest.found()
                if running and self._free_beside(running) <= 0:
                    await self._until_a_slot_is_free(set(running), worker_run)
                elif not items:
                    await rest.take()
            if running:
                await asyncio.wait(set(running), timeout=worker_run.grace_s)
        finally:
            left = list(running)
            for task in left:
                task.cancel()
            await asyncio.gather(*left, return_exceptions=True)
            if left:
                self._note("worker.loop_left_open", {"agent": self.name, "count": len(left)})

    def _free_beside(self, running: set[asyncio.Future[None]]) -> int:
        """How many slots may be filled beside what is at work."""
        self.is_idle = not running
        return 0 if running and self.is_alone else self.room(len(running))

    async def _taken(self, limit: int) -> Sequence[W]:
        if limit <= 0:
            return ()
        self.is_alone = False
        try:
            return await self.take(limit)
        except Exception as e:  # noqa: BLE001  # the next round comes
            report_failure(self._note, self.name, e)
            return ()

    async def _guarded(self, item: W) -> None:
        try:
            await self.work(item)
        except Exception as e:  # noqa: BLE001  # one item's failure must not stop the others
            report_failure(self._note, self.name, e)

    async def _until_a_slot_is_free(
        self, running: set[asyncio.Future[None]], worker_run: WorkerRun
    ) -> None:
        stopped = asyncio.ensure_future(worker_run.stopped())
        self._has_room.clear()
        has_room = asyncio.ensure_future(self._has_room.wait())
        try:
            waited: set[asyncio.Future[Any]] = {*running, stopped, has_room}
            await asyncio.wait(waited, return_when="FIRST_COMPLETED")
        finally:
            has_room.cancel()
            stopped.cancel()


async def shielded(work: Coroutine[object, object, W]) -> W:
    """Finish some work even if the task that waits for it is cancelled; the cancellation comes after."""
    task = asyncio.ensure_future(work)
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        await asyncio.wait({task})
        if not task.cancelled():
            task.exception()
        raise


# --- Leases that are renewed while their work is under way, so that they can be short.

LEASE_S: Final = 10.0
"""Length of a renewed lease: how long the work of a killed worker waits for another one."""
_RENEWALS: Final = 3
"""In the time of one lease, so that one or two may fail."""


class Leases:
    """The claims that one agent works on. A lost lease costs work done twice, no effect."""

    def __init__(self, database: WorkerDatabase, *, lease_s: float) -> None:
        self._database = database
        self._lease_s = lease_s
        self._held: dict[UUID, queue.Claim] = {}

    def hold(self, claims: Iterable[queue.Claim]) -> None:
        """Renew these from now on."""
        self._held |= {claim.work_id: claim for claim in claims}

    def let_go(self, claims: Iterable[queue.Claim]) -> None:
        """These are finished, or given back."""
        for claim in claims:
            self._held.pop(claim.work_id, None)

    @asynccontextmanager
    async def kept(self) -> AsyncIterator[None]:
        """Renew what is held, as long as the block runs."""
        renewing = asyncio.create_task(self._renew(), name="landed leases")
        try:
            yield
        finally:
            renewing.cancel()
            await asyncio.gather(renewing, return_exceptions=True)

    async def _renew(self) -> None:
        lease_us = int(self._lease_s * 1_000_000)
        while True:
            await asyncio.sleep(self._lease_s / _RENEWALS)
            claims = list(self._held.values())
            if claims:
                with suppress(StorageError):  # the next renewal comes, or another worker takes over
                    await self._database.transact(
                        lambda db, claims=claims: queue.renew(  # type: ignore[misc]
                            db, claims, lease_us=lease_us
                        ),
                        is_durable=False,
                    )
