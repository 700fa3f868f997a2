"""A host has a number of slots. The circuit breaker stops calls to one that keeps failing, and probes it."""

from __future__ import annotations

import asyncio
import random
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import replace
from types import SimpleNamespace
from uuid import uuid4

import httpx
import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker

from landed import Api, Found, Landed, NotFound, Tenants
from landed.base.instrumentation import ignore_event
from landed.effects.call.host_limits import CONCURRENCY, HostLimiter, Slot
from landed.effects.rules.states import Ambiguous, Success
from landed.runtime.worker_context import WorkerSettings
from landed.testing import harness_sync
from tests.support import manual_worker, work_records
from tests.support.databases import LONG_BACKOFF_S, on_sqlite
from tests.support.manual_clock import ManualClock
from tests.support.sample_app import SampleApp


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
    clock = ManualClock(1_800_000_000_000)
    hosts = create_limiter(clock)
    for _ in range(3):
        assert hosts.reserve_up_to(1) == 1
        hosts.record_outcome(Ambiguous())
    assert hosts.reserve_up_to(5) == 0
    clock.advance(10)
    assert [hosts.reserve_up_to(5), hosts.reserve_up_to(5)] == [1, 0], "one probe at a time"
    hosts.record_outcome(Success(b"", "200"))
    assert hosts.reserve_up_to(5) == 5


def test_calls_that_fail_together_cause_only_the_shortest_pause():
    hosts = create_limiter(ManualClock(1_800_000_000_000))
    for _ in range(hosts.reserve_up_to(CONCURRENCY)):
        hosts.record_outcome(Ambiguous())
    assert hosts.paused_for_s() <= 10


@pytest.mark.parametrize(("needs_review", "most"), [(True, 30), (False, 200)])
def test_the_circuit_breaker_probes_an_api_less_often_if_each_failed_probe_needs_an_operator(
    needs_review, most
):
    clock, probes = ManualClock(1_800_000_000_000), 0
    hosts = create_limiter(clock)
    for _ in range(3600):
        if hosts.reserve_up_to(1):
            probes += 1
            hosts.record_outcome(Ambiguous(), needs_review=needs_review)
        assert (hosts.paused_for_s() or 0) <= 600
        clock.advance(1)
    assert most / 3 < probes < most


@on_sqlite
@pytest.mark.parametrize(
    ("ambiguity", "is_probed"), [("manual", False), ("duplicates_tolerated", True)]
)
async def test_a_long_outage_lengthens_the_pause_only_if_unknown_outcomes_need_an_operator(
    app_db, ambiguity, is_probed
):
    async def time_out(attempt):
        sent.append(attempt)
        return Ambiguous()

    clock, sent = ManualClock(1_800_000_000_000), []
    async with manual_worker.acme(
        app_db,
        contract=replace(work_records.NO_GUARANTEES, ambiguity=ambiguity),
        worker_settings=WorkerSettings(breaker_after=1, breaker_s=10.0, breaker_max_s=40.0),
        clock=clock,
        send=time_out,
    ) as acme:
        for key, then_s in (("first", 3600), ("probe", 41), ("next probe", 0)):
            acme.enqueue(key)
            await acme.executor.run_once()
            clock.advance(then_s)
    assert len(sent) == 2 + is_probed


async def test_a_waiting_resend_gets_a_freed_slot_before_a_first_attempt():
    hosts = create_limiter(ManualClock(1_800_000_000_000))
    assert hosts.reserve_up_to(100) == CONCURRENCY
    resend = asyncio.create_task(hosts.reserve_for_resend())
    await asyncio.sleep(0)
    hosts.release()
    assert (hosts.reserve_up_to(1), await resend) == (0, True)


