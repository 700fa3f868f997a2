"""A group of changes is judged inside its transaction, in the order of arrival."""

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


class AnswerWhen(Enum):
    """When an answer may be given, and what becomes of it if the commit fails."""

    REFUSED = "at once"
    ADMITTED = "after the commit; if it fails, it is not true"
    LEANING = "after the commit; if it fails, the change is judged again"


class ChangeVerdict(NamedTuple):
    """What the rules say of one change."""

    arrival: WaitingChange
    answer: LogResponse
    fate: AnswerWhen


class Judged(NamedTuple):
    """A group whose keys are locked, judged on what the database holds."""

    verdicts: list[ChangeVerdict]
    uncommitted: UncommittedState
    """With everything admitted ahead."""
    group: Group
    """What is to be written; empty if nothing was admitted."""


def pairs_of(changes: Iterable[Mutation]) -> Pairs:
    """The pairs whose highest sequences a group needs: of all its writes, since each may raise its highest sequence."""
    pairs = {
        (part.key, change.client_id): None
        for change in changes
        if isinstance(change, Write)
        for part in change.parts
    }
    return list(pairs)


def judge(
    arrivals: Sequence[WaitingChange],
    keys: Sequence[AggregateKey],
    pairs: Pairs,
    stored: Stored,
    *,
    time: ServerTime,
    limits: Limits,
    position: int,
) -> Judged:
    """Judge changes one after the other, each on top of those admitted before it.

    Args:
        arrivals: in order; the keys of all of them are locked.
        keys: all that they name.
        pairs: all that write.
        stored: what the database holds of them, read under the locks.
        time: of this process. A stamp is never below the last one of its aggregates either, which
            another process may have given.
        limits: of this process.
        position: in the feed, after which the group's own begin.
    """
    uncommitted = UncommittedState(heads_max=len(keys), sequences_max=len(pairs))
    uncommitted.expect()
    uncommitted.learn(keys, pairs, stored)
    group = Group()
    uncommitted.begin(group)
    verdicts: list[ChangeVerdict] = []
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
            refusal = cast("Rejection", result)
            leans = uncommitted.may_withdraw(refusal, change)
            fate = AnswerWhen.LEANING if leans else AnswerWhen.REFUSED
            verdicts.append(ChangeVerdict(arrival, refusal, fate))
            continue
        steps = cast("AdmittedChanges", result)
        if not steps:
            # A trim without effect: its first version may be that of a trim of this very group (C5,
            # T3).
            leans = uncommitted.is_ahead(cast("Trim", change).key)
            fate = AnswerWhen.LEANING if leans else AnswerWhen.REFUSED
            verdicts.append(ChangeVerdict(arrival, Trimmed(), fate))
            continue
        answer: LogResponse
        if isinstance(change, Write):
            states = uncommitted.accept(steps, change.client_id)
            position = group.add_write(change, steps, states, position)
            answer = Appended(tuple([step.head.version for step in steps]))
        else:
            states = uncommitted.accept(steps, None)
            position = group.add_other(change, steps, states, position)
            answer = Trimmed() if isinstance(change, Trim) else Deleted()
        verdicts.append(ChangeVerdict(arrival, answer, AnswerWhen.ADMITTED))
    return Judged(verdicts, uncommitted, group)
