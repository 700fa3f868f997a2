"""The state machine of a command."""

from __future__ import annotations

from uuid import UUID

import pytest

from landed.base.errors import LandedError, OutcomeUnknownError, StorageError
from landed.log import errors
from landed.log.commands.transitions import (
    TRANSITIONS,
    AttemptStatus,
    End,
    LoopStep,
    NextSequence,
    StepResult,
    WriteAttempt,
    choose_final_state,
    classify_attempt,
    classify_read_error,
    classify_write_error,
    next_seq,
)
from landed.log.ids import AggregateKey
from landed.log.projections.base import View

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))


def _view(*, version: int, client_seq: int, floor: int = 0) -> View[None]:
    return View(KEY, None, version, client_seq, floor, 0, None)


def test_a_retry_uses_a_new_client_sequence_after_a_conflict_and_the_same_after_an_unknown_outcome():
    """These two transitions prevent lost and duplicate writes."""
    assert TRANSITIONS[LoopStep.SEND, StepResult.CONFLICT].sequence is NextSequence.DERIVE
    for step_result in (
        StepResult.UNKNOWN,
        StepResult.IN_FLIGHT,
        StepResult.NOT_SENT,
        StepResult.BUSY,
    ):
        assert TRANSITIONS[LoopStep.SEND, step_result].sequence is NextSequence.HOLD
        assert TRANSITIONS[LoopStep.SEND, step_result].back_to is LoopStep.CATCH_UP


def test_a_command_checks_the_log_after_a_duplicate_sequence_error_instead_of_assuming_success():
    assert TRANSITIONS[LoopStep.SEND, StepResult.TAKEN].then is LoopStep.VERIFY
    assert TRANSITIONS[LoopStep.VERIFY, StepResult.UNWRITTEN].then is End.UNRESOLVED


@pytest.mark.parametrize(
    ("error", "step_result"),
    [
        (errors.VersionConflictError(expected=3, actual=4), StepResult.CONFLICT),
        (errors.VersionConflictError(expected=None, actual=None), StepResult.CONFLICT),
        (errors.VersionConflictError(expected=3, actual=2), StepResult.REGRESSED),
        (errors.SequenceTakenError(highest_seq=1, attempted_seq=1), StepResult.TAKEN),
        (errors.SequenceInFlightError(highest_seq=1, attempted_seq=1), StepResult.IN_FLIGHT),
        (errors.AggregateMissingError(code=2005), StepResult.MISSING),
        (errors.AggregateClosedError(), StepResult.MISSING),
        (OutcomeUnknownError("server", code=2007), StepResult.UNKNOWN),
        (OutcomeUnknownError("server", code=2008), StepResult.UNKNOWN),
        (OutcomeUnknownError("cancelled"), StepResult.UNKNOWN),
        (errors.RemoteProtocolError("garbage"), StepResult.UNKNOWN),
        (StorageError("lost", is_outcome_known=False), StepResult.UNKNOWN),
        (StorageError("full"), StepResult.BUSY),
        (errors.BusyError(), StepResult.BUSY),
        (errors.NodeFailedError(code=2009), StepResult.BUSY),
        (errors.NotLeaderError(leader_address=None), StepResult.NOT_SENT),
        (errors.ConnectFailedError(), StepResult.NOT_SENT),
        (errors.LeaderNotFoundError([]), StepResult.NOT_SENT),
        (errors.PoolExhaustedError(), StepResult.NOT_SENT),
        (errors.PoolClosedError(), StepResult.NOT_SENT),
        (errors.InvalidWriteError("two shards", code=9001), StepResult.WRITE_REJECTED),
        (errors.NotAllowedError(code=10001), StepResult.WRITE_REJECTED),
        (errors.RequestTooLargeError("too many events"), StepResult.WRITE_REJECTED),
        (errors.LocalProtocolError("no"), StepResult.WRITE_REJECTED),
    ],
)
def test_each_log_write_error_maps_to_its_command_state_machine_trigger(
    error: LandedError, step_result: StepResult
) -> None:
    assert classify_write_error(error) is step_result


@pytest.mark.parametrize(
    ("error", "step_result"),
    [
        (errors.ReadTimeoutError(), StepResult.READ_FAILED),
        (errors.ConnectionLostError(), StepResult.READ_FAILED),
        (errors.ConnectFailedError(), StepResult.READ_FAILED),
        (errors.PoolClosedError(), StepResult.READ_FAILED),
        (errors.BusyError(), StepResult.READ_FAILED),
        (StorageError("down"), StepResult.READ_FAILED),
        (errors.RemoteProtocolError("garbage"), StepResult.READ_FAILED),
        (errors.NotAllowedError(code=10001), StepResult.BROKEN),
        (errors.LocalProtocolError("no"), StepResult.BROKEN),
    ],
)
def test_each_log_read_error_is_classified_as_transient_or_permanent(
    error: LandedError, step_result: StepResult
) -> None:
    assert classify_read_error(error) is step_result


def test_a_command_that_stops_retrying_ends_unresolved_if_an_attempt_may_still_commit() -> None:
    assert all(
        choose_final_state(step_result, is_outcome_unknown=True) is End.UNRESOLVED
        for step_result in StepResult
    )
    assert choose_final_state(StepResult.CONFLICT, is_outcome_unknown=False) is End.CONFLICTED
    assert choose_final_state(StepResult.NOT_SENT, is_outcome_unknown=False) is End.UNAVAILABLE
    assert choose_final_state(StepResult.READ_FAILED, is_outcome_unknown=False) is End.UNAVAILABLE


@pytest.mark.parametrize(
    ("version", "client_seq", "status"),
    [
        (3, 4, AttemptStatus.LIVE),
        (4, 4, AttemptStatus.DEAD),
        (4, 5, AttemptStatus.CONTESTED),
        (9, 6, AttemptStatus.CONTESTED),
    ],
)
def test_a_write_of_unknown_outcome_is_classified_by_aggregate_version_and_client_sequence(
    version: int, client_seq: int, status: AttemptStatus
) -> None:
    attempt = WriteAttempt(client_seqs=(5,), guards=(3,))
    assert classify_attempt(attempt, [_view(version=version, client_seq=client_seq)])[0] is status


def test_one_changed_aggregate_decides_if_an_unanswered_multi_aggregate_write_failed_or_needs_a_check():
    attempt = WriteAttempt(client_seqs=(5, 1), guards=(3, 0))
    untouched = _view(version=3, client_seq=4)
    taken = _view(version=1, client_seq=0)
    contested = _view(version=1, client_seq=1)
    assert classify_attempt(attempt, [untouched, taken]) == (AttemptStatus.DEAD, ())
    assert classify_attempt(attempt, [untouched, contested]) == (AttemptStatus.CONTESTED, (1,))


def test_the_next_client_sequence_exceeds_every_sequence_known_to_be_used() -> None:
    assert next_seq(_view(version=0, client_seq=0)) == 1
    assert next_seq(_view(version=9, client_seq=6)) == 7
    assert next_seq(_view(version=9, client_seq=6, floor=40)) == 41
