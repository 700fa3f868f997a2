"""The faults of a simulated run: how late, how lossy, how slow. All of them, on one page.

Probabilities are 0 to 1; spans are (low, high) in virtual seconds and drawn evenly between them.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from random import Random
from typing import TYPE_CHECKING, Final

from landed._internal.errors import LandedError, OutcomeUnknownError
from landed.log.errors import SequenceInFlightError, SequenceTakenError, VersionConflictError
from landed.log.model import Appended, Write

if TYPE_CHECKING:
    from landed.log.client.base import Log


# --- The faults of a simulated run: how late, how lossy, how slow. All of them, on one page.

Span = tuple[float, float]


@dataclass(frozen=True, slots=True, kw_only=True)
class FaultSettings:
    """What may go wrong, and how often. The default: small delays and no fault."""

    # --- the network
    latency_s: Span = (0.0002, 0.0006)
    """One way, each segment. Bytes of one direction never overtake each other."""
    stall: float = 0.0
    """A segment, and all behind it, arrives late by ``stall_s``: often after its sender gave up."""
    stall_s: Span = (0.5, 8.0)
    split: float = 0.0
    """A write arrives in pieces."""
    merge: float = 0.0
    """A write arrives together with the one before it."""
    refuse: float = 0.0
    """A dial is refused."""
    unanswered: float = 0.0
    """A dial is never answered."""
    lose_before: float = 0.0
    """A write of the dialling side does not reach its peer, and neither does anything after it."""
    lose_after: float = 0.0
    """A write of the dialling side arrives whole; the answer never comes back."""
    reset: float = 0.0
    """The connection is reset at some byte of a write, of either side."""
    half_close: float = 0.0
    """The receiver sees the end of the stream at some byte of a write, of either side."""
    silence: float = 0.5
    """The share of lost writes after which no side sees anything; the others end in a reset."""

    # --- threads
    executor_s: Span = (0.0001, 0.0003)
    """From hand-over to run, and again from run to the news of it."""
    executor_stall: float = 0.0
    """A call, and the news of it, takes ``executor_stall_s`` longer."""
    executor_stall_s: Span = (0.01, 2.0)


CALM: Final = FaultSettings()
"""No fault at all: the setting of plain tests."""


def draw_probability(rng: Random, most: float) -> float:
    """Return 0 in half of the runs, and a probability up to ``most`` in the others."""
    return 0.0 if rng.random() < 0.5 else most * rng.random()


def draw_faults(rng: Random, slow_s: float) -> FaultSettings:
    """Draw fault settings whose delays are scaled to a timeout of ``slow_s`` seconds."""
    return FaultSettings(
        latency_s=(0.0002, rng.choice((0.0006, 0.005, 0.03))),
        stall=draw_probability(rng, 0.1),
        stall_s=(slow_s / 10, slow_s * 2),
        split=draw_probability(rng, 0.5),
        merge=draw_probability(rng, 0.5),
        refuse=draw_probability(rng, 0.2),
        unanswered=draw_probability(rng, 0.05),
        lose_before=draw_probability(rng, 0.15),
        lose_after=draw_probability(rng, 0.25),
        reset=draw_probability(rng, 0.15),
        half_close=draw_probability(rng, 0.1),
        silence=rng.choice((0.0, 0.3, 1.0)),
        executor_s=(0.0001, rng.choice((0.0003, 0.003, 0.02))),
        executor_stall=draw_probability(rng, 0.2),
        executor_stall_s=(slow_s / 20, slow_s),
    )


# --- Writes that are sent or delivered once more, without the caller's knowledge.
#
# A pool of an older library sends again after a broken connection and shows only the second answer. A
# network, a proxy or a queue delivers a copy long after the answer. A writer that is safe to retry is
# safe against both, though it knows of neither.

Again = Callable[[str], None]
OLD_POOL: Final = "an old pool"
TWICE: Final = "delivered twice"

_DEFINITE: Final = (VersionConflictError, SequenceTakenError, SequenceInFlightError)
"""Answers to a copy that an old pool passes on. Any other says nothing of the first sending."""
_REJECTED_FACTOR: Final = 4
"""Rejected writes are duplicated more often, because their duplicates land only after a failed flush."""


class DuplicatedWrites:
    """The copies that one replica's pool and network make of its writes."""

    def __init__(self, rng: Random, *, resend: float, copy: float, timeout_s: float) -> None:
        self._resend_rate = resend
        self._copy_rate = copy
        self._timeout_s = timeout_s
        self._rng = rng
        self._is_calm = False
        self._copies: set[asyncio.Task[None]] = set()

    async def write(
        self, log: Log, write: Write, *, timeout_s: float | None, again: Again
    ) -> Appended:
        """Send a write, and perhaps once more. ``again`` is told before each copy.

        Raises:
            LandedError: as the log's own ``write``; of two answers, the second.
        """
        try:
            landed = await self._send(log, write, timeout_s, again)
        except OutcomeUnknownError:
            self._copy_later(log, write, again, self._copy_rate)
            raise
        except _DEFINITE:
            self._copy_later(log, write, again, self._copy_rate * _REJECTED_FACTOR)
            raise
        self._copy_later(log, write, again, self._copy_rate)
        return landed

    async def _send(
        self, log: Log, write: Write, timeout_s: float | None, again: Again
    ) -> Appended:
        try:
            return await log.write(write, timeout_s=timeout_s)
        except OutcomeUnknownError as unknown:
            if self._is_calm or self._rng.random() >= self._resend_rate:
                raise
            again(OLD_POOL)
            try:
                return await log.write(write, timeout_s=timeout_s)
            except _DEFINITE:
                raise
            except LandedError:
                raise unknown from None

    def _copy_later(self, log: Log, write: Write, again: Again, probability: float) -> None:
        if not self._is_calm and self._rng.random() < probability:
            delay_s = self._timeout_s * 4 * self._rng.random()
            task = asyncio.create_task(self._copy(log, write, delay_s, again))
            self._copies.add(task)
            task.add_done_callback(self._copies.discard)

    async def _copy(self, log: Log, write: Write, delay_s: float, again: Again) -> None:
        await asyncio.sleep(delay_s)
        again(TWICE)
        with suppress(LandedError):
            await log.write(write)

    async def settle(self) -> None:
        """Make no more copies, and return once every one is delivered."""
        self._is_calm = True
        if self._copies:
            await asyncio.wait(self._copies)

    async def end(self) -> None:
        """Its host dies, and with it what it still meant to send."""
        for task in list(self._copies):
            task.cancel()
        if self._copies:
            await asyncio.wait(self._copies)
