"""Lists the open incidents and the tasks that are being retried."""

from __future__ import annotations

import json
import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Final, NamedTuple, Protocol
from uuid import UUID

from sqlalchemy import (
    ColumnElement,
    Connection,
    Row,
    RowMapping,
    Select,
    and_,
    case,
    exists,
    func,
    or_,
    select,
    text,
)

from landed.db import migrations
from landed.db.connection import AppConnection, uuid_text
from landed.db.tables import (
    audit_log,
    contracts,
    effects,
    incidents,
    outbox,
    queue,
    receipts,
    rejections,
    replays,
    stopped_queues,
)
from landed.effects.records import EFFECT, reconcile_queue
from landed.inbox.receipts import RECEIPT
from landed.inbox.runs import BACKFILL
from landed.ops.incident_text import DID, RESOLUTIONS, SubjectInfo, Subjects, format_texts, moment
from landed.ops.timeline import TimelineEntry, load_timelines, subjects_named
from landed.providers import get_display_name
from landed.worker.incidents import IS_OPEN
from landed.worker.tasks import OUTBOX

# --- What needs a person and has no review of its own: runs, stopped queues, forged deliveries, no worker.

IDLE_US: Final = 60_000_000
"""How long work may be due without a sign of a worker."""
_DAY_US: Final = 86_400_000_000
_OVERSIZED_SHOWN_US: Final = 7 * _DAY_US
_COUNTED_MAX: Final = 10_000
_FORGED: Final = ("unauthenticated", "timestamp_out_of_range")
_STALLED_US: Final = 600_000_000
_RUNS: Final = {"draft": "draft", "approved": "approved", "paused": "paused", "running": "stalled"}
"""The kind of sentences, by the state of a run that does not end by itself."""


class DerivedIncident(NamedTuple):
    """One entry as it stands now."""

    id: str
    since: int
    size: int
    info: SubjectInfo


class ExternalIncidents(Protocol):
    """What needs a person and is in no table here, such as devices' queues."""

    def entries(self) -> Sequence[DerivedIncident]:
        """What there is now."""

    def decide(self, id: str, do: str, why: str) -> None:
        """Do what a person says; raises ActionRejectedError where it has ended."""


def derived_incidents(conn: Connection, now_us: int) -> list[DerivedIncident]:
    """All of them, in no particular order. There are few."""
    return [
        *_runs(conn, now_us),
        *_queues(conn),
        *_forged(conn, now_us),
        *_oversized(conn, now_us),
        *_idle(conn, now_us),
    ]


def _runs(conn: Connection, now_us: int) -> Iterator[DerivedIncident]:
    for row in conn.execute(select(replays).where(replays.c.state.in_(list(_RUNS)))):
        # An approved run begins by itself, unless it reads a file that no worker may have.
        is_going = row.state == "running" or (row.state == "approved" and row.kind != BACKFILL)
        if is_going and row.changed_at > now_us - _STALLED_US:
            continue
        because = row.pause_reason or f"{row.kind} of {row.namespace}: {row.reason}"
        words = {"detail": because}
        if row.state in ("approved", "running"):
            words["command"] = f"landed replay start {row.replay_id} --app MODULE:APP"
        info = SubjectInfo(_RUNS[row.state], f"replay/{row.label}", words)
        yield DerivedIncident(f"replay.{row.replay_id}", row.changed_at, 1, info)


def _queues(conn: Connection) -> Iterator[DerivedIncident]:
    told_of = select(incidents.c.subject_id).where(IS_OPEN, incidents.c.subject_kind == "queue")
    for row in conn.execute(select(stopped_queues).where(stopped_queues.c.queue.not_in(told_of))):
        words = {"detail": f"{row.stopped_by} stopped it: {row.reason}"}
        yield DerivedIncident(
            row.queue, row.stopped_at, 1, SubjectInfo("stopped", row.queue, words)
        )


