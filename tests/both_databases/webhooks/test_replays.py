"""Running replays: counters, rate limits, dry runs and crashes."""

from __future__ import annotations

import asyncio
import base64
import json
import random
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any, ClassVar

import pytest
from pydantic import BaseModel, field_validator
from sqlalchemy import select, update
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, ApiClient, Landed, ReceivedEvent
from landed._internal.task_errors import ApprovalMissingError
from landed.db.database import Database
from landed.db.tables import effects as effect_rows
from landed.db.tables import quarantine, receipts, replays
from landed.db.tables import tasks as task_rows
from landed.inbox.source import Source
from landed.ops.replays import plans
from landed.ops.replays.dry_run import preview
from landed.ops.replays.execution import DeliveryFile, ReceiptList, ReplayContext, run_replay, step
from landed.ops.worker import LOADERS
from landed.providers import StandardWebhooks
from landed.worker.handlers import HandlerRunner
from landed.worker.pauses import pause
from tests.both_databases.conftest import APP_NAME, DIGEST_KEY, AppDb
from tests.both_databases.delivering import KEY, TYPE, sign
from tests.support.transactions import transact

pytestmark = pytest.mark.real_loop
DAY_US = 24 * 3_600_000_000


class KilledError(BaseException):
    """Ends everything, like a kill."""


class Invoice(BaseModel):
    id: str
    cents: int
    accepts_strings: ClassVar[bool] = False

    @field_validator("cents", mode="before")
    @classmethod
    def check_cents(cls, cents: object) -> object:
        if isinstance(cents, str) and not cls.accepts_strings:
            raise ValueError("cents must be a number")
        return cents


@dataclass
class Shop:
    """An application whose handler enqueues one effect per invoice, and its run context."""

    db: AppDb
    landed: Landed
    webhooks: Source
    path: Path

    def deliver(self, line: str) -> str:
        """Deliver a line as live traffic, and return its disposition."""
        stored = json.loads(line)
        response = self.webhooks.receive_sync(stored["headers"], stored["body"].encode())
        return response.headers["landed-disposition"]

    def line(self, id: str, *, cents: Any = 1200, age_s: int = 0, key: bytes = KEY.secret) -> str:
        body = json.dumps({"type": TYPE, "data": {"id": id, "cents": cents}})
        at_s = self.landed.runtime.app_context.now_us() // 1_000_000 - age_s
        headers = {
            "Webhook-Id": id,
            "Webhook-Timestamp": str(at_s),
            "Webhook-Signature": sign(body.encode(), id=id, at_s=at_s, key=key),
        }
        return json.dumps({"headers": headers, "body": body})

    def source(self, *lines: str) -> DeliveryFile:
        self.path.write_text("\n".join(lines) + "\n\n")
        return DeliveryFile(self.path)

    def plan(self, **more: Any) -> plans.ReplayPlan:
        made: dict[str, Any] = {
            "kind": plans.BACKFILL,
            "label": "test",
            "source": "shop",
            "input": str(self.path),
            **more,
        }
        return plans.ReplayPlan(**made)

    def approved(self, **more: Any):
        plan = self.plan(**more)

        def work(conn):
            replay_id = plans.create(
                self.landed.runtime.app_context.on(conn), plan, by="bob", why="an outage"
            )
            plans.approve(
                self.landed.runtime.app_context.on(conn),
                replay_id,
                by="ann",
                plan_digest=plan.digest(),
            )
            return replay_id

        return self.db.transact(work)

    def replay_context(self, **more: Any) -> ReplayContext:
        return ReplayContext(
            database=Database(self.landed.runtime.engine, self.landed.runtime.app_context),
            registry=self.landed.runtime.registry,
            **more,
        )

    def run(self, replay_id, source, **more: Any):
        return asyncio.run(run_replay(self.replay_context(**more), replay_id, source))

    def counts(self, replay_id) -> dict[str, int]:
        row = self.db.transact(lambda conn: plans.load(conn, replay_id))
        names = ("accepted", "duplicates", "quarantined", "conflicts", "rejected")
        return {name: row[name] for name in names if row[name]}

    def handle(self) -> list[str]:
        """Let the handlers run; returns the keys of all effects."""
        loop = HandlerRunner(
            Database(self.landed.runtime.engine, self.landed.runtime.app_context),
            self.landed.runtime.registry,
            LOADERS,
            owner="w1",
            rng=random.Random(1),
        )

        async def run() -> None:
            while await loop.run_once():
                pass

        asyncio.run(run())
        with self.db.engine.connect() as conn:
            return sorted(conn.execute(select(effect_rows.c.effect_key)).scalars())


