"""Two processes execute commands on one log, while writes are lost or late and processes are killed.

A seed chooses the requests, their retries and the order of all writes. The oracle runs the same commands
on a dict, in the order in which the log has committed them. The log must contain exactly its events, and
every response to a key must be its one decision.
"""

from __future__ import annotations

import json
import pickle
import random
import subprocess
import sys
from collections import Counter
from contextlib import ExitStack, suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

import pytest

from landed import Rejected
from landed.aggregates import Loaded
from landed.aggregates.model import EVENT, RECEIPT
from landed.log import Event, FeedRead, Log, LogRejectedError, Write, connect
from tests.aggregates import shop
from tests.support import forked
from tests.system.applications.shop_replica import COMMANDS, Fate, Request

pytestmark = pytest.mark.slow

STEPS = 500
KINDS: dict[str, tuple[Any, Any]] = {
    "card": (shop.Card(), shop.evolve_card),
    "cart": (shop.Cart(), shop.evolve_cart),
    "stock": (shop.Stock(), shop.evolve_stock),
}


@dataclass
class Oracle:
    """The shop without Landed."""

    loaded: dict[tuple[str, str], Loaded[Any]] = field(default_factory=dict)
    decisions: dict[str, tuple[Request, object]] = field(default_factory=dict)

    def load(self, target: tuple[str, str]) -> Loaded[Any]:
        return self.loaded.get(target) or Loaded(target[1], 0, KINDS[target[0]][0])

    def decide(self, request: Request) -> list[tuple[str, str, object]]:
        """Record the response to a request, and return its events as ``(id, name, data)``."""
        assert request.key not in self.decisions, f"{request} was decided twice"
        assert request.command is not None
        # A target of None stands for the stock of each product in the cart.
        named = [target for target in request.targets if target is not None]
        given = [self.load(target).state for target in named]
        stocks = (
            {id: ("stock", id) for id in given[0].products} if None in request.targets else None
        )
        if stocks is not None:
            given.append({id: self.load(target).state for id, target in stocks.items()})
        try:
            returned = COMMANDS[request.command](*given, *request.arguments)
        except Rejected as rejection:
            self.decisions[request.key] = request, (rejection.code, rejection.detail)
            return []
        changes = dict(zip(named, returned if len(given) > 1 else [returned], strict=False))
        changes |= {target: returned[1][id] for id, target in (stocks or {}).items()}
        for target, events in changes.items():
            for event in events:
                before = self.load(target)
                state = KINDS[target[0]][1](before.state, event)
                self.loaded[target] = Loaded(before.id, before.version + 1, state)
        response: list[object] = [self.load(target) for target in named]
        if stocks is not None:
            response.append({id: self.load(target) for id, target in stocks.items()})
        self.decisions[request.key] = request, tuple(response) if len(given) > 1 else response[0]
        return [
            (target[1], type(event).__name__.lower(), asdict(event))
            for target, events in changes.items()
            for event in events
        ]

    def expect(self, request: Request) -> object:
        if request.command is None:
            assert request.targets[0] is not None
            return self.load(request.targets[0])
        assert request.key in self.decisions, f"{request} has a response, but no decision"
        decided, response = self.decisions[request.key]
        return response if decided == request else "idempotency_key_reused"


