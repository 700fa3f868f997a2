"""What the engine remembers of an aggregate is bounded, and small."""

from __future__ import annotations

from uuid import UUID

import pytest
from msgspec.structs import replace

from landed.log.ids import AggregateKey, ClientId
from landed.log.model import Event, Lifecycle, Write
from landed.log.model.validation import AggregateChange
from landed.log.storage.group_commit.uncommitted import (
    WRITERS_MAX,
    CacheMiss,
    ClientIdCache,
    Group,
    UncommittedState,
)
from landed.log.storage.interface import Stored


def key(number: int) -> AggregateKey:
    return AggregateKey(UUID(int=1), UUID(int=2), UUID(int=number))


def write_by(client: int) -> Write:
    event = Event.new(1, b"x", client_seq=1, event_id=None)
    return Write.to(key(1), [event], client_id=UUID(int=client), expected_version=None)


def test_the_client_id_cache_interns_equal_ids_and_leaves_the_write_otherwise_unchanged():
    writers = ClientIdCache()
    first, second, other = write_by(7), write_by(7), write_by(8)
    assert writers.shared(first) is first
    shared = writers.shared(second)
    assert shared == second
    assert shared.client_id is first.client_id
    assert writers.shared(other).client_id == ClientId(UUID(int=8))


def test_the_client_id_cache_stays_bounded_for_any_number_of_clients():
    writers = ClientIdCache()
    for client in range(3 * WRITERS_MAX):
        writers.shared(write_by(client))
        assert len(writers._known) <= WRITERS_MAX + 1


def test_the_aggregate_and_sequence_caches_evict_least_recently_used_entries_near_their_size_limits():
    uncommitted = UncommittedState(heads_max=128, sequences_max=128)
    clients = [ClientId(UUID(int=number)) for number in (7, 8, 9)]
    for number in range(1000):
        pairs = [(key(number), client) for client in clients]
        uncommitted.finish_lookup([key(number)], pairs, Stored({}, {}))
        assert [uncommitted.highest_seq(*pair) for pair in pairs] == [0, 0, 0]
        uncommitted.visible(key(0))
        uncommitted.evict()
        assert len(uncommitted._states) <= 136
        assert len(uncommitted._sequences) <= 136
    assert uncommitted.visible(key(0)) == uncommitted.visible(key(999))
    with pytest.raises(CacheMiss):
        uncommitted.visible(key(1))


def test_the_highest_uncommitted_sequence_is_tracked_when_later_writes_have_lower_sequences():
    uncommitted = UncommittedState(heads_max=8, sequences_max=8)
    uncommitted.finish_lookup([key(1)], [], Stored({}, {}))
    client = ClientId(UUID(int=7))
    groups = [Group(), Group(), Group()]
    for version, (group, seq) in enumerate(zip(groups, (10, 5, 7), strict=True), start=1):
        head = replace(
            uncommitted.head(key(1)), lifecycle=Lifecycle.LIVE, version=version, last_client=client
        )
        steps = (AggregateChange(key(1), head, seq),)
        uncommitted.begin(group)
        group.add_write(write_by(7), steps, uncommitted.accept(steps, client), version - 1)
    in_flight = []
    for group in groups:
        in_flight.append(uncommitted.in_flight(key(1), client))
        uncommitted.publish(group)
    assert in_flight == [10, 7, 7]
    assert uncommitted.in_flight(key(1), client) is None
    assert uncommitted.highest_seq(key(1), client) == 10


def test_cache_eviction_keeps_the_metadata_of_an_aggregate_with_an_uncommitted_write():
    uncommitted = UncommittedState(heads_max=1, sequences_max=1)
    uncommitted.finish_lookup([key(1)], [], Stored({}, {}))
    head = uncommitted.visible(key(1))
    group = Group()
    newer = replace(head, lifecycle=Lifecycle.LIVE, version=1)
    steps = (AggregateChange(key(1), newer, 1),)
    uncommitted.begin(group)
    group.add_write(write_by(7), steps, uncommitted.accept(steps, None), 0)
    uncommitted.finish_lookup([key(2), key(3)], [], Stored({}, {}))
    uncommitted.evict()
    assert (uncommitted.visible(key(1)), uncommitted.head(key(1))) == (head, newer)
