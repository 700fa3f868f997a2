"""The mutable state of one command execution."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Generic, TypeVar

from landed.aggregates.commands.catch_up import CannotFold, CatchUpReader
from landed.aggregates.commands.command import Command, Reject
from landed.aggregates.commands.identity import ServiceIdentity
from landed.aggregates.commands.moves import Attempt, StepResult, after_read, can_commit
from landed.aggregates.commands.outcomes import Done, ResponseSource
from landed.aggregates.commands.retry_policy import RetryPolicy
from landed.aggregates.commands.turns import NO_LOCKS, AggregateLocks, HeldLocks
from landed.aggregates.projections.interface import Projection, RecordedResult, View
from landed.log.errors import SequenceTakenError
from landed.log.rules import Write
from landed.shared.errors import LandedError
from landed.shared.ids import EventId
from landed.shared.instrumentation import EventCallback

S = TypeVar("S")
R = TypeVar("R")


class KnownLog:
    """Tracks whether the log is verified to be the one that the projection was built from.

    The check runs once, and again after any failure, because replacing or restoring a log always
    breaks the connection.
    """

    __slots__ = ("is_known",)

    def __init__(self) -> None:
        self.is_known = False

    async def verify(self, reader: CatchUpReader[S], projection: Projection[S]) -> None:
        """Read the log's identity, and reset the projection if it was built from another log.

        A server that does not report an identity is accepted.

        Raises:
            LandedError: The request failed. Retry the call.
        """
        try:
            info = await reader.info()
        except LandedError as error:
            if after_read(error) is StepResult.READ_FAILED:
                raise
        else:
            await projection.bind_log(log_id=info.log_id, restore_epoch=info.restore_epoch)
        self.is_known = True


class Execution(Generic[S, R]):
    """The state of one ``SafeLoop.execute`` call.

    A successful call never sets most attributes, so their defaults are class attributes.
    """

    attempts: int = 1
    is_final_check: bool = False
    """No attempts remain, but one may have committed, so one more catch-up is needed."""
    is_deriving: bool = True
    """Whether the next sequence is derived from the views. Otherwise the last one is reused."""
    verify_missing: bool = False
    """Whether to check if "not found" at version 0 means that the aggregate was deleted."""
    was_missing: bool = False
    has_scanned: bool = False
    may_skip_read: bool = True
    """Whether the attempt may use the projection's states without reading the log."""
    is_fresh: bool = False
    """The log was read for this call."""

    recorded_results: list[RecordedResult[S] | None]
    """The results found so far, in the order of the targets."""
    committed_at: Mapping[int, int] = MappingProxyType({})
    """The version of this request's batch, by target index, where a lookup returned it."""
    is_committed: bool = False
    """Whether the request is proven to be committed, by this call or an earlier one."""

    attempt: Attempt = Attempt((), ())
    """The most recent attempt."""
    write: Write | None = None
    sent_at: float = 0.0
    """When the write was last sent, in seconds on the reader's monotonic clock."""
    next_states: tuple[S, ...] = ()
    """The states after the write, if it commits."""
    unknown: tuple[Attempt, ...] = ()
    """Attempts with an unknown outcome. They are evaluated after each catch-up."""
    rejected: tuple[Attempt, ...] = ()
    """Attempts that lost to a write that may not be durable. If its flush fails, a delayed duplicate
    of such an attempt can still land."""
    versions: tuple[int, ...] = ()
    """The committed versions in the order of the targets, or empty if the server omits them."""

    last_sent: StepResult | None = None
    last_failure: StepResult = StepResult.NOT_SENT
    retry_after_s: float = 0.0
    taken: SequenceTakenError | None = None
    rejection: Reject | None = None
    broken: CannotFold | None = None
    detail: str = ""

    held_locks: HeldLocks = NO_LOCKS

    def __init__(
        self,
        command: Command[S, R],
        reader: CatchUpReader[S],
        *,
        identity: ServiceIdentity,
        policy: RetryPolicy,
        known_log: KnownLog,
        locks: AggregateLocks,
        on_event: EventCallback,
    ) -> None:
        self.command = command
        self.event_id = EventId(command.event_id)
        self.reader = reader
        self.identity = identity
        self.policy = policy
        self.known_log = known_log
        self.locks = locks
        self.on_event = on_event
        self.views: tuple[View[S], ...] = ()
        """The views from this attempt's catch-up, in the order of the targets."""

    @property
    def projection(self) -> Projection[S]:
        """The loop's projection."""
        return self.reader.projection

    @property
    def may_commit(self) -> bool:
        """Whether an attempt, or a delayed duplicate of one, may still commit."""
        return bool(self.unknown) or any(can_commit(one, self.views) for one in self.rejected)

    @property
    def is_outcome_unknown(self) -> bool:
        """Whether an attempt may still commit, or the last write was rejected as "in flight"."""
        return self.may_commit or self.last_sent is StepResult.IN_FLIGHT

    def done(self, source: ResponseSource) -> Done[R]:
        """Build the ``Done`` outcome from the results of all targets."""
        respond = self.command.respond
        results, versions = [], []
        for key, recorded in zip(self.command.targets, self.recorded_results, strict=True):
            assert recorded is not None
            results.append(respond(key, recorded.state, recorded.version))
            versions.append(recorded.version)
        return Done(tuple(results), tuple(versions), source, self.attempts)
