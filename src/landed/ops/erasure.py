"""Search for all stored data about a subject, such as a customer, and its erasure.

Erasure has two levels: payloads (1, the default) and readable identities (2). Digests and fingerprints
are always retained, so duplicates are still detected and no effect is executed twice (rule H39).
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import product
from typing import Any, Final
from uuid import UUID

from sqlalchemy import (
    Column,
    ColumnElement,
    Connection,
    RowMapping,
    Select,
    Table,
    delete,
    literal,
    or_,
    select,
    tuple_,
    update,
)

from landed._internal.keys import UnreadablePayload, UnreadableText
from landed._internal.mentions import BINARY, reference_pattern
from landed._internal.tenants import format_subject
from landed.db import markers
from landed.db.connection import AppConnection
from landed.db.migrations import version
from landed.db.tables import (
    attempts,
    audit_log,
    effect_causes,
    effects,
    finished_tasks,
    incidents,
    metadata,
    quarantine,
    receipt_conflicts,
    receipts,
    reconciliations,
)
from landed.db.types import Payload, PayloadText, Personal, hashed, personal_of
from landed.effects import compacted
from landed.effects.models import TERMINAL
from landed.idempotency.models import TABLES, fences
from landed.ops.audit import Action, ActionResult, Details, perform
from landed.ops.timeline import subjects_named, tenants_of
from landed.worker.tasks import MARKER_COLUMNS, all_tasks, marker_of

_PAGE: Final = 500
_OWNERS: Final = ("receipt_id", "effect_id", "task_id")
"""The columns that give the event, effect or task to which a row belongs."""


def _columns(table: Table, *kinds: Personal) -> list[Column[Any]]:
    return [column for column in table.c if personal_of(column) in kinds]


@dataclass
class Mentions:
    """The ids of the rows that mention the subject of an erasure request, such as a customer."""

    receipts: set[UUID] = field(default_factory=set)
    effects: set[UUID] = field(default_factory=set)
    messages: set[UUID] = field(default_factory=set)
    """Jobs and outbox messages."""
    needed: set[UUID] = field(default_factory=set)
    """The unfinished ones among them, whose payloads are still needed."""
    unreadable: int = 0
    """The number of payloads that could not be searched because their encryption key is missing."""
    binary: set[UUID] = field(default_factory=set)
    """The binary events that did not match, but may have the subject in another encoding."""

    @property
    def ids(self) -> set[UUID]:
        """The ids of all matching events, effects, jobs and messages."""
        return self.receipts | self.effects | self.messages


def find_mentions(
    conn: Connection, reference: str, tenant: str | None = None, *, known: Collection[UUID] = ()
) -> Mentions:
    """Find the stored events, effects and jobs that contain a value, such as an email address.

    This scans all stored payloads. The result also has the effects, jobs and messages that the
    matches caused, and the events that caused matching effects.

    Args:
        conn: A connection in a read-only transaction.
        reference: A subject such as ``order/77``, a customer's id or email address, or one of
            Landed's ids.
        tenant: Search only this tenant's rows. By default, all rows are searched.
        known: Further ids that count as matches, from ``find_postponed``.
    """
    mentions = Mentions()
    # An event that matches by itself still has its payload. The others were only an effect's cause.
    origins = _among(conn, receipts.c.receipt_id, known)
    found = {*known} - origins | {*subjects_named(conn, reference, limit=None, is_certain=True)}
    if (sought := reference_pattern(reference)) is not None:
        for table in metadata.sorted_tables:
            if columns := _columns(table, "payload", "name"):
                owner = next(name for name in _OWNERS if name in table.c)
                for row, _ in _search(conn, columns, sought, mentions, also=owner):
                    found.add(row[owner])
    if tenant is not None:
        found.update(subjects_named(conn, f"{tenant}:{reference}", limit=None, is_certain=True))
        owners = tenants_of(conn, found | origins | mentions.binary)
        own = {id for id, owner in owners.items() if owner == tenant}
        found, origins, mentions.binary = found & own, origins & own, mentions.binary & own
    mentions.effects = _among(conn, effects.c.effect_id, found)
    mentions.receipts = _among(conn, receipts.c.receipt_id, found)
    mentions.messages = _among(conn, all_tasks.c.task_id, found)
    # The event that caused an effect is erased too. Its other effects are not, as they concern
    # other subjects.
    origins |= {
        UUID(row.cause_id)
        for row in _rows(conn, effect_causes.c.effect_id, mentions.effects)
        if row.cause_kind == "receipt"
    }
    _add_consequences(conn, mentions)
    mentions.receipts |= _among(conn, receipts.c.receipt_id, origins)  # some may have been deleted
    mentions.needed = set(_needed(conn, mentions))
    is_event_id = reference.strip().lower() in map(str, mentions.receipts)
    mentions.binary = set() if is_event_id else mentions.binary - mentions.receipts
    return mentions


def _add_consequences(conn: Connection, mentions: Mentions) -> None:
    """Add the effects, jobs and messages that the matches caused, directly or indirectly."""
    tasks_by_cause: dict[str, list[UUID]] = {}
    query = select(*all_tasks.c["task_id", "cause_digest"])
    for id, digest in conn.execute(query.where(all_tasks.c.cause_digest.is_not(None))):
        tasks_by_cause.setdefault(digest, []).append(id)
    others, tasks = mentions.receipts | mentions.effects, set(mentions.messages)
    while others or tasks:
        jobs = [row for row in _rows(conn, all_tasks.c.task_id, tasks) if row.kind == "job"]
        causes = {*map(str, others), *(f"{row.function}/{row.key}" for row in jobs)}
        others = {row.effect_id for row in _rows(conn, effect_causes.c.cause_id, causes)}
        tasks = {id for cause in causes for id in tasks_by_cause.get(hashed(cause), ())}
        others -= mentions.effects
        tasks -= mentions.messages
        mentions.effects |= others
        mentions.messages |= tasks


def find_postponed(db: AppConnection, reference: str) -> set[UUID]:
    """Return the ids that earlier erasures of ``reference`` skipped because they were unfinished.

    They may have matched only through their cause, whose payload is gone.
    """
    query = select(audit_log.c.after).where(audit_log.c.subject == _audit_subject(db, reference))
    entries = [json.loads(after or "{}") for after in db.conn.scalars(query)]
    return {UUID(id) for entry in entries for id in entry.get("postponed", ())}


def _audit_subject(db: AppConnection, reference: str) -> str:
    return f"data/{db.context.content_digest(reference.encode()).hex()[:16]}"


def forget(
    db: AppConnection,
    action: Action,
    reference: str,
    mentions: Mentions,
    *,
    with_names: bool = False,
    tenant: str | None = None,
) -> ActionResult:
    """Erase the stored payloads that ``find_mentions`` found, such as for a GDPR request.

    Payloads that are still needed for processing are kept. With ``with_names``, event ids and
    business keys such as ``order/77`` are erased too, and so are the notes that quote ``reference``.
    Hashes remain, so duplicates are still detected. The audit log records only how many items were
    erased, the ids of the unfinished ones, and under ``kept``, the columns in which the reference must stay.
    """

    def work() -> tuple[Details, Details]:
        mentions.needed = set(_needed(db.conn, mentions))
        finished = {name: sorted(getattr(mentions, name) - mentions.needed) for name in _PARTS}
        for page in _pages(finished["receipts"]):
            receipt_payloads(db, page)
            if with_names:
                receipt_identities(db.conn, page)
        for page in _pages(finished["effects"]):
            effect_payloads(db.conn, page)
            if with_names:
                mentions.needed |= effect_identities(db, page)
        for page in _pages(finished["messages"]):
            message_bodies(db.conn, page)
        every = [id for ids in finished.values() for id in ids]
        handled = [row.task_id for row in _rows(db.conn, all_tasks.c.cause_id, every)]
        for page in _pages([*every, *handled]):
            notes(db.conn, page)
            if with_names:
                task_identities(db, page)
        # Another tenant may have a subject of the same name.
        sought = reference_pattern(format_subject(reference, tenant)) if with_names else None
        return {}, {
            **{name: len(ids) for name, ids in finished.items()},
            "needed": len(mentions.needed),
            "postponed": sorted(map(str, mentions.needed)),
            "kept": [] if sought is None else _erase_notes(db.conn, sought),
        }

    if (quoted := reference_pattern(reference)) is not None:
        action = replace(action, reason=quoted.sub(b"[erased]", action.reason.encode()).decode())
    return perform(db, action, "data.erase", _audit_subject(db, reference), work)


_PARTS: Final = ("receipts", "effects", "messages")


def _erase_notes(conn: Connection, sought: re.Pattern[bytes]) -> list[str]:
    """Empty every note that matches, and return the names of the columns that must keep a match."""
    kept = set()
    for table in (*metadata.sorted_tables, *([fences] if version(conn, TABLES) else [])):
        for row, column in list(_search(conn, _columns(table, "note", "kept"), sought, Mentions())):
            if personal_of(column) == "kept":
                kept.add(f"{table.name}.{column.name}")
            else:
                is_row = (one == row[one.name] for one in table.primary_key)
                conn.execute(update(table).where(*is_row).values({column: ""}))
    return sorted(kept)


def _search(
    conn: Connection,
    columns: Sequence[Column[Any]],
    sought: re.Pattern[bytes],
    mentions: Mentions,
    *,
    also: str | None = None,
) -> Iterator[tuple[RowMapping, Column[Any]]]:
    """Yield each row and column of one table whose value matches ``sought``.

    A row has its primary key and the column ``also``. Values that cannot be decrypted are counted
    in ``mentions.unreadable``.
    """
    if not columns:
        return
    table = columns[0].table
    ids = list(table.primary_key.columns)
    names = {one.name for one in (*ids, *columns)} | {also}
    query = select(*(one for one in table.c if one.name in names))
    query = query.where(or_(*(one.is_not(None) for one in columns))).order_by(*ids).limit(_PAGE)
    rows = conn.execute(query).mappings().all()
    while rows:
        for row, column in product(rows, columns):
            value = row[column.name]
            mentions.unreadable += isinstance(value, UnreadablePayload | UnreadableText)
            text = value.encode() if isinstance(value, str) else value
            if isinstance(text, bytes) and sought.search(text):
                yield row, column
            elif column is receipts.c.body and isinstance(text, bytes) and BINARY.search(text):
                mentions.binary.add(row["receipt_id"])
        after = [literal(rows[-1][one.name], one.type) for one in ids]
        rows = conn.execute(query.where(tuple_(*ids) > tuple_(*after))).mappings().all()


def _needed(conn: Connection, mentions: Mentions) -> Iterator[UUID]:
    """Yield the ids of the matched items that are still in use, and so cannot be erased yet."""
    for row in _rows(conn, all_tasks.c.cause_id, mentions.receipts | mentions.effects):
        if row.state not in ("done", "cancelled"):
            yield row.cause_id
    for row in _rows(conn, quarantine.c.receipt_id, mentions.receipts):
        if row.decision == "open":
            yield row.receipt_id
    for row in _rows(conn, effects.c.effect_id, mentions.effects):
        if row.state not in TERMINAL or row.is_contradicted:
            yield row.effect_id
    for row in _rows(conn, all_tasks.c.task_id, mentions.messages):
        if row.state not in ("done", "cancelled"):
            yield row.task_id


def _among(conn: Connection, id: ColumnElement[Any], ids: Collection[UUID]) -> set[UUID]:
    return {getattr(row, id.name) for row in _rows(conn, id, ids)}


def _rows(conn: Connection, column: ColumnElement[Any], values: Iterable[Any]) -> Iterator[Any]:
    """Yield the rows of ``column``'s table where it has one of ``values``. Omit payload columns."""
    shown = [one for one in column.table.c if not isinstance(one.type, Payload | PayloadText)]
    for page in _pages(sorted(values)):
        yield from conn.execute(select(*shown).where(column.in_(page)))


