"""``landed doctor`` fails before a deploy that would stall or strand a flow, or repeat one."""

import json
from datetime import timedelta

import pytest
from sqlalchemy import delete, select, update
from sqlalchemy.orm import Session

from landed import ConfigurationError, Flow
from landed.db.schema.tables import effects, flows, tasks
from landed.ops import flow_checks
from landed.ops.monitoring import invariants
from tests.ops.flow_shop import FlowShop, time_out
from tests.support.databases import on_sqlite
from tests.support.sample_app import SampleApp

pytestmark = pytest.mark.slow


async def examine(app, *options):
    """Return the exit code and the report of the doctor, for a release that has not started."""
    code, output = await FlowShop.cli(app, "doctor", "--json", *options, has_app=True)
    await app.__aexit__()
    return code, json.loads(output)


async def test_the_doctor_groups_the_flows_that_a_release_would_stall(app_db, monkeypatch):
    monkeypatch.setattr(flow_checks, "PAGE", 2)
    async with FlowShop(app_db) as app:
        await app.start(1, 2, 3, 4, 5, 6)
        await app.approve(6)
    before = app_db.transact(lambda conn: conn.execute(select(flows)).all())
    assert (await examine(FlowShop(app_db)))[0] == 0
    code, report = await examine(release := FlowShop(app_db, changes=["screen"]))
    (problem,) = report["deploy"]
    assert code == 1
    assert problem.startswith("This version would stall 5 running flows of checkout.")
    assert 'flow.added("release")' in problem
    assert app_db.transact(lambda conn: conn.execute(select(flows)).all()) == before
    assert release.notes() == []


async def test_a_stalled_flow_blocks_only_a_release_that_adds_another_error(app_db):
    async with FlowShop(app_db) as app:
        await app.start(7)
    async with FlowShop(app_db, changes=["screen"]) as app:
        await app.approve(7)
        assert app.state(7) == "stalled"
    code, report = await examine(FlowShop(app_db, changes=["screen"]))
    assert (code, report["deploy"]) == (0, [])
    assert any("does not repair 1 stalled flow" in remark for remark in report["remarks"])
    app_db.transact(lambda conn: conn.execute(update(tasks).values(last_error="KeyError: 1")))
    assert len((await examine(FlowShop(app_db, changes=["screen"])))[1]["deploy"]) == 1
    assert (await examine(FlowShop(app_db)))[0] == 0


async def test_flows_whose_function_is_gone_are_reported_and_can_be_abandoned(app_db):
    async with FlowShop(app_db) as app:
        await app.start(6)
        app.responses = time_out
        await app.start(7)  # it has no turn
    _, output = await FlowShop.cli(empty := SampleApp(app_db), "doctor", has_app=True)
    assert "2 flows are waiting for checkout" in output
    async with empty:
        _, output = await FlowShop.cli(empty, "admin", "remove-handler", "flow checkout")
        assert "landed cancel function checkout" in output
        (card,) = [card for card in await empty.incidents() if card["kind"] == "unregistered"]
        assert (card["subject"], "abandons" in card["description"]) == ("order/6", True)
        assert await empty.resolve(card, "discard") == 200
        cancel = "cancel", "function", "checkout", "--yes", "--reason", "removed"
        assert "Cancelled 1 of" in (await FlowShop.cli(empty, *cancel, has_app=True))[1]
    async with FlowShop(app_db) as app:
        assert (app.state(6), app.state(7)) == ("abandoned", "abandoned")


async def test_a_child_flow_outside_the_checked_rows_breaks_no_invariant(app_db, monkeypatch):
    monkeypatch.setattr(invariants, "NEWEST_CHECKED", 1)
    async with FlowShop(app_db) as app:
        app.enqueue(app.sale, 1, 1, [7])
        await app.work()
        assert (await app.cli("doctor"))[0] == 0


def release(db, kind="flow", name="ship", key="{order}"):
    def flow(flow: Flow, order: int, part: int = 1) -> None:
        flow.sleep(timedelta(days=1))

    def job(db: Session, order: int, part: int = 1) -> None: ...
    def effect(api, order: int, part: int = 1) -> None:
        api.post("/")

    app = SampleApp(db)
    function = {"flow": flow, "job": job, "effect": effect}[kind]
    apis = [app.api] if kind == "effect" else []
    getattr(app.landed, kind)(*apis, name=name, key=key)(function)
    return app


@on_sqlite
@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ({}, {"kind": "job"}, "The flow ship is now the job ship"),
        ({"kind": "job"}, {}, "The job ship is now the flow ship"),
        ({"kind": "effect"}, {}, "The effect ship is now the flow ship"),
        ({}, {"key": "{order}/{part}"}, "The key of flow ship was"),
        ({}, {"name": "send"}, r'aliases=\["ship"\]'),
    ],
)
async def test_a_release_that_would_repeat_a_flow_is_rejected(app_db, old, new, error):
    async with release(app_db, **old):
        pass
    rejected = release(app_db, **new)
    with pytest.raises(ConfigurationError, match=error):
        await rejected.landed.start()
    await rejected.__aexit__()


@pytest.mark.parametrize("options", [(), ("--history",)])
async def test_the_doctor_finds_a_flow_that_nothing_will_continue(app_db, options):
    async with FlowShop(app_db) as app:
        await app.start(6)
        app.responses = time_out
        await app.start(7)
    assert (await examine(FlowShop(app_db), *options))[1]["broken"] == []
    app_db.transact(lambda conn: conn.execute(delete(tasks).where(tasks.c.kind == "job")))
    app_db.transact(lambda conn: conn.execute(delete(effects)))
    broken = (await examine(FlowShop(app_db), *options))[1]["broken"]
    assert [item["detail"] for item in broken] == [
        "the flow is running, but has neither a turn nor an open call",
        "the flow is waiting for a call that has ended or does not exist",
    ]


@on_sqlite
async def test_the_doctor_replays_the_flows_of_an_async_application(app_db):
    def create(step):
        app = SampleApp(app_db, "sqlite+aiosqlite")

        @app.landed.flow(key="{order}")
        def remind(flow: Flow, order: int) -> None:
            step(flow)
            flow.sleep(timedelta(days=1))

        return app, remind

    app, remind = create(Flow.now)
    async with app:
        async with app.sessions.begin() as db:
            await remind.later(db, 7)
        await app.work()
    assert (await examine(create(Flow.now)[0]))[1]["deploy"] == []
    assert len((await examine(create(id)[0]))[1]["deploy"]) == 1
