"""What must hold at the end of a run, by what the recipients did and what the ledger recorded."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Final

from sqlalchemy import Connection, Engine, select

from landed._internal.fingerprint import keyed_digest
from landed.db.connection import AppContext
from landed.db.tables import (
    attempts,
    effects,
    incidents,
    outbox,
    quarantine,
    receipts,
    reconciliations,
)
from landed.effects.models import EffectState, Finality
from landed.ops.invariants import check
from landed.worker.failures import TRIES_MAX
from tests.simulation.shop.recorded_rows import restore_deleted_rows
from tests.simulation.shop.scenario import ASKED_FOR, INVOICE, Observations, bills

ShopCheck = Callable[[Observations, Connection], Iterator[str]]

DIGEST_KEY: Final = b"the shop's own digest key"
SOURCE: Final = "/invoices"


def find_violations(
    seen: Observations, engine: Engine, context: AppContext
) -> list[tuple[str, str]]:
    """Every breach: the check's name, and a sentence."""
    with engine.connect() as conn:
        doctor = check(context.on(conn))
        restore_deleted_rows(conn)
        found = [(one.__name__, told) for one in CHECKS for told in one(seen, conn)]
    return [
        *found,
        *(("the_stored_records_are_consistent", f"{one.rule}: {one.detail}") for one in doctor),
    ]


def an_acknowledged_event_is_handled_once(seen: Observations, conn: Connection) -> Iterator[str]:
    """At most once; exactly once, unless it is quarantined or waits for a person."""
    handled = Counter((row.producer, row.event) for row in conn.execute(select(bills)))
    set_aside = _named(seen, _set_aside(conn) | _parked(conn))
    for name, times in handled.items():
        if times > 1:
            yield f"event {'/'.join(name)} was handled {times} times"
    for name in sorted(seen.held - seen.strange):
        if not handled[name] and name not in set_aside:
            yield f"event {'/'.join(name)} was acknowledged, and never handled"


def an_event_that_ends_its_worker_is_set_aside(
    seen: Observations, _conn: Connection
) -> Iterator[str]:
    """After as many tries as any other event that fails."""
    for name, deaths in seen.deaths.items():
        if deaths > TRIES_MAX:
            yield f"event {name} ended its worker {deaths} times"


def what_is_acknowledged_is_kept(seen: Observations, conn: Connection) -> Iterator[str]:
    """An acknowledged event has a receipt for ever: its digest stays when the rest is erased."""
    kept = set(conn.execute(select(receipts.c.identity_digest)).scalars())
    for name in sorted(name for name in seen.held if _digest(name) not in kept):
        yield f"event {'/'.join(name)} was acknowledged, and there is no receipt of it"


def nothing_forged_is_taken(seen: Observations, _conn: Connection) -> Iterator[str]:
    """A wrong signature is refused before anything is kept."""
    if seen.forged_kept:
        yield f"{seen.forged_kept} forged deliveries were acknowledged"


def an_effect_acts_at_most_once(seen: Observations, _conn: Connection) -> Iterator[str]:
    """Also after crashes, lost and late requests, repeated events and long pauses.

    Requests that come later than a contract covers are dropped by ``FakeRecipients``; all others count.
    """
    acted = Counter((one.recipient, one.what) for one in seen.acted)
    for (recipient, what), times in acted.items():
        if times > 1:
            yield f"{recipient} acted {times} times for {what}"


def an_effect_keeps_its_key(seen: Observations, _conn: Connection) -> Iterator[str]:
    """Every attempt shows the recipient the same idempotency key."""
    for (recipient, what), keys in seen.keys.items():
        if len(keys) > 1:
            yield f"{recipient} was asked for {what} under {len(keys)} keys"


