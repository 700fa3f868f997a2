"""What a flow learns of the effects and flows that it calls."""

import asyncio
from dataclasses import dataclass
from functools import partial

import httpx
import pytest
from pydantic import BaseModel, Field
from sqlalchemy import event
from sqlalchemy.orm import Session

from landed import Flow, Found, Rejected, Result
from tests.flows.checkouts import DAY, Checkouts, shop, write
from tests.support.async_drivers import EACH_WAY
from tests.support.databases import on_postgres, on_sqlite
from tests.support.sample_app import note

__all__ = ["shop"]


@pytest.mark.slow
@EACH_WAY
async def test_a_proven_rejection_is_compensated_and_opens_no_incident(app_db, way):
    async with (shop := Checkouts(app_db, None if way == "sync" else way)):
        shop.body, shop.statuses = shop.sell, {"/ship/2": 422}
        shipped, refunded = await shop.start(1), await shop.start(2)
        assert await shop.incidents() == []
    assert (shipped.state, shipped.value, shipped.error) == ("succeeded", "/charge/1", None)
    assert refunded.steps == ["write", "charge", "ship", "refund", "write"]
    assert (refunded.state, refunded.error.code) == ("rejected", "rejected")
    assert refunded.error.extensions == {"call": "ship", "status_code": 422}
    assert shop.sent() == ["/charge/1", "/ship/1", "/charge/2", "/ship/2", "/refund/2"]
    assert shop.notes() == ["reserved", "reserved", "released"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "action", "state", "sent"),
    [
        ("lost", "mark-succeeded", "succeeded", []),
        ("lost", "discard", "stalled", []),
        ("lost", "mark-failed", "succeeded", ["/ship/1"]),
        ("lost", "mark-failed-only", "rejected", ["/refund/1"]),
        (400, "retry", "succeeded", ["/ship/1"]),
        (400, "accept", "rejected", ["/refund/1"]),
    ],
)
async def test_a_flow_waits_for_the_operator_and_compensates_only_on_proof(
    shop, status, action, state, sent
):
    shop.body, shop.statuses = shop.sell, {"/ship/1": status}
    async with shop:
        await shop.start()
        await shop.retry(2)
        assert (await shop.state(), shop.sent()) == ("running", ["/charge/1", "/ship/1"])
        shop.statuses = {}
        (incident,) = await shop.incidents()
        more = {"result": "{}"} if action == "mark-succeeded" else {}
        assert await shop.resolve(incident, action, no_approver=status == "lost", **more) == 200
        assert (await shop.state(), shop.sent()[2:]) == (state, sent)


@pytest.mark.slow
async def test_a_given_up_call_continues_once_the_code_handles_it(shop):
    shop.body, shop.statuses = lambda flow, order: flow.call(shop.ship, order), {"/ship/1": "lost"}
    async with shop:
        await shop.start()
        await shop.retry()
        await shop.resolve(*await shop.incidents(), "discard", no_approver=True)
        assert "flow.call_all(ship, […], handles_given_up=True)" in shop.errors()[0]
        shop.body = lambda flow, order: flow.call_all(shop.ship, [(order,)])
        await shop.retry()
        assert await shop.state() == "stalled"

        def handle(flow, order):
            (result,) = flow.call_all(shop.ship, [{"order": order}], handles_given_up=True)
            return [result.succeeded, result.state]

        shop.body = handle
        await shop.retry()
        assert ((await shop.checkout.get(1)).value, shop.sent()) == (
            [None, "given_up"],
            ["/ship/1"],
        )


class Undeliverable(Rejected):
    def __init__(self, country):
        super().__init__("undeliverable", status=422, hint="abroad")
        self.country = country


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("status", [None, 422])
async def test_an_effects_own_rejection_keeps_its_code_and_class(shop, status):
    @shop.landed.effect(shop.api, key="{order}")
    async def label(api, order: int):
        if status:
            await api.post("/label")
        raise Undeliverable("NO")

    def body(flow, order):
        try:
            return flow.call(label, order)
        except Undeliverable as e:
            return [e.code, e.country, e.extensions]

    shop.body, shop.statuses = body, {"/label": status}
    async with shop:
        assert (await shop.start()).value == ["undeliverable", "NO", {"hint": "abroad"}]
        assert (await label.get(1)).value["code"] == "undeliverable"


@on_sqlite
async def test_the_attributes_of_a_rejection_are_not_stored_outside_a_flow(shop, app_db):
    @shop.landed.effect(shop.api, key="{order}")
    async def label(api, order: int):
        await api.post("/label")
        raise Undeliverable("a secret")

    shop.statuses = {"/label": 422}
    async with shop:
        await shop.do(label.later, 1)
        assert (await label.get(1)).value["code"] == "undeliverable"
    with app_db.engine.connect() as conn:
        dump = "".join(conn.connection.driver_connection.iterdump()).lower()
    assert b"undeliverable".hex() in dump
    assert b"a secret".hex() not in dump


