"""Everything at once, from a seed: orders, retries, faults, pauses, restarts, failed records.

The audit must hold whatever happens. A failing seed replays.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field
from random import Random
from uuid import UUID

import pytest

from landed._internal.errors import OutcomeUnknownError, StorageError
from landed.log import Done, RetryPolicy
from landed.log.errors import BusyError, ConnectFailedError, ReadTimeoutError, SequenceInFlightError
from landed.log.projections.memory import MemoryProjection
from tests.simulation.fleet.bank.domain import BankOrder, Deposit, Transfer, Withdrawal
from tests.stories.faulty import DelayApply, Fault, LoseRequest, LoseResponse, Respond
from tests.stories.fleet import Fleet, Replica, X, Y, fleet, key

ACCOUNTS = (X, Y, key("account Z"))
POLICY = RetryPolicy(deadline_s=4.0, attempt_timeout_s=1.0, window_s=90.0)
"""Short calls, so that a retry is sometimes late and often early."""


@dataclass
class Play:
    """One run: its requests, and those still in progress."""

    it: Fleet
    rng: Random
    requested: list[tuple[BankOrder, UUID, float]] = field(default_factory=list)
    running: set[asyncio.Task[object]] = field(default_factory=set)

    async def step(self, number: int) -> None:
        rng = self.rng
        replica = rng.choice(self.it.replicas)
        match rng.choices(
            ["ask", "retry", "break", "restart", "foreign", "wait", "evict"],
            [40, 25, 18, 2, 4, 10, 1],
        )[0]:
            case "ask":
                self.ask(replica, self.new_order(), key(f"step {number}"))
            case "retry" if self.requested:
                self.retry(replica)
            case "break":
                self.break_something(replica)
            case "restart":
                replica.restart()
            case "foreign":
                with suppress(OutcomeUnknownError):
                    await self.it.write_foreign(rng.choice(ACCOUNTS), 1, client_seq=number + 1)
            case "evict":
                if isinstance(replica.projection.inner, MemoryProjection):
                    replica.projection.inner._aggregates.clear()
            case _:
                await asyncio.sleep(rng.expovariate(2.0))
        if len(self.running) > 8:
            await asyncio.wait(self.running, return_when=asyncio.FIRST_COMPLETED)

    def new_order(self) -> BankOrder:
        source, target = self.rng.sample(ACCOUNTS, 2)
        cents = self.rng.randint(1, 40)
        return self.rng.choice(
            [Deposit(source, cents), Withdrawal(source, cents), Transfer(source, target, cents)]
        )

    def ask(self, replica: Replica, order: BankOrder, key: UUID) -> None:
        self.requested.append((order, key, asyncio.get_running_loop().time()))
        self.start(replica, order, key)

    def retry(self, replica: Replica) -> None:
        """Retry a key within its window. Older keys are not retried here."""
        now = asyncio.get_running_loop().time()
        order, key, requested_at = self.rng.choice(self.requested[-12:])
        if now - requested_at < POLICY.window_s - 2 * POLICY.deadline_s:
            self.start(replica, order, key)

    def start(self, replica: Replica, order: BankOrder, key: UUID) -> None:
        task = replica.start(order, key)
        self.running.add(task)
        task.add_done_callback(self.running.discard)
        if self.rng.random() < 0.05:
            asyncio.get_running_loop().call_later(self.rng.random(), task.cancel)

    def break_something(self, replica: Replica) -> None:
        rng = self.rng
        write_faults: list[Fault] = [
            LoseResponse(),
            LoseRequest(),
            DelayApply(rng.expovariate(1.0)),
            DelayApply(0.0),
            Respond(OutcomeUnknownError("server", code=2007)),
            Respond(ConnectFailedError("refused")),
            Respond(BusyError()),
            Respond(SequenceInFlightError(highest_seq=None, attempted_seq=None)),
        ]
        match rng.randrange(5):
            case 0 | 1:
                replica.log.on_write(*rng.choices(write_faults, k=rng.randint(1, 3)))
            case 2:
                replica.log.on_read(Respond(ReadTimeoutError()))
            case 3:
                replica.projection.record_script.append(StorageError("not now"))
            case _:
                self.it.queue.gate.slow_s = rng.choice([0.0, 0.0, 0.05, 0.5])
                if rng.random() < 0.3:
                    self.it.queue.gate.fails_next = StorageError("rolled back")


async def _play(seed: int, steps: int, *, replicas: int) -> None:
    async with fleet(replicas, holding=500, policy=POLICY) as it:
        play = Play(it, Random(seed))
        for number in range(steps):
            await play.step(number)
        if play.running:
            await asyncio.wait(play.running)
        for replica in it.replicas:
            replica.log.write_script.clear()
            replica.log.read_script.clear()
        it.queue.gate.slow_s, it.queue.gate.fails_next = 0.0, None
        kinds = {type(call.outcome).__name__ for call in it.calls}
        assert {"Done", "CommandRejected"} <= kinds, "a run in which nothing happens proves nothing"
        assert any(isinstance(c.outcome, Done) and c.outcome.attempts > 1 for c in it.calls)


@pytest.mark.parametrize(
    ("engine", "backend", "seed"),
    [
        *(("memory", "memory", seed) for seed in range(8)),
        ("memory", "postgres", 8),
        ("sqlite", "postgres", 9),
        ("postgres", "memory", 10),
        *(
            pytest.param(engine, backend, seed, marks=pytest.mark.long)
            for engine in ("sqlite", "postgres")
            for backend in ("memory", "postgres")
            for seed in range(11, 15)
        ),
    ],
    indirect=["engine", "backend"],
)
async def test_account_balances_stay_correct_under_random_requests_and_faults(seed: int) -> None:
    await _play(seed, 400, replicas=(2, 3, 5)[seed % 3])


@pytest.mark.long
@pytest.mark.parametrize("seed", range(100, 110))
async def test_account_balances_stay_correct_over_ten_thousand_random_requests_and_faults(
    seed: int,
) -> None:
    await _play(seed, 10_000, replicas=3)