@pytest.fixture
def shop(app_db: AppDb, tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    landed = Landed(APP_NAME, sessionmaker(app_db.engine))
    secret = "whsec_" + base64.b64encode(KEY.secret).decode()
    webhooks = landed.webhooks(StandardWebhooks(secret), name="shop")

    @landed.effect(
        Api("acme", "https://acme.example", idempotency_ttl=timedelta(days=1)),
        key="invoice/{id}/collect",
    )
    async def collect(api: ApiClient, id: str, cents: int) -> None:
        raise AssertionError(f"{api} must not be used in these tests")

    @webhooks.on(TYPE)
    def bill(event: ReceivedEvent[Invoice], db: Session) -> None:
        if event.data.cents < 0:
            raise ValueError("negative")
        collect.later(db, event.data.id, event.data.cents)

    asyncio.run(landed.start())
    yield Shop(app_db, landed, webhooks, tmp_path / "stored.jsonl")
    asyncio.run(landed.close())


def test_a_backfill_counts_accepted_duplicate_quarantined_conflicting_and_rejected_items(
    shop: Shop,
):
    held = [shop.line(f"i{n}") for n in range(20)]
    first = shop.approved(label="first")
    assert shop.run(first, shop.source(*held)).state == "completed"
    assert shop.counts(first) == {"accepted": 20}
    lines = [shop.line(f"i{n}", cents=7 if n in (3, 4) else 1200) for n in range(20)]
    lines += [shop.line(f"new{n}") for n in range(30)]
    lines += [shop.line("bad", cents="x"), "not json at all", shop.line("forged", key=b"y" * 20)]
    second = shop.approved(label="second")
    source = shop.source(*lines)
    assert shop.run(second, source, batch=10).state == "completed"
    assert shop.counts(second) == {
        "accepted": 30,
        "duplicates": 18,
        "quarantined": 1,
        "conflicts": 2,
        "rejected": 2,
    }
    with shop.db.engine.connect() as conn:
        origins = set(
            conn.execute(
                select(receipts.c.origin).where(receipts.c.event_id.like("new%"))
            ).scalars()
        )
    assert origins == {f"backfill:{second}"}
    assert len(shop.handle()) == 50, "one effect an invoice, whatever came twice"


def test_unapproved_replay_processes_nothing(shop: Shop):
    plan = shop.plan()
    replay_id = shop.db.transact(
        lambda conn: plans.create(
            shop.landed.runtime.app_context.on(conn), plan, by="bob", why="an outage"
        )
    )
    with pytest.raises(ApprovalMissingError):
        shop.run(replay_id, shop.source(shop.line("i1")))
    assert shop.counts(replay_id) == {}


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)  # PostgreSQL has its own clock
def test_the_replay_rate_limit_holds_across_two_workers_and_a_restart(shop: Shop):
    class Turned:
        ms = 1_800_000_000_000

        def wall_ms(self):
            return self.ms

        def monotonic_ms(self):
            return float(self.ms)

    clock = Turned()
    app_context = replace(shop.landed.runtime.app_context, clock=clock)
    replay_id = shop.approved(rate_per_s=20.0, is_stale_approved=True)
    source = shop.source(*[shop.line(f"i{n}") for n in range(100)])
    taken: list[int] = []

    def start_worker() -> ReplayContext:
        database = Database(shop.landed.runtime.engine, app_context)
        return replace(shop.replay_context(), database=database)

    workers = [start_worker(), start_worker()]
    housekeepers = [worker.verifier() for worker in workers]
    transact(shop.landed.runtime.engine, lambda conn: plans.start(app_context.on(conn), replay_id))
    for tick in range(30):
        if tick == 15:
            workers = [start_worker(), start_worker()]
        for worker, housekeeper in zip(workers, housekeepers, strict=True):
            progress = step(worker, housekeeper, replay_id, source)
        taken.append(progress.done)
        clock.ms += 100
    assert taken[-1] > 40, "it goes on"
    for start in range(20):
        assert taken[start + 10] - taken[start] <= 40, "one second's worth, and one burst"


