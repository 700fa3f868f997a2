"""Task rows: the durable record of each job, handler run and publication."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple
from uuid import UUID

from msgspec import Struct
from sqlalchemy import Connection, delete, or_, select, update

from landed._internal.keys import StoredPayload
from landed.db.connection import AppConnection, insert_into
from landed.db.statements import ID, NUMBER, TEXT, Each, Prepared
from landed.db.tables import order_heads, outbox, subscriptions
from landed.db.types import PAYLOAD, PAYLOAD_TEXT, storable
from landed.worker import queue as task_queue

# --- Committed intent to hand something onward; only inside the transaction that it announces.

_PAGE: Final = 500
OUTBOX = "outbox"
"""The schedule's word for an outbox row as a subject."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OutboxMessage:
    """One row to be handed on. The same ``message_id``, bytes and headers on every try."""

    kind: str
    """``handle``, ``event``, ``settled``, ``alert`` or ``job``."""
    destination: str
    message_id: str
    """Stable; unique with the destination."""
    cause_kind: str
    cause_id: UUID | None
    type: str
    body: bytes | None
    queue: str
    headers: str = "{}"
    order_domain: str | None = None
    order_key: str | None = None
    order_seq: int | None = None
    origin: str = "live"


class OutboxRow(Struct, frozen=True, gc=False):
    """One outbox row as it stands."""

    outbox_id: UUID
    kind: str
    destination: str
    message_id: str
    cause_kind: str
    cause_id: UUID | None
    type: str
    order_domain: str | None
    order_key: str | None
    order_seq: int | None
    headers: str
    body: StoredPayload | None
    created_at: int
    origin: str
    state: str
    attempts: int
    last_error: str | None
    error_location: str | None
    proof: str | None
    not_before: int | None


def add(db: AppConnection, messages: Sequence[OutboxMessage]) -> list[UUID]:
    """Write rows and their schedule rows: two statements, however many rows.

    Returns the ids in the order given. A row whose destination and message id exist already is a
    programming error and raises.
    """
    if not messages:
        return []
    ids = [db.new_id() for _ in messages]
    _ADD.run(
        db,
        [
            {
                "outbox_id": outbox_id,
                "kind": message.kind,
                "destination": message.destination,
                "message_id": message.message_id,
                "cause_kind": message.cause_kind,
                "cause_id": message.cause_id,
                "type": message.type,
                "order_domain": message.order_domain,
                "order_key": message.order_key,
                "order_seq": message.order_seq,
                "headers": message.headers,
                "body": message.body,
                "origin": message.origin,
            }
            for outbox_id, message in zip(ids, messages, strict=True)
        ],
    )
    task_queue.put(
        db,
        [
            task_queue.QueueEntry(
                message.queue,
                OUTBOX,
                outbox_id,
                group_key=group_of(message),
                group_seq=message.order_seq,
            )
            for outbox_id, message in zip(ids, messages, strict=True)
        ],
    )
    return ids


def add_once(
    db: AppConnection, message: OutboxMessage, *, after_us: int | None = None
) -> tuple[OutboxRow, bool]:
    """Find or create the one row of a destination and message id; returns it, and whether it is new.

    ``after_us`` is how long it waits from now on, microseconds.
    """
    place = {"destination": message.destination, "message_id": message.message_id}
    is_new = (
        _ADD_ONCE.execute(
            db,
            outbox_id=db.new_id(),
            kind=message.kind,
            cause_kind=message.cause_kind,
            type=message.type,
            headers=message.headers,
            body=message.body,
            after_us=after_us,
            **place,
        ).first()
        is not None
    )
    found = find(db.conn, **place)
    assert found is not None, "a row that hindered an insert can be read in the same transaction"
    if is_new:
        work = task_queue.QueueEntry(message.queue, OUTBOX, found.outbox_id, delay_us=after_us or 0)
        task_queue.put(db, [work])
    return found, is_new


def reschedule(db: AppConnection, *, destination: str, message_id: str, after_us: int) -> bool:
    """Make a queued job due ``after_us`` from now, even if it is claimed. Return whether there was one."""
    outbox_id = db.conn.scalar(
        update(outbox)
        .where(
            outbox.c.destination == destination,
            outbox.c.message_id == message_id,
            outbox.c.state == "queued",
        )
        .values(not_before=db.now + after_us)
        .returning(outbox.c.outbox_id)
    )
    if outbox_id is not None:
        task_queue.move(db, kind=OUTBOX, subject_id=outbox_id, queue="handle", delay_us=after_us)
    return outbox_id is not None


