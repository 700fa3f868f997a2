"""What may happen next in a small world: every message, every flush, every fault."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple, TypeVar, cast

from landed.log.commands.models import Applied, CommandOutcome
from landed.log.commands.transitions import Step
from landed.log.ids import AggregateKey, ClientId
from landed.log.model import NEVER, Appended, Head, Lifecycle, Rejection, Unknown, VersionConflict
from landed.log.model import validation as validation_module
from tests.small_worlds.state import (
    NOBODY,
    SERVICE,
    Calling,
    Known,
    Landing,
    Reply,
    Size,
    World,
    Writing,
)
from tests.small_worlds.stepping import BEGAN_MS, Steps, Went

T = TypeVar("T")


class Move(NamedTuple):
    """One step, with a short description, and the world after it."""

    reported: str
    world: World
    call: Calling | None = None
    """A call that ended by it, as it was before."""
    outcome: CommandOutcome[int, int] | None = None
    """How it ended."""
    is_denied: bool = False
    """A write whose call reported "not applied" has become durable."""


class _Uncommitted:
    """The uncommitted state as the rules sees it. Implements ``Tail``."""

    def __init__(self, seqs: list[int], ahead: list[int]) -> None:
        self._seqs = seqs
        self._ahead = ahead

    def head(self, _key: AggregateKey) -> Head:
        version = len(self._seqs) + len(self._ahead)
        if not version:
            return NEVER
        last_ms = BEGAN_MS + version
        return Head(Lifecycle.LIVE, 1, version, version, 1, False, False, last_ms, SERVICE, None)

    def highest_seq(self, _key: AggregateKey, _client_id: ClientId) -> int:
        return max(self._seqs, default=0)

    def in_flight(self, _key: AggregateKey, _client_id: ClientId) -> int | None:
        return max(self._ahead, default=None)


class Moves:
    """Everything that may happen in worlds of one size."""

    def __init__(self, size: Size) -> None:
        self._size = size
        self._steps = Steps(sendings=size.sendings)
        self._validated: dict[tuple[object, ...], int | None] = {}
        self._nothing = self._steps.known.number(Known(answered=(None,) * size.requests))
        self._unknown = self._steps.responses.number(Unknown("no answer"))

    def beginning(self) -> World:
        """Nothing has happened yet."""
        size = self._size
        replicas = (self._nothing,) * size.replicas
        return World((), (), replicas, (), (), (), (0,) * size.requests, size.faults)

    def of(self, world: World) -> Iterator[Move]:
        """Everything that may happen next."""
        yield from self._calls_begin(world)
        for at, calling in enumerate(world.calls):
            if calling.at is not Step.SEND:
                yield from self._stepped(world, at, None, f"goes on ({calling.at.value})")
        for at, writing in enumerate(world.wire):
            if writing not in world.wire[:at]:
                yield self._arrived(world._replace(wire=_without(world.wire, at)), writing)
        for reply in world.replies:
            response = type(self._steps.responses[reply.response]).__name__
            yield from self._responded(world, reply.call, reply.response, f"receives {response}")
        if world.ahead:
            yield self._flushed(world)
        if world.faults:
            yield from self._faults(world._replace(faults=world.faults - 1))

    # --- what calls do

    def _calls_begin(self, world: World) -> Iterator[Move]:
        """A call of any request begins, on any replica, also beside another one.

        The requests are alike, so the first of them is the one that begins first.
        """
        size = self._size
        for request, begun in enumerate(world.begun):
            under_way = sum(calling.request == request for calling in world.calls)
            if begun == size.calls or under_way == size.at_once:
                continue
            counted = world._replace(begun=_put(world.begun, request, begun + 1))
            for replica, known in enumerate(world.replicas):
                if known in world.replicas[:replica] and not world.calls:
                    continue  # replicas that know the same and do nothing are alike
                calling = Calling(request, replica, Step.CATCH_UP, 0)
                for went in self._steps.begin(request, known, world.visible):
                    reported = f"{_name(calling)} begins"
                    yield self._went(counted, calling, None, went, reported)
            if not begun:
                return

    def _stepped(
        self, world: World, at: int, response: int | None, reported: str
    ) -> Iterator[Move]:
        calling = world.calls[at]
        known = world.replicas[calling.replica]
        for went in self._steps.go_on(calling, known, world.visible, response):
            yield self._went(world, calling, at, went, f"{_name(calling)} {reported}")

    def _went(
        self, world: World, calling: Calling, at: int | None, went: Went, reported: str
    ) -> Move:
        replicas = _put(world.replicas, calling.replica, went.known)
        world = world._replace(replicas=replicas)
        if went.at is None:
            reported += f", and ends: {went.outcome}"
            if at is not None:
                is_denied = went.outcome is not None and (
                    went.outcome.applied is Applied.NOT_APPLIED
                )
                world = _over(world, at, is_denied=is_denied)
            return Move(reported, _sorted(world), calling, went.outcome)
        is_sending = went.write is not None
        then = calling._replace(at=went.at, memory=went.memory, sent=calling.sent + is_sending)
        if at is None:
            at = len(world.calls)
            world = world._replace(calls=(*world.calls, then))
        else:
            world = world._replace(calls=_put(world.calls, at, then))
        if went.write is not None:
            part = self._steps.writes[went.write].parts[0]
            reported += (
                f", and writes sequence {part.events[0].client_seq} "
                f"expecting version {part.expected_version}"
            )
            writing = Writing(calling.request, went.write, at, then.sent)
            world = world._replace(wire=(*world.wire, writing))
        return Move(reported, _sorted(world))

    def _responded(self, world: World, at: int, response: int, reported: str) -> Iterator[Move]:
        """A call receives one response. Any other response to that send is dropped."""
        replies = tuple(reply for reply in world.replies if reply.call != at)
        yield from self._stepped(world._replace(replies=replies), at, response, reported)

    # --- what the log does

    def _arrived(self, world: World, writing: Writing) -> Move:
        """The rules validate a write against the uncommitted state. An admitted one waits for its flush."""
        rejection = self._rejection(writing.write, world.visible, world.ahead)
        reported = f"the log takes a write of request {writing.request}"
        if rejection is None:
            world = world._replace(ahead=(*world.ahead, writing))
            return Move(f"{reported}: accepted", _sorted(world))
        reported += f": {type(self._steps.responses[rejection]).__name__}"
        return Move(reported, _sorted(_replied(world, writing, rejection)))

    def _rejection(
        self, write: int, visible: tuple[Landing, ...], ahead: tuple[Writing, ...]
    ) -> int | None:
        """Return the rejection of a write, or None if it is admitted."""
        requested = (write, visible, ahead)
        if requested not in self._validated:
            seqs = [landing.client_seq for landing in visible]
            tail = _Uncommitted(seqs, [self._seq(writing) for writing in ahead])
            version = len(visible) + len(ahead) + 1
            result = validation_module.validate_write(
                self._steps.writes[write], tail, now_ms=BEGAN_MS + version, seq_jump_max=0
            )
            if isinstance(result[0], validation_module.AggregateChange):
                assert result[0].head.version == version, "validation counts versions"
                self._validated[requested] = None
            else:
                rejection = cast("Rejection", result)
                self._validated[requested] = self._steps.responses.number(rejection)
        return self._validated[requested]

    def _seq(self, writing: Writing) -> int:
        return self._steps.writes[writing.write].parts[0].events[0].client_seq

    def _flushed(self, world: World) -> Move:
        """A write becomes durable, then visible, then acknowledged."""
        writing = world.ahead[0]
        landing = Landing(writing.request, self._seq(writing))
        calls = world.calls
        if writing.call != NOBODY and not writing.is_repeated:
            calls = _put(calls, writing.call, calls[writing.call]._replace(has_landed=True))
        world = world._replace(
            visible=(*world.visible, landing), ahead=world.ahead[1:], calls=calls
        )
        version = len(world.visible)
        reported = f"request {writing.request} is durable at version {version}"
        world = _replied(world, writing, self._steps.responses.number(Appended((version,))))
        # A write without a waiting caller that can never be admitted changes nothing.
        wire = tuple(
            left
            for left in world.wire
            if _is_awaited(world, left) or not self._is_dead(left, world)
        )
        is_denied = writing.is_disowned and not writing.is_repeated
        return Move(reported, _sorted(world._replace(wire=wire)), is_denied=is_denied)

    def _is_dead(self, writing: Writing, world: World) -> bool:
        rejection = self._rejection(writing.write, world.visible, ())
        return rejection is not None and isinstance(
            self._steps.responses[rejection], VersionConflict
        )

    # --- what goes wrong

    def _faults(self, world: World) -> Iterator[Move]:
        for at, calling in enumerate(world.calls):
            if calling.at is Step.SEND:
                # Its write is lost on the way, or late, or the response is: it may still arrive, and
                # a write that is lost is one that has not arrived yet.
                reported = "gets no response in time: FAULT"
                yield from self._responded(world, at, self._unknown, reported)
        for at, writing in enumerate(world.wire):
            if writing.is_repeated or writing in world.wire[:at]:
                continue
            twice = writing._replace(is_repeated=True)
            both = (*_without(world.wire, at), twice, twice)
            reported = f"a write of request {writing.request} is delivered twice: FAULT"
            yield Move(reported, _sorted(world._replace(wire=both)))
        if world.ahead:
            yield self._flush_failed(world)
        for replica, known in enumerate(world.replicas):
            is_busy = any(calling.replica == replica for calling in world.calls)
            if is_busy or known != self._nothing:
                yield self._restarted(world, replica)

    def _flush_failed(self, world: World) -> Move:
        """Nothing of it is in the log. A waiting caller gets an unknown outcome."""
        after = world._replace(ahead=())
        for writing in world.ahead:
            after = _replied(after, writing, self._unknown)
        return Move("the flush fails: FAULT", _sorted(after))

    def _restarted(self, world: World, replica: int) -> Move:
        """Its calls are cut off, and it knows nothing; what it sent is still on its way."""
        for at in reversed(range(len(world.calls))):
            if world.calls[at].replica == replica:
                world = _over(world, at, is_denied=False)
        world = world._replace(replicas=_put(world.replicas, replica, self._nothing))
        return Move("a replica is restarted: FAULT", _sorted(world))


def _is_awaited(world: World, writing: Writing) -> bool:
    if writing.call == NOBODY:
        return False
    calling = world.calls[writing.call]
    return calling.at is Step.SEND and calling.sent == writing.number


def _replied(world: World, writing: Writing, response: int) -> World:
    """Send a response back, if a caller still waits for one."""
    has_response = any(reply.call == writing.call for reply in world.replies)
    if has_response or not _is_awaited(world, writing):
        return world
    return world._replace(replies=(*world.replies, Reply(writing.call, response)))


def _over(world: World, at: int, *, is_denied: bool) -> World:
    """Remove a call that has ended. What it sent may still arrive, without a waiting caller."""

    def left(writings: tuple[Writing, ...]) -> tuple[Writing, ...]:
        return tuple(
            writing._replace(call=NOBODY, number=0, is_disowned=is_denied)
            if writing.call == at
            else writing._replace(call=writing.call - (writing.call > at))
            for writing in writings
        )

    replies = tuple(
        reply._replace(call=reply.call - (reply.call > at))
        for reply in world.replies
        if reply.call != at
    )
    return world._replace(
        calls=_without(world.calls, at),
        wire=left(world.wire),
        ahead=left(world.ahead),
        replies=replies,
    )


def _sorted(world: World) -> World:
    """The same world in the one order that all its likes have: replicas and calls have no names."""
    calls, replicas = world.calls, world.replicas
    of_replica: list[list[tuple[object, ...]]] = [[] for _ in replicas]
    for calling in calls:
        of_replica[calling.replica].append((calling.request, *calling[2:]))
    order = sorted(
        range(len(replicas)), key=lambda replica: (replicas[replica], sorted(of_replica[replica]))
    )
    place = [order.index(replica) for replica in range(len(replicas))]
    moved = [
        calling
        if place[calling.replica] == calling.replica
        # Positional, as _replace costs more than all the rest of this.
        else Calling(calling.request, place[calling.replica], *calling[2:])
        for calling in calls
    ]
    order_of_calls = sorted(range(len(calls)), key=moved.__getitem__)
    new = [*sorted(range(len(calls)), key=order_of_calls.__getitem__), NOBODY]
    return World(
        world.visible,
        tuple([_renamed(writing, new[writing.call]) for writing in world.ahead]),
        tuple([replicas[replica] for replica in order]),
        tuple([moved[at] for at in order_of_calls]),
        tuple(sorted([_renamed(writing, new[writing.call]) for writing in world.wire])),
        tuple(sorted([Reply(new[reply.call], reply.response) for reply in world.replies])),
        world.begun,
        world.faults,
    )


def _renamed(writing: Writing, call: int) -> Writing:
    if writing.call == call:
        return writing
    return Writing(writing.request, writing.write, call, *writing[3:])


def _name(calling: Calling) -> str:
    return f"a call of request {calling.request} on replica {calling.replica}"


def _put(values: tuple[T, ...], at: int, value: T) -> tuple[T, ...]:
    return (*values[:at], value, *values[at + 1 :])


def _without(values: tuple[T, ...], at: int) -> tuple[T, ...]:
    return values[:at] + values[at + 1 :]
