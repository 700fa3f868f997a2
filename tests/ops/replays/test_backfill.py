"""``landed backfill`` and ``landed replay``, through the command line."""

from __future__ import annotations

import json
import time
from datetime import timedelta
from typing import Any

import pytest
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import Batch, Key, ReceivedEvent
from landed.aggregates import Store
from landed.db.schema.tables import receipt_conflicts
from landed.ops.replays.retained import Replay, Selection
from landed.providers import Stripe, Webhook
from tests.aggregates.shop import Card, Issued, evolve_card
from tests.support.dashboard_client import page_of, press
from tests.support.databases import on_sqlite
from tests.support.internals import attempts, effects, finished_tasks, receipts, replays
from tests.support.replay_shop import (
    APPROVED,
    SINCE,
    ReplayShop,
    driver,
    line,
    shop,
    sync_and_async,
)
from tests.support.sample_app import SECRET, note
from tests.support.shifted_clock import Clock

__all__ = ["driver", "shop"]  # fixtures

DATABASES = ["postgres"]


def counts(report: dict[str, Any]) -> dict[str, int]:
    return {name: n for name, n in report.items() if type(n) is int and n}


# --- Backfills


@sync_and_async
async def test_a_backfill_deduplicates_like_live_traffic_and_its_dry_run_predicts_that(
    shop: ReplayShop,
):
    async with shop:
        first = line(1)
        saved = json.loads(first)
        await shop.stripe.receive(saved["headers"], saved["body"].encode())
        await shop.handle(2)
        third = line(3)
        file = shop.file(first, line(2, cents=5), third, third, line(4, "unheard"), line(-5), "x")
        code, foreseen = await shop.json("backfill", "stripe", file, "--dry-run")
        assert (code, foreseen["effects"]) == (1, ["charge/3"])
        assert foreseen["failures"] == ["evt_-5: stripe.paid/paid: ValueError: negative"]
        assert (len(shop.rows(receipts)), len(shop.notes()), shop.rows(replays)) == (2, 2, [])

        _, report = await shop.json("backfill", "stripe", file, *APPROVED, "--actor", "bob")
        await shop.work()
    expected = {"accepted": 2, "duplicate": 2, "conflict": 1, "quarantined": 1, "rejected": 1}
    assert counts(report) == counts(foreseen) == {"total": 7, "done": 7, **expected}
    assert shop.charged() == ["1", "2", "3"]
    (row,) = shop.rows(replays)
    assert (row.requested_by, row.approved_by) == ("bob", "ann")
    assert counts(json.loads(row.report)) == counts(report)
    origin = f"backfill:{row.replay_id}"
    assert (
        report["origin"]
        == dict(shop.rows(receipts.c.event_id, receipts.c.origin))["evt_3"]
        == origin
    )
    assert dict(shop.rows(effects.c.effect_key, effects.c.origin)) == {
        "1": "live",
        "2": "live",
        "3": origin,
    }


@pytest.mark.slow
async def test_a_backfill_reports_each_bad_line_and_loses_no_other(shop: ReplayShop):
    def with_header(number: int, value: Any) -> str:
        saved = json.loads(line(number))
        return json.dumps(saved | {"headers": saved["headers"] | {"user-agent": value}})

    bad = {
        line(90)[:40]: "bad_syntax",
        b"\xff\xfe\0": "bad_syntax",
        "[" * 100_000: "bad_syntax",
        '{"headers": [], "body": ""}': "bad_syntax",
        '{"headers": {}, "body": {}}': "bad_syntax",
        '{"headers": {}, "body_base64": "?"}': "bad_syntax",
        with_header(91, "\ud800"): "bad_syntax",
        '{"headers": {}, "body": ""}': "unauthenticated",
        line(92, secret="whsec_of_someone_else_0123"): "unauthenticated",
        line(93, age_s=86_400): "timestamp_out_of_range",
        line(94, padding="x" * 2**20): "too_large",
    }
    lines = [one for n, text in enumerate(bad) for one in (text, "", with_header(n, "a\0b"))]
    async with shop:
        code, output = await shop.text("backfill", "stripe", shop.file(*lines), *APPROVED)
        await shop.work()
    assert code == 1
    reported = [one.split(": ")[:2] for one in output.splitlines() if one.startswith("line ")]
    assert reported == [[f"line {3 * n + 1}", reason] for n, reason in enumerate(bad.values())]
    assert "pass --stale-signatures" in output
    assert shop.charged() == sorted(map(str, range(len(bad))))


