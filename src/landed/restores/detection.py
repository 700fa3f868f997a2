"""Detection of a restored database, and the recording of a restore.

A detected restore pauses effects until an operator confirms it. A failover is recorded without a
pause, and so is a crash that no worker has witnessed. An announced switchover is no restore at all.
``landed.effects.store.restores`` decides which effects a recorded restore concerns.
"""

from __future__ import annotations

import logging
import secrets
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple
from uuid import UUID

import msgspec
from sqlalchemy import ColumnElement, Connection, Row, bindparam, exists, or_, select, update

from landed.base.settings import environment_flag
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.db.connections.dialects import insert_into
from landed.db.key_values import read_installation_id
from landed.db.schema.tables import effects, finished_tasks, functions, markers, receipts, tasks
from landed.db.schema.tables import incidents as incident_rows
from landed.db.schema.tables import lineage as lineage_row
from landed.db.statements import FLAG, StatementParts
from landed.incidents import store as incidents
from landed.incidents.kinds import IncidentKind
from landed.queue.dispatch.dispatcher import ConditionalLoop
from landed.restores import lineage, switchovers
from landed.restores.crashes import has_unstopped_worker
from landed.restores.lineage import DatabaseIdentity, LineageState, Restore
from landed.restores.switchovers import Announcement, Promotion

SUBJECT: Final = "database"
MARK_EVERY_S: Final = 15.0
COPIED_US: Final = 60_000_000
"""A backup may hold rows up to this much newer than its last mark. See ``MARK_EVERY_S``."""
FAILOVER_US: Final = 600_000_000
"""A promoted standby whose last commit is older than this is treated as a restored backup."""
_POSITIONS_READ: Final = 1000
_FIX: Final = (
    "No effects are sent until you run `landed restore`. If no committed transaction was lost, as "
    "after an upgrade or a move, run `landed restore --nothing-lost`."
)
SWITCHOVER_ADVICE: Final = (
    "A standby was promoted, so the latest commits may be lost. Announce a planned switchover with "
    "`landed switchover`, so that it opens no incidents."
)
CRASH_ADVICE: Final = (
    "The database came back from a crash while no worker was running, which looks the same as a restored "
    "disk snapshot. If it was only a crash, no commit is lost, and an effect without an attempt was not sent."
)
LOSSLESS_ADVICE: Final = (
    "PostgreSQL has a synchronous standby. If only such a standby can be promoted, set "
    "LANDED_LOSSLESS_FAILOVER=1 in every process, so that a failover opens no incidents."
)
_LOG: Final = logging.getLogger("landed")


class CheckResult(NamedTuple):
    """The result of ``check_for_restore``."""

    state: LineageState
    """Pass it to ``lineage.cache_state`` once the transaction has committed."""
    is_new_restore: bool


class _Loss(NamedTuple):
    evidence: str
    promotion: Promotion | None = None
    """For a failover, what reached the new primary."""
    had_synchronous_standby: bool = False
    is_crash: bool = False


def lock_row(db: AppConnection) -> Row[Any]:
    """Lock and return the lineage row. It is created if it is missing."""
    locked = select(lineage_row).with_for_update()
    if (row := db.conn.execute(locked).first()) is not None:
        return row
    values = {"id": 1, "is_paused": False, "marked_at": db.now}
    db.conn.execute(insert_into(db.conn, lineage_row).values(values).on_conflict_do_nothing())
    return db.conn.execute(locked).one()


