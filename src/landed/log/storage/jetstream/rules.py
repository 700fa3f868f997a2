"""What follows from an answer of the stream, from a clock, and from a setting. Pure functions and tables."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import Any, Final

from landed.log.limits import MIB
from landed.log.rules import Appended, Deleted, LogResponse, Trimmed, Unknown


class Published(Enum):
    """What the stream said to one try to publish a message right behind the newest one known."""

    ACKNOWLEDGED = auto()
    REFUSED = auto()
    """Before it was handed to any replica."""
    OTHER_SEQUENCE = auto()
    """The stream's last sequence is another one: ours of an earlier try, another writer's, or a leader
    that has not caught up."""
    NO_ANSWER = auto()


class Found(Enum):
    """Whose message has the sequence that ours was to have."""

    OURS = auto()
    ANOTHERS = auto()
    NONE = auto()
    """None that could be read."""


class Outcome(Enum):
    """What became of a message."""

    LANDED = auto()
    DEPOSED = auto()
    """Another writer's message has its sequence, so it did not land and never will."""
    NOT_STORED = auto()
    IN_DOUBT = auto()
    """Ask again, with the same bytes for the same sequence."""


def outcome_of(said: Published, found: Found, *, was_in_doubt: bool) -> Outcome:
    """What became of a message after one more try (rule J1).

    After a try without an answer no refusal proves that the message did not land: the earlier try may
    still be on its way. Only another message with its sequence does.
    """
    if said is Published.ACKNOWLEDGED:
        return Outcome.LANDED
    if said is Published.OTHER_SEQUENCE:
        return _OF_SEQUENCE[found]
    if said is Published.REFUSED and not was_in_doubt:
        return Outcome.NOT_STORED
    return Outcome.IN_DOUBT


_OF_SEQUENCE: Final = {
    Found.OURS: Outcome.LANDED,
    Found.ANOTHERS: Outcome.DEPOSED,
    Found.NONE: Outcome.IN_DOUBT,
}

REFUSALS: Final = frozenset({10002, 10023, 10054})
"""Errors of JetStream that come before a message is handed to any replica: the account's or the server's
room is used up, or the message is too large. All others may come after it."""
OTHER_SEQUENCE: Final = 10071


# --- Who writes -----------------------------------------------------------------------------------

ANSWER_SHARE: Final = 0.9
"""Of a lease, for which the writer answers what is no commit; the rest is for clocks that run unevenly."""
RENEW_SHARE: Final = 0.25
"""Of a lease, after which a writer without work commits an empty message."""
LOOK_SHARE: Final = 0.1
"""Of a lease, after which a follower looks for news."""

_COMMITS: Final = (Appended, Trimmed, Deleted, Unknown)


def may_claim(newest_since_s: float, now_s: float, lease_s: float) -> bool:
    """Whether a node may try to become the writer (rule J3).

    Args:
        newest_since_s: since when it has known that nothing is newer than what it has.
        now_s: the time now, on the same clock.
        lease_s: how long a writer may be silent.
    """
    return now_s - newest_since_s >= lease_s


def may_answer(answer: LogResponse, committed_s: float, now_s: float, lease_s: float) -> bool:
    """Whether an answer may leave, although another node may have become the writer (rule J4).

    A commit proves itself. A read or a refusal is true only while no other node can have written, and none
    can before a lease has passed since the start of this node's last commit.
    """
    return isinstance(answer, _COMMITS) or now_s - committed_s < ANSWER_SHARE * lease_s


# --- Settings that lose data ----------------------------------------------------------------------

REPLICAS: Final = 3
STREAM: Final[Mapping[str, Any]] = {
    "retention": "limits",
    "storage": "file",
    "num_replicas": REPLICAS,
    "discard": "new",
    "max_age": 0,
    "max_msgs": -1,
    "max_bytes": -1,
    "max_msgs_per_subject": -1,
    "allow_direct": True,
}
"""What a stream must be set to, or it drops what was acknowledged (rule J8)."""


def faults_of_stream(config: Mapping[str, Any], subjects: list[str]) -> list[str]:
    """The settings of a stream with which a log would lose data, each with the right value."""
    wanted = {**STREAM, "subjects": subjects}
    return [
        f"{name}={config.get(name)!r} must be {value!r}"
        for name, value in wanted.items()
        if config.get(name, 0 if name == "max_age" else None) != value
    ]


# --- Snapshots ------------------------------------------------------------------------------------

_DUE: Final = ((0.0, 4, 64 * MIB), (600.0, 16, 1), (86_400.0, 1 << 30, 1))
"""Seconds since the last snapshot, and how much must have changed since: one part of the file in so many,
and at least so many bytes. A snapshot is a copy of the whole file, so a large log makes fewer."""


def is_snapshot_due(changed_bytes: int, file_bytes: int, since_s: float) -> bool:
    """Whether enough has changed for another snapshot (rule J10)."""
    return any(
        since_s >= after_s and changed_bytes >= max(file_bytes // share, least)
        for after_s, share, least in _DUE
    )
