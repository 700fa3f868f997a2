"""Rules of the log and its engine, broken."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from landed.log.model import ANY, SequenceInFlight, SequenceTaken, VersionConflict
from landed.log.storage.group_commit import uncommitted, writer
from landed.log.storage.group_commit.uncommitted import UncommittedState
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.memory import MemoryStore
from tests.simulation.mutations.grounds import FLEET
from tests.simulation.mutations.mutation import Mutation, Swap, mutation
from tests.simulation.mutations.trims_and_deletes import TRIMS_AND_DELETES

_rule: Final = partial(mutation, ground=FLEET)


class _StateWithout:
    """An uncommitted state that keeps something from the rules."""

    def __init__(self, uncommitted: Any, **hidden: Any) -> None:
        self._uncommitted = uncommitted
        self._hidden = hidden

    def __getattr__(self, name: str) -> Any:
        return self._hidden.get(name) or getattr(self._uncommitted, name)


@_rule(
    rule="The expected version is checked before the sequence",
    patch="validation checks the sequence first",
    caught_by="expected_version_is_checked_before_sequence",
)
def guard_after_sequence(swap: Swap) -> None:
    judge = swap.sound(writer, "validate_write")

    def swapped(write: Any, uncommitted: Any, **rest: Any) -> Any:
        parts = tuple(part._replace(expected_version=ANY) for part in write.parts)
        result = judge(write._replace(parts=parts), uncommitted, **rest)
        is_sequence = isinstance(result, SequenceTaken | SequenceInFlight)
        return result if is_sequence else judge(write, uncommitted, **rest)

    swap(writer, "validate_write", swapped)


@_rule(
    rule="A write is rejected unless its expected version is the current one",
    patch="validation accepts every expected version",
    caught_by="every_success_is_in_the_log",
)
def version_not_validated(swap: Swap) -> None:
    judge = swap.sound(writer, "validate_write")

    def unguarded(write: Any, uncommitted: Any, **rest: Any) -> Any:
        parts = tuple(part._replace(expected_version=ANY) for part in write.parts)
        return judge(write._replace(parts=parts), uncommitted, **rest)

    swap(writer, "validate_write", unguarded)


@_rule(
    rule="The fast path validates a write like any other",
    patch="a write with its client's next sequence skips the version and sequence checks",
    caught_by="every_success_is_in_the_log",
)
def common_write_not_validated(swap: Swap) -> None:
    swap(uncommitted, "check_version_and_sequence", lambda *numbers: None)


@_rule(
    rule="A sequence that was written is rejected permanently",
    patch="validation sees no highest sequence",
    caught_by="an_unguarded_write_commits_once",
)
def sequences_not_validated(swap: Swap) -> None:
    judge = swap.sound(writer, "validate_write")

    def forgetful(write: Any, uncommitted: Any, **rest: Any) -> Any:
        return judge(
            write, _StateWithout(uncommitted, highest_seq=lambda key, client_id: 0), **rest
        )

    swap(writer, "validate_write", forgetful)


@_rule(
    rule="A sequence that is accepted but not yet durable is neither free nor taken",
    patch="validation sees nothing in flight",
    caught_by="an_unguarded_write_commits_once",
)
def in_flight_not_validated(swap: Swap) -> None:
    judge = swap.sound(writer, "validate_write")

    def blind(write: Any, uncommitted: Any, **rest: Any) -> Any:
        return judge(
            write, _StateWithout(uncommitted, in_flight=lambda key, client_id: None), **rest
        )

    swap(writer, "validate_write", blind)


@_rule(
    rule="All parts of a write are applied, or none",
    patch="the store saves only the first part of a flush",
    caught_by="a_transfer_is_atomic",
)
def half_a_transfer(swap: Swap) -> None:
    commit = MemoryStore.commit

    def half(self: MemoryStore, group: Sequence[Any]) -> None:
        commit(self, group[:1])

    swap(MemoryStore, "commit", half)


@_rule(
    rule="Nothing is acknowledged before it is durable",
    patch="a failed flush is reported as a success",
    caught_by="every_success_is_in_the_log",
)
def acknowledged_before_durable(swap: Swap) -> None:
    roll_back = GroupCommitWriter._roll_back

    def claims_success(self: GroupCommitWriter, error: Any) -> None:
        for group in list(self._groups):
            for done, response in zip(group.callbacks, group.responses, strict=True):
                done(response)
            group.callbacks.clear()
        roll_back(self, error)

    swap(GroupCommitWriter, "_roll_back", claims_success)


@_rule(
    rule="A rolled-back change leaves no trace in the uncommitted state",
    patch="a failed flush leaves its heads accepted",
    caught_by="every_request_completes_without_faults",
)
def nothing_rolled_back(swap: Swap) -> None:
    def nothing(self: UncommittedState) -> None:
        self._pending.clear()

    swap(UncommittedState, "roll_back", nothing)


@_rule(
    rule="The highest sequence is updated when its batch becomes visible",
    patch="publishing a group does not update the highest sequences",
    caught_by="an_unguarded_write_commits_once",
)
def sequences_not_raised(swap: Swap) -> None:
    publish = UncommittedState.publish

    def lowered(self: UncommittedState, group: Any) -> None:
        group.staged = [replace(staged, highest_seq=0) for staged in group.staged]
        publish(self, group)

    swap(UncommittedState, "publish", lowered)


@_rule(
    rule="A rejected write does not consume its sequence",
    patch="a conflict raises the highest sequence",
    caught_by="expected_version_is_checked_before_sequence",
)
def conflict_consumes_its_sequence(swap: Swap) -> None:
    refuse = GroupCommitWriter._reject

    def consuming(
        self: GroupCommitWriter, change: Any, rejection: Any, done: Any, *, is_revalidation: bool
    ) -> None:
        if isinstance(rejection, VersionConflict):
            for part in change.parts:
                pair = (part.key.packed, change.client_id.int)
                state = self._uncommitted._states[part.key.packed]
                known = state.highest_seq if state.client == pair[1] else 0
                known = max(known, self._uncommitted._sequences.pop(pair, 0))
                highest = max(event.client_seq for event in part.events)
                self._uncommitted._cache_sequence(
                    state, part.key, change.client_id, max(known, highest)
                )
        refuse(self, change, rejection, done, is_revalidation=is_revalidation)

    swap(GroupCommitWriter, "_reject", consuming)


@_rule(
    rule="The feed reports every change once, in an order that agrees with each aggregate's",
    patch="a feed page omits all but the first entry of a flush",
    caught_by="the_feed_agrees_with_the_log",
)
def feed_steps_over_a_change(swap: Swap) -> None:
    commit = MemoryStore.commit

    def stepping(self: MemoryStore, group: Sequence[Any]) -> None:
        commit(self, group)
        if len(group) > 1:
            del self._entries[-1]

    swap(MemoryStore, "commit", stepping)


@_rule(
    rule="A writer stops when the outcome of its commit is unknown",
    patch="the commit is treated as rolled back",
    caught_by="at_the_moment",
)
def unknown_commit_rolled_back(swap: Swap) -> None:
    swap(GroupCommitWriter, "_stop", GroupCommitWriter._roll_back)


@_rule(
    rule="A position in the log is never reused",
    patch="a restarted writer counts from zero",
    caught_by="at_the_moment",
)
def positions_reused(swap: Swap) -> None:
    open_store = MemoryStore.open
    swap(MemoryStore, "open", lambda self: (0, open_store(self)[1]))


LAW: Final[tuple[Mutation, ...]] = (
    guard_after_sequence,
    version_not_validated,
    common_write_not_validated,
    sequences_not_validated,
    in_flight_not_validated,
    half_a_transfer,
    acknowledged_before_durable,
    nothing_rolled_back,
    sequences_not_raised,
    conflict_consumes_its_sequence,
    feed_steps_over_a_change,
    unknown_commit_rolled_back,
    positions_reused,
    *TRIMS_AND_DELETES,
)