def check_for_restore(
    db: AppConnection,
    *,
    is_detecting: bool = True,
    is_marking: bool = False,
    needs_timeline: bool = False,
) -> CheckResult:
    """Compare the database with its last known state, and record a restore if it went back.

    Args:
        db: The connection, in a transaction.
        is_detecting: Whether to look for a restore. Otherwise the database is accepted as it is.
        is_marking: Whether to advance the counter, which shows that effects may follow.
        needs_timeline: Whether to try again to read a timeline that PostgreSQL has denied.
    """
    in_memory = lineage.get_cached_state(db.context)
    row = lock_row(db)
    now_us = db.now_us()
    stored = msgspec.json.decode(row.identity, type=DatabaseIdentity)
    identity = lineage.read_identity(db.conn, stored, needs_timeline=needs_timeline)
    sidecar = lineage.sidecar_of(db.conn)
    in_file = None if sidecar is None else lineage.read_sidecar(sidecar)
    # A state from before the last recorded restore is ignored, because that restore covers it.
    observed_states = [
        observed
        for observed in (in_memory, in_file)
        if observed
        and observed.installation == read_installation_id(db)
        and observed.at >= row.restored_at
    ]
    ahead_us = [observed.at for observed in observed_states if observed.marks > row.marks]
    announcement = switchovers.read_announcement(db.conn) if row.is_paused else None
    loss = None
    if is_detecting:
        loss = _find_loss(db.conn, row, stored, identity, now_us, is_behind=bool(ahead_us))
        is_same_server = loss is None
        promotion = None if loss is None or ahead_us else loss.promotion
        if promotion and _is_declared_lossless(promotion, announcement, identity, now_us):
            switchovers.add_promotion(db.conn, promotion, now_us)
            loss = None
        if (
            loss is None
            and in_memory in observed_states
            and in_memory.timeline != identity.timeline
        ):
            loss = _find_lossy_promotion(db.conn, in_memory, now_us)
        if loss is None and ahead_us:
            loss = _Loss("The database is older than it was at an earlier check")
        if loss is None and sidecar and in_file is None and row.marks and not row.is_paused:
            loss = _find_copy(db.conn, sidecar)
        # A worker that has outlived the server is a witness: it would have seen the counter go back.
        if loss is None and is_same_server and not (is_marking and in_memory in observed_states):
            loss = _find_crash(db.conn, row, stored, identity, now_us)
    if loss is not None and _has_work(db.conn, until_us=max(ahead_us, default=None)):
        seen_us = [
            observed.at
            for observed in observed_states
            if observed is in_memory or observed.marks > row.marks
        ]
        _record_restore(db, row, loss, now_us, max(seen_us, default=None))
    else:
        loss = None
    latest = row if loss is None else lock_row(db)
    values: dict[str, object] = {}
    is_paused = latest.is_paused
    if announcement is not None and not announcement.pauses(identity.timeline, now_us):
        switchovers.store_announcement(db.conn, None)
        is_paused = values["is_paused"] = lineage.has_pending(latest.restores)
    if identity != stored:
        values["identity"] = msgspec.json.encode(identity).decode()
    # The counter never decreases, so that restoring a backup of the lost history is detected too.
    marks = max([row.marks, *(observed.marks for observed in observed_states)])
    if is_marking:
        values |= {"marks": marks + 1, "marked_at": now_us}
    elif marks != row.marks:
        values["marks"] = marks
    if values:
        db.conn.execute(update(lineage_row).values(values))
    state = LineageState(
        installation=read_installation_id(db),
        at=now_us,
        marks=marks + 1 if is_marking else marks,
        server=identity.server and f"{identity.server}/{identity.objects}",
        restores=latest.restores,
        timeline=identity.timeline,
        is_paused=is_paused,
        sidecar=sidecar,
    )
    if loss is None and sidecar and in_file is None:
        # Writes the missing sidecar now. A crash right after the commit would otherwise leave none,
        # and the database would look like a copied file.
        lineage.cache_state(db.context, msgspec.structs.replace(state, marks=row.marks))
    return CheckResult(state, is_new_restore=loss is not None)


def check_at_startup(db: AppConnection, *, is_detecting: bool) -> None:
    """Look for a restore before this process enqueues anything."""
    environment_flag("LANDED_LOSSLESS_FAILOVER")  # an invalid value must fail now
    result = check_for_restore(db, is_detecting=is_detecting)
    if result.is_new_restore:
        return
    lineage.cache_state(db.context, msgspec.structs.replace(result.state, sidecar=None))
    if lineage.has_pending(result.state.restores):
        _LOG.error("The database was restored from a backup. %s", _FIX)


