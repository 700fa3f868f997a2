"""``explore``: your deciding functions under lost answers, late copies and crashes, each run from a seed.

A run is the production code of two replicas, a server and its log on an event loop whose time and
network follow from the seed. Callers send each request until there is an answer, and some of them
several times at once.
"""

from __future__ import annotations

import asyncio
import inspect
import math
import types
import typing
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum
from inspect import unwrap
from random import Random
from typing import Annotated, Any, Final, Literal, NamedTuple
from uuid import UUID

import msgspec

from landed._internal.errors import ConfigurationError, LandedError, Rejected, StorageError
from landed._internal.instrumentation import ignore_event
from landed.idempotency.key_store import KeyStore
from landed.idempotency.once import json_response, rejection_response
from landed.log.aggregates.base import Aggregate, at_version, copy_of, fold, get_pending_events
from landed.log.aggregates.store import (
    AggregateStore,
    ApplicationLog,
    Decide,
    Decision,
    Outcome,
    Request,
)
from landed.log.client.base import Log, LogInfo, LogRequest, T
from landed.log.client.embedded import EmbeddedLog
from landed.log.client.options import PoolOptions
from landed.log.client.pool import Pool
from landed.log.ids import EventId
from landed.log.integration.once import AggregateFunction, build_aggregate_function
from landed.log.limits import Limits
from landed.log.model import Appended, FeedRead, Write
from landed.log.server.listener import serve
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.memory import MemoryStore
from landed.log.testing import SimLoop, on_host, sim_loop
from landed.log.testing.faults import DuplicatedWrites, draw_faults, draw_probability

# --- Random arguments for a function, from its annotations.

Draw = Callable[[Random], Any]

_STEPS: Final = (0, 1, 2, 5, 10, 50)
"""Small numbers, so that requests meet each other's limits."""


def draw_for(parameter: inspect.Parameter) -> Draw:
    """How to make an argument: a number within its bounds, a text, one of a few values, or its default.

    Raises:
        ConfigurationError: the annotation does not say enough.
    """
    if parameter.default is not parameter.empty:
        return lambda _rng: parameter.default
    draw = _of_type(parameter.annotation)
    if draw is None:
        name = parameter.name
        raise ConfigurationError(
            f"say how {name} is made: explore(..., draw={{{name!r}: lambda rng: ...}})"
        )
    return draw


def _of_type(annotation: Any) -> Draw | None:
    origin, inner = typing.get_origin(annotation), typing.get_args(annotation)
    if origin is Annotated:
        return _number(inner[1:]) if inner[0] is int else _of_type(inner[0])
    if origin in (typing.Union, types.UnionType):
        return _of_type(next(one for one in inner if one is not types.NoneType))
    if origin is Literal:
        return _one_of(inner)
    if annotation is int:
        return _one_of(_STEPS)
    if annotation is str:
        return _one_of(("x", "y"))
    if annotation is bool:
        return _one_of((False, True))
    if isinstance(annotation, type) and issubclass(annotation, Enum):
        return _one_of(tuple(annotation))
    return None


def _number(said: tuple[Any, ...]) -> Draw:
    """Within bounds as pydantic, FastAPI and msgspec write them."""
    bounds = [*said, *[one for each in said for one in getattr(each, "metadata", ())]]

    def told(name: str) -> list[int]:
        return [getattr(one, name) for one in bounds if getattr(one, name, None) is not None]

    lowest = max([*told("ge"), *[one + 1 for one in told("gt")]], default=0)
    highest = min([*told("le"), *[one - 1 for one in told("lt")]], default=math.inf)
    return _one_of(tuple([lowest + step for step in _STEPS if lowest + step <= highest]))


def _one_of(values: tuple[Any, ...]) -> Draw:
    return lambda rng: rng.choice(values)


# --- ``explore``: your deciding functions under lost answers, late copies and crashes, each run from a seed.

PROGRAM: Final = "explored"
IDS: Final = ("a", "b", "c")
REQUESTS: Final = 12
HORIZON_S: Final = 7_200.0
DISTURBANCES_MAX: Final = 100
"""Of one run. More of them only keep the same requests from getting anywhere."""
SERVER: Final = "server"


