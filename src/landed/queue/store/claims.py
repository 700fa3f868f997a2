"""The place of a task or an effect in its queue: when it is due, and which worker holds it.

A claim only decides who runs a task next. ``finished_tasks`` decides whether it has run, and an effect's own
row decides whether it may be sent.

On PostgreSQL, leases and due times are compared with the server's clock, because workers' clocks may differ.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple
from uuid import UUID

import msgspec
from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import (
    ColumnElement,
    Connection,
    Update,
    and_,
    any_,
    case,
    delete,
    func,
    insert,
    literal,
    or_,
    select,
    text,
    update,
)

from landed.db.connections.connection import AppConnection
from landed.db.schema.tables import CLAIM_ORDER, FREE_TASKS, attempts, effects, tasks
from landed.db.statements import (
    ID,
    NUMBER,
    TEXT,
    BulkStatement,
    Prepared,
    StatementParts,
    WriteStep,
    as_bound,
    run_steps,
)
from landed.queue.store import failed_attempts
from landed.queue.store.blocking import PAGE
from landed.queue.store.last_endings import WORKER_DIED_TEXT, LastEnding
from landed.queue.store.tasks import (
    HANDLE_QUEUE,
    NO_LEASE,
    TaskRow,
    find_unlocked,
    record_lost_worker,
)

DEFAULT_LEASE_US: Final = 30_000_000
"""The lease of a claim that specifies none, in microseconds. A worker always specifies its own."""
EXPIRED_LEASES: Final = tasks.c.expired_leases + case(
    (tasks.c.lease_token.is_(None) | tasks.c.is_expiry_expected, 0), else_=1
)
"""The new count of expired leases when a row is claimed. A lease that the row still has must have expired."""


class QueueEntry(Struct, frozen=True, gc=False):
    """A row that only takes a place in a queue: the schedule of an effect, or a placeholder."""

    task_id: UUID
    kind: str
    queue: str
    function: str
    """Each function gets a fair share of its queue."""
    order_domain: str | None = None
    order_key: str | None = None
    """The rows of one queue, domain and key are claimed one at a time, in the order of ``order_seq``."""
    order_seq: int | None = None
    after_us: int | None = 0
    """``None`` means never due."""
    tenant: str | None = None
    due_us: int | None = None
    """A Unix time that replaces ``after_us``."""


class Claim(Struct, frozen=True, gc=False, eq=False):
    """A task or effect that a worker has leased, so that no other worker runs it."""

    task_id: UUID
    queue: str
    function: str
    claims: int
    token: UUID
    expired_leases: int
    """The consecutive leases that expired. The task may have killed its worker each time."""
    row: TaskRow
    subject_row: Sequence[Any] | None = None
    """All columns of the event or effect that the task is about, if the claim has read them.

    They may be outdated, so a write must still check the state.
    """
    batch_id: UUID | None = None
    """An id that the tasks of one batch share, because together they take one slot."""
    has_standby: bool = False
    """Whether the server has a synchronous standby, which may not have received the task yet."""

    def __eq__(self, other: object) -> bool:
        """Compare only the leases, so that a claim with an updated row still holds its slot."""
        return type(other) is Claim and self.task_id == other.task_id and self.token == other.token

    def __hash__(self) -> int:
        return hash(self.task_id)


class ClaimRequest(Struct, frozen=True, kw_only=True):
    """A worker's limits on how many tasks to claim from one queue, in total and per function."""

    limit: int
    limits: Mapping[str, int] = {}
    """Further limits, by function."""
    default_limit: int = 0
    """The limit of each function that is not in ``limits``."""
    held: Mapping[str, int] = {}
    """The tasks that the worker already holds, by name. Names with fewer are served first."""
    tenants: Mapping[str, Sequence[str]] = {}
    """By function, the tenants that get equal shares of its limit. Its oldest tasks fill the rest."""
    tenants_only: Sequence[str] = ()
    """The functions that get only the tasks of ``tenants``, and not their oldest tasks too."""
    lease_us: int = DEFAULT_LEASE_US
    batches: Mapping[str, int] = {}
    """The tasks per slot, by function. The default is 1."""

    def limit_of(self, function: str) -> int:
        """Return the maximum number of tasks to claim for the function ``function``."""
        return min(self.limit, self.limits.get(function, self.default_limit))