def find(conn: Connection, *, destination: str, message_id: str) -> OutboxRow | None:
    """Read the one row of a destination and message id."""
    row = conn.execute(
        select(*(outbox.c[name] for name in OutboxRow.__struct_fields__)).where(
            outbox.c.destination == destination, outbox.c.message_id == message_id
        )
    ).first()
    return None if row is None else OutboxRow(*row)


def next_seq(conn: Connection, *, domain: str, key: str) -> int:
    """Take the next number of an order key; the head's lock is held to commit.

    Numbers are therefore gap-free and in commit order within the key; a rollback returns them.
    """
    return next_seqs(conn, {(domain, key): 1})[domain, key]


def next_seqs(
    conn: Connection, wanted: Mapping[tuple[str, str], int]
) -> dict[tuple[str, str], int]:
    """Take the next numbers of several order keys, in key order, in one statement.

    Args:
        wanted: how many numbers by (domain, key), at least 1 each.

    Returns the first number taken by (domain, key); the others follow it.
    """
    if not wanted:
        return {}
    statement = insert_into(conn, order_heads).values(
        [
            {"order_domain": domain, "order_key": key, "last_seq": count}
            for (domain, key), count in sorted(wanted.items())
        ]
    )
    taken = conn.execute(
        statement.on_conflict_do_update(
            index_elements=["order_domain", "order_key"],
            set_={"last_seq": order_heads.c.last_seq + statement.excluded.last_seq},
        ).returning(order_heads.c.order_domain, order_heads.c.order_key, order_heads.c.last_seq)
    )
    return {
        (row.order_domain, row.order_key): row.last_seq
        - wanted[row.order_domain, row.order_key]
        + 1
        for row in taken
    }


def rows(conn: Connection, outbox_ids: Sequence[UUID]) -> list[OutboxRow]:
    """Read rows, in no particular order."""
    if not outbox_ids:
        return []
    found: Sequence[Any] = _ROWS.execute(conn, ids=outbox_ids).all()
    return [OutboxRow(*row) for row in found]


_ADD: Final = Each(
    lambda each: each.insert(outbox, created_at=each.at),
    outbox_id=ID,
    kind=TEXT,
    destination=TEXT,
    message_id=TEXT,
    cause_kind=TEXT,
    cause_id=ID,
    type=TEXT,
    order_domain=TEXT,
    order_key=TEXT,
    order_seq=NUMBER,
    headers=TEXT,
    body=PAYLOAD,
    origin=TEXT,
)
_ADD_ONCE: Final = Prepared(
    lambda shape: (
        shape.insert(outbox, created_at=shape.at, not_before=shape.at + shape["after_us"])
        .on_conflict_do_nothing(index_elements=["destination", "message_id"])
        .returning(outbox.c.outbox_id)
    ),
    outbox_id=ID,
    kind=TEXT,
    destination=TEXT,
    message_id=TEXT,
    cause_kind=TEXT,
    type=TEXT,
    headers=TEXT,
    body=PAYLOAD,
    after_us=NUMBER,
)
_ROWS: Final = Prepared(
    lambda shape: select(*(outbox.c[name] for name in OutboxRow.__struct_fields__)).where(
        shape.among(outbox.c.outbox_id, "ids")
    )
)
_DONE: Final = Prepared(
    lambda shape: (
        update(outbox)
        .where(shape.among(outbox.c.outbox_id, "ids"), outbox.c.state == "queued")
        .values(state="done", done_at=shape.at, proof=shape["proof"], last_error=None)
        .returning(outbox.c.outbox_id)
    ),
    proof=TEXT,
)
_JOB_DONE: Final = Prepared(
    lambda shape: (
        update(outbox)
        .where(
            outbox.c.outbox_id == shape["outbox_id"],
            outbox.c.state == "queued",
            outbox.c.not_before.is_not_distinct_from(shape["not_before"]),
        )
        .values(state="done", done_at=shape.at, last_error=None)
    ),
    outbox_id=ID,
    not_before=NUMBER,
)
_HANDED_ON: Final = Each(
    lambda each: (
        update(outbox)
        .where(outbox.c.outbox_id == each["outbox_id"], outbox.c.state == "queued")
        .values(state="done", done_at=each.at, proof=each["proof"], last_error=None)
    ),
    outbox_id=ID,
    proof=TEXT,
)


def mark_done(
    db: AppConnection, outbox_ids: Collection[UUID], *, proof: str | None = None
) -> set[UUID]:
    """Mark rows done, all with the same proof; returns those that were still queued.

    A row that was done before (an earlier commit whose answer was lost) is not among them: its work
    is not done again.
    """
    if not outbox_ids:
        return set()
    return set(_DONE.execute(db, ids=list(outbox_ids), proof=proof).scalars().all())


