"""Commands, their outcomes, and the configuration of ``SafeLoop``.

Every outcome has ``applied``, which states whether this call's attempts changed the log. An unknown
outcome is never reported as not applied.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from functools import lru_cache
from hashlib import sha256
from typing import Final, NamedTuple
from uuid import UUID, uuid5

from landed.base.errors import ConfigurationError
from landed.log.ids import AggregateKey, ClientId, EventId, dashed_uuid
from landed.log.projections.base import PERMANENT_MS

# --- Commands and the decisions that they return.
#
# A command's functions must have no side effects, because the loop calls ``decide`` once per attempt.
# A decision based on stale states is never returned or committed.


class NewEvent(NamedTuple):
    """An event that a command wants to write, as returned by its ``decide`` function.

    ``SafeLoop`` adds the event id and sequence number when it writes the event.
    """

    type_major: int
    """The event type, 1 or greater."""
    value: bytes
    type_minor: int = 0
    event_ms: int = 0
    """An optional timestamp from the writer, in milliseconds.

    It is not validated or used for ordering.
    """
    iv: bytes | None = None


class Accept(NamedTuple):
    """The result of a command whose business rules passed: the events to write.

    ``events[i]`` holds the new events for the command's aggregate ``targets[i]``.
    """

    events: tuple[tuple[NewEvent, ...], ...]


@dataclass(frozen=True, slots=True)
class Reject:
    """The result of a command that a business rule rejected.

    Nothing is stored, so a retry checks the rules again.
    """

    code: str
    """A stable, machine-readable code, such as ``insufficient_funds``."""
    detail: str = ""
    """A human-readable explanation."""
    fields: Mapping[str, object] = field(default_factory=dict)
    """Additional data for the caller, such as the balance."""


Decision = Accept | Reject


@dataclass(frozen=True, slots=True, kw_only=True)
class Command[S, R]:
    """A request to change one or more aggregates, which is safe to retry.

    Use ``Command.on`` for a single aggregate.
    """

    event_id: UUID
    """The idempotency key. Reuse it for every retry, and never for a different command."""
    fingerprint: bytes
    """The result of ``landed.log.fingerprint`` for this command.

    Reusing the key with another fingerprint fails with ``"key_reused"``. The domain must be able to
    derive the same fingerprint from the events.
    """
    targets: tuple[AggregateKey, ...]
    """The aggregates to change atomically, at most 4,095. Duplicate targets are rejected."""
    decide: Callable[[tuple[S, ...]], Decision]
    """Takes the targets' states in order.

    Returns a ``Reject``, or at least one event per target unless ``may_skip_targets`` is set.
    """
    respond: Callable[[AggregateKey, S, int], R]
    """Builds the result for one target from its key, and its state and version after the write."""
    malformed: Reject | None = None
    """A validation error that does not depend on state. If set, it is returned without a read."""
    may_skip_targets: bool = False
    """Whether ``decide`` may return no events for a target other than the first.

    The write then commits only if that target is unchanged. No result is stored for it, so a retry
    gets its current state, and the source ``REBUILT``. A Celeriant server rejects such a write.
    """

    def __post_init__(self) -> None:
        if not self.targets:
            raise ValueError(
                "The command has no aggregates. A command needs at least one target aggregate."
            )
        if not self.event_id.int:
            raise ValueError(
                "The event_id of a command must not be the nil UUID. "
                "Derive it from the idempotency key with ServiceIdentity.event_id_of()."
            )

    @classmethod
    def on(
        cls,
        key: AggregateKey,
        *,
        event_id: UUID,
        fingerprint: bytes,
        decide: Callable[[S], NewEvent | Iterable[NewEvent] | Reject],
        respond: Callable[[S, int], R],
        malformed: Reject | None = None,
    ) -> Command[S, R]:
        """Create a command for a single aggregate.

        ``decide`` takes the state and returns one event, several events or a ``Reject``.
        ``respond`` takes the state and the version after the write.
        """

        def decide_one(states: tuple[S, ...]) -> Decision:
            decision = decide(states[0])
            if isinstance(decision, Reject):
                return decision
            if isinstance(decision, NewEvent):
                return Accept(((decision,),))
            return Accept((tuple(decision),))

        def respond_one(_key: AggregateKey, state: S, version: int) -> R:
            return respond(state, version)

        return cls(
            event_id=event_id,
            fingerprint=fingerprint,
            targets=(key,),
            decide=decide_one,
            respond=respond_one,
            malformed=malformed,
        )


# --- The outcomes of a command. They are returned, and only programming errors are raised.


class Applied(StrEnum):
    """An enum that states whether a command's events were committed: yes, no or unknown."""

    APPLIED = "applied"
    NOT_APPLIED = "not_applied"
    UNKNOWN = "unknown"


