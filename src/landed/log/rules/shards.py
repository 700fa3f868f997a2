"""Which shard a key belongs to, and whether the keys of a request lie together."""

from __future__ import annotations

from typing import Final

from landed.log.limits import AGGREGATES_MAX, ROUTING_RULES, Limits
from landed.log.rules.answers import Misrouted
from landed.log.rules.writes import Delete, Write
from landed.shared.ids import AggregateKey

_ID_BYTES: Final = 16


def shard_of(key: AggregateKey, limits: Limits) -> int:
    """Return the shard of a key, 0-based: its routing id modulo the shard count, never a hash (rule G2).

    Clients place aggregates together by choosing their ids.
    """
    start = _ID_BYTES * ROUTING_RULES.index(limits.routing_rule)
    return int.from_bytes(key.packed[start : start + _ID_BYTES]) % limits.num_shards


def check_routing(request: Write | Delete, limits: Limits) -> Misrouted | None:
    """Say why a request of several keys cannot be routed; None if it can (rules M2, G6).

    A key named twice is malformed (rule M9). A server refuses it when it reads the request; a caller
    inside the process is told here, before any state is looked at.
    """
    parts = request.parts
    if len(parts) == 1:
        return None
    if not parts:
        return Misrouted(True, limits.num_shards, "the request names no aggregate")
    if len(parts) > AGGREGATES_MAX:
        text = f"a request names at most {AGGREGATES_MAX} aggregates"
        return Misrouted(False, limits.num_shards, text)
    keys = {part.key for part in parts}
    if len(keys) != len(parts):
        return Misrouted(True, limits.num_shards, "an aggregate is named twice in one request")
    if limits.num_shards > 1 and len({shard_of(key, limits) for key in keys}) > 1:
        return Misrouted(False, limits.num_shards, "the aggregates lie on different shards")
    return None
