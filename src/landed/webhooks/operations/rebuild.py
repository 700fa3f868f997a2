"""The schedule, made again from outbox and effects."""

from __future__ import annotations

from sqlalchemy import Connection, select

from landed.effects.database.session import AppConnection
from landed.effects.database.tables import effects, quarantine, receipts
from landed.effects.database.tables import outbox as outbox_rows
from landed.effects.queue import outbox, schedule
from landed.effects.records.effects import EFFECT, effect_queue, reconcile_queue
from landed.effects.rules.ordering import OrderPolicy
from landed.effects.rules.states import EffectState
from landed.webhooks.records.receipts import Position, order_domain, placeholder

_QUEUES = {
    EffectState.PENDING.value: effect_queue,
    EffectState.RETRY.value: effect_queue,
    EffectState.ACCEPTED.value: reconcile_queue,
    EffectState.UNKNOWN.value: reconcile_queue,
}
"""Where an open effect waits. One that is being sent waits for its answer, or for the rescuer."""


def rebuild_schedule(db: AppConnection) -> schedule.Rebuilt:
    """Make the schedule agree with outbox and effects. Idempotent; loses only delays and claims.

    Transaction: the schedule and nothing else. Claims wait until it commits.
    """
    schedule.stop_claims(db.conn)
    return schedule.replace_all(db, [*outbox_work(db.conn), *effect_work(db.conn)])


def outbox_work(conn: Connection) -> list[schedule.ScheduledWork]:
    """What the outbox says is to be done; a parked row of a group blocks it in place."""
    rows = conn.execute(
        select(
            outbox_rows.c.outbox_id,
            outbox_rows.c.kind,
            outbox_rows.c.destination,
            outbox_rows.c.order_domain,
            outbox_rows.c.order_key,
            outbox_rows.c.order_seq,
            outbox_rows.c.state,
        ).where(outbox_rows.c.state.in_(["queued", "parked"]))
    )
    works = []
    for row in rows:
        is_grouped = row.order_key is not None
        if row.state == "parked" and not is_grouped:
            continue
        works.append(
            schedule.ScheduledWork(
                outbox.queue_of(row.kind, row.destination),
                outbox.OUTBOX,
                row.outbox_id,
                group_key=outbox.group_key(row.destination, row.order_domain, row.order_key),
                group_seq=row.order_seq if is_grouped else None,
                delay_us=None if row.state == "parked" else 0,
            )
        )
    held = conn.execute(
        select(
            quarantine.c.receipt_id,
            receipts.c.namespace,
            quarantine.c.order_key,
            quarantine.c.order_seq,
        )
        .join(receipts, receipts.c.receipt_id == quarantine.c.receipt_id)
        .where(quarantine.c.decision == "open", quarantine.c.order_key.is_not(None))
    )
    works += [
        placeholder(id, Position(order_domain(namespace), key, seq))
        for id, namespace, key, seq in held
    ]
    return works


def effect_work(conn: Connection) -> list[schedule.ScheduledWork]:
    """What the effects say is to be done."""
    rows = conn.execute(
        select(
            effects.c.effect_id,
            effects.c.recipient,
            effects.c.state,
            effects.c.order_domain,
            effects.c.order_key,
            effects.c.order_policy,
            effects.c.version,
        ).where(effects.c.state.in_(list(_QUEUES)))
    )
    works = []
    for row in rows:
        is_strict = row.order_policy == OrderPolicy.STRICT.value
        works.append(
            schedule.ScheduledWork(
                _QUEUES[row.state](row.recipient),
                EFFECT,
                row.effect_id,
                group_key=f"{row.order_domain}/{row.order_key}" if is_strict else None,
                group_seq=row.version if is_strict else None,
            )
        )
    return works
