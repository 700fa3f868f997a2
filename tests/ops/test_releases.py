"""A deploy that would repeat or strand work is rejected, and any other deploy starts."""

from __future__ import annotations

import asyncio
import importlib
import json
import re
import shlex
import sys
from datetime import timedelta
from typing import Any

import httpx
import pytest
from sqlalchemy.orm import Session

from landed import Api, ConfigurationError, ReceivedEvent, Result
from landed.testing import settle
from landed.worker.store.tasks import all_tasks
from tests.support.databases import AppDb, on_sqlite
from tests.support.internals import run
from tests.support.sample_app import SampleApp, note

pytestmark = pytest.mark.slow

DAY = timedelta(days=1)


def ship(db: Session, order: int, part: int = 1) -> None:
    db.execute(note("job"))


def ship_renamed_parameter(db: Session, id: int, part: int = 1) -> None: ...
def ship_with_carrier(db: Session, order: int, carrier: str) -> None: ...


async def refund(api: Any, order: int, user: int = 0) -> None:
    await api.post("/refunds")


async def refund_reordered(api: Any, user: int, order: int = 0) -> None:
    await api.post("/refunds")


def paid(event: ReceivedEvent, db: Session) -> None:
    db.execute(note("handler"))


def refunded(result: Result, db: Session) -> None:
    db.execute(note("done"))


class Release(SampleApp):
    """One function of each kind. A keyword gives that function's options, and ``None`` drops it."""

    def __init__(self, db: AppDb, **changes: dict[str, Any] | None) -> None:
        super().__init__(db)

        def add(kind: str, decorator: Any, function: Any, *args: Any, **options: Any) -> Any:
            if (given := changes.get(kind, {})) is None:
                return None
            options = {"name": function.__name__, **options, **given}
            function, first = options.pop("function", function), options.pop("first", None)
            if isinstance(first, Api):
                first.transport = self.api.transport
            return decorator(*([first] if first else args), **options)(function)

        self.keyed = add("keyed", self.landed.job, ship, key="{order}")
        self.plain = add("plain", self.landed.job, ship, name="reindex")
        self.effect = add("effect", self.landed.effect, refund, self.api, key="{order}")
        add("done", self.effect.done, refunded)
        add("handler", self.stripe.on, paid, "paid")

    def enqueue(self, kind: str, **options: Any) -> None:
        with self.sessions.begin() as db:
            getattr(self, kind).options(**options).later(db, 7)


CHANGES = [
    # The change, the function that has unfinished work, and the fix in the error, if there is one.
    ({"keyed": {"name": "send"}}, None, 'aliases=["ship"]'),
    ({"effect": {"name": "repay"}}, None, 'aliases=["refund"]'),
    ({"handler": {"name": "bill"}}, None, 'aliases=["paid"]'),
    ({"done": {"name": "credit"}}, None, 'aliases=["refunded"]'),
    ({"keyed": {"key": "{order}/{part}"}}, None, 'key="{order}"'),
    ({"effect": {"function": refund_reordered}}, None, None),
    ({"effect": {"key": "{user}/{order}"}}, None, 'key="{order}"'),
    ({"effect": {"first": Api("bank", "https://acme.example")}}, None, 'Api("acme"'),
    ({"plain": None}, "plain", "until that work has finished"),
    ({"plain": {"function": ship_with_carrier}}, "plain", "default value"),
    ({"plain": {"function": ship_with_carrier}}, None, None),
    ({"plain": {"name": "index"}}, None, None),
    ({"keyed": None, "plain": {"name": "index"}}, "effect", None),
    ({"keyed": {"function": ship_renamed_parameter, "key": "{id}"}}, None, None),
    ({"handler": {"name": "bill", "first": "billed"}}, None, None),
]


@on_sqlite
@pytest.mark.parametrize(("change", "waiting", "fix"), CHANGES)
async def test_the_doctor_command_and_startup_report_the_same_error_for_an_incompatible_release(
    app_db, monkeypatch, capsys, change, waiting, fix
):
    async with Release(app_db) as old:
        if waiting:
            old.enqueue(waiting, after=DAY)
    monkeypatch.setitem(sys.modules, "deployed", Release(app_db, **change))
    code = await asyncio.to_thread(run, ["doctor", "--app", "deployed:landed", "--json"])
    await sys.modules["deployed"].__aexit__()
    problems = json.loads(capsys.readouterr().out)["deploy"]
    assert (code, len(problems)) == ((1, 1) if fix else (0, 0))
    if fix:
        with pytest.raises(ConfigurationError, match=re.escape(problems[0])):
            await Release(app_db, **change).landed.start()
        assert fix in problems[0]
        name = re.findall(r'remove-handler "(.*?)"', problems[0])
        assert run(["admin", "remove-handler", *name, "--database", app_db.url]) == 0
    for release in (change, {}, change):  # with a rollback
        async with Release(app_db, **release):
            pass


