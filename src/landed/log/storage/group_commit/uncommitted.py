"""The uncommitted state: what readers may see, and every admitted change ahead of it.

Bounded: aggregate states and highest sequences are caches in front of the store, evicted by least
recent use. What is asked and not here is *cold*, and never guessed.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from typing import Final

from landed.log.protocol.codec import encode_events
from landed.log.rules import (
    NEVER,
    AggregateClosed,
    AggregateMissing,
    Delete,
    FeedKind,
    Head,
    Lifecycle,
    Mutation,
    Rejection,
    Trim,
    TrimBeyondEnd,
)
from landed.log.rules.judge import AdmittedChanges, check_version_and_sequence
from landed.log.rules.writes import PlainWrite, keys_of
from landed.log.storage.aggregate_state import AggregateState
from landed.log.storage.group_commit.group import Group, WriterOfAggregate
from landed.log.storage.group_commit.lru import cut
from landed.log.storage.interface import Staged, Stored
from landed.shared.ids import AggregateKey, ClientId

# An enumeration's members are looked up slowly.
_LIVE: Final = Lifecycle.LIVE
_WRITTEN: Final = FeedKind.WRITTEN


class CacheMiss(Exception):  # noqa: N818  # a signal between two modules, not an error
    """The rules asked for something that is not in memory; nothing was decided."""


class UncommittedState:
    """Heads, highest sequences and sequences in flight, as the rules see them; and the visible heads beneath.

    A change is first *ahead* (accepted, in flight) and then *visible*. Heads are replaced, never
    changed, so "is a change of this aggregate in flight" is a question of identity.

    Of each pair the highest sequence is kept in one place only, if it is known: the one that wrote
    last in the aggregate's aggregate state, every other in ``_sequences``.
    """

    def __init__(self, *, heads_max: int, sequences_max: int) -> None:
        # Plain dicts in the order of use, by taking out and putting back: an OrderedDict needs
        # a hundred bytes more for each aggregate.
        self._states: dict[bytes, AggregateState] = {}
        self._sequences: dict[WriterOfAggregate, int] = {}
        self._flying: deque[Group] = deque()
        """Groups with accepted changes that are not visible yet, in order."""
        self._lookups = 0
        self._heads_max = heads_max
        self._sequences_max = sequences_max
        self._published: list[Group] | None = None

    # --- the rules' view

    def head(self, key: AggregateKey) -> Head:
        """The head with every accepted change in it. Raises CacheMiss."""
        state = self._states.get(key.packed)
        if state is None:
            raise CacheMiss
        return state.accepted

    def highest_seq(self, key: AggregateKey, client_id: ClientId) -> int:
        """The pair's visible highest sequence, 0 if none. Raises CacheMiss."""
        highest_seq = self._known_seq(key.packed, client_id.int)
        if highest_seq is None:
            raise CacheMiss
        return highest_seq

    def _known_seq(self, packed: bytes, client: int) -> int | None:
        state = self._states.get(packed)
        if state is not None and state.client == client:
            return state.highest_seq
        is_new = state is not None and state.visible.lifecycle is Lifecycle.NEVER
        return self._sequences.get((packed, client), 0 if is_new else None)

    def in_flight(self, key: AggregateKey, client_id: ClientId) -> int | None:
        """The highest client_seq of the pair's batches in flight; None if there are none."""
        state = self._states.get(key.packed)
        if state is None or state.accepted is state.visible:
            return None
        if state.ahead_client == client_id.int:
            return state.ahead_seq
        pair = (key.packed, client_id.int)
        found = [group.highest_seq(pair) for group in self._flying]
        return max([seq for seq in found if seq is not None], default=None)

    # --- the readers' view

    def visible(self, key: AggregateKey) -> Head:
        """The head readers may see. Raises CacheMiss."""
        state = self._states.get(key.packed)
        if state is None:
            raise CacheMiss
        self._use(state)
        return state.visible

    def is_ahead(self, key: AggregateKey) -> bool:
        """Say whether a change of the aggregate is in flight."""
        state = self._states.get(key.packed)
        return state is not None and state.accepted is not state.visible

    def may_withdraw(self, refusal: Rejection, change: Mutation) -> bool:
        """Say whether a refusal could become untrue if what is in flight is rolled back.

        A version conflict stands all the same: the loser appended nothing either way (rule W19).
        """
        may_change = isinstance(refusal, AggregateClosed | AggregateMissing | TrimBeyondEnd)
        return may_change and any(map(self.is_ahead, keys_of(change)))

    # --- changes

    def begin(self, group: Group) -> None:
        """Take note of a group: what is accepted from now on is added to it."""
        self._flying.append(group)

    def accept_plain(
        self, write: PlainWrite, now_ms: int, position: int, seq_jump_max: int
    ) -> Staged | None:
        """Judge the commonest write and put it ahead in one step.

        It is the first of its aggregate, or goes to a living one from the client that wrote to it
        last and made all that is in flight there. Any other write, one that is refused, and one
        whose aggregate is cold, is left to the caller: the answer is None, and nothing has changed.

        Args:
            now_ms: server time to stamp, milliseconds since 1970.
            position: in the feed, to be taken if the write is admitted.
            seq_jump_max: as for ``validate_write``.
        """
        state = self._states.get(write.packed_key)
        if state is None:
            return None
        before, client = state.accepted, write.client_id.int
        version, last_client = before.version, before.last_client
        if before is NEVER and write.allow_create:
            last_client = write.client_id
        elif before.lifecycle is not _LIVE or state.client != client or last_client.int != client:
            return None
        in_flight = None
        if before is not state.visible:
            if state.ahead_client != client:
                return None
            in_flight = state.ahead_seq
        seq, _, event_id, event_ms, type_major, type_minor, value, iv = write.event
        if type_major == 0:
            return None
        key, taken = state.key, state.highest_seq
        refusal = check_version_and_sequence(
            key, write.expected_version, version, seq, seq, taken, in_flight, seq_jump_max
        )
        if refusal is not None:
            return None
        event_seq = before.event_seq + 1
        event = (seq, event_seq, event_id, event_ms, type_major, type_minor, value, iv)
        try:
            body = encode_events((event,))
        except (TypeError, OverflowError):
            return None  # the store says what is wrong with it
        if state.used_in != self._lookups:
            self._use(state)
        head = Head(
            _LIVE,
            before.generation or 1,
            version + 1,
            event_seq,
            before.first_version or 1,
            False,
            False,
            now_ms,
            last_client,
            write.user_id,
        )
        state.accepted = head
        state.ahead_client = client
        state.ahead_seq = seq
        return Staged(key, _WRITTEN, position, head, body, seq, state)

    def accept(self, steps: AdmittedChanges, client_id: ClientId | None) -> list[AggregateState]:
        """Put admitted steps ahead, which are added to the newest group next; return whose.

        ``client_id``: of a write, else None.
        """
        client = None if client_id is None else client_id.int
        found = []
        for key, head, highest_seq in steps:
            state = self._states[key.packed]
            self._use(state)
            if state.accepted is state.visible:
                state.ahead_client = client
            elif state.ahead_client != client or highest_seq < state.ahead_seq:
                state.ahead_client = None
            state.ahead_seq = highest_seq
            state.accepted = head
            found.append(state)
        return found

    def publish(self, group: Group) -> None:
        """Make the eldest group visible, all of it in this one call (rules C2, M7)."""
        self._flying.popleft()
        if self._published is not None:
            self._published.append(group)
        for staged in group.staged:
            state, head, highest_seq = staged.state, staged.head, staged.highest_seq
            if staged.appended is not None:
                client_id = head.last_client
                if state.client != client_id.int:
                    self._raise_other(state, staged.key, client_id, highest_seq)
                elif highest_seq > state.highest_seq:
                    state.highest_seq = highest_seq
            state.visible = head

    def _raise_other(
        self, state: AggregateState, key: AggregateKey, client_id: ClientId, seq: int
    ) -> None:
        """Raise a highest sequence that is known elsewhere; one that is not stays to be looked up (I5, I18)."""
        highest_seq = self._sequences.pop((key.packed, client_id.int), None)
        if highest_seq is None:
            if state.visible.lifecycle is not Lifecycle.NEVER:
                return
            highest_seq = 0
        self._keep_sequence(state, key, client_id, max(highest_seq, seq))

    def _keep_sequence(
        self, state: AggregateState, key: AggregateKey, client_id: ClientId, highest_seq: int
    ) -> None:
        """Keep a pair's highest sequence in the aggregate state, and that of the pair it held among the others."""
        if state.client is not None and state.client != client_id.int:
            self._sequences[key.packed, state.client] = state.highest_seq
        state.client = client_id.int
        state.highest_seq = highest_seq

    def roll_back(self) -> None:
        """Return to the visible state, as if nothing in flight had been sent (rule C6)."""
        for group in self._flying:
            for staged in group.staged:
                staged.state.accepted = staged.state.visible
        self._flying.clear()

    # --- cold and warm

    def cold_parts(
        self, request: Mutation | PlainWrite
    ) -> tuple[list[AggregateKey], list[tuple[AggregateKey, ClientId]]]:
        """List what must be looked up before a change can be judged."""
        if isinstance(request, PlainWrite):
            state, client_id = self._states.get(request.packed_key), request.client_id
            key = request.key if state is None else state.key
            is_known = self._known_seq(request.packed_key, client_id.int) is not None
            return ([key] if state is None else []), ([] if is_known else [(key, client_id)])
        if isinstance(request, Trim):
            return ([] if self._is_warm(request.key) else [request.key]), []
        if isinstance(request, Delete):
            return [part.key for part in request.parts if not self._is_warm(part.key)], []
        keys, pairs, client = [], [], request.client_id.int
        for part in request.parts:
            if not self._is_warm(part.key):
                keys.append(part.key)
            if part.enforce_sequence and self._known_seq(part.key.packed, client) is None:
                pairs.append((part.key, request.client_id))
        return keys, pairs

    def _use(self, state: AggregateState) -> None:
        """Move an aggregate away from eviction. Once after each lookup will do: only lookups fill the cache."""
        if state.used_in != self._lookups:
            state.used_in = self._lookups
            self._states[state.key.packed] = self._states.pop(state.key.packed)

    def _is_warm(self, key: AggregateKey) -> bool:
        return key.packed in self._states

    def expect(self) -> None:
        """A lookup starts: remember the sequences that are published while it runs."""
        self._published = []

    def give_up(self) -> None:
        """A lookup failed: nothing needs to be remembered for it any more."""
        self._published = None

    def learn(
        self,
        keys: Iterable[AggregateKey],
        pairs: Iterable[tuple[AggregateKey, ClientId]],
        stored: Stored,
    ) -> None:
        """Take in what a lookup found; what it did not find was never written.

        No head changes while it is looked up: it is looked up because it is cold, a change is
        judged on a warm head only, and no key is looked up twice at once (see ``Loader.want``). A
        highest sequence may rise meanwhile, since writes that do not enforce their sequence do
        without it: hence the higher of what was found and what was published.
        """
        self._lookups += 1
        for key in keys:
            new = self._states[key.packed] = AggregateState(key, stored.heads.get(key, NEVER))
            new.row = stored.rows.get(key.packed)
        published = self._published or ()
        for key, client_id in pairs:
            pair = (key.packed, client_id.int)
            highest_seq = stored.sequences.get((key, client_id), 0)
            for group in published:
                highest_seq = max(highest_seq, group.highest_seq(pair) or 0)
            state = self._states.get(key.packed)
            if state is None:
                self._sequences[pair] = highest_seq
            else:
                self._sequences.pop(pair, None)
                self._keep_sequence(state, key, client_id, highest_seq)
        self._published = None

    def evict(self, needed: Iterable[WriterOfAggregate] = ()) -> None:
        """Drop the least recently used beyond the bounds; never a head with a change in flight.

        ``needed`` by changes that wait stays too: it must still be there when they are judged.
        """
        states = cut(self._states, self._heads_max)
        sequences = cut(self._sequences, self._sequences_max)
        if states is self._states and sequences is self._sequences:
            return
        for group in self._flying:
            for staged in group.staged:
                states.setdefault(staged.key.packed, staged.state)
        for pair in needed:
            if pair[0] in self._states:
                states[pair[0]] = self._states[pair[0]]
            if pair in self._sequences:
                sequences[pair] = self._sequences[pair]
        self._states, self._sequences = states, sequences