CYCLE = []
CYCLE.append(CYCLE)


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("country", [CYCLE, {(1, 2): 3}, object()], ids=["cycle", "keys", "object"])
async def test_an_attribute_that_cannot_be_stored_does_not_hide_a_rejection(shop, country):
    @shop.landed.effect(shop.api, key="{order}")
    async def label(api, order: int):
        await api.post("/label")
        error = Undeliverable(country)
        error.carrier = "post"
        raise error

    def body(flow, order):
        try:
            return flow.call(label, order)
        except Undeliverable as e:
            return [e.carrier, hasattr(e, "country")]

    shop.body, shop.statuses = body, {"/label": 422}
    async with shop:
        assert (await shop.start()).value == ["post", False]


class Label(BaseModel):
    tracking_code: str = Field(alias="trackingCode")


@dataclass
class Parcel:
    grams: int


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(
    ("annotation", "returned", "expected"),
    [
        (Label, Label(trackingCode="x"), Label(trackingCode="x")),
        (list[Parcel] | Found, Found([Parcel(3)]), [Parcel(3)]),
        (httpx.Response, httpx.Response(200, json={"id": 1}), {"id": "/label"}),
        (None, "ignored", None),
        (int | None, None, None),
        (int, "seven", "does not match its annotation"),
        (dict, {"file": object()}, "has no stored value"),
    ],
)
async def test_a_value_has_its_annotated_type_or_stalls_the_flow(
    shop, annotation, returned, expected
):
    @shop.landed.effect(shop.api, key="{order}")
    async def label(api, order: int) -> annotation:
        await api.post("/label")
        return returned

    values = []
    shop.body = lambda flow, order: values.append(flow.call(label, order))
    async with shop:
        await shop.start()
    if isinstance(expected, str):
        assert (values, expected in shop.errors()[0]) == ([], True)
    else:
        assert values == [expected]


async def test_a_cancelled_or_expired_effect_is_a_rejection(shop):
    def body(flow, order):
        options = {"deadline": 0} if order == 2 else {}
        flow.call(shop.ship.options(after=DAY, **options), order)

    shop.body = body
    async with shop:
        await shop.start(1)
        assert await shop.do(shop.ship.cancel, 1)
        codes = [(await shop.checkout.get(1)).error.code, (await shop.start(2)).error.code]
    assert (codes, shop.sent()) == (["cancelled", "cancelled"], [])


@pytest.mark.slow
@pytest.mark.parametrize("status", [200, 422])
async def test_a_flow_takes_the_result_of_an_effect_that_has_its_key(shop, status):
    shop.body, shop.statuses = shop.sell, {"/ship/1": status}
    async with shop:
        await shop.do(shop.ship.later, 1)
        assert len(await shop.incidents()) == (status == 422)
        assert (await shop.start()).state == ("succeeded" if status == 200 else "rejected")
        assert await shop.incidents() == []
    assert shop.sent().count("/ship/1") == 1


async def test_a_flow_that_joins_an_effect_during_its_attempt_is_woken(shop):
    is_sending, may_respond = asyncio.Event(), asyncio.Event()

    @shop.landed.effect(shop.api, key="{order}")
    async def label(api, order: int) -> str:
        is_sending.set()
        await may_respond.wait()
        return (await api.post("/label")).json()["id"]

    shop.body = lambda flow, order: flow.call(label, 7)
    async with shop:
        await shop.commit(label.later, 7)
        sending = asyncio.create_task(shop.landed.worker(queues=["effect:acme"]).run_until_idle())
        await is_sending.wait()
        for order in (1, 2):
            await shop.commit(shop.checkout.later, order)
        await shop.landed.worker(queues=["handle"]).run_until_idle()
        may_respond.set()
        await sending
        await shop.work()
        assert [(await shop.checkout.get(order)).value for order in (1, 2)] == ["/label"] * 2


@on_sqlite
async def test_a_used_key_with_other_arguments_stalls_until_the_fix(shop):
    shop.body = lambda flow, order: flow.call(shop.ship, order, cents=5)
    async with shop:
        await shop.do(shop.ship.later, 1, 6)
        assert (await shop.start()).state == "stalled"
        shop.body = lambda flow, order: flow.call(shop.ship, order, cents=6)
        await shop.retry()
        assert (await shop.state(), shop.sent()) == ("succeeded", ["/ship/1"])


