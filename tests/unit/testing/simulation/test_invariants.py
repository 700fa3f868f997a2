"""Each invariant accepts a correct history, and rejects the violation that it exists for."""

from dataclasses import replace
from uuid import UUID

import pytest

from landed.log.aggregates import (
    CommandRejected,
    Conflicted,
    Done,
    Reject,
    ResponseSource,
    Unresolved,
)
from landed.log.commands.models import Applied
from landed.log.ids import ClientId, EventId
from landed.log.model import Batch, Delete, DeletePart, Event, FeedEntry, FeedKind, Part, Write
from tests.simulation.fleet.actors.foreign_writer import CLIENT
from tests.simulation.fleet.bank.decide import AccountResponse
from tests.simulation.fleet.bank.domain import (
    BankEventType,
    Deposit,
    Movement,
    Transfer,
    account_key,
    encode,
)
from tests.simulation.fleet.checks import INVARIANTS, OF_A_SUBJECT
from tests.simulation.fleet.checks.log_contents import the_file_holds_acknowledged_writes
from tests.simulation.fleet.disk.expected_log import LogChange
from tests.simulation.fleet.disk.file_reader import as_filed
from tests.simulation.fleet.history import (
    CallerRequest,
    History,
    PlainRead,
    RecordedCall,
    Shipped,
    TimelineEntry,
    WriterOperation,
)

SERVICE = ClientId(UUID(int=77))
A, B = UUID(int=1), UUID(int=2)
KEY_A, KEY_B = account_key(A), account_key(B)
ONE, TWO = EventId(UUID(int=101)), EventId(UUID(int=102))


def batch(version, movement, *, seq, event_id=ONE, client=SERVICE, event_seq=None, ms=1):
    event = Event(seq, event_seq or version, event_id, 0, movement.kind, 0, encode(movement), None)
    return Batch(version, ClientId(client), None, ms, (event,))


def deposited(cents):
    return Movement(BankEventType.DEPOSITED, cents)


def answer(account, balance, version):
    return AccountResponse(account, balance, version)


@pytest.fixture
def history():
    """Two requests, three calls, two batches on A and one on B: all as it should be."""
    history = History(service=SERVICE, window_s=90.0, names={KEY_A: "A", KEY_B: "B"})
    one = CallerRequest(1, ONE, Deposit(A, 50), 1.0)
    two = CallerRequest(2, TWO, Transfer(A, B, 20), 2.0)
    history.requests = [one, two]
    history.truth.batches = {
        KEY_A: (
            batch(1, deposited(50), seq=1),
            batch(2, Movement(BankEventType.TRANSFERRED_OUT, 20, B), seq=2, event_id=TWO),
        ),
        KEY_B: (batch(1, Movement(BankEventType.TRANSFERRED_IN, 20, A), seq=1, event_id=TWO),),
    }
    done_one = Done((answer(A, 50, 1),), (1,), ResponseSource.FRESH)
    again_one = Done((answer(A, 50, 1),), (1,), ResponseSource.ORIGINAL)
    done_two = Done((answer(A, 30, 2), answer(B, 20, 1)), (2, 1), ResponseSource.FRESH)
    calls = [
        RecordedCall(1, one, "replica-1", 1.0, 1.5, done_one),
        RecordedCall(2, two, "replica-2", 2.0, 2.5, done_two),
        RecordedCall(3, one, "replica-2", 3.0, 3.5, again_one),
    ]
    for call in calls:
        history.take(call)
    history.looks = [
        PlainRead(KEY_A, "replica-1", 4.0, 4.1, 30, 2),
        PlainRead(KEY_B, "replica-1", 0, 1, 0, 0),
    ]
    reported_feed(history)
    return history


def reported_feed(history):
    entries = [(key, each) for key, batches in history.truth.batches.items() for each in batches]
    history.truth.feed = tuple(
        FeedEntry(position, key, FeedKind.WRITTEN, each, each.version)
        for position, (key, each) in enumerate(entries, start=1)
    )


def broken(history) -> set[str]:
    return {invariant.__name__ for invariant in INVARIANTS if list(invariant(history))}


