"""Ordering, limits, replacement, lookups and tombstones of ``@landed.effect``."""

import asyncio
import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

import httpx
import pytest
from sqlalchemy import create_engine, update
from sqlalchemy.orm import Session, sessionmaker

from landed import (
    Api,
    ConfigurationError,
    Found,
    InProgress,
    Landed,
    NotFound,
    NotReplaceableError,
    Result,
    Tombstoned,
)
from landed.effects import Contract, Expiry, Fence, KeySupport, Lookup, StatusMap
from tests.support.databases import AppDb, on_sqlite
from tests.support.internals import effects
from tests.support.sample_app import SampleApp

HOUR = timedelta(hours=1)


class Crm:
    """A provider that stores a plan per user. ``faults`` apply to its next writes."""

    def __init__(self, *faults: str, **options: Any) -> None:
        self.faults = list(faults)
        self.requests: list[httpx.Request] = []
        self.plans: list[str] = []
        self.executed: set[str] = set()
        self.tombstones: set[str] = set()
        self.fence = -1
        self.api = Api("crm", "https://crm.example", **options)
        self.api.transport = httpx.MockTransport(self.handle)

    def handle(self, request: httpx.Request) -> httpx.Response:
        collection, _, key = request.url.path[1:].partition("/")
        if collection == "tombstones":
            assert "idempotency-key" not in request.headers
            self.tombstones.add(key)
        if collection in ("changes", "tombstones"):
            return httpx.Response(200 if key in self.executed else 404, json={"id": "found"})
        self.requests.append(request)
        fault = self.faults.pop(0) if self.faults else ""
        if fault == "refuse":
            raise httpx.ConnectError(fault)
        if fault == "delay":
            raise httpx.ReadTimeout(fault)
        response = self.execute(request)
        if fault == "lose":
            raise httpx.ReadTimeout(fault)
        return response

    def execute(self, request: httpx.Request) -> httpx.Response:
        key = request.headers["idempotency-key"]
        if key in self.tombstones:
            return httpx.Response(410)
        if "landed-fence" in request.headers:
            version = int(request.headers["landed-fence"].rpartition("/")[2])
            if version < self.fence:
                return httpx.Response(412)
            self.fence = version
        self.executed.add(key)
        self.plans.append(json.loads(request.content))
        return httpx.Response(200, json={"id": "direct"})


def declare(app: SampleApp, crm: Crm, **options: Any) -> Any:
    @app.landed.effect(crm.api, key="{user}/{revision}", **options)
    async def set_plan(api, user: int, revision: int, plan: str = "pro"):
        return await api.put(f"/users/{user}", json=plan)

    return set_plan


async def states(effect: Any, *keys: str) -> list[str]:
    return [(await effect.get(key)).state for key in keys]


def record_results(effect: Any) -> list[Result]:
    results = []

    @effect.done(handles_given_up=True)
    def record(result: Result, db: Session) -> None:
        results.append(result)

    return results


# --- Ordering


async def test_an_api_with_a_fence_rejects_a_delayed_request_and_an_old_version_after_a_newer_effect(
    app_db: AppDb,
) -> None:
    app, crm = (
        SampleApp(app_db),
        Crm("delay", contract=Contract(fence=Fence(), expiry=Expiry())),
    )
    set_plan = declare(app, crm, order_by="{user}", version="{revision}", latest_wins=True)
    async with app:
        for revision, plan in ((5, "pro"), (6, "free"), (4, "trial")):
            app.enqueue(set_plan, 7, revision, plan)
            await app.work()
        assert await states(set_plan, "7/5", "7/6", "7/4") == ["given_up", "confirmed", "fenced"]
    assert crm.execute(crm.requests[0]).status_code == 412
    assert [r.headers["landed-fence"] for r in crm.requests] == [
        f"crm/user%2F7/{n}" for n in (5, 6, 4)
    ]
    assert all(int(r.headers["landed-expires"]) for r in crm.requests)
    assert crm.plans == ["free"]


def add_tombstone(set_plan: Any, kind: str) -> None:
    def read(response: httpx.Response) -> object:
        return Found(response) if response.is_success else Tombstoned()

    async def in_loop(api, user, revision, plan):
        return read(await api.put(f"/tombstones/{api.key}"))

    def in_thread(api, user, revision, plan):
        return read(api.put(f"/tombstones/{api.key}"))

    set_plan.tombstone(in_loop if kind == "async" else in_thread)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("app_db", "kind", "fault", "state", "plans"),
    [
        ("sqlite", "async", "delay", "fenced", ["free"]),
        ("postgres", "sync", "lose", "confirmed", ["pro", "free"]),
        pytest.param("postgres", "async", "delay", "fenced", ["free"], marks=pytest.mark.long),
        pytest.param(
            "sqlite", "sync", "lose", "confirmed", ["pro", "free"], marks=pytest.mark.long
        ),
    ],
    indirect=["app_db"],
)
async def test_a_tombstone_resolves_an_unknown_effect_that_blocks_a_newer_one(
    app_db: AppDb, kind: str, fault: str, state: str, plans: list[str]
) -> None:
    app, crm = SampleApp(app_db), Crm(fault)
    set_plan = declare(app, crm, order_by="{user}")
    add_tombstone(set_plan, kind)
    async with app:
        app.enqueue(set_plan, 7, 1, "pro")
        await app.retry(2)
        app.enqueue(set_plan, 7, 2, "free")
        await app.retry(2)
        assert await states(set_plan, "7/1", "7/2") == [state, "confirmed"]
    assert crm.execute(crm.requests[0]).status_code == 410
    assert (crm.plans, app_db.incidents()) == (plans, [])


