"""The invariants of ``assign``, which distributes waiting requests over connections."""

import functools
import math
from collections import Counter
from dataclasses import dataclass
from random import Random

from landed.log.client.connection import Sharing
from landed.log.client.node import Assignment, BreakerState, PoolLimits, assign

NOW = 1_000.0
IDLE_S = 25.0
CASES = 4_000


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


def random_connection(rng):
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


def random_case(seed):
    rng = Random(seed)
    limits = PoolLimits(
        cap=rng.randint(1, 6),
        dials_max=rng.randint(1, 4),
        depth=rng.randint(1, 6),
        bytes_max=rng.choice([15, 45, 1000]),
        idle_s=IDLE_S,
    )
    connections = [random_connection(rng) for _ in range(rng.randint(0, limits.cap))]
    return {
        "waiting": [Waiter(rng.choice(list(Sharing))) for _ in range(rng.randint(0, 12))],
        "connections": connections,
        "dialling": rng.randint(0, min(limits.cap - len(connections), limits.dials_max)),
        "breaker": rng.choice(list(BreakerState)),
        "limits": limits,
    }


def for_random_cases(test):
    """Run a test on many random pool states. A failure reports the seed."""

    @functools.wraps(test)
    def run_cases():
        for seed in range(CASES):
            try:
                test(random_case(seed))
            except AssertionError as failure:
                failure.add_note(f"in random_case({seed})")
                raise

    del run_cases.__wrapped__  # pytest would look for a fixture named case
    return run_cases


def assign_case(case) -> Assignment:
    given = dict(case)
    return assign(given.pop("waiting"), given.pop("connections"), now=NOW, **given)


@for_random_cases
def test_the_pool_respects_its_connection_limit_connect_attempt_limit_and_circuit_breaker(case):
    plan = assign_case(case)
    limits, dials = case["limits"], case["dialling"] + plan.dials
    assert len(case["connections"]) + dials <= limits.cap
    assert dials <= limits.dials_max
    if case["breaker"] is BreakerState.OPEN:
        assert plan.dials == 0
    if case["breaker"] is BreakerState.TRIAL and plan.dials:
        assert dials == 1
    assert plan.dials <= len(case["waiting"])


@for_random_cases
def test_connection_assignment_keeps_the_order_of_waiting_requests(case):
    plan = assign_case(case)
    waiting = case["waiting"]
    sent = {id(waiter) for waiter, _connection in plan.sends}
    assert [waiter for waiter in waiting if id(waiter) in sent] == [w for w, _ in plan.sends]
    assert len(sent) == len(plan.sends)
    left = [waiter for waiter in waiting if id(waiter) not in sent]
    assert 0 <= plan.covered <= len(left)
    for waiter in left:
        later = waiting[waiting.index(waiter) + 1 :]
        assert not [w for w in later if id(w) in sent and w.kind is waiter.kind]
    if plan.covered < len(left):
        first_uncovered = waiting.index(left[plan.covered])
        assert not [w for w in waiting[first_uncovered:] if id(w) in sent]


@for_random_cases
def test_a_request_is_left_waiting_only_if_a_connection_can_become_available(case):
    plan = assign_case(case)
    left = len(case["waiting"]) - len(plan.sends)
    has_uncovered = left > plan.covered
    has_connections = any(
        connection.is_open and connection not in plan.closes and connection.ends_at > NOW
        for connection in case["connections"]
    )
    if plan.rejects_rest:
        assert has_uncovered
        assert not has_connections
        assert case["breaker"] is not BreakerState.CLOSED
    elif has_uncovered:
        assert case["connections"] or case["dialling"] + plan.dials
        if case["breaker"] is not BreakerState.CLOSED:
            assert has_connections
    capacity = Counter(dials=(case["dialling"] + plan.dials) * case["limits"].depth)
    assert plan.covered <= capacity["dials"]
