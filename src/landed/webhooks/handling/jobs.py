"""What was claimed to be handled, events, settlements and the program's own jobs: read in a few statements, and matched with its handlers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any, Final
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace

from landed.effects.database.session import AppConnection
from landed.effects.declaring.registry import Handler, Registry
from landed.effects.queue import outbox, schedule
from landed.effects.queue.unreadable import wait_for_key
from landed.effects.records import effect_view
from landed.effects.transactions.tx import Cause
from landed.shared.errors import ConfigurationError
from landed.shared.instrumentation import EventCallback
from landed.shared.payload_keys import PayloadUnreadableError, readable
from landed.shared.tracing import SpanUpdater, span
from landed.webhooks.handling.events import event_of, stored_rows
from landed.webhooks.records.unclaimed import report_unrunnable

LATER_US: Final = 60_000_000
"""How long work waits whose payload does not fit this release."""


class Job(Struct, frozen=True):
    """One handling: its claim, its outbox row, and how to call its handler."""

    claim: schedule.Claim
    row: outbox.OutboxRow
    handler: Handler
    cause: Cause
    event: Any
    """An event, or None for a settlement or a job."""
    argument: Any
    owner: str
    claimed_ms: float
    """On the monotonic clock."""

    @property
    def about(self) -> str:
        """What a person calls the event, effect or job that it is about."""
        if self.row.kind == "settled":
            return f"{self.argument.effect_type}/{self.argument.effect_key}"
        if self.row.kind == "job":
            return self.cause.id
        subject = f" ({self.event.subject})" if self.event.subject else ""
        return f"{self.event.id or self.event.receipt_id}{subject}"

    def traced(self) -> AbstractContextManager[SpanUpdater]:
        """The span of one call of its function."""
        is_event = self.row.kind == "handle"
        return span(
            "landed.handle",
            handler=self.handler.name,
            event=self.event.id if is_event else None,
            key=self.event.subject if is_event else self.about,
            receipt=self.row.cause_id if is_event else None,
            effect=self.row.cause_id if self.row.kind == "settled" else None,
        )


def load(
    db: AppConnection,
    registry: Registry,
    claims: Sequence[schedule.Claim],
    *,
    claimed_ms: float,
    note: EventCallback,
) -> list[Job]:
    """Read all that was claimed; what cannot be handled is put off, with its reason."""
    outbox.count_lost(db.conn, claims)
    rows = {row.outbox_id: row for row in outbox.rows(db.conn, [c.subject_id for c in claims])}
    rows = {outbox_id: row for outbox_id, row in rows.items() if row.state == "queued"}
    schedule.finish(db.conn, [claim for claim in claims if claim.subject_id not in rows])
    events = stored_rows(db.conn, _causes(rows.values(), "handle"))
    ended = {
        found.effect_id: found
        for found in effect_view.views(db.conn, _causes(rows.values(), "settled"))
    }
    settled = registry.settled_handlers()
    waiting = any(row.not_before for row in rows.values())
    now_us = db.now_us() if waiting else 0
    jobs = []
    for claim in claims:
        row = rows.get(claim.subject_id)
        if row is None:
            continue
        if row.not_before is not None and row.not_before > now_us:
            # A schedule that was made anew knows no delays.
            schedule.rearm(db, claim, delay_us=row.not_before - now_us)
            continue
        try:
            if row.kind == "job":
                job = _own(claim, row, registry)
            elif row.kind == "settled":
                job = _settlement(claim, row, settled, ended)
            else:
                job = _event(claim, row, registry, events)
        except PayloadUnreadableError as e:
            wait_for_key(db, claim, e.why)
        except ConfigurationError as e:
            # Nothing was tried: it waits for the declaration. While a release is rolled out another
            # worker may have it; a minute later a person is asked.
            if row.last_error == str(e):
                report_unrunnable(db, row.outbox_id, row.destination, str(e))
            outbox.note_failure(db.conn, row.outbox_id, str(e), attempts=0)
            schedule.rearm(db, claim, delay_us=LATER_US)
            note("handling.deferred", {"row": str(row.outbox_id)})
        else:
            jobs.append(replace(job, claimed_ms=claimed_ms))
    return jobs


def _settlement(
    claim: schedule.Claim,
    row: outbox.OutboxRow,
    settled: Mapping[str, Handler],
    ended: Mapping[UUID, effect_view.EffectView],
) -> Job:
    name = row.destination.removeprefix("handler:")
    assert row.cause_id is not None, "a settlement has a cause"
    handler = settled[name]
    cause = Cause(kind="settlement", id=str(row.cause_id), handler=name)
    argument = ended[row.cause_id]
    for stored in (argument.result, argument.payload):
        readable(stored)  # without the encryption key, the function waits instead of failing
    return Job(claim, row, handler, cause, None, argument, "installation", 0.0)


def _own(claim: schedule.Claim, row: outbox.OutboxRow, registry: Registry) -> Job:
    handler = registry.jobs[row.type]
    mismatch = handler.mismatch and handler.mismatch(readable(row.body) or b"{}")
    if mismatch:
        raise ConfigurationError(mismatch)
    cause = Cause(kind="job", id=f"{row.type}/{row.message_id}", handler=row.type)
    return Job(claim, row, handler, cause, None, readable(row.body), "installation", 0.0)


def _event(
    claim: schedule.Claim, row: outbox.OutboxRow, registry: Registry, events: Mapping[UUID, Any]
) -> Job:
    name = row.destination.removeprefix("handler:")
    assert row.cause_id is not None, "a handling has a cause"
    handler = registry.handler_named(name)
    assert handler is not None, "only the work of known handlers is claimed"
    stored = events[row.cause_id]
    event = event_of(stored, registry, handler)
    cause = Cause(kind="receipt", id=str(row.cause_id), handler=name, origin=row.origin)
    owner = registry.producers[stored.namespace].owner
    return Job(claim, row, handler, cause, event, event, owner, 0.0)


def _causes(rows: Iterable[outbox.OutboxRow], kind: str) -> list[UUID]:
    return [row.cause_id for row in rows if row.kind == kind and row.cause_id is not None]