def advise_on_failover(conn: Connection) -> list[str]:
    """Return a remark if the server's failovers may be lossless, and this process does not know it."""
    is_stated = environment_flag("LANDED_LOSSLESS_FAILOVER")
    return [LOSSLESS_ADVICE] if not is_stated and lineage.has_synchronous_standby(conn) else []


def _find_loss(
    conn: Connection,
    row: Row[Any],
    stored: DatabaseIdentity,
    current: DatabaseIdentity,
    now_us: int,
    *,
    is_behind: bool,
) -> _Loss | None:
    def differs(name: str) -> bool:
        stored_value = getattr(stored, name)
        current_value = getattr(current, name)
        return None not in (stored_value, current_value) and stored_value != current_value

    if differs("cluster"):
        return _Loss("The database is in another PostgreSQL cluster")
    if differs("objects"):
        return _Loss("The tables were recreated, as by pg_restore")
    if differs("timeline") or (differs("server") and None in (stored.timeline, current.timeline)):
        streamed_us = lineage.read_last_streamed_us(conn, row.marked_at)
        if streamed_us is not None and now_us - min(streamed_us) <= FAILOVER_US:
            promotion = Promotion(
                old_timeline=stored.timeline,
                marks=row.marks,
                lost_from=min(streamed_us),
                copied_until=max(streamed_us),
            )
            had_standby = stored.has_synchronous_standby or current.has_synchronous_standby
            return _Loss("A standby was promoted", promotion, had_standby and not is_behind)
        if streamed_us is not None or differs("timeline"):
            return _Loss("PostgreSQL is on a new timeline, as after a point-in-time recovery")
    return None


def _is_declared_lossless(
    promotion: Promotion, announcement: Announcement | None, identity: DatabaseIdentity, now_us: int
) -> bool:
    # The last commit has the time of the old primary's clock.
    latest_us = max(now_us, promotion.copied_until)
    is_announced = announcement is not None and announcement.covers(identity.timeline, latest_us)
    return is_announced or environment_flag("LANDED_LOSSLESS_FAILOVER")


def _find_lossy_promotion(conn: Connection, observed: LineageState, now_us: int) -> _Loss | None:
    """Return a loss if a promotion that another process accepted lacks a commit seen here."""
    for promotion in switchovers.read_promotions(conn, now_us):
        if promotion.old_timeline == observed.timeline and promotion.marks < observed.marks:
            return _Loss("The promoted standby lacks a commit that this process saw", promotion)
    return None


def _find_crash(
    conn: Connection,
    row: Row[Any],
    stored: DatabaseIdentity,
    current: DatabaseIdentity,
    now_us: int,
) -> _Loss | None:
    """Return a loss if the database has come back from an unclean stop since its last mark."""
    if stored.server not in (None, current.server):
        recovered_us = lineage.read_recovered_us(conn)
        has_crashed = recovered_us > row.marked_at
    elif stored.file not in (None, current.file):
        recovered_us = now_us
        has_crashed = has_unstopped_worker(conn, since_us=row.marked_at - COPIED_US)
    else:
        return None
    if not has_crashed:
        return None
    recovered = Promotion(
        old_timeline=stored.timeline,
        marks=row.marks,
        lost_from=row.marked_at,
        copied_until=recovered_us,
    )
    evidence = "The database has crashed or was restored from a snapshot, and no worker saw which"
    return _Loss(evidence, recovered, is_crash=True)


def _find_copy(conn: Connection, sidecar: str) -> _Loss | None:
    evidence = f"The database file was copied or moved, because {sidecar} is missing"
    if conn.scalar(select(exists().select_from(tasks))):
        return _Loss(evidence)
    _LOG.warning("%s. If it is a restored backup, run `landed restore`.", evidence)
    return None


def _has_work(conn: Connection, *, until_us: int | None) -> bool:
    """Return whether the database had held an event, job or effect by ``until_us``, or by now.

    Rows that are newer than the last check of the old database are not from a backup. A test
    enqueues such rows after it has emptied the database.
    """
    times = (
        *(table.c.created_at for table in (effects, tasks, finished_tasks)),
        receipts.c.received_at,
    )
    rows = [
        exists().where(stored_at.is_not(None) if until_us is None else stored_at <= until_us)
        for stored_at in times
    ]
    return bool(conn.scalar(select(or_(exists().select_from(markers), *rows))))