ClaimRequests = Mapping[str, ClaimRequest]
"""By queue."""


class ClaimResult(NamedTuple):
    """The tasks that a worker has just claimed, and the time until more become due."""

    claims: list[Claim]
    """Oldest first."""
    next_due_s: float | None
    """The seconds until the next delayed task is due, or ``None`` if there is none."""
    paused: frozenset[str]
    """The paused scopes. The worker releases the claimed tasks that belong to them."""
    has_more: bool = False
    """Whether the claim has blocked or unblocked a page of tasks, so that another claim may find more."""


def is_due(now_us: ColumnElement[int]) -> ColumnElement[bool]:
    """Return a SQL condition for rows that are due, not leased, and not marked as blocked."""
    return and_(
        text(FREE_TASKS),
        now_us >= CLAIM_ORDER,
        or_(tasks.c.lease_until.is_(None), tasks.c.lease_until < now_us),
        ~tasks.c.is_started,
    )


# --- Adding ---------------------------------------------------------------------------------------


def placeholder(subject_id: UUID, domain: str, key: str, seq: int) -> QueueEntry:
    """Return an entry that never runs, and makes the tasks after ``seq`` wait for its subject."""
    task_id = placeholder_id(subject_id)
    return QueueEntry(task_id, "placeholder", HANDLE_QUEUE, "", domain, key, seq, None)


def placeholder_id(subject_id: UUID) -> UUID:
    """Return the task id of an event's or effect's placeholder."""
    return UUID(int=subject_id.int ^ 1)  # an effect's own id belongs to its schedule


def put(db: AppConnection, entries: Sequence[QueueEntry]) -> None:
    """Add entries to the queue. An existing entry with the same id is left unchanged."""
    run_steps(db, put_step(entries))


def put_step(entries: Sequence[QueueEntry]) -> WriteStep:
    """Return the ``INSERT`` of these entries, which ``run_steps`` can combine with other writes."""
    return WriteStep(_PUT, [msgspec.structs.asdict(entry) for entry in entries])


_PUT: Final = BulkStatement(
    lambda parts: parts.insert(
        tasks,
        created_at=parts.now,
        ready_at=func.coalesce(parts["due_us"], parts.now + parts["after_us"]),
    ).on_conflict_do_nothing(),
    task_id=ID,
    kind=TEXT,
    queue=TEXT,
    function=TEXT,
    order_domain=TEXT,
    order_key=TEXT,
    order_seq=NUMBER,
    after_us=NUMBER,
    due_us=NUMBER,
    tenant=TEXT,
)


# --- Changing claimed rows. A row that another worker has claimed since is left unchanged ---------


def lock_held(conn: Connection, claims: Sequence[Claim]) -> list[UUID]:
    """Lock and return those of the tasks that still have these leases, and that no transaction has locked."""
    return list(_LOCK_HELD.execute(conn, **_lease_parameters(claims)).scalars()) if claims else []


def lock_if_held(conn: Connection, claim: Claim) -> bool:
    """Lock a task, and return whether it still has this lease. This waits for other transactions."""
    query = select(tasks.c.lease_token).where(tasks.c.task_id == claim.task_id)
    return bool(conn.scalar(query.with_for_update()) == claim.token)


def mark_started(db: AppConnection, claims: Sequence[Claim], *, lease_us: int) -> set[UUID]:
    """Record that functions with ``atomic=False`` start. Return the ids of the tasks whose lease is not lost."""
    return set(_START.execute(db, lease_us=lease_us, **_lease_parameters(claims)).scalars())