def test_a_correct_history_violates_no_invariant(history):
    assert set() == broken(history)


def test_a_duplicated_event_is_a_violation(history):
    twice = batch(3, deposited(50), seq=3)
    history.truth.batches[KEY_A] += (twice,)
    reported_feed(history)
    assert {"a_request_commits_at_most_once"} == broken(history)


def test_an_event_id_reused_by_another_client_is_not_reported_as_a_duplicate(history):
    history.truth.batches[KEY_A] += (batch(3, deposited(5), seq=1, client=CLIENT),)
    reported_feed(history)
    assert set() == broken(history)


def test_a_half_committed_transfer_is_a_violation(history):
    history.truth.batches[KEY_B] = ()
    reported_feed(history)
    assert "a_transfer_is_atomic" in broken(history)


def test_a_successful_command_whose_event_is_missing_from_the_log_is_a_violation(history):
    history.truth.batches[KEY_A] = history.truth.batches[KEY_A][1:]
    assert "every_success_is_in_the_log" in broken(history)


@pytest.mark.parametrize(
    "reported",
    [
        Done((answer(A, 51, 1),), (1,), ResponseSource.FRESH),
        Done((answer(A, 30, 2),), (2,), ResponseSource.ORIGINAL),
        Done((answer(A, 50, 9),), (9,), ResponseSource.FRESH),
    ],
)
def test_a_success_with_a_wrong_balance_or_version_is_a_violation(history, reported):
    history.calls[0].outcome = reported
    assert "every_success_is_in_the_log" in broken(history)


def test_a_response_with_a_version_older_than_its_event_is_a_violation(history):
    history.calls[1].outcome = Done(
        (answer(A, 50, 1), answer(B, 20, 1)), (1, 1), ResponseSource.REBUILT
    )
    assert "every_success_is_in_the_log" in broken(history)


def test_a_retry_with_a_different_response_is_a_violation(history):
    history.calls[2].outcome = Done((answer(A, 30, 2),), (2,), ResponseSource.REBUILT)
    assert {"a_retry_gets_the_original_response"} == broken(history)


def test_a_retry_after_the_idempotency_window_may_get_a_different_rebuilt_response(history):
    history.calls[2].outcome = Done((answer(A, 30, 2),), (2,), ResponseSource.REBUILT)
    history.calls[2].ended_at = 100.0
    assert set() == broken(history)


def test_rejecting_the_retry_of_a_successful_command_is_a_violation(history):
    history.calls[2].outcome = CommandRejected(Reject("insufficient_funds"), (0,))
    assert {"a_retry_gets_the_original_response"} == broken(history)


def test_a_committed_request_whose_every_call_reported_not_applied_is_a_violation(history):
    history.calls[0].outcome = history.calls[2].outcome = Conflicted()
    assert {"a_request_reported_not_applied_has_no_event"} == broken(history)
    history.calls[2].outcome = Unresolved(Applied.UNKNOWN)
    assert set() == broken(history)
    history.calls[2].outcome = None
    assert set() == broken(history)


def test_a_call_that_reports_not_applied_although_its_own_write_committed_is_a_violation(history):
    parts = ((KEY_A, 0, 1),)
    history.take(RecordedCall(4, history.requests[0], "replica-1", 0.9, 0.95, Conflicted()))
    history.entries = [TimelineEntry(0.9, "replica-1", "log.write", {**of(4), "parts": parts})]
    assert {"a_call_reported_not_applied_did_not_commit"} == broken(history)
    own = history.calls[-1].request
    history.calls[-1].request = replace(own, order=Deposit(A, 999))
    assert "a_call_reported_not_applied_did_not_commit" not in broken(history), (
        "another intent was committed"
    )
    history.calls[-1].request = own
    history.entries.append(TimelineEntry(1.2, "replica-1", "log.write", {**of(1), "parts": parts}))
    assert set() == broken(history), "it may be there on account of the other call"
    history.entries = [
        TimelineEntry(0.9, "replica-1", "log.write", {**of(4), "parts": ((KEY_A, 3, 1),)})
    ]
    assert set() == broken(history), "another attempt of it landed"
    history.entries[0].fields["parts"] = (*parts, (KEY_B, 1, 2))
    assert set() == broken(history), "another attempt that shares a part with it landed"


