"""Try now brings forward what Landed would do anyway, and nothing else."""

import asyncio
import json
import shlex
from contextlib import asynccontextmanager

import httpx
import pytest
from sqlalchemy import select, update

from landed import Api, InProgress, NotFound, Operator
from landed.cli import app as cli_app
from landed.db.schema.tables import attempts, audit_log, effects, incidents, reconciliations, tasks
from tests.support.databases import on_sqlite
from tests.support.manual_clock import ManualClock
from tests.support.sample_app import SampleApp, until

BACKOFF_S = 1000
DAY = 86_400
both_ways = pytest.mark.parametrize("is_sync", [False, True])


def refuse(_request):
    raise httpx.ConnectError("refused")


def respond(status, **headers):
    return lambda _: httpx.Response(status, headers=headers)


class Outage(SampleApp):
    """A shop whose provider is down. Its one worker keeps its circuit breaker, whose pause never ends by itself."""

    def __init__(self, db, capsys, *, is_sync=False, has_keys=True, host="", **options):
        super().__init__(db)
        url = None if host else "https://acme.example"
        self.api = Api("acme", url, idempotency_ttl=DAY if has_keys else None)
        self.api.transport = httpx.MockTransport(self._record_and_respond)
        self._capsys = capsys
        self.responses = respond(503)
        self.landed.runtime.clock = Clock()

        def charge_sync(api, order: int, account: int = 0):
            return api.post(f"{host}/{order}")

        async def charge(api, order: int, account: int = 0):
            return await api.post(f"{host}/{order}")

        declare = self.landed.effect(
            self.api, name="charge", key="{order}", backoff=BACKOFF_S, **options
        )
        self.charge = declare(charge_sync if is_sync else charge)

    @asynccontextmanager
    async def after_first_attempts(self, count=1, **options):
        async with self:
            self.worker = self.landed.worker()
            self.work = self.worker.run_until_idle
            for order in range(1, count + 1):
                self.enqueue(self.charge.options(**options), order)
            await self.work()
            yield

    async def wait(self, seconds):
        """Move all stored times into the past, and do the work that is then due."""
        with self.db.engine.begin() as conn:
            for column in (
                *tasks.c["ready_at", "retry_after_until"],
                *effects.c["key_known_since", "send_deadline"],
                attempts.c.started_at,
                reconciliations.c.checked_at,
            ):
                conn.execute(update(column.table).values({column: column - seconds * 1_000_000}))
        await self.work()

    async def wait_for_incident(self):
        earlier = update(effects).values(first_started_at=effects.c.first_started_at - 300_000_000)
        self.db.transact(lambda conn: conn.execute(earlier))
        for _ in range(4):
            self.db.make_due()
            await self.wait(300)
        (incident,) = await self.incidents()
        return incident

    async def command(self, *words):
        code = await asyncio.to_thread(cli_app.run, [*words, "--database", self.db.url])
        return code, "".join(self._capsys.readouterr())

    async def try_now(self, subject="order/1"):
        """Return the number of requests that follow."""
        before = len(self.requested)
        code, output = await self.command("incidents", "resolve", subject, "try-now")
        assert code == 0, output
        await self.work()
        return len(self.requested) - before

    async def refusal(self, subject="order/1"):
        before = self.db.rows(select(tasks)), self.db.count(audit_log)
        code, output = await self.command("incidents", "resolve", subject, "try-now")
        assert (code, self.db.rows(select(tasks)), self.db.count(audit_log)) == (1, *before)
        assert "try-now" not in (await self.command("explain", subject))[1]
        return output


class Clock(ManualClock):
    def wall_ms(self):
        return ManualClock().wall_ms()  # the commands use the real time


@pytest.mark.slow
@both_ways
@pytest.mark.parametrize("failure", [refuse, respond(503)], ids=["retry", "resend"])
async def test_the_command_that_explain_prints_sends_a_waiting_effect(
    app_db, capsys, failure, is_sync
):
    shop = Outage(app_db, capsys, is_sync=is_sync)
    shop.responses = failure
    async with shop.after_first_attempts():
        shop.responses = respond(200)
        (step,) = json.loads((await shop.command("explain", "order/1", "--json"))[1])
        assert (await shop.command(*shlex.split(step["resolvable_by"][0])[1:5]))[0] == 0
        await shop.work()
        assert ((await shop.charge.get(1)).succeeded, len(shop.requested)) == (True, 2)
        assert "An operator chose Try now" in (await shop.command("explain", "order/1"))[1]
        assert "It has finished" in await shop.refusal()