def mark_expiry_expected(db: AppConnection, claims: Sequence[Claim]) -> None:
    """Keep the expiry of these leases from counting as a crash, because their worker is shutting down."""
    if claims:
        _MARK_EXPIRY_EXPECTED.execute(db, **_lease_parameters(claims))


def excuse_lease(db: AppConnection, claim: Claim) -> None:
    """Keep the expiry of this lease from counting against a task that has not started yet.

    ``count_lost_worker`` reverts this when the task starts.
    """
    _set_expired_leases(db, claim, claim.expired_leases - 1)


def _set_expired_leases(db: AppConnection, claim: Claim, count: int) -> None:
    is_held = tasks.c.task_id == claim.task_id, tasks.c.lease_token == claim.token
    db.conn.execute(update(tasks).where(*is_held).values(expired_leases=count))


def count_lost_worker(db: AppConnection, claim: Claim, *, has_started: bool = True) -> Claim:
    """Record that a task's previous worker died or stalled, and return the claim with its current row.

    This uses no retry, because the function may not have started. Call it just before the task runs, because
    the next claim of a released task would count it again. Without ``has_started``, that worker
    is known not to have run the task, so nothing is recorded.
    """
    error, ending = WORKER_DIED_TEXT, LastEnding.WORKER_DIED
    if not lock_held(db.conn, [claim]):
        return claim
    _set_expired_leases(db, claim, claim.expired_leases)
    if not has_started or not record_lost_worker(db.conn, claim.task_id):
        return claim
    now_ms = db.context.clock.monotonic_ms()
    lost_attempt = failed_attempts.FailedAttempt(
        error, now_ms, now_ms, outcome=failed_attempts.INTERRUPTED, ending=ending
    )
    failed_attempts.record(db, claim.task_id, lost_attempt)
    row = replace(
        claim.row, lost_workers=claim.row.lost_workers + 1, last_error=error, ending=ending.value
    )
    return replace(claim, row=row)


def release(conn: Connection, claims: Sequence[Claim]) -> None:
    """Release this worker's leases on tasks that have not started, so any worker can take them.

    The tasks keep their place in the queue, and the claim is not counted.
    """
    if claims:
        # After an outage, the dispatcher resets `expired_leases` only in the `Claim`. Store that 0, or the
        # next claim would count a crash.
        unexpired_ids = [claim.task_id for claim in claims if not claim.expired_leases]
        _RELEASE.execute(conn, unexpired_ids=unexpired_ids, **_lease_parameters(claims))


def await_standby(db: AppConnection, claims: Sequence[Claim]) -> list[Claim]:
    """Lock the tasks, so that the commit waits for the standby. Return those that still exist."""
    query = select(tasks.c.task_id).where(tasks.c.task_id.in_([claim.task_id for claim in claims]))
    ids = set(db.conn.scalars(query.with_for_update(read=True, key_share=True)))  # FOR KEY SHARE
    return [claim for claim in claims if claim.task_id in ids]


def yield_to_newest(db: AppConnection, claims: Sequence[Claim]) -> bool:
    """Release claims, and move the newest task of the first claim's function ahead of them.

    That task must be due, and never have been claimed. Without one, change nothing and return ``False``.
    """
    first = claims[0]
    due = select(*tasks.c["task_id", "claims"]).where(
        tasks.c.queue == first.queue, tasks.c.function == first.function, is_due(as_bound(db.now))
    )
    page = db.conn.execute(due.order_by(CLAIM_ORDER.desc()).limit(PAGE)).all()
    newest_id = next((row.task_id for row in page if not row.claims), None)
    front_us = db.conn.scalar(select(tasks.c.ready_at).where(tasks.c.task_id == first.task_id))
    if newest_id is None or front_us is None:
        return False
    # If an application's transaction is cancelling or rescheduling that task, nothing is moved.
    is_newest = tasks.c.task_id == newest_id
    if not db.conn.scalar(
        select(is_due(db.now)).where(is_newest).with_for_update(skip_locked=True)
    ):
        return False
    db.conn.execute(update(tasks).where(is_newest).values(ready_at=front_us - 1))
    release(db.conn, claims)
    return True


