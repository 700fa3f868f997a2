"""The ``SafeLoop`` state machine, for commands on one or more aggregates.

The loop follows the transition table, backs off between attempts, enforces the deadline and builds
the outcome.
"""

from __future__ import annotations

import asyncio
import random
from typing import Final, Generic, TypeVar

from landed._internal.errors import LandedError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed.log.client.base import Log, for_decisions
from landed.log.commands.catch_up import CannotFold, CatchUpReader, KnownLog, catch_up
from landed.log.commands.locks import AggregateLocks
from landed.log.commands.models import (
    Applied,
    Command,
    CommandOutcome,
    CommandRejected,
    Conflicted,
    Fault,
    FaultKind,
    KeyReused,
    ResponseSource,
    RetryPolicy,
    ServiceIdentity,
    StateAt,
    Unavailable,
    Unresolved,
)
from landed.log.commands.steps import STEPS, Execution
from landed.log.commands.transitions import (
    TRANSITIONS,
    End,
    NextSequence,
    Step,
    StepResult,
    after_read,
    choose_final_state,
)
from landed.log.ids import AggregateKey
from landed.log.projections.base import Domain, OwnWrites, Projection
from landed.log.projections.memory import MemoryProjection

S = TypeVar("S")
R = TypeVar("R")

_KEEP: Final = NextSequence.KEEP
_ENTER: Final = Step.ENTER
_RECORD: Final = Step.RECORD
_BACK_OFF: Final = Step.BACK_OFF
_FRESH: Final = ResponseSource.FRESH
# These aliases exist because an enum member lookup costs as much as a step.


class SafeLoop(Generic[S]):
    """An executor that runs commands against the event log, committing each at most once.

    A retried command gets the original result, even on another replica of the service. Create one
    instance per service and process. Concurrent commands on the same aggregate run one at a time.

    Args:
        log: The event log.
        identity: The service's client id, which is the same on all replicas.
        domain: Defines how an aggregate's state is built from its events.
        projection: A cache of states and recent results. Defaults to a ``MemoryProjection``.
        policy: Retry limits and timeouts.
        rng: Source of randomness for backoff jitter.
        on_event: Receives instrumentation events, such as ``loop.ended``.
    """

    def __init__(
        self,
        log: Log,
        *,
        identity: ServiceIdentity,
        domain: Domain[S],
        projection: Projection[S] | None = None,
        policy: RetryPolicy | None = None,
        rng: random.Random | None = None,
        on_event: EventCallback = ignore_event,
    ) -> None:
        self.identity = identity
        self.policy = policy or RetryPolicy()
        self._log = for_decisions(log)
        self._projection: Projection[S] = MemoryProjection() if projection is None else projection
        self._domain = domain
        self._rng = rng or random.Random()  # noqa: S311  # jitter is not security-sensitive
        self._on_event = on_event
        self._known_log = KnownLog()
        self._locks = AggregateLocks()
        self._own_writes = OwnWrites(identity.client_id, identity.own, self.policy.life_ms)

    async def execute(self, command: Command[S, R], /) -> CommandOutcome[R, S]:
        """Run a command's business rules, write its events at most once, and return the outcome.

        For ``RetryPolicy.window_s`` seconds, you can safely execute the same command again on any
        instance of your service, even if the first call was cancelled or is still running.

        Returns:
            The outcome. Its ``applied`` attribute states whether the events were committed:
            ``APPLIED``, ``NOT_APPLIED`` or ``UNKNOWN``.

        Raises:
            asyncio.CancelledError: The call was cancelled. The events may have been committed.
            Exception: Any exception raised by the command's ``decide`` or ``respond`` function, or
                by your code that builds the aggregate's state.
        """
        call = Execution(
            command,
            self._reader(),
            identity=self.identity,
            policy=self.policy,
            locks=self._locks,
            on_event=self._on_event,
        )
        at = _ENTER
        try:
            while True:
                result = await STEPS[at](call)
                sequence, then, back_to, otherwise = TRANSITIONS[at, result]
                if sequence is not _KEEP:
                    call.is_deriving = sequence is NextSequence.DERIVE
                if then is _BACK_OFF:
                    assert back_to is not None
                    assert otherwise is not None
                    call.last_failure = result
                    then = back_to if await self._back_off(call, back_to) else otherwise
                if isinstance(then, End):
                    outcome = _end(call, then, at)
                    self._on_event(
                        "loop.ended",
                        {"event_id": call.event_id, "at": at, "result": result, "end": outcome},
                    )
                    return outcome
                at = then
        finally:
            self._locks.release(call.held_locks)

    async def read_state(
        self, key: AggregateKey, *, at_least: int | None = None
    ) -> StateAt[S] | Unavailable | Fault:
        """Read the current state of an aggregate.

        Args:
            key: The aggregate's key.
            at_least: The lowest acceptable version. A cached state at this version or later is
                returned without a request to the log, and so without noticing a restore. If the log
                has not reached this version, its latest state is returned.

        Returns:
            The state and its version (0 if it was never written), or the reason for the failure.
        """
        reader = self._reader()
        try:
            (view,) = await reader.load((key,), None)
            if at_least is not None and view.version >= at_least:
                return StateAt(view.state, view.version)
            if reader.must_verify:
                await reader.verify_log()
                (view,) = await reader.load((key,), None)
            # Verify "not found", so that a deleted aggregate is not returned as an empty one.
            caught_up = await catch_up(reader, view, None, verify_missing=True)
            # A read cannot show that the log has other events under the cached versions (rule S32).
            while view.version and await reader.was_restored():
                (view,) = await reader.load((key,), None)
                caught_up = await catch_up(reader, view, None, verify_missing=True)
        except LandedError as error:
            self._known_log.is_known = False
            if after_read(error) is StepResult.READ_FAILED:
                return Unavailable(str(error))
            return Fault(FaultKind.REJECTED, Applied.NOT_APPLIED, str(error))
        if isinstance(caught_up, CannotFold):
            return Fault(caught_up.kind, Applied.NOT_APPLIED, caught_up.detail, caught_up.code)
        return StateAt(caught_up.state, caught_up.version)

    def _reader(self) -> CatchUpReader[S]:
        now = asyncio.get_running_loop().time
        return CatchUpReader(
            self._log,
            self._projection,
            self._domain,
            self._own_writes,
            now,
            now() + self.policy.deadline_s,
            self.policy.attempt_timeout_s,
            self._known_log,
        )

    async def _back_off(self, call: Execution[S, R], back_to: Step) -> bool:
        """Sleep before retrying a command. Return False if its attempts or its time have run out.

        The command keeps its aggregates locked while it sleeps, because other commands on those
        aggregates would hit the same failure or cause another version conflict.
        """
        policy = self.policy
        reader = call.reader
        left_s = reader.deadline_at - reader.now()
        is_over = call.attempts >= policy.attempts_max
        needs_final_check = call.may_commit and back_to is Step.CATCH_UP and not call.is_final_check
        if left_s <= 0 or (is_over and not needs_final_check):
            return False
        ceiling_s = min(policy.backoff_max_s, policy.backoff_first_s * 2 ** (call.attempts - 1))
        pause_s = max(self._rng.uniform(0, ceiling_s), call.retry_after_s)
        # Leave time for a final check before the deadline.
        pause_s = min(pause_s, left_s / 2)
        self._on_event(
            "loop.backed_off",
            {"event_id": call.event_id, "result": call.last_failure, "pause_s": pause_s},
        )
        call.retry_after_s = 0.0
        await asyncio.sleep(pause_s)
        if is_over:
            call.is_final_check = True
        else:
            call.attempts += 1
        return True


