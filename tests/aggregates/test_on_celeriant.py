"""A ``Store`` on Celeriant: on the test server, and on the real one if ``CELERIANT`` names its binary."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from typing import Any
from uuid import uuid4

import flask
import httpx
import pytest
from sqlalchemy import NullPool, create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import ConfigurationError, Key, KeyProblem, Problem, Rejected, Tenants
from landed.aggregates import AggregateEvent, releases, states
from landed.cli.app import run
from landed.flask import init_app
from landed.log import (
    DeviceQueue,
    NotAllowedError,
    NotSentError,
    Sequence,
    SequencedWriter,
    connect,
)
from landed.log.model import GetDetails
from landed.log.protocol.messages import ErrorResponse
from tests.aggregates.shop import Card, Issued, Shop, evolve_card, issue, move, redeem
from tests.aggregates.test_cli import cli
from tests.aggregates.test_commands import new_key, started
from tests.support.log_server import ServerProcess, serving
from tests.support.sqlite import wal_url

__all__ = ["cli"]

BINARY = os.environ.get("CELERIANT")
NEEDS_BINARY = pytest.mark.skipif(not BINARY, reason="CELERIANT names no server's binary")
SPLIT = "--routing-rule org_id` on a new data folder"


@pytest.fixture(scope="module", params=["stand-in", pytest.param("real", marks=NEEDS_BINARY)])
def binary(request) -> str | None:
    return BINARY if request.param == "real" else None


@contextmanager
def running(binary: str | None, *flags: str) -> Iterator[ServerProcess]:
    flags = flags if binary else (*flags, "--like-0.1.1")
    # The real server needs direct I/O, which folders in memory do not support.
    with (
        TemporaryDirectory(dir="/var/tmp" if binary else None) as folder,
        ServerProcess(folder, *flags, binary=binary) as process,
    ):
        yield process


@pytest.fixture(scope="module")
def server(binary) -> Iterator[ServerProcess]:
    """A server that is set up as documented. The tests share it, so each uses its own ids."""
    with running(binary, "--num-shards=2", "--routing-rule=org_id") as process:
        yield process


@pytest.fixture(scope="module")
def default_server(binary) -> Iterator[ServerProcess]:
    """A server with the default settings of a machine with two cores."""
    with running(binary, "--num-shards=2") as process:
        yield process


@pytest.fixture
def replica(server) -> Iterator[Callable[..., Shop]]:
    """Return a function that creates a replica with its own cache and connections."""

    def create(url: str = server.url, **options: Any) -> Shop:
        shop = Shop(url, **options)
        stack.callback(shop.landed.close_sync)
        return shop

    with ExitStack() as stack:
        yield create


def execute(shop: Shop, on: Any, command: Any, *args: Any, key: str = "") -> Any:
    """Execute a command on a card's id or on targets. Return its result, or the code of its problem."""
    target = shop.cards[on] if isinstance(on, str) else on
    try:
        return shop.store.execute_sync(target, command, *args, key=Key.shared(key or uuid4().hex))
    except Problem as problem:
        return problem.code


def balance(shop: Shop, id: str) -> int:
    return shop.store.load_sync(shop.cards[id]).state.cents


# --- Features


@pytest.mark.slow
def test_a_key_gets_one_decision_on_all_celeriant_replicas(replica):
    first, second = replica(), replica()
    issued = execute(first, "retried", issue, 100, key="issue")
    assert execute(first, "retried", redeem, 500, key="redeem") == "too_little"
    assert execute(second, "retried", issue, 900).state == Card(1000)
    assert execute(second, "retried", issue, 100, key="issue") == issued
    assert execute(second, "retried", redeem, 500, key="redeem") == "too_little"
    assert execute(second, "retried", issue, 7, key="issue") == "idempotency_key_reused"