def _forged(conn: Connection, now_us: int) -> Iterator[DerivedIncident]:
    """Deliveries whose signature does not fit, where none has fitted since: elsewhere they are forged."""
    rows = conn.execute(
        select(
            rejections.c.namespace,
            func.sum(rejections.c.count).label("size"),
            func.min(rejections.c.first_at).label("first_at"),
            func.max(rejections.c.last_at).label("last_at"),
        )
        .where(rejections.c.hour > now_us - _DAY_US, rejections.c.reason.in_(_FORGED))
        .group_by(rejections.c.namespace)
    ).all()
    for row in rows:
        id = f"refused.{row.namespace}"
        seen = select(func.max(audit_log.c.at)).where(audit_log.c.subject == f"incident.{id}")
        newest = max(_newest(conn, row.namespace), conn.execute(seen).scalar() or 0)
        if newest < row.last_at:
            since = (moment(row.first_at) or "")[:16].replace("T", " ")
            words: dict[str, Any] = {
                "source": get_display_name(row.namespace),
                "many": "deliveries",
                "detail": since,
            }
            info = SubjectInfo("invalid_signature", "1 delivery", words)
            yield DerivedIncident(id, row.first_at, int(row.size), info)


def _oversized(conn: Connection, now_us: int) -> Iterator[DerivedIncident]:
    """Deliveries over a source's size limit. They are not stored, because their signature was never checked."""
    for namespace in conn.execute(
        select(rejections.c.namespace).where(rejections.c.reason == "too_large").distinct()
    ).scalars():
        id = f"oversized.{namespace}"
        seen = select(func.max(audit_log.c.at)).where(audit_log.c.subject == f"incident.{id}")
        since_us = max(conn.execute(seen).scalar() or 0, now_us - _OVERSIZED_SHOWN_US)
        count, first_us = conn.execute(
            select(func.sum(rejections.c.count), func.min(rejections.c.first_at)).where(
                rejections.c.namespace == namespace,
                rejections.c.reason == "too_large",
                rejections.c.last_at > since_us,
            )
        ).one()
        if count:
            words = {"source": get_display_name(namespace), "many": "deliveries"}
            yield DerivedIncident(
                id, first_us, int(count), SubjectInfo("oversized", "1 delivery", words)
            )


def _newest(conn: Connection, namespace: str) -> int:
    """When the newest event of a sender came: type by type, for which there is an index."""
    newest, type = 0, ""
    while True:
        following = select(func.min(receipts.c.type)).where(
            receipts.c.namespace == namespace, receipts.c.type > type
        )
        found: str | None = conn.execute(following).scalar()
        if found is None:
            return newest
        type = found
        came = select(func.max(receipts.c.received_at)).where(
            receipts.c.namespace == namespace, receipts.c.type == type
        )
        newest = max(newest, conn.execute(came).scalar() or 0)


def _idle(conn: Connection, now_us: int) -> Iterator[DerivedIncident]:
    """Work is due, and no worker has given a sign for a while."""
    sign_us = int(migrations.read(conn, migrations.NEWEST) or 0)
    if sign_us > now_us - IDLE_US:
        return
    due = select(queue.c.ready_at).where(queue.c.ready_at < now_us - IDLE_US)
    waiting = due.limit(_COUNTED_MAX).subquery()
    count, since = conn.execute(select(func.count(), func.min(waiting.c.ready_at))).one()
    if count:
        info = SubjectInfo("no_worker", "1 piece of work", {"many": "pieces of work"})
        yield DerivedIncident("no-worker", since, count, info)


# --- What failed and is tried again by itself: shown from the first failure on, and not counted.

SHOWN: Final = 50
_FAILING: Final = text("state = 'queued' AND last_error IS NOT NULL")
_AGAIN: Final = text("state = 'retry'")
"""In the words of the indexes, or SQLite does not use them."""


