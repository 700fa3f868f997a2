"""One execution of a command, under way: what it knows and what is still to be found out."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Generic, TypeVar

from landed.aggregates.commands.catch_up import CannotFold, CatchUpReader
from landed.aggregates.commands.command import Command, Reject
from landed.aggregates.commands.identity import ServiceIdentity
from landed.aggregates.commands.moves import Attempt, Saw, after_read, can_land
from landed.aggregates.commands.outcomes import Done, ResponseSource
from landed.aggregates.commands.retry_policy import RetryPolicy
from landed.aggregates.commands.turns import NO_TURN, Turn, Turns
from landed.aggregates.projections.interface import Projection, RecordedAnswer, View
from landed.log.errors import SequenceTakenError
from landed.log.rules import Write
from landed.shared.errors import LandedError
from landed.shared.ids import EventId
from landed.shared.instrumentation import EventCallback

S = TypeVar("S")
R = TypeVar("R")


class KnownLog:
    """Whether the log behind a loop is known to be the one its projection was folded from.

    Asked once, and again after any trouble: a log is only ever swapped or restored behind a broken
    connection.
    """

    __slots__ = ("is_known",)

    def __init__(self) -> None:
        self.is_known = False

    async def ask(self, reader: CatchUpReader[S], projection: Projection[S]) -> None:
        """Ask, and let the projection forget what it folded from another log.

        A server that cannot tell is taken as it is.

        Raises:
            LandedError: no answer; ask again.
        """
        try:
            info = await reader.info()
        except LandedError as error:
            if after_read(error) is Saw.READ_FAILED:
                raise
        else:
            await projection.meet(log_id=info.log_id, restore_epoch=info.restore_epoch)
        self.is_known = True


class Execution(Generic[S, R]):
    """Mutable; belongs to one ``execute`` and is gone with it.

    Most of it is never touched by a call that goes well, so it lies in the class until it is.
    """

    attempts: int = 1
    is_last_look: bool = False
    """Attempts are over, but one of them may have landed: catch up once more and judge."""
    is_deriving: bool = True
    """The next sequence is taken from the views; else the last one is held."""
    is_doubted: bool = False
    """"Not found" at version 0 is to be looked into."""
    was_missing: bool = False
    has_scanned: bool = False
    may_rest: bool = True
    """The first attempt may rest on what the projection holds."""
    is_fresh: bool = False
    """The log was read for this call."""

    answers: list[RecordedAnswer[S] | None]
    """What is known of the request's result, in the order of the targets."""
    landed_at: Mapping[int, int] = MappingProxyType({})
    """Position of a target to the version of our batch, where the log named it."""
    is_landed: bool = False
    """Proven to be in the log, by this call or an earlier one."""

    attempt: Attempt = Attempt((), ())
    """The last one that was numbered."""
    write: Write | None = None
    next_states: tuple[S, ...] = ()
    """The states that the write makes if it lands."""
    unknown: tuple[Attempt, ...] = ()
    """Attempts that may still land, or have: judged after each catch-up."""
    rejected: tuple[Attempt, ...] = ()
    """Attempts that lost to a write that may not be durable. If its flush fails, a delayed duplicate
    of such an attempt can still land."""
    versions: tuple[int, ...] = ()
    """What the log says the write became, in the order of the targets; empty if it does not say."""

    last_sent: Saw | None = None
    obstacle: Saw = Saw.NOT_SENT
    retry_after_s: float = 0.0
    taken: SequenceTakenError | None = None
    rejection: Reject | None = None
    broken: CannotFold | None = None
    detail: str = ""

    turn: Turn = NO_TURN

    def __init__(
        self,
        command: Command[S, R],
        reader: CatchUpReader[S],
        *,
        identity: ServiceIdentity,
        policy: RetryPolicy,
        known_log: KnownLog,
        turns: Turns,
        note: EventCallback,
    ) -> None:
        self.command = command
        self.event_id = EventId(command.event_id)
        self.reader = reader
        self.identity = identity
        self.policy = policy
        self.known_log = known_log
        self.turns = turns
        self.note = note
        self.views: tuple[View[S], ...] = ()
        """Of this attempt's catch-up, in the order of the targets."""

    @property
    def projection(self) -> Projection[S]:
        return self.reader.projection

    @property
    def may_land(self) -> bool:
        """Whether an attempt, or a delayed duplicate of one, may still land."""
        return bool(self.unknown) or any(can_land(one, self.views) for one in self.rejected)

    @property
    def is_in_doubt(self) -> bool:
        """Whether an attempt may still land, or the last word of the log was "in flight"."""
        return self.may_land or self.last_sent is Saw.IN_FLIGHT

    def done(self, how: ResponseSource) -> Done[R]:
        """Make the answer from what is known of every target."""
        respond = self.command.respond
        results, versions = [], []
        for key, answered in zip(self.command.targets, self.answers, strict=True):
            assert answered is not None
            results.append(respond(key, answered.state, answered.version))
            versions.append(answered.version)
        return Done(tuple(results), tuple(versions), how, self.attempts)