@pytest.mark.parametrize("does_return", [True, False])
async def test_doctor_names_the_command_that_ends_the_timers_of_a_rolled_back_job(
    app_db, monkeypatch, capsys, does_return
):
    async def command(line: str) -> tuple[int, str]:
        code = await asyncio.to_thread(run, [*shlex.split(line), "--app", "deployed:landed"])
        return code, capsys.readouterr().out

    async with Release(app_db, plain=None):
        pass
    async with Release(app_db) as newer:
        for days in (45, 46):
            newer.enqueue("plain", after=days * DAY)
    async with Release(app_db, plain=None) as old:
        monkeypatch.setitem(sys.modules, "deployed", old)
        code, out = await command("doctor")
        assert code == 1
        assert "2 tasks are waiting for reindex, which is not registered. The first is due" in out
        _, out = await command(re.findall(r"`landed (admin .*?)`", out)[0])
        assert [incident["count"] for incident in await old.incidents()] == [2]
        assert app_db.count(all_tasks, all_tasks.c.kind == "alert") == 0
        if not does_return:
            await command(out.partition("run: landed")[2].replace("…", "rolled back"))
            assert (await command("doctor"))[0] == 0
    async with Release(app_db) as returned:
        await returned.work()
        assert await returned.incidents() == []
        await returned.retry()
        assert returned.notes() == ["job", "job"] * does_return


@on_sqlite
@pytest.mark.parametrize("is_withdrawn", [True, False])
@pytest.mark.parametrize("guarantee", ["on_unknown", "idempotency_ttl"])
async def test_an_enqueued_effect_is_not_resent_if_the_new_release_no_longer_declares_resends_safe(
    app_db, guarantee, is_withdrawn
):
    def options() -> dict[str, Any]:
        if guarantee == "on_unknown":
            return {"on_unknown": "retry"}
        return {"first": Api("acme", "https://acme.example", idempotency_ttl=DAY)}

    def lose_first(_request: httpx.Request) -> httpx.Response:
        if len(new.requested) == 1:
            raise httpx.ReadTimeout("the response was lost")
        return httpx.Response(200)

    async with Release(app_db, effect=options()) as old:
        old.enqueue("effect")
    async with Release(app_db, effect={} if is_withdrawn else options()) as new:
        new.responses = lose_first
        await settle(new.landed)
        assert len(new.requested) == (1 if is_withdrawn else 2)


async def test_rounds_continue_through_the_waiting_effects_of_a_missing_api(app_db, monkeypatch):
    monkeypatch.setattr("landed.ops.housekeeping.BATCH", 2)
    monkeypatch.setattr("landed.ops.housekeeping.Housekeeper._is_due", lambda *_: True)
    async with SampleApp(app_db) as old:
        async with Release(app_db) as new:
            for order in range(5):
                with new.sessions.begin() as db:
                    new.effect.later(db, order)
        app_db.make_due()
        await old.work()
        assert [incident["count"] for incident in await old.incidents()] == [5]


@on_sqlite
@pytest.mark.parametrize("is_imported", [False, True])
async def test_a_worker_and_doctor_name_a_schedule_and_a_pager_that_only_the_web_process_has(
    app_db, is_imported, tmp_path, monkeypatch, caplog, capsys
):
    source = """
def register(landed):
    @landed.job(cron="0 3 * * *", atomic=False)
    def renew(): ...
    @landed.job(atomic=False)
    def thank(): ...
    @landed.on_incident
    def page(incident): ...
"""
    (tmp_path / "web_module.py").write_text(source)
    monkeypatch.syspath_prepend(tmp_path)
    module = importlib.import_module("web_module")
    del sys.modules["web_module"]
    if is_imported:
        monkeypatch.setitem(sys.modules, "web_module", module)

    def create(*, has_module):
        app = Release(app_db)
        if has_module:
            module.register(app.landed)
        return app

    web, examined = create(has_module=True), create(has_module=is_imported)
    async with create(has_module=is_imported) as app:
        worker = app.landed.worker()  # before the web process has declared anything
        async with web:
            pass
        await worker.run_until_idle()
    monkeypatch.setitem(sys.modules, "deployed", examined)
    assert await asyncio.to_thread(run, ["doctor", "--app", "deployed:landed"]) == 0
    await examined.__aexit__()
    for output in (caplog.text, capsys.readouterr().out):
        named = re.findall(r"(\w+) is declared in the module web_module", output)
        assert named == ([] if is_imported else ["renew", "page"])
