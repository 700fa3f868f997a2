"""Validation of a group of changes inside its transaction."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import Enum
from typing import NamedTuple, cast

from landed.log.limits import Limits
from landed.log.rules import (
    Appended,
    Deleted,
    LogResponse,
    Mutation,
    Rejection,
    Trim,
    Trimmed,
    Write,
)
from landed.log.rules.judge import AdmittedChanges, validate_delete, validate_trim, validate_write
from landed.log.rules.writes import keys_of
from landed.log.storage.group_commit.group import Group
from landed.log.storage.group_commit.uncommitted import UncommittedState
from landed.log.storage.group_commit.waiting import WaitingChange
from landed.log.storage.interface import Stored
from landed.shared.clock import ServerTime
from landed.shared.ids import AggregateKey, ClientId

Pairs = list[tuple[AggregateKey, ClientId]]


class ResponseTiming(Enum):
    """When a response can be sent, and what happens to it if the commit fails."""

    IMMEDIATE = "immediately"
    ACCEPTED = "after the commit, if it succeeds"
    DEPENDENT = "after the commit; if it fails, the change is validated again"


class ChangeResult(NamedTuple):
    """The validation result for one change."""

    arrival: WaitingChange
    response: LogResponse
    timing: ResponseTiming


class ValidatedGroup(NamedTuple):
    """A locked group that has been validated against the stored state."""

    results: list[ChangeResult]
    uncommitted: UncommittedState
    """The state including all accepted changes."""
    group: Group
    """The accepted changes to write. May be empty."""


def collect_pairs(changes: Iterable[Mutation]) -> Pairs:
    """Return the distinct (aggregate, client) pairs of all writes."""
    pairs = {
        (part.key, change.client_id): None
        for change in changes
        if isinstance(change, Write)
        for part in change.parts
    }
    return list(pairs)


def validate_group(
    arrivals: Sequence[WaitingChange],
    keys: Sequence[AggregateKey],
    pairs: Pairs,
    stored: Stored,
    *,
    time: ServerTime,
    limits: Limits,
    position: int,
) -> ValidatedGroup:
    """Validate changes in order, each against the state that includes earlier accepted ones.

    Args:
        arrivals: The changes. All their aggregates must be locked.
        keys: The aggregates that they affect.
        pairs: The (aggregate, client) pairs of the writes.
        stored: The state that was read under the locks.
        time: The timestamp source. A timestamp is never earlier than the aggregate's last one,
            which another process may have assigned.
        limits: This process's limits.
        position: The feed position after which the group's entries start.
    """
    uncommitted = UncommittedState(heads_max=len(keys), sequences_max=len(pairs))
    uncommitted.begin_lookup()
    uncommitted.finish_lookup(keys, pairs, stored)
    group = Group()
    uncommitted.begin(group)
    results: list[ChangeResult] = []
    stamp = time.stamp()
    for arrival in arrivals:
        change = arrival.change
        now_ms = max([stamp, *[uncommitted.head(key).last_ms for key in keys_of(change)]])
        result: AdmittedChanges | Rejection
        if isinstance(change, Write):
            result = validate_write(
                change, uncommitted, now_ms=now_ms, seq_jump_max=limits.client_seq_jump_max
            )
        elif isinstance(change, Trim):
            result = validate_trim(change, uncommitted, now_ms=now_ms)
        else:
            result = validate_delete(change, uncommitted, now_ms=now_ms)
        if type(result) is not tuple:
            rejection = cast("Rejection", result)
            is_dependent = uncommitted.depends_on_uncommitted(rejection, change)
            timing = ResponseTiming.DEPENDENT if is_dependent else ResponseTiming.IMMEDIATE
            results.append(ChangeResult(arrival, rejection, timing))
            continue
        steps = cast("AdmittedChanges", result)
        if not steps:
            # A no-op trim may depend on an earlier trim in this group (rules C5, T3).
            is_dependent = uncommitted.has_pending(cast("Trim", change).key)
            timing = ResponseTiming.DEPENDENT if is_dependent else ResponseTiming.IMMEDIATE
            results.append(ChangeResult(arrival, Trimmed(), timing))
            continue
        response: LogResponse
        if isinstance(change, Write):
            states = uncommitted.accept(steps, change.client_id)
            position = group.add_write(change, steps, states, position)
            response = Appended(tuple([step.head.version for step in steps]))
        else:
            states = uncommitted.accept(steps, None)
            position = group.add_other(change, steps, states, position)
            response = Trimmed() if isinstance(change, Trim) else Deleted()
        results.append(ChangeResult(arrival, response, ResponseTiming.ACCEPTED))
    return ValidatedGroup(results, uncommitted, group)
