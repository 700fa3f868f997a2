"""The circuit breaker stops calls to a host that keeps failing, and probes it."""

from __future__ import annotations

import random

import pytest

from landed._internal.instrumentation import ignore_event
from landed.effects.call.host_limits import HostLimiter
from landed.effects.rules.states import Ambiguous, Success
from landed.worker.dispatch.context import WorkerSettings
from tests.support import manual_worker, work_records


def create_limiter(clock, *, worker_settings=None, on_event=ignore_event):
    return HostLimiter(
        "acme",
        work_records.REPLAYS,
        clock=clock,
        rng=random.Random(1),
        worker_settings=worker_settings
        or WorkerSettings(breaker_after=3, breaker_s=10.0, breaker_max_s=40.0),
        on_event=on_event,
    )


def test_the_circuit_breaker_opens_after_repeated_failures_and_closes_after_a_successful_probe():
    clock = manual_worker.Turned()
    hosts = create_limiter(clock)
    for _ in range(3):
        assert hosts.reserve_up_to(1) == 1
        hosts.record_outcome(Ambiguous())
    assert hosts.reserve_up_to(5) == 0
    clock.advance(10)
    assert [hosts.reserve_up_to(5), hosts.reserve_up_to(5)] == [1, 0], "one probe at a time"
    hosts.record_outcome(Success(b"", None, "200"))
    assert hosts.reserve_up_to(5) == 5


@pytest.mark.parametrize(("is_costly", "most"), [(True, 30), (False, 200)])
def test_the_circuit_breaker_probes_an_api_less_often_if_each_failed_probe_needs_an_operator(
    is_costly, most
):
    clock, probes = manual_worker.Turned(), 0
    hosts = create_limiter(clock)
    for _ in range(3600):
        if hosts.reserve_up_to(1):
            probes += 1
            hosts.record_outcome(Ambiguous(), is_costly=is_costly)
        assert (hosts.paused_for_s() or 0) <= 600
        clock.advance(1)
    assert most / 3 < probes < most