@on_sqlite
async def test_a_backfill_continues_after_a_line_for_which_verify_raises(shop: ReplayShop):
    own = Webhook(
        "own",
        verify=lambda headers, _: headers["token"] == "t",
        read=lambda _, body: (body.decode(), "paid"),
    )
    shop.landed.webhooks(own, ignore=["paid"])
    file = shop.file('{"headers": {}, "body": "1"}', '{"headers": {"Token": "t"}, "body": "2"}')
    async with shop:
        code, output = await shop.text("backfill", "own", file, *APPROVED)
    assert (code, "line 1: unauthenticated: Verifying it raised KeyError" in output) == (1, True)
    assert shop.rows(receipts.c.event_id) == [("2",)]


@on_sqlite
async def test_a_backfill_accepts_stale_signatures_on_request_but_never_invalid_ones(
    shop: ReplayShop,
):
    file = shop.file(line(1, age_s=86_400), line(2, age_s=86_400, secret="whsec_forged_0123456789"))
    async with shop:
        _, report = await shop.json("backfill", "stripe", file, *APPROVED, "--stale-signatures")
    assert [one["line"] for one in report["rejections"]] == [2]
    assert shop.rows(receipts.c.auth_result) == [("verified-stale-approved",)]


@on_sqlite
async def test_a_run_without_an_approver_or_with_an_invalid_option_stores_nothing(shop: ReplayShop):
    file = shop.file(line(1))
    backfill, replay = ("backfill", "stripe", file), ("replay", "stripe", *SINCE)
    async with shop:
        for fix, *words in (
            ("--approved-by NAME", *backfill, "--rate", "1"),
            ("--approved-by NAME", *replay, "--rate", "1", "--approved-by", " "),
            ("--rate N", *backfill, "--approved-by", "ann"),
            ("positive", *backfill, "--approved-by", "ann", "--rate", "0"),
            ("positive", *backfill, "--approved-by", "ann", "--rate", "nan"),
            ("sources are: stripe", "backfill", "strype", file, *APPROVED),
            ("cannot be read", "backfill", "stripe", f"{file}.gz", *APPROVED),
            ("regular file", "backfill", "stripe", str(shop.folder), *APPROVED),
            ("line 1: expected", *backfill, *APPROVED, "--manifest", file),
            ("handlers are: stripe.paid", *replay, *APPROVED, "--handler", "payed"),
            ("earlier than", *replay, *APPROVED, "--until", "2019-01-01T00:00Z"),
        ):
            code, output = await shop.text(*words)
            assert (code, fix in output) == (2, True), output
    assert shop.rows(receipts) == shop.rows(replays) == []


@on_sqlite
async def test_a_backfill_and_a_replay_keep_to_their_rate(shop: ReplayShop):
    async with shop:
        for words in (
            ("backfill", "stripe", shop.file(*map(line, range(6)))),
            ("replay", "stripe", *SINCE),
        ):
            began_s = time.monotonic()
            _, report = await shop.json(*words, "--approved-by", "ann", "--rate", "4")
            assert (report["done"], time.monotonic() - began_s >= 5 / 4) == (6, True)


