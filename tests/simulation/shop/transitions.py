"""The state changes of effects, as a trigger of the database sees them.

A change is named from the columns that it wrote, and not by asking Landed. This is the only part of the model
that knows a table.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from landed.effects.rules.transitions import TRANSITIONS
from tests.simulation.shop.databases import Database
from tests.simulation.shop.history import History

_TABLE: Final = "CREATE TABLE transitions (source text, target text, reason text, is_manual boolean, was_unseen boolean)"
# A restore adds an attempt without sending it. A final absence keeps the certainty of an earlier decision.
_RECORD: Final = """INSERT INTO {}transitions VALUES (OLD.state, NEW.state, NEW.reason,
  NEW.certainty = 'manual' AND NOT NEW.is_absence_final, NEW.attempt_no > OLD.attempt_no AND NEW.state <> 'sending')"""
_WHEN: Final = "WHEN (OLD.state <> NEW.state OR OLD.attempt_no <> NEW.attempt_no)"
_OUTCOMES: Final = {"confirmed": "SUCCESS", "retry": "NOT_EXECUTED", "unknown": "INCONCLUSIVE"}


def install(database: Database) -> None:
    """Make a migrated database record each change."""
    if database.url.startswith("sqlite"):
        trigger = f"ON landed_effects {_WHEN} BEGIN {_RECORD.format('')}; END"
    else:
        body = f"BEGIN {_RECORD.format('public.')}; RETURN NULL; END"
        database.query(f"CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS $${body}$$")
        trigger = f"ON landed.landed_effects FOR EACH ROW {_WHEN} EXECUTE FUNCTION record()"
    database.query(_TABLE)
    database.query(f"CREATE TRIGGER transitions AFTER UPDATE {trigger}")


def collect(database: Database, history: History) -> None:
    """Add the recorded changes to the history. Call it before a restore, and at the end."""
    for source, target, *evidence in database.query("SELECT DISTINCT * FROM transitions"):
        history.record("moved", row=f"{_name(source, target, *evidence)} {source} {target}")


def _name(source: str, target: str, reason: str | None, is_manual: bool, was_unseen: bool) -> str:
    if was_unseen:
        return "RESTORED"
    if source == "sending":
        return _OUTCOMES.get(target, target.upper())
    return {
        "sending": "BEGIN",
        "confirmed": "DECIDED_SUCCEEDED" if is_manual else "FOUND",
        "retry": "REQUEUE" if source == "parked" else ("ABSENT_FINAL", "DECIDED_ABSENT")[bool(is_manual)],
        "rejected": "FOUND_FAILED",
        "parked": "RETRIES_EXHAUSTED",
        "fenced": "TOMBSTONED" if reason == "tombstoned" else "ABSENT_FENCED",
        "cancelled": {"tombstoned": "TOMBSTONED_TO_CANCEL", "given_up": "GIVEN_UP"}.get(reason, "CANCEL"),
    }.get(target, "?")  # fmt: skip


def list_rows() -> set[str]:
    """Return the rows of Landed's table, such as ``BEGIN pending sending``."""
    return {
        f"{trigger.name} {source} {target}"
        for trigger, (sources, target) in TRANSITIONS.items()
        for source in sources
    }


def list_taken(history: History) -> set[str]:
    return {fact.row for fact in history.find("moved")}


def find_unlisted(history: History) -> Iterator[str]:
    return (f"an effect took {row}" for row in sorted(list_taken(history) - list_rows()))