def mark_job_done(db: AppConnection, row: OutboxRow) -> bool:
    """Mark a job as done. Return ``False`` if it was finished or rescheduled since ``row`` was read."""
    return _JOB_DONE.execute(db, outbox_id=row.outbox_id, not_before=row.not_before).rowcount == 1


def mark_delivered(db: AppConnection, proofs: Mapping[UUID, str]) -> int:
    """Mark rows done, each with the proof of its hand-off; returns how many were still queued."""
    return _HANDED_ON.run(
        db, [{"outbox_id": row, "proof": proof} for row, proof in sorted(proofs.items())]
    )


def record_failure(
    conn: Connection, outbox_id: UUID, error: str, *, where: str | None = None, attempts: int = 1
) -> None:
    """Note why a row stays queued, and where in the program that arose; ``attempts`` is 0 if nothing was tried."""
    conn.execute(
        update(outbox)
        .where(outbox.c.outbox_id == outbox_id, outbox.c.state == "queued")
        .values(
            attempts=outbox.c.attempts + attempts,
            last_error=storable(error[:1000]),
            error_location=where,
        )
    )


def count_expired_leases(conn: Connection, claims: Sequence[task_queue.Claim]) -> None:
    """Count claims that never came back as tries: each may have ended its process."""
    lost = [claim for claim in claims if claim.expired_leases]
    for claim in lost:
        record_failure(
            conn, claim.subject_id, task_queue.WORKER_DIED, attempts=claim.expired_leases
        )
    if lost:
        task_queue.reset_expired_leases(conn, lost)


def park(
    db: AppConnection,
    outbox_id: UUID,
    *,
    error: str,
    where: str | None = None,
    is_skipping: bool = False,
) -> bool:
    """Set a row aside that cannot be handed on; the caller opens its review.

    In an ordered group it blocks what comes behind it, unless ``is_skipping``: then it is given up
    for good, so that it never goes out later under its old number.

    Returns whether it was still queued.
    """
    parked = db.conn.execute(
        update(outbox)
        .where(outbox.c.outbox_id == outbox_id, outbox.c.state == "queued")
        .values(state="parked", last_error=storable(error[:1000]), error_location=where)
    )
    if parked.rowcount != 1:
        return False
    if is_skipping:
        return cancel(db.conn, [outbox_id], why=f"skipped: {error}") == 1
    row = rows(db.conn, [outbox_id])[0]
    if group_of(row) is None:
        task_queue.drop(db.conn, kind=OUTBOX, subject_id=outbox_id)
    else:
        task_queue.move(
            db,
            kind=OUTBOX,
            subject_id=outbox_id,
            queue=queue_of(row.kind, row.destination),
            delay_us=None,
            group_key=group_of(row),
            group_seq=row.order_seq,
        )
    return True


def retry(db: AppConnection, outbox_ids: Collection[UUID]) -> int:
    """Have rows tried again now, with a fresh budget of tries; returns how many were parked or queued."""
    count = 0
    for page in _pages(outbox_ids):
        found = _RETRY.execute(db.conn, ids=page).all()
        task_queue.make_due(db, OUTBOX, [row.outbox_id for row in found])
        task_queue.put(  # what waited for no turn was taken off when it was parked
            db,
            [
                task_queue.QueueEntry(queue_of(row.kind, row.destination), OUTBOX, row.outbox_id)
                for row in found
                if row.order_key is None
            ],
        )
        count += len(found)
    return count


def cancel(conn: Connection, outbox_ids: Collection[UUID], *, why: str) -> int:
    """Give up rows that were not handed on, so that their groups go on; returns how many that were."""
    count = 0
    for page in _pages(outbox_ids):
        count += _GIVE_UP.execute(conn, ids=page, why=storable(why[:1000])).rowcount
        task_queue.drop_all(conn, kind=OUTBOX, subject_ids=page)
    return count


def _pages(outbox_ids: Collection[UUID]) -> list[list[UUID]]:
    ids = sorted(outbox_ids)
    return [ids[start : start + _PAGE] for start in range(0, len(ids), _PAGE)]


_OPEN: Final = outbox.c.state.in_(["queued", "parked"])
_RETRY: Final = Prepared(
    lambda shape: (
        update(outbox)
        .where(shape.among(outbox.c.outbox_id, "ids"), _OPEN)
        .values(state="queued", attempts=0)
        .returning(outbox.c.outbox_id, outbox.c.kind, outbox.c.destination, outbox.c.order_key)
    )
)
_GIVE_UP: Final = Prepared(
    lambda shape: (
        update(outbox)
        .where(shape.among(outbox.c.outbox_id, "ids"), _OPEN)
        .values(state="cancelled", last_error=shape["why"])
    ),
    why=PAYLOAD_TEXT,
)