def postpone(db: AppConnection, claim: Claim, *, delay_us: int) -> None:
    """Make a claimed task due after a delay, once it has been released."""
    is_held = tasks.c.task_id == claim.task_id, tasks.c.lease_token == claim.token
    db.conn.execute(update(tasks).where(*is_held).values(ready_at=db.now + delay_us))


def release_abandoned(db: AppConnection, claims: Sequence[Claim]) -> list[Claim]:
    """Release leases on tasks that may have run, without waiting. Return those whose rows are locked.

    The tasks did not kill this worker, so their counts of expired leases are reset.
    """
    _RELEASE_UNLOCKED.execute(db, **_lease_parameters(claims))
    rows = _LEASES.execute(db, ids=[claim.task_id for claim in claims])
    leases = {(row.task_id, row.lease_token) for row in rows}
    return [claim for claim in claims if (claim.task_id, claim.token) in leases]


def find_leases(db: AppConnection, task_ids: list[UUID]) -> set[tuple[UUID, UUID]]:
    """Return the id and the lease token of each of these tasks that a worker holds now."""
    rows: Sequence[Any] = _LEASES.execute(db, ids=task_ids).all() if task_ids else ()
    # An expired lease still holds in two cases. A function with atomic=False has started and was
    # not taken over, or the task's transaction is open, which blocks renewals above READ COMMITTED.
    expired_ids = [
        task_id for task_id, token, is_expired in rows if token is not None and is_expired
    ]
    ended_ids = set(find_unlocked(db.conn, expired_ids))
    return {
        (task_id, token)
        for task_id, token, _ in rows
        if token is not None and task_id not in ended_ids
    }


def finish(conn: Connection, claims: Sequence[Claim]) -> int:
    """Remove the schedules of effects from the queue, and return how many were removed.

    A schedule is removed only if this worker still holds its lease.
    """
    return _FINISH.execute(conn, **_lease_parameters(claims)).rowcount if claims else 0


def renew(db: AppConnection, claims: Sequence[Claim], *, lease_us: int) -> int:
    """Set the leases on these claimed tasks to expire ``lease_us`` microseconds from now.

    Return the number of leases that were updated.
    """
    return (
        _RENEW.execute(db, lease_us=lease_us, **_lease_parameters(claims)).rowcount if claims else 0
    )


def requeue(db: AppConnection, claim: Claim, *, delay_us: int | None) -> bool:
    """Put a claimed task back in the queue, due after a delay. Return ``False`` if its lease is lost.

    With ``None`` the task never becomes due, but still blocks the tasks that are ordered after it.
    """
    return _end_lease(db, claim, delay_us, tasks.c.lease_token == claim.token)


def requeue_unstarted(db: AppConnection, claim: Claim, *, delay_us: int | None) -> bool:
    """Requeue a task that has not run, so that it stays a suspect if it has crashed workers before."""
    is_held = tasks.c.lease_token == claim.token
    return _end_lease(db, claim, delay_us, is_held, expired_leases=tasks.c.expired_leases)


def hand_over(db: AppConnection, claim: Claim, queue: str) -> bool:
    """Move a claimed effect to another queue, in which it is due at once."""
    return _end_lease(db, claim, 0, tasks.c.lease_token == claim.token, queue=queue)


def requeue_after_run(
    db: AppConnection, claim: Claim, *, delay_us: int, interruptions: int = 0
) -> bool:
    """Requeue a task whose run has a stored outcome, and end any worker's lease on it.

    The caller must have locked the row, which proves that no worker is running the task.
    """
    count = tasks.c.interruptions + interruptions
    return _end_lease(db, claim, delay_us, _IS_LEASED, run_started_at=None, interruptions=count)


