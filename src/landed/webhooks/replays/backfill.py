"""Runs: stored deliveries, or events set aside, through the functions of live traffic.

Any number of workers may do one run: the one that moves its cursor has taken the items. Counters commit with
the items they count, so that a kill neither skips nor recounts.
"""

from __future__ import annotations

import asyncio
import json
import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple, TypeVar
from uuid import UUID

from sqlalchemy import Engine, RowMapping, func, select

from landed.effects.database.session import AppConnection, AppContext, transact
from landed.effects.database.tables import effects, outbox, schedule
from landed.effects.declaring.registry import Registry
from landed.effects.errors import ActionRejectedError, CeilingReachedError, TooOldError
from landed.effects.records.deadlines import IS_IN_DOUBT
from landed.effects.records.origins import LIVE, origin_of
from landed.effects.rules.states import EffectState
from landed.shared.instrumentation import EventCallback, ignore_event
from landed.webhooks.deliveries.events import RejectedDelivery
from landed.webhooks.receiving.admission import AdmittedDelivery, DeliveryVerifier, RefusedDelivery
from landed.webhooks.receiving.fingerprint_forms import remember
from landed.webhooks.receiving.group_commit import keep_all
from landed.webhooks.records import quarantine, runs
from landed.webhooks.records.receipts import (
    HANDLE_QUEUE,
    Conflicting,
    KeptReceipt,
    ReceiptResult,
    SeenBefore,
)
from landed.webhooks.replays.again import HandledEvents, queue_again
from landed.webhooks.replays.sources import DeliveryFile, ReceiptList, StoredDelivery
from landed.webhooks.vendors import Provider

T = TypeVar("T")
RunSource = DeliveryFile | ReceiptList | HandledEvents
"""What a run takes its items from: of a backfill, or of a reprocessing."""

BATCH: Final = 50
REST_S: Final = 0.2
"""Between two tries at an empty token bucket."""
LIVE_LAG_MAX_US: Final = 60_000_000
"""How long a live event may wait for its handlers before runs make room for it."""
QUARANTINE_RATIO_MAX: Final = 0.2
QUARANTINES_LOOKED_AT: Final = 50
"""From so many items on the share of quarantines may pause a run."""
DOUBT_RATIO_MAX: Final = 0.2
DOUBTS_LOOKED_AT: Final = 20
"""From so many new effects on the share of those in doubt may pause a run."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RunContext:
    """The state that an application's backfills and replays share."""

    engine: Engine
    app_context: AppContext
    registry: Registry
    note: EventCallback = ignore_event
    batch: int = BATCH

    def transact(self, work: Callable[[AppConnection], T], *, is_durable: bool = True) -> T:
        """Run one transaction, and commit it."""
        context = self.app_context
        return transact(self.engine, lambda conn: work(context.on(conn)), is_durable=is_durable)

    def verifier(self) -> DeliveryVerifier:
        """The same one that live traffic passes."""
        return DeliveryVerifier(
            registry=self.registry,
            now_us=self.app_context.now_us,
            forms=remember(self.engine, self.registry),
        )


class RunProgress(NamedTuple):
    """How far a run is."""

    done: int
    total: int
    state: str
    why: str | None = None


Shown = Callable[[RunProgress], None]


async def go(
    run_context: RunContext,
    replay_id: UUID,
    source: RunSource,
    *,
    shown: Shown = lambda _progress: None,
) -> RunProgress:
    """Do a run until it is completed, paused, or ended elsewhere.

    Raises:
        ConfigurationError: the source's secret is missing.
        ApprovalMissingError: it is not approved.
        ActionRejectedError: it is over.
        StorageError: the database failed; started again it goes on where it was.
    """
    verifier = await asyncio.to_thread(run_context.verifier)
    if isinstance(source, DeliveryFile):
        run = await asyncio.to_thread(_load, run_context, replay_id)
        producer = run_context.registry.producers.get(run["namespace"])
        if producer is not None and isinstance(producer.authentication, Provider):
            producer.authentication.load(
                os.environ
            )  # a missing secret must not leave the run "running"

    def start(db: AppConnection) -> None:
        try:
            runs.start(db, replay_id)
        except ActionRejectedError:
            if runs.load(db.conn, replay_id)["state"] != "completed":
                raise  # else a worker completed it since the approval

    await asyncio.to_thread(run_context.transact, start)
    while True:
        progress = await asyncio.to_thread(step, run_context, verifier, replay_id, source)
        shown(progress)
        if progress.state != "running":
            return progress
        if progress.why is not None:
            await asyncio.sleep(REST_S)


