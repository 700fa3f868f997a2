"""Pure rules for publish outcomes, leases, stream settings and snapshot timing."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import Any, Final

from landed.log.limits import MIB
from landed.log.model import Appended, Deleted, LogResponse, Trimmed, Unknown


class PublishResult(Enum):
    """JetStream's response to publishing a message at an expected sequence number."""

    ACKNOWLEDGED = auto()
    REJECTED = auto()
    """Rejected before it reached any replica."""
    OTHER_SEQUENCE = auto()
    """The stream's last sequence was not the expected one.

    The cause may be an earlier attempt, another node's message, or a stream leader that has not
    caught up.
    """
    NO_RESPONSE = auto()


class SequenceOwner(Enum):
    """The publisher of a message in the JetStream stream: this node, another node or unknown.

    A node checks this after a publish, to find out whether its own message was stored.
    """

    OURS = auto()
    OTHER_NODE = auto()
    NONE = auto()
    """No message could be read."""


class Outcome(Enum):
    """The conclusion about whether JetStream stored a published message."""

    LANDED = auto()
    DEPOSED = auto()
    """Another node's message has the sequence, so this message can never be stored."""
    NOT_STORED = auto()
    UNKNOWN = auto()
    """The outcome is unknown. Retry with the same bytes and expected sequence."""


def classify_publish(result: PublishResult, found: SequenceOwner, *, was_unknown: bool) -> Outcome:
    """Decide whether JetStream stored a published message: yes, no or unknown.

    Args:
        result: JetStream's response to the latest attempt to publish the message.
        found: Which node's message is stored at the sequence number that the attempt used.
        was_unknown: Whether an earlier attempt got no response. That attempt may still be stored,
            so a rejection of the latest one leaves the outcome unknown.
    """
    if result is PublishResult.ACKNOWLEDGED:
        return Outcome.LANDED
    if result is PublishResult.OTHER_SEQUENCE:
        return _OF_SEQUENCE[found]
    if result is PublishResult.REJECTED and not was_unknown:
        return Outcome.NOT_STORED
    return Outcome.UNKNOWN


_OF_SEQUENCE: Final = {
    SequenceOwner.OURS: Outcome.LANDED,
    SequenceOwner.OTHER_NODE: Outcome.DEPOSED,
    SequenceOwner.NONE: Outcome.UNKNOWN,
}

REJECTION_CODES: Final = frozenset({10002, 10023, 10054})
"""JetStream error codes that occur before replication: account or server storage is full, or the
message is too large.

All other errors may occur after replication.
"""
OTHER_SEQUENCE: Final = 10071


# --- Leadership

RESPONSE_SHARE: Final = 0.9
"""Fraction of a lease during which the leader serves reads. The rest allows for clock drift."""
RENEW_SHARE: Final = 0.25
"""Fraction of a lease after which an idle leader commits an empty message."""
POLL_SHARE: Final = 0.1
"""A follower's polling interval, as a fraction of the lease."""

_COMMITS: Final = (Appended, Trimmed, Deleted, Unknown)


def may_claim(newest_since_s: float, now_s: float, lease_s: float) -> bool:
    """Return whether the cluster's leader has been silent long enough to be replaced.

    Args:
        newest_since_s: The time, in seconds, at which this node last saw a new message in the
            JetStream stream.
        now_s: The current time on the same clock.
        lease_s: The seconds of silence after which the leader may be replaced.
    """
    return now_s - newest_since_s >= lease_s


def may_respond(response: LogResponse, committed_s: float, now_s: float, lease_s: float) -> bool:
    """Return whether this node may send ``response``, given that it may no longer be the leader.

    After each commit, the leader cannot be replaced for ``lease_s`` seconds. The result of a commit
    is always safe to send. Any other response could be stale, so it is allowed only during the
    first 90% of that period.

    Args:
        response: The response to send.
        committed_s: The time, in seconds, at which this node's last commit began.
        now_s: The current time on the same clock.
        lease_s: The number of seconds during which no other node can become the leader.
    """
    return isinstance(response, _COMMITS) or now_s - committed_s < RESPONSE_SHARE * lease_s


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
"""Stream settings that are required to retain acknowledged messages (rule J8)."""


def find_config_problems(config: Mapping[str, Any], subjects: list[str]) -> list[str]:
    """Return a message for each stream setting that could lose data, with its required value."""
    wanted = {**STREAM, "subjects": subjects}
    return [
        f"{name}={config.get(name)!r} must be {value!r}"
        for name, value in wanted.items()
        if config.get(name, 0 if name == "max_age" else None) != value
    ]


# --- Snapshots ------------------------------------------------------------------------------------

_DUE: Final = ((0.0, 4, 64 * MIB), (600.0, 16, 1), (86_400.0, 1 << 30, 1))
"""Snapshot thresholds: (seconds since the last snapshot, file size divisor, minimum bytes changed).

A snapshot copies the whole file, so larger logs take them less often.
"""


def is_snapshot_due(changed_bytes: int, file_bytes: int, since_s: float) -> bool:
    """Return whether enough data has changed to upload a new snapshot of the log's SQLite file.

    Args:
        changed_bytes: The amount of data written since the previous snapshot.
        file_bytes: The size of the SQLite file.
        since_s: The number of seconds since the previous snapshot.
    """
    return any(
        since_s >= after_s and changed_bytes >= max(file_bytes // share, least)
        for after_s, share, least in _DUE
    )