def what_is_recorded_happened(seen: Observations, conn: Connection) -> Iterator[str]:
    """A confirmed effect acted; a refused, fenced or cancelled one did not; none is still to be sent."""
    acted = {one.key for one in seen.acted}
    for row in conn.execute(select(effects)):
        has_acted = str(row.idempotency_key) in acted
        told = f"{row.recipient} {row.effect_key or row.effect_id} is {row.state}"
        if row.state == EffectState.CONFIRMED and not has_acted:
            yield f"{told}, and never acted"
        elif (
            row.state in (EffectState.REJECTED, EffectState.FENCED, EffectState.CANCELLED)
            and has_acted
        ):
            if not row.is_contradicted:
                yield f"{told}, and acted"
        elif row.state in (EffectState.PENDING, EffectState.RETRY, EffectState.SENDING):
            yield f"{told} still, after all that time"


def every_effect_asked_for_is_recorded(_seen: Observations, conn: Connection) -> Iterator[str]:
    """A handler requests one effect of each type in one transaction: there are as many of each."""
    made = Counter(conn.execute(select(effects.c.effect_type)).scalars())
    most = max(made[effect_type] for effect_type in ASKED_FOR)
    for effect_type in ASKED_FOR:
        if made[effect_type] < most:
            yield f"{most} invoices were billed, with {made[effect_type]} effects {effect_type}"


def an_answer_is_recorded(seen: Observations, conn: Connection) -> Iterator[str]:
    """An effect whose success was answered, in time or late, does not stay unknown."""
    told = {key for identity in seen.answered for key in seen.keys[identity]}
    for row in conn.execute(select(effects).where(effects.c.state == EffectState.UNKNOWN.value)):
        if str(row.idempotency_key) in told:
            yield f"{row.recipient} {row.effect_key} was answered, and is still unknown"


def what_is_called_absent_never_acts(seen: Observations, conn: Connection) -> Iterator[str]:
    """If an absence was taken for final, no attempt that had begun by then ever acts."""
    acted: dict[str, set[int]] = {}
    for one in seen.acted:
        acted.setdefault(one.key, set()).add(one.attempt_no)
    final = [Finality.EXPIRY.value, Finality.QUIESCENCE.value, Finality.FENCE.value]
    rows = conn.execute(
        select(
            effects.c.recipient,
            effects.c.effect_key,
            effects.c.idempotency_key,
            attempts.c.attempt_no,
            reconciliations.c.finality,
        )
        .join(attempts, attempts.c.effect_id == effects.c.effect_id)
        .join(reconciliations, reconciliations.c.effect_id == effects.c.effect_id)
        .where(
            reconciliations.c.finality.in_(final),
            reconciliations.c.decision != "no_change",
            attempts.c.started_at <= reconciliations.c.checked_at,
        )
    )
    for row in rows:
        if row.attempt_no in acted.get(str(row.idempotency_key), ()):
            yield (
                f"{row.recipient} {row.effect_key}: absent for good by {row.finality}, and attempt "
                f"{row.attempt_no} acted"
            )


def what_is_sealed_never_acts(seen: Observations, conn: Connection) -> Iterator[str]:
    """After the answer "tombstoned" the recipient never acts for that key."""
    acted = {one.key for one in seen.acted}
    rows = conn.execute(
        select(effects.c.effect_key, effects.c.idempotency_key)
        .join(reconciliations, reconciliations.c.effect_id == effects.c.effect_id)
        .where(reconciliations.c.result == "tombstoned")
    )
    for row in rows:
        if str(row.idempotency_key) in acted:
            yield f"{row.effect_key} was sealed, and acted"


def an_order_never_goes_back(seen: Observations, _conn: Connection) -> Iterator[str]:
    """No recipient takes an older version after a newer one."""
    for recipient in ("bank", "office"):
        versions = [
            one.version
            for one in seen.acted
            if one.recipient == recipient and one.what.startswith("terms")
        ]
        if versions != sorted(versions):
            yield f"the {recipient} took the terms in the order {versions}"


