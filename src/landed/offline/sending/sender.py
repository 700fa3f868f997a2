"""The loop that sends queued events in order, with their stored sequences and no expected version."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from random import Random
from typing import Final, NamedTuple, Protocol, TypeVar

from landed.log.client.log import Log
from landed.log.errors import BusyError
from landed.offline.entries import UNKNOWN_OUTCOME_REASON, Blocked, ConfirmedRun, Run
from landed.offline.errors import SendingFaultError
from landed.offline.recovery.plan import Recovered, plan_repair
from landed.offline.sending.answers import SendAction, choose_action
from landed.offline.sending.landing import Committed, RunRejected, append_run
from landed.offline.sending.taken_numbers import (
    NotVisible,
    Regressed,
    owners_of,
)
from landed.offline.store import QueueStore
from landed.shared.errors import ConfigurationError, LandedError, OutcomeUnknownError
from landed.shared.instrumentation import EventCallback

T = TypeVar("T")

_HUNG_UP: Final = frozenset({"eof", "reset"})


class InThread(Protocol):
    """A callable that runs a function in the thread that accesses the queue file."""

    def __call__(self, work: Callable[[], T], /) -> Awaitable[T]:
        """Run ``work`` and return its result."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SendingPolicy:
    """Timeouts and backoff for syncing, in seconds. The number of retries is unlimited."""

    attempt_timeout_s: float = 30.0
    backoff_first_s: float = 0.5
    """Upper bound of the first delay, doubled after each failure.

    A delay is 50 to 100% of the bound.
    """
    backoff_max_s: float = 60.0

    def __post_init__(self) -> None:
        if not 0 < self.backoff_first_s <= self.backoff_max_s or not self.attempt_timeout_s > 0:
            raise ConfigurationError(
                "attempt_timeout_s and backoff_first_s must be above 0, and backoff_max_s "
                "must be at least backoff_first_s."
            )

    def pause_s(self, failures: int, rng: Random) -> float:
        """Return the delay in seconds after the given number of consecutive failures."""
        most = min(self.backoff_max_s, self.backoff_first_s * 2.0 ** min(failures - 1, 30))
        return most * (0.5 + 0.5 * rng.random())


class Synced(NamedTuple):
    """The result of a sync."""

    landed: int
    """The number of events that this sync confirmed to be in the log."""
    left: int
    """The number of events still queued, including blocked ones."""
    blocked: tuple[Blocked, ...]
    is_in_time: bool
    """False if the sync timed out before all unblocked events were sent."""
    last_error: str | None
    """The error that caused the last backoff, or None."""
    recovered: Recovered
    """The repairs made because the queue was restored from a backup or copied."""