class ResponseSource(StrEnum):
    """An enum that states whether a command's result is new, replayed or recomputed.

    The call that writes the events returns ``FRESH``. A retry gets the stored result (``ORIGINAL``)
    or, once that has expired, one recomputed from the aggregate's current state (``REBUILT``).

    A command on several aggregates is ``REBUILT`` if any of its results is, and otherwise
    ``ORIGINAL`` if any of them is.
    """

    FRESH = "fresh"
    """This call wrote the events."""
    ORIGINAL = "original"
    """An earlier attempt or a duplicate request wrote the events. This is the original result."""
    REBUILT = "rebuilt"
    """The events are committed, but the original result expired. This uses the current state."""


@dataclass(frozen=True, slots=True)
class Done[R]:
    """The outcome of a successful command. Its events were committed exactly once."""

    results: tuple[R, ...]
    """The value that ``respond`` returned for each target, in order."""
    versions: tuple[int, ...]
    """The version of each target that the result is based on."""
    source: ResponseSource
    attempts: int = 1

    @property
    def result(self) -> R:
        """The result for the command's first aggregate."""
        return self.results[0]

    @property
    def applied(self) -> Applied:
        """Whether the command was committed. Always ``APPLIED`` for this outcome."""
        return Applied.APPLIED

    @property
    def is_retryable(self) -> bool:
        """Whether to retry the command. Always False, because it succeeded."""
        return False


@dataclass(frozen=True, slots=True)
class CommandRejected[S]:
    """The outcome of a command that a business rule rejected. Nothing was or will be written."""

    reason: Reject
    states: tuple[S, ...]
    """The states that were evaluated, in the order of the targets. Empty if none were read."""
    attempts: int = 1

    @property
    def applied(self) -> Applied:
        """Whether the command was committed. Always ``NOT_APPLIED`` for a rejected command."""
        return Applied.NOT_APPLIED

    @property
    def is_retryable(self) -> bool:
        """Whether to retry the command. Always False, because a business rule rejected it."""
        return False


class CommandFailed:
    """The outcome of a command that neither succeeded nor was rejected by a business rule.

    Attributes:
        kind: The cause. Retry with the same idempotency key after ``"conflicted"`` (other writers won every
            attempt), ``"unavailable"`` (a temporary failure) and ``"unresolved"`` (it may have been
            committed). ``"key_reused"`` means that the key belongs to another command. An operator must
            fix the other causes, which are those of :class:`FaultKind`.
        applied: ``"not_applied"``, ``"applied"`` or ``"unknown"``.
        detail: A description of the cause. It may be empty.
        attempts: The number of attempts that the call made.
    """

    __slots__ = ()
    kind: str
    applied: Applied = Applied.NOT_APPLIED
    detail: str = ""
    attempts: int

    @property
    def is_retryable(self) -> bool:
        """Whether a retry with the same idempotency key may succeed, or find out the result."""
        return self.kind in ("conflicted", "unavailable", "unresolved")


@dataclass(frozen=True, slots=True)
class KeyReused(CommandFailed):
    """The outcome of a command whose idempotency key was already used for a different command."""

    kind = "key_reused"
    attempts: int = 1


@dataclass(frozen=True, slots=True)
class Conflicted(CommandFailed):
    """The outcome of a command that was not applied, because of repeated version conflicts.

    Other writers changed the aggregate during every attempt. Retry with the same idempotency key.
    """

    kind = "conflicted"
    attempts: int = 1


@dataclass(frozen=True, slots=True)
class Unresolved(CommandFailed):
    """The outcome of a command that may have been committed, or whose result could not be read.

    Retry with the same idempotency key to get the result.
    """

    kind = "unresolved"
    applied: Applied
    """``UNKNOWN``, or ``APPLIED`` if only the result is missing."""
    detail: str = ""
    attempts: int = 1


@dataclass(frozen=True, slots=True)
class Unavailable(CommandFailed):
    """The outcome of a command that was not applied because of a temporary failure. Retry later.

    Either the log or the state cache was unreachable, or the command timed out while waiting for
    other commands on the same aggregate.
    """

    kind = "unavailable"
    detail: str = ""
    attempts: int = 1


