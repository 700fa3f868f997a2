"""Receipts: one per event, the first payload wins, and groups commit atomically."""

from __future__ import annotations

import unicodedata

import pytest
from sqlalchemy import select

from landed.db.tables import incidents, quarantine, receipt_conflicts
from landed.db.tables import receipts as receipt_rows
from landed.inbox import receipts
from landed.inbox.classification import IgnoredEvent, QuarantinedEvent, QuarantineReason
from landed.inbox.receipts import ConflictingReceipt, DuplicateReceipt, StoredReceipt
from landed.worker.tasks import all_tasks
from tests.both_databases import worker_lives


def keep(db, *arrivals):
    return db.transact(lambda conn: receipts.store_receipts(db.on(conn), arrivals))


def test_storing_a_batch_reports_only_already_stored_events_as_duplicates(app_db):
    a = {name: worker_lives.arrival(name) for name in ("m1", "m2", "m3", "m4")}
    keep(app_db, a["m2"])
    first = keep(app_db, a["m1"], a["m2"], a["m3"])
    second = keep(app_db, a["m3"], a["m2"], a["m4"])
    assert [type(t) for t in first] == [StoredReceipt, DuplicateReceipt, StoredReceipt]
    assert [type(t) for t in second] == [DuplicateReceipt, DuplicateReceipt, StoredReceipt]
    with app_db.engine.connect() as conn:
        assert worker_lives.counts(conn)["landed_receipts"] == 4


def test_an_event_that_occurs_twice_in_one_batch_is_stored_once(app_db):
    taken = keep(app_db, worker_lives.arrival("m1"), worker_lives.arrival("m1"))
    assert [type(t) for t in taken] == [StoredReceipt, DuplicateReceipt]
    assert taken[0].receipt_id == taken[1].receipt_id


def test_storing_a_duplicate_event_writes_no_row(app_db):
    kept = keep(app_db, worker_lives.arrival("m1"))[0]
    with app_db.engine.connect() as conn:
        before = worker_lives.counts(conn)
    assert keep(app_db, worker_lives.arrival("m1")) == [
        DuplicateReceipt(kept.receipt_id, "accepted")
    ]
    with app_db.engine.connect() as conn:
        assert worker_lives.counts(conn) == before


def test_equal_ids_from_two_sources_are_two_events(app_db):
    taken = keep(
        app_db,
        worker_lives.arrival("e", source="a"),
        worker_lives.arrival("e", source="b"),
    )
    assert [type(t) for t in taken] == [StoredReceipt, StoredReceipt]
    assert type(keep(app_db, worker_lives.arrival("e", source="a"))[0]) is DuplicateReceipt


def test_event_ids_that_differ_only_in_case_spacing_or_unicode_form_get_separate_receipts(app_db):
    composed, decomposed = (unicodedata.normalize(form, "é") for form in ("NFC", "NFD"))
    pairs = [
        ("a", "bc"),
        ("ab", "c"),
        ("x", "E1"),
        ("x", "e1"),
        ("x", "e1 "),
        ("x", composed),
        ("x", decomposed),
    ]
    taken = keep(app_db, *(worker_lives.arrival(id, event_source=source) for source, id in pairs))
    assert {type(t) for t in taken} == {StoredReceipt}
    assert len({t.receipt_id for t in taken}) == len(pairs)


def test_an_event_of_an_ignored_type_is_stored_as_finished_and_creates_no_task(app_db):
    arrival = worker_lives.arrival("e", disposition=IgnoredEvent("its type is ignored"))
    assert keep(app_db, arrival)[0].disposition == "ignored"
    assert type(keep(app_db, arrival)[0]) is DuplicateReceipt
    with app_db.engine.connect() as conn:
        rows = worker_lives.counts(conn)
        assert conn.execute(select(receipt_rows.c.finished_at)).scalar() is not None
    assert (rows["landed_receipts"], rows["landed_tasks"]) == (1, 0)


def test_repeated_redeliveries_with_the_same_changed_payload_store_one_conflict_and_one_incident(
    app_db,
):
    first = keep(app_db, worker_lives.arrival("e", b'{"a":1}'))[0]
    for _ in range(100):
        again = keep(app_db, worker_lives.arrival("e", b'{"a":2}'))[0]
        assert again.receipt_id == first.receipt_id
        assert isinstance(again, ConflictingReceipt)
    with app_db.engine.connect() as conn:
        assert [bytes(b) for b in conn.execute(select(receipt_conflicts.c.body)).scalars()] == [
            b'{"a":2}'
        ]
        assert conn.execute(select(incidents.c.kind, incidents.c.severity)).all() == [
            ("receipt_conflict", "critical")
        ]
        kinds = conn.execute(select(all_tasks.c.kind)).scalars().all()
    assert sorted(kinds) == ["alert", "handler"]


def test_a_redelivery_with_reformatted_json_is_a_duplicate_and_not_a_conflict(app_db):
    keep(app_db, worker_lives.arrival("e", b'{"a":1,"b":"\\u00e9"}'))
    assert isinstance(
        keep(app_db, worker_lives.arrival("e", '{ "b": "é", "a": 1.0 }'.encode()))[0],
        DuplicateReceipt,
    )


def test_a_quarantined_event_commits_atomically_with_its_incident_and_alert(app_db):
    aside = worker_lives.arrival(
        "e", disposition=QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, "acme.unknown.v1")
    )

    def fails(conn):
        receipts.store_receipts(app_db.on(conn), [aside])
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        app_db.transact(fails)
    with app_db.engine.connect() as conn:
        assert worker_lives.counts(conn)["landed_receipts"] == 0
    keep(app_db, aside)
    keep(app_db, aside)
    with app_db.engine.connect() as conn:
        row = conn.execute(select(quarantine)).one()
        rows = worker_lives.counts(conn)
        assert conn.execute(select(all_tasks.c.kind)).scalars().all() == ["alert"]
        assert bytes(conn.scalar(select(receipt_rows.c.body))) == b'{"cents": 1200}'
    assert (row.reason, row.owner, row.decision) == ("unsupported_type", "team-billing", "open")
    assert rows["landed_incidents"] == rows["landed_quarantine"] == 1


def test_concurrent_deliveries_of_one_event_create_one_receipt(app_db):
    engines = [app_db.open() for _ in range(8)]
    from tests.support.transactions import transact

    results = worker_lives.together(
        *(
            lambda engine=engine: transact(
                engine,
                lambda conn: receipts.store_receipts(app_db.on(conn), [worker_lives.arrival("e")])[
                    0
                ],
            )
            for engine in engines
        )
    )
    assert sorted(type(r).__name__ for r in results) == ["DuplicateReceipt"] * 7 + ["StoredReceipt"]
    assert len({r.receipt_id for r in results}) == 1


def test_sequence_numbers_of_an_order_key_have_no_gaps_across_batches(app_db):
    for group in range(3):
        keep(
            app_db,
            *(worker_lives.arrival(f"{group}-{n}", order_key="inv-1") for n in range(group + 1)),
        )
    with app_db.engine.connect() as conn:
        seqs = conn.execute(select(all_tasks.c.order_seq).order_by(all_tasks.c.order_seq)).scalars()
        assert seqs.all() == [1, 2, 3, 4, 5, 6]
