"""The transition table is complete, and only evidence resolves an unknown outcome."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from landed.effects.models import TERMINAL, EffectState
from landed.effects.transitions import (
    TABLE,
    EffectSituation,
    LateMove,
    TransitionKind,
    Trigger,
    decide,
    late,
)

STANDINGS = st.builds(
    EffectSituation,
    state=st.sampled_from(EffectState),
    has_unknown_attempt=st.booleans(),
    may_resend=st.booleans(),
    is_response_final_for_all=st.booleans(),
    is_key_consulted_first=st.booleans(),
    is_cancelling=st.booleans(),
)
HAPPENINGS = st.sampled_from(Trigger)

# What resolves an unknown outcome: a success, a final absence, a tombstone, or an operator.
EVIDENCE = {
    Trigger.SUCCESS,
    Trigger.PRESENT,
    Trigger.ALREADY_COMPLETED,
    Trigger.ABSENT_FENCED,
    Trigger.TOMBSTONED,
    Trigger.DECIDED_SUCCEEDED,
    Trigger.GIVEN_UP,
}


@given(HAPPENINGS, STANDINGS)
def test_every_trigger_in_every_effect_state_either_makes_a_transition_or_keeps_the_state(
    happening: Trigger, situation: EffectSituation
) -> None:
    verdict = decide(happening, situation)
    assert (verdict.kind is TransitionKind.MOVE) or verdict.to is situation.state


@given(HAPPENINGS, STANDINGS)
def test_an_effect_never_leaves_a_terminal_state(
    happening: Trigger, situation: EffectSituation
) -> None:
    if situation.state in TERMINAL:
        assert decide(happening, situation).to is situation.state


@given(HAPPENINGS, STANDINGS)
def test_an_effect_with_an_unknown_outcome_finishes_only_on_conclusive_evidence_or_a_decision(
    happening: Trigger, situation: EffectSituation
) -> None:
    if situation.state is EffectState.UNKNOWN and decide(happening, situation).to in TERMINAL:
        speaks = happening in (Trigger.REJECTED, Trigger.FENCED) and (
            not situation.has_unknown_attempt
            or situation.is_response_final_for_all
            or situation.is_key_consulted_first
        )
        assert happening in EVIDENCE or speaks


@given(HAPPENINGS, STANDINGS)
def test_an_effect_enters_the_sending_state_only_when_an_attempt_begins(
    happening: Trigger, situation: EffectSituation
) -> None:
    if (
        decide(happening, situation).to is EffectState.SENDING
        and situation.state is not EffectState.SENDING
    ):
        assert happening is Trigger.BEGIN


@pytest.mark.parametrize("happening", [Trigger.NOT_SENT, Trigger.NOT_EXECUTED])
def test_an_effect_with_an_earlier_unknown_attempt_stays_unknown_if_a_later_one_was_not_executed(
    happening: Trigger,
) -> None:
    sending = EffectSituation(state=EffectState.SENDING, has_unknown_attempt=True)
    assert EffectState.UNKNOWN is decide(happening, sending).to
    sure = EffectSituation(state=EffectState.SENDING, has_unknown_attempt=False)
    assert EffectState.RETRY is decide(happening, sure).to


def test_an_ambiguous_abandoned_or_in_flight_attempt_moves_the_effect_to_unknown() -> None:
    sending = EffectSituation(state=EffectState.SENDING, has_unknown_attempt=False)
    for happening in (Trigger.AMBIGUOUS, Trigger.ABANDONED, Trigger.IN_FLIGHT):
        assert EffectState.UNKNOWN is decide(happening, sending).to


def test_an_unknown_effect_is_sent_again_only_if_the_contract_allows_it() -> None:
    assert (
        TransitionKind.REJECT
        is decide(
            Trigger.BEGIN, EffectSituation(state=EffectState.UNKNOWN, has_unknown_attempt=True)
        ).kind
    )
    allowed = EffectSituation(state=EffectState.UNKNOWN, has_unknown_attempt=True, may_resend=True)
    assert EffectState.SENDING is decide(Trigger.BEGIN, allowed).to


def test_the_expected_effect_transitions_table_covers_every_trigger_and_has_seven_columns() -> None:
    assert set(Trigger) == set(TABLE)
    assert {7} == {len(row.split()) for row in TABLE.values()}


@given(HAPPENINGS, st.sampled_from(EffectState), st.booleans(), st.booleans())
def test_a_late_outcome_of_an_attempt_never_changes_an_effects_terminal_state(
    happening: Trigger, state: EffectState, is_newest: bool, is_same_result: bool
) -> None:
    move = late(happening, state, is_newest=is_newest, is_same_result=is_same_result)
    if state in TERMINAL:
        assert move in (LateMove.RECORD, LateMove.CONTRADICT)


def test_a_late_success_confirms_an_unknown_effect_and_is_flagged_as_a_conflict_on_a_rejected_one() -> (
    None
):
    assert LateMove.CONFIRM is late(
        Trigger.SUCCESS, EffectState.UNKNOWN, is_newest=True, is_same_result=True
    )
    for state in (EffectState.REJECTED, EffectState.FENCED, EffectState.CANCELLED):
        assert LateMove.CONTRADICT is late(
            Trigger.SUCCESS, state, is_newest=True, is_same_result=True
        )
