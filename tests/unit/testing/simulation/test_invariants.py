"""Each invariant accepts a correct history, and rejects the violation that it exists for."""

from dataclasses import replace
from uuid import UUID

import pytest

from landed.log import CommandRejected, Done, Reject
from landed.log.commands.models import Applied, Conflicted, ResponseSource, Unresolved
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


def test_the_simulation_checker_accepts_a_history_that_violates_no_invariant(history):
    assert set() == broken(history)


def test_the_simulation_checker_reports_a_request_whose_event_was_committed_twice(history):
    twice = batch(3, deposited(50), seq=3)
    history.truth.batches[KEY_A] += (twice,)
    reported_feed(history)
    assert {"a_request_commits_at_most_once"} == broken(history)


def test_the_simulation_checker_accepts_an_event_id_reused_by_another_client(history):
    history.truth.batches[KEY_A] += (batch(3, deposited(5), seq=1, client=CLIENT),)
    reported_feed(history)
    assert set() == broken(history)


def test_the_simulation_checker_reports_a_money_transfer_committed_to_only_one_of_its_two_accounts(
    history,
):
    history.truth.batches[KEY_B] = ()
    reported_feed(history)
    assert "a_transfer_is_atomic" in broken(history)


def test_the_simulation_checker_reports_a_successful_command_whose_event_is_missing_from_the_log(
    history,
):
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
def test_the_simulation_checker_reports_a_success_response_with_a_wrong_account_balance_or_version(
    history, reported
):
    history.calls[0].outcome = reported
    assert "every_success_is_in_the_log" in broken(history)


def test_the_simulation_checker_reports_a_response_with_a_version_older_than_its_event(history):
    history.calls[1].outcome = Done(
        (answer(A, 50, 1), answer(B, 20, 1)), (1, 1), ResponseSource.REBUILT
    )
    assert "every_success_is_in_the_log" in broken(history)


def test_the_simulation_checker_reports_a_retry_whose_response_differs_from_the_original(history):
    history.calls[2].outcome = Done((answer(A, 30, 2),), (2,), ResponseSource.REBUILT)
    assert {"a_retry_gets_the_original_response"} == broken(history)


def test_the_simulation_checker_accepts_a_different_response_to_a_retry_after_the_key_expired(
    history,
):
    history.calls[2].outcome = Done((answer(A, 30, 2),), (2,), ResponseSource.REBUILT)
    history.calls[2].ended_at = 100.0
    assert set() == broken(history)


def test_the_simulation_checker_reports_a_rejected_retry_of_a_successful_command(history):
    history.calls[2].outcome = CommandRejected(Reject("insufficient_funds"), (0,))
    assert {"a_retry_gets_the_original_response"} == broken(history)


def test_the_simulation_checker_reports_a_committed_request_whose_callers_were_all_told_it_failed(
    history,
):
    history.calls[0].outcome = history.calls[2].outcome = Conflicted()
    assert {"a_request_reported_not_applied_has_no_event"} == broken(history)
    history.calls[2].outcome = Unresolved(Applied.UNKNOWN)
    assert set() == broken(history)
    history.calls[2].outcome = None
    assert set() == broken(history)


def test_the_simulation_checker_reports_a_call_that_returned_a_conflict_although_its_write_committed(
    history,
):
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


def test_the_simulation_checker_reports_a_negative_account_balance(history):
    history.truth.batches[KEY_B] += (
        batch(2, Movement(BankEventType.WITHDRAWN, 21), seq=2, event_id=EventId(UUID(int=9))),
    )
    reported_feed(history)
    assert {"balances_fold_from_the_log"} == broken(history)


@pytest.mark.parametrize(("cents", "version"), [(31, 2), (0, 3)])
def test_the_simulation_checker_reports_a_read_of_a_state_that_never_existed(
    history, cents, version
):
    history.looks.append(PlainRead(KEY_A, "replica-1", 0.0, 0.1, cents, version))
    assert {"balances_fold_from_the_log"} == broken(history)


def test_the_simulation_checker_reports_a_read_that_misses_an_acknowledged_write(history):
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
def test_the_simulation_checker_reports_out_of_order_numbering_in_the_log(history, wrong):
    history.truth.batches[KEY_A] += (wrong,)
    reported_feed(history)
    assert "versions_have_no_gap" in broken(history)