def what_is_published_arrives(seen: Observations, conn: Connection) -> Iterator[str]:
    """What a handler published in its transaction reaches the bus, at least once."""
    for row in conn.execute(select(bills)):
        sent = seen.sent.get((row.producer, row.event), set())
        if any(type == INVOICE for type, _ in sent):
            name = f"{row.producer}/{row.event}"
            if name not in seen.arrived:
                yield f"{name} was billed, and the bus never heard of it"


def a_changed_event_is_told_to_a_person(seen: Observations, conn: Connection) -> Iterator[str]:
    """The same event with another payload opens a review; the first one stands."""
    told = _subjects(conn, "receipt_conflict")
    kept = {row.identity_digest: str(row.receipt_id) for row in conn.execute(select(receipts))}
    for name, sent in seen.sent.items():
        bodies = {body for _, body in sent}
        if len(bodies) > 1 and kept.get(_digest(name)) not in told:
            yield f"{'/'.join(name)} came with {len(bodies)} payloads, and no review was opened"


def a_changed_wish_is_told_to_a_person(seen: Observations, conn: Connection) -> Iterator[str]:
    """If two events request one effect with different payloads, the second event is set aside."""
    wishes: dict[str, set[str]] = {}
    for row in conn.execute(select(bills)):
        sent = seen.sent.get((row.producer, row.event), set())
        if len(sent) == 1:
            ((type, invoice),) = sent
            if type == INVOICE:
                wishes.setdefault(json.loads(invoice)["id"], set()).add(invoice)
    for bodies in wishes.values():
        if len(bodies) > 1:
            yield f"events that ask for one effect in {len(bodies)} ways were all handled"


def what_is_not_understood_is_set_aside(seen: Observations, conn: Connection) -> Iterator[str]:
    """An authentic event of an unknown type is quarantined, with a review."""
    set_aside = _named(seen, _set_aside(conn))
    for name in sorted(seen.strange - set_aside):
        if len(seen.sent[name]) == 1:
            yield f"{'/'.join(name)} is of an undeclared type, and was not set aside"


CHECKS: Final[tuple[ShopCheck, ...]] = (
    an_effect_acts_at_most_once,
    an_effect_keeps_its_key,
    what_is_called_absent_never_acts,
    what_is_sealed_never_acts,
    an_order_never_goes_back,
    what_is_recorded_happened,
    every_effect_asked_for_is_recorded,
    an_answer_is_recorded,
    an_acknowledged_event_is_handled_once,
    an_event_that_ends_its_worker_is_set_aside,
    what_is_acknowledged_is_kept,
    nothing_forged_is_taken,
    what_is_published_arrives,
    a_changed_event_is_told_to_a_person,
    a_changed_wish_is_told_to_a_person,
    what_is_not_understood_is_set_aside,
)


def _digest(name: tuple[str, str]) -> bytes:
    """The identity digest of an event, not by the product's own function: a mutation may break that one."""
    return keyed_digest(DIGEST_KEY, *(part.encode() for part in (name[0], SOURCE, name[1])))


def _named(seen: Observations, digests: set[bytes]) -> set[tuple[str, str]]:
    """The acknowledged events with one of these digests."""
    return {name for name in seen.held if _digest(name) in digests}


def _set_aside(conn: Connection) -> set[bytes]:
    """Events in quarantine, by their digest."""
    return set(
        conn.execute(
            select(receipts.c.identity_digest).join(
                quarantine, quarantine.c.receipt_id == receipts.c.receipt_id
            )
        ).scalars()
    )


def _parked(conn: Connection) -> set[bytes]:
    """Events whose handling waits for a person, by their digest."""
    return set(
        conn.execute(
            select(receipts.c.identity_digest)
            .join(outbox, outbox.c.cause_id == receipts.c.receipt_id)
            .where(outbox.c.kind == "handle", outbox.c.state == "parked")
        ).scalars()
    )


def _subjects(conn: Connection, kind: str) -> set[str]:
    found = conn.execute(select(incidents.c.subject_id).where(incidents.c.kind == kind))
    return set(found.scalars())