# --- Lookups


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(
    ("returned", "final_after", "state"),
    [
        (NotFound(), HOUR, "confirmed"),
        (NotFound(), 3 * HOUR, "unknown"),
        (NotFound(), None, "unknown"),
        (InProgress(), HOUR, "unknown"),
        (None, HOUR, "unknown"),
        (Found(httpx.Response(404)), HOUR, "unknown"),
    ],
)
async def test_an_unknown_effect_is_resent_only_after_a_lookup_returns_a_final_not_found(
    app_db: AppDb, returned: object, final_after: timedelta | None, state: str
) -> None:
    app, crm = SampleApp(app_db), Crm("delay")
    set_plan = declare(app, crm)
    set_plan.lookup(final_after=final_after)(lambda api, user, revision, plan: returned)
    async with app:
        app.enqueue(set_plan, 7, 1)
        await app.work()
        two_hours_ago = update(effects).values(
            send_deadline=effects.c.send_deadline - 7_200_000_000
        )
        app_db.transact(lambda conn: conn.execute(two_hours_ago))
        await app.retry(2)
        assert await states(set_plan, "7/1") == [state]
    assert len(crm.requests) == (2 if state == "confirmed" else 1)


# --- Enqueuing


async def test_at_most_one_of_an_effect_and_its_replacement_is_executed(app_db: AppDb) -> None:
    app, crm = SampleApp(app_db), Crm()
    set_plan = declare(app, crm)
    async with app:
        app.enqueue(set_plan, 7, 1, "pro")
        chained = set_plan.options(replaces="7/1").options(after=timedelta(0))
        assert app.enqueue(chained, 7, 2, "free").created
        assert not app.enqueue(set_plan.options(replaces="7/1"), 7, 2, "free").created
        await app.work()
        crm.faults = ["lose"]
        app.enqueue(set_plan, 8, 1, "trial")
        await app.work()
        with app.sessions.begin() as db:
            for revision, old, error, message in (
                (3, "7/1", NotReplaceableError, "already has a replacement"),
                (3, "7/2", NotReplaceableError, "executed"),
                (3, "7/0", NotReplaceableError, "no effect has this key"),
                (2, "7/2", NotReplaceableError, "needs a new key"),
                (3, "8/1", NotReplaceableError, "unknown"),
            ):
                with pytest.raises(error, match=message) as raised:
                    set_plan.options(replaces=old).later(db, 7, revision, "team")
                assert raised.value.is_in_progress is (message == "unknown")
        assert await set_plan.get("7/3") is None
        assert await states(set_plan, "7/1", "7/2") == ["cancelled", "confirmed"]
    assert crm.plans == ["free", "trial"]


async def test_an_effect_is_cancelled_at_its_deadline(app_db: AppDb) -> None:
    app, crm = SampleApp(app_db), Crm()
    set_plan = declare(app, crm)
    results = record_results(set_plan)
    async with app:
        app.enqueue(set_plan.options(deadline=datetime(2020, 1, 1, tzinfo=UTC)), 7, 1, "late")
        app.enqueue(set_plan.options(deadline=datetime(2200, 1, 1, tzinfo=UTC)), 7, 2, "in time")
        with pytest.raises(TypeError, match="time zone"):
            app.enqueue(set_plan.options(deadline=datetime(2030, 1, 1)), 7, 3)
        await app.work()
    assert {result.key: result.succeeded for result in results} == {"7/1": False, "7/2": True}
    assert crm.plans == ["in time"]


async def test_an_effects_now_sync_and_get_sync_methods_work_in_a_thread_without_an_event_loop(
    app_db: AppDb,
) -> None:
    app, crm = SampleApp(app_db), Crm()
    set_plan = declare(app, crm, order_by="{user}")
    async with app, app.landed.lifespan():
        result = await asyncio.to_thread(set_plan.now_sync, 7, 1)
        assert (result.succeeded, result.value) == (True, {"id": "direct"})
        assert await asyncio.to_thread(set_plan.get_sync, "7/1") == result
        with pytest.raises(ConfigurationError, match=r"await set_plan\.now"):
            set_plan.now_sync(7, 2)