def retrying(conn: Connection) -> list[dict[str, Any]]:
    """The oldest of it: ``subject``, ``summary``, ``error`` and ``next_at``, when it is tried next."""
    found = dict.fromkeys(_ids(conn, _failing(conn)), OUTBOX)
    found |= dict.fromkeys(_ids(conn, _doubts(conn)), EFFECT)
    ids = list(found)[:SHOWN]
    if not ids:
        return []
    kinds = {OUTBOX: "handler_poison", EFFECT: "unknown_outcome"}
    rows = [
        {
            "subject_kind": found[id],
            "subject_id": str(id),
            "kind": kinds[found[id]],
            "description": "",
        }
        for id in ids
    ]
    subjects = Subjects(conn, rows)
    due = select(queue.c.subject_id, queue.c.ready_at).where(
        queue.c.kind.in_([OUTBOX, EFFECT]), queue.c.subject_id.in_(ids)
    )
    next_us = {row.subject_id: row.ready_at for row in conn.execute(due)}
    info = []
    for id, row in zip(ids, rows, strict=True):
        subject = subjects.tell(row)
        what = "fails in {function}" if found[id] == OUTBOX else "waits for {act}"
        error = None if subject.error is None else subject.error["text"]
        info.append(
            {
                "subject": subject.about,
                "summary": what.format(**subject.words),
                "error": error or "no answer",
                "next_at": moment(next_us.get(id)),
            }
        )
    return info


def _ids(conn: Connection, queries: Iterator[Select[Any]]) -> list[UUID]:
    return [id for query in queries for id in conn.execute(query.limit(SHOWN)).scalars()]


def _failing(conn: Connection) -> Iterator[Select[Any]]:
    needs_nobody = _without_person(conn, outbox.c.outbox_id)
    yield (select(outbox.c.outbox_id).where(_FAILING, needs_nobody).order_by(outbox.c.created_at))


def _doubts(conn: Connection) -> Iterator[Select[Any]]:
    needs_nobody = _without_person(conn, effects.c.effect_id)
    yield select(effects.c.effect_id).where(_AGAIN, needs_nobody).order_by(effects.c.created_at)
    for recipient in conn.execute(select(contracts.c.recipient).distinct()).scalars():
        yield (
            select(queue.c.subject_id)
            .where(
                queue.c.queue == reconcile_queue(recipient),
                queue.c.ready_at.is_not(None),
                _without_person(conn, queue.c.subject_id),
            )
            .order_by(queue.c.ready_at)
        )


def _without_person(conn: Connection, id: ColumnElement[UUID]) -> ColumnElement[bool]:
    return ~exists().where(IS_OPEN, incidents.c.subject_id == uuid_text(conn, id))


# --- Everything that needs a person, read from the records: oldest first, one entry a cause.

Json = dict[str, Any]
_FAILED_AGAIN: Final = {"text": "It failed again.", "tone": "bad"}
ITEMS_SHOWN: Final = 10
_FIRST_SHOWN: Final = 3
_LOOKED_AT: Final = 200
VERB: Final = "incident."
"""Before the word of a decision, in what is kept of people's acts."""


class Position(NamedTuple):
    """After which entry a page begins."""

    since: int
    id: str

    @classmethod
    def parse(cls, text: str) -> Position | None:
        """Read what ``next`` gave; None where it is something else."""
        since, _, id = text.partition("-")
        return cls(int(since), id) if since.isdecimal() and id else None


class Decision(NamedTuple):
    """What a person did about an entry, as it was written down."""

    at: int
    by: str
    do: str
    why: str
    about: str
    of: int
    """How many subjects it was about."""

    @classmethod
    def read(cls, row: RowMapping) -> Decision:
        """Read an action."""
        before = json.loads(row["before"])
        do = row["action"].removeprefix(VERB)
        return cls(row["at"], row["actor"], do, row["reason"], before["subject"], before["of"])

    def drawn(self) -> Json:
        """For the page."""
        told_ = {"at": moment(self.at), "by": self.by, "subject": self.about}
        why = "" if self.why == DID[self.do] else self.why  # no reason was asked for
        return {**told_, "resolution": DID[self.do], "reason": why}


