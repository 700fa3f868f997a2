"""Real processes that share a log deduplicate a request, whichever of them receives it."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from uuid import uuid4

import httpx
import pytest

from demo.__main__ import main
from tests.support.log_server import ServerProcess
from tests.system.log.accounts_process import CLIENT_ID, Fleet, Process, replica

pytestmark = pytest.mark.slow

LAYOUTS = [
    pytest.param(("sqlite", "memory"), marks=pytest.mark.long),
    ("sqlite", "postgres"),
    pytest.param(("postgres", "memory"), marks=pytest.mark.long),
    pytest.param(("postgres", "postgres"), marks=pytest.mark.long),
]
"""Pairs of a storage engine and a projection backend."""


@pytest.fixture(scope="module", params=LAYOUTS, ids="-".join)
def fleet(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Fleet]:
    """Three replicas on one log."""

    def create_url(kind: str, otherwise: str | None) -> str | None:
        if kind != "postgres":
            return otherwise
        cluster = request.getfixturevalue("postgres_cluster")
        return str(cluster.landed_url(cluster.create()))

    engine, projection = request.param
    with Fleet(
        tmp_path_factory.mktemp("fleet"),
        3,
        engine=create_url(engine, None),
        projection=create_url(projection, "memory") or "memory",
    ) as running:
        yield running


async def deposit(http, process, account, cents, key):
    return await http.post(
        f"{process.url}/api/accounts/{account}/deposit",
        json={"amountCents": cents},
        headers={"Idempotency-Key": key},
    )


async def history(http, process, account):
    return (await http.get(f"{process.url}/api/accounts/{account}/history")).json()


async def test_twelve_concurrent_duplicate_deposits_on_three_replicas_commit_once(fleet):
    account, key = uuid4(), str(uuid4())
    async with httpx.AsyncClient(timeout=20) as http:
        await deposit(http, fleet.replicas[0], account, 1000, "first")
        targets = [fleet.replicas[number % 3] for number in range(12)]
        responses = await asyncio.gather(
            *(deposit(http, process, account, 500, key) for process in targets)
        )
        for number, response in enumerate(responses):
            if response.status_code != 200:
                assert response.json()["retryable"] is True
                responses[number] = await deposit(http, targets[number], account, 500, key)
        responses += [await deposit(http, process, account, 500, key) for process in targets[:3]]
        assert {response.text for response in responses} == {
            f'{{"accountId":"{account}","balanceCents":1500,"aggregateVersion":2}}'
        }
        for process in targets[:3]:
            seen = await history(http, process, account)
            assert [event["amountCents"] for event in seen["events"]] == [1000, 500]


async def test_a_retry_gets_the_original_response_after_the_replica_that_served_it_is_killed(fleet):
    account, key = uuid4(), str(uuid4())
    victim, other = fleet.add("victim"), fleet.replicas[0]
    async with httpx.AsyncClient(timeout=20) as http:
        requested = [asyncio.create_task(deposit(http, victim, account, 50, key)) for _ in range(5)]
        await asyncio.wait(requested, return_when=asyncio.FIRST_COMPLETED)
        victim.kill()
        await asyncio.gather(*requested, return_exceptions=True)
        original = await deposit(http, other, account, 50, key)
        assert original.headers["idempotency-result"] == "original"
        # A new process has no cache, but must return the same response.
        cold = fleet.add("newcomer")
        again = await deposit(http, cold, account, 50, key)
        assert again.headers["idempotency-result"] == "original"
        assert again.text == original.text
        async with http.stream("GET", f"{cold.url}/api/watch/stream") as stream:
            async for line in stream.aiter_lines():
                assert line == "event: resync"
                break
            # A live stream does not keep a replica from stopping.
            code, errors = await asyncio.to_thread(cold.stop)
    assert code == 0, errors
    assert "Traceback" not in errors


@pytest.mark.parametrize(
    ("host", "status"),
    [
        ("evil.example", 421),
        ("127.0.0.1.evil.example:80", 421),
        ("LOCALHOST", 200),
        ("[::1]:80", 200),
    ],
)
def test_a_replica_without_authentication_rejects_a_foreign_host_header(fleet, host, status):
    """This prevents DNS rebinding."""
    response = httpx.get(f"{fleet.replicas[0].url}/api/info", headers={"Host": host})
    assert response.status_code == status


async def test_during_a_log_outage_a_replica_returns_503_and_is_live_but_not_ready(tmp_path):
    with (
        ServerProcess(tmp_path) as server,
        replica(server.url, "lonely", "--deadline", "1", "--attempt-timeout", "0.4") as alone,
    ):
        account = uuid4()
        async with httpx.AsyncClient(timeout=20) as http:
            assert (await deposit(http, alone, account, 5, "a")).status_code == 200
            server.kill()
            response = await deposit(http, alone, account, 5, "b")
            assert (response.status_code, response.json()["outcome"]) == (503, "not_applied")
            assert (await http.get(f"{alone.url}/readyz")).status_code == 503
            assert (await http.get(f"{alone.url}/healthz")).status_code == 200


@pytest.mark.parametrize(
    ("flags", "word"),
    [
        (("--listen", "0.0.0.0:0"), "--caller-header"),
        (("--listen", "[::]:0"), "--caller-header"),
        (("--listen", "example.org:80"), "--caller-header"),
        (("--listen", "127.0.0.1:99999"), "HOST:PORT"),
        (("--window", "20"), "window"),
        (("--attempt-timeout", "30"), "attempt_timeout"),
        (("--projection", "redis"), "memory"),
        (("--projection", "postgresql://me:secret@db/x"), "PGPASSFILE"),
        (("--projection", "postgresql://me@db/x?colour=red"), "colour"),
        (("--names", __file__), "test_accounts_fleet"),
        (("--client-id", "5eed"), "UUID"),
        (("--client-id", "00000000-0000-0000-0000-000000000000"), "nil"),
        (("--log", "ftp://x"), "ftp://x"),
        (("--replica", "line\nfeed"), "--replica"),
    ],
)
def test_the_accounts_service_prints_a_one_line_error_for_an_invalid_configuration(
    flags, word, capsys
):
    first = ["accounts", "--log", "memory:", "--client-id", CLIENT_ID, "--listen", "127.0.0.1:0"]
    with pytest.raises(SystemExit) as ended:
        main([*first, *flags])
    assert ended.value.code == 2
    output = capsys.readouterr().err
    assert word in output
    assert output.count("\n") == 1


def test_the_accounts_service_on_a_public_address_rejects_requests_without_the_caller_header():
    with Process(
        *("accounts", "--listen", "0.0.0.0:0", "--log", "memory:", "--client-id", CLIENT_ID),
        *("--caller-header", "X-Caller"),
        ready="accounts: listening on http://0.0.0.0:",
    ) as public:
        url = f"http://127.0.0.1:{public.port}/api/info"
        assert httpx.get(url).status_code == 400
        assert httpx.get(url, headers={"X-Caller": "me"}).status_code == 200
        assert public.stop()[0] == 0
