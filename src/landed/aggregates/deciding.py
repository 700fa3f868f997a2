"""``AggregateStore``: functions that decide on typed aggregates, once for each key.

In the usual case a command is one write and no read: it decides on the states in memory, and the
expected versions of the write say whether they were current.
"""

from __future__ import annotations

import asyncio
import random
from collections import OrderedDict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple, TypeVar, cast
from uuid import UUID

from landed.aggregates.aggregate import Aggregate, at_version, copy_of, fold, news_of, told
from landed.aggregates.commands.moves import Saw, after_read, after_write
from landed.aggregates.commands.turns import Turn, Turns
from landed.aggregates.key_records import KeyRecord, Names, event_of, read_record, record_part
from landed.aggregates.known_kinds import KnownKinds
from landed.aggregates.old_answers import OldAnswers
from landed.aggregates.snapshots import Snapshots
from landed.log.client.log import Log, for_decisions
from landed.log.rules import Batch, Part, Read, ReadFilters, Write
from landed.shared.errors import (
    AggregateClosedError,
    AggregateMissingError,
    LandedError,
    TrimmedError,
    VersionConflictError,
)
from landed.shared.ids import AggregateKey
from landed.shared.refused import Refused

A = TypeVar("A", bound=Aggregate)

TURN_S: Final = 60.0
"""For one request to wait behind others: the line moves on, and nobody is refused for being late in it."""
DEADLINE_S: Final = 30.0
"""For every attempt of one request, from its turn on."""
ATTEMPT_S: Final = 5.0
"""For one write or read."""
PAUSE_FIRST_S: Final = 0.01
"""Upper bound of the first pause; it doubles."""
PAUSE_MAX_S: Final = 1.0
READS_MAX: Final = 64
"""At once."""
STATES_MAX: Final = 10_000
"""Aggregates in memory; another one is made from the log when it is needed."""
_FOR_GOOD: Final = frozenset({Saw.MISSING, Saw.REFUSED})


class Decision(NamedTuple):
    """What a function made of its aggregates."""

    answer: bytes
    """For the caller, and for every copy of the request."""
    is_refusal: bool = False
    """What happened to the aggregates is dropped; the answer is kept all the same."""
    is_final: bool = True
    """False: nothing is kept at all, and the next copy decides anew."""


class Request(NamedTuple):
    """One request, and what it names."""

    scope: str
    """Whose key it is."""
    key: str
    fingerprint: bytes
    """Of what is asked for: a key belongs to one request."""
    aggregates: Mapping[str, tuple[type[Aggregate], str]]
    """Parameter to kind and id."""


class Outcome(NamedTuple):
    """What the caller is told."""

    answer: bytes
    is_replayed: bool


Decide = Callable[[Mapping[str, Any]], Awaitable[Decision]]
"""From aggregates by parameter to a decision. It may be called several times, each on fresh copies."""


class Change(NamedTuple):
    """One event of an aggregate, as its history tells it."""

    version: int
    at: datetime
    """The log's time."""
    event: str
    arguments: dict[str, Any]
    """As JSON has them."""
    request: UUID
    """Events of one request have the same."""


class _Command(NamedTuple):
    request: Request
    record: AggregateKey
    places: Mapping[str, AggregateKey]


