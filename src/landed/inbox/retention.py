"""Retention periods, and erasure of the payloads and identities that have passed them.

Erasure has two levels: payloads (1) and readable identities (2). Digests and fingerprints are
retained, so duplicate detection does not depend on erased data (rule H39).
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple
from uuid import UUID

from sqlalchemy import (
    Column,
    ColumnElement,
    Connection,
    Table,
    and_,
    exists,
    insert,
    literal_column,
    or_,
    select,
    text,
    update,
)

from landed._internal.errors import ConfigurationError
from landed._internal.fingerprint import canonical_json, digest_parts, fingerprint_json
from landed._internal.retention_periods import (
    DAY_S,
    InstallationDelays,
    RecipientDelays,
    RetentionLimits,
    RetentionPeriod,
    SourceDelays,
    effect_retention,
    receipt_retention,
)
from landed._internal.task_errors import ActionRejectedError
from landed.db import migrations
from landed.db.connection import AppConnection, is_among, uuid_text
from landed.db.database import ingest_us
from landed.db.tables import (
    ERASABLE_MESSAGES,
    attempts,
    effect_causes,
    effects,
    erasure_reports,
    incidents,
    outbox,
    payloads,
    quarantine,
    receipt_conflicts,
    receipts,
    reconciliations,
)
from landed.effects.contracts import Contract
from landed.effects.models import TERMINAL
from landed.effects.registry import effects_of
from landed.inbox.classification import SourceConfig
from landed.inbox.registry import sources_of
from landed.worker.incidents import IS_OPEN
from landed.worker.registry import Registry

# --- Erasing rows in place

DIGEST_PREFIX: Final = "sha256:"
_STANDING: Final = (
    effects.c.state.in_([state.value for state in TERMINAL]),
    effects.c.is_contradicted.is_(False),
    effects.c.held_by.is_(None),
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
        update(payloads)
        .where(payloads.c.receipt_id.in_(ids))
        .values(body=None, headers=None, erased_at=db.now)
    )
    db.conn.execute(
        update(receipt_conflicts).where(receipt_conflicts.c.receipt_id.in_(ids)).values(body=None)
    )
    db.conn.execute(
        update(quarantine)
        .where(quarantine.c.receipt_id.in_(ids), quarantine.c.decision != "open")
        .values(payload=None, detail="")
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
            source=None,
            event_id=None,
            subject=None,
            sequence=None,
            transport_ref=None,
            erased_level=2,
        )
    )


def effect_payloads(conn: Connection, ids: Sequence[UUID]) -> None:
    """Erase the arguments, results and errors of these effects (calls to external APIs).

    The hashes of their arguments remain.
    """
    if not ids:
        return
    conn.execute(
        update(effects)
        .where(effects.c.effect_id.in_(ids), effects.c.erased_level < 1, *_STANDING)
        .values(payload=None, result=None, erased_level=1)
    )
    conn.execute(update(attempts).where(attempts.c.effect_id.in_(ids)).values(error=None))
    conn.execute(
        update(reconciliations).where(reconciliations.c.effect_id.in_(ids)).values(evidence=None)
    )
    _passed_on(conn, ids)


def effect_identities(conn: Connection, ids: Sequence[UUID]) -> None:
    """Erase the identifiers, such as order ids, stored with these finished calls to external APIs.

    An id that the API returned, such as a refund id, is replaced with its hash.
    """
    if not ids:
        return
    refs = conn.execute(
        select(effects.c.effect_id, effects.c.recipient_ref).where(
            effects.c.effect_id.in_(ids), effects.c.recipient_ref.is_not(None)
        )
    ).all()
    conn.execute(
        update(effects)
        .where(effects.c.effect_id.in_(ids), *_STANDING)
        .values(
            effect_key=None, correlation="{}", held_reason=None, recipient_ref=None, erased_level=2
        )
    )
    for effect_id, reference in refs:
        conn.execute(
            update(effects)
            .where(effects.c.effect_id == effect_id)
            .values(recipient_ref=reference_digest(reference))
        )


def message_bodies(conn: Connection, ids: Sequence[UUID]) -> None:
    """Erase the bodies and last errors of these finished jobs and outbox messages.

    Their headers remain, including the hash of the body.
    """
    if ids:
        conn.execute(
            update(outbox).where(outbox.c.outbox_id.in_(ids)).values(body=None, last_error=None)
        )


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
    """Erase the bodies of finished outbox messages caused by the given events or outgoing calls."""
    conn.execute(
        update(outbox)
        .where(
            outbox.c.cause_id.in_(cause_ids),
            or_(outbox.c.state == "done", outbox.c.state == "cancelled"),
        )
        .values(body=None, headers="{}", last_error=None)
    )


# --- Scheduled erasure
#
# Only completed work is erased (rule H37), and each batch is reported.

DAY_US: Final = 24 * 3_600_000_000
BATCH: Final = 500

_TERMINAL = [state.value for state in TERMINAL]


@dataclass(frozen=True, slots=True, kw_only=True)
class RetentionPolicy:
    """The ages at which data is erased, in microseconds. ``None`` or no entry means never.

    ``policy_of`` computes them from the application's configuration.
    """

    payload_us: int | None = 14 * DAY_US
    """The age for payloads and results. It covers the time in which an operator may need them."""
    receipts_us: Mapping[str, int | None] = field(default_factory=dict)
    """Identities of receipts, by namespace."""
    effects_us: Mapping[str, int | None] = field(default_factory=dict)
    """Identities of effects, by recipient."""

    def declaration(self) -> bytes:
        """Return the retention policy as canonical JSON, for the audit report of an erasure."""
        return canonical_json(
            {
                "payload_us": self.payload_us,
                "receipts_us": dict(self.receipts_us),
                "effects_us": dict(self.effects_us),
            }
        )


class Erased(NamedTuple):
    """The number of rows that one batch of a cleanup erased.

    ``receipts`` are received events, and ``effects`` are calls to external APIs. Fields ending in
    ``_1`` count erased payloads, and fields ending in ``_2`` count erased identifiers.
    """

    receipts_1: int
    receipts_2: int
    effects_1: int
    effects_2: int
    messages: int = 0
    """Bodies of jobs, outbox messages and alerts."""

    @property
    def total(self) -> int:
        """The total number of erased rows."""
        return sum(self)


def settle_receipts(db: AppConnection, *, limit: int = BATCH) -> int:
    """Record the completion time of events whose work has finished. Return their number.

    This starts their retention period. An event's work has finished when its handler tasks are done
    or cancelled, and the effects (outgoing calls) that they enqueued are in a final state.
    """
    due = (
        select(receipts.c.receipt_id)
        .where(
            receipts.c.settled_at.is_(None),
            receipts.c.disposition.in_(["accepted", "released"]),
            ~_has_open_outbox(receipts.c.receipt_id),
            ~exists(
                select(1)
                .select_from(
                    effect_causes.join(effects, effects.c.effect_id == effect_causes.c.effect_id)
                )
                .where(
                    effect_causes.c.cause_kind == "receipt",
                    effect_causes.c.cause_id == uuid_text(db.conn, receipts.c.receipt_id),
                    effects.c.state.not_in(_TERMINAL),
                )
            ),
        )
        .order_by(receipts.c.received_at)
        .limit(limit)
    )
    settled = db.conn.execute(
        update(receipts)
        .where(is_among(db.conn, receipts.c.receipt_id, due), receipts.c.settled_at.is_(None))
        .values(settled_at=db.now, settled_ingest_us=ingest_us())
    )
    return settled.rowcount


def erase_due(db: AppConnection, policy: RetentionPolicy, *, limit: int = BATCH) -> Erased:
    """Erase one batch of the events, API calls and messages that ``policy`` says have expired.

    Only their payloads and identifiers are erased. Returns the row counts; call again until they
    are zero. An audit report is stored in the same transaction.
    """
    first = _due_receipts(db, [(None, policy.payload_us)], level=0, limit=limit)
    second = _due_receipts(db, list(policy.receipts_us.items()), level=1, limit=limit)
    third = _due_effects(db, [(None, policy.payload_us)], level=0, limit=limit)
    fourth = _due_effects(db, list(policy.effects_us.items()), level=1, limit=limit)
    fifth = _due_messages(db, policy.payload_us, limit=limit)
    message_bodies(db.conn, fifth)
    receipt_payloads(db, first)
    receipt_identities(db.conn, second)
    effect_payloads(db.conn, third)
    effect_identities(db.conn, fourth)
    erased = Erased(len(first), len(second), len(third), len(fourth), len(fifth))
    if erased.total:
        report(db, policy.declaration(), erased, [*first, *second, *third, *fourth, *fifth])
    return erased


def erase(db: AppConnection, *, namespace: str, subject: str) -> tuple[list[UUID], list[UUID]]:
    """Erase the payloads and ids of a source's events about one subject, such as ``order/77``.

    The finished effects (outgoing calls) that only these events caused are erased too. Redeliveries
    still count as duplicates.

    Returns:
        The row ids of the erased events and of the erased effects.

    Raises:
        ActionRejectedError: One of the events is not completed.
    """
    found = db.conn.execute(
        select(receipts.c.receipt_id, receipts.c.settled_at, receipts.c.disposition).where(
            receipts.c.namespace == namespace, receipts.c.subject == subject
        )
    ).all()
    waiting = [row.receipt_id for row in found if row.settled_at is None]
    if waiting:
        raise ActionRejectedError(
            f"The subject {subject} cannot be erased, because {len(waiting)} of its events "
            f"are not completed, starting with {waiting[0]}. Complete or reject them, then "
            "erase again."
        )
    ids = [row.receipt_id for row in found]
    caused = _effects_of(db.conn, ids)
    receipt_payloads(db, ids)
    receipt_identities(db.conn, ids)
    effect_payloads(db.conn, caused)
    effect_identities(db.conn, caused)
    notes(db.conn, [*ids, *caused])
    done = Erased(len(ids), len(ids), len(caused), len(caused))
    report(db, canonical_json({"erasure": namespace}), done, [*ids, *caused])
    return ids, caused


def replay_floor(conn: Connection, namespace: str) -> int | None:
    """Return the cutoff time before which a source's events are rejected as too old.

    The time is in microseconds since 1970. Return ``None`` if the source has no cutoff.
    """
    value = migrations.read(conn, f"replay_floor/{namespace}")
    return None if value is None else int(value)


def raise_floor(conn: Connection, source_config: SourceConfig, floor_us: int) -> None:
    """Advance the cutoff time before which a source's events are rejected as too old.

    Duplicate-detection records may be deleted only for events before the cutoff.

    Raises:
        ActionRejectedError: The source signs no event time, or the new cutoff is earlier.
    """
    if not source_config.has_signed_event_time:
        raise ActionRejectedError(
            f"{source_config.namespace} cannot have a replay floor (a cutoff time for old "
            "events). The sender signs no event time, so the age of its events cannot be "
            "verified."
        )
    known = replay_floor(conn, source_config.namespace)
    if known is not None and floor_us < known:
        raise ActionRejectedError(
            f"The replay floor (oldest accepted event time) of {source_config.namespace} is "
            f"{known} microseconds since 1970 and cannot be lowered. Choose a later time."
        )
    migrations.write(conn, f"replay_floor/{source_config.namespace}", str(floor_us))


def report(db: AppConnection, policy: bytes, counts: Erased, ids: Sequence[UUID]) -> None:
    """Store an audit report of an erasure: the retention policy, row counts and a hash of the ids.

    See rule H41 in docs/development/rules.
    """
    db.conn.execute(
        insert(erasure_reports).values(
            report_id=db.new_id(),
            created_at=db.now,
            policy_digest=fingerprint_json(json.loads(policy)).digest,
            policy=policy.decode(),
            counts=json.dumps(counts._asdict()),
            ids_digest=digest_parts(*(str(id).encode() for id in sorted(ids))),
        )
    )


_Ages = Sequence[tuple[str, int | None]] | Sequence[tuple[None, int | None]]
"""Ages by name. The age for ``None`` applies to every name."""
_Age = Callable[[int], ColumnElement[bool]]


def _old_enough(db: AppConnection, table: Table, level: int) -> _Age:
    """Return a function that builds the SQL condition "completed at least ``age_us`` ago".

    Pass ``level=0`` to measure the age in wall-clock time, as for erasing payloads. Any other
    value counts only the time in which webhooks could be received. Use that for erasing event ids,
    because senders may still retry after an outage.
    """
    at = db.now

    def holds(age_us: int) -> ColumnElement[bool]:
        if level == 0:
            return table.c.settled_at <= at - age_us
        return and_(
            table.c.settled_at <= at - age_us,
            ingest_us() - table.c.settled_ingest_us >= age_us,
        )

    return holds


def _ages(ages: _Ages, column: Column[str], old_enough: _Age) -> list[ColumnElement[bool]]:
    """Return SQL conditions that select the rows that are old enough to be erased.

    ``ages`` has (name, age in microseconds) pairs, and each pair gives one condition: ``column``
    equals the name, and the row has reached the age. A name of ``None`` matches any row. Pairs with
    an age of ``None`` (never erase) are skipped.
    """
    return [
        old_enough(age) if name is None else and_(column == name, old_enough(age))
        for name, age in ages
        if age is not None
    ]


def _due_receipts(db: AppConnection, ages: _Ages, *, level: int, limit: int) -> list[UUID]:
    waits = exists().where(
        quarantine.c.receipt_id == receipts.c.receipt_id, quarantine.c.decision == "open"
    )
    due = _ages(ages, receipts.c.namespace, _old_enough(db, receipts, level))
    return _due(db.conn, receipts, receipts.c.receipt_id, due, ~waits, level=level, limit=limit)


def _due_effects(db: AppConnection, ages: _Ages, *, level: int, limit: int) -> list[UUID]:
    id = effects.c.effect_id
    is_over = and_(
        effects.c.state.in_(_TERMINAL),
        effects.c.held_by.is_(None),
        effects.c.is_contradicted.is_(False),
        ~_has_open_outbox(id),
    )
    due = _ages(ages, effects.c.recipient, _old_enough(db, effects, level))
    return _due(db.conn, effects, id, due, is_over, level=level, limit=limit)


def _due_messages(db: AppConnection, age_us: int | None, *, limit: int) -> list[UUID]:
    """Return finished jobs and messages whose bodies are old enough to be erased."""
    if age_us is None:
        return []
    id, finished = outbox.c.outbox_id, text(ERASABLE_MESSAGES)
    # A cancellation stores no time, so the age of a cancelled row starts here.
    cancelled = select(id).where(finished, outbox.c.done_at.is_(None)).limit(limit)
    db.conn.execute(update(outbox).where(is_among(db.conn, id, cancelled)).values(done_at=db.now))
    is_old = outbox.c.done_at <= db.now_us() - age_us
    due = select(id).where(finished, is_old, _has_no_open_incident(db.conn, id))
    return list(db.conn.execute(due.order_by(outbox.c.done_at).limit(limit)).scalars())


def _due(
    conn: Connection,
    table: Table,
    id: Column[UUID],
    ages: Sequence[ColumnElement[bool]],
    condition: ColumnElement[bool],
    *,
    level: int,
    limit: int,
) -> list[UUID]:
    """Return the ids of the completed rows in ``table`` that are due for erasure.

    A row is due if it matches ``condition`` and one of ``ages``, and has no open incident.
    """
    settled = select(id).where(
        table.c.settled_at.is_not(None),
        table.c.erased_level == literal_column(str(level)),  # a literal, to match the index
        _has_no_open_incident(conn, id),
        condition,
    )
    found: list[UUID] = []
    for is_old in ages:  # a combined query would scan the rows that are too young
        oldest = settled.where(is_old).order_by(table.c.settled_at).limit(limit - len(found))
        found += conn.execute(oldest).scalars()
    return found


def _has_open_outbox(cause: Column[UUID]) -> ColumnElement[bool]:
    """Return an SQL condition: the event or outgoing call has an unfinished row in the outbox.

    The condition uses ``NOT IN`` so that PostgreSQL looks rows up by ``cause_id``, instead of
    scanning the partial index of all unfinished rows.
    """
    return exists().where(outbox.c.cause_id == cause, outbox.c.state.not_in(["done", "cancelled"]))


def _has_no_open_incident(conn: Connection, column: Column[UUID]) -> ColumnElement[bool]:
    return ~exists().where(IS_OPEN, incidents.c.subject_id == uuid_text(conn, column))


def _effects_of(conn: Connection, receipt_ids: Sequence[UUID]) -> list[UUID]:
    """Return the ids of the finished effects (outgoing calls) that only these events caused."""
    if not receipt_ids:
        return []
    causes = [str(receipt_id) for receipt_id in receipt_ids]
    other = effect_causes.alias("other")
    return list(
        conn.execute(
            select(effects.c.effect_id)
            .join(effect_causes, effect_causes.c.effect_id == effects.c.effect_id)
            .where(
                effect_causes.c.cause_kind == "receipt",
                effect_causes.c.cause_id.in_(causes),
                effects.c.state.in_(_TERMINAL),
                ~exists().where(
                    other.c.effect_id == effects.c.effect_id, other.c.cause_id.not_in(causes)
                ),
            )
            .distinct()
        ).scalars()
    )


# --- Retention periods
#
# Data is erased after its computed period, or at a configured limit. A limit that is too short is
# rejected.


@dataclass(frozen=True, slots=True, kw_only=True)
class RetentionPeriods:
    """How long records must be kept to detect duplicates, by event source and by external API."""

    receipts: Mapping[str, RetentionPeriod] = field(default_factory=dict)
    """By namespace."""
    effects: Mapping[str, RetentionPeriod] = field(default_factory=dict)
    """By recipient."""


def periods_of(registry: Registry, installation: InstallationDelays) -> RetentionPeriods:
    """Compute how long to keep the records of each source's events and each external API's calls.

    Any source is assumed to cause calls to any API, because that is known only when handlers run.
    """
    sources = {
        name: spans_of(source_config) for name, source_config in sources_of(registry).items()
    }
    return RetentionPeriods(
        receipts={name: receipt_retention(spans, installation) for name, spans in sources.items()},
        effects={
            name: effect_retention(memory_of(contract), sources.values(), installation)
            for name, contract in effects_of(registry).recipients.items()
        },
    )


def spans_of(source_config: SourceConfig) -> SourceDelays:
    """Return how long after its first delivery a source's event can arrive again, in seconds.

    The result has three maximum delays: the sender's retries, time in transit, and manual replays.
    """
    return SourceDelays(
        retry_s=source_config.retry_s,
        transit_s=source_config.transit_s,
        replay_s=source_config.replay_s,
    )


def memory_of(contract: Contract) -> RecipientDelays:
    """Return the durations that determine how long to keep records of calls to an external API.

    The result has three durations in seconds: how long Landed retries a call, how long the API
    stores idempotency keys (zero if it has none), and how long the API keeps rejecting requests
    that were cancelled or replaced by a newer version.
    """
    controls = [
        control.retention_s
        for control in (contract.fence, contract.tombstone)
        if control is not None
    ]
    known = [span for span in controls if span is not None]
    return RecipientDelays(
        series_s=contract.retry_window_s,
        key_retention_s=0.0 if contract.key is None else contract.key.retention_s,
        control_retention_s=max(known, default=0.0) if len(known) == len(controls) else None,
    )


def policy_of(registry: Registry) -> RetentionPolicy:
    """Return the application's retention policy: the ages at which stored data is erased.

    Ages that the application does not configure get a default. For event and call records, the
    default depends on how long duplicates can still arrive.
    """
    installation, limits = registry.installation, registry.limits
    periods = periods_of(registry, installation)
    return RetentionPolicy(
        payload_us=_us(limits.payloads_s, installation.operator_s),
        receipts_us={n: _us(limits.receipts_s, p.length_s) for n, p in periods.receipts.items()},
        effects_us={n: _us(limits.effects_s, p.length_s) for n, p in periods.effects.items()},
    )


def check_retention(registry: Registry) -> None:
    """Check that no retention limit erases a record while a duplicate can still arrive.

    See rule H36 in docs/development/rules.

    Raises:
        ConfigurationError: A limit is too short. The message lists all such limits.
    """
    problems = list(unsafe(registry, registry.installation, registry.limits))
    if problems:
        raise ConfigurationError(
            f"Landed would erase records too early: {'; '.join(problems)}. Change these "
            "settings. `landed retention explain` shows how each period is computed."
        )


def unsafe(
    registry: Registry, installation: InstallationDelays, limits: RetentionLimits
) -> Iterator[str]:
    """Yield an error message for each retention limit that would erase records too early."""
    periods = periods_of(registry, installation)
    for kind, limit, found in (
        ("receipts of", limits.receipts_s, periods.receipts),
        ("effects at", limits.effects_s, periods.effects),
    ):
        if limit is None:
            continue
        for name, period in sorted(found.items()):
            yield from _below(f"{kind} {name}", limit, period)
    for name, source_config in sorted(sources_of(registry).items()):
        if None not in (limits.receipts_s, source_config.retry_s) and (
            source_config.retry_s > limits.receipts_s  # type: ignore[operator]  # neither is None here
        ):
            yield (
                f"{name} retries for {days(source_config.retry_s)}, but its receipts would be "
                f"retained for only {days(limits.receipts_s)}"
            )
    operator_s = 0.0 if installation.operator_s is None else installation.operator_s
    if limits.payloads_s is not None and limits.payloads_s < operator_s:
        yield (
            f"payloads would be erased after {days(limits.payloads_s)}, but an operator may "
            f"need them for {days(operator_s)}"
        )
    for name, contract in sorted(effects_of(registry).recipients.items()):
        retention_s = None if contract.key is None else contract.key.retention_s
        if retention_s is not None and contract.retry_window_s > retention_s:
            yield (
                f"{name} retains idempotency keys for {days(retention_s)}, but retries "
                f"continue for {days(contract.retry_window_s)}"
            )


def days(seconds: float | None) -> str:
    """Format seconds as days, such as ``1.50 days``, or ``None`` as ``an unknown time``."""
    if seconds is None:
        return "an unknown time"
    return f"{seconds / DAY_S:.2f} days"


def _us(limit_s: float | None, computed_s: float | None) -> int | None:
    seconds = computed_s if limit_s is None else limit_s
    return None if seconds is None else int(seconds * 1_000_000)


def _below(what: str, limit: float, period: RetentionPeriod) -> Iterator[str]:
    if period.length_s is None:
        unknown = ", ".join(period.unknown_inputs)
        yield (
            f"{what} cannot be erased after {days(limit)}, because these values are unknown: "
            f"{unknown}"
        )
    elif limit < period.length_s:
        yield (
            f"{what} would be erased after {days(limit)}, but the path "
            f"{period.binding.name!r} needs {days(period.length_s)}"
        )
