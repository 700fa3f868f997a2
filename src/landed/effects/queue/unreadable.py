"""Work whose payload cannot be read: it waits for the key, and a person is asked for it."""

from __future__ import annotations

from typing import Final

from landed.effects.database.session import AppConnection
from landed.effects.queue import outbox, reviews, schedule

NO_KEY: Final = "no_key"
"""The kind of its review."""
_LATER_US: Final = 60_000_000
"""How long until it is looked at again."""


def wait_for_key(db: AppConnection, claim: schedule.Claim, why: str) -> None:
    """Put claimed work off; it goes on by itself once the program has the key."""
    if claim.kind == outbox.OUTBOX:
        outbox.note_failure(db.conn, claim.subject_id, why, attempts=0)
    schedule.rearm(db, claim, delay_us=_LATER_US)
    reviews.open_review(
        db,
        reviews.Review(
            kind=NO_KEY,
            subject_kind=claim.kind,
            subject_id=str(claim.subject_id),
            severity="critical",
            note=why,
            cause=reviews.cause_of(NO_KEY, claim.kind, why),
        ),
    )