def step(
    run_context: RunContext, verifier: DeliveryVerifier, replay_id: UUID, source: RunSource
) -> RunProgress:
    """Take one batch, as many items as the run's bucket has leave for."""
    run = _load(run_context, replay_id)
    cursor = int(run["cursor"])
    left = source.total - cursor
    if run["state"] != "running":
        return RunProgress(cursor, source.total, run["state"], run["pause_reason"])
    if left <= 0:
        run_context.transact(lambda db: runs.complete(db, replay_id))
        return RunProgress(source.total, source.total, "completed")
    if run_context.transact(lambda db: _pause_on_doubt(db, run)):
        run = _load(run_context, replay_id)
        return RunProgress(cursor, source.total, run["state"], run["pause_reason"])
    if run_context.transact(_is_live_late, is_durable=False):
        return RunProgress(cursor, source.total, "running", "live traffic")
    wanted = min(run_context.batch, left)
    given = run_context.transact(
        lambda db: runs.take_tokens(db, replay_id, wanted=wanted), is_durable=False
    )
    if given == 0:
        return RunProgress(cursor, source.total, "running", "its rate")
    todo = _todo(run_context, verifier, run, source, cursor, given)
    try:
        _take(run_context, replay_id, todo, cursor)
    except CeilingReachedError:
        _take_singly(run_context, replay_id, todo, cursor)
    except ActionRejectedError:
        run_context.note("replay.superseded", {"run": str(replay_id)})
    run = _load(run_context, replay_id)
    return RunProgress(int(run["cursor"]), source.total, run["state"], run["pause_reason"])


Todo = Callable[[AppConnection], tuple[list[ReceiptResult], list[RejectedDelivery]]]
"""Take one item in the caller's transaction: what was taken, and what was refused."""


def _todo(
    run_context: RunContext,
    verifier: DeliveryVerifier,
    run: RowMapping,
    source: RunSource,
    cursor: int,
    count: int,
) -> list[Todo]:
    if isinstance(source, HandledEvents):
        registry = run_context.registry
        return [
            lambda db, one=one: ([queue_again(db, registry, run, one)], [])  # type: ignore[misc]
            for one in source.read(cursor, count)
        ]
    if isinstance(source, ReceiptList):
        return [
            lambda db, receipt_id=receipt_id: _release(run_context, db, run, receipt_id)  # type: ignore[misc]
            for receipt_id in source.read(cursor, count)
        ]
    judged = [judge(verifier, item, run) for item in source.read(cursor, count)]
    return [lambda db, one=one: keep_judged(run_context, db, one) for one in judged]  # type: ignore[misc]


def judge(
    verifier: DeliveryVerifier, item: StoredDelivery, run: RowMapping
) -> AdmittedDelivery | RefusedDelivery:
    """Judge one item as live traffic is judged; only its origin is another."""
    return item.admit(
        verifier,
        namespace=run["namespace"],
        origin=origin_of(run["kind"], run["replay_id"]),
        is_stale_approved=bool(json.loads(run["plan"])["is_stale_approved"]),
    )


def keep_judged(
    run_context: RunContext, db: AppConnection, judged: AdmittedDelivery | RefusedDelivery
) -> tuple[list[ReceiptResult], list[RejectedDelivery]]:
    """Keep what one item holds, by the function of live traffic."""
    if isinstance(judged, RefusedDelivery):
        return [], [judged.rejected]
    (outcome,) = keep_all(db, [judged], note=run_context.note)
    items = (outcome,) if isinstance(outcome, RejectedDelivery) else outcome
    return (
        [item for item in items if not isinstance(item, RejectedDelivery)],
        [item for item in items if isinstance(item, RejectedDelivery)],
    )


