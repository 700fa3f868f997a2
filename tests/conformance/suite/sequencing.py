"""Requirements: client sequences, taken and in flight."""

from __future__ import annotations

from landed.log.model import (
    Appended,
    SequenceInFlight,
    SequenceJump,
    SequenceTaken,
    Unknown,
    VersionConflict,
    Write,
)
from tests.conformance.suite.registry import EngineControl, requirement
from tests.conformance.suite.trial import A, B, EngineUnderTest, count, expect, key, part, write


@requirement()
async def a_sequence_that_landed_is_taken(trial: EngineUnderTest) -> None:
    await trial.land(write(key(), 1))
    assert await trial.ask(write(key(), 1)) == SequenceTaken(key(), 1, 1)
    assert await trial.written(key()) == [(A, 1)]


@requirement()
async def highest_sequences_belong_to_one_client_on_one_aggregate(trial: EngineUnderTest) -> None:
    assert await trial.land(write(key(1), 1, client=A)) == 1
    assert await trial.land(write(key(1), 1, client=B)) == 2
    assert await trial.land(write(key(2), 1, client=A)) == 1


@requirement()
async def unenforced_writes_raise_the_highest_sequence_too(trial: EngineUnderTest) -> None:
    await trial.land(write(key(), 1, enforce=False))
    await trial.land(write(key(), 2, enforce=False))
    assert await trial.ask(write(key(), 1)) == SequenceTaken(key(), 2, 1)


@requirement()
async def unenforced_writes_are_never_rejected_and_never_lower_the_highest_sequence(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 10))
    for version, seq in enumerate((10, 10, 4), 2):
        assert await trial.land(write(key(), seq, enforce=False)) == version
    assert await trial.ask(write(key(), 10)) == SequenceTaken(key(), 10, 10)
    assert await trial.land(write(key(), 11)) == 5


@requirement()
async def skipped_sequences_are_skipped_permanently(trial: EngineUnderTest) -> None:
    await trial.land(write(key(), 5))
    await trial.land(write(key(), 9))
    assert await trial.ask(write(key(), 7)) == SequenceTaken(key(), 9, 7)


@requirement()
async def a_write_is_checked_by_its_lowest_and_recorded_by_its_highest(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 3))
    assert await trial.land(write(key(), 4, 4)) == 2
    await trial.land(write(key(), 5))
    assert await trial.ask(write(key(), 5, 6)) == SequenceTaken(key(), 5, 5)
    assert await trial.land(write(key(), 9, 6, 8)) == 4
    assert await trial.ask(write(key(), 7)) == SequenceTaken(key(), 9, 7)
    assert await trial.land(write(key(), 10)) == 5


@requirement()
async def a_rejected_write_leaves_its_sequence_free(trial: EngineUnderTest) -> None:
    await trial.land(write(key(), 1))
    assert await trial.ask(write(key(), 2, at=0)) == VersionConflict(key(), 0, 1)
    assert await trial.land(write(key(), 2, at=1)) == 2


@requirement()
async def of_copies_of_one_sequence_one_succeeds(trial: EngineUnderTest) -> None:
    responses = await trial.submit_all(write(key(), 1) for _ in range(16))
    assert count(Appended, responses) == 1
    assert count(SequenceTaken, responses) + count(SequenceInFlight, responses) == 15
    assert await trial.written(key()) == [(A, 1)]


@requirement(controls=(EngineControl.HOLD,))
async def a_sequence_in_flight_is_not_called_taken(trial: EngineUnderTest) -> None:
    trial.hold()
    first = trial.ask(write(key(), 5))
    second = trial.ask(write(key(), 5))
    trial.release()
    assert await first == Appended((1,))
    assert await second == SequenceInFlight(key(), 5, 5)
    assert await trial.ask(write(key(), 5)) == SequenceTaken(key(), 5, 5)


@requirement(controls=(EngineControl.HOLD,))
async def a_client_may_pipeline_rising_sequences(trial: EngineUnderTest) -> None:
    trial.hold()
    responses = trial.submit_all(write(key(), seq) for seq in (5, 6, 7))
    trial.release()
    assert await responses == [Appended((1,)), Appended((2,)), Appended((3,))]
    assert await trial.written(key()) == [(A, 5), (A, 6), (A, 7)]


@requirement(controls=(EngineControl.HOLD,))
async def a_resend_after_a_lost_response_is_not_duplicated(trial: EngineUnderTest) -> None:
    trial.hold()
    trial.ask(write(key(), 1)).cancel()
    assert await trial.ask(write(key(), 1)) == SequenceInFlight(key(), 1, 1)
    behind = trial.ask(write(key(2), 1))
    trial.release()
    assert await behind == Appended((1,))
    assert await trial.ask(write(key(), 1)) == SequenceTaken(key(), 1, 1)
    assert await trial.written(key()) == [(A, 1)]


@requirement()
async def replicas_with_one_client_id_can_identify_the_owner_of_a_sequence(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 1))
    theirs = await trial.land(write(key(), 2, at=1, value=b"A"))
    assert theirs == 2
    assert await trial.ask(write(key(), 2, at=2, value=b"B")) == SequenceTaken(key(), 2, 2)
    (batch,) = await trial.batches(key(), min_client_seq=2, max_client_seq=2, include_client=A)
    assert batch.events[0].value == b"A"
    assert await trial.land(write(key(), 3, at=2, value=b"B")) == 3