def of(call):
    return {"call": call, "event_id": ONE}


def test_a_negative_balance_is_a_violation(history):
    history.truth.batches[KEY_B] += (
        batch(2, Movement(BankEventType.WITHDRAWN, 21), seq=2, event_id=EventId(UUID(int=9))),
    )
    reported_feed(history)
    assert {"balances_fold_from_the_log"} == broken(history)


@pytest.mark.parametrize(("cents", "version"), [(31, 2), (0, 3)])
def test_a_read_of_a_state_that_never_existed_is_a_violation(history, cents, version):
    history.looks.append(PlainRead(KEY_A, "replica-1", 0.0, 0.1, cents, version))
    assert {"balances_fold_from_the_log"} == broken(history)


def test_a_read_that_misses_an_acknowledged_write_is_a_violation(history):
    history.looks.append(PlainRead(KEY_A, "replica-1", 2.6, 2.7, 50, 1))
    assert {"a_read_sees_acknowledged_writes"} == broken(history)


@pytest.mark.parametrize(
    "wrong",
    [
        batch(4, deposited(1), seq=3, event_id=EventId(UUID(int=9)), event_seq=3),
        batch(3, deposited(1), seq=2, event_id=EventId(UUID(int=9))),
        batch(3, deposited(1), seq=3, event_id=EventId(UUID(int=9)), event_seq=7),
        batch(3, deposited(1), seq=3, event_id=EventId(UUID(int=9)), ms=0),
    ],
    ids=["version", "sequence", "event_seq", "stamp"],
)
def test_out_of_order_numbering_in_the_log_is_a_violation(history, wrong):
    history.truth.batches[KEY_A] += (wrong,)
    reported_feed(history)
    assert "versions_have_no_gap" in broken(history)


def test_a_feed_that_omits_or_reorders_entries_is_a_violation(history):
    history.truth.feed = history.truth.feed[:-1]
    assert {"the_feed_agrees_with_the_log"} == broken(history)
    reported_feed(history)
    first, second, third = history.truth.feed
    history.truth.feed = (second._replace(position=1), first._replace(position=2), third)
    assert {"the_feed_agrees_with_the_log"} == broken(history)
    reported_feed(history)
    history.truth.feed = (first, second._replace(position=1), third)
    assert {"the_feed_agrees_with_the_log"} == broken(history)


def test_a_log_file_that_lacks_readable_or_acknowledged_events_is_a_violation(history):
    filed = {
        key.packed: [as_filed(each) for each in batches]
        for key, batches in history.truth.batches.items()
    }
    history.truth.filed = filed
    assert set() == broken(history)
    filed[KEY_A.packed][0] = filed[KEY_A.packed][0]._replace(events=((1, 1, b"other"),))
    assert {"the_file_holds_acknowledged_writes"} == broken(history)
    del filed[KEY_A.packed]
    assert (
        len(list(the_file_holds_acknowledged_writes(history))) == 4
    )  # what is shown, and three calls


def action(history, *landed_on, is_reported=True):
    """A writer's write on these aggregates, and the changes that it made to them."""
    event = Event.new(1, b"1", client_seq=1, event_id=ONE)
    parts = tuple(Part(each, (event,), None, True, True) for each in (KEY_A, KEY_B))
    history.random_writes = [WriterOperation(Write(CLIENT, parts), is_reported)]
    made = Batch(1, ClientId(CLIENT), None, 1, (event._replace(event_seq=1),))
    history.truth.operations = [
        LogChange(at, each, FeedKind.WRITTEN, 1, made, 1)
        for at, each in enumerate(landed_on, start=1)
    ]


