"""What a run would do, found by doing it item by item and rolling back (rule H33)."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple
from uuid import UUID

from sqlalchemy import exists, select

from landed.effects.database.session import LedgerConnection
from landed.effects.database.tables import effect_causes
from landed.effects.database.tables import effects as effect_rows
from landed.effects.records import effects
from landed.effects.records.origins import LIVE
from landed.effects.transactions.kept_open import KeptOpen
from landed.effects.transactions.tx import Tx
from landed.webhooks.deliveries.events import RejectedDelivery
from landed.webhooks.handling.events import event_of, stored_rows
from landed.webhooks.handling.in_session import InSession, run_discarded
from landed.webhooks.receiving.admission import AdmittedDelivery, RefusedDelivery
from landed.webhooks.records import runs
from landed.webhooks.records.receipts import KeptReceipt, NewReceipt, ReceiptResult
from landed.webhooks.replays.backfill import RunContext, keep_judged
from landed.webhooks.replays.sources import DeliveryFile

_CallHandler = Callable[[Any, Tx, Any], None]


class RunPreview(NamedTuple):
    """What a run would do, as far as the records of this moment tell."""

    counts: Mapping[str, int]
    effect_keys: tuple[str, ...]
    """Of effects that would be new, as ``recipient/key``."""
    failures: tuple[str, ...]
    """What handlers raised, with the event's id."""


class _TakenBackError(Exception):
    """Ends the transaction of an item that was only tried."""


class _Tally:
    def __init__(self) -> None:
        self.counts = dict.fromkeys(
            ("accepted", "duplicates", "ignored", "quarantined", "conflicts", "rejected"), 0
        )
        self.keys: dict[str, None] = {}
        self.failures: list[str] = []
        self.seen: dict[bytes, bytes] = {}


def preview(run_context: RunContext, plan: runs.RunPlan, source: DeliveryFile) -> RunPreview:
    """Say what a run of this plan would do: no network, and no row stays.

    Handlers run, up to the end of their transaction, which is rolled back. What they do outside it
    they should not do anyway.
    """
    return asyncio.run(_preview(run_context, plan, source))


async def _preview(run_context: RunContext, plan: runs.RunPlan, source: DeliveryFile) -> RunPreview:
    verifier = await asyncio.to_thread(run_context.verifier)
    tally = _Tally()
    for start in range(0, source.total, run_context.batch):
        for item in source.read(start, run_context.batch):
            judged = item.admit(
                verifier,
                namespace=plan.namespace,
                origin=LIVE,
                is_stale_approved=plan.is_stale_approved,
            )
            if isinstance(judged, RefusedDelivery):
                tally.counts["rejected"] += 1
                continue
            with suppress(_TakenBackError):
                await _in_transaction(run_context, partial(_try, run_context, tally, judged))
    return RunPreview(tally.counts, tuple(tally.keys), tuple(tally.failures))


async def _in_transaction(
    run_context: RunContext, work: Callable[[LedgerConnection, _CallHandler], None]
) -> None:
    """Run ``work`` on the kind of connection that the application's handlers need."""
    context = run_context.ledger_context
    for handler in run_context.registry.handlers.values():
        if isinstance(handler.function, InSession):
            sessions = handler.function.sessions
            await run_discarded(sessions, lambda conn, call: work(context.on(conn), call))
            return
    await asyncio.to_thread(run_context.transact, lambda db: work(db, _call_sync), is_durable=False)


def _call_sync(function: Any, tx: Tx, event: Any) -> None:
    with KeptOpen(tx.conn):
        function(tx, event)
        tx.flush()


def _try(
    run_context: RunContext,
    tally: _Tally,
    judged: AdmittedDelivery,
    db: LedgerConnection,
    call: _CallHandler,
) -> None:
    taken, rejected = keep_judged(run_context, db, judged)
    tally.counts["rejected"] += len(rejected)
    arrivals = [arrival for arrival in judged.arrivals if not isinstance(arrival, RejectedDelivery)]
    if len(arrivals) == len(taken):
        for arrival, item in zip(arrivals, taken, strict=True):
            _count(run_context, tally, db, call, arrival, item)
    raise _TakenBackError


def _count(
    run_context: RunContext,
    tally: _Tally,
    db: LedgerConnection,
    call: _CallHandler,
    arrival: NewReceipt,
    item: ReceiptResult,
) -> None:
    digest = run_context.ledger_context.identity_digest(
        arrival.verified.namespace, arrival.event.source, arrival.event.id
    )
    first = tally.seen.get(digest)
    tally.seen.setdefault(digest, arrival.fingerprint.digest)
    (word,) = [name for name, number in runs.tally_of([item]).items() if number]
    if isinstance(item, KeptReceipt) and first is not None:
        # An earlier item of the file is the same event: a real run would have kept that one.
        word = "duplicates" if first == arrival.fingerprint.digest else "conflicts"
    elif isinstance(item, KeptReceipt) and item.disposition == "accepted":
        _handle(run_context, tally, db, call, item.receipt_id, arrival)
    tally.counts[word] += 1


def _handle(
    run_context: RunContext,
    tally: _Tally,
    db: LedgerConnection,
    call: _CallHandler,
    receipt_id: UUID,
    arrival: NewReceipt,
) -> None:
    row = stored_rows(db.conn, [receipt_id])[receipt_id]
    for name in arrival.handlers:
        cause = effects.Cause(kind="receipt", id=str(receipt_id), handler=name)
        nested = db.conn.begin_nested()
        try:
            event = event_of(row, run_context.registry, run_context.registry.handlers[name])
            tx = Tx(db, run_context.registry, cause=cause, event=event)
            call(run_context.registry.handlers[name].function, tx, event)
            nested.commit()
        except Exception as e:  # noqa: BLE001  # a user's handler; what it raises is the finding
            nested.rollback()
            tally.failures.append(f"{arrival.event.id}: {name}: {type(e).__name__}: {e}"[:500])
    other = effect_causes.alias("other")
    made = db.conn.execute(
        select(effect_rows.c.recipient, effect_rows.c.effect_type, effect_rows.c.effect_key)
        .join(effect_causes, effect_causes.c.effect_id == effect_rows.c.effect_id)
        .where(
            effect_causes.c.cause_kind == "receipt",
            effect_causes.c.cause_id == str(receipt_id),
            ~exists().where(
                other.c.effect_id == effect_rows.c.effect_id, other.c.cause_id != str(receipt_id)
            ),
        )
    )
    tally.keys.update(dict.fromkeys(f"{recipient}.{type} {key}" for recipient, type, key in made))