def test_the_simulation_checker_reports_a_feed_that_omits_or_reorders_entries(history):
    history.truth.feed = history.truth.feed[:-1]
    assert {"the_feed_agrees_with_the_log"} == broken(history)
    reported_feed(history)
    first, second, third = history.truth.feed
    history.truth.feed = (second._replace(position=1), first._replace(position=2), third)
    assert {"the_feed_agrees_with_the_log"} == broken(history)
    reported_feed(history)
    history.truth.feed = (first, second._replace(position=1), third)
    assert {"the_feed_agrees_with_the_log"} == broken(history)


def test_the_simulation_checker_reports_a_log_file_that_lacks_readable_or_acknowledged_events(
    history,
):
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


def test_the_simulation_checker_reports_a_partial_lost_or_duplicated_write(history):
    action(history, KEY_A, KEY_B)
    assert set() == broken(history)
    action(history, is_reported=False)
    assert set() == broken(history)
    for parts in ((KEY_A,), (), (KEY_A, KEY_B, KEY_B)):
        action(history, *parts)
        assert {"acknowledged_random_writes_are_stored"} == broken(history)


def test_the_simulation_checker_reports_an_acknowledged_delete_missing_from_the_log(history):
    history.random_writes = [
        WriterOperation(Delete(CLIENT, (DeletePart(KEY_A, None, True, True),)), is_reported=True)
    ]
    assert {"acknowledged_random_writes_are_stored"} == broken(history)
    history.truth.operations = [LogChange(1, KEY_A, FeedKind.DELETED, 1, None, 1)]
    assert set() == broken(history)


def test_the_simulation_checker_reports_a_write_submitted_once_that_reaches_the_log_twice(history):
    parts = ((KEY_A, 0, 1),)
    handed = TimelineEntry(
        1.0, "replica-1", "log.write", {"call": 1, "parts": parts, "event_id": ONE}
    )
    took = TimelineEntry(1.1, "server", "engine.took", {"parts": parts, "event_id": ONE})
    history.entries = [handed, took]
    assert set() == broken(history)
    history.entries = [handed, took, took]
    assert {"a_write_is_sent_at_most_once"} == broken(history)


def test_the_simulation_checker_reports_a_duplicate_sequence_error_where_a_version_conflict_was_due(
    history,
):
    def told(parts):
        fields = {"call": 1, "answer": "SequenceTaken", "parts": parts}
        return [TimelineEntry(1.0, "replica-1", "log.wrote", fields)]

    history.entries = told(((KEY_A, 2, 2),)) + told(((KEY_A, None, 2),))
    assert set() == broken(history)
    history.entries = told(((KEY_A, 1, 2),))
    assert {"expected_version_is_checked_before_sequence"} == broken(history)


def test_the_simulation_checker_reports_a_lost_or_duplicated_write_that_had_no_expected_version(
    history,
):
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


def test_the_simulation_checker_accepts_the_original_response_after_a_retry_got_a_recomputed_one(
    history,
):
    one = history.requests[0]
    history.calls[0].outcome = None
    rebuilt = Done((answer(A, 30, 2),), (2,), ResponseSource.REBUILT)
    history.take(RecordedCall(4, one, "replica-1", 99.0, 100.0, rebuilt))
    found = Done((answer(A, 50, 1),), (1,), ResponseSource.ORIGINAL)
    history.take(RecordedCall(5, one, "replica-2", 101.0, 102.0, found))
    assert set() == broken(history)


def test_the_simulation_checker_reports_a_request_that_gets_no_response_while_no_faults_are_injected(
    history,
):
    history.calls[2].is_last = True
    assert set() == broken(history)
    history.calls[2].outcome = None
    assert "every_request_completes_without_faults" in broken(history)


def broken_of_a_subject(history) -> set[str]:
    return {invariant.__name__ for invariant in OF_A_SUBJECT if list(invariant(history))}


def test_the_simulation_checker_reports_a_half_committed_command_of_a_user_defined_application(
    history,
):
    assert set() == broken_of_a_subject(history)
    history.truth.batches[KEY_B] = ()
    reported_feed(history)
    assert {"a_command_is_atomic", "every_success_is_at_its_version"} == broken_of_a_subject(
        history
    )


def test_the_simulation_checker_reports_failures_from_a_user_defined_invariant_check(history):
    class Subject:
        def check(self, log):
            yield f"{len(log)} aggregates are too many"

    history.subject = Subject()
    assert {"the_subject_is_sound"} == broken_of_a_subject(history)