class FaultKind(StrEnum):
    """The cause of a permanent command failure (``Fault``)."""

    CLOSED = "aggregate_closed"
    """The aggregate is deleted. A command never recreates it."""
    REGRESSED = "aggregate_regressed"
    """The aggregate lost versions or has a gap, because it was recreated or the log was replaced.
    """
    TRIMMED = "history_trimmed"
    """Events were trimmed before they were folded, and no snapshot replaces them."""
    UNDECODABLE = "event_undecodable"
    """The domain cannot decode a stored event."""
    REJECTED = "write_rejected"
    """The log permanently rejected the request. ``Fault.code`` gives the reason."""


@dataclass(frozen=True, slots=True)
class Fault(CommandFailed):
    """The outcome of a command that failed permanently. Retrying does not help.

    An operator must fix the cause, which is given in ``kind`` and ``detail``.
    """

    kind: FaultKind
    applied: Applied
    detail: str = ""
    code: int = 0
    """The protocol error code, or 0 if the log returned none."""
    attempts: int = 1


type CommandOutcome[R, S] = (
    Done[R] | CommandRejected[S] | KeyReused | Conflicted | Unresolved | Unavailable | Fault
)


@dataclass(frozen=True, slots=True)
class StateAt[S]:
    """An aggregate's state and version. Version 0 means that it was never written."""

    state: S
    version: int


# --- Command fingerprints: 32-byte hashes that are identical on every replica.


class _ReadableDigest(bytes):
    """Hash bytes whose ``repr`` shows the string that was hashed, to make errors readable."""

    text: str

    def __repr__(self) -> str:
        return repr(self.text)


def fingerprint(operation: str, *parts: tuple[str, UUID | int | str]) -> bytes:
    """Return the SHA-256 hash of an operation and its ``(name, value)`` parts, in the given order.

    Example: ``fingerprint("deposit", ("account", account_id), ("cents", 50))``.

    The hashed text is ``fp1``, the operation and ``name:value`` for each part, joined by newlines
    and encoded as UTF-8. UUIDs are in lower case. JSON formatting and header order therefore do not
    affect the result.

    Raises:
        ValueError: A string contains a newline, which could make two commands collide. Pass its digest.
    """
    canonical = "\n".join(["fp1", operation, *[f"{name}:{value}" for name, value in parts]])
    if canonical.count("\n") != len(parts) + 1:
        raise ValueError(
            f"The operation and parts of the fingerprint for {operation!r} must not contain a "
            "newline."
        )
    return _digest(canonical)


@lru_cache(maxsize=256)  # computed twice per command: for the request and for its event
def _digest(canonical: str) -> _ReadableDigest:
    digest = _ReadableDigest(sha256(canonical.encode()).digest())
    digest.text = canonical
    return digest


# --- The identity of a writing service, and the mapping from idempotency keys to event ids.

_EVENT_IDS: Final = UUID("0b3d9c1e-5a57-4f0e-9c35-6d8f2b7a41c8")
"""The UUIDv5 namespace for string keys.

It must never change or depend on configuration, because retries of old requests would then execute
again.
"""


@dataclass(frozen=True, slots=True)
class ServiceIdentity:
    """The client id under which a service writes to the log.

    All instances of the service must use the same id, so generate it once and put it in your
    configuration. The log detects duplicate writes per client id, and cannot detect them if the id
    changes on restart.

    To replace the id, first deploy ``from_config(OLD, other_client_ids=[NEW])`` to every replica, and
    then ``from_config(NEW, other_client_ids=[OLD])``. A replica writes nothing if it finds a request
    under an id that it does not know.
    """

    client_id: ClientId
    other_client_ids: frozenset[ClientId] = frozenset()
    """Previous or upcoming client ids of this service.

    Requests written under them are recognized, but their sequences are ignored.
    """

    @classmethod
    def from_config(
        cls, client_id: str | UUID, *, other_client_ids: Iterable[str | UUID] = ()
    ) -> ServiceIdentity:
        """Create an identity from UUIDs or their string forms.

        Raises:
            ConfigurationError: An id is not a UUID, or is the nil UUID.
        """
        current = _parse_client_id(client_id)
        others = frozenset(_parse_client_id(other_id) for other_id in other_client_ids)
        return cls(current, others - {current})

    @property
    def own(self) -> frozenset[ClientId]:
        """All client ids under which this service has written to the event log.

        These are the current ``client_id`` and, during a change of id, ``other_client_ids``.
        """
        return self.other_client_ids | {self.client_id}

    def event_id_of(self, key: str, *, scope: str = "") -> EventId:
        """Derive an event id from an idempotency key. The same key always gives the same id.

        Pass the authenticated user as ``scope``, so that two users who send the same key get
        different ids. If ``scope`` is empty and the key is a hyphenated UUID, that UUID is the id.
        Otherwise the scope and key are hashed to a UUIDv5.

        Raises:
            ValueError: The key is empty or the nil UUID.
        """
        if not key:
            raise ValueError("The idempotency key must not be empty.")
        key_uuid = dashed_uuid(key)
        if key_uuid is not None:
            if not key_uuid.int:
                raise ValueError("The idempotency key must not be the nil UUID.")
            if not scope:
                return EventId(key_uuid)
            key = str(key_uuid)
        return EventId(uuid5(_EVENT_IDS, f"{scope}\0{key}"))


