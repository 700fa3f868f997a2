"""Timelines of effects and receipts, and the invariant checks that detect corruption."""

from __future__ import annotations

from uuid import uuid4

import pytest
from sqlalchemy import delete, update

from landed.db.tables import attempts, incidents, quarantine
from landed.db.tables import effects as effect_rows
from landed.db.tables import receipts as receipt_rows
from landed.db.tables import tasks as task_rows
from landed.effects import completion as settle
from landed.effects import records as contracts
from landed.effects import records as effects
from landed.effects.models import (
    Accepted,
    Ambiguous,
    EffectState,
    NotSent,
    RejectedByApi,
    Success,
)
from landed.inbox import receipts
from landed.inbox.classification import QuarantinedEvent, QuarantineReason
from landed.ops import audit as actions
from landed.ops import effect_actions, invariants
from landed.ops import timeline as explain
from landed.worker.transactions import Cause
from tests.both_databases import worker_lives


def timeline(db, id):
    with db.engine.connect() as conn:
        return next(
            iter(explain.load_timelines(db.on(conn), explain.ids_of(conn, id)).values()), None
        )


def in_state(db, state):
    app_context = db.app_context
    responses = {
        EffectState.RETRY: NotSent("refused"),
        EffectState.ACCEPTED: Accepted("r", "202"),
        EffectState.UNKNOWN: Ambiguous("reset"),
        EffectState.CONFIRMED: Success(b"", None, "200"),
        EffectState.REJECTED: RejectedByApi(b"", "402"),
    }

    def work(conn):
        contracts.register(app_context.on(conn), worker_lives.API, worker_lives.REPLAYS)
        requested = effects.request(app_context.on(conn), worker_lives.intent("k"))
        if state in responses:
            # Not due again during the test, however slow the machine is.
            later = settle.Delays(retry_us=60_000_000, lookup_us=60_000_000)
            response = responses[state]
            worker_lives.attempted(
                app_context.on(conn), requested.effect_id, response, delays=later
            )
        elif state is EffectState.SENDING:
            worker_lives.begun(app_context.on(conn), requested.effect_id)
        elif state is EffectState.CANCELLED:
            effect_actions.cancel(
                app_context.on(conn),
                actions.Action(action_id=uuid4(), actor="ann", reason="not wanted"),
                effect_actions.EffectToChange(
                    requested.effect_id, worker_lives.REPLAYS, worker_lives.DELAYS
                ),
            )
        return worker_lives.seen(conn, requested.effect_id)

    return db.transact(work)


@pytest.mark.parametrize(
    ("state", "why", "waits"),
    [
        (EffectState.PENDING, "no request has been sent", "a worker runs it now"),
        (EffectState.SENDING, "may have been executed", "the response"),
        (EffectState.RETRY, "not executed so far", "a worker runs it at 20"),
        (EffectState.ACCEPTED, "the API accepted it", "a worker runs it at 20"),
        (EffectState.UNKNOWN, "may or may not have been executed", "a worker runs it at 20"),
        (EffectState.CONFIRMED, "it succeeded (proven)", ""),
        (EffectState.REJECTED, "the API rejected it", "manual review"),
        (EffectState.CANCELLED, "not sent again (operator)", ""),
    ],
)
def test_an_effects_timeline_reports_the_reason_for_its_state_and_the_next_step(
    app_db, state, why, waits
):
    effect = in_state(app_db, state)
    reported = timeline(app_db, effect.effect_id)
    assert reported.state == state.value
    assert why in reported.explanation
    assert waits in reported.waits_for
    assert bool(reported.waits_for) == bool(waits)
    assert reported.lines[0].text == "The effect was enqueued"
    assert [line.at_us for line in reported.lines] == sorted(line.at_us for line in reported.lines)
    if state is EffectState.UNKNOWN:
        assert any("lookup" in way for way in reported.resolvable_by)
        assert any("same idempotency key" in way for way in reported.resolvable_by)
    assert timeline(app_db, effect.idempotency_key) == reported


def test_a_receipts_timeline_reports_its_quarantine_and_the_effects_it_caused(app_db):
    app_context = app_db.app_context
    aside = QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, "new")

    def work(conn):
        kept = receipts.store_receipts(
            app_context.on(conn), [worker_lives.arrival("e", disposition=aside)]
        )[0]
        plain = receipts.store_receipts(app_context.on(conn), [worker_lives.arrival("p")])[0]
        cause = Cause(kind="receipt", id=str(plain.receipt_id))
        requested = effects.request(app_context.on(conn), worker_lives.intent("k", cause=cause))
        return kept.receipt_id, plain.receipt_id, requested.effect_id

    first, second, effect_id = app_db.transact(work)
    reported = timeline(app_db, first)
    assert reported.waits_for == "manual review: landed incidents list"
    assert "The event was quarantined" in [line.text for line in reported.lines]
    assert timeline(app_db, second).related == (("effect", str(effect_id)),)
    assert timeline(app_db, uuid4()) is None


