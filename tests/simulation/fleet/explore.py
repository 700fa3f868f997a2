"""Make many runs, one a seed, and say what went wrong in which."""

from __future__ import annotations

import gc
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import count
from typing import NamedTuple

from landed.log.ids import AggregateKey
from tests.simulation.fleet.checks import INVARIANTS
from tests.simulation.fleet.checks.coverage import marks_of
from tests.simulation.fleet.history import History
from tests.simulation.fleet.plan import EngineName, RunPlan, draw
from tests.simulation.fleet.simulated_run import SERVICE, SimulatedRun
from tests.support.simulated.event_loop import SimLoop

_HORIZON_S = 3600.0
"""A run that takes longer in virtual time has something in it that never ends."""
_COLLECT_EVERY = 5
"""Runs between two collections of garbage. With a hundred of them a collection finds nothing in the
processor's caches, and costs twice as much a run."""

_RUN_NUMBERS = count(1)
"""Runs of this process."""


class Violation(NamedTuple):
    """One thing that is wrong."""

    invariant: str
    """Its name, or ``the run ended with an error``."""
    message: str


@dataclass(slots=True)
class RunResult:
    """One run, and what is wrong with it."""

    plan: RunPlan
    history: History
    violations: list[Violation] = field(default_factory=list)
    virtual_s: float = 0.0

    @property
    def marks(self) -> frozenset[str]:
        """The interesting states it went through."""
        return marks_of(self.history)


class RunReport(NamedTuple):
    """What remains of a run after it has been checked."""

    seed: int
    violations: tuple[Violation, ...]
    marks: frozenset[str]
    calls: int
    virtual_s: float


def simulate(plan: RunPlan, *, reports_arrivals: bool = True) -> RunResult:
    """Simulate one run to its end and check everything that must hold then.

    ``reports_arrivals``: also record every arrival, for the timeline.
    """
    collect_if_due()
    history = History(
        service=SERVICE,
        window_s=plan.policy.window_s,
        names=_short_names((*plan.keys, *plan.writer_keys)),
    )
    history.requests = [request for requests in plan.callers for request in requests]
    for request in history.requests:
        request.began_at = 0.0  # a plan can be run again
    result = RunResult(plan, history)
    loop = SimLoop(
        plan.seed,
        faults=plan.faults,
        on_event=history.event_callback("network"),
        horizon_s=_HORIZON_S,
    )
    loop.network.reports_arrivals = reports_arrivals
    begun_at = loop.time()
    try:
        loop.run(_run(plan, history))
    except Exception as error:  # noqa: BLE001  # whatever it is, it is the finding
        result.violations.append(Violation("the run ended with an error", _describe(error)))
    else:
        result.violations += [
            Violation("during_the_run", _shorten_keys(reported, history))
            for reported in history.violations
        ]
        for invariant in INVARIANTS:
            result.violations += [
                Violation(invariant.__name__, message) for message in invariant(history)
            ]
    finally:
        result.virtual_s = loop.time() - begun_at
        loop.close()
    return result


def explore(
    seeds: Iterable[int],
    *,
    replicas: int | None = 2,
    engine: EngineName | None = "memory",
) -> Iterator[RunReport]:
    """Make one run a seed, in order, and report on each. See ``plan.draw``."""
    with collected_between_runs():
        for seed in seeds:
            result = simulate(draw(seed, replicas=replicas, engine=engine), reports_arrivals=False)
            yield RunReport(
                seed,
                tuple(result.violations),
                result.marks,
                len(result.history.calls),
                result.virtual_s,
            )
            del result


@contextmanager
def collected_between_runs() -> Iterator[None]:
    """Within the block garbage is collected before a run begins, and never within one.

    What is there already is not looked at again and again. Within another such block: nothing.
    """
    if not gc.isenabled():
        yield
        return
    was_frozen = gc.get_freeze_count() > 0
    gc.collect()
    gc.freeze()
    gc.disable()
    try:
        yield
    finally:
        gc.enable()
        if not was_frozen:  # otherwise what the application has frozen would be thawed too
            gc.unfreeze()


def collect_if_due() -> None:
    """A run is about to begin: see ``collected_between_runs``."""
    if not next(_RUN_NUMBERS) % _COLLECT_EVERY and not gc.isenabled():
        gc.collect()
        gc.freeze()  # what was imported meanwhile stays


def _short_names(keys: Iterable[AggregateKey]) -> dict[AggregateKey, str]:
    """A, B, C and so on; A1 behind Z."""
    return {
        key: chr(ord("A") + number % 26) + (str(number // 26) if number >= 26 else "")
        for number, key in enumerate(keys)
    }


def _shorten_keys(message: str, history: History) -> str:
    """By the short names of aggregates."""
    for key, name in history.names.items():
        message = message.replace(str(key), name)
    return message


async def _run(plan: RunPlan, history: History) -> None:
    await SimulatedRun(plan, history).run()


def _describe(error: BaseException) -> str:
    if isinstance(error, BaseExceptionGroup):
        return "; ".join(_describe(inner) for inner in error.exceptions)
    return f"{type(error).__name__}: {error}"
