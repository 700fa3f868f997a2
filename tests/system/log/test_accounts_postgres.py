"""Replicas with a shared PostgreSQL projection, during outages and terminated sessions."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from uuid import uuid4

import httpx
import pytest

from tests.support.postgres import Cluster
from tests.system.log.accounts_process import Fleet, Process

pytestmark = pytest.mark.slow

TERMINATE_SESSIONS = (
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
    " WHERE datname = '{}' AND pid <> pg_backend_pid()"
)


class Database:
    """A database that a test can make unavailable."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.name = cluster.create()
        self.url = cluster.landed_url(self.name)

    def end_sessions(self) -> None:
        self._cluster.execute(TERMINATE_SESSIONS.format(self.name))

    @contextmanager
    def outage(self) -> Iterator[None]:
        self._cluster.execute(f"ALTER DATABASE {self.name} WITH ALLOW_CONNECTIONS false")
        self.end_sessions()
        try:
            yield
        finally:
            self._cluster.execute(f"ALTER DATABASE {self.name} WITH ALLOW_CONNECTIONS true")


@pytest.fixture(scope="module")
def database(postgres_cluster: Cluster) -> Database:
    return Database(postgres_cluster)


@pytest.fixture(scope="module")
def fleet(tmp_path_factory: pytest.TempPathFactory, database: Database) -> Iterator[Fleet]:
    flags = ("--deadline", "2", "--attempt-timeout", "1")
    with Fleet(tmp_path_factory.mktemp("fleet"), 0, projection=database.url) as running:
        for name in "AB":
            running.add(name, *flags)
        yield running


async def deposit(
    http: httpx.AsyncClient, replica: Process, account: object, cents: int, key: str
) -> httpx.Response:
    return await http.post(
        f"{replica.url}/api/accounts/{account}/deposit",
        json={"amountCents": cents},
        headers={"Idempotency-Key": key},
    )


async def test_a_deposit_during_a_projection_database_outage_gets_503_and_succeeds_on_retry(
    fleet: Fleet, database: Database
) -> None:
    account, (a, b) = uuid4(), fleet.replicas
    async with httpx.AsyncClient(timeout=20) as http:
        first = await deposit(http, a, account, 50, "before")
        assert first.status_code == 200
        assert (await http.get(f"{a.url}/api/info")).json()["backend"] == "postgres"
        with database.outage():
            response = await deposit(http, a, account, 7, "meanwhile")
            assert (response.status_code, response.json()["outcome"]) == (503, "not_applied")
            assert response.json()["retryable"] is True
            assert (await http.get(f"{a.url}/readyz")).status_code == 503
            assert (await http.get(f"{a.url}/healthz")).status_code == 200
        again = await deposit(http, b, account, 50, "before")
        assert (again.headers["idempotency-result"], again.text) == ("original", first.text)
        fresh = await deposit(http, a, account, 7, "meanwhile")
        assert fresh.headers["idempotency-result"] == "fresh"
        assert fresh.json()["balanceCents"] == 57
        assert (await http.get(f"{a.url}/readyz")).status_code == 200


async def test_killing_postgres_sessions_under_load_neither_loses_nor_duplicates_writes(
    fleet: Fleet, database: Database
) -> None:
    accounts = [uuid4() for _ in range(3)]
    wanted = {str(uuid4()): accounts[number % 3] for number in range(60)}
    responses: dict[str, set[str]] = {key: set() for key in wanted}
    has_response = asyncio.Event()
    rounds = 0

    async def kill() -> None:
        """Terminate all sessions after each response, so that even a slow machine makes progress."""
        nonlocal rounds
        while await has_response.wait():
            has_response.clear()
            await asyncio.to_thread(database.end_sessions)
            rounds += 1

    async def send(http: httpx.AsyncClient, key: str, first: int) -> None:
        for attempt in range(60):
            replica = fleet.replicas[(first + attempt) % 2]
            response = await deposit(http, replica, wanted[key], 1, key)
            if response.status_code == 200:
                responses[key].add(response.text)
                has_response.set()
                if attempt:
                    return
            else:
                assert response.json()["retryable"] is True, response.text
        raise AssertionError(f"{key} never got a successful response to a retry")

    killing = asyncio.create_task(kill())
    # The server closes an idle connection after five seconds, which is also httpx's default.
    async with httpx.AsyncClient(timeout=30, limits=httpx.Limits(keepalive_expiry=1)) as http:
        for start in range(0, 60, 6):
            keys = list(wanted)[start : start + 6]
            await asyncio.gather(*[send(http, key, number) for number, key in enumerate(keys)])
        killing.cancel()
        await asyncio.wait([killing])
        assert rounds > 20
        for key in wanted:
            assert len(responses[key]) == 1, "every retry got the first response"
        for account in accounts:
            for replica in fleet.replicas:
                seen = (await http.get(f"{replica.url}/api/accounts/{account}/history")).json()
                ids = [event["eventId"] for event in seen["events"]]
                assert sorted(ids) == sorted(k for k, a in wanted.items() if a == account)
                assert seen["balanceCents"] == len(ids)