def _pages(values: Sequence[Any]) -> Iterator[Sequence[Any]]:
    for start in range(0, len(values), _PAGE):
        yield values[start : start + _PAGE]


# --- Erasing rows in place

DIGEST_PREFIX: Final = "sha256:"
_STANDING: Final = (
    effects.c.state.in_([state.value for state in TERMINAL]),
    effects.c.is_contradicted.is_(False),
)
"""The selection's conditions, repeated in the update so that it skips an effect that changed in
between.
"""


def receipt_payloads(db: AppConnection, ids: Sequence[UUID]) -> None:
    """Erase the bodies and headers of the stored events with these row ids.

    Also erase the bodies of conflicting redeliveries, and of finished outbox messages that the
    events caused.
    """
    if not ids:
        return
    db.conn.execute(
        update(receipts)
        .where(receipts.c.receipt_id.in_(ids), receipts.c.disposition != "quarantined")
        .values(body=None, headers=None)
    )
    db.conn.execute(
        update(receipt_conflicts).where(receipt_conflicts.c.receipt_id.in_(ids)).values(body=None)
    )
    db.conn.execute(
        update(quarantine)
        .where(quarantine.c.receipt_id.in_(ids), quarantine.c.decision != "open")
        .values(detail="")
    )
    _passed_on(db.conn, ids)
    db.conn.execute(
        update(receipts)
        .where(receipts.c.receipt_id.in_(ids), receipts.c.erased_level < 1)
        .values(erased_level=1)
    )