async def test_gaps_are_reported_against_a_manifest_and_otherwise_as_not_measured(shop: ReplayShop):
    async with shop:
        await shop.handle(1)
        listed = [json.dumps(["stripe", f"evt_{n}"]) for n in (1, 2, 3, 3)]
        manifest = ("--manifest", shop.file(*listed, name="sent.jsonl"))
        backfill = ("backfill", "stripe", shop.file(line(2)), *APPROVED)
        code, report = await shop.json(*backfill, *manifest)
        assert report["gaps"] == {"expected": 3, "missing_before": 2, "missing_after": 1}
        assert (code, report["missing"]) == (1, [["stripe", "evt_3"]])
        code, output = await shop.text("replay", "stripe", *SINCE, *APPROVED, *manifest)
        assert (code, "missing: stripe evt_3" in output) == (1, True)
        code, output = await shop.text(*backfill)
        assert (code, "Gaps: not measured" in output) == (0, True)


# --- Replays


@pytest.mark.slow
@sync_and_async
async def test_a_replay_uses_the_fixed_handler_and_repeats_no_effect(shop: ReplayShop):
    replay = ("replay", "stripe", *SINCE, "--type", "paid", "--handler", "paid")
    async with shop:
        await shop.handle(1, 2)
        assert (await shop.json(*replay, "--dry-run"))[1]["effects"] == []
        assert (await shop.json(*replay, *APPROVED))[0] == 0
        await shop.work()
        assert (len(shop.notes()), shop.charged()) == (4, ["1", "2"])

        shop.prefix = "fixed-"
        replay += ("--allow-new-keys",)
        _, foreseen = await shop.json(*replay, "--dry-run")
        assert (foreseen["effects"], len(shop.notes())) == (["charge/fixed-1", "charge/fixed-2"], 4)
        _, report = await shop.json(*replay, *APPROVED)
        await shop.work()
        assert (await shop.json("replay", "stripe", *SINCE, *APPROVED, "--type", "x"))[1][
            "total"
        ] == 0
    assert shop.charged() == ["1", "2", "fixed-1", "fixed-2"]
    assert dict(shop.rows(effects.c.effect_key, effects.c.origin))["fixed-1"] == report["origin"]


@pytest.mark.slow
async def test_a_replay_skips_and_counts_erased_events_and_discarded_handlers(shop: ReplayShop):
    async with shop:
        await shop.handle(1, 2, -3)
        page = page_of(shop)
        (incident,) = (await page.get("/api/incidents")).json()["incidents"]
        assert (await press(page, incident, "discard", "fraud")).status_code == 200
        assert (await shop.text("erase", "evt_1", "--yes"))[0] == 0
        _, report = await shop.json("replay", "stripe", *SINCE, *APPROVED)
        await shop.work()
        assert (await page.get("/api/incidents")).json()["incidents"] == []
    assert counts(report) == {"total": 3, "done": 3, "replayed": 1, "erased": 1, "no_handler": 1}
    assert sorted(shop.notes()) == ["evt_1", "evt_2", "evt_2"]


async def wait_for_days(shop: ReplayShop, clock: Clock, *steps: int) -> None:
    for days in steps:
        clock.ahead_s += days * 86_400
        await shop.work()
        await shop.work()  # a new worker begins with a sweep


@pytest.mark.slow
@on_sqlite
async def test_a_replay_beyond_retention_is_rejected_and_deleted_events_are_no_gap(
    shop: ReplayShop,
):
    clock = shop.landed.runtime.clock = Clock()
    async with shop:
        await shop.handle(1)
        runtime = shop.landed.runtime
        begun = Replay(
            runtime.database, runtime.registry, "stripe", Selection(since_us=0, until_us=2**52)
        )
        await wait_for_days(shop, clock, 0, 15, 15)
        await begun.process(*begun.items(), "replay:1")
        assert +begun.report.counts == {"deleted": 1}

        code, output = await shop.text("replay", "stripe", *SINCE, *APPROVED)
        assert (code, "beyond the retention boundary of stripe" in output) == (1, True)
        assert shop.rows(replays) == []
        since = output.split("--since ")[1].split()[0]
        manifest = shop.file(json.dumps(["stripe", "evt_1"]))
        code, report = await shop.json(
            "replay", "stripe", "--since", since, *APPROVED, "--manifest", manifest
        )
        assert (code, report["missing"]) == (0, [])


