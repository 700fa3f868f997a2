"""What must hold from each step to the next: recorded rows stay, and doubt ends only by evidence."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from sqlalchemy import Connection, select

from landed.db.tables import attempts, effects, metadata, receipts, reconciliations
from landed.effects.models import TERMINAL, EffectState
from tests.simulation.shop.scenario import Observations

RETENTION_S: Final = 7_200
_TERMINAL: Final = frozenset(state.value for state in TERMINAL)

_Rows = Mapping[Any, Any]


_ARCHIVED: Final = (
    "receipts",
    "quarantine",
    "outbox",
    "effects",
    "attempts",
    "reconciliations",
    "incidents",
)


def archive_deleted_rows(conn: Connection) -> None:
    """Add triggers that copy the rows that retention deletes, so that the final checks see them."""
    for name in _ARCHIVED:
        columns = ", ".join(f"OLD.{c.name}" for c in metadata.tables[f"landed.landed_{name}"].c)
        conn.exec_driver_sql(f"CREATE TABLE deleted_{name} AS SELECT * FROM landed_{name}")
        conn.exec_driver_sql(
            f"CREATE TRIGGER archive_{name} AFTER DELETE ON landed_{name}"
            f" BEGIN INSERT INTO deleted_{name} VALUES ({columns}); END"
        )


def restore_deleted_rows(conn: Connection) -> None:
    """Put the archived rows back. Of several receipts of one event, the latest is restored."""
    for name in _ARCHIVED:
        conn.exec_driver_sql(
            f"INSERT OR IGNORE INTO landed_{name} SELECT * FROM deleted_{name} ORDER BY rowid DESC"
        )


class _Snapshot(NamedTuple):
    """The recorded rows at one moment."""

    receipts: _Rows
    effects: _Rows
    attempts: _Rows
    questions: _Rows


class RecordedRows:
    """Compares the ledger's rows with those of the last time."""

    def __init__(self, seen: Observations) -> None:
        self._seen = seen
        self._last = _Snapshot({}, {}, {}, {})

    def compare(self, conn: Connection, *, now_us: int) -> None:
        """Read the rows; what is wrong is added to the observations."""
        rows = _Snapshot(
            {row.receipt_id: row for row in conn.execute(_RECEIPTS)},
            {row.effect_id: row for row in conn.execute(_EFFECTS)},
            {(row.effect_id, row.attempt_no): row for row in conn.execute(_ATTEMPTS)},
            {row.reconciliation_id: row for row in conn.execute(_QUESTIONS)},
        )
        for check in (_stays, _doubt_ends_by_evidence, _forgets_late):
            name, find = check
            self._seen.wrong += [(name, told) for told in find(self._last, rows, now_us)]
        self._last = rows


_RECEIPTS: Final = select(
    receipts.c.receipt_id,
    receipts.c.identity_digest,
    receipts.c.fingerprint,
    receipts.c.received_at,
    receipts.c.disposition,
    receipts.c.settled_at,
    receipts.c.erased_level,
)
_EFFECTS: Final = select(
    effects.c.effect_id,
    effects.c.recipient,
    effects.c.effect_key,
    effects.c.fingerprint,
    effects.c.idempotency_key,
    effects.c.contract_digest,
    effects.c.version,
    effects.c.state,
    effects.c.attempt_no,
    effects.c.settled_at,
    effects.c.erased_level,
)
_ATTEMPTS: Final = select(
    attempts.c.effect_id,
    attempts.c.attempt_no,
    attempts.c.started_at,
    attempts.c.ended_at,
    attempts.c.outcome,
    attempts.c.late_outcome,
)
_QUESTIONS: Final = select(
    reconciliations.c.reconciliation_id,
    reconciliations.c.effect_id,
    reconciliations.c.method,
    reconciliations.c.result,
    reconciliations.c.finality,
    reconciliations.c.decision,
)
_Find = Callable[[_Snapshot, _Snapshot, int], Iterator[str]]


def _what_is_written_stays(before: _Snapshot, now: _Snapshot, _now_us: int) -> Iterator[str]:
    """No row is deleted without its effect, no recorded answer changes, and no effect leaves a terminal state."""
    always = {
        "receipts": ("identity_digest", "fingerprint", "received_at"),
        "effects": ("fingerprint", "idempotency_key", "contract_digest", "version"),
        "attempts": ("started_at",),
        "questions": ("effect_id", "method", "result", "finality", "decision"),
    }
    once = {
        "receipts": ("settled_at",),
        "effects": ("settled_at",),
        "attempts": ("ended_at", "outcome", "late_outcome"),
        "questions": (),
    }
    for table in _Snapshot._fields:
        old, new = getattr(before, table), getattr(now, table)
        for id, row in old.items():
            if id not in new:
                if table in ("attempts", "questions") and row.effect_id in now.effects:
                    yield f"a row of the {table} is gone"
                continue
            changed = [
                name for name in always[table] if getattr(row, name) != getattr(new[id], name)
            ]
            changed += [
                name
                for name in once[table]
                if getattr(row, name) is not None and getattr(row, name) != getattr(new[id], name)
            ]
            if changed:
                yield f"{', '.join(changed)} of a row of the {table} changed"
    for id, effect in before.effects.items():
        after = now.effects.get(id)
        if after is None:
            continue
        told = f"{effect.recipient} {effect.effect_key}"
        if effect.state in _TERMINAL and after.state != effect.state:
            yield f"{told} was {effect.state}, and is {after.state}"
        if after.attempt_no < effect.attempt_no:
            yield f"{told} had {effect.attempt_no} attempts, and has {after.attempt_no}"


def _doubt_ends_only_by_evidence(before: _Snapshot, now: _Snapshot, _now_us: int) -> Iterator[str]:
    """An effect that is no longer unknown has a new answer, or a new decision from a look-up."""
    for id, effect in before.effects.items():
        after = now.effects.get(id)
        if (
            effect.state != EffectState.UNKNOWN
            or after is None
            or after.state == EffectState.UNKNOWN
        ):
            continue
        answers = any(
            row.effect_id == id and row != before.attempts.get(key)
            for key, row in now.attempts.items()
        )
        verdicts = any(
            row.effect_id == id and key not in before.questions and row.decision != _NOTHING
            for key, row in now.questions.items()
        )
        if not answers and not verdicts:
            yield f"{effect.recipient} {effect.effect_key} was unknown, and is {after.state} for no reason"


def _nothing_is_erased_too_early(before: _Snapshot, now: _Snapshot, now_us: int) -> Iterator[str]:
    """An event or an effect is deleted only when it has been finished for the retention period."""
    for what, old, new in (
        ("a receipt", before.receipts, now.receipts),
        ("an effect", before.effects, now.effects),
    ):
        for row in (row for id, row in old.items() if id not in new):
            if row.settled_at is None or now_us - row.settled_at < RETENTION_S * 1_000_000:
                yield f"{what} was deleted before its retention period was over"


_NOTHING: Final = "no_change"
_stays: Final = ("what_is_written_stays", _what_is_written_stays)
_doubt_ends_by_evidence: Final = ("doubt_ends_only_by_evidence", _doubt_ends_only_by_evidence)
_forgets_late: Final = (
    "nothing_is_erased_too_early",
    _nothing_is_erased_too_early,
)
