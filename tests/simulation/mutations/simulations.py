"""The kinds of simulated runs in which mutations are detected."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from random import Random
from typing import Final
from uuid import UUID

from demo.banking.domain import Deposit, Transfer
from landed.log.ids import EventId
from tests.simulation.fleet.explore import simulate
from tests.simulation.fleet.history import CallerRequest
from tests.simulation.fleet.plan import RunPlan, add_guarantors, draw
from tests.simulation.mutations.mutation import Simulation
from tests.simulation.shop.databases import open_database
from tests.simulation.shop.generator import generate
from tests.simulation.shop.run import run
from tests.support.simulated.faults import NO_FAULTS


def _two_replicas(seed: int) -> RunPlan:
    return draw(seed, replicas=2, engine="memory")


def _on_a_file(seed: int) -> RunPlan:
    return draw(seed, replicas=2, engine="sqlite")


def _with_power_cuts(seed: int) -> RunPlan:
    """Return a plan on a file, whose only host fault is a power cut during a flush."""
    return replace(
        _on_a_file(seed), host_faults=("crash_torn",), fault_interval_s=0.02, can_crash=True
    )


def _beside_a_foreign_writer(seed: int) -> RunPlan:
    """Return a plan with two requests on one account, lost requests, and a foreign writer.

    With so few requests, the foreign writer is likely to use the same sequence and event id as the
    fleet.
    """
    plan = _two_replicas(seed)
    account = plan.accounts[0]
    requests = [
        replace(request, order=Deposit(account, request.order.amount_cents))
        if isinstance(request.order, Transfer) or request.guarantor
        else replace(request, order=replace(request.order, account=account))
        for callers in plan.callers
        for request in callers
    ]
    callers = tuple((request,) for request in requests[:2])
    faults = replace(NO_FAULTS, lose_before=0.15, silence=0.0)
    return replace(
        plan,
        accounts=(account,),
        callers=callers,
        has_foreign_writer=True,
        faults=faults,
        tries_max=6,
        commit_s=0.0,
        pause_s=0.01,
        fault_interval_s=0.0,
    )


def _racing_a_foreign_writer(seed: int) -> RunPlan:
    """Return a plan without faults, in which a foreign write often overtakes one of the fleet.

    The replicas share a client id, so their sequences also detect races among them. Only the
    expected version detects a race with another client.
    """
    return replace(_beside_a_foreign_writer(seed), faults=NO_FAULTS, commit_s=0.02)


def _with_lost_messages(seed: int, *, attempts_max: int) -> RunPlan:
    """Return a plan with concurrent deposits to one account, and lost requests and responses.

    With one attempt, calls end with an unknown outcome. With several, they often find that another
    call has taken the sequence of their lost write.
    """
    plan = _two_replicas(seed)
    account = plan.accounts[0]
    return replace(
        plan,
        accounts=(account,),
        callers=tuple(
            (CallerRequest(number, EventId(UUID(int=number)), Deposit(account, number)),)
            for number in range(1, 9)
        ),
        faults=replace(NO_FAULTS, lose_before=0.1, lose_after=0.1, silence=0.0),
        policy=replace(plan.policy, attempts_max=attempts_max),
        writer_keys=(),
        resend=0.0,
        commit_s=0.0,
        pause_s=0.01,
        fault_interval_s=0.0,
    )


def _on_one_slow_aggregate(seed: int) -> RunPlan:
    """Return a plan whose random writers share one aggregate, with slow commits that often fail."""
    plan = _two_replicas(seed)
    return replace(
        plan,
        writer_keys=plan.writer_keys[:1],
        operations_max=30,
        pause_s=0.05,
        commit_s=0.2,
        host_faults=("fail_flush",),
        fault_interval_s=0.3,
    )


def _with_guarantors(seed: int) -> RunPlan:
    """Return a plan whose callers rarely pause, and guarantee each other's withdrawals."""
    plan = add_guarantors(_two_replicas(seed), Random(seed))
    return replace(plan, pause_s=0.01, writer_keys=())


def _simulate_fleet(draw_plan: Callable[[int], RunPlan], seed: int) -> dict[str, str]:
    violations = simulate(draw_plan(seed), reports_arrivals=False).violations
    return {one.invariant.replace(" ", "_"): one.message for one in violations}


def simulate_shop(seed: int, steps: slice = slice(None)) -> dict[str, str]:
    scenario = generate(seed)
    with open_database("sqlite") as database:
        return dict(run(replace(scenario, steps=scenario.steps[steps]), database).violations)


FLEET: Final[Simulation] = partial(_simulate_fleet, _two_replicas)
FILE: Final[Simulation] = partial(_simulate_fleet, _on_a_file)
POWER_CUTS: Final[Simulation] = partial(_simulate_fleet, _with_power_cuts)
FOREIGN_WRITER: Final[Simulation] = partial(_simulate_fleet, _beside_a_foreign_writer)
FOREIGN_RACE: Final[Simulation] = partial(_simulate_fleet, _racing_a_foreign_writer)
UNRESOLVED_WRITES: Final[Simulation] = partial(
    _simulate_fleet, partial(_with_lost_messages, attempts_max=1)
)
RETRIED_WRITES: Final[Simulation] = partial(
    _simulate_fleet, partial(_with_lost_messages, attempts_max=5)
)
GUARANTORS: Final[Simulation] = partial(_simulate_fleet, _with_guarantors)
SLOW_COMMITS: Final[Simulation] = partial(_simulate_fleet, _on_one_slow_aggregate)
SHOP: Final[Simulation] = simulate_shop