def resolve_command(name: str, way: Json) -> str:
    """Return the command line that applies one of an incident's resolutions."""
    reason = ' --reason "…"' if way.get("prompt") else ""
    approver = " --approver NAME" if way.get("needs_approver") else ""
    return f"landed incidents resolve {name} {RESOLUTIONS[way['action']]}{reason}{approver}"


def format_incident(id: str, since: int, count: int, subject: SubjectInfo, *, now_us: int) -> Json:
    """One entry as pages and programs get it, without its story."""
    sentences = format_texts(subject.kind, count, subject.words)
    first = next(iter(sentences["actions"]), None)
    is_named = count == 1 and " " not in subject.about and not subject.words.get("is_unnamed")
    name = shlex.quote(subject.about) if is_named else id
    options = f" {subject.words['options']}" if "options" in subject.words else ""
    command = resolve_command(name, first) if first else "landed worker MODULE:APP"
    many = subject.words.get("many", "events")
    return {
        "id": id,
        "name": name,
        "version": now_us,
        "subject": subject.about if count == 1 else f"{count:,} {many}",
        "since": moment(since),
        "count": count,
        "error": subject.error,
        "details": [list(fact) for fact in subject.facts if count == 1],
        "command": subject.words.get("command", command) + options,
        "timeline": None,
        "note": None,
        **sentences,
    }


def metrics(total: int) -> str:
    """The one number for a monitor, in Prometheus' text form."""
    return (
        "# HELP landed_open_incidents Open incidents: landed incidents list.\n"
        f"# TYPE landed_open_incidents gauge\nlanded_open_incidents {total}\n"
    )