def _parse_client_id(text: str | UUID) -> ClientId:
    try:
        parsed = text if isinstance(text, UUID) else UUID(text)
    except ValueError:
        raise ConfigurationError(f"The client id must be a UUID, not {text!r}.") from None
    if not parsed.int:
        raise ConfigurationError(
            "The client id must not be the nil UUID. Generate one with `uuidgen`."
        )
    return ClientId(parsed)


# --- Retry limits and timeouts for ``SafeLoop``.


@dataclass(frozen=True, slots=True, kw_only=True)
class RetryPolicy:
    """Retry limits and timeouts for executing commands with ``SafeLoop``, in seconds.

    Use the same policy on all instances of your service.

    Raises:
        ConfigurationError: A value is out of range, ``deadline_s + window_margin_s`` exceeds
            ``window_s``, or ``attempt_timeout_s`` is not below ``deadline_s``.
    """

    attempts_max: int = 5
    deadline_s: float = 20.0
    """Time limit for the whole call.

    It must fit in ``window_s``, so that results outlive all attempts.
    """
    attempt_timeout_s: float = 5.0
    """Timeout for each request to the log."""
    backoff_first_s: float = 0.05
    """Upper bound of the first random backoff delay. It doubles after each attempt."""
    backoff_max_s: float = 1.0
    window_s: float | None = None
    """How long a retry receives the original result. A later one is executed again.

    With None, a retry of any age is recognized, and a ``PostgresProjection`` keeps a row for each
    command and aggregate. After you remove a window, run ``landed log projection rebuild``, so that it
    learns the keys that had expired.
    """
    window_margin_s: float = 10.0
    """How long results are retained after ``window_s``. Clients must not rely on it."""
    scan_horizon_s: float | None = None
    """How far back to scan the log for a request that is older than ``window_s``.

    This costs one more read per new request. None disables the scan.
    """

    def __post_init__(self) -> None:
        if self.attempts_max < 1:
            raise ConfigurationError(f"attempts_max must be at least 1, not {self.attempts_max}.")
        for name in ("deadline_s", "attempt_timeout_s", "backoff_first_s", "window_s"):
            if (value := getattr(self, name)) is not None and not value > 0:
                raise ConfigurationError(f"{name} must be above 0, not {value}.")
        for name in ("window_s", "window_margin_s", "backoff_max_s"):
            if (value := getattr(self, name)) is not None and not math.isfinite(value):
                raise ConfigurationError(f"{name} must be a finite number of seconds, not {value}.")
        if self.window_margin_s < 0 or self.backoff_max_s < self.backoff_first_s:
            raise ConfigurationError(
                "window_margin_s must not be negative, and backoff_max_s must be at least "
                f"backoff_first_s. Got window_margin_s={self.window_margin_s}, "
                f"backoff_max_s={self.backoff_max_s} and backoff_first_s={self.backoff_first_s}."
            )
        if self.window_s is not None and self.deadline_s + self.window_margin_s > self.window_s:
            raise ConfigurationError(
                f"deadline_s + window_margin_s must fit into window_s, but {self.deadline_s} + "
                f"{self.window_margin_s} > {self.window_s}. A retry could then run after the "
                "stored result has expired. Increase window_s or reduce deadline_s."
            )
        if self.attempt_timeout_s >= self.deadline_s:
            raise ConfigurationError(
                f"attempt_timeout_s must be below deadline_s: "
                f"{self.attempt_timeout_s} >= {self.deadline_s}"
            )
        if self.scan_horizon_s is not None and not self.scan_horizon_s > 0:
            raise ConfigurationError(
                f"scan_horizon_s must be above 0, or None, not {self.scan_horizon_s}."
            )

    @property
    def life_ms(self) -> float:
        """How long a command's result is kept for replay to retries, in milliseconds."""
        if self.window_s is None:
            return PERMANENT_MS
        return (self.window_s + self.window_margin_s) * 1000.0