def explore(
    *functions: Callable[..., Any],
    check: Callable[[Any], object] | None = None,
    draw: Mapping[str, Draw] | None = None,
    runs: int = 100,
    seed: int | None = None,
) -> None:
    """Send random requests to functions that decide on aggregates, while everything fails around them.

    Each request must act once, all of it or nothing, on a state that was true when it landed, and
    every copy of it must get the same answer.

    Args:
        functions: with or without ``@landed.once``. Give all that change the same aggregates.
        check: is called with every state that an aggregate has had; it fails, or returns False, where one
            must never be.
        draw: how to make an argument, by its name: ``{"cents": lambda rng: rng.randint(1, 50)}``. Others
            follow from their annotations.
        runs: how many; one takes about a tenth of a second.
        seed: only this run, once more.

    Raises:
        AssertionError: what was wrong, and the seed that repeats it.
    """
    for one in range(runs) if seed is None else (seed,):
        again = f"explore(..., seed={one}) repeats it"
        try:
            run = simulate(one, functions, check=check, draw=draw)
        except Exception as e:
            e.add_note(again)
            raise
        if run.wrong:
            raise AssertionError("\n".join([*run.wrong[:5], again]))


class _Plan(NamedTuple):
    """The fault rates and delays of one run."""

    slow_s: float
    resend: float
    copy: float
    pause_s: float
    disturb_every_s: float


class Call(NamedTuple):
    """One request."""

    number: int
    function: AggregateFunction
    arguments: dict[str, Any]

    def __str__(self) -> str:
        told = ", ".join(f"{name}={value!r}" for name, value in self.arguments.items())
        return f"request {self.number}, {self.function.function.__name__}({told}),"


class Kept(msgspec.Struct, frozen=True):
    """What the log keeps as the answer to a request, with what the decision rested on."""

    answer: bytes
    seen: dict[str, int]
    """The version of each aggregate that it took."""
    changed: tuple[str, ...]
    """Those to which something happened."""


@dataclass
class Run:
    """What is left of a run."""

    wrong: list[str] = field(default_factory=list)
    obstacles: int = 0
    """Writes that the log refused, or did not answer."""
    answers: dict[int, set[bytes]] = field(default_factory=dict)
    known: dict[int, dict[str, int]] = field(default_factory=dict)
    """Versions that had been answered before a request was first made."""
    versions: Counter[str] = field(default_factory=Counter)


class _Noting:
    """A store that keeps with each answer what its decision rested on."""

    def __init__(self, store: AggregateStore, number: int, run: Run) -> None:
        self._store = store
        self._number = number
        self._run = run

    async def decide_once(self, request: Request, decide: Decide) -> Outcome:
        async def noted(states: Mapping[str, Any]) -> Decision:
            before = {_name(state): state.version for state in states.values()}
            decision = await decide(states)
            is_changing = not decision.is_rejection
            changed = [
                _name(one) for one in states.values() if is_changing and get_pending_events(one)
            ]
            kept = Kept(decision.response, before, tuple(changed))
            return decision._replace(response=msgspec.msgpack.encode(kept))

        answer, is_replayed = await self._store.decide_once(request, noted)
        self._run.answers.setdefault(self._number, set()).add(answer)
        kept = msgspec.msgpack.decode(answer, type=Kept)
        for name, version in kept.seen.items():
            self._run.versions[name] = max(self._run.versions[name], version)
        return Outcome(kept.answer, is_replayed)


class _FaultyLog(Log):
    """A pool whose writes are sometimes delivered once more, much later."""

    def __init__(self, pool: Pool, plan: _Plan, rng: Random, run: Run) -> None:
        self._pool = pool
        self._copies = DuplicatedWrites(
            rng, resend=plan.resend, copy=plan.copy, timeout_s=plan.slow_s
        )
        self._run = run
        self.settle = self._copies.settle

    async def ask(self, request: LogRequest, expected: type[T], timeout_s: float | None, /) -> T:
        return await self._pool.ask(request, expected, timeout_s)

    async def info(self, *, timeout_s: float | None = None) -> LogInfo:
        return await self._pool.info(timeout_s=timeout_s)

    async def close(self) -> None:
        await self._pool.close()

    async def write(self, write: Write, *, timeout_s: float | None = None) -> Appended:
        try:
            return await self._copies.write(
                self._pool, write, timeout_s=timeout_s, again=lambda _how: None
            )
        except LandedError:
            self._run.obstacles += 1
            raise