def test_a_partial_lost_or_duplicated_write_is_a_violation(history):
    action(history, KEY_A, KEY_B)
    assert set() == broken(history)
    action(history, is_reported=False)
    assert set() == broken(history)
    for parts in ((KEY_A,), (), (KEY_A, KEY_B, KEY_B)):
        action(history, *parts)
        assert {"acknowledged_random_writes_are_stored"} == broken(history)


def test_an_acknowledged_delete_missing_from_the_log_is_a_violation(history):
    history.random_writes = [
        WriterOperation(Delete(CLIENT, (DeletePart(KEY_A, None, True, True),)), is_reported=True)
    ]
    assert {"acknowledged_random_writes_are_stored"} == broken(history)
    history.truth.operations = [LogChange(1, KEY_A, FeedKind.DELETED, 1, None, 1)]
    assert set() == broken(history)


def test_a_write_that_reaches_the_engine_twice_is_a_violation(history):
    parts = ((KEY_A, 0, 1),)
    handed = TimelineEntry(
        1.0, "replica-1", "log.write", {"call": 1, "parts": parts, "event_id": ONE}
    )
    took = TimelineEntry(1.1, "server", "engine.took", {"parts": parts, "event_id": ONE})
    history.entries = [handed, took]
    assert set() == broken(history)
    history.entries = [handed, took, took]
    assert {"a_write_is_sent_at_most_once"} == broken(history)


def test_reporting_a_taken_sequence_for_a_stale_expected_version_is_a_violation(history):
    def told(parts):
        fields = {"call": 1, "answer": "SequenceTaken", "parts": parts}
        return [TimelineEntry(1.0, "replica-1", "log.wrote", fields)]

    history.entries = told(((KEY_A, 2, 2),)) + told(((KEY_A, None, 2),))
    assert set() == broken(history)
    history.entries = told(((KEY_A, 1, 2),))
    assert {"expected_version_is_checked_before_sequence"} == broken(history)


def test_a_lost_or_duplicated_event_without_expected_version_is_a_violation(history):
    event_id = EventId(UUID(int=9))
    history.shipped = [Shipped(KEY_A, 1, event_id, 5)]
    assert {"an_unguarded_write_commits_once"} == broken(history)
    theirs = batch(3, deposited(5), seq=1, event_id=event_id, client=CLIENT)
    history.truth.batches[KEY_A] += (theirs,)
    reported_feed(history)
    assert set() == broken(history)
    history.truth.batches[KEY_A] += (
        batch(4, deposited(5), seq=1, event_id=event_id, client=CLIENT),
    )
    reported_feed(history)
    assert {"an_unguarded_write_commits_once"} == broken(history)


def test_a_retry_may_get_the_original_response_after_an_earlier_retry_got_a_rebuilt_one(history):
    one = history.requests[0]
    history.calls[0].outcome = None
    rebuilt = Done((answer(A, 30, 2),), (2,), ResponseSource.REBUILT)
    history.take(RecordedCall(4, one, "replica-1", 99.0, 100.0, rebuilt))
    found = Done((answer(A, 50, 1),), (1,), ResponseSource.ORIGINAL)
    history.take(RecordedCall(5, one, "replica-2", 101.0, 102.0, found))
    assert set() == broken(history)


def test_a_missing_response_without_faults_is_a_violation(history):
    history.calls[2].is_last = True
    assert set() == broken(history)
    history.calls[2].outcome = None
    assert "every_request_completes_without_faults" in broken(history)


def broken_of_a_subject(history) -> set[str]:
    return {invariant.__name__ for invariant in OF_A_SUBJECT if list(invariant(history))}


def test_generic_invariants_detect_a_half_committed_command_in_a_custom_domain(history):
    assert set() == broken_of_a_subject(history)
    history.truth.batches[KEY_B] = ()
    reported_feed(history)
    assert {"a_command_is_atomic", "every_success_is_at_its_version"} == broken_of_a_subject(
        history
    )


def test_a_simulated_domain_can_report_its_own_invariant_violations(history):
    class Subject:
        def check(self, log):
            yield f"{len(log)} aggregates are too many"

    history.subject = Subject()
    assert {"the_subject_is_sound"} == broken_of_a_subject(history)
