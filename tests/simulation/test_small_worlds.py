"""Every order of everything in runs that are small enough, on the product's own tables."""

from __future__ import annotations

import json
from contextlib import ExitStack

import pytest

from landed.log.commands import steps
from landed.log.commands.transitions import (
    TRANSITIONS,
    End,
    NextSequence,
    Step,
    StepResult,
    Transition,
)
from landed.log.model import ANY
from landed.log.model import validation as validation_module
from tests.mutations.command import search_small
from tests.mutations.mutation import Break, Swap
from tests.mutations.response_index import fold_not_indexed, index_not_queried, write_not_indexed
from tests.mutations.write_loop import (
    decided_only_once,
    other_id_counts_as_own,
    taken_is_believed,
    unknown_is_not_sent,
    unknown_not_reported,
)
from tests.small_worlds import state
from tests.small_worlds.search import search, searching
from tests.small_worlds.state import Size

SMALL = Size(calls=2, faults=1)
"""A first call and one retry of each of two requests, and one fault: seconds."""

STATES_MAX = 10_000
"""Nearest to the beginning, among which a broken rule must show."""


def test_the_model_checker_finds_no_violation_with_two_requests_one_retry_each_and_one_fault():
    searched = search(SMALL)
    assert searched.broken is None, [searched.sentence, *searched.way]
    # Fewer would mean that something cannot happen any more that could.
    assert searched.states > 8_000
    assert searched.steps > 20_000
    assert searched.ends > 0


@pytest.mark.long
def test_the_model_checker_finds_no_violation_in_over_100000_states_at_its_default_bounds():
    searched = search(Size())
    assert searched.broken is None, [searched.sentence, *searched.way]
    assert searched.states > 100_000


def test_the_model_checker_reports_its_progress():
    shown = [searched.states for searched in searching(Size(calls=1, faults=0), every=50)]
    assert len(shown) > 2


def test_the_model_checker_finds_no_violation_in_a_model_without_faults():
    searched = search(Size(calls=1, faults=0))
    assert searched.broken is None
    assert searched.states < 500


def test_the_model_checker_prints_the_state_count(monkeypatch, capsys):
    monkeypatch.setattr(state, "Size", lambda: Size(calls=1, faults=0))
    assert search_small(as_json=False) == 0
    first, second = capsys.readouterr().out.splitlines()
    assert first.startswith("2 requests, 1 calls of each, 2 sendings of a call, 2 replicas")
    assert " states, " in second
    assert second.endswith(": clean")


def test_the_model_checker_prints_the_path_to_a_violation(monkeypatch, capsys):
    monkeypatch.setattr(state, "Size", lambda: SMALL)
    with ExitStack() as stack:
        conflict_is_done(Swap(stack))
        assert search_small(as_json=True) == 1
    reported = json.loads(capsys.readouterr().out)
    assert reported["broken"] == "a_success_matches_the_log"
    assert len(reported["way"]) > 3


# --- and it notices


def version_not_validated(swap: Swap) -> None:
    judge = validation_module.validate_write

    def unguarded(write, uncommitted, **rest):
        parts = tuple(part._replace(expected_version=ANY) for part in write.parts)
        return judge(write._replace(parts=parts), uncommitted, **rest)

    swap(validation_module, "validate_write", unguarded)


def sequence_not_validated(swap: Swap) -> None:
    judge = validation_module.validate_write

    def unnumbered(write, uncommitted, **rest):
        parts = tuple(part._replace(enforce_sequence=False) for part in write.parts)
        return judge(write._replace(parts=parts), uncommitted, **rest)

    swap(validation_module, "validate_write", unnumbered)


def neither_is_validated(swap: Swap) -> None:
    version_not_validated(swap)
    sequence_not_validated(swap)


@pytest.mark.parametrize("breaks", [version_not_validated, sequence_not_validated])
def test_either_the_expected_version_or_the_client_sequence_alone_prevents_duplicate_events(
    breaks: Break,
):
    """With one client id for all replicas, either of them alone prevents a doubled event."""
    with ExitStack() as stack:
        breaks(Swap(stack))
        assert search(SMALL, states_max=STATES_MAX).broken is None


def conflict_is_done(swap: Swap) -> None:
    swap.entry(
        TRANSITIONS, (Step.SEND, StepResult.CONFLICT), Transition(NextSequence.KEEP, Step.RESOLVE)
    )


def other_request_settles(swap: Swap) -> None:
    """Behind the guard a sequence is never contested: so both have to go for it to be seen."""
    version_not_validated(swap)
    swap.entry(
        TRANSITIONS,
        (Step.VERIFY, StepResult.OTHER_REQUEST),
        Transition(NextSequence.KEEP, Step.RESOLVE),
    )


def in_flight_is_landed(swap: Swap) -> None:
    """Behind the guard nothing is ever in flight: so both have to go for it to be seen."""
    version_not_validated(swap)
    swap.entry(
        TRANSITIONS, (Step.SEND, StepResult.IN_FLIGHT), Transition(NextSequence.KEEP, Step.RECORD)
    )


def unknown_is_decided_anew(swap: Swap) -> None:
    """Neither looked for nor weighed: a fresh sequence on fresh state."""
    recognise = steps._recognize

    def overlooking(call):
        return StepResult.NO_HIT if call.last_sent is StepResult.UNKNOWN else recognise(call)

    async def validate_nothing(call):
        call.unknown = ()
        return StepResult.DEAD

    swap(steps, "_recognize", overlooking)
    swap.entry(steps.STEPS, Step.EVALUATE, validate_nothing)


def busy_gives_up(swap: Swap) -> None:
    swap.entry(
        TRANSITIONS, (Step.SEND, StepResult.UNKNOWN), Transition(NextSequence.HOLD, End.CONFLICTED)
    )


BROKEN = {
    "a_request_commits_at_most_once": [
        index_not_queried.breaks,
        write_not_indexed.breaks,
        fold_not_indexed.breaks,
        unknown_is_decided_anew,
        neither_is_validated,
    ],
    "a_success_matches_the_log": [
        taken_is_believed.breaks,
        decided_only_once.breaks,
        conflict_is_done,
        other_request_settles,
        in_flight_is_landed,
    ],
    "a_request_reported_not_applied_never_commits": [
        unknown_is_not_sent.breaks,
        unknown_not_reported.breaks,
        busy_gives_up,
    ],
    "no_request_needs_an_operator": [
        other_id_counts_as_own.breaks,
    ],
}


@pytest.mark.parametrize(
    ("promise", "breaks"),
    [
        pytest.param(promise, breaks, id=breaks.__name__)
        for promise, rules in BROKEN.items()
        for breaks in rules
    ],
)
def test_the_model_checker_reports_the_expected_invariant_violation_for_each_injected_bug(
    promise: str, breaks: Break
):
    with ExitStack() as stack:
        breaks(Swap(stack))
        searched = search(SMALL, states_max=STATES_MAX)
    assert searched.broken == promise, searched.sentence
    assert searched.way