def receipt_identities(conn: Connection, ids: Sequence[UUID]) -> None:
    """Erase the sender's event id, the subject and other identifying fields of these stored events.

    A hash of each id remains, so duplicates are still detected.
    """
    if not ids:
        return
    conn.execute(
        update(receipts)
        .where(receipts.c.receipt_id.in_(ids))
        .values(
            event_source=None,
            event_id=None,
            subject=None,
            sequence=None,
            transport_ref=None,
            erased_level=2,
        )
    )
    is_decided = quarantine.c.receipt_id.in_(ids), quarantine.c.decision != "open"
    conn.execute(update(quarantine).where(*is_decided).values(order_key=None))


def effect_payloads(conn: Connection, ids: Sequence[UUID]) -> None:
    """Erase the arguments, results and errors of these effects.

    The hashes of their arguments remain.
    """
    if not ids:
        return
    conn.execute(
        update(effects)
        .where(effects.c.effect_id.in_(ids), effects.c.erased_level < 1, *_STANDING)
        .values(payload=None, result=None, traceparent=None, erased_level=1)
    )
    _attempt_errors(conn, ids)
    conn.execute(
        update(reconciliations).where(reconciliations.c.effect_id.in_(ids)).values(evidence=None)
    )
    _passed_on(conn, ids)