def test_a_killed_replay_resumes_without_skipping_or_recounting_items(shop: Shop):
    replay_id = shop.approved()
    source = shop.source(*[shop.line(f"i{n}") for n in range(40)])
    rng = random.Random(3)
    kills = 0
    for _ in range(60):
        left = rng.randint(0, 12)

        def on_event(name: str, _fields: Any) -> None:
            nonlocal left
            if name == "crash_point":
                left -= 1
                if left < 0:
                    raise KilledError

        worker = shop.replay_context(on_event=on_event, batch=4)
        housekeeper = worker.verifier()
        transact(
            shop.landed.runtime.engine,
            lambda conn: plans.start(shop.landed.runtime.app_context.on(conn), replay_id),
        )
        try:
            while step(worker, housekeeper, replay_id, source).state == "running":
                pass
            break
        except KilledError:
            kills += 1
            done = shop.db.transact(lambda conn: plans.load(conn, replay_id))["cursor"]
            assert shop.counts(replay_id).get("accepted", 0) == done
            with shop.db.engine.connect() as conn:
                assert len(conn.execute(select(receipts.c.receipt_id)).all()) == done
    assert kills > 2
    assert shop.counts(replay_id) == {"accepted": 40}


def test_dry_run_predicts_the_replay_and_leaves_no_row(shop: Shop):
    shop.run(shop.approved(label="first"), shop.source(shop.line("held"), shop.line("other")))
    before = shop.handle()
    lines = [
        shop.line("held"),
        shop.line("other", cents=5),
        *[shop.line(f"new{n}") for n in range(5)],
        shop.line("new0"),
        shop.line("bad", cents="x"),
        shop.line("minus", cents=-1),
        "nonsense",
    ]
    source = shop.source(*lines)
    with shop.db.engine.connect() as conn:
        rows_before = len(conn.execute(select(receipts.c.receipt_id)).all())
    foreseen = asyncio.run(preview(shop.replay_context(), shop.plan(), source))
    with shop.db.engine.connect() as conn:
        assert len(conn.execute(select(receipts.c.receipt_id)).all()) == rows_before
        assert sorted(conn.execute(select(effect_rows.c.effect_key)).scalars()) == before
    replay_id = shop.approved(label="second")
    while shop.run(replay_id, source).state != "completed":
        pass
    assert {name: n for name, n in foreseen.counts.items() if n} == shop.counts(replay_id)
    new = sorted(set(shop.handle()) - set(before))
    assert sorted(key.removeprefix("collect/") for key in foreseen.effects) == new
    assert [failure.partition(":")[0] for failure in foreseen.failures] == ["minus"]


def test_an_approved_replay_accepts_stale_signatures_but_never_invalid_ones(shop: Shop):
    lines = [shop.line("old", age_s=86_400), shop.line("forged", age_s=86_400, key=b"z" * 20)]
    source = shop.source(*lines)
    plain = shop.approved(label="plain")
    shop.run(plain, source)
    assert shop.counts(plain) == {"rejected": 2}
    stale = shop.approved(label="stale", is_stale_approved=True)
    shop.run(stale, source)
    assert shop.counts(stale) == {"accepted": 1, "rejected": 1}
    with shop.db.engine.connect() as conn:
        assert (
            conn.execute(select(receipts.c.auth_result)).scalar_one() == "verified-stale-approved"
        )


