"""The rules against a naive model: random changes that commit, stay in flight, or are rolled back."""

from __future__ import annotations

from collections import Counter

from hypothesis import given, settings

from landed.log.ids import AggregateKey, ClientId
from landed.log.model import (
    NEVER,
    AggregateClosed,
    AggregateMissing,
    Delete,
    Head,
    Mutation,
    NoEvents,
    ReservedType,
    SequenceInFlight,
    SequenceJump,
    SequenceTaken,
    Trim,
    TrimBeyondEnd,
    VersionConflict,
    Write,
)
from landed.log.model import Lifecycle as HeadLife
from landed.log.model.validation import (
    AdmittedChanges,
    validate_delete,
    validate_trim,
    validate_write,
)
from tests.unit.log.rules.changes import KEYS, histories, long_history
from tests.unit.log.rules.model import Model

JUMP_MAX = 6


class SimpleState:
    """The uncommitted state as plain as it can be: durable state, and steps in flight after it."""

    def __init__(self) -> None:
        self.heads: dict[AggregateKey, Head] = {}
        self.sequences: dict[tuple[AggregateKey, ClientId], int] = {}
        self.flying: list[tuple[Mutation, AdmittedChanges]] = []

    def head(self, key: AggregateKey) -> Head:
        for _, steps in reversed(self.flying):
            for step in steps:
                if step.key == key:
                    return step.head
        return self.heads.get(key, NEVER)

    def highest_seq(self, key: AggregateKey, client_id: ClientId) -> int:
        return self.sequences.get((key, client_id), 0)

    def in_flight(self, key: AggregateKey, client_id: ClientId) -> int | None:
        seqs = [
            step.highest_seq
            for change, steps in self.flying
            for step in steps
            if isinstance(change, Write) and change.client_id == client_id and step.key == key
        ]
        return max(seqs, default=None)

    def settle(self, count: int) -> None:
        for change, steps in self.flying[:count]:
            for step in steps:
                self.heads[step.key] = step.head
                if isinstance(change, Write):
                    pair = (step.key, change.client_id)
                    self.sequences[pair] = max(self.sequences.get(pair, 0), step.highest_seq)
        del self.flying[:count]


def validate(change: Mutation, uncommitted: SimpleState) -> object:
    if isinstance(change, Write):
        return validate_write(change, uncommitted, now_ms=1, seq_jump_max=JUMP_MAX)
    if isinstance(change, Trim):
        return validate_trim(change, uncommitted, now_ms=1)
    assert isinstance(change, Delete)
    return validate_delete(change, uncommitted, now_ms=1)


def assert_same_state(uncommitted: SimpleState, model: Model) -> None:
    for key in KEYS:
        head, lives = uncommitted.head(key), model.lives(key)
        assert head.generation == len(lives)
        if not lives:
            assert head == NEVER
            continue
        last = lives[-1]
        assert head.version == last.batches[-1].version
        assert head.event_seq == last.batches[-1].event_seqs[-1]
        assert head.first_version == last.first_version
        assert (head.lifecycle is HeadLife.DELETED) == (last.deleted is not None)
        if last.deleted is not None:
            assert (head.allow_recreate, head.allow_continuation) == last.deleted


@given(histories())
@settings(max_examples=60, deadline=None)
def test_the_logs_validation_of_random_changes_agrees_with_a_simple_reference_model(
    history: list[Mutation | int | None],
) -> None:
    compare(history)


def test_write_validation_agrees_with_a_reference_model_over_long_random_histories() -> None:
    seen: Counter[str] = Counter()
    for seed in range(150):
        seen += compare(long_history(seed))
    kinds = {
        *(NoEvents, ReservedType, SequenceTaken, SequenceInFlight, SequenceJump, VersionConflict),
        *(AggregateMissing, AggregateClosed, TrimBeyondEnd),
    }
    rare = {name for name in {kind.__name__ for kind in kinds} if seen[name] < 20}
    assert rare == set(), f"the histories must provoke every answer: {seen}"
    assert min(seen["admitted"], seen["without effect"]) > 100


def compare(history: list[Mutation | int | None]) -> Counter[str]:
    seen: Counter[str] = Counter()
    uncommitted, model = SimpleState(), Model(JUMP_MAX)
    for step in history:
        if step is None:
            uncommitted.flying.clear()
            model.roll_back()
        elif isinstance(step, int):
            uncommitted.settle(step)
            model.settle(step)
        else:
            result, expected = validate(step, uncommitted), model.take(step)
            if type(result) is not tuple:
                seen[type(result).__name__] += 1
                assert result == expected
                continue
            assert type(expected) is tuple
            if isinstance(step, Write):
                assert tuple(step.head.version for step in result) == expected
            seen["admitted" if result else "without effect"] += 1
            if result:
                uncommitted.flying.append((step, result))
        assert_same_state(uncommitted, model)
    for lifecycle in (lifecycle for key in KEYS for lifecycle in model.lives(key)):
        versions = [batch.version for batch in lifecycle.batches]
        assert versions == list(range(lifecycle.first, lifecycle.first + len(versions)))  # W10
        numbers = [number for batch in lifecycle.batches for number in batch.event_seqs]
        assert numbers == list(range(numbers[0], numbers[0] + len(numbers)))  # W11
    return seen