class AggregateStore:
    """The aggregates of one program. All calls on one event loop.

    Args:
        program: its name, for ever.
        log: where they live.
        rng: draws the pauses.
    """

    def __init__(self, program: str, log: Log, *, rng: random.Random | None = None) -> None:
        self._names = Names(program)
        self._log = for_decisions(log)
        self._rng = rng or random.Random()  # noqa: S311  # pauses are no secrets
        self._turns = Turns()
        self._snapshots = Snapshots(self._names, self._log)
        self._kinds = KnownKinds(self._names, self._log)
        self._states: OrderedDict[bytes, Aggregate] = OrderedDict()
        """By packed key: bytes are hashed and compared in C."""

    @property
    def log(self) -> Log:
        """Where they live, for what is no decision."""
        return self._log

    async def get(self, kind: type[A], id: str) -> A:
        """One aggregate as it is now, to look at.

        Raises:
            LandedError: the log cannot be read.
        """
        place = self._names.aggregate(kind._name, id)
        return copy_of(await self._caught_up(place, kind, id), is_for_decision=False)

    async def get_many(self, kind: type[A], ids: Sequence[str]) -> list[A]:
        """``get`` for several, in the order of their ids. Each is as it is now; they are not one moment.

        Raises:
            LandedError: the log cannot be read.
        """
        found: list[A] = []
        for at in range(0, len(ids), READS_MAX):
            some = ids[at : at + READS_MAX]
            found += await asyncio.gather(*[self.get(kind, id) for id in some])
        return found

    async def history(self, kind: type[Aggregate], id: str) -> list[Change]:
        """Everything that happened to one aggregate, the eldest first; empty if nothing did.

        Raises:
            LandedError: the log cannot be read.
        """
        changes = []
        with suppress(AggregateMissingError):
            for batch in await self._batches(self._names.aggregate(kind._name, id), 1):
                at = datetime.fromtimestamp(batch.server_ms / 1000, UTC)
                for stored in batch.events:
                    assert stored.event_id is not None, "every event of a decision has one"
                    name, arguments = told(stored.value)
                    changes.append(Change(batch.version, at, name, arguments, stored.event_id))
        return changes

    async def erase_answers(self, before_ms: int) -> int:
        """See ``OldAnswers.erase``."""
        return await OldAnswers(self._names, self._log).erase(before_ms)

    async def decide_once(self, request: Request, decide: Decide) -> Outcome:
        """Let a function decide until its decision has landed; or give the answer that landed before.

        Raises:
            Refused: the key belongs to another request, one aggregate is named twice, or time is over
                (``try-again``: nobody knows yet, and the next copy finds out).
            Exception: what ``decide`` raises on a fresh state; nothing is kept.
        """
        places = {
            name: self._names.aggregate(kind._name, id)
            for name, (kind, id) in request.aggregates.items()
        }
        wanted = [*places.values()]
        if len(wanted) > 1 and len(set(wanted)) < len(wanted):
            raise Refused("same-twice", "one thing is named twice", status=422)
        record = self._names.key_record(request.scope, request.key)
        now = asyncio.get_running_loop().time
        turn: Turn | None = wanted
        if not self._turns.take_free(wanted):
            turn = await self._turns.take(wanted, timeout_s=TURN_S)
        if turn is None:
            raise _try_again("others were first")
        deadline_at = now() + DEADLINE_S
        command = _Command(request, record, places)
        try:
            pause_s, is_fresh = PAUSE_FIRST_S, False
            while True:
                try:
                    return await self._attempt(command, decide, is_fresh=is_fresh)
                except _ObstacleError as obstacle:
                    if now() + pause_s > deadline_at:
                        raise _try_again(str(obstacle)) from obstacle.__cause__
                is_fresh = True
                await asyncio.sleep(self._rng.uniform(0, pause_s))
                pause_s = min(PAUSE_MAX_S, 2 * pause_s)
        finally:
            self._turns.end(turn)

    async def _attempt(self, command: _Command, decide: Decide, *, is_fresh: bool) -> Outcome:
        """Decide on what is known; and afresh where that must not count."""
        if not is_fresh:
            states = await self._states_of(command, is_fresh=False)
            try:
                decision = await decide(states)
            except Exception:  # noqa: BLE001  # it may rest on an old state: it is raised afresh
                decision = None
            # A refusal must rest on what is true now. A write with events says so itself.
            if decision is not None and not decision.is_refusal and _has_news(states):
                with suppress(LandedError):  # the log's refusal may rest on an old state too
                    return await self._write(command, states, decision)
        # The key first: a retry of what landed must not be refused because of what it did.
        kept = await self._kept(command)
        if kept is not None:
            return kept
        states = await self._states_of(command, is_fresh=True)
        decision = await decide(states)
        if not decision.is_final:
            return Outcome(decision.answer, is_replayed=False)
        return await self._write(command, states, decision)

    async def _kept(self, command: _Command) -> Outcome | None:
        """The answer that the key has already."""
        try:
            async with _reading():
                page = await self._log.read(Read(command.record), timeout_s=ATTEMPT_S)
        except AggregateMissingError:
            return None
        except TrimmedError:
            erased = Read(command.record, ReadFilters(2))
            async with _reading():
                page = await self._log.read(erased, timeout_s=ATTEMPT_S)
        kept = read_record(page.batches[0].events[0])
        if kept.fingerprint != command.request.fingerprint:
            raise Refused("key-reused", "this key belongs to another request", status=422)
        if kept.answer is None:
            raise Refused(
                "answer-erased", "it was answered, and how is not known any more", status=410
            )
        return Outcome(kept.answer, is_replayed=True)

    async def _write(
        self, command: _Command, states: Mapping[str, Aggregate], decision: Decision
    ) -> Outcome:
        """Keep the answer and what happened, all or nothing."""
        _, record, places = command
        kept = KeyRecord(command.request.fingerprint, decision.answer)
        parts = [record_part(record, kept)]
        is_changed = not decision.is_refusal and _has_news(states)
        if is_changed:
            for name, state in states.items():
                # What was only read must not have changed either: a part without events sees to that.
                events = tuple([event_of(record, value) for value in news_of(state)])
                parts.append(Part(places[name], events, state.version, bool(events), False))
        try:
            await self._log.write(Write(self._names.client_id, tuple(parts)), timeout_s=ATTEMPT_S)
        except AggregateClosedError as error:
            why = "it was deleted for good, and its id is not used again"
            raise Refused("deleted", why, status=410) from error
        except LandedError as error:
            if after_write(error) in _FOR_GOOD:
                raise
            if isinstance(error, VersionConflictError) and after_write(error) is Saw.REGRESSED:
                self._forget(places.values())  # the log was swapped or restored behind us
            raise _ObstacleError(str(error)) from error
        if is_changed:
            for name, state in states.items():
                if is_news := bool(news_of(state)):
                    await self._kinds.remember(type(state))
                self._keep(places[name], at_version(state, state.version + is_news))
                if is_news and state.version % self._snapshots.every == 0:
                    await self._snapshots.keep(places[name], copy_of(state, is_for_decision=False))
        return Outcome(decision.answer, is_replayed=False)

    async def _states_of(self, command: _Command, *, is_fresh: bool) -> dict[str, Aggregate]:
        """Copies to decide on."""
        states = {}
        for name, (kind, id) in command.request.aggregates.items():
            place = command.places[name]
            known = None if is_fresh else self._states.get(place.packed)
            if known is None:
                async with _reading():
                    known = await self._caught_up(place, kind, id)
            states[name] = copy_of(known, is_for_decision=True)
        return states

    async def _caught_up(self, place: AggregateKey, kind: type[A], id: str) -> A:
        """The state with everything that is in the log now."""
        known = self._states.get(place.packed)
        state = kind(id) if known is None else copy_of(cast("A", known), is_for_decision=False)
        snapshots, is_whole = self._snapshots, False
        try:
            if known is None:
                await self._kinds.check(kind)
                first = await self._batches(place, 1, last_version=snapshots.looked_for_after)
                is_whole = len(first) < snapshots.looked_for_after
                kept = None if is_whole else await snapshots.newest(place, kind)
                state = _folded(state, first) if kept is None else kept
            if not is_whole:
                began_at = state.version
                _folded(state, await self._batches(place, began_at + 1))
                if state.version - began_at >= snapshots.every:
                    await snapshots.keep(place, state)
        except AggregateMissingError:
            if state.version:
                self._forget([place])
                return await self._caught_up(place, kind, id)
        self._keep(place, state)
        return state

    async def _batches(
        self, place: AggregateKey, first_version: int, *, last_version: int | None = None
    ) -> list[Batch]:
        """What is in the log from a version on, page after page."""
        found: list[Batch] = []
        next_version: int | None = first_version
        while next_version is not None:
            read = Read(place, ReadFilters(next_version, last_version))
            page = await self._log.read(read, timeout_s=ATTEMPT_S)
            found += page.batches
            next_version = page.next_version
        return found

    def _keep(self, place: AggregateKey, state: Aggregate) -> None:
        known = self._states.get(place.packed)
        if known is None or known.version <= state.version:
            self._states[place.packed] = state
        self._states.move_to_end(place.packed)
        if len(self._states) > STATES_MAX:
            self._states.popitem(last=False)

    def _forget(self, places: Any) -> None:
        for place in places:
            self._states.pop(place.packed, None)


class _ObstacleError(Exception):
    """The log could not be read or written just now, or another write was first: look, and decide again."""


@asynccontextmanager
async def _reading() -> AsyncIterator[None]:
    """Tell failures that pass from those that stay."""
    try:
        yield
    except (AggregateMissingError, TrimmedError):
        raise
    except LandedError as error:
        if after_read(error) is Saw.READ_FAILED:
            raise _ObstacleError(str(error)) from error
        raise


def _folded(state: A, batches: Iterable[Batch]) -> A:
    for batch in batches:
        for stored in batch.events:
            fold(state, stored.value)
        at_version(state, batch.version)
    return state


def _has_news(states: Mapping[str, Aggregate]) -> bool:
    return any(news_of(state) for state in states.values())


def _try_again(why: str) -> Refused:
    return Refused(
        "try-again", f"{why}; send it again with the same key", status=503, try_again=True
    )