class IncidentList:
    """What needs a person, within a transaction that reads; ``external``: and what is in no table."""

    def __init__(self, db: AppConnection, external: ExternalIncidents | None = None) -> None:
        self.db = db
        self._elsewhere = external
        self.now_us = db.now_us()

    @cached_property
    def _others(self) -> Sequence[DerivedIncident]:
        found = derived_incidents(self.db.conn, self.now_us)
        return found if self._elsewhere is None else [*found, *self._elsewhere.entries()]

    def document(self, program: str, who: str, after: str = "") -> Json:
        """Everything that the page shows, and that ``landed incidents list --json`` prints."""
        entries, following = self.page(after)
        return {
            "app": program,
            "actor": who,
            "total": self.total(),
            "incidents": entries,
            "next": following,
            "retrying": retrying(self.db.conn),
            "ended": self.ended(),
            "quiet": self._quiet(),
        }

    def _quiet(self) -> Json:
        """What shows that all is well: how many events came today, and when the last one did."""
        # Ids of version 7 rise with time: of the newest ones the primary key knows where they begin.
        since = UUID(int=(self.now_us - _DAY_US) // 1000 << 80)
        today = select(receipts.c.receipt_id).where(receipts.c.receipt_id > since)
        counted = select(func.count()).select_from(today.limit(_COUNTED_MAX).subquery())
        count = self.db.conn.execute(counted).scalar_one()
        more = "more than " if count == _COUNTED_MAX else ""
        newest = select(receipts.c.received_at).order_by(receipts.c.receipt_id.desc()).limit(1)
        return {
            "today": f"{more}{count:,} event{'' if count == 1 else 's'}",
            "last_at": moment(self.db.conn.execute(newest).scalar()),
        }

    def total(self) -> int:
        """How many entries there are."""
        causes = select(incidents.c.cause).where(IS_OPEN).group_by(incidents.c.cause).subquery()
        counted = self.db.conn.execute(select(func.count()).select_from(causes)).scalar_one()
        return counted + len(self._others)

    def page(self, after: str = "", *, limit: int = SHOWN) -> tuple[list[Json], str | None]:
        """Entries, oldest first, and what to ask for the next page with; None on the last one."""
        position = Position.parse(after)
        groups = self._groups(position, limit + 1)
        entries: list[tuple[int, str, Any]] = [(row.since, row.cause, row) for row in groups]
        entries += [
            (one.since, one.id, one)
            for one in self._others
            if position is None or (one.since, one.id) > position
        ]
        entries.sort(key=lambda entry: entry[:2])
        shown = [entry[2] for entry in entries[:limit]]
        drawn = self._drawn([one for one in shown if not isinstance(one, DerivedIncident)])
        found = [
            self._other(one) if isinstance(one, DerivedIncident) else drawn[one.cause]
            for one in shown
        ]
        is_more = len(entries) > limit
        return found, f"{entries[limit - 1][0]}-{entries[limit - 1][1]}" if is_more else None

    def one(self, id: str) -> Json | None:
        """One entry; None if nothing of it is left."""
        for row in self._counted(None, 1, incidents.c.cause == id):
            return self._drawn([row])[id]
        found = (one for one in self._others if one.id == id)
        return next(map(self._other, found), None)

    def named(self, text: str) -> list[Json]:
        """The entries that a text names: their id, or what is known of ``order/77`` and the like."""
        id = next((one.id for one in self._others if one.info.about == text), text)
        entry = self.one(id)
        if entry is not None:
            return [self._detailed(entry)]
        causes = self._causes(subjects_named(self.db.conn, text))
        found = (self.one(cause) for cause in dict.fromkeys(causes.values()))
        return [self._detailed(one) for one in found if one]

    def _causes(self, ids: Collection[UUID]) -> Mapping[UUID, str]:
        """The entries of subjects, or of what is to be done about them."""
        about = {id: id for id in ids}
        handlings = select(outbox.c.outbox_id, outbox.c.cause_id).where(outbox.c.cause_id.in_(ids))
        about |= {row.outbox_id: row.cause_id for row in self.db.conn.execute(handlings)}
        query = select(incidents.c.subject_id, incidents.c.cause).where(
            IS_OPEN, incidents.c.subject_id.in_([str(id) for id in about])
        )
        return {about[UUID(row.subject_id)]: row.cause for row in self.db.conn.execute(query)}

    def after_all(self, id: str) -> Json | None:
        """One entry, also if it has ended: then with ``ended``. None: no person ended it."""
        found = self.one(id)
        if found is None:
            for row in self._newest([id]):
                answered: Json = json.loads(row["after"])["entry"]
                ended = {"ended": Decision.read(row).drawn(), "progress": None}
                # Newer than what the button answered: an open page takes nothing older.
                return {**answered, "version": self.now_us, **ended}
        return found

    def find(self, text: str) -> list[Json]:
        """Everything known of what a text names, and what it needs."""
        found = load_timelines(self.db, subjects_named(self.db.conn, text))
        causes = self._causes(found)
        others = [
            one for one in self._others if text in (one.info.about, *dict(one.info.facts).values())
        ]
        return [
            {
                "subject": one.info.about,
                "event": None,
                "timeline": None,
                "incident": self._other(one),
            }
            for one in others
        ] + [
            {
                "subject": timeline.about,
                "event": str(id) if timeline.kind == RECEIPT else None,
                "timeline": format_timeline(timeline.lines, self.now_us),
                "incident": self.one(causes[id]) if id in causes else None,
            }
            for id, timeline in found.items()
        ]

    def items(self, id: str, after: str = "") -> Json:
        """What a group holds, ten at a time; of an entry that stands alone, its story instead."""
        position = Position.parse(after)
        query = select(incidents).where(IS_OPEN, incidents.c.cause == id)
        if position is not None:
            query = query.where(_later(incidents.c.opened_at, incidents.c.subject_id, position))
        order = (incidents.c.opened_at, incidents.c.subject_id)
        rows = self.db.conn.execute(query.order_by(*order).limit(ITEMS_SHOWN + 1)).mappings().all()
        if position is None and len({row["subject_id"] for row in rows}) == 1:
            only = [UUID(row["subject_id"]) for row in rows[:1] if _has_timeline(row)]
            told_ = load_timelines(self.db, only)
            drawn = [
                line
                for timeline in told_.values()
                for line in format_timeline(timeline.lines, self.now_us)
            ]
            return {"items": [], "next": None, "timeline": drawn}
        subjects = Subjects(self.db.conn, rows)
        last = rows[ITEMS_SHOWN - 1] if len(rows) > ITEMS_SHOWN else None
        return {
            "items": [
                {
                    "subject": subjects.tell(row).about,
                    "id": row["subject_id"],
                    "at": moment(row["opened_at"]),
                }
                for row in rows[:ITEMS_SHOWN]
            ],
            "next": None if last is None else f"{last['opened_at']}-{last['subject_id']}",
            "timeline": None,
        }

    def ended(self, *, limit: int = 5) -> list[Json]:
        """The newest decisions."""
        pressed = select(audit_log).where(audit_log.c.action.startswith(VERB))
        newest = self.db.conn.execute(
            pressed.order_by(audit_log.c.at.desc()).limit(limit)
        ).mappings()
        return [Decision.read(row).drawn() for row in newest]

    # --- One entry --------------------------------------------------------------------------------

    def _groups(self, after: Position | None, limit: int) -> Sequence[Row[Any]]:
        """The oldest causes. Where many wait, they are among the oldest reviews: nothing else is counted."""
        eldest = select(incidents.c.cause).where(IS_OPEN).order_by(incidents.c.opened_at)
        if after is not None:
            eldest = eldest.where(incidents.c.opened_at >= after.since)
        looked_at = self.db.conn.execute(eldest.limit(_LOOKED_AT)).scalars().all()
        found = self._counted(after, limit, incidents.c.cause.in_(set(looked_at)))
        if len(found) < limit and len(looked_at) == _LOOKED_AT:
            return self._counted(after, limit)
        return found

    def _counted(
        self, after: Position | None, limit: int, *conditions: ColumnElement[bool]
    ) -> Sequence[Row[Any]]:
        since = func.min(incidents.c.opened_at)
        query = (
            select(
                incidents.c.cause,
                since.label("since"),
                func.count().label("size"),
                func.sum(case((incidents.c.state == "retrying", 1), else_=0)).label("running"),
                func.count(incidents.c.decision_id).label("decided"),
            )
            .where(IS_OPEN, *conditions)
            .group_by(incidents.c.cause)
            .order_by(since, incidents.c.cause)
            .limit(limit)
        )
        if after is not None:
            query = query.having(_later(since, incidents.c.cause, after))
        return self.db.conn.execute(query).all()

    def _drawn(self, groups: Sequence[Row[Any]]) -> Mapping[str, Json]:
        """Groups as entries; what they need is read together."""
        if not groups:
            return {}
        eldest = {(row.cause, row.since) for row in groups}
        found = self.db.conn.execute(
            select(incidents).where(
                IS_OPEN,
                incidents.c.cause.in_([row.cause for row in groups]),
                incidents.c.opened_at.in_([row.since for row in groups]),
            )
        ).mappings()
        samples = {row["cause"]: row for row in found if (row["cause"], row["opened_at"]) in eldest}
        subjects = Subjects(self.db.conn, list(samples.values()))
        decisions = self.decisions(list(samples))
        sizes = {row.cause: _size(row, samples[row.cause]) for row in groups}
        first = self._first_subjects([cause for cause, size in sizes.items() if size > 1])
        entries = {}
        for row in groups:
            sample = samples[row.cause]
            subject, size = subjects.tell(sample), sizes[row.cause]
            drawn = format_incident(row.cause, row.since, size, subject, now_us=self.now_us)
            if names := first.get(row.cause):
                more = f" and {size - len(names):,} more" if size > len(names) else ""
                drawn["details"] = [["Affected", ", ".join(names) + more]]
            entries[row.cause] = drawn | _since_then(
                decisions.get(row.cause), running=int(row.running), decided=int(row.decided)
            )
        return entries

    def _first_subjects(self, causes: Sequence[str]) -> Mapping[str, list[str]]:
        """Return the names of the oldest subjects of each group."""
        rows = [
            row
            for cause in causes
            for row in self.db.conn.execute(_members(cause).limit(_FIRST_SHOWN)).mappings()
        ]
        subjects = Subjects(self.db.conn, rows)
        found: dict[str, list[str]] = {}
        for row in rows:
            found.setdefault(row["cause"], []).append(subjects.tell(row).about)
        return found

    def _all_subjects(self, cause: str) -> list[str]:
        """Return the names of all subjects of a group, oldest first."""
        names: list[str] = []
        for rows in self.db.conn.execute(_members(cause)).mappings().partitions(_LOOKED_AT):
            subjects = Subjects(self.db.conn, rows)
            names += [subjects.tell(row).about for row in rows]
        return names

    def _detailed(self, entry: Json) -> Json:
        """Add the timeline of a single subject, or the names of all subjects of a group."""
        if entry["count"] > 1 and (names := self._all_subjects(entry["id"])):
            return {**entry, "details": [["Affected", ", ".join(names)]]}
        return {**entry, "timeline": self.items(entry["id"])["timeline"]}

    def _other(self, one: DerivedIncident) -> Json:
        drawn = format_incident(one.id, one.since, one.size, one.info, now_us=self.now_us)
        # It ends with the decision: what is here after one has come back.
        is_back = one.info.kind == "device" and self.decisions([one.id])
        return {**drawn, "note": _FAILED_AGAIN} if is_back else drawn

    def decisions(self, ids: Sequence[str]) -> Mapping[str, Decision]:
        """The newest decision about each entry."""
        return {
            row["subject"].removeprefix(VERB): Decision.read(row)
            for row in reversed(self._newest(ids))
        }

    def _newest(self, ids: Sequence[str]) -> Sequence[RowMapping]:
        subjects = [f"{VERB}{id}" for id in ids]
        query = select(audit_log).where(audit_log.c.subject.in_(subjects))
        return self.db.conn.execute(query.order_by(audit_log.c.at.desc())).mappings().all()


def _since_then(last: Decision | None, *, running: int, decided: int) -> Json:
    """What came of the last decision so far: it is over when the work is, not when it was made."""
    if last is None:
        return {}
    failed = decided - running
    if last.do == "retry-first":
        text = "The first one is tried now." if running else "The first one went through."
        return {"note": _FAILED_AGAIN if failed else {"text": text, "tone": "good"}}
    if running:
        of = max(last.of, decided)
        return {"progress": {"done": of - decided, "of": of, "failed": failed}}
    return {"note": _FAILED_AGAIN} if failed else {}


def _members(cause: str) -> Select[Any]:
    order = (incidents.c.opened_at, incidents.c.incident_id)
    return select(incidents).where(IS_OPEN, incidents.c.cause == cause).order_by(*order)


def _later(
    since: ColumnElement[int], id: ColumnElement[str], than: Position
) -> ColumnElement[bool]:
    return or_(since > than.since, and_(since == than.since, id > than.id))


def _size(row: Row[Any], sample: RowMapping) -> int:
    """How many subjects an entry has; one that stands alone may have several reviews."""
    return 1 if sample["cause"] == sample["subject_id"] else int(row.size)


def _has_timeline(review: RowMapping) -> bool:
    return review["subject_kind"] in (EFFECT, OUTBOX, RECEIPT)


def format_timeline(lines: Iterable[TimelineEntry], now_us: int) -> list[Json]:
    """Return timeline entries as JSON, oldest first. Those without a time describe the present."""
    return [
        {
            "at": moment(line.at_us or now_us),
            "text": line.what[:1].upper() + line.what[1:],
            "detail": line.detail,
            "tone": line.tone,
        }
        for line in sorted(lines, key=lambda line: (line.at_us is None, line.at_us or 0))
    ]