def queue_of(kind: str, destination: str) -> str:
    """The queue in which a row of this kind waits."""
    match kind:
        case "event":
            return f"publish:{destination}"
        case "alert":
            return "alert"
        case _:
            return "handle"


def group_of(message: OutboxMessage | OutboxRow) -> str | None:
    """The group within which a row waits for its turn; None if it need not."""
    return group_key(message.destination, message.order_domain, message.order_key)


def group_key(destination: str, domain: str | None, key: str | None) -> str | None:
    """Return the queue's group for an order key. All handlers share one; other destinations have their own."""
    if key is None:
        return None
    if destination.startswith("handler:"):
        return handler_group(domain, key)
    return f"{destination}/{domain}/{key}"


def handler_group(domain: str | None, key: str) -> str:
    """Return the group in which the events of one order key wait for each other."""
    return f"{domain}/{key}"


# --- The handlers of all releases that share a database.
#
# During a rolling deploy, the process that stores an event or completes an effect may not have the code of every handler.
# Each process registers its handlers at startup, and every process enqueues work for all registered handlers.
# A subscription ends only when an operator removes it, because a rollback looks the same as a deleted handler.


class Subscription(NamedTuple):
    """One handler's interest in one topic."""

    topic: str
    handler: str
    """The name under which its work is enqueued."""
    function: str
    """The name that all handlers of one function share."""
    former_names: tuple[str, ...] = ()
    """Earlier values of ``function``."""


def event_topic(source: str, type: str, version: str | None = None) -> str:
    """Return the topic of an event type in one schema version, or in all versions."""
    return f"event/{source}/{type}" + ("" if version is None else f"@{version}")


def effect_topic(effect_type: str) -> str:
    """Return the topic of an effect's completion."""
    return f"effect/{effect_type}"


def register(conn: Connection, declared: Iterable[Subscription]) -> None:
    """Store the subscriptions of this process, in addition to those of other releases.

    A function and its former names share a lineage. Work is enqueued once per lineage, so a renamed handler does not
    run in both the old and the new release.
    """
    lineages = dict(conn.execute(select(subscriptions.c.function, subscriptions.c.lineage)).all())
    rows = []
    for one in sorted(declared):
        related = {lineages[name] for name in (one.function, *one.former_names) if name in lineages}
        lineage = min(related, default=one.function)
        if len(related) > 1:  # several functions were merged into one
            merged = subscriptions.c.lineage.in_(related)
            conn.execute(update(subscriptions).where(merged).values(lineage=lineage))
        rows.append(
            {
                "topic": one.topic,
                "handler": one.handler,
                "function": one.function,
                "lineage": lineage,
            }
        )
    if rows:
        conn.execute(insert_into(conn, subscriptions).on_conflict_do_nothing(), rows)


def remove(conn: Connection, name: str | None = None) -> list[str]:
    """Delete the subscriptions of a function or handler, or all of them. Return the handlers' names."""
    statement = delete(subscriptions).returning(subscriptions.c.handler)
    if name is not None:
        statement = statement.where(
            or_(subscriptions.c.function == name, subscriptions.c.handler == name)
        )
    return sorted(conn.execute(statement).scalars())


def handlers_by_type(conn: Connection, source: str) -> dict[str, list[str]]:
    """Return the registered handlers of a source without schema versions, by event type."""
    prefix = event_topic(source, "")
    query = select(subscriptions).where(subscriptions.c.topic.startswith(prefix, autoescape=True))
    found: dict[str, list[str]] = {}
    for row in conn.execute(query):
        found.setdefault(row.topic.removeprefix(prefix), []).append(row.handler)
    return found


class Subscribers:
    """The registered handlers of some topics, read in one statement."""

    def __init__(self, conn: Connection, topics: Collection[str]) -> None:
        self._lineages: dict[str, dict[str, str]] = {}
        if topics:
            query = select(subscriptions).where(subscriptions.c.topic.in_(sorted(topics)))
            for row in conn.execute(query):
                self._lineages.setdefault(row.topic, {})[row.handler] = row.lineage

    def including(self, local: Sequence[str], *topics: str) -> tuple[str, ...]:
        """Return this process's handlers, followed by those that only other releases have."""
        lineages = {
            handler: lineage
            for topic in topics
            for handler, lineage in self._lineages.get(topic, {}).items()
        }
        covered = {lineages.get(handler) for handler in local}
        others: dict[str, str] = {}
        for handler, lineage in sorted(lineages.items()):
            # Prefer the current name to the one that the lineage began with: that release may be gone.
            is_renamed = not handler.startswith(f"{lineage}/")
            if lineage not in covered and (is_renamed or lineage not in others):
                others[lineage] = handler
        return (*local, *others.values())
