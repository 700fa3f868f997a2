"""The bounds of a log and its server in one frozen table, each with its reason.

``--set name=value`` changes any of them for one process.
Sizes are bytes, times are seconds unless the name says otherwise.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, fields, replace

from landed.shared.errors import ConfigurationError

MIB = 1024 * 1024
EVENTS_MAX = 16_384
"""Events of one write. Each costs a server some microseconds in which it answers nobody else."""
AGGREGATES_MAX = 4_096
"""Aggregates of one write or delete, likewise."""
_AT_LEAST_ONE = (
    "max_request_size",
    "max_frame_size",
    "group_writes_max",
    "queued_writes_max",
    "queued_bytes_max",
    "readers_max",
    "num_shards",
    "connections_max",
    "handshakes_max",
    "address_handshakes_max",
    "connection_requests_max",
    "unfiltered_watches_max",
)
"""With 0 of them a process would start and serve nothing."""
ROUTING_RULES = ("org_id", "aggregate_type_id", "aggregate_id")
"""The parts of a key, in their order."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """The bounds of one process."""

    # --- wire
    max_request_size: int = 16 * MIB
    """Body of a request; the reference server's own bound."""
    max_frame_size: int = 64 * MIB
    """Body of any answer; what the published clients accept at most."""
    max_response_size: int = 1 * MIB
    """Page budget, encoded bytes. Not a hard cap: one batch always fits (rule R8)."""

    # --- log
    client_seq_jump_max: int = 2**32
    """How far above the highest sequence an enforced sequence may lie; 0 lifts the bound. A highest
    sequence is never lowered, so one absurd number would close the pair for good."""
    num_shards: int = 1
    """Frozen by the first start on a data directory (rule G3)."""
    routing_rule: str = "aggregate_id"
    """Which part of the key picks the shard: org_id, aggregate_type_id or aggregate_id."""

    # --- engines
    group_writes_max: int = 4096
    """Changes that share one flush. Bounds the length of a commit and what a failed one fails."""
    group_bytes_max: int = 16 * MIB
    """Event bytes that share one flush, likewise."""
    inline_commit_ms: float = 3.0
    """While commits take less, they run on the event loop's own thread: handing one over and back
    costs more than a fast disk's flush. Otherwise the loop's thread still writes the rows and hands
    over only the flush, while that takes less for each 64 changes, and less than 16 times as long
    in all. 0: always on a thread of their own."""
    inline_lookup_ms: float = 1.0
    """The same for looking up aggregates that are not in memory, such as new ones."""
    queued_writes_max: int = 65_536
    """Accepted but not durable; above it the answer is busy (11000)."""
    queued_bytes_max: int = 128 * MIB
    """The same in bytes, so that memory stays bounded whatever the size of a write."""
    cached_heads_max: int = 106_496
    """Heads kept in memory; the rest is read back when touched. A hundred thousand and some: a
    server then stays below 150 MB, however many aggregates its log has."""
    cached_sequences_max: int = 106_496
    """Highest sequences kept in memory, likewise, besides that of each aggregate's last writer,
    which comes with its head."""
    replayed_max: int = 65_536
    """Entries that the SQLite engine replays when it is opened after a kill, about: half a second.
    Heads are written so seldom that this many may be dirty; fewer would cost each change more."""
    readers_max: int = 4
    """Reading threads, each with its own connection; more than the cores gains nothing."""
    reclaim_after_s: float = 60.0
    """How long dead batches stay on the disk; dropping them one by one would slow writers."""
    feed_wait_max_s: float = 30.0
    """Longest wait of one feed request; below the clients' response timeout."""
    feed_poll_s: float = 0.05
    """On PostgreSQL: how often waiting feed requests look for what other processes committed."""
    lock_wait_s: float = 1.0
    """On PostgreSQL: how long a group waits for an aggregate's lock; then who needs it is busy."""
    commit_wait_s: float = 5.0
    """On PostgreSQL: how long changes wait behind one commit, of a lost standby perhaps; then they
    are busy, and so is who comes after them, until it is through."""

    # --- server
    connections_max: int = 4096
    """Above it a new connection is closed at once."""
    handshakes_max: int = 1024
    """Connections whose TLS handshake is not finished; one more ends the oldest of them."""
    address_handshakes_max: int = 256
    """The same from one address, behind which a whole shop may be."""
    handshake_timeout_s: float = 5.0
    """A client that does not finish its TLS handshake by then is gone."""
    connection_requests_max: int = 256
    """Requests of one connection executed or waiting; reading pauses above it."""
    unfiltered_watches_max: int = 64
    """Watches without aggregate ids per caller, or per address if callers are not authenticated.
    Further ones get a busy response."""
    admitted_bytes_max: int = 32 * MIB
    """Request bytes in memory over all connections; reading pauses above it. While it is worked on, a
    request takes up to four times its bytes."""
    unsent_bytes_max: int = 80 * MIB
    """Answers one client has not taken yet; above one whole frame, so that a frame always fits."""
    idle_timeout_s: float = 30.0
    """A connection without a request, or one that does not finish sending it, is closed."""
    send_timeout_s: float = 30.0
    """A client that takes no byte of its answers for so long is dropped."""
    drain_timeout_s: float = 2.0
    """After its last answer a connection is read on for so long, and what comes is thrown away:
    closing over unread input sends a reset, which can destroy the answer."""
    shutdown_grace_s: float = 10.0
    """After SIGTERM, what was received whole is finished within this time."""

    def __post_init__(self) -> None:
        """Refuse what nothing could be served with.

        Raises:
            ConfigurationError: a bound of 0 that has to be 1 or more, or no such rule.
        """
        for name in _AT_LEAST_ONE:
            if getattr(self, name) < 1:
                raise ConfigurationError(f"{name} is 1 or more: {getattr(self, name)}")
        if self.routing_rule not in ROUTING_RULES:
            known = ", ".join(ROUTING_RULES)
            raise ConfigurationError(f"routing_rule is one of {known}: {self.routing_rule!r}")


def with_settings(limits: Limits, settings: Iterable[str]) -> Limits:
    """Apply ``name=value`` settings, as ``--set`` takes them.

    Raises:
        ConfigurationError: no such limit, or not a value of its kind.
    """
    kinds = {field.name: field.type for field in fields(Limits)}
    changes: dict[str, object] = {}
    for setting in settings:
        name, equals, text = setting.partition("=")
        if not equals or name not in kinds:
            raise ConfigurationError(
                f"--set takes limit=value; {setting!r} is not one of: " + ", ".join(sorted(kinds))
            )
        try:
            changes[name] = _parse(str(kinds[name]), text)
        except ValueError:
            raise ConfigurationError(
                f"{name} takes a value of kind {kinds[name]}: {text!r}"
            ) from None
    return replace(limits, **changes)  # type: ignore[arg-type]  # checked against the fields above


def _parse(kind: str, text: str) -> object:
    if kind == "int":
        number = int(text.replace("_", ""))
        if number < 0:
            raise ValueError(text)
        return number
    if kind == "float":
        seconds = float(text)
        if not 0 <= seconds < float("inf"):
            raise ValueError(text)
        return seconds
    return text