def _end(call: Execution[S, R], end: End, at: Step) -> CommandOutcome[R, S]:
    """Build the outcome that ``execute`` returns when a command has reached a final state."""
    attempts = call.attempts
    match end:
        case End.DONE:
            if at is _RECORD:
                return call.done(_FRESH)
            is_exact = all(
                recorded is None or recorded.is_exact for recorded in call.recorded_results
            )
            return call.done(ResponseSource.ORIGINAL if is_exact else ResponseSource.REBUILT)
        case End.GIVE_UP:
            return _end(
                call,
                choose_final_state(call.last_failure, is_outcome_unknown=call.is_outcome_unknown),
                at,
            )
        case End.REJECTED:
            assert call.rejection is not None
            return CommandRejected(
                call.rejection, tuple([view.state for view in call.views]), attempts
            )
        case End.KEY_REUSED:
            return KeyReused(attempts)
        case End.UNRESOLVED:
            return Unresolved(Applied.UNKNOWN, call.detail, attempts)
        case End.UNRESOLVED_APPLIED:
            return Unresolved(Applied.APPLIED, call.detail, attempts)
        case End.UNAVAILABLE:
            return Unavailable(call.detail, attempts)
        case End.CONFLICTED:
            return Conflicted(attempts)
        case End.FAULT:
            broken = call.broken
            assert broken is not None
            return Fault(broken.kind, _applied(call), broken.detail, broken.code, attempts)


def _applied(call: Execution[S, R]) -> Applied:
    if call.is_committed:
        return Applied.APPLIED
    # The other faults come from reading a durable change beyond the attempt's expected version.
    is_unread = call.broken is not None and call.broken.kind is FaultKind.REJECTED
    is_unknown = call.may_commit if is_unread else bool(call.unknown)
    return Applied.UNKNOWN if is_unknown else Applied.NOT_APPLIED