def broken(db):
    with db.engine.connect() as conn:
        return {found.rule for found in invariants.check(db.on(conn))}


@pytest.mark.parametrize(
    ("rule", "damage"),
    [
        ("H14", lambda conn: conn.execute(delete(task_rows))),
        ("H14", lambda conn: conn.execute(delete(incidents))),
        ("E8", lambda conn: conn.execute(delete(attempts))),
        ("E8", lambda conn: conn.execute(update(effect_rows).values(attempt_no=7))),
        (
            "E21",
            lambda conn: conn.execute(
                update(effect_rows)
                .where(effect_rows.c.state == "unknown")
                .values(state="confirmed")
            ),
        ),
        (
            "E21",
            lambda conn: conn.execute(
                update(effect_rows)
                .where(effect_rows.c.state == "unknown")
                .values(state="rejected", first_unknown_attempt=None)
            ),
        ),
        ("E21", lambda conn: conn.execute(update(effect_rows).values(first_unknown_attempt=None))),
        ("E36", lambda conn: conn.execute(delete(task_rows))),
        ("H37", lambda conn: conn.execute(update(receipt_rows).values(erased_level=2))),
        ("H37", lambda conn: conn.execute(update(effect_rows).values(erased_level=1))),
        (
            "H42",
            lambda conn: conn.execute(update(quarantine).values(decision="rejected")),
        ),
    ],
)
def test_the_invariant_check_detects_each_kind_of_corrupted_row(app_db, rule, damage):
    app_context = app_db.app_context
    aside = QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, "new")

    def fill(conn):
        receipts.store_receipts(
            app_context.on(conn),
            [worker_lives.arrival("e"), worker_lives.arrival("q", disposition=aside)],
        )
        worker_lives.unknown_effect(app_context.on(conn), "d")
        worker_lives.confirmed(app_context.on(conn), "c")
        effects.request(app_context.on(conn), worker_lives.intent("p"))

    app_db.transact(fill)
    assert broken(app_db) == set()
    app_db.transact(damage)
    assert rule in broken(app_db)


def test_the_invariant_check_detects_a_modified_effect_payload_and_idempotency_key(app_db):
    requested = app_db.transact(
        lambda conn: effects.request(app_db.on(conn), worker_lives.intent("k"))
    )
    with app_db.engine.begin() as conn:
        if app_db.is_postgres:
            conn.exec_driver_sql("ALTER TABLE landed.landed_effects DISABLE TRIGGER ALL")
        else:
            conn.exec_driver_sql("DROP TRIGGER landed_effects_immutable")
        conn.execute(
            update(effect_rows)
            .where(effect_rows.c.effect_id == requested.effect_id)
            .values(payload=b"{}", idempotency_key=uuid4())
        )
    with app_db.engine.connect() as conn:
        found = invariants.check(app_db.on(conn))
    assert {(b.rule, b.detail.split()[1]) for b in found} == {
        ("E3", "payload"),
        ("E3", "idempotency"),
    }


def test_an_effects_payload_and_key_cannot_be_changed(app_db):
    from sqlalchemy.exc import DBAPIError

    app_db.transact(lambda conn: effects.request(app_db.on(conn), worker_lives.intent("k")))
    for column, value in (
        ("payload", b"{}"),
        ("idempotency_key", uuid4()),
        ("effect_key", "other"),
        ("fingerprint", b"x"),
        ("api", "other"),
    ):
        with pytest.raises(DBAPIError, match="immutable"), app_db.engine.begin() as conn:
            conn.execute(update(effect_rows).values({column: value}))
    with app_db.engine.begin() as conn:
        conn.execute(update(effect_rows).values(payload=None, effect_key=None))


def test_api_contracts_stored_in_the_database_are_loaded_back_unchanged(app_db):
    everything = [
        worker_lives.REPLAYS,
        worker_lives.FENCED,
        worker_lives.TOMBSTONED,
        worker_lives.LOOKUP_ONLY,
        worker_lives.NOTHING,
    ]
    digests = [
        app_db.transact(lambda conn, c=c: contracts.register(app_db.on(conn), worker_lives.API, c))
        for c in everything * 2
    ]
    with app_db.engine.connect() as conn:
        assert [contracts.load(conn, digest) for digest in digests] == everything * 2
        assert set(contracts.load_all(conn)) == set(digests)
        assert contracts.load(conn, b"x") is None
