"""Commands and the decisions that they return.

A command's functions must have no side effects, because the loop calls ``decide`` once per attempt.
A decision based on stale states is never returned or committed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Generic, NamedTuple, TypeVar
from uuid import UUID

from landed.shared.ids import AggregateKey

S = TypeVar("S")
R = TypeVar("R")


class NewEvent(NamedTuple):
    """An event proposed by a decision.

    The loop assigns its client sequence and event id, because a sequence that is not derived from
    the log can cause duplicate writes.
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
    """A decision to write events. It has one tuple of events per target, in order."""

    events: tuple[tuple[NewEvent, ...], ...]


@dataclass(frozen=True, slots=True)
class Reject:
    """A decision not to write. Rejections are not stored, so a retry is evaluated again."""

    code: str
    """A stable, machine-readable code, such as ``insufficient_funds``."""
    detail: str = ""
    """A human-readable explanation."""
    fields: Mapping[str, object] = field(default_factory=dict)
    """Additional data for the caller, such as the balance."""


Decision = Accept | Reject


@dataclass(frozen=True, slots=True, kw_only=True)
class Command(Generic[S, R]):
    """A request to change one or more aggregates, which is safe to retry.

    Use ``Command.on`` for a single aggregate.
    """

    event_id: UUID
    """The idempotency key. Reuse it for every retry, and never for a different command."""
    fingerprint: bytes
    """The result of ``landed.aggregates.fingerprint`` for this command.

    Reusing the key with another fingerprint returns ``KeyReused``. The domain must be able to
    derive the same fingerprint from the events.
    """
    targets: tuple[AggregateKey, ...]
    """The aggregates to change atomically. A command with duplicate targets is rejected."""
    decide: Callable[[tuple[S, ...]], Decision]
    """Takes the targets' states in order.

    Returns a ``Reject``, or at least one event per target.
    """
    respond: Callable[[AggregateKey, S, int], R]
    """Builds the result for one target from its key, and its state and version after the write."""
    malformed: Reject | None = None
    """A validation error that does not depend on state. If set, it is returned without a read."""

    def __post_init__(self) -> None:
        if not self.targets:
            raise ValueError("A command needs at least one target.")
        if not self.event_id.int:
            raise ValueError("The event_id of a command must not be the nil UUID.")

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