async def test_a_call_to_another_host_does_not_raise_the_concurrency_limit_of_the_apis_own():
    hosts = create_limiter(ManualClock(1_800_000_000_000))
    assert hosts.reserve_up_to(1) == 1
    slot = Slot(hosts, uuid4(), 30, None)
    assert await slot.enter("other.example")
    slot.release(Success(b"", "200"))
    assert hosts.reserve_up_to(100) == CONCURRENCY


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("result", "final_after", "is_long"),
    [(NotFound(), None, True), (NotFound(), 7200, False), (Found(), None, False)],
)
async def test_a_lookup_shortens_the_pause_only_if_it_resolves_calls(
    app_db, result, final_after, is_long
):
    app = SampleApp(app_db)

    @app.landed.effect(app.api, key="{payout}", backoff=1 if result == Found() else 3600)
    def pay_out(api, payout: int):
        return api.post("/payouts")

    pay_out.lookup(final_after=final_after)(lambda api, payout: result)

    def count_attempts():
        with app.sessions.kw["bind"].begin() as conn, harness_sync(app.landed, conn) as harness:
            harness.respond(pay_out, httpx.Response(503))
            for payout in range(40):
                app.enqueue(pay_out, payout)
                harness.settle(after=30)
            return len(harness.sent(pay_out))

    attempts = await asyncio.to_thread(count_attempts)
    await app.__aexit__()
    assert (attempts < 25) == is_long, attempts


@pytest.mark.parametrize(("age_ms", "is_long"), [(1000, False), (86_400_000, True)])
def test_a_found_call_from_before_an_outage_does_not_shorten_the_pause(age_ms, is_long):
    now_ms = 0
    hosts = create_limiter(SimpleNamespace(monotonic_ms=lambda: now_ms))
    for _ in range(6):
        now_ms += 600_000
        hosts.record_found(uuid4(), age_ms)
        assert hosts.reserve_up_to(1) == 1
        hosts.record_outcome(Ambiguous("timeout"), needs_review=True)
    assert (hosts.paused_for_s() > 30) == is_long


@contextmanager
def charging(app_db, *, tenants=None, **options):
    """An effect in a harness. Its provider deduplicates, and responds to negative orders with a 500."""
    sessions = sessionmaker(create_engine(app_db.url))
    landed = Landed("tests", sessions, tenants=tenants)
    bank = Api("bank", "https://bank.example", idempotency_ttl=86_400)
    state = SimpleNamespace(sent=[], is_down=False)

    @landed.effect(bank, key="{order}", **options)
    def charge(api, order: int):
        return api.post("/charges", json=order)

    def respond(request):
        state.sent.append(int(request.content))
        return httpx.Response(500 if state.is_down or state.sent[-1] < 0 else 200)

    def enqueue(orders, *, then_s):
        for order in orders:
            with sessions.begin() as db:
                charge.later(db, order)
        harness.settle(after=then_s)

    state.enqueue = enqueue
    with sessions.kw["bind"].begin() as conn, harness_sync(landed, conn) as harness:
        harness.respond(charge, respond)
        yield state
    asyncio.run(landed.close())
    sessions.kw["bind"].dispose()


@pytest.mark.slow
def test_a_new_call_overtakes_a_backlog_of_calls_that_always_fail(app_db):
    with charging(app_db, backoff=LONG_BACKOFF_S) as charges:
        charges.enqueue(range(-30, 0), then_s=0.001)
        charges.enqueue([1], then_s=2)
    assert charges.sent.index(1) == WorkerSettings().breaker_after


@pytest.mark.slow
@on_sqlite
def test_resends_that_always_fail_do_not_delay_a_new_call(app_db):
    with charging(app_db) as charges:
        charges.enqueue(range(-4, 0), then_s=60)
        assert len(charges.sent) <= 14, "the circuit breaker pauses the resends"
        charges.enqueue([1], then_s=0)
    assert 1 in charges.sent


@pytest.mark.slow
@on_sqlite
def test_new_calls_that_always_fail_do_not_keep_a_backlog_paused(app_db):
    with charging(app_db, backoff=LONG_BACKOFF_S) as charges:
        charges.is_down = True
        charges.enqueue(range(1, 11), then_s=0.001)
        charges.is_down = False
        charges.enqueue(range(-9, 0), then_s=5)
    assert {*range(1, 11)} <= {*charges.sent}


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("healthy", "abc")
def test_each_tenant_gets_a_probe_in_turn(app_db, healthy):
    tenant = ContextVar("tenant")

    def activate(name):
        token = tenant.set(name)
        yield
        tenant.reset(token)

    tenants = Tenants(current=tenant.get, activate=activate)
    with charging(app_db, tenants=tenants, backoff=LONG_BACKOFF_S) as charges:
        for failing in "abc".replace(healthy, ""):
            tenant.set(failing)
            charges.enqueue(range(-12, 0), then_s=0.001)
        tenant.set(healthy)
        charges.enqueue([1], then_s=12)
    assert 1 in charges.sent
