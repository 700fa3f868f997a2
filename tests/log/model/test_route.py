"""Mapping an aggregate to its shard."""

from __future__ import annotations

from dataclasses import replace
from uuid import UUID

import pytest

from landed.log.ids import AggregateKey
from landed.log.limits import Limits
from landed.log.model.validation import shard_of

LARGE = 2**128 - 1


def key(org: int, type: int, id: int) -> AggregateKey:
    return AggregateKey(UUID(int=org), UUID(int=type), UUID(int=id))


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