def test_a_replay_waits_while_newly_received_events_are_overdue(shop: Shop):
    assert shop.deliver(shop.line("live")) == "accepted"
    late = update(task_rows).values(ready_at=task_rows.c.ready_at - 120_000_000)
    shop.db.transact(lambda conn: conn.execute(late))
    replay_id = shop.approved()
    source = shop.source(shop.line("old"))
    replay_context = shop.replay_context()
    housekeeper = replay_context.verifier()
    shop.db.transact(lambda conn: plans.start(shop.landed.runtime.app_context.on(conn), replay_id))
    assert step(replay_context, housekeeper, replay_id, source)[2:] == ("running", "live traffic")
    shop.handle()
    assert step(replay_context, housekeeper, replay_id, source).done == 1


def test_a_replay_still_runs_an_occasional_batch_while_newly_received_events_stay_overdue(
    shop: Shop,
):
    assert shop.deliver(shop.line("live")) == "accepted"
    replay_id, source = shop.approved(), shop.source(shop.line("old"), shop.line("older"))
    replay_context = replace(shop.replay_context(), batch=1)
    shop.db.transact(lambda conn: plans.start(shop.landed.runtime.app_context.on(conn), replay_id))
    for time in (task_rows.c.ready_at, replays.c.changed_at):
        earlier = update(time.table).values({time: time - 120_000_000})
        shop.db.transact(lambda conn, earlier=earlier: conn.execute(earlier))
    steps = [step(replay_context, replay_context.verifier(), replay_id, source) for _ in range(2)]
    assert [(one.done, one.why) for one in steps] == [(1, None), (1, "live traffic")]


def test_a_replay_does_not_wait_for_overdue_events_of_a_paused_handler(shop: Shop):
    assert shop.deliver(shop.line("live")) == "accepted"
    late = update(task_rows).values(ready_at=task_rows.c.ready_at - 120_000_000)
    shop.db.transact(lambda conn: conn.execute(late))
    replay_context, replay_id = shop.replay_context(), shop.approved()
    database = replay_context.database
    for handler in replay_context.registry.all_handlers():
        database.transact_sync(partial(pause, scope=handler.scopes[0], by="ann", why="a bug"))
    database.transact_sync(lambda db: plans.start(db, replay_id))
    source = shop.source(shop.line("old"))
    assert step(replay_context, replay_context.verifier(), replay_id, source).done == 1


def test_a_replay_does_not_wait_for_a_live_event_blocked_by_its_order_key(shop: Shop):
    for id in ("blocking", "blocked"):
        assert shop.deliver(shop.line(id)) == "accepted"
    with shop.db.engine.begin() as conn:
        for seq, task_id in enumerate(conn.scalars(select(task_rows.c.task_id)).all()):
            values = {
                "order_domain": "d",
                "order_key": "customer",
                "order_seq": seq,
                "ready_at": seq or None,
            }
            conn.execute(update(task_rows).where(task_rows.c.task_id == task_id).values(values))
    replay_id = shop.approved()
    shop.db.transact(lambda conn: plans.start(shop.landed.runtime.app_context.on(conn), replay_id))
    context = shop.replay_context()
    assert step(context, context.verifier(), replay_id, shop.source(shop.line("old"))).done == 1


def test_reprocessing_releases_the_quarantined_events_that_current_handlers_accept(
    shop: Shop, monkeypatch: pytest.MonkeyPatch
):
    replay_id = shop.approved()
    shop.run(replay_id, shop.source(shop.line("good", cents="5"), shop.line("bad", cents="x")))
    assert shop.counts(replay_id) == {"quarantined": 2}
    assert shop.handle() == []
    monkeypatch.setattr(Invoice, "accepts_strings", True)
    again = shop.approved(kind=plans.REPROCESS, label="schema 2", input="quarantine")
    source = ReceiptList(shop.landed.runtime.database, "shop", not_after=again)
    assert shop.run(again, source).state == "completed"
    assert shop.counts(again) == {"accepted": 1, "quarantined": 1}
    assert shop.handle() == ["invoice/good/collect"]
    with shop.db.engine.connect() as conn:
        decided = conn.execute(
            select(quarantine.c.replay_id).where(quarantine.c.decision == "released")
        ).scalar_one()
    assert decided == again
    assert shop.deliver(shop.line("good", cents="5")) == "duplicate"
    assert shop.handle() == ["invoice/good/collect"]
