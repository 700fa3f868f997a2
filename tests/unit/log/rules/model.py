"""A naive model of the log, written from the sentences of log-semantics and from nothing else.

It keeps every accepted change in one plain list, and finds every result by walking that list from
its beginning. Slow, and easy to believe.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from landed.log.ids import AggregateKey, ClientId
from landed.log.model import (
    AggregateClosed,
    AggregateMissing,
    Delete,
    DeletePart,
    Mutation,
    NoEvents,
    Part,
    Rejection,
    ReservedType,
    SequenceInFlight,
    SequenceJump,
    SequenceTaken,
    Trim,
    TrimBeyondEnd,
    VersionConflict,
    Write,
)


@dataclass
class ModelBatch:
    version: int
    client: ClientId
    seqs: list[int]
    event_seqs: list[int]
    is_durable: bool


@dataclass
class Lifecycle:
    batches: list[ModelBatch] = field(default_factory=list)
    first: int = 1
    first_version: int = 1
    deleted: tuple[bool, bool] | None = None
    """Whether it may be recreated, and whether counting then goes on."""


@dataclass
class Accepted:
    change: Mutation
    is_durable: bool = False


class Model:
    """The accepted changes, in order; those at the end may not be durable yet."""

    def __init__(self, seq_jump_max: int = 0) -> None:
        self.accepted: list[Accepted] = []
        self.seq_jump_max = seq_jump_max

    # --- what happens to the list

    def take(self, change: Mutation) -> tuple[int, ...] | Rejection:
        """Return the result of a change: its versions (none for trims and deletes), or the rejection."""
        rejection = self.rejection(change)
        if rejection is not None:
            return rejection
        if (
            isinstance(change, Trim)
            and change.keep_from <= self.lives(change.key)[-1].first_version
        ):
            return ()
        if isinstance(change, Write):
            change = change._replace(parts=tuple(part for part in change.parts if part.events))
        self.accepted.append(Accepted(change))
        if isinstance(change, Write):
            return tuple(self.lives(part.key)[-1].batches[-1].version for part in change.parts)
        return ()

    def settle(self, count: int) -> None:
        """The first ``count`` changes in flight are durable now."""
        for each in [each for each in self.accepted if not each.is_durable][:count]:
            each.is_durable = True

    def roll_back(self) -> None:
        """Nothing in flight was ever sent (C6)."""
        self.accepted = [each for each in self.accepted if each.is_durable]

    def durable(self) -> Model:
        """What readers may see (C2)."""
        visible = Model(self.seq_jump_max)
        visible.accepted = [each for each in self.accepted if each.is_durable]
        return visible

    # --- queries of the list

    def lives(self, key: AggregateKey) -> list[Lifecycle]:
        """Every life the key has had, its last one last."""
        lives: list[Lifecycle] = []
        for each in self.accepted:
            change = each.change
            if isinstance(change, Trim):
                if change.key == key:
                    lives[-1].first_version = change.keep_from
                continue
            for part in change.parts:
                if part.key != key:
                    continue
                if isinstance(change, Delete):
                    lives[-1].deleted = (part.allow_recreate, part.allow_continuation)  # type: ignore[union-attr]
                    continue
                if not lives or lives[-1].deleted is not None:
                    lives.append(self._next_life(lives))
                self._append(lives, change.client_id, part, each.is_durable)  # type: ignore[arg-type]
        return lives

    def _next_life(self, lives: list[Lifecycle]) -> Lifecycle:
        if lives and lives[-1].deleted is not None and lives[-1].deleted[1]:
            first = lives[-1].batches[-1].version + 1  # D8
            return Lifecycle(first=first, first_version=first)
        return Lifecycle()  # D9, and the very first life

    def _append(
        self, lives: list[Lifecycle], client: ClientId, part: Part, is_durable: bool
    ) -> None:
        lifecycle = lives[-1]
        before = lifecycle.batches[-1:]
        goes_on = len(lives) > 1 and lives[-2].deleted is not None and lives[-2].deleted[1]
        if not before and goes_on:
            before = lives[-2].batches[-1:]
        version = before[0].version + 1 if before else 1
        event_seq = before[0].event_seqs[-1] if before else 0
        seqs = [event.client_seq for event in part.events]
        numbers = [event_seq + n for n in range(1, len(seqs) + 1)]
        lifecycle.batches.append(ModelBatch(version, client, seqs, numbers, is_durable))

    def guard_version(self, key: AggregateKey) -> int:
        """W6: 0, or the newest version of the newest life, deleted or not."""
        lives = self.lives(key)
        return lives[-1].batches[-1].version if lives else 0

    def batches_of(self, key: AggregateKey, client: ClientId) -> list[ModelBatch]:
        return [b for lifecycle in self.lives(key) for b in lifecycle.batches if b.client == client]

    def highest_seq(self, key: AggregateKey, client: ClientId) -> int:
        """I2, I5, I15: the highest sequence of any event ever committed, over all lives."""
        durable = [b for b in self.batches_of(key, client) if b.is_durable]
        return max((seq for b in durable for seq in b.seqs), default=0)

    # --- the checks, in their order

    def rejection(self, change: Mutation) -> Rejection | None:
        """The first reason; a conflict with all others of its kind (M10)."""
        found = self._first_rejection(change)
        if not isinstance(found, VersionConflict) or isinstance(change, Trim):
            return found
        every = [self._guarded(part) for part in change.parts]
        return found._replace(others=tuple(tuple(c[:3]) for c in every if c and c.key != found.key))

    def _first_rejection(self, change: Mutation) -> Rejection | None:
        if isinstance(change, Trim):
            return self._trim(change)
        if isinstance(change, Delete):
            return self._delete(change)
        for part in change.parts:  # W2
            if len(part.events) == 0 and not part.only_expects:
                return NoEvents(part.key)
            for event in part.events:
                if event.type_major == 0:
                    return ReservedType(part.key, event.client_seq)
        if not any(part.events for part in change.parts):  # W22
            return NoEvents(change.parts[0].key)
        for part in change.parts:  # M3, W3
            if not part.events:
                lives = self.lives(part.key)
                if lives and lives[-1].deleted is not None:
                    return AggregateMissing(part.key)
                if (moved := self._guarded(part)) is not None:
                    return moved
                continue
            for check in (self._exists(part), self._guarded(part), self._fresh(part, change)):
                if check is not None:
                    return check
        return None

    def _exists(self, part: Part) -> Rejection | None:
        """W4."""
        lives = self.lives(part.key)
        if not lives:
            return None if part.allow_create else AggregateMissing(part.key)
        deleted = lives[-1].deleted
        if deleted is None:
            return None
        if not deleted[0]:
            return AggregateClosed(part.key)
        return None if part.allow_create else AggregateMissing(part.key)

    def _guarded(self, part: Part | DeletePart) -> VersionConflict | None:
        """W5."""
        current = self.guard_version(part.key)
        if part.expected_version is None or part.expected_version == current:
            return None
        return VersionConflict(part.key, part.expected_version, current)

    def _fresh(self, part: Part, write: Write) -> Rejection | None:
        """I3 to I9, and the bound on jumps."""
        if not part.enforce_sequence:
            return None
        lowest = min(event.client_seq for event in part.events)
        highest = max(event.client_seq for event in part.events)
        highest_seq = self.highest_seq(part.key, write.client_id)
        flying = [
            max(b.seqs) for b in self.batches_of(part.key, write.client_id) if not b.is_durable
        ]
        seen = max([highest_seq, *flying])
        if any(each >= lowest for each in flying):  # I9
            return SequenceInFlight(part.key, seen, lowest)
        if highest_seq != 0 and lowest <= highest_seq:  # I3, I8
            return SequenceTaken(part.key, highest_seq, lowest)
        if self.seq_jump_max and highest > seen + self.seq_jump_max:
            return SequenceJump(part.key, seen, highest)
        return None

    def _is_live(self, key: AggregateKey) -> bool:
        lives = self.lives(key)
        return bool(lives) and lives[-1].deleted is None

    def _trim(self, trim: Trim) -> Rejection | None:
        """T1."""
        if not self._is_live(trim.key):
            return AggregateMissing(trim.key)
        newest = self.guard_version(trim.key)
        if trim.keep_from > max(newest, self.lives(trim.key)[-1].first_version):
            return TrimBeyondEnd(trim.keep_from, newest)
        return None

    def _delete(self, delete: Delete) -> Rejection | None:
        """D2."""
        for part in delete.parts:
            if not self._is_live(part.key):
                return AggregateMissing(part.key)
        for part in delete.parts:
            if (moved := self._guarded(part)) is not None:
                return moved
        return None