class Sender:
    """Sends a store's events to a log. The queue runs only one sender at a time."""

    def __init__(
        self,
        store: QueueStore,
        log: Log,
        *,
        in_thread: InThread,
        policy: SendingPolicy,
        rng: Random,
        on_event: EventCallback,
        connected: asyncio.Event,
    ) -> None:
        self._store = store
        self._log = log
        self._in_thread = in_thread
        self._policy = policy
        self._rng = rng
        self._on_event = on_event
        self._connected = connected
        self._failures = 0
        self._singly: dict[int, int] = {}
        """Aggregates that are sent one event at a time up to a sequence, to isolate a failing
        event.
        """
        self._hung_up: tuple[int, int] | None = None
        """The aggregate and first sequence of the last request, if its connection closed without a
        response.
        """
        self.landed = 0
        self.last_error: str | None = None
        self.recovered = Recovered((), (), ())

    async def run(self) -> None:
        """Send until no unblocked events remain.

        Raises:
            SendingFaultError: The log's response indicates a bug.
            PoolClosedError: The log was closed.
        """
        confirmed: ConfirmedRun | None = None
        after = 0
        while True:
            run = await self._take(confirmed, after)
            if run is None:
                await self._in_thread(self._store.renew_identity)
                return
            after = run.aggregate
            confirmed = await self._send(run)

    async def _take(self, confirmed: ConfirmedRun | None, after: int) -> Run | None:
        store, most = self._store, self._store.limits.run_events_max
        # If one aggregate is sent event by event, all are. This is rare and brief.
        events_max = 1 if self._singly else most
        return await self._in_thread(
            lambda: store.take(confirmed, after=after, events_max=events_max)
        )

    async def _send(self, run: Run) -> ConfirmedRun | None:
        timeout_s = self._policy.attempt_timeout_s
        try:
            found = await append_run(
                self._log, run, client_id=self._store.client_id, timeout_s=timeout_s
            )
        except LandedError as error:
            if isinstance(error, SendingFaultError) or choose_action(error) is SendAction.RAISE:
                raise
            await self._pause(error, self._isolate_failing_event(run, error))
            return None
        match found:
            case Committed(upto, version):
                return self._confirm(run, upto, "taken" if version is None else "fresh")
            case RunRejected(code, reason):
                await self._block(run, code=code, reason=reason)
            case NotVisible():
                await self._block(run, code=0, reason=UNKNOWN_OUTCOME_REASON)
            case Regressed():
                await self._recover(run, found)
        return None

    def _confirm(self, run: Run, upto: int, how: str) -> ConfirmedRun:
        count = sum(entry.client_seq <= upto for entry in run.entries)
        self._failures = 0
        self.landed += count
        if upto >= self._singly.get(run.aggregate, upto + 1):
            del self._singly[run.aggregate]
        fields = {"key": str(run.key), "first": run.first, "last": upto, "events": count}
        self._on_event("offline.landed", {**fields, "how": how})
        return ConfirmedRun(run, upto)

    def _isolate_failing_event(self, run: Run, error: LandedError) -> str:
        """Isolate an event that keeps closing the connection, for example due to its size.

        After two disconnects, the run is sent one event at a time. Returns a description of the
        event once it is identified, and otherwise an empty string.
        """
        is_hung_up = isinstance(error, OutcomeUnknownError) and error.reason in _HUNG_UP
        sent = (run.aggregate, run.first) if is_hung_up else None
        before, self._hung_up = self._hung_up, sent
        if sent is None or sent != before:
            return ""
        self._singly.setdefault(run.aggregate, run.last)
        if len(run.entries) > 1:
            return ""
        size = len(run.entries[0].value)
        return f" (repeatedly for event {run.first} of {run.key}, sent alone with {size} bytes)"

    async def _block(self, run: Run, *, code: int, reason: str) -> None:
        await self._in_thread(lambda: self._store.block(run, code=code, reason=reason))
        self._singly.pop(run.aggregate, None)
        fields = {"key": str(run.key), "client_seq": run.first, "code": code, "reason": reason}
        self._on_event("offline.blocked", fields)

    # --- retries and recovery ---

    async def _pause(self, error: LandedError, about: str = "") -> None:
        """Back off after a failure. ``connected`` ends the delay early."""
        self._failures += 1
        self.last_error = f"{error}{about}"
        pause_s = self._policy.pause_s(self._failures, self._rng)
        if isinstance(error, BusyError):
            pause_s = max(pause_s, min(error.retry_after_s or 0.0, self._policy.backoff_max_s))
        self._on_event("offline.held", {"reason": self.last_error, "pause_s": round(pause_s, 3)})
        try:
            async with asyncio.timeout(pause_s):
                await self._connected.wait()
        except TimeoutError:
            return
        self._connected.clear()
        self._failures = 0

    async def _recover(self, run: Run, found: Regressed) -> None:
        """Repair an aggregate's queue after the file was restored or copied."""
        store, key = self._store, run.key
        fields = {"key": str(key), "sent": run.attempted_seq, "seen": found.highest_seq}
        self._on_event("offline.regressed", fields)
        await self._in_thread(lambda: store.record_rejection(run))
        pending = await self._in_thread(lambda: store.pending(key))
        entries = tuple([entry for _, entry in pending])
        first = entries[0].client_seq
        try:
            owners = await owners_of(self._log, key, client_id=store.client_id, first=first)
        except LandedError as failed:
            await self._pause(failed)
            return
        repair = plan_repair(run.aggregate, key, entries, owners=owners, reported=found.highest_seq)
        recovered = await self._in_thread(lambda: store.repair(repair))
        before = self.recovered
        self.recovered = Recovered(
            before.synced + recovered.synced,
            before.renumbered + recovered.renumbered,
            before.stuck + recovered.stuck,
        )
        for old, new in recovered.renumbered:
            self._on_event("offline.renumbered", {"old": old, "new": new})
