"""Replicas of the account service on PostgreSQL, and clients that generate load."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from typing import Final
from uuid import UUID

from demo.banking.domain import BankOrder, Deposit, Transfer, Withdrawal
from tests.simulation.fleet.history import CallerRequest
from tests.system.log.accounts_process import CLIENT_ID, Process
from tests.system.log.failover.recorder import Recorder

WINDOW_S: Final = 900.0
"""Longer than any test, so that no stored response can have expired."""
POLICY: Final = (
    *("--attempt-timeout", "0.7", "--deadline", "2.5"),
    *("--window", str(WINDOW_S), "--margin", "10"),
)
CALL_TIMEOUT_S: Final = 3.5
"""How long a caller waits for a response: a little longer than a replica's own timeout."""
RESPONSE_WITHIN_S: Final = 90.0
CALLERS: Final = 6
ACCOUNTS: Final = tuple(UUID(int=number) for number in (1, 2, 3))


class Deployment:
    """The processes of one fleet."""

    def __init__(self, projection: str, hosts: str) -> None:
        """``projection``: ``memory`` or ``postgres``. ``hosts``: of PostgreSQL, comma-separated."""
        self._is_shared = projection == "postgres"
        self.replicas: list[Process] = []
        self.log = self.projection = ""
        """The URLs of the log and of the projection."""
        self.set_hosts(hosts)
        self._replica_count = 0

    def set_hosts(self, hosts: str) -> None:
        """Set the PostgreSQL hosts of the replicas that start from now on."""
        database = f"postgresql://postgres@{hosts}/postgres?connect_timeout=2"
        self.projection = database if self._is_shared else "memory"
        self.log = f"{database}&lock_wait_s=0.5&commit_wait_s=1"

    async def start(self, count: int) -> None:
        self.replicas = list(await asyncio.gather(*[self.replica() for _ in range(count)]))

    async def replica(self) -> Process:
        """Start one more replica."""
        self._replica_count += 1
        return await asyncio.to_thread(
            Process,
            *("accounts", "--listen", "127.0.0.1:0", "--log", self.log, *POLICY),
            *("--projection", self.projection, "--client-id", CLIENT_ID),
            *("--replica", f"replica-{self._replica_count}"),
            ready="accounts: listening on http://127.0.0.1:",
        )

    def end(self) -> None:
        """Kill the replicas that are still running."""
        for process in self.replicas:
            process.__exit__()


class Load:
    """Callers that send one request after another, each until its response is final."""

    def __init__(self, deployment: Deployment, recorder: Recorder, rng: random.Random) -> None:
        self._deployment = deployment
        self._recorder = recorder
        self._rng = rng
        self._is_over = False
        self.read_probability = 0.2
        """The probability that a caller reads a balance between two requests."""

    async def until_acknowledged(self, count: int) -> None:
        """Wait until ``count`` more requests have succeeded."""
        wanted = len(self._recorder.acknowledged) + count
        async with asyncio.timeout(RESPONSE_WITHIN_S):
            while len(self._recorder.acknowledged) < wanted:
                await asyncio.sleep(0.01)

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Send requests during the block, and then wait for their final responses."""
        async with asyncio.TaskGroup() as group:
            for _ in range(CALLERS):
                group.create_task(self._call())
            try:
                yield
            finally:
                self._is_over = True

    async def retry_all(self) -> None:
        """Retry every request and read every balance. Call it after the faults have ended."""
        requests = iter(list(self._recorder.history.requests))
        await asyncio.gather(*[self._repeat_request(requests) for _ in range(CALLERS)])
        for replica in self._deployment.replicas:
            for account in self._recorder.accounts:
                read = await self._recorder.read_balance(
                    replica, account, timeout_s=RESPONSE_WITHIN_S
                )
                assert read is not None

    async def _repeat_request(self, requests: Iterable[CallerRequest]) -> None:
        for request in requests:
            replica = self._rng.choice(self._deployment.replicas)
            await self._recorder.call(
                replica, request, timeout_s=RESPONSE_WITHIN_S, is_after_faults=True
            )

    async def _call(self) -> None:
        rng, recorder = self._rng, self._recorder
        while not self._is_over:
            request = recorder.request(UUID(int=rng.getrandbits(127) | 1), self._random_order())
            async with asyncio.timeout(RESPONSE_WITHIN_S):
                await self._until_final_response(request)
            if rng.random() < self.read_probability:
                replica = rng.choice(self._deployment.replicas)
                await recorder.read_balance(
                    replica, rng.choice(recorder.accounts), timeout_s=CALL_TIMEOUT_S
                )

    async def _until_final_response(self, request: CallerRequest) -> None:
        """Sometimes a caller loses the response, or retries although it received it."""
        while True:
            replica = self._rng.choice(self._deployment.replicas)
            timeout_s = self._rng.choice((0.02, CALL_TIMEOUT_S, CALL_TIMEOUT_S, CALL_TIMEOUT_S))
            call = await self._recorder.call(replica, request, timeout_s=timeout_s)
            has_response = call.outcome is not None and not call.outcome.is_retryable
            if has_response and self._rng.random() < 0.8:
                return
            await asyncio.sleep(0.01)

    def _random_order(self) -> BankOrder:
        source, target = self._rng.sample(self._recorder.accounts, 2)
        cents = self._rng.randint(1, 100)
        kind = self._rng.random()
        if kind < 0.5:
            return Deposit(source, cents)
        return Withdrawal(source, cents) if kind < 0.7 else Transfer(source, target, cents)