def requeue_after_conflict(db: AppConnection, claim: Claim, *, delay_us: int) -> bool:
    """Requeue a locked task whose transaction met a conflict, and end any worker's lease on it.

    ``run_started_at`` stays, because a function with ``atomic=False`` may have run.
    """
    return _end_lease(db, claim, delay_us, _IS_LEASED, interruptions=tasks.c.interruptions + 1)


def requeue_after_outage(db: AppConnection, claim: Claim, *, delay_us: int) -> bool:
    """Requeue a task whose run an outage has ended. This needs no lock, because it ends only its own lease."""
    is_held, count = tasks.c.lease_token == claim.token, tasks.c.interruptions + 1
    return _end_lease(db, claim, delay_us, is_held, run_started_at=None, interruptions=count)


_IS_LEASED: Final = tasks.c.lease_token.is_not(None)


def _end_lease(
    db: AppConnection,
    claim: Claim,
    delay_us: int | None,
    has_lease: ColumnElement[bool],
    **values: Any,
) -> bool:
    ready_at = None if delay_us is None else db.now + delay_us
    values = {"queue": claim.queue, "ready_at": ready_at, "expired_leases": 0, **NO_LEASE, **values}
    statement = update(tasks).where(tasks.c.task_id == claim.task_id, has_lease).values(values)
    return db.conn.execute(statement).rowcount == 1


def _lease_parameters(claims: Sequence[Claim]) -> dict[str, Any]:
    return {
        "ids": [claim.task_id for claim in claims],
        "tokens": list({claim.token for claim in claims}),
    }


def _is_held(parts: StatementParts) -> ColumnElement[bool]:
    return and_(parts.among(tasks.c.task_id, "ids"), parts.among(tasks.c.lease_token, "tokens"))


def _update_unlocked(parts: StatementParts) -> Update:
    is_chosen = _is_held(parts)
    if parts.is_postgres:
        # This is FOR NO KEY UPDATE, which does not conflict with a running task's FOR KEY SHARE. Above READ
        # COMMITTED, a running task holds FOR UPDATE, and is skipped. Any other locked row is being finished or
        # changed. It is skipped too, because waiting for it could deadlock with a batch of completions.
        unlocked = select(tasks.c.task_id).where(is_chosen)
        unlocked = unlocked.with_for_update(skip_locked=True, key_share=True)
        ids = func.array(unlocked.correlate(None).scalar_subquery())
        is_chosen = tasks.c.task_id == any_(ids)
    return update(tasks).where(is_chosen)


_LOCK_HELD: Final = Prepared(
    lambda parts: select(tasks.c.task_id).where(_is_held(parts)).with_for_update(skip_locked=True)
)
_START: Final = Prepared(
    lambda parts: (
        update(tasks)
        .where(_is_held(parts))
        .values(
            is_started=True,
            run_started_at=parts.now,
            lease_until=parts.now + parts["lease_us"],
        )
        .returning(tasks.c.task_id)
    ),
    lease_us=NUMBER,
)
# A shutdown may run both of the next two statements, so the second adds no further interruption.
_INTERRUPTIONS: Final = tasks.c.interruptions + case((tasks.c.is_expiry_expected, 0), else_=1)
_MARK_EXPIRY_EXPECTED: Final = Prepared(
    lambda parts: _update_unlocked(parts).values(
        expired_leases=0, is_expiry_expected=True, interruptions=_INTERRUPTIONS
    )
)
_RELEASE_UNLOCKED: Final = Prepared(
    lambda parts: _update_unlocked(parts).values(
        expired_leases=0, interruptions=_INTERRUPTIONS, **NO_LEASE
    )
)
_FINISH: Final = Prepared(lambda parts: delete(tasks).where(_is_held(parts)))
_RELEASE: Final = Prepared(
    lambda parts: (
        update(tasks)
        .where(_is_held(parts))
        .values(
            claims=tasks.c.claims - 1,
            expired_leases=case(
                (parts.among(tasks.c.task_id, "unexpired_ids"), 0), else_=tasks.c.expired_leases
            ),
            **NO_LEASE,
        )
    )
)
_LEASES: Final = Prepared(
    lambda parts: select(*tasks.c["task_id", "lease_token"], tasks.c.lease_until < parts.now).where(
        parts.among(tasks.c.task_id, "ids")
    )
)
_RENEW: Final = Prepared(
    lambda parts: _update_unlocked(parts).values(lease_until=parts.now + parts["lease_us"]),
    lease_us=NUMBER,
)