@requirement()
async def zero_is_no_sequence(trial: EngineUnderTest) -> None:
    assert await trial.land(write(key(), 0)) == 1
    assert await trial.land(write(key(), 0)) == 2
    assert await trial.land(write(key(), 0, 1)) == 3
    assert await trial.ask(write(key(), 0)) == SequenceTaken(key(), 1, 0)


@requirement(controls=(EngineControl.HOLD,))
async def an_enforced_zero_is_rejected_while_a_batch_of_the_pair_is_in_flight(
    trial: EngineUnderTest,
) -> None:
    trial.hold()
    first = trial.ask(write(key(), 0))
    second = trial.ask(write(key(), 0))
    other = trial.ask(write(key(), 0, client=B))
    trial.release()
    assert await first == Appended((1,))
    assert await second == SequenceInFlight(key(), 0, 0)
    assert await other == Appended((2,))
    assert await trial.land(write(key(), 0)) == 3


@requirement(controls=(EngineControl.HOLD,))
async def an_old_sequence_is_in_flight_while_a_newer_one_is(trial: EngineUnderTest) -> None:
    await trial.land(write(key(), 3))
    trial.hold()
    newer = trial.ask(write(key(), 4))
    old = trial.ask(write(key(), 2))
    trial.release()
    assert await newer == Appended((2,))
    assert await old == SequenceInFlight(key(), 4, 2)
    assert await trial.ask(write(key(), 2)) == SequenceTaken(key(), 4, 2)


@requirement(controls=(EngineControl.HOLD,))
async def a_low_sequence_in_flight_does_not_hide_the_highest_sequence(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 10))
    trial.hold()
    low = trial.ask(write(key(), 4, enforce=False))
    between = trial.ask(write(key(), 7))
    below = trial.ask(write(key(), 4))
    trial.release()
    assert await low == Appended((2,))
    assert await between == SequenceTaken(key(), 10, 7)
    assert await below == SequenceInFlight(key(), 10, 4)


@requirement(controls=(EngineControl.HOLD,), group_writes_max=1)
async def what_is_in_flight_is_exact_while_flushes_follow_one_another(
    trial: EngineUnderTest,
) -> None:
    trial.hold()
    high = trial.ask(write(key(), 9, enforce=False))
    low = trial.ask(write(key(), 2, enforce=False))
    assert await trial.ask(write(key(), 9)) == SequenceInFlight(key(), 9, 9)
    trial.release()
    assert await high == Appended((1,))
    if not low.done():
        expect(SequenceTaken, await trial.ask(write(key(), 3)))
    assert await low == Appended((2,))
    assert await trial.ask(write(key(), 2)) == SequenceTaken(key(), 9, 2)


@requirement(controls=(EngineControl.HOLD,))
async def a_guarded_resend_in_flight_is_a_conflict_first(trial: EngineUnderTest) -> None:
    trial.hold()
    first = trial.ask(write(key(), 1, at=0))
    same = trial.ask(write(key(), 1, at=0))
    refreshed = trial.ask(write(key(), 1, at=1))
    trial.release()
    assert await first == Appended((1,))
    assert await same == VersionConflict(key(), 0, 1)
    assert await refreshed == SequenceInFlight(key(), 1, 1)


@requirement(controls=(EngineControl.FAIL,))
async def a_write_that_failed_to_flush_leaves_its_sequence_free(trial: EngineUnderTest) -> None:
    await trial.land(write(key(), 1))
    trial.fail_next()
    expect(Unknown, await trial.ask(write(key(), 2)))
    assert await trial.land(write(key(), 2)) == 2


@requirement()
async def trims_and_deletes_touch_no_highest_sequence(trial: EngineUnderTest) -> None:
    await trial.land(write(key(), 1))
    await trial.land(write(key(), 2))
    await trial.trim(key(), 2)
    await trial.delete(key(), recreate=True)
    assert await trial.ask(write(key(), 2)) == SequenceTaken(key(), 2, 2)
    assert await trial.land(write(key(), 3)) == 1


@requirement(client_seq_jump_max=100)
async def a_highest_sequence_is_not_poisoned_by_one_absurd_number(trial: EngineUnderTest) -> None:
    await trial.land(write(key(), 5))
    assert await trial.ask(write(key(), 6, 106)) == SequenceJump(key(), 5, 106)
    assert await trial.land(write(key(), 105)) == 2
    assert await trial.land(write(key(), 10_000, enforce=False)) == 3
    assert await trial.ask(write(key(), 105)) == SequenceTaken(key(), 10_000, 105)


@requirement(controls=(EngineControl.HOLD,), client_seq_jump_max=100)
async def a_jump_is_measured_from_what_is_in_flight(trial: EngineUnderTest) -> None:
    trial.hold()
    responses = trial.submit_all(write(key(), seq) for seq in (100, 200, 301))
    trial.release()
    assert await responses == [Appended((1,)), Appended((2,)), SequenceJump(key(), 200, 301)]


@requirement()
async def every_part_has_its_own_highest_sequence(trial: EngineUnderTest) -> None:
    await trial.land(write(key(1), 5))
    response = await trial.ask(Write(A, (part(key(1), 6), part(key(2), 1))))
    assert response == Appended((2, 1))
    assert await trial.ask(write(key(1), 6)) == SequenceTaken(key(1), 6, 6)
    assert await trial.ask(write(key(2), 1)) == SequenceTaken(key(2), 1, 1)
    assert await trial.land(write(key(2), 2)) == 2
