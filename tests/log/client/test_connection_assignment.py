"""The pass that decides who is sent over which connection, against its stated invariants."""

import functools
import math
from collections import Counter
from dataclasses import dataclass
from random import Random

from landed.log.client.connection import Sharing
from landed.log.client.node import Assignment, BreakerState, PoolLimits, assign

NOW = 1_000.0
IDLE_S = 25.0
WORLDS = 4_000


@dataclass(eq=False)
class Waiter:
    kind: Sharing
    size: int = 10


@dataclass(eq=False)
class FakeConnection:
    is_open: bool = True
    is_writable: bool = True
    kind: Sharing | None = None
    pending: int = 0
    pending_bytes: int = 0
    idle_since: float = NOW - 1
    ends_at: float = math.inf


def some_connection(rng):
    pending = rng.randint(0, 5)
    kind = rng.choice(list(Sharing)) if pending else None
    return FakeConnection(
        is_open=rng.random() < 0.8,
        is_writable=rng.random() < 0.8,
        kind=kind,
        pending=1 if kind is Sharing.ALONE else pending,
        pending_bytes=10 * pending,
        idle_since=NOW - rng.choice([0.5, 1.0, 2.0, IDLE_S, 60.0]),
        ends_at=rng.choice([math.inf, math.inf, NOW - 1, NOW + 1]),
    )


def world_of(seed):
    rng = Random(seed)
    limits = PoolLimits(
        cap=rng.randint(1, 6),
        dials_max=rng.randint(1, 4),
        depth=rng.randint(1, 6),
        bytes_max=rng.choice([15, 45, 1000]),
        idle_s=IDLE_S,
    )
    held = [some_connection(rng) for _ in range(rng.randint(0, limits.cap))]
    return {
        "waiting": [Waiter(rng.choice(list(Sharing))) for _ in range(rng.randint(0, 12))],
        "connections": held,
        "dialling": rng.randint(0, min(limits.cap - len(held), limits.dials_max)),
        "breaker": rng.choice(list(BreakerState)),
        "limits": limits,
    }


def explored(test):
    """Run a test over many worlds; a failure names the seed of its world."""

    @functools.wraps(test)
    def over_all():
        for seed in range(WORLDS):
            try:
                test(world_of(seed))
            except AssertionError as failure:
                failure.add_note(f"in world_of({seed})")
                raise

    del over_all.__wrapped__  # pytest would look for a fixture called world
    return over_all


def planned(world) -> Assignment:
    given = dict(world)
    return assign(given.pop("waiting"), given.pop("connections"), now=NOW, **given)


@explored
def test_the_pool_respects_its_connection_limit_connect_attempt_limit_and_circuit_breaker(world):
    plan = planned(world)
    limits, dials = world["limits"], world["dialling"] + plan.dials
    assert len(world["connections"]) + dials <= limits.cap
    assert dials <= limits.dials_max
    if world["breaker"] is BreakerState.OPEN:
        assert plan.dials == 0
    if world["breaker"] is BreakerState.TRIAL and plan.dials:
        assert dials == 1
    assert plan.dials <= len(world["waiting"])


@explored
def test_connection_assignment_keeps_the_order_of_waiting_requests(world):
    plan = planned(world)
    waiting = world["waiting"]
    sent = {id(waiter) for waiter, _connection in plan.sends}
    assert [waiter for waiter in waiting if id(waiter) in sent] == [w for w, _ in plan.sends]
    assert len(sent) == len(plan.sends)
    left = [waiter for waiter in waiting if id(waiter) not in sent]
    assert 0 <= plan.covered <= len(left)
    for waiter in left:
        later = waiting[waiting.index(waiter) + 1 :]
        assert not [w for w in later if id(w) in sent and w.kind is waiter.kind]
    if plan.covered < len(left):
        hopeless = waiting.index(left[plan.covered])
        assert not [w for w in waiting[hopeless:] if id(w) in sent]


@explored
def test_a_request_is_left_waiting_only_if_a_connection_can_become_available(world):
    plan = planned(world)
    left = len(world["waiting"]) - len(plan.sends)
    is_beyond = left > plan.covered
    has_connections = any(
        connection.is_open and connection not in plan.closes and connection.ends_at > NOW
        for connection in world["connections"]
    )
    if plan.rejects_rest:
        assert is_beyond
        assert not has_connections
        assert world["breaker"] is not BreakerState.CLOSED
    elif is_beyond:
        assert world["connections"] or world["dialling"] + plan.dials
        if world["breaker"] is not BreakerState.CLOSED:
            assert has_connections
    capacity = Counter(dials=(world["dialling"] + plan.dials) * world["limits"].depth)
    assert plan.covered <= capacity["dials"]
