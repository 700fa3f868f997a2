"""Which shard, and whether a request can be routed at all (rules G2, G6, M9)."""

from __future__ import annotations

from dataclasses import replace
from uuid import UUID

import pytest

from landed.log.ids import AggregateKey, ClientId
from landed.log.limits import Limits
from landed.log.model import ANY, Delete, DeletePart, Event, Misrouted, Part, Write
from landed.log.model.validation import check_routing, shard_of

CLIENT = ClientId(UUID(int=7))
LARGE = 2**128 - 1


def key(org: int, type: int, id: int) -> AggregateKey:
    return AggregateKey(UUID(int=org), UUID(int=type), UUID(int=id))


def write(*keys: AggregateKey) -> Write:
    event = Event.new(1, b"", client_seq=1, event_id=None)
    return Write(CLIENT, tuple(Part(each, (event,), ANY, True, True) for each in keys))


@pytest.mark.parametrize(
    ("rule", "part"), [("org_id", 0), ("aggregate_type_id", 1), ("aggregate_id", 2)]
)
def test_an_aggregates_log_partition_is_the_configured_part_of_its_key_modulo_the_partition_count(
    rule: str, part: int
) -> None:
    limits = replace(Limits(), num_shards=7, routing_rule=rule)
    for number in (0, 6, 7, 2**64 + 3, LARGE):
        parts = [5, 5, 5]
        parts[part] = number
        assert shard_of(key(*parts), limits) == number % 7


def test_routing_rejects_a_write_to_aggregates_in_different_log_partitions() -> None:
    limits = replace(Limits(), num_shards=4)
    assert check_routing(write(key(1, 1, 1), key(9, 9, 5)), limits) is None
    result = check_routing(write(key(1, 1, 1), key(1, 1, 2)), limits)
    assert result == Misrouted(False, 4, "the aggregates are on different shards")
    assert check_routing(write(key(1, 1, 1), key(1, 1, 2)), Limits()) is None


def test_routing_rejects_a_write_or_delete_that_lists_no_aggregates() -> None:
    for request in (Write(CLIENT, ()), Delete(CLIENT, ())):
        result = check_routing(request, Limits())
        assert result is not None
        assert (result.is_nothing, result.num_shards) == (True, 1)


def test_routing_rejects_a_write_or_delete_that_lists_an_aggregate_twice() -> None:
    twice = DeletePart(key(1, 1, 1), None, False, False)
    for request in (write(key(1, 1, 1), key(1, 1, 1)), Delete(CLIENT, (twice, twice))):
        result = check_routing(request, Limits())
        assert result is not None
        assert result.is_nothing is True
    assert check_routing(write(key(1, 1, 1)), Limits()) is None