@pytest.mark.slow
@both_ways
@pytest.mark.parametrize(("host", "page"), [("", 200), ("https://other.example", 2)])
async def test_a_click_probes_once_and_then_finishes_the_whole_incident(
    app_db, capsys, monkeypatch, host, page, is_sync
):
    monkeypatch.setattr("landed.ops.triage.bulk.PAGE", page)
    shop = Outage(app_db, capsys, is_sync=is_sync, host=host)

    @shop.charge.lookup
    async def find(api, order: int, account: int = 0):
        return NotFound()

    async with shop.after_first_attempts(4):
        for _ in range(2):  # an incident needs two failed resends of each effect
            for (id,) in app_db.rows(select(effects.c.effect_id)):
                await shop.try_now(str(id))
            await shop.wait(300)
        (incident,) = await shop.incidents()
        assert incident["count"] == 4
        assert incident["actions"][0] == {"action": "try-now", "label": "Try now", "main": True}
        stored = app_db.rows(select(incidents))
        shop.requested.clear()
        for _ in range(2):
            await shop.try_now(incident["id"])
            await shop.wait(3)
        assert len(shop.requested) == 2
        assert app_db.rows(select(incidents)) == stored

        async def succeed_after_all_lookups(_request):
            await until(lambda: app_db.count(reconciliations) >= checks + 4)
            return httpx.Response(200)

        checks = app_db.count(reconciliations)
        shop.requested.clear()
        shop.responses = respond(200) if is_sync else succeed_after_all_lookups
        await shop.command("incidents", "resolve", incident["id"], "try-now")
        await shop.wait(3)
        assert sorted(sent.url.path for sent in shop.requested) == ["/1", "/2", "/3", "/4"]
        assert await shop.incidents() == []
        actions = {row.action for row in app_db.rows(select(audit_log))}
        assert {one for one in actions if "incident." in one} == {"incident.try-now"}


@pytest.mark.slow
async def test_each_request_lets_one_retry_pass_the_circuit_breaker(app_db, capsys):
    shop = Outage(app_db, capsys)
    shop.responses = refuse
    async with shop.after_first_attempts(6):
        await shop.retry()
        assert len(shop.requested) == 6
        assert await shop.try_now() == 1
        shop.responses = respond(200)
        app_db.make_due()
        assert await shop.try_now() == 6


@pytest.mark.slow
async def test_a_running_worker_that_claims_nothing_learns_of_the_request(app_db, capsys):
    shop = Outage(app_db, capsys)
    shop.responses = refuse
    async with shop.after_first_attempts(6):
        shop.responses = respond(200)
        await shop.command("incidents", "resolve", "order/1", "try-now")
        running = asyncio.create_task(shop.worker.run())
        await until(lambda: len(shop.requested) == 7)
        shop.worker.stop()
        await running


@pytest.mark.slow
@pytest.mark.parametrize("failure", [refuse, respond(503)], ids=["retry", "resend"])
async def test_repeated_clicks_do_not_end_the_retries_earlier(app_db, capsys, monkeypatch, failure):
    monkeypatch.setattr("landed.base.backoff.BACKOFF_MAX_S", BACKOFF_S)
    shop = Outage(app_db, capsys, retries=1)
    shop.responses = failure
    async with shop.after_first_attempts():
        assert [await shop.try_now() for _ in range(3)] == [1, 1, 1]
        await shop.wait(BACKOFF_S - 100)
        assert len(shop.requested) == 4
        await shop.wait(BACKOFF_S)
        assert len(shop.requested) == 5
        assert "only an operator" in await shop.refusal()


@pytest.mark.slow
@pytest.mark.parametrize("status", [429, 503])
async def test_retry_after_is_not_shortened(app_db, capsys, status):
    shop = Outage(app_db, capsys)
    shop.responses = respond(status, **{"Retry-After": "300"})
    async with shop.after_first_attempts():
        assert await shop.try_now() == 0
        shop.responses = respond(status, **{"Retry-After": "9000"})
        await shop.wait(301)
        assert len(shop.requested) == 2
        assert "Retry-After" in await shop.refusal()


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("declared", "options", "reason"),
    [
        ({}, {"after": 600}, "after="),
        ({"order_by": "{account}"}, {}, "order key"),
        ({"has_keys": False}, {}, "only an operator"),
    ],
)
async def test_an_effect_that_landed_would_not_send_is_left_alone(
    app_db, capsys, declared, options, reason
):
    shop = Outage(app_db, capsys, **declared)
    async with shop.after_first_attempts(2, **options):
        assert reason in await shop.refusal("order/2")
        for incident in await shop.incidents():
            assert "try-now" not in str(incident["actions"])
            assert await shop.resolve(incident, "try-now") == 409
            assert reason in await shop.refusal(incident["id"])


@pytest.mark.slow
@on_sqlite
async def test_a_running_or_paused_effect_is_left_alone(app_db, capsys):
    shop = Outage(app_db, capsys)
    refusals = []

    async def click_during_the_call(_request):
        refusals.append(await shop.command("incidents", "resolve", "order/1", "try-now"))
        return httpx.Response(503)

    shop.responses = click_during_the_call
    async with shop.after_first_attempts():
        assert "Nothing was changed. A worker is trying it" in refusals[0][1]
        pause = {"action": "pause", "kind": "api", "name": "acme", "reason": "checked"}
        await shop.http("POST", "/api/pauses", json=pause)
        assert "is paused" in await shop.refusal()