async def test_concurrent_commands_on_celeriant_neither_repeat_nor_overdraw(server):
    async def spend(shop: Shop, cents: int, key: Key) -> int | None:
        with suppress(Rejected):
            return (await shop.store.execute(shop.cards["hot"], redeem, cents, key=key)).state.cents
        return None

    async with started(server.url) as first, started(server.url) as second, first.landed.lifespan():
        await first.store.execute(first.cards["hot"], issue, 307, key=new_key())
        shops = [first, second] * 3
        retries = await asyncio.gather(*(spend(shop, 7, Key.shared("hot")) for shop in shops))
        rivals = await asyncio.gather(*(spend(shop, 100, new_key()) for shop in shops))
        assert set(retries) == {300}
        assert sorted(cents for cents in rivals if cents is not None) == [0, 100, 200]
        assert len(await second.store.history(second.cards["hot"])) == 5


def test_conditions_on_celeriant_count_no_rejection_as_a_version(replica):
    shop = replica()
    card = shop.cards["conditional"]
    targets = card.existing(), card.new(), card.new(), card.at(1), card.at(1)
    results = [execute(shop, target, issue, 1) for target in targets]
    versions = [getattr(result, "version", result) for result in results]
    assert versions == ["not_found", 1, "already_exists", 2, "version_conflict"]


def test_list_and_explain_show_the_version_that_load_returns(replica, cli):
    shop = replica()
    histories = {"xx": 0, "xix": 1, "ixxi": 2, "xixixixxx": 3}  # i is an issue, and x a rejection
    for history, version in histories.items():
        for step in history:
            execute(shop, history, *((issue, 1) if step == "i" else (redeem, 99)))
        assert shop.store.load_sync(shop.cards[history]).version == version
    rows = json.loads(cli(shop.landed, "aggregates list card --json")[1])
    listed = {row["subject"]: row["version"] for row in rows}
    assert {history: listed.get(f"card/{history}", 0) for history in histories} == histories
    assert "is at version 2" in cli(shop.landed, "explain card/ixxi")[1]


def test_an_erasure_on_celeriant_closes_the_id_and_promises_no_removal(replica, cli):
    first, second = replica(), replica()
    execute(second, "erased", issue, 5)
    code, output = cli(first.landed, "erase card/erased --aggregate --yes")
    assert (code, "only if the server compacts" in output) == (0, True)
    assert first.store.erase_sync(first.cards["erased while new"]) is False
    for id in "erased", "erased while new":
        for read in second.store.load_sync, second.store.history_sync:
            with pytest.raises(Rejected, match="erased"):
                read(second.cards[id])
        assert execute(second, id, issue, 1) == "erased"


@pytest.mark.slow
def test_transfers_are_applied_once_although_celeriant_is_killed(server, replica):
    shop = replica()
    execute(shop, "source", issue, 100)

    def transfer(number: int) -> None:
        cards = shop.cards["source"], shop.cards["sink"]
        attempts = (execute(shop, cards, move, 1, key=f"kill {number}") for _ in range(30))
        assert any(isinstance(result, tuple) for result in attempts)

    with ThreadPoolExecutor(4) as pool:
        for number, _ in enumerate(pool.map(transfer, range(60))):
            if number in (10, 30):
                server.kill()
                server.start()
    assert [balance(replica(), id) for id in ("source", "sink")] == [40, 60]


# --- The race between an aggregate's first write and its first read


def test_a_transfer_to_a_new_card_is_readable_although_a_replica_looked_for_it(replica, binary):
    writer, reader = replica(), replica()
    ids = [f"payee {number}" for number in range(100 if binary else 2)]
    execute(writer, "payer", issue, 1000)
    with ThreadPoolExecutor(1) as pool:
        for number, id in enumerate(ids):
            writing = pool.submit(
                execute, writer, (writer.cards["payer"], writer.cards[id]), move, 1
            )
            # The real server needs a read during the write, so each one begins at another moment.
            with suppress(TimeoutError):
                writing.result(number / 10_000 if binary else None)
            balance(reader, id)
            writing.result()
    assert {balance(reader, id) for id in ids} == {1}


async def test_a_load_succeeds_if_the_card_is_created_between_its_requests(monkeypatch):
    async def create_before_details(request: Any) -> object:
        if isinstance(request, GetDetails):
            monkeypatch.setattr(node, "respond", respond)
            await writer.store.execute(writer.cards["new"], issue, 5, key=new_key())
        return await respond(request)

    async with serving() as node, started(node.url) as writer, started(node.url) as reader:
        assert (await reader.store.load(reader.cards["new"])).state == Card(0)
        respond = node.respond
        monkeypatch.setattr(node, "respond", create_before_details)
        assert (await reader.store.load(reader.cards["new"])).state == Card(5)