def simulate(
    seed: int,
    functions: Sequence[Callable[..., Any]],
    *,
    check: Callable[[Any], object] | None = None,
    draw: Mapping[str, Draw] | None = None,
) -> Run:
    """Simulate one run to its end, and look at what it left."""
    run, rng = Run(), Random(f"{seed}/deciding")  # noqa: S311  # repeatable on purpose
    calls = _calls(functions, draw or {}, rng)
    plan = _Plan(
        slow_s=rng.choice((0.05, 0.5, 5.0)),
        resend=draw_probability(rng, 0.8),
        copy=draw_probability(rng, 0.3),
        # Long pauses run requests one after another, which exposes stale cached states.
        pause_s=rng.choice((0.01, 0.2, 2.0, 30.0)),
        disturb_every_s=rng.choice((0.0, 0.05, 0.2, 0.5, 3.0)),
    )
    loop = SimLoop(seed, faults=draw_faults(rng, plan.slow_s), horizon_s=HORIZON_S)
    try:
        loop.run(_live(plan, calls, check, rng, run))
    finally:
        loop.close()
    return run


def _calls(
    functions: Sequence[Callable[..., Any]], draw: Mapping[str, Draw], rng: Random
) -> list[Call]:
    keys, log = KeyStore(PROGRAM, None), ApplicationLog(PROGRAM, "memory:")
    declared = [build_aggregate_function(keys, log, unwrap(one), {}) for one in functions]
    calls = []
    for number in range(REQUESTS):
        function = rng.choice(declared)
        ids = dict(zip(function.aggregates, rng.sample(IDS, len(function.aggregates)), strict=True))
        others = {
            one.name: (draw.get(one.name) or draw_for(one))(rng)
            for one in function.parameters
            if one.name not in ids
        }
        calls.append(Call(number, function, {**ids, **others}))
    return calls


async def _live(
    plan: _Plan, calls: list[Call], check: Callable[[Any], object] | None, rng: Random, run: Run
) -> None:
    with on_host(SERVER):
        clock = sim_loop().clock()
        engine = GroupCommitWriter(
            MemoryStore(Limits(), log_id=UUID(int=1)),
            limits=Limits(),
            clock=clock,
            on_event=ignore_event,
        )
        await engine.open()
        server = await serve(engine, host=SERVER, port=10_000, clock=clock, on_event=ignore_event)
    logs, stores = [], []
    for number in range(2):
        stream = sim_loop().stream(f"replica-{number}")
        with on_host(f"replica-{number}"):
            pool = Pool(
                PoolOptions(addresses=(f"{SERVER}:10000",)), jitter=stream, on_event=ignore_event
            )
        logs.append(_FaultyLog(pool, plan, stream, run))
        stores.append(AggregateStore(PROGRAM, logs[-1], rng=stream))
    disturbing = asyncio.create_task(_disturb(engine, stores, logs, plan.disturb_every_s, rng))
    async with asyncio.TaskGroup() as callers:
        for call in calls:
            callers.create_task(_pursue(call, stores, plan, Random(rng.random()), run))  # noqa: S311
    disturbing.cancel()
    await asyncio.wait([disturbing])
    sim_loop().calm()
    engine.gate.slow_s, engine.gate.fails_next = 0.0, None
    for log in logs:
        await log.settle()
    await asyncio.sleep(60)  # whatever is late has arrived
    for call in calls:
        await _ask(call, rng.choice(stores), run)
    for log in logs:
        await log.close()
    await server.close()
    await _judge(EmbeddedLog(engine), calls, check, run)
    await engine.close()


async def _pursue(
    call: Call, stores: list[AggregateStore], plan: _Plan, rng: Random, run: Run
) -> None:
    """Send it, and copies of it, until there is an answer; sometimes hang up before."""
    await asyncio.sleep(plan.pause_s * rng.random())
    run.known[call.number] = dict(run.versions)
    for _ in range(20):
        copies = [_ask(call, rng.choice(stores), run) for _ in range(rng.choice((1, 1, 3)))]
        patience_s = rng.choice((None, None, 0.05, 1.0))
        with suppress(TimeoutError):
            async with asyncio.timeout(patience_s):
                if any(await asyncio.gather(*copies)):
                    return
        await asyncio.sleep(plan.pause_s * rng.random())