@pytest.mark.slow
@on_sqlite
async def test_a_replay_skips_a_discarded_handler_for_as_long_as_its_event_is_retained(
    shop: ReplayShop,
):
    clock, calls = Clock(), []
    shop.landed.runtime.clock = clock

    @shop.landed.effect(shop.api, key="{order}")
    async def remind(api: Any, order: int) -> None:
        await api.post("/mails")

    @shop.stripe.on("sent")
    def sent(event: ReceivedEvent, db: Session) -> None:
        calls.append("sent")
        remind.options(after=timedelta(days=7)).later(db, 1)

    @shop.stripe.on("sent", retries=0)
    def credit(event: ReceivedEvent, db: Session) -> None:
        calls.append("credit")
        raise ValueError

    async with shop:
        await shop.deliver("sent", {})
        await shop.work()
        page = page_of(shop)
        (incident,) = (await page.get("/api/incidents")).json()["incidents"]
        assert (await press(page, incident, "discard", "fraud")).status_code == 200
        await wait_for_days(shop, clock, 8, 8)
        await shop.json("replay", "stripe", *SINCE, *APPROVED)
        await wait_for_days(shop, clock, 0, 15)
    assert sorted(calls) == ["credit", "sent", "sent"]
    assert not any(map(shop.rows, (receipts, finished_tasks, attempts)))


@pytest.mark.slow
async def test_a_replay_stops_at_an_event_without_an_order_key_and_says_how_to_continue(
    shop: ReplayShop,
):
    keys = {"evt_1": "ann", "evt_2": "ann"}
    source = shop.landed.webhooks(Stripe(SECRET, name="eu"), order_by=lambda one: keys[one.id])

    @source.on("paid")
    def paid(event: ReceivedEvent, db: Session) -> None:
        db.execute(note(event.id))

    async with shop:
        for id in keys:
            await source.receive(*source.provider.sign("paid", {}, id))
            await shop.work()
        del keys["evt_2"]
        code, output = await shop.text("replay", "eu", *SINCE, *APPROVED)
        assert (code, "order key" in output, "Processed 1 of 2" in output) == (1, True, True)
        keys["evt_2"] = "ann"
        assert (await shop.text("replay", "eu", "--since", output.split()[-1], *APPROVED))[0] == 0
        await shop.work()
    assert shop.notes() == ["evt_1", "evt_2"] * 2


@pytest.mark.slow
@sync_and_async
async def test_a_replay_of_a_batch_handler_and_its_dry_run_enqueue_nothing_again(
    shop: ReplayShop, driver
):
    @shop.landed.effect(shop.api, key=None)
    async def notify(api: Any, id: str) -> None:
        await api.post(f"/{id}")

    def audit(events: Batch[ReceivedEvent], db: Session) -> None:
        for event in reversed(events):
            with events.cause(event):
                db.execute(note("audited"))
                notify.later(db, event.id)

    async def audit_async(events: Batch[ReceivedEvent], db: AsyncSession) -> None:
        await db.run_sync(lambda session: audit(events, session))

    shop.stripe.on("paid", name="audit", batch=10)(audit_async if driver else audit)
    async with shop:
        await shop.handle(1, 2)
        await shop.handle(3)
        _, foreseen = await shop.json("replay", "stripe", *SINCE, "--dry-run")
        await shop.json("replay", "stripe", *SINCE, *APPROVED)
        await shop.work()
    assert (foreseen["effects"], foreseen["failures"]) == ([], [])
    assert shop.notes().count("audited") == 6
    assert shop.charged() == ["1", "2", "3", "evt_1", "evt_2", "evt_3"]


def issue(_card: Card) -> list[Issued]:
    return [Issued(100)]