def _release(
    run_context: RunContext, db: AppConnection, run: RowMapping, receipt_id: UUID
) -> tuple[list[ReceiptResult], list[RejectedDelivery]]:
    """Release one event if the declarations of today accept it; else it stays where it is."""
    producer = run_context.registry.producers[run["namespace"]]
    try:
        released = quarantine.release(
            db,
            receipt_id,
            by=run["approved_by"],
            why=f"run {run['replay_id']}: {run['reason']}",
            producer=producer,
            routes=run_context.registry.routes(producer.namespace),
            replay_id=run["replay_id"],
        )
    except TooOldError as e:
        return [], [RejectedDelivery(status=400, reason="beyond_retention", detail=str(e))]
    except ActionRejectedError:
        found = quarantine.find(db.conn, receipt_id)
        if found is not None and found["decision"] == "open":
            return [KeptReceipt(receipt_id, "quarantined")], []
        return [SeenBefore(receipt_id, "decided")], []
    return [KeptReceipt(receipt_id, "accepted" if released.handlings else "ignored")], []


def _take(run_context: RunContext, replay_id: UUID, todo: Sequence[Todo], cursor: int) -> None:
    """Take items and count them in one transaction; pause the run in it where a rule says so."""

    def _work(db: AppConnection) -> None:
        taken: list[ReceiptResult] = []
        rejected = 0
        for take in todo:
            kept, refused = take(db)
            taken += kept
            rejected += len(refused)
        run_context.note("crash_point", {"point": "crash-27"})
        runs.count_items(
            db,
            replay_id,
            cursor_from=cursor,
            cursor_to=cursor + len(todo),
            taken=taken,
            rejected=rejected,
        )
        because = _alarm(taken, runs.load(db.conn, replay_id))
        if because is not None:
            runs.pause(db, replay_id, because=because)

    run_context.transact(_work)


def _take_singly(
    run_context: RunContext, replay_id: UUID, todo: Sequence[Todo], cursor: int
) -> None:
    """One by one, so that the run stops before the item that would be one too many (rule H31)."""
    for number, take in enumerate(todo):
        try:
            _take(run_context, replay_id, [take], cursor + number)
        except CeilingReachedError as e:
            because = str(e)
            run_context.transact(
                lambda db, because=because: runs.pause(  # type: ignore[misc]
                    db, replay_id, because=because
                )
            )
            return
        except ActionRejectedError:
            return


def _alarm(taken: Sequence[ReceiptResult], run: RowMapping) -> str | None:
    """Why a run pauses itself (rule H34)."""
    conflicts = sum(isinstance(item, Conflicting) for item in taken)
    if conflicts:
        return f"{conflicts} of its events are held with another payload"
    looked_at = int(run["cursor"])
    is_more = any(
        isinstance(item, KeptReceipt) and item.disposition == "quarantined" for item in taken
    )
    is_high = is_more and run["quarantined"] > QUARANTINE_RATIO_MAX * looked_at
    if run["kind"] == runs.BACKFILL and looked_at >= QUARANTINES_LOOKED_AT and is_high:
        return f"{run['quarantined']} of {looked_at} events were quarantined"
    return None


def _pause_on_doubt(db: AppConnection, run: RowMapping) -> bool:
    """Pause a run of whose effects too many are in doubt: more of them would not help."""
    if run["new_effects"] < DOUBTS_LOOKED_AT:
        return False
    doubts = db.conn.execute(
        select(func.count()).where(
            IS_IN_DOUBT,
            effects.c.state == EffectState.UNKNOWN.value,
            effects.c.origin == origin_of(run["kind"], run["replay_id"]),
        )
    ).scalar_one()
    if doubts <= DOUBT_RATIO_MAX * run["new_effects"]:
        return False
    because = f"{doubts} of its {run['new_effects']} effects are in doubt"
    return runs.pause(db, run["replay_id"], because=because)


def _is_live_late(db: AppConnection) -> bool:
    """Live events wait too long for their handlers: the run yields (rule H32)."""
    waiting = db.conn.execute(
        select(schedule.c.subject_id)
        .join(outbox, outbox.c.outbox_id == schedule.c.subject_id)
        .where(
            schedule.c.queue == HANDLE_QUEUE,
            schedule.c.ready_at < db.now - LIVE_LAG_MAX_US,
            outbox.c.origin == LIVE,
            outbox.c.attempts == 0,
        )
        .limit(1)
    )
    return waiting.first() is not None


def _load(run_context: RunContext, replay_id: UUID) -> RowMapping:
    return run_context.transact(lambda db: runs.load(db.conn, replay_id), is_durable=False)