# --- Options that cannot be applied


def with_effect(
    api_options: dict[str, Any] | None = None, **options: Any
) -> Callable[[Landed], Any]:
    def register(landed: Landed) -> Any:
        @landed.effect(
            Api("crm", "https://crm.example", **(api_options or {})), key="{user}", **options
        )
        def set_plan(api, user: int, revision: int):
            return api.put("/")

        return set_plan

    return register


def with_contract(**fields: Any) -> Callable[[Landed], Any]:
    return with_effect({"contract": Contract(**fields)})


@pytest.mark.parametrize(
    ("register", "message"),
    [
        (with_effect(order_by="user"), r'Write order_by="\{user\}"'),
        (with_effect(order_by="{account}"), "unknown parameter"),
        (with_effect(version="{revision}"), "need order_by="),
        (with_effect(order_by="{user}", version="{revision}"), "reject an old version"),
        (with_effect(order_by="{user}", latest_wins=True), "reject older versions"),
        (with_effect(retries=-1), "retries=-1 is invalid"),
        (with_effect(retry=3), "unknown option retry="),
        (with_effect(concurrency=9), "above the 8 of its Api"),
        (with_effect({"rate_limit": 0}), "rate_limit=0 is invalid"),
        (with_effect({"concurrency": 0}), "concurrency=0 is invalid"),
        (with_effect({"concurrency": 2, "contract": Contract(concurrency=3)}), "different values"),
        (
            lambda landed: landed.effect(
                Api("crm", contract=Contract(fence=Fence())),
                key="{user}",
                order_by="{user}",
                on_unknown="retry",
            )(lambda api, user: None),
            "only to a write through `api`",
        ),
        (with_contract(key=KeySupport(format="key")), "contains {key} once"),
        (with_contract(statuses=StatusMap(rejections=tuple(range(200, 300)))), "no success status"),
        (with_contract(statuses=StatusMap(rejections=(409,), in_flight=(409,))), "409 is in both"),
        (
            lambda landed: landed.effect(
                Api("hooks", public_only=True), key="{url}", on_unknown="incident"
            )(lambda api, url: None),
            "public_only=True checks only",
        ),
        (lambda _: Contract(timeout=-1), "timeout=-1 is invalid"),
        (with_contract(max_attempts=0), "max_attempts=0 is invalid"),
        (with_contract(key=KeySupport(max_length=32)), "too short"),
        (with_contract(lookup=Lookup(absence="expiry")), "relies on expiry="),
        (with_contract(lookup=Lookup(quiescence=5)), "has no effect"),
        (with_contract(lookup=Lookup()), r"@set_plan\.lookup"),
        (
            lambda landed: with_effect()(landed).lookup(lambda api, user: None),
            "same parameters as the effect",
        ),
        (
            lambda landed: [
                with_effect()(landed),
                with_effect({"rate_limit": 1}, name="b")(landed),
            ],
            "Use one Api object",
        ),
    ],
)
async def test_an_invalid_effect_option_raises_a_configuration_error_by_startup(
    tmp_path: Any, register: Callable[[Landed], Any], message: str
) -> None:
    landed = Landed("tests", sessionmaker(create_engine(f"sqlite:///{tmp_path}/app.db")))

    async def start() -> None:
        register(landed)
        await landed.start()

    with pytest.raises(ConfigurationError, match=message):
        await start()


@on_sqlite
@pytest.mark.parametrize(
    ("contract", "options"), [(Contract(), {"order_by": "{user}"}), (Contract(fence=Fence()), {})]
)
async def test_an_effect_that_needs_no_fence_header_may_write_through_its_own_client(
    app: SampleApp, contract: Contract, options: dict[str, Any]
) -> None:
    @app.landed.effect(Api("crm", contract=contract), key="{user}", on_unknown="retry", **options)
    def set_plan(api, user: int):
        return "sent"

    async with app:
        app.enqueue(set_plan, 1)
        await app.work()
        assert await states(set_plan, "1") == ["confirmed"]


async def test_a_parameter_may_have_the_name_of_an_option(app_db: AppDb) -> None:
    app, seen = SampleApp(app_db), []

    @app.landed.effect(key="{after}", on_unknown="retry")
    async def export(api, after: int, deadline: str, replaces: str, wait: int) -> None:
        seen.append((after, deadline, replaces, wait))

    delayed = export.options(after=HOUR)  # before startup
    async with app:
        app.enqueue(delayed, after=1, deadline="d", replaces="r", wait=3)
        app.enqueue(export, after=2, deadline="d", replaces="r", wait=3)
        await app.work()
        assert seen == [(2, "d", "r", 3)]
        with pytest.raises(TypeError, match="only the option wait="):
            await delayed.now(3, "d", "r", 3)
        with pytest.raises(TypeError, match="does not wait"):
            app.enqueue(export.options(wait=1), 3, "d", "r", 3)