def copy(original: Card, copies: dict[str, Card]):
    return [], {id: [Issued(original.cents)] for id in copies}


def test_a_command_that_reads_one_card_creates_many_readable_ones(replica):
    writer, reader = replica(), replica()
    ids = [f"copy {number}" for number in range(10)]
    execute(writer, "original", issue, 5)
    original, _ = execute(writer, (writer.cards["original"], writer.cards.many(ids)), copy)
    assert (original.version, {balance(reader, id) for id in ids}) == (1, {5})


@pytest.mark.slow
def test_the_first_snapshot_after_a_restart_of_celeriant_is_readable(server, replica, monkeypatch):
    def evolve(card: Card, event: Issued) -> Card:
        applied.append(event.cents)
        return evolve_card(card, event)

    monkeypatch.setattr(states, "SNAPSHOT_EVERY", 3)
    applied: list[int] = []
    writer, reader = replica(), replica()
    written, read = (
        shop.store.aggregate("voucher", Card(), evolve, snapshot_version=1)["1"]
        for shop in (writer, reader)
    )
    execute(writer, written, issue, 1)
    server.kill()  # it forgets that the writer has looked for a snapshot
    server.start()
    for cents in range(2, 11):
        execute(writer, written, issue, cents)
    applied.clear()
    assert (reader.store.load_sync(read).state, applied) == (Card(55), [10])
    assert reader.store.load_sync(read.at(2)).state == Card(3)


@pytest.mark.parametrize("route", ["gateway", "direct"])
def test_a_devices_events_for_a_new_card_are_readable_and_applied_once(
    server, replica, tmp_path, route
):
    shop, app = replica(caller="anonymous"), flask.Flask("shop")
    gateway = shop.store.offline_gateway(events=[Issued], key=lambda _, name: shop.cards[name])
    app.register_blueprint(gateway.flask_blueprint())
    http = httpx.Client(transport=httpx.WSGITransport(app), base_url="http://shop")
    is_direct = route == "direct"
    options = {} if is_direct else {"user": "anonymous"}
    with DeviceQueue.open(tmp_path / "till.db", **options) as queue:
        if is_direct:
            queue.enqueue(*shop.store.encode(shop.cards[route], Issued(3)))
        else:
            queue.add(route, Issued(3))
    shutil.copy(tmp_path / "till.db", tmp_path / "backup.db")
    destination = (lambda: connect(server.url)) if is_direct else http
    for name in "till.db", "backup.db":
        with DeviceQueue.open(tmp_path / name, **options) as queue:
            assert queue.sync(destination, timeout=30).left == 0
        assert balance(replica(), route) == 3


async def send_from_outbox(shop: Shop, log: Any) -> None:
    event = shop.store.encode(shop.cards["outbox"], Issued(4))
    writer = SequencedWriter(log, client_id=uuid4())
    await writer.write(*event, sequence=Sequence.from_upstream(1), event_id=uuid4())


async def test_a_sequenced_writers_event_for_a_new_card_is_readable(server):
    async with started(server.url) as shop, await connect(server.url) as log:
        await send_from_outbox(shop, log)
        assert (await shop.store.load(shop.cards["outbox"])).state == Card(4)


async def test_a_write_is_not_sent_if_the_read_before_it_fails(monkeypatch):
    async def respond_busy(_request: object) -> ErrorResponse:
        return ErrorResponse(11000)

    async with serving() as node, started(node.url) as shop, await connect(node.url) as log:
        await send_from_outbox(shop, log)
        monkeypatch.setattr(node, "respond", respond_busy)
        with pytest.raises(NotSentError, match="read before a write"):
            await send_from_outbox(shop, log)


# --- Setups


def reset(db: Session) -> None: ...
def apply(event: AggregateEvent[Issued], db: Session) -> None: ...


async def start(shop: Shop) -> None:
    async with shop.landed.lifespan():
        pass