def effect_identities(db: AppConnection, ids: Sequence[UUID]) -> set[UUID]:
    """Erase the keys of these finished effects, and return the ids of those whose order key is in use.

    An id that the API returned, such as a refund id, is replaced with its hash.
    """
    conn = db.conn
    query = select(*compacted.COLUMNS, effects.c.api_ref)
    found: Sequence[Any] = conn.execute(query.where(effects.c.effect_id.in_(ids), *_STANDING)).all()
    rows = compacted.release_order(db, found)
    markers.write(db, [one for row in rows for one in compacted.version_markers_of(row)])
    unordered = dict.fromkeys(("order_domain", "order_key", "version", "order_policy"))
    for row in rows:
        reference = row.api_ref and reference_digest(row.api_ref)
        conn.execute(
            update(effects)
            .where(effects.c.effect_id == row.effect_id)
            .values(effect_key=None, api_ref=reference, erased_level=2, **unordered)
        )
    # The id of a job, as a cause, contains its key.
    is_by_job = effect_causes.c.effect_id.in_(ids), effect_causes.c.cause_kind == "job"
    conn.execute(delete(effect_causes).where(*is_by_job))
    return {row.effect_id for row in found} - {row.effect_id for row in rows}


def task_identities(db: AppConnection, ids: Sequence[UUID]) -> None:
    """Erase the keys of these tasks if they are finished. A job's key stays used, by a marker."""
    is_chosen = finished_tasks.c.task_id.in_(ids)
    db.conn.execute(update(finished_tasks).where(is_chosen).values(order_key=None, proof=None))
    jobs = select(*MARKER_COLUMNS).where(is_chosen, finished_tasks.c.kind == "job")
    for row in db.conn.execute(jobs).all():
        if (marker := marker_of(db, row)) is not None:
            markers.write(db, [marker])
            db.conn.execute(
                update(finished_tasks)
                .where(finished_tasks.c.task_id == row.task_id)
                .values(key=f"erased-{row.task_id.hex}", arguments_digest=None, cause_digest=None)
            )


def message_bodies(conn: Connection, ids: Sequence[UUID]) -> None:
    """Erase the bodies, errors and tracebacks of these finished jobs and outbox messages.

    The digests of their arguments remain.
    """
    if ids:
        conn.execute(
            update(finished_tasks)
            .where(finished_tasks.c.task_id.in_(ids))
            .values(body=None, last_error=None)
        )
        _attempt_errors(conn, ids)


def _attempt_errors(conn: Connection, ids: Sequence[UUID] | Select[Any]) -> None:
    erased = update(attempts).values(error=None, traceback=None)
    conn.execute(erased.where(attempts.c.task_id.in_(ids)))


def reference_digest(reference: str) -> str:
    """Return ``sha256:HEX`` for an id that a provider returned, such as a refund id.

    The hash replaces an erased id, so that late responses can still be compared with it. A value
    that is already a hash is returned unchanged.
    """
    if reference.startswith(DIGEST_PREFIX):
        return reference
    return DIGEST_PREFIX + hashlib.sha256(reference.encode()).hexdigest()


def notes(conn: Connection, ids: Sequence[UUID]) -> None:
    """Erase the free text of the closed incidents about these events, API calls or messages.

    An incident is a problem reported to operators. Its description and resolution note are erased.
    """
    if not ids:
        return
    conn.execute(
        update(incidents)
        .where(incidents.c.subject_id.in_([str(id) for id in ids]), incidents.c.state == "closed")
        .values(description="", resolution_note="")
    )


def _passed_on(conn: Connection, cause_ids: Sequence[UUID]) -> None:
    """Erase the bodies of finished outbox messages caused by the given events or effects."""
    conn.execute(
        update(finished_tasks)
        .where(finished_tasks.c.cause_id.in_(cause_ids))
        .values(body=None, last_error=None)
    )
    _attempt_errors(
        conn, select(finished_tasks.c.task_id).where(finished_tasks.c.cause_id.in_(cause_ids))
    )