async def _ask(call: Call, store: AggregateStore, run: Run) -> bool:
    async def refusal_of(error: Exception) -> Any:
        return rejection_response(error)

    asked = call.function.direct_request(str(call.number), call.arguments)
    noting: Any = _Noting(store, call.number, run)
    try:
        await call.function.execute(noting, asked, call.arguments, json_response, refusal_of)
    except Rejected as refused:
        if refused.code != "temporarily_unavailable":
            raise
        return False
    return True


async def _disturb(
    engine: Any, stores: list[AggregateStore], logs: list[Any], every_s: float, rng: Random
) -> None:
    for _ in range(DISTURBANCES_MAX if every_s else 0):
        await asyncio.sleep(rng.expovariate(1 / every_s))
        match rng.choice(("reset", "fail_flush", "slow_flush", "restart")):
            case "reset":
                sim_loop().network.reset_host(rng.choice((SERVER, "replica-0", "replica-1")))
            case "fail_flush":
                engine.gate.fails_next = StorageError("the seed says so")
            case "slow_flush":
                engine.gate.slow_s = rng.choice((0.0, 0.3, 6.0))
            case "restart":  # a process that knows nothing, beside what is left of the old one
                at = rng.randrange(len(stores))
                stores[at] = AggregateStore(PROGRAM, logs[at], rng=rng)
    engine.gate.slow_s = 0.0


async def _judge(
    log: EmbeddedLog, calls: list[Call], check: Callable[[Any], object] | None, run: Run
) -> None:
    """Compare what was answered with what is in the log."""
    reader = AggregateStore(PROGRAM, log)
    names = reader._names
    kinds = {kind for call in calls for kind in call.function.aggregates.values()}
    states = {names.aggregate(kind._name, id): kind(id) for kind in kinds for id in IDS}
    scope = calls[0].function.store.scope_of(None)
    numbers = {names.key_record(scope, str(call.number)).id: call.number for call in calls}
    now: Counter[str] = Counter()
    landed: dict[int, Counter[str]] = {}
    changed: dict[int, list[str]] = {call.number: [] for call in calls}
    after, is_at_end = 0, False
    while not is_at_end:
        page = await log.feed(FeedRead(after))
        for entry in page.entries:
            state, batch = states.get(entry.key), entry.batch
            if state is None or batch is None:
                continue  # the record of a key
            for event in batch.events:
                fold(state, event.value)
            number = numbers[EventId(batch.events[0].event_id or UUID(int=0))]
            landed.setdefault(number, now.copy())
            changed[number].append(_name(state))
            now[_name(state)] = at_version(state, batch.version).version
            run.wrong += _failing(check, state)
        after, is_at_end = page.next_after, page.is_at_end
    for call in calls:
        run.wrong += _wrong_with(call, run, changed[call.number], landed.get(call.number))


def _wrong_with(
    call: Call, run: Run, changed: list[str], landed: Counter[str] | None
) -> Iterator[str]:
    """One answer a request; what it says has happened, once; and no decision on an old state."""
    answers = run.answers[call.number]
    if len(answers) > 1:
        yield f"{call} has {len(answers)} answers: {answers}"
    kept = msgspec.msgpack.decode(min(answers), type=Kept)
    if sorted(changed) != sorted(kept.changed):
        yield f"{call} changed {changed} and was answered as if that were {[*kept.changed]}"
    for name, version in kept.seen.items():
        if version < run.known[call.number].get(name, 0):
            yield f"{call} rests on version {version} of {name}, and a newer one was known before"
        if landed is not None and landed[name] != version:
            yield f"{call} rests on version {version} of {name}, which was at {landed[name]}"


def _failing(check: Callable[[Any], object] | None, state: Aggregate) -> Iterator[str]:
    if check is None:
        return
    try:
        is_right = check(copy_of(state, is_for_decision=False)) is not False
        why = ""
    except AssertionError as e:
        is_right, why = False, f": {e}"
    if not is_right:
        yield f"the check fails for {_name(state)}, {state.as_dict()}{why}"


def _name(state: Aggregate) -> str:
    return f"{type(state).__name__} {state.id}"
