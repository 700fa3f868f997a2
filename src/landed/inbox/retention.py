"""Computes retention periods, and erases the payloads and identities that have passed them.

Duplicate detection never depends on what is erased here: digests and fingerprints stay where they
are (rule H39).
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
from landed.inbox.classification import SourceConfig
from landed.worker.incidents import IS_OPEN
from landed.worker.registry import Registry

# --- Readable data, removed in place: payloads (level 1), then identities (level 2). Digests stay.

DIGEST_PREFIX: Final = "sha256:"
_STANDING: Final = (
    effects.c.state.in_([state.value for state in TERMINAL]),
    effects.c.is_contradicted.is_(False),
    effects.c.held_by.is_(None),
)
"""The conditions of the reading, once more in the update: it never overwrites a later change."""


def receipt_payloads(db: AppConnection, ids: Sequence[UUID]) -> None:
    """Level 1 of receipts: bodies, headers, recovery payloads, evidence, and what was passed on."""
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
    """Level 2 of receipts: the readable identity. The keyed digest goes on recognising repeats."""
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
    """Level 1 of effects: what was sent and what came back; their digests stay."""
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
    """Level 2 of effects: key, correlation and the recipient's reference, which leaves its digest."""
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
    """Erase the bodies of finished jobs and messages. The headers hold the digest, so they stay."""
    if ids:
        conn.execute(
            update(outbox).where(outbox.c.outbox_id.in_(ids)).values(body=None, last_error=None)
        )


def reference_digest(reference: str) -> str:
    """What stays of a recipient's reference, so that a late answer can still be compared."""
    if reference.startswith(DIGEST_PREFIX):
        return reference
    return DIGEST_PREFIX + hashlib.sha256(reference.encode()).hexdigest()


def notes(conn: Connection, ids: Sequence[UUID]) -> None:
    """What people and checks wrote about these subjects, where a review is closed."""
    if not ids:
        return
    conn.execute(
        update(incidents)
        .where(incidents.c.subject_id.in_([str(id) for id in ids]), incidents.c.state == "closed")
        .values(description="", resolution_note="")
    )


def _passed_on(conn: Connection, cause_ids: Sequence[UUID]) -> None:
    """Bodies of outbox rows that went out; one that is still open keeps what it will send."""
    conn.execute(
        update(outbox)
        .where(
            outbox.c.cause_id.in_(cause_ids),
            or_(outbox.c.state == "done", outbox.c.state == "cancelled"),
        )
        .values(body=None, headers="{}", last_error=None)
    )


# --- What may be forgotten: settled things only (rule H37), in place, with a report.

DAY_US: Final = 24 * 3_600_000_000
BATCH: Final = 500

_TERMINAL = [state.value for state in TERMINAL]


@dataclass(frozen=True, slots=True, kw_only=True)
class RetentionPolicy:
    """Ages, microseconds since settlement, at which readable data go. None or absent: never.

    They are computed by ``declaring.retention``, not typed in.
    """

    payload_us: int | None = 14 * DAY_US
    """Payloads and results: as long as a person may still need to look or release."""
    receipts_us: Mapping[str, int | None] = field(default_factory=dict)
    """Identities of receipts, by namespace."""
    effects_us: Mapping[str, int | None] = field(default_factory=dict)
    """Identities of effects, by recipient."""

    def declaration(self) -> bytes:
        """The policy as canonical bytes, kept with every report."""
        return canonical_json(
            {
                "payload_us": self.payload_us,
                "receipts_us": dict(self.receipts_us),
                "effects_us": dict(self.effects_us),
            }
        )


class Erased(NamedTuple):
    """How many rows one batch erased, by kind and level: 1 payloads, 2 identities."""

    receipts_1: int
    receipts_2: int
    effects_1: int
    effects_2: int
    messages: int = 0
    """Bodies of jobs, outbox messages and alerts."""

    @property
    def total(self) -> int:
        return sum(self)