@pytest.mark.slow
@pytest.mark.parametrize("flaw", ["shards", "projection", "handler"])
@pytest.mark.parametrize("entry", ["lifespan", "first use", "development", "worker", "doctor"])
def test_a_setup_that_cannot_work_on_celeriant_is_rejected_with_its_fix(
    server, default_server, replica, tmp_path, monkeypatch, capsys, flaw, entry
):
    def create(url: str) -> Shop:
        engine = create_engine(wal_url(tmp_path / "shop.db"), poolclass=NullPool)
        shop = replica(url, database=sessionmaker(engine))
        shop.landed.job(reset)
        return shop

    shop = create(default_server.url if flaw == "shards" else server.url)
    if flaw == "projection":
        shop.store.projection("balances", version=1, reset=reset).on(shop.cards, Issued)(apply)
    elif flaw == "handler":
        shop.store.on(shop.cards, Issued)(apply)
    fix = SPLIT if flaw == "shards" else "Remove it, or store the log in PostgreSQL"
    monkeypatch.setitem(sys.modules, "flawed", SimpleNamespace(landed=shop.landed))
    monkeypatch.setenv("LANDED_DEV", "1" if entry == "development" else "0")
    if entry == "worker":
        assert run(["worker", "flawed:landed", "--once"]) != 0
        assert fix in capsys.readouterr().err
    elif entry == "doctor":
        asyncio.run(start(create("memory:")))  # creates the tables
        assert run(["doctor", "--app", "flawed:landed"]) == 1
        assert fix in capsys.readouterr().out
    else:
        for _ in range(2):
            with pytest.raises(ConfigurationError, match=fix):
                balance(shop, "any") if entry == "first use" else asyncio.run(start(shop))


async def list_keys(url: str) -> list[object]:
    async with await connect(url) as log:
        return [key async for key, _ in log.aggregates()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("shards", "rule", "is_usable"),
    [
        (1, "aggregate_id", True),
        (2, "org_id", True),
        (2, "aggregate_id", False),
        (2, "aggregate_type_id", False),
    ],
)
def test_doctor_and_readiness_check_the_routing_rule_and_store_nothing(
    binary, replica, cli, monkeypatch, shards, rule, is_usable
):
    monkeypatch.setattr(releases, "PROBE_WAIT_S", 60)
    tenants = Tenants(current=lambda: None, activate=lambda _tenant: (yield))
    with running(binary, f"--num-shards={shards}", f"--routing-rule={rule}") as process:
        shop = replica(process.url, tenants=tenants)
        init_app(shop.landed, app := flask.Flask("shop"))
        readiness = app.test_client().get("/landed/readyz").status_code
        code, output = cli(shop.landed, "doctor")
        expected = (200, 0, False) if is_usable else (503, 1, True)
        assert (readiness, code, SPLIT in output) == expected
        assert asyncio.run(list_keys(process.url)) == []
        for tenant in "abcd" if is_usable else "":
            with shop.landed.for_tenant(tenant):
                assert execute(shop, "1", issue, 5).state == Card(5)


@pytest.mark.slow
async def test_a_store_that_may_only_read_starts_on_celeriant():
    async with serving() as node, started(node.url) as writer, started(node.url) as reader:
        await writer.store.execute(writer.cards["1"], issue, 5, key=new_key())
        node.is_read_only = True
        async with reader.landed.lifespan():
            with pytest.raises(NotAllowedError):
                await reader.store.erase(reader.cards["1"])
            assert (await reader.store.load(reader.cards["1"])).state == Card(5)


@pytest.mark.slow
def test_a_celeriant_server_that_is_down_at_startup_is_checked_at_first_use(binary, replica):
    with running(binary, "--num-shards=2") as process:
        process.kill()
        shop = replica(f"{process.url}?leader_search_timeout_s=0.1")
        asyncio.run(start(shop))
        with pytest.raises(KeyProblem, match="temporarily_unavailable"):
            shop.store.execute_sync(shop.cards["1"], issue, 5, key=new_key())
        shop.landed.close_sync()  # instead of a wait for the circuit breaker
        process.start()
        with pytest.raises(ConfigurationError, match=SPLIT):
            balance(shop, "1")