# --- Changing the schedules of effects, and placeholders ------------------------------------------


def move(
    db: AppConnection,
    effect_id: UUID,
    *,
    queue: str,
    delay_us: int | None,
    due_us: int | None = None,
    is_crash: bool | None = False,
    retry_after_us: int = 0,
) -> None:
    """Move an effect to ``queue``, due at ``due_us`` or else after ``delay_us``, and end any lease on it.

    Its schedule is created if missing. ``is_crash`` updates the count of expired leases, which is
    used to detect an effect that crashes workers. ``True`` counts the sender's lease as expired,
    ``False`` resets the count, and ``None`` leaves it unchanged.
    ``retry_after_us`` is the part of the delay that an operator cannot shorten.
    """
    now = db.now
    expired_leases: ColumnElement[int] | int
    if is_crash is None:
        expired_leases = tasks.c.expired_leases
    elif is_crash:
        # If another worker has claimed the effect since, that claim has already counted the crash.
        workers = select(attempts.c.worker).where(attempts.c.task_id == effect_id)
        sender = workers.order_by(attempts.c.attempt_no.desc()).limit(1).scalar_subquery()
        expired_leases = case(
            (tasks.c.worker == sender, EXPIRED_LEASES), else_=tasks.c.expired_leases
        )
    else:
        expired_leases = 0
    ready_at = None if delay_us is None else now + delay_us
    values = {
        "queue": queue,
        "ready_at": ready_at if due_us is None else literal(due_us, NUMBER),
        **NO_LEASE,
    }
    schedule_update = update(tasks).where(tasks.c.task_id == effect_id)
    if retry_after_us:
        values["retry_after_until"] = now + retry_after_us
    if (
        db.conn.execute(schedule_update.values(expired_leases=expired_leases, **values)).rowcount
        == 0
    ):
        for name in ("function", "tenant"):
            stored = select(effects.c[name]).where(effects.c.effect_id == effect_id)
            values[name] = stored.scalar_subquery()
        db.conn.execute(
            insert(tasks).values(task_id=effect_id, kind="effect", created_at=now, **values)
        )


def make_due(db: AppConnection, effect_ids: Collection[UUID]) -> None:
    """Make these effects due now, unless a worker has leased them."""
    if effect_ids:
        _MAKE_DUE.execute(db, ids=list(effect_ids))


def drop(conn: Connection, *task_ids: UUID) -> None:
    """Delete schedules of effects or placeholders, even if workers have leased them."""
    if task_ids:
        _DROP.execute(conn, ids=list(task_ids))


def drop_step(effect_ids: Collection[UUID]) -> WriteStep:
    """Return the ``DELETE`` of these effects' schedules, which ``run_steps`` can combine with other writes."""
    return WriteStep(_DROP, [{"ids": list(effect_ids)}] if effect_ids else [])


_MAKE_DUE: Final = Prepared(
    lambda parts: (
        update(tasks)
        .where(parts.among(tasks.c.task_id, "ids"), tasks.c.lease_token.is_(None))
        .values(ready_at=parts.now)
    )
)
_DROP: Final = Prepared(
    lambda parts: delete(tasks).where(
        parts.among(tasks.c.task_id, "ids"), *parts.if_written(tasks.c.task_id)
    )
)