async def test_call_all_returns_each_result_in_order_after_one_more_turn(shop):
    @shop.ship.done
    def shipped(result: Result, db: Session) -> None:
        db.execute(note("done"))

    def body(flow, order):
        results = flow.call_all(shop.ship, [(3,), {"order": 1}, (2,)]) + flow.call_all(
            shop.ship, []
        )
        return [[one.key, one.succeeded, one.arguments, one.status_code] for one in results]

    shop.body, shop.statuses = body, {"/ship/1": 422}
    async with shop:
        assert (await shop.start()).value == [
            ["3", True, {"order": 3}, 200],
            ["1", False, {"order": 1}, 422],
            ["2", True, {"order": 2}, 200],
        ]
    assert (shop.notes(), shop.count_turns()) == (["done"] * 3, {"queued": 0, "finished": 2 + 3})


async def test_a_parent_gets_the_value_or_the_rejection_of_each_child(shop):
    @shop.landed.flow(key="{part}")
    def pack(flow: Flow, part: int) -> Parcel:
        if part == 2:
            raise Undeliverable("SE")
        if part == 3:
            flow.sleep(DAY)
        return Parcel(part)

    def body(flow, order):
        results = flow.call_all(pack, [(1,), (2,)])
        assert (results[0].value, results[1].value["code"]) == (Parcel(1), "undeliverable")
        try:
            flow.call(pack, 3)
        except Rejected as e:
            flow.run(write, f"{type(e).__name__} {e.code}")
            raise

    shop.body = body
    async with shop:
        await shop.do(pack.later, 1)
        await shop.start()
        assert await shop.do(pack.cancel, 3)
        assert ((await pack.get(3)).state, await shop.state()) == ("cancelled", "rejected")
    assert shop.notes() == ["Rejected cancelled"]


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(
    ("make_calls", "error"),
    [
        (lambda shop, flow: [flow.call(shop.ship, 1), flow.call(shop.ship, 1)], "twice"),
        (lambda shop, flow: flow.call_all(shop.ship, [(1,), (1,)]), "twice"),
        (
            lambda shop, flow: flow.call_all(shop.ship, [(n,) for n in range(1001)]),
            "limit is 1,000",
        ),
        (lambda shop, flow: flow.call_all(shop.ship, [1, 2]), "a tuple or a dict"),
        (lambda shop, flow: flow.call_all(shop.ship, {(1,), (2,)}), "one list"),
        (lambda shop, flow: flow.call(shop.ship), "missing a required argument"),
        (lambda shop, flow: flow.call(write, "text"), "Pass a function to flow.run"),
        (lambda shop, flow: flow.call(shop.checkout, 1), "calls itself"),
    ],
)
async def test_an_invalid_call_stalls_the_flow(shop, make_calls, error):
    shop.body = lambda flow, _: make_calls(shop, flow)
    async with shop:
        assert (await shop.start()).state == "stalled"
    assert error in shop.errors()[0]
    assert shop.sent() in ([], ["/ship/1"])


@on_postgres
async def test_the_end_of_an_effect_outside_a_flow_reads_no_table_of_flows(shop):
    statements = []
    shop.statuses = {"/ship/2": 422, "/ship/3": 400}
    async with shop:
        engine = shop.landed.runtime.engine
        event.listen(engine.dialect, "do_execute", lambda _, sql, *__: statements.append(sql))
        for order in (1, 2, 3):
            await shop.do(shop.ship.later, order)
    assert any("UPDATE landed.landed_effects" in sql for sql in statements)
    assert not any("landed_flow_calls" in sql and "UPDATE" in sql for sql in statements)


@on_postgres
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
async def test_two_workers_take_each_step_once_while_signals_and_shared_effects_race(
    app_db, isolation
):
    shops = [Checkouts(app_db), Checkouts(app_db)]
    orders = range(
        4 if isolation == "SERIALIZABLE" else 20
    )  # there, small tables make all work conflict

    def sell(shop, flow, order):
        flow.call_all(shop.charge, [(order // 2,), (100 + order,)])
        flow.run(write, f"charged {order}")
        flow.wait_for(shop.approved, timeout=DAY)
        flow.run(write, flow.wait_for(shop.paid, timeout=DAY))

    for one in shops:
        one.sessions.kw["bind"].update_execution_options(isolation_level=isolation)
        one.body = partial(sell, one)
    first, second = shops
    async with first, second, first.landed.lifespan(), second.landed.lifespan():
        for order in orders:
            await asyncio.to_thread(first.enqueue, first.checkout, order)
        sender = Checkouts(app_db)
        async with sender:
            for order in orders:
                await sender.commit(sender.paid.send, order, f"paid {order}")
                await sender.commit(sender.approved.send, order, True)
        states = [(await first.checkout.wait(order, timeout=60)).state for order in orders]
    assert states == ["succeeded"] * len(orders)
    assert sorted(first.notes()) == sorted(
        f"{verb} {n}" for verb in ("charged", "paid") for n in orders
    )
    assert len(first.sent() + second.sent()) == 1.5 * len(orders)
