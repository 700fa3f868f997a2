"""The loop that sends a queue: in order, without expected versions, each event under its own number.

taken_numbers.py decides what a refused number means; offline/store.py keeps the state.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from random import Random
from typing import Final, NamedTuple, Protocol, TypeVar

from landed.log.client.log import Log
from landed.log.errors import BusyError
from landed.offline.entries import CANNOT_TELL, Blocked, Run, SettledNumbers
from landed.offline.errors import SendingFaultError
from landed.offline.recovery.plan import Recovered, plan_repair
from landed.offline.sending.answers import Next, after_write
from landed.offline.sending.landing import InLog, NotTaken, land
from landed.offline.sending.taken_numbers import (
    NotShown,
    Regressed,
    owners_of,
)
from landed.offline.store import QueueStore
from landed.shared.errors import ConfigurationError, LandedError, OutcomeUnknownError
from landed.shared.instrumentation import EventCallback

T = TypeVar("T")

_HUNG_UP: Final = frozenset({"eof", "reset"})


class InThread(Protocol):
    """Run a function on the one thread that touches the file."""

    def __call__(self, work: Callable[[], T], /) -> Awaitable[T]: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class SendingPolicy:
    """Timeouts and pauses of a sync, in seconds. It tries without limit."""

    attempt_timeout_s: float = 30.0
    backoff_first_s: float = 0.5
    """Upper bound of the first pause; it doubles. The pause is drawn between half of it and it."""
    backoff_max_s: float = 60.0

    def __post_init__(self) -> None:
        if not 0 < self.backoff_first_s <= self.backoff_max_s or not self.attempt_timeout_s > 0:
            raise ConfigurationError(
                "attempt_timeout_s and backoff_first_s are above 0, backoff_max_s not below the latter"
            )

    def pause_s(self, failures: int, rng: Random) -> float:
        """The pause after so many failures in a row, the first being 1."""
        most = min(self.backoff_max_s, self.backoff_first_s * 2.0 ** min(failures - 1, 30))
        return most * (0.5 + 0.5 * rng.random())


class Synced(NamedTuple):
    """The result of a sync."""

    landed: int
    """Events that the log was found to hold, this time."""
    left: int
    """Events still queued, blocked ones included."""
    blocked: tuple[Blocked, ...]
    is_in_time: bool
    """False: the time was up before everything sendable was sent."""
    last_trouble: str | None
    """Why the last pause was made; None if there was none."""
    recovered: Recovered
    """What was put right because the store had been restored from a backup, or copied."""


class Sender:
    """Sends what a store holds to a log. ``DeviceQueue`` sees to it that a store has one at a time."""

    def __init__(
        self,
        store: QueueStore,
        log: Log,
        *,
        in_thread: InThread,
        policy: SendingPolicy,
        rng: Random,
        note: EventCallback,
        connected: asyncio.Event,
    ) -> None:
        self._store = store
        self._log = log
        self._do = in_thread
        self._policy = policy
        self._rng = rng
        self._note = note
        self._connected = connected
        self._failures = 0
        self._singly: dict[int, int] = {}
        """Aggregates whose events go one by one up to a number, to find the one at fault."""
        self._hung_up: tuple[int, int] | None = None
        """Aggregate and first number of the last request, if the connection ended without an answer."""
        self.landed = 0
        self.trouble: str | None = None
        self.recovered = Recovered((), (), ())

    async def run(self) -> None:
        """Send until nothing is left that may be sent.

        Raises:
            SendingFaultError: a bug.
            PoolClosedError: the log was closed.
        """
        settled: SettledNumbers | None = None
        after = 0
        while True:
            run = await self._take(settled, after)
            if run is None:
                await self._do(self._store.renew_identity)
                return
            after = run.aggregate
            settled = await self._send(run)

    async def _take(self, settled: SettledNumbers | None, after: int) -> Run | None:
        store, most = self._store, self._store.limits.run_events_max
        # While any aggregate is sent event by event, all are: simple, rare, and soon over.
        events_max = 1 if self._singly else most
        return await self._do(lambda: store.take(settled, after=after, events_max=events_max))

    async def _send(self, run: Run) -> SettledNumbers | None:
        timeout_s = self._policy.attempt_timeout_s
        try:
            found = await land(self._log, run, client_id=self._store.client_id, timeout_s=timeout_s)
        except LandedError as error:
            if isinstance(error, SendingFaultError) or after_write(error) is Next.RAISE:
                raise
            await self._pause(error, self._suspect(run, error))
            return None
        match found:
            case InLog(upto, version):
                return self._is_in(run, upto, "taken" if version is None else "fresh")
            case NotTaken(code, reason):
                await self._block(run, code=code, reason=reason)
            case NotShown():
                await self._block(run, code=0, reason=CANNOT_TELL)
            case Regressed():
                await self._recover(run, found)
        return None

    def _is_in(self, run: Run, upto: int, how: str) -> SettledNumbers:
        count = sum(entry.client_seq <= upto for entry in run.entries)
        self._failures = 0
        self.landed += count
        if upto >= self._singly.get(run.aggregate, upto + 1):
            del self._singly[run.aggregate]
        fields = {"key": str(run.key), "first": run.first, "last": upto, "events": count}
        self._note("offline.landed", {**fields, "how": how})
        return SettledNumbers(run, upto)

    def _suspect(self, run: Run, error: LandedError) -> str:
        """Find the event that ends its connection twice: some servers refuse too large requests that way.

        Such a run is sent one by one from then on. Returns a description of the event, once it is known.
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
        return f"; again for event {run.first} of {run.key} alone, with {size} bytes"

    async def _block(self, run: Run, *, code: int, reason: str) -> None:
        await self._do(lambda: self._store.block(run, code=code, reason=reason))
        self._singly.pop(run.aggregate, None)
        fields = {"key": str(run.key), "client_seq": run.first, "code": code, "reason": reason}
        self._note("offline.blocked", fields)

    # --- again --------------------------------------------------------------------------------

    async def _pause(self, error: LandedError, about: str = "") -> None:
        """Pause; ``connected`` ends the pause early."""
        self._failures += 1
        self.trouble = f"{error}{about}"
        pause_s = self._policy.pause_s(self._failures, self._rng)
        if isinstance(error, BusyError):
            pause_s = max(pause_s, min(error.retry_after_s or 0.0, self._policy.backoff_max_s))
        self._note("offline.held", {"reason": self.trouble, "pause_s": round(pause_s, 3)})
        try:
            async with asyncio.timeout(pause_s):
                await self._connected.wait()
        except TimeoutError:
            return
        self._connected.clear()
        self._failures = 0

    async def _recover(self, run: Run, found: Regressed) -> None:
        """The store was restored or copied: compare the aggregate with the log, and go on."""
        store, key = self._store, run.key
        fields = {"key": str(key), "sent": run.attempted_seq, "seen": found.highest_seq}
        self._note("offline.regressed", fields)
        await self._do(lambda: store.refused(run))
        pending = await self._do(lambda: store.pending(key))
        entries = tuple([entry for _, entry in pending])
        first = entries[0].client_seq
        try:
            owners = await owners_of(self._log, key, client_id=store.client_id, first=first)
        except LandedError as failed:
            await self._pause(failed)
            return
        repair = plan_repair(run.aggregate, key, entries, owners=owners, reported=found.highest_seq)
        recovered = await self._do(lambda: store.repair(repair))
        before = self.recovered
        self.recovered = Recovered(
            before.synced + recovered.synced,
            before.renumbered + recovered.renumbered,
            before.stuck + recovered.stuck,
        )
        for old, new in recovered.renumbered:
            self._note("offline.renumbered", {"old": old, "new": new})
