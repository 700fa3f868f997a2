"""Simulates one run for each seed, and reports its violations."""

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
"""A run that takes more virtual time than this is stuck."""
_COLLECT_EVERY = 5
"""The runs between garbage collections. With 100, CPU cache misses double their cost per run."""

_RUN_NUMBERS = count(1)


class Violation(NamedTuple):
    invariant: str
    """The name of the invariant, or ``the run ended with an error``."""
    message: str


@dataclass(slots=True)
class RunResult:
    """The history of a run, and its violations."""

    plan: RunPlan
    history: History
    violations: list[Violation] = field(default_factory=list)
    virtual_s: float = 0.0

    @property
    def marks(self) -> frozenset[str]:
        """The coverage marks that the run reached."""
        return marks_of(self.history)


class RunReport(NamedTuple):
    """A summary of a run, without its history."""

    seed: int
    violations: tuple[Violation, ...]
    marks: frozenset[str]
    calls: int
    virtual_s: float


def simulate(plan: RunPlan, *, reports_arrivals: bool = True) -> RunResult:
    """Simulate one run, and check the invariants.

    With ``reports_arrivals``, the history also records the arrival of each TCP segment.
    """
    collect_if_due()
    history = History(
        service=SERVICE,
        window_s=plan.policy.window_s or float("inf"),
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
    except Exception as error:  # noqa: BLE001  # any error is a violation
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
    """Yield the report of each seed's run, in order. The options are those of ``plan.draw``."""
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
    """Disable automatic garbage collection, so that it happens only in ``collect_if_due``.

    Existing objects are frozen, so that they are not scanned repeatedly. Nested blocks have no effect.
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
        if not was_frozen:  # the caller's frozen objects must stay frozen
            gc.unfreeze()


def collect_if_due() -> None:
    """Collect garbage every few runs, if automatic collection is disabled."""
    if not next(_RUN_NUMBERS) % _COLLECT_EVERY and not gc.isenabled():
        gc.collect()
        gc.freeze()  # the survivors are mostly newly imported modules


def _short_names(keys: Iterable[AggregateKey]) -> dict[AggregateKey, str]:
    """Name the aggregates A to Z, then A1, B1 and so on."""
    return {
        key: chr(ord("A") + number % 26) + (str(number // 26) if number >= 26 else "")
        for number, key in enumerate(keys)
    }


def _shorten_keys(message: str, history: History) -> str:
    """Replace the aggregate keys in a message with their short names."""
    for key, name in history.names.items():
        message = message.replace(str(key), name)
    return message


async def _run(plan: RunPlan, history: History) -> None:
    await SimulatedRun(plan, history).run()


def _describe(error: BaseException) -> str:
    if isinstance(error, BaseExceptionGroup):
        return "; ".join(_describe(inner) for inner in error.exceptions)
    return f"{type(error).__name__}: {error}"