def settle_receipts(db: AppConnection, *, limit: int = BATCH) -> int:
    """Note which receipts have nothing open left; their age starts here.

    Settled: every handling is done or given up, and every effect that it caused is terminal.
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
    """Erase one batch of whatever is old enough, with its report; call again until nothing is left.

    Transaction: rows erased and the report, or nothing. Guards are those of every
    other update: what became open meanwhile is left alone.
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
    """Erase what is readable of a subject at once; its repeats stay duplicates.

    Returns the receipts and the effects that were erased.

    Raises:
        ActionRejectedError: something of it is still open; the message says what.
    """
    found = db.conn.execute(
        select(receipts.c.receipt_id, receipts.c.settled_at, receipts.c.disposition).where(
            receipts.c.namespace == namespace, receipts.c.subject == subject
        )
    ).all()
    waiting = [row.receipt_id for row in found if row.settled_at is None]
    if waiting:
        raise ActionRejectedError(
            f"{len(waiting)} events of it are not settled, the first is {waiting[0]}: finish or "
            "reject them, then erase"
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
    """Events of a producer older than this are refused, microseconds since 1970; None: no floor."""
    value = migrations.read(conn, f"replay_floor/{namespace}")
    return None if value is None else int(value)


def raise_floor(conn: Connection, source_config: SourceConfig, floor_us: int) -> None:
    """Raise a producer's replay floor, which alone allows digests to go.

    Raises:
        ActionRejectedError: its events carry no signed time, or the floor would sink.
    """
    if not source_config.has_signed_event_time:
        raise ActionRejectedError(
            f"{source_config.namespace} signs no event time: old events could not be told from new ones, "
            "so their digests stay"
        )
    known = replay_floor(conn, source_config.namespace)
    if known is not None and floor_us < known:
        raise ActionRejectedError(
            f"the replay floor of {source_config.namespace} is {known} and never sinks"
        )
    migrations.write(conn, f"replay_floor/{source_config.namespace}", str(floor_us))


def report(db: AppConnection, policy: bytes, counts: Erased, ids: Sequence[UUID]) -> None:
    """Write down what was erased under which policy (rule H41)."""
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
"""Ages by name; the one under None holds for every name."""
_Age = Callable[[int], ColumnElement[bool]]


def _old_enough(db: AppConnection, table: Table, level: int) -> _Age:
    """Payloads age by the wall clock. Identities age only while late duplicates could be received."""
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
    """For each age that is known, whether a row has that name and is so old."""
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
    """What is settled and looked at by nobody, the eldest of each age first."""
    settled = select(id).where(
        table.c.settled_at.is_not(None),
        table.c.erased_level == literal_column(str(level)),  # as its index has it
        _has_no_open_incident(conn, id),
        condition,
    )
    found: list[UUID] = []
    for is_old in ages:  # one by one: for all at once, what is still young would be walked through
        eldest = settled.where(is_old).order_by(table.c.settled_at).limit(limit - len(found))
        found += conn.execute(eldest).scalars()
    return found


def _has_open_outbox(cause: Column[UUID]) -> ColumnElement[bool]:
    """Something that it caused is still to be handed on.

    Not in the words of the index of what is open: PostgreSQL would walk through all that is open, for
    each row, instead of asking for what this one caused.
    """
    return exists().where(outbox.c.cause_id == cause, outbox.c.state.not_in(["done", "cancelled"]))


def _has_no_open_incident(conn: Connection, column: Column[UUID]) -> ColumnElement[bool]:
    """No review of it is open."""
    return ~exists().where(IS_OPEN, incidents.c.subject_id == uuid_text(conn, column))


def _effects_of(conn: Connection, receipt_ids: Sequence[UUID]) -> list[UUID]:
    """Terminal effects that these receipts, and nothing else, asked for."""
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


# --- How long what is declared must be remembered, and what follows.
#
# Limits that would erase records too early are refused; what is old enough is erased after its retention period, or at the limit.


@dataclass(frozen=True, slots=True, kw_only=True)
class RetentionPeriods:
    """Return all of the application's retention periods."""

    receipts: Mapping[str, RetentionPeriod] = field(default_factory=dict)
    """By namespace."""
    effects: Mapping[str, RetentionPeriod] = field(default_factory=dict)
    """By recipient."""


def periods_of(registry: Registry, installation: InstallationDelays) -> RetentionPeriods:
    """Compute the retention periods of what is declared.

    Any producer may cause an effect at any recipient: handlers say which only when they run.
    """
    sources = {name: spans_of(source_config) for name, source_config in registry.sources.items()}
    return RetentionPeriods(
        receipts={name: receipt_retention(spans, installation) for name, spans in sources.items()},
        effects={
            name: effect_retention(memory_of(contract), sources.values(), installation)
            for name, contract in registry.recipients.items()
        },
    )


def spans_of(source_config: SourceConfig) -> SourceDelays:
    """What a producer's declaration says of late deliveries."""
    return SourceDelays(
        retry_s=source_config.retry_s,
        transit_s=source_config.transit_s,
        replay_s=source_config.replay_s,
    )


def memory_of(contract: Contract) -> RecipientDelays:
    """What a contract says of the recipient's memory; without keys there is none to outlast."""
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
    """At which ages the housekeeper may erase: the declared limits, or the computed periods."""
    installation, limits = registry.installation, registry.limits
    periods = periods_of(registry, installation)
    return RetentionPolicy(
        payload_us=_us(limits.payloads_s, installation.operator_s),
        receipts_us={n: _us(limits.receipts_s, p.length_s) for n, p in periods.receipts.items()},
        effects_us={n: _us(limits.effects_s, p.length_s) for n, p in periods.effects.items()},
    )


def check_retention(registry: Registry) -> None:
    """Refuse to work under settings that forget what may still arrive (rule H36).

    Raises:
        ConfigurationError: one sentence with every limit that is too low, and the numbers.
    """
    refused = list(unsafe(registry, registry.installation, registry.limits))
    if refused:
        raise ConfigurationError(
            f"Landed would erase records too early: {'; '.join(refused)}. Change the limits or the "
            "declarations; 'landed retention explain' shows every path"
        )


def unsafe(
    registry: Registry, installation: InstallationDelays, limits: RetentionLimits
) -> Iterator[str]:
    """Say which limits would forget something that may still arrive; each line names the numbers."""
    periods = periods_of(registry, installation)
    for kind, limit, found in (
        ("receipts of", limits.receipts_s, periods.receipts),
        ("effects at", limits.effects_s, periods.effects),
    ):
        if limit is None:
            continue
        for name, period in sorted(found.items()):
            yield from _below(f"{kind} {name}", limit, period)
    for name, source_config in sorted(registry.sources.items()):
        if None not in (limits.receipts_s, source_config.retry_s) and (
            source_config.retry_s > limits.receipts_s  # type: ignore[operator]  # neither is None here
        ):
            yield (
                f"{name} retries for {days(source_config.retry_s)}, longer than the "
                f"{days(limits.receipts_s)} that its receipts would live"
            )
    operator_s = 0.0 if installation.operator_s is None else installation.operator_s
    if limits.payloads_s is not None and limits.payloads_s < operator_s:
        yield (
            f"payloads would go after {days(limits.payloads_s)}, but a person may need them for "
            f"{days(operator_s)}"
        )
    for name, contract in sorted(registry.recipients.items()):
        retention_s = None if contract.key is None else contract.key.retention_s
        if retention_s is not None and contract.retry_window_s > retention_s:
            yield (
                f"{name} forgets a key after {days(retention_s)}, but attempts go on for "
                f"{days(contract.retry_window_s)}"
            )


def days(seconds: float | None) -> str:
    """A span for people."""
    if seconds is None:
        return "an unknown time"
    return f"{seconds / DAY_S:.2f} days"


def _us(limit_s: float | None, computed_s: float | None) -> int | None:
    seconds = computed_s if limit_s is None else limit_s
    return None if seconds is None else int(seconds * 1_000_000)


def _below(what: str, limit: float, period: RetentionPeriod) -> Iterator[str]:
    if period.length_s is None:
        unknown = ", ".join(period.unknown_inputs)
        yield f"{what} may not be forgotten after {days(limit)}: nobody knows {unknown}"
    elif limit < period.length_s:
        yield (
            f"{what} would be forgotten after {days(limit)}, but the path "
            f"{period.binding.name!r} needs {days(period.length_s)}"
        )
