"""The reasons why a claimed effect cannot start, and how long it then waits. Start with ``find_obstacle``.

These functions do no I/O. They apply to an effect whose next step is to be sent (store/next_step.py).
loops/executor.py gathers the facts, and requeues the effect.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from landed.base.backoff import Jitter

WAIT_US: Final = 1_000_000
"""The delay before an effect that could not start is checked again."""
UNDECLARED_US: Final = 60_000_000
"""The longest delay for an effect whose type or contract this version does not have."""
UNDECLARED_CLAIMS: Final = 6
"""Postponements of such an effect before an incident is opened. They take about a minute."""


class Readiness(Struct, frozen=True, kw_only=True, gc=False):
    """The facts that decide whether an effect can start. With the defaults, it can."""

    due_in_us: int = 0
    is_unreadable: bool = False
    is_held_back: bool = False
    is_host_blocked: bool = False
    is_probe_requested: bool = False
    """Whether an operator has just chosen "Try now". Read it only if ``depends_on_probe`` is true."""
    is_mismatched: bool = False


class Obstacle(Enum):
    """A reason why an effect cannot start. If several apply, the first one counts."""

    NOT_DUE = auto()
    KEY_MISSING = auto()
    """This worker cannot decrypt its arguments."""
    HELD_BACK = auto()
    """Overdue threads keep its function from being called."""
    AWAITS_PROBE = auto()
    """Its host is blocked, but a requested probe may end that soon."""
    MISMATCH = auto()
    """Its stored arguments do not fit the function of this version. That opens an incident."""
    HOST_BLOCKED = auto()


def find_obstacle(readiness: Readiness) -> Obstacle | None:
    """Return the reason why an effect cannot start, or ``None`` if it may try to."""
    if readiness.due_in_us > 0:
        return Obstacle.NOT_DUE
    if readiness.is_unreadable:
        return Obstacle.KEY_MISSING
    if readiness.is_held_back:
        return Obstacle.HELD_BACK
    if readiness.is_host_blocked and readiness.is_probe_requested:
        return Obstacle.AWAITS_PROBE
    if readiness.is_mismatched:
        return Obstacle.MISMATCH
    return Obstacle.HOST_BLOCKED if readiness.is_host_blocked else None


def depends_on_probe(readiness: Readiness) -> bool:
    """Return whether ``is_probe_requested`` decides the obstacle. Reading that fact takes a query."""
    return find_obstacle(replace(readiness, is_probe_requested=True)) is Obstacle.AWAITS_PROBE


def backoff_us(claims: int, rng: Jitter) -> int:
    """Return the delay of an effect that this worker cannot send, after this many claims.

    The first delays are short, because during a rolling deploy the other version can send it.
    """
    longest_us = min(WAIT_US << min(claims - 1, 32), UNDECLARED_US)
    return rng.randint(longest_us // 2, longest_us)