def _record_restore(
    db: AppConnection, row: Row[Any], loss: _Loss, now_us: int, seen_us: int | None
) -> None:
    """Add a detected restore to the history. ``seen_us`` is when the old database was last seen."""
    promotion = loss.promotion
    is_failover = promotion is not None
    # Rows from after `seen_us` are not from the backup. A process that kept running may have
    # enqueued them in the restored database.
    copied_until = row.marked_at + COPIED_US if seen_us is None else max(seen_us, row.marked_at)
    restore = new_restore(
        lost_from=promotion.lost_from if promotion else row.marked_at,
        copied_until=promotion.copied_until if promotion else copied_until,
        now_us=now_us,
    )
    restore = msgspec.structs.replace(
        restore,
        is_pending=not is_failover,
        is_failover=is_failover,
        had_synchronous_standby=loss.had_synchronous_standby,
        is_crash=loss.is_crash,
    )
    store_restores(db, [*lineage.decode_restores(row.restores), restore])
    if is_failover:
        _LOG.warning(
            "%s, so the latest commits may be lost. Effects that may have run are treated as "
            "unknown. Run `landed incidents list`.",
            loss.evidence,
        )
        report_lost_events(db, restore)
        return
    _LOG.error("%s. %s", loss.evidence, _FIX)
    incident = incidents.NewIncident(
        kind=IncidentKind.DATABASE_RESTORED,
        subject_kind=SUBJECT,
        subject_id=SUBJECT,
        severity="critical",
        description=loss.evidence,
        cause=incidents.cause_digest(IncidentKind.DATABASE_RESTORED),
    )
    incidents.open_incident(db, incident)


