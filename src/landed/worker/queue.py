"""The queue table, which says which task is due and which worker holds it.

A claim says only who works next, never whether an effect may act or has acted. Losing every row costs a rebuild and no effect.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import takewhile
from operator import itemgetter
from typing import Any, Final, NamedTuple
from uuid import UUID

from msgspec import Struct
from sqlalchemy import (
    ColumnElement,
    Connection,
    Update,
    and_,
    case,
    delete,
    exists,
    false,
    insert,
    or_,
    select,
    update,
)

from landed.db.connection import AppConnection, insert_into, is_postgres
from landed.db.statements import ID, NUMBER, TEXT, Each, Prepared, StatementParts
from landed.db.tables import effects, outbox, stopped_queues
from landed.db.tables import queue as queue_rows

# --- Who works on what next: the only hot table, and disposable.

_PAGE: Final = 500
LEASE_US: Final = 30_000_000
"""Default length of a claim, microseconds; longer than a handler should take."""


WORKER_DIED: Final = "the process that worked on it ended without a word"
EXPIRED_LEASES_MAX: Final = 10
"""Claims in a row that may never come back before a person is asked."""
_LOST: Final = queue_rows.c.expired_leases + case((queue_rows.c.lease_token.is_(None), 0), else_=1)
"""Lost claims, with the open one: it is claimed again only once its holder is gone."""


class QueueEntry(Struct, frozen=True, gc=False):
    """A row to be put on the schedule. ``delay_us`` None parks it in place."""

    queue: str
    kind: str
    subject_id: UUID
    group_key: str | None = None
    group_seq: int | None = None
    delay_us: int | None = 0


class Claim(Struct, frozen=True, gc=False):
    """One claimed row. Scheduling only."""

    work_id: UUID
    queue: str
    kind: str
    subject_id: UUID
    claims: int
    token: UUID
    expired_leases: int = 0
    """How many claims in a row never came back: each may have ended its process."""


class Destinations(NamedTuple):
    """Restricts a claim to the outbox rows with these destinations."""

    names: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ExcludedEffects:
    """Restricts a claim to the effects that have none of these names."""

    names: tuple[str, ...]


def put(db: AppConnection, works: Sequence[QueueEntry]) -> None:
    """Put work on the schedule; work that is there already is left as it is."""
    if not works:
        return
    _PUT.run(
        db,
        [
            {
                "work_id": db.new_id(),
                "queue": work.queue,
                "kind": work.kind,
                "subject_id": work.subject_id,
                "group_key": work.group_key,
                "group_seq": work.group_seq,
                "after_us": work.delay_us,
            }
            for work in works
        ],
    )


def claim(
    db: AppConnection,
    *,
    queue: str,
    owner: str,
    limit: int,
    lease_us: int = LEASE_US,
    is_idle: bool = True,
    only: Destinations | ExcludedEffects | None = None,
) -> list[Claim]:
    """Claim due work of a queue, oldest first, one row of a group at a time.

    A row is due if its time has come and it is not claimed; of a group only the head is.
    Work whose last claim never came back is claimed alone, and only while nothing else is held: if it
    ends its process again, nothing goes with it.
    Transaction: lease fields and nothing else.

    Args:
        queue: which work.
        owner: shown to people.
        limit: how much at most.
        lease_us: how long the claim lasts, microseconds.
        is_idle: whether the claimant holds nothing else of this queue.
        only: skip other work. The cost grows with the number of due rows that are skipped.
    """
    token = db.new_id()
    statement = _CLAIM if only is None else _claim_filtered(only)
    claimed = statement.execute(
        db, queue=queue, owner=owner, token=token, limit=limit, lease_us=lease_us
    )
    rows: list[Any] = sorted(claimed.all(), key=itemgetter(0))
    claims = [
        Claim(work_id, queue, kind, subject_id, count, token, expired_leases)
        for _, work_id, kind, subject_id, count, expired_leases in rows
    ]
    return _kept_apart(db.conn, claims, is_idle=is_idle)


def _kept_apart(conn: Connection, claims: list[Claim], *, is_idle: bool) -> list[Claim]:
    """Keep what may be worked on together; the rest is free again, and as suspect as before."""
    if not any(claim.expired_leases for claim in claims):
        return claims
    kept = list(takewhile(lambda claim: not claim.expired_leases, claims))
    if not kept and is_idle:
        kept = claims[:1]
    release(conn, claims[len(kept) :])
    return kept


def release(conn: Connection, claims: Sequence[Claim]) -> None:
    """Undo claims that were not worked on. The rows keep their place in the queue."""
    if claims:
        _FREE.execute(conn, **_ours(claims))


@lru_cache(maxsize=256)
def _claim_filtered(only: Destinations | ExcludedEffects) -> Prepared:
    if isinstance(only, ExcludedEffects):
        is_subject = effects.c.effect_id == queue_rows.c.subject_id
        name = select(effects.c.effect_type).where(is_subject).scalar_subquery()
        return Prepared(lambda shape: _claiming(shape, name.not_in(only.names)), **_CLAIM_VALUES)
    # A scalar subquery keeps the planner on the queue's index; it could turn EXISTS into a hash join.
    destination = (
        select(outbox.c.destination)
        .where(outbox.c.outbox_id == queue_rows.c.subject_id)
        .scalar_subquery()
    )
    wanted = destination.in_(only.names) if only.names else false()
    return Prepared(lambda shape: _claiming(shape, wanted), **_CLAIM_VALUES)


def _claiming(shape: StatementParts, *conditions: ColumnElement[bool]) -> Update:
    other = queue_rows.alias("other")
    is_head = or_(
        queue_rows.c.group_key.is_(None),
        ~exists().where(
            other.c.queue == queue_rows.c.queue,
            other.c.group_key == queue_rows.c.group_key,
            other.c.group_seq < queue_rows.c.group_seq,
        ),
    )
    due = (
        select(queue_rows.c.work_id)
        .where(
            queue_rows.c.queue == shape["queue"],
            queue_rows.c.ready_at <= shape.at,
            or_(queue_rows.c.lease_until.is_(None), queue_rows.c.lease_until < shape.at),
            is_head,
            *conditions,
        )
        .order_by(queue_rows.c.ready_at)
        .limit(shape["limit"])
    )
    chosen: ColumnElement[bool]
    if shape.is_postgres:
        # Materialised, or the planner may run the inner select again and claim past the limit.
        locked = (
            due.with_for_update(skip_locked=True, of=queue_rows)
            .cte("due")
            .prefix_with("MATERIALIZED", dialect="postgresql")
        )
        chosen = queue_rows.c.work_id.in_(select(locked.c.work_id))
    else:
        chosen = queue_rows.c.work_id.in_(due)
    return (
        update(queue_rows)
        .where(chosen)
        .values(
            lease_owner=shape["owner"],
            lease_token=shape["token"],
            lease_until=shape.at + shape["lease_us"],
            claims=queue_rows.c.claims + 1,
            expired_leases=_LOST,
        )
        .returning(
            queue_rows.c.ready_at,
            queue_rows.c.work_id,
            queue_rows.c.kind,
            queue_rows.c.subject_id,
            queue_rows.c.claims,
            queue_rows.c.expired_leases,
        )
    )


def finish(conn: Connection, claims: Sequence[Claim]) -> int:
    """Take finished work off the schedule, by token; what another holds meanwhile is left alone.

    Returns how many rows were still ours.
    """
    if not claims:
        return 0
    return _FINISH.execute(conn, **_ours(claims)).rowcount


def reset_expired_leases(conn: Connection, claims: Sequence[Claim]) -> None:
    """The lost claims of this work are counted elsewhere from now on."""
    _COUNTED.execute(conn, **_ours(claims))


def _ours(claims: Sequence[Claim]) -> dict[str, Any]:
    return {
        "works": [claim.work_id for claim in claims],
        "tokens": list({claim.token for claim in claims}),
    }


def _are_ours(shape: StatementParts) -> ColumnElement[bool]:
    return and_(
        shape.among(queue_rows.c.work_id, "works"), shape.among(queue_rows.c.lease_token, "tokens")
    )


_PUT: Final = Each(
    lambda each: each.insert(
        queue_rows, ready_at=each.at + each["after_us"]
    ).on_conflict_do_nothing(),
    work_id=ID,
    queue=TEXT,
    kind=TEXT,
    subject_id=ID,
    group_key=TEXT,
    group_seq=NUMBER,
    after_us=NUMBER,
)
_CLAIM_VALUES: Final[dict[str, Any]] = {
    "queue": TEXT,
    "owner": TEXT,
    "token": ID,
    "limit": NUMBER,
    "lease_us": NUMBER,
}
_CLAIM: Final = Prepared(_claiming, **_CLAIM_VALUES)
_FINISH: Final = Prepared(lambda shape: delete(queue_rows).where(_are_ours(shape)))
_FREE: Final = Prepared(
    lambda shape: (
        update(queue_rows)
        .where(_are_ours(shape))
        .values(lease_owner=None, lease_token=None, lease_until=None)
    )
)
_COUNTED: Final = Prepared(
    lambda shape: update(queue_rows).where(_are_ours(shape)).values(expired_leases=0)
)
_RENEW: Final = Prepared(
    lambda shape: (
        update(queue_rows).where(_are_ours(shape)).values(lease_until=shape.at + shape["lease_us"])
    ),
    lease_us=NUMBER,
)
_DUE_NOW: Final = Prepared(
    lambda shape: (
        update(queue_rows)
        .where(
            queue_rows.c.kind == shape["kind"],
            shape.among(queue_rows.c.subject_id, "subjects"),
            queue_rows.c.lease_token.is_(None),
        )
        .values(ready_at=shape.at)
    ),
    kind=TEXT,
)
_DROP: Final = Prepared(
    lambda shape: delete(queue_rows).where(
        queue_rows.c.kind == shape["kind"], shape.among(queue_rows.c.subject_id, "subjects")
    ),
    kind=TEXT,
)


def requeue(
    db: AppConnection,
    claim: Claim,
    *,
    delay_us: int | None,
    queue: str | None = None,
    is_untouched: bool = False,
) -> bool:
    """Give claimed work back, due after a delay; None parks it in place. By token.

    Lost claims are forgotten with it, unless it was not worked on at all (``is_untouched``).

    Returns whether it was still ours.
    """
    at = db.now
    result = db.conn.execute(
        update(queue_rows)
        .where(queue_rows.c.work_id == claim.work_id, queue_rows.c.lease_token == claim.token)
        .values(
            queue=claim.queue if queue is None else queue,
            ready_at=None if delay_us is None else at + delay_us,
            expired_leases=queue_rows.c.expired_leases if is_untouched else 0,
            lease_owner=None,
            lease_token=None,
            lease_until=None,
        )
    )
    return result.rowcount == 1


def renew(db: AppConnection, claims: Sequence[Claim], *, lease_us: int = LEASE_US) -> int:
    """Hold on to claims for longer; returns how many are still ours."""
    if not claims:
        return 0
    return _RENEW.execute(db, lease_us=lease_us, **_ours(claims)).rowcount


def move(
    db: AppConnection,
    *,
    kind: str,
    subject_id: UUID,
    queue: str,
    delay_us: int | None,
    group_key: str | None = None,
    group_seq: int | None = None,
    is_crash: bool | None = False,
) -> None:
    """Put a subject's work in a queue, due after a delay, also if it is claimed.

    For transitions that decide what happens next; an old holder's finish no longer matches.
    ``is_crash`` counts a claim that never came back; False forgets those before, None does not.
    """
    at = db.now
    expired_leases = {None: queue_rows.c.expired_leases, True: _LOST, False: 0}[is_crash]
    values = {
        "queue": queue,
        "ready_at": None if delay_us is None else at + delay_us,
        "lease_owner": None,
        "lease_token": None,
        "lease_until": None,
    }
    updated = db.conn.execute(
        update(queue_rows)
        .where(queue_rows.c.kind == kind, queue_rows.c.subject_id == subject_id)
        .values(expired_leases=expired_leases, **values)
    )
    if updated.rowcount == 0:
        db.conn.execute(
            insert(queue_rows).values(
                work_id=db.new_id(),
                kind=kind,
                subject_id=subject_id,
                group_key=group_key,
                group_seq=group_seq,
                **values,
            )
        )


def make_due(db: AppConnection, kind: str, subject_ids: Collection[UUID]) -> None:
    """What these subjects wait for is due at once, if it is not being worked on."""
    if subject_ids:
        _DUE_NOW.execute(db, kind=kind, subjects=list(subject_ids))


def drop(conn: Connection, *, kind: str, subject_id: UUID) -> None:
    """Nothing is left to do for a subject."""
    drop_all(conn, kind=kind, subject_ids=[subject_id])


def drop_all(conn: Connection, *, kind: str, subject_ids: Collection[UUID]) -> None:
    """Nothing is left to do for several subjects."""
    if subject_ids:
        _DROP.execute(conn, kind=kind, subjects=list(subject_ids))


class Rebuilt(NamedTuple):
    """What a rebuild found: rows it took away, rows it put, and rows there are now."""

    removed: int
    put: int
    total: int


def replace_all(db: AppConnection, works: Sequence[QueueEntry]) -> Rebuilt:
    """Make the schedule hold exactly this work; claims wait meanwhile.

    Rows that are right already keep their claims and due times.
    """
    stop_claims(db.conn)
    wanted = {(work.kind, work.subject_id): work for work in works}
    stale = []
    held: set[tuple[str, UUID]] = set()
    for row in db.conn.execute(
        select(queue_rows.c.work_id, queue_rows.c.kind, queue_rows.c.subject_id, queue_rows.c.queue)
    ):
        work = wanted.get((row.kind, row.subject_id))
        if work is None or work.queue != row.queue:
            stale.append(row.work_id)
        else:
            held.add((row.kind, row.subject_id))
    for start in range(0, len(stale), _PAGE):
        db.conn.execute(
            delete(queue_rows).where(queue_rows.c.work_id.in_(stale[start : start + _PAGE]))
        )
    missing = [work for key, work in wanted.items() if key not in held]
    for start in range(0, len(missing), _PAGE):
        put(db, missing[start : start + _PAGE])
    return Rebuilt(len(stale), len(missing), len(wanted))


def stop_claims(conn: Connection) -> None:
    """Keep claims out until this transaction ends; on SQLite it is the only writer anyway."""
    if is_postgres(conn.dialect):
        conn.exec_driver_sql(f"LOCK TABLE {queue_rows.fullname} IN EXCLUSIVE MODE")


# --- Queues that stand still until a person lets them go on.


def stop(db: AppConnection, queue: str, *, by: str, why: str) -> bool:
    """Stop a queue; its work stays where it is. Returns whether it was going."""
    stopped = db.conn.execute(
        insert_into(db.conn, stopped_queues)
        .values(queue=queue, reason=why[:1000], stopped_by=by, stopped_at=db.now)
        .on_conflict_do_nothing()
        .returning(stopped_queues.c.queue)
    )
    return stopped.first() is not None


def resume(conn: Connection, queue: str) -> bool:
    """Let a queue go on. Returns whether it was stopped."""
    return conn.execute(delete(stopped_queues).where(stopped_queues.c.queue == queue)).rowcount == 1


def pause_reason_of(conn: Connection, queue: str) -> str | None:
    """Why a queue is stopped; None if it is not."""
    return _WHY.execute(conn, queue=queue).scalar()


_WHY: Final = Prepared(
    lambda shape: select(stopped_queues.c.reason).where(stopped_queues.c.queue == shape["queue"]),
    queue=TEXT,
)