@pytest.mark.slow
async def test_a_resend_follows_an_early_lookup_only_after_final_after(app_db, capsys):
    shop = Outage(app_db, capsys, has_keys=False)
    lookups = []

    @shop.charge.lookup(final_after=500)
    async def find(api, order: int, account: int = 0):
        lookups.append(order)
        return InProgress() if len(lookups) == 2 else NotFound()

    async with shop.after_first_attempts():
        assert (await shop.try_now(), len(lookups)) == (0, 1)
        await shop.wait(600)
        assert (await shop.try_now(), len(lookups)) == (1, 3)


@pytest.mark.slow
@on_sqlite
async def test_wrong_credentials_offer_it_first_but_not_to_a_read_only_operator(app_db, capsys):
    shop = Outage(app_db, capsys)
    shop.responses = respond(401)
    async with shop.after_first_attempts():
        incident = await shop.wait_for_incident()
        assert [one["action"] for one in incident["actions"] if "quiet" not in one] == ["try-now"]
        shop.responses = respond(200)
        dashboard = shop.landed.asgi(auth=lambda _: Operator("bob", read_only=True))
        async with httpx.AsyncClient(transport=httpx.ASGITransport(dashboard)) as client:
            url = f"https://localhost/api/incidents/{incident['id']}"
            response = await client.post(url, json={"action": "try-now", "version": 1})
        await shop.work()
        assert (response.status_code, len(await shop.incidents())) == (403, 1)
        assert (await shop.resolve(incident, "try-now"), await shop.incidents()) == (200, [])


@pytest.mark.slow
@pytest.mark.parametrize("retries", [2, 9])
async def test_a_failed_click_leaves_an_attempt_before_the_deadline(app_db, capsys, retries):
    shop = Outage(app_db, capsys, retries=retries)
    shop.responses = refuse
    async with shop.after_first_attempts(deadline=1.9 * BACKOFF_S):
        assert await shop.try_now() == 1
        shop.responses = respond(200)
        await shop.wait(1.9 * BACKOFF_S - 20)
        assert (await shop.charge.get(1)).succeeded


@pytest.mark.slow
@on_sqlite
async def test_an_early_lookup_risks_no_other_effect_as_a_probe(app_db, capsys):
    shop = Outage(app_db, capsys, has_keys=False)
    shop.charge.lookup(lambda api, order, account=0: NotFound())
    async with shop.after_first_attempts(6):
        shop.enqueue(shop.charge, 7)
        assert await shop.try_now() == 0
        assert await shop.try_now("order/7") == 1


@pytest.mark.slow
async def test_only_the_clicked_function_may_probe(app_db, capsys):
    shop = Outage(app_db, capsys, has_keys=False)
    shop.charge.lookup(final_after=500)(lambda api, order, account=0: NotFound())

    @shop.landed.effect(shop.api, key="{n}")
    async def pay(api, n: int):
        return await api.post("/pay")

    async with shop.after_first_attempts(6):
        shop.enqueue(pay, 1)
        assert await shop.try_now() == 0


@pytest.mark.slow
async def test_without_a_click_a_backoff_is_not_shortened_to_meet_the_deadline(app_db, capsys):
    shop = Outage(app_db, capsys)
    shop.responses = refuse
    async with shop.after_first_attempts(deadline=0.9 * BACKOFF_S):
        await shop.wait(0.9 * BACKOFF_S - 10)
        assert len(shop.requested) == 1


@pytest.mark.slow
async def test_a_click_shortens_no_backoff_of_another_effect(app_db, capsys):
    shop = Outage(app_db, capsys)
    shop.responses = refuse
    async with shop.after_first_attempts():
        assert await shop.try_now() == 1
        shop.enqueue(shop.charge.options(deadline=0.9 * BACKOFF_S), 2)
        await shop.work()
        await shop.wait(0.9 * BACKOFF_S - 10)
        assert [request.url.path for request in shop.requested] == ["/1", "/1", "/2"]


@pytest.mark.slow
async def test_an_early_lookup_adds_no_send_to_an_effect_without_retries(app_db, capsys):
    shop = Outage(app_db, capsys, has_keys=False, retries=0)
    shop.charge.lookup(final_after=500)(lambda api, order, account=0: NotFound())
    async with shop.after_first_attempts():
        assert await shop.try_now() == 0
        for _ in range(3):
            await shop.wait(10 * BACKOFF_S)
        assert (len(shop.requested), (await shop.charge.get(1)).state) == (1, "parked")


@pytest.mark.slow
@on_sqlite
async def test_the_retries_that_early_lookups_allow_share_one_probe(app_db, capsys):
    shop = Outage(app_db, capsys, has_keys=False)
    is_back = False

    @shop.charge.lookup(final_after=5)
    async def find(api, order: int, account: int = 0):
        return NotFound() if is_back else InProgress()

    async with shop.after_first_attempts(8):
        await shop.wait(100)
        is_back = True
        before = len(shop.requested)
        for order in range(1, 9):
            await shop.command("incidents", "resolve", f"order/{order}", "try-now")
        await shop.work()
        assert 1 <= len(shop.requested) - before <= 2