def report_lost_events(db: AppConnection, restore: Restore) -> None:
    """Open an incident with the lost interval, if the application receives events from others.

    The senders have received an acknowledgement, so only an operator can make them send again.
    """
    topic = functions.c.topic
    # The cursor in the event log was restored too, so the log's handlers catch up by themselves.
    is_external = topic.startswith("event/"), ~topic.startswith("event/aggregates/")
    if not db.conn.scalar(select(exists().where(*is_external))):
        return
    since = datetime.fromtimestamp(restore.lost_from // 1_000_000, UTC).isoformat()
    until = datetime.fromtimestamp(restore.at // 1_000_000 + 1, UTC).isoformat()
    text = f"Events that arrived between {since} and {until} may be lost"
    if positions := _read_last_positions(db.conn, restore):
        text += f". The last stored positions are {', '.join(positions)}"
    subject = subject_of(restore)
    incident = incidents.NewIncident(
        kind=IncidentKind.LOST_EVENTS,
        subject_kind=SUBJECT,
        subject_id=subject,
        severity="warning",
        description=text,
        cause=incidents.cause_digest(IncidentKind.LOST_EVENTS, subject),
    )
    if not incidents.open_incident(db, incident):  # an operator has corrected the interval
        conditions = incidents.IS_OPEN, incident_rows.c.subject_id == subject
        db.conn.execute(update(incident_rows).where(*conditions).values(description=text))


def subject_of(restore: Restore) -> str:
    """Return the subject of the incident about a restore's lost events."""
    return f"{SUBJECT}/{restore.epoch[:8]}"


def _read_last_positions(conn: Connection, restore: Restore) -> list[str]:
    """Return the newest broker position before the loss, for each recently active partition."""
    # A UUIDv7 starts with its time in milliseconds.
    is_older = receipts.c.receipt_id < UUID(int=(restore.lost_from // 1000 + 1) << 80)
    query = select(*receipts.c["source", "transport_ref"]).where(is_older)
    positions: dict[tuple[str, str], str] = {}
    newest_first = query.order_by(receipts.c.receipt_id.desc()).limit(_POSITIONS_READ)
    for source, position in conn.execute(newest_first):
        if position and "@" in position:
            partition = position.rpartition("@")[0]
            positions.setdefault((source, partition), f"{source}: {position}")
    return sorted(positions.values())


class Recovery(NamedTuple):
    """The period after a restore in which its lost events may be delivered again."""

    lost_from: int
    ended_at: int | None
    """When an operator acknowledged the incident about them, or ``None`` until then."""


def read_recoveries(conn: Connection) -> list[Recovery]:
    """Return the recovery of each restore, unless retention has deleted its incident."""
    recoveries = []
    for restore in lineage.read_restores(conn):
        is_of_restore = incident_rows.c.subject_id == subject_of(restore)
        ends = conn.scalars(select(incident_rows.c.closed_at).where(is_of_restore)).all()
        recoveries += [Recovery(restore.lost_from, ended_at) for ended_at in ends]
        if restore.is_pending:
            recoveries.append(Recovery(restore.lost_from, None))
    return recoveries


def new_restore(*, lost_from: int, copied_until: int, now_us: int) -> Restore:
    """Return a restore that happened before ``now_us``, with a new random epoch."""
    return Restore(
        epoch=secrets.token_hex(16),
        lost_from=min(lost_from, now_us),
        copied_until=min(copied_until, now_us - 1),
        at=now_us,
    )


def store_restores(db: AppConnection, restores: Sequence[Restore]) -> None:
    """Replace the history of restores. A pending one or an announced switchover pauses effects."""
    is_announced = switchovers.read_announcement(db.conn) is not None
    db.conn.execute(
        update(lineage_row).values(
            restores=msgspec.json.encode(restores).decode(),
            is_paused=is_announced or any(restore.is_pending for restore in restores),
            restored_at=db.now,
            # The time in milliseconds exceeds every version that the lost transactions assigned.
            version_floor=restores[-1].at // 1000 if restores else 0,
        )
    )


class RestoreWatcher(ConditionalLoop):
    """The worker loop that notices a restore or a failover, and advances the database's counter.

    After such a change, the statement that starts an effect's attempt does nothing until this loop has run.
    """

    name = "restores"
    interval_s = MARK_EVERY_S
    ignores_wakeups = True

    def __init__(self, database: Database, *, is_detecting: bool) -> None:
        self._database = database
        self._is_detecting = is_detecting

    def condition(self, parts: StatementParts) -> ColumnElement[bool]:
        """Return an SQL condition that the database has changed since the last check.

        It is also true while a switchover is announced. The counter then keeps advancing, which
        reveals a standby that falls behind.
        """

        def parameter(name: str) -> Any:
            def value() -> Any:
                return lineage.seen_values(lineage.get_cached_state(self._database.context))[name]

            return bindparam(name, callable_=value, type_=lineage.SEEN_TYPES[name])

        parameters = {name: parameter(name) for name in lineage.SEEN_TYPES}
        context = self._database.context
        was_paused = bindparam(
            "was_paused", callable_=lambda: lineage.get_cached_state(context).is_paused, type_=FLAG
        )
        is_announced = bindparam(
            "is_announced",
            callable_=lambda: lineage.get_cached_state(context).awaits_switchover,
            type_=FLAG,
        )
        has_changed = lineage.has_changed(
            parameters, on_postgres=parts.is_postgres, was_paused=was_paused
        )
        return or_(has_changed, is_announced)

    async def run_once(self) -> int:
        """Check the database. Return 1 if its restores or its pause have changed, and otherwise 0."""
        context = self._database.context
        previous = lineage.get_cached_state(context)
        result = await self._database.transact(
            lambda db: check_for_restore(db, is_detecting=self._is_detecting, is_marking=True)
        )
        lineage.cache_state(context, result.state)
        current = result.state
        if current.awaits_switchover != previous.awaits_switchover:
            _LOG.warning(
                "The pause of effects for a switchover has %s.",
                "begun" if current.awaits_switchover else "ended",
            )
        return int((current.restores, current.is_paused) != (previous.restores, previous.is_paused))