class Replica:
    """A process, the request that it is executing and the write before which it has paused."""

    def __init__(self, *arguments: str) -> None:
        self._arguments = arguments
        self.start()

    def start(self) -> None:
        self.paused: tuple[Request, Write] | None = None
        self._process = forked.Popen(
            [sys.executable, "-m", "tests.system.applications.shop_replica", *self._arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            cwd=Path(__file__).parents[3],
        )

    def ask(self, message: object) -> object:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        pickle.dump(message, self._process.stdin)
        self._process.stdin.flush()
        return pickle.load(self._process.stdout)

    def kill(self) -> None:
        self._process.kill()
        self._process.communicate(timeout=60)


class Run:
    """The steps of one seed. In each, at most one write reaches the log."""

    def __init__(self, log: Log, seed: int) -> None:
        self.log, self.position = log, 0
        self.random = random.Random(seed)
        self.prefix = f"{seed}-"
        self.oracle = Oracle()
        self.sent: list[Request] = []
        self.late: list[tuple[Request, Write]] = []
        self.seen: Counter[str] = Counter()

    def invent(self, key: str) -> Request:
        pick = self.random.choice
        one, other = (("card", self.prefix + id) for id in self.random.sample("ab", 2))
        cart, product = ("cart", self.prefix + "c"), self.prefix + pick("xy")
        cents = self.random.randint(1, 9)
        return pick(
            [
                Request(key, "issue", (one,), (cents,)),
                Request(key, "redeem", (one,), (cents,)),
                Request(key, "move", (one, other), (cents,)),
                Request(key, "match", (one, other)),
                Request(key, "add", (cart,), (product,)),
                Request(key, "adjust", (("stock", product),), (2,)),
                Request(key, "submit", (cart, None)),
                Request(key, None, (pick([one, cart, ("stock", product)]),)),
            ]
        )

    def choose_request(self) -> Request:
        roll = self.random.random()
        if roll < 0.45 and self.sent:
            earlier = self.random.choice(self.sent[-4:] if roll < 0.3 else self.sent)
            return self.invent(earlier.key) if roll < 0.03 else earlier
        self.sent.append(self.invent(f"{self.prefix}{len(self.sent)}"))
        return self.sent[-1]

    async def step(self, replica: Replica) -> None:
        if self.late and self.random.random() < 0.15:
            request, write = self.late.pop(self.random.randrange(len(self.late)))
            with suppress(LogRejectedError):
                await self.log.write(write)
                self.seen["late write committed"] += 1
            await self.audit(request)
        elif replica.paused is None:
            request = self.choose_request()
            await self.proceed(replica, request, tuple(request))
        elif self.random.random() < 0.04:
            self.late.append(replica.paused)  # it was already on the network
            replica.kill()
            replica.start()
            self.seen["kill"] += 1
        else:
            fate = self.random.choices(list(Fate), weights=(6, 1, 1))[0]
            if fate is not Fate.ANSWERED:
                self.late.append(replica.paused)
            self.seen[fate.name] += 1
            await self.proceed(replica, replica.paused[0], fate.name)

    async def proceed(self, replica: Replica, request: Request, message: object) -> None:
        was_decided = request.key in self.oracle.decisions
        answer = replica.ask(message)
        await self.audit(request)
        replica.paused = (request, answer) if isinstance(answer, Write) else None
        if replica.paused is None:
            assert answer == self.oracle.expect(request), f"the response to {request}"
            self.seen["retry"] += was_decided

    async def read_new_events(self) -> list[Event]:
        stored = []
        while (page := await self.log.feed(FeedRead(self.position))).next_after > self.position:
            stored += [one for each in page.entries if each.batch for one in each.batch.events]
            self.position = page.next_after
        return stored

    async def audit(self, request: Request) -> None:
        """Compare what the log has gained with the oracle's decision of ``request``."""
        stored = await self.read_new_events()
        is_decided = any(one.type_major == RECEIPT for one in stored)
        found = [json.loads(one.value) for one in stored if one.type_major == EVENT]
        events = [(one["id"], one["name"], one["data"]) for one in found]
        expected = self.oracle.decide(request) if is_decided else []
        assert sorted(events, key=str) == sorted(expected, key=str), f"the events of {request}"


async def run_seed(url: str, seed: int) -> Counter[str]:
    with ExitStack() as stack:
        replicas = [Replica(url, form) for form in ("async", "blocking")]
        for replica in replicas:
            stack.callback(replica.kill)
        async with await connect(url) as log:
            run = Run(log, seed)
            await run.read_new_events()
            for _ in range(STEPS):
                await run.step(run.random.choice(replicas))
            replicas[0].kill()
            replicas[0].start()
            for request in run.sent:
                if request.key in run.oracle.decisions or request.command is None:
                    await run.proceed(replicas[0], request, tuple(request))
                    while replicas[0].paused is not None:
                        await run.proceed(replicas[0], request, Fate.ANSWERED.name)
            return run.seen


@pytest.fixture
def url(request, tmp_path) -> str:
    if request.param == "postgres":
        return request.getfixturevalue("postgres_url")
    return f"sqlite:///{tmp_path}/log.sqlite"


@pytest.mark.parametrize(
    ("url", "seed"),
    [
        ("sqlite", 0),
        ("postgres", 1),
        pytest.param("sqlite", 1, marks=pytest.mark.long),
        pytest.param("postgres", 0, marks=pytest.mark.long),
    ],
    indirect=["url"],
)
async def test_the_log_and_every_response_equal_a_serial_replay(url, seed):
    seen = await run_seed(url, seed)
    assert seen.keys() == {"kill", "late write committed", "retry", *Fate.__members__}
