"""Mapping of aggregate keys to shards."""

from __future__ import annotations

from typing import Final

from landed.log.limits import AGGREGATES_MAX, ROUTING_RULES, Limits
from landed.log.rules.answers import Misrouted
from landed.log.rules.writes import Delete, Write
from landed.shared.ids import AggregateKey

_ID_BYTES: Final = 16


def shard_of(key: AggregateKey, limits: Limits) -> int:
    """Return the key's 0-based shard, which is its routing ID modulo the shard count (rule G2).

    The ID is not hashed, so clients can co-locate aggregates by choosing their IDs.
    """
    start = _ID_BYTES * ROUTING_RULES.index(limits.routing_rule)
    return int.from_bytes(key.packed[start : start + _ID_BYTES]) % limits.num_shards


def check_routing(request: Write | Delete, limits: Limits) -> Misrouted | None:
    """Return a rejection if the request cannot be routed to one shard (rules M2, G6).

    A duplicate key is also rejected (rule M9). A server detects that while decoding, but in-process
    callers rely on this check.
    """
    parts = request.parts
    if len(parts) == 1:
        return None
    if not parts:
        return Misrouted(True, limits.num_shards, "the request contains no aggregates")
    if len(parts) > AGGREGATES_MAX:
        text = f"a request can contain at most {AGGREGATES_MAX} aggregates"
        return Misrouted(False, limits.num_shards, text)
    keys = {part.key for part in parts}
    if len(keys) != len(parts):
        return Misrouted(True, limits.num_shards, "the request contains the same aggregate twice")
    if limits.num_shards > 1 and len({shard_of(key, limits) for key in keys}) > 1:
        return Misrouted(False, limits.num_shards, "the aggregates are on different shards")
    return None