@pytest.mark.slow
@sync_and_async
async def test_a_dry_run_executes_no_command_of_an_aggregate(shop: ReplayShop, driver):
    store = Store(shop.landed, f"sqlite:///{shop.folder}/log.sqlite")
    card = store.aggregate("card", Card(), evolve_card)["7"]

    def credit(event: ReceivedEvent, db: Session) -> None:
        store.execute_sync(card, issue, key=Key.shared(shop.prefix + event.id))

    async def credit_async(event: ReceivedEvent, db: AsyncSession) -> None:
        await store.execute(card, issue, key=Key.shared(shop.prefix + event.id))

    shop.stripe.on("paid", name="credit")(credit_async if driver else credit)
    async with shop:
        await shop.handle(1)
        shop.prefix = "fixed-"
        _, foreseen = await shop.json("replay", "stripe", *SINCE, "--dry-run", "--allow-new-keys")
        assert len(await store.history(card)) == 1
    assert ["A dry run cannot execute a command" in one for one in foreseen["failures"]] == [True]


@pytest.mark.slow
async def test_a_dry_run_does_not_call_a_handler_whose_commits_would_be_real(shop: ReplayShop):
    calls = []
    shop.stripe.on("paid", name="plain", atomic=False)(lambda event: calls.append(event.id))
    async with shop:
        await shop.handle(1)
        _, output = await shop.text("replay", "stripe", *SINCE, "--dry-run")
    assert (calls, "has atomic=False, so a dry run does not call it" in output) == (["evt_1"], True)


@pytest.mark.slow
@sync_and_async
async def test_a_replay_shows_its_origin_and_its_dry_run_lists_changes_to_waiting_work(
    shop: ReplayShop, driver
):
    origins = []

    def remind(order: int) -> None: ...

    async def remind_async(order: int) -> None: ...

    job = shop.landed.job(key="{order}", name="remind", atomic=False)(
        remind_async if driver else remind
    )

    @shop.landed.effect(shop.api, key="{order}")
    async def dun(api: Any, order: int) -> None:
        await api.post("/dun")

    def changed(event: ReceivedEvent, db: Session) -> None:
        origins.append(event.origin)
        for timer in (job, dun):
            if event.origin == "live":
                for order in (1, 2):
                    timer.options(after=timedelta(days=3)).later(db, order)
            else:
                timer.cancel(db, 1)
                timer.reschedule(db, 2, after=timedelta(hours=1))
                timer.reschedule(db, 3, after=timedelta(hours=1))

    async def changed_async(event: ReceivedEvent, db: AsyncSession) -> None:
        await db.run_sync(lambda session: changed(event, session))

    shop.stripe.on("changed")(changed_async if driver else changed)
    async with shop:
        await shop.deliver("changed", {})
        await shop.work()
        _, foreseen = await shop.json("replay", "stripe", *SINCE, "--dry-run")
        assert (await job.get(1)).state == "pending"
        _, report = await shop.json("replay", "stripe", *SINCE, *APPROVED)
        await shop.work()
        assert (await job.get(1)).state == "cancelled"
    assert origins == ["live", "replay:dry-run", report["origin"]]
    assert foreseen["tasks"] == [
        "would cancel remind/1",
        "would reschedule remind/2 to run in 1:00:00",
        "would cancel dun/1",
        "would reschedule dun/2 to run in 1:00:00",
    ]


@pytest.mark.slow
@sync_and_async
async def test_a_changed_redelivery_of_an_erased_event_is_reported_without_its_payload(
    shop: ReplayShop,
):
    async with shop:
        await shop.handle(1)
        assert (await shop.text("erase", "evt_1", "--yes"))[0] == 0
        await shop.deliver("paid", {"order": 1, "email": "ann@example.org"})
        (incident,) = await shop.incidents()
        assert shop.rows(receipt_conflicts.c.body) == shop.rows(receipts.c.body) == [(None,)]
        assert [option["action"] for option in incident["actions"]] == ["keep-first"]
        assert await shop.resolve(incident, "keep-first") == 200
        assert await shop.incidents() == []
