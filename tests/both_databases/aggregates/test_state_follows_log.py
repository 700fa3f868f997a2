"""An aggregate's state follows its log across releases, restores, browsers and erasure."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from types import ModuleType
from uuid import uuid4

import httpx
import psycopg
import pytest
from fastapi import FastAPI
from pydantic import BaseModel

from landed import Aggregate, ConfigurationError, Landed, Rejected, connect, event
from landed._internal.clock import SystemClock
from landed._internal.instrumentation import ignore_event
from landed.cli.app import run
from landed.log.aggregates.snapshots import compute_code_digest
from landed.log.errors import UndecodableEventError
from landed.log.model import FeedRead
from landed.log.server.listener import serve
from landed.testing import record_events
from tests.support.logs_on_postgres import look_into


class Card(Aggregate):
    cents: int = 0

    @event
    def changed(self, cents: int) -> None:
        self.cents += cents


def change(card: Card, cents: int) -> Card:
    if card.cents + cents < 0:
        raise Rejected("too_little")
    card.changed(cents)
    return card


@asynccontextmanager
async def started(url: str):
    landed = Landed("cards", url, caller="anonymous")
    try:
        yield landed
    finally:
        await landed.close()


@pytest.fixture
def url(tmp_path) -> str:
    return f"sqlite:///{tmp_path}/log.sqlite"


async def test_an_overriding_event_method_can_call_super(url):
    class BonusCard(Card, name="Card"):
        @event
        def changed(self, cents: int) -> None:
            super().changed(cents + 1)

    def top_up(card: BonusCard) -> BonusCard:
        card.changed(10)
        return card

    async with started(url) as landed:
        assert (await landed.run(top_up, key=1, card="c")).cents == 11
    async with started(url) as landed:
        assert (await landed.aggregates.get(BonusCard, "c")).cents == 11


def test_an_event_method_that_sets_the_aggregate_version_raises():
    class Document(Aggregate):
        @event
        def revised(self) -> None:
            self.version += 1

    with (
        pytest.raises(ConfigurationError, match=r"Document\.version is managed by Landed"),
        record_events(),
    ):
        Document("d").revised()


async def test_loading_an_event_with_a_renamed_argument_raises_until_an_upcast_is_added(url):
    class Renamed(Aggregate, name="Card"):
        @event
        def changed(self, amount: int = 0) -> None: ...

    def rename_cents(arguments):
        if "cents" in arguments:
            arguments["amount"] = arguments.pop("cents")
        return arguments

    class Upcast(Aggregate, name="Card"):
        cents: int = 0

        @event(name="changed", upcast=rename_cents)
        def adjusted(self, amount: int) -> None:
            self.cents += amount

    def adjust(card: Upcast) -> Upcast:
        card.adjusted(1)
        return card

    async with started(url) as landed:
        await landed.run(change, key=1, card="c", cents=100)
    async with started(url) as landed:
        with pytest.raises(UndecodableEventError, match=r"unknown field `cents`.*upcast="):
            await landed.aggregates.get(Renamed, "c")
    async with started(url) as landed:
        assert (await landed.run(adjust, key=2, card="c")).cents == 101
    async with started(url) as landed:
        with pytest.raises(UndecodableEventError, match="unknown field `amount`"):
            await landed.run(change, key=3, card="c", cents=-100)  # the previous release


async def test_a_command_raises_and_stores_nothing_if_an_upcast_function_would_alter_its_new_event(
    url,
):
    class Doubling(Aggregate, name="Card"):
        cents: int = 0

        @event(upcast=lambda arguments: {"cents": arguments["cents"] * 100})
        def changed(self, cents: int) -> None:
            self.cents += cents

    def top_up(card: Doubling) -> None:
        card.changed(1)

    async with started(url) as landed:
        with pytest.raises(ConfigurationError, match=r"Doubling\.cents differs"):
            await landed.run(top_up, key=1, card="c")
        assert await landed.aggregates.history(Doubling, "c") == []


@dataclass
class OldLine:
    cents: int


class OldModel(BaseModel):
    cents: int


class NewLine(BaseModel):
    cents: int
    tip: int


@pytest.mark.parametrize("old_line", [OldLine, OldModel])
async def test_loading_an_event_with_an_unknown_field_nested_in_an_argument_raises(url, old_line):
    class New(Aggregate, name="Bill"):
        @event
        def added(self, lines: list[NewLine]) -> None: ...

    def added(self, lines) -> None: ...

    added.__annotations__["lines"] = list[old_line]
    old = type("Bill", (Aggregate,), {"added": event(added)})

    def add(bill: New) -> None:
        bill.added([NewLine(cents=1, tip=2)])

    async with started(url) as landed:
        await landed.run(add, key=1, bill="b")
    async with started(url) as landed:
        with pytest.raises(UndecodableEventError, match=r"`tip` - at `\$\.lines\[0\]`"):
            await landed.aggregates.get(old, "b")


@pytest.mark.parametrize(
    "expression",
    [
        "self._FEE",
        "Settings.FEE",
        "settings.fee",
        "Fee.CARD.value",
        "package.rules.FEE",
        "(lambda: FEE)()",
        "helper()",
        "max(ONE, FEE, TWO)",
    ],
)
def test_the_code_hash_that_validates_snapshots_changes_with_a_constant_that_an_event_method_uses(
    expression,
):
    source = f"""
class Settings:
    FEE = FEE
class Options:
    def __init__(self, fee): self.fee = fee
class Fee(Enum):
    CARD = FEE
def helper(*, fee=FEE): return fee
settings, ONE, TWO = Options(FEE), 1, 2
class Card(Aggregate):
    {"_FEE = FEE" if "_FEE" in expression else ""}
    @event
    def charged(self): self.cents = {expression}
"""

    def digest(fee: int) -> str | None:
        package, rules = ModuleType("package"), ModuleType("package.rules")
        vars(package)["rules"], vars(rules)["FEE"] = rules, fee
        namespace = {"__name__": "shop", "FEE": fee, "package": package}
        namespace |= {"Aggregate": Aggregate, "event": event, "Enum": Enum}
        exec(source, namespace)
        return compute_code_digest(namespace["Card"])

    assert digest(1) == digest(1) != digest(2)


async def _assert_lost_deposit_is_forgotten(survivor: Landed, url: str, first_use: str) -> None:
    """The survivor cached 1,000 cents at version 2. The restored log reaches version 2 with 0 cents."""
    async with started(url) as other:
        await other.run(change, key=3, card="c", cents=-100)
    if first_use == "read":
        assert (await survivor.aggregates.get(Card, "c")).cents == 0
    with pytest.raises(Rejected, match="too_little"):
        await survivor.run(change, key=4, card="c", cents=-1000)
    assert (await survivor.run(change, key=5, card="c", cents=7)).cents == 7


@pytest.mark.parametrize("first_use", ["write", "read"])
@pytest.mark.parametrize("is_served", [False, True])
async def test_a_running_replica_forgets_lost_events_after_postgres_is_restored_from_a_backup(
    postgres_cluster, postgres_url, is_served, first_use
):
    async with started(postgres_url) as landed:
        await landed.run(change, key=1, card="c", cents=100)
    with look_into(postgres_url) as connection:
        name = connection.info.dbname
    backup = postgres_cluster.create(name)
    async with AsyncExitStack() as stack:
        url = postgres_url
        if is_served:
            url, _ = await stack.enter_async_context(_served(postgres_url))
        survivor = await stack.enter_async_context(started(url))
        await survivor.run(change, key=2, card="c", cents=900)
        postgres_cluster.execute(f'DROP DATABASE "{name}" WITH (FORCE)')
        postgres_cluster.execute(f'ALTER DATABASE "{backup}" RENAME TO "{name}"')
        with look_into(postgres_url) as connection:
            connection.execute("UPDATE landed.landed_log SET restore_epoch = restore_epoch + 1")
        await _assert_lost_deposit_is_forgotten(survivor, postgres_url, first_use)


@asynccontextmanager
async def _served(url: str, port: int = 0):
    async with await connect(url) as log:
        server = await serve(
            log._engine, host="127.0.0.1", port=port, clock=SystemClock(), on_event=ignore_event
        )
        try:
            yield f"landed://127.0.0.1:{server.port}", server.port
        finally:
            await server.close()


async def test_a_running_replica_forgets_lost_events_after_the_log_server_is_restored_from_a_backup(
    url, tmp_path
):
    restored = f"sqlite:///{tmp_path}/restored.sqlite"
    async with started(url) as landed:
        await landed.run(change, key=1, card="c", cents=100)
    assert await asyncio.to_thread(run, ["log", "copy", url, restored]) == 0
    async with AsyncExitStack() as stack:
        async with _served(url) as (address, port):
            survivor = await stack.enter_async_context(started(address))
            await survivor.run(change, key=2, card="c", cents=900)
        async with _served(restored, port):
            await _assert_lost_deposit_is_forgotten(survivor, address, "write")


class Shopping(Aggregate):
    items: list[str] = []  # noqa: RUF012  # each aggregate gets a copy

    @event
    def added(self, item: str) -> None:
        self.items.append(item)

    @event
    def removed(self, item: str) -> None:
        self.items.remove(item)


class Browser:
    """A device that sends its saved events as the JavaScript queue does."""

    def __init__(self, landed: Landed, *names: str) -> None:
        self.app, self.device, self.tried = FastAPI(), str(uuid4()), 0
        self.app.mount("/landed", landed.asgi())
        self.events = [
            {"seq": seq, "id": str(uuid4()), "type": name, "ms": 1, "data": {"item": "milk"}}
            for seq, name in enumerate(names, 1)
        ]

    async def send(self, first_seq: int = 1) -> tuple[int, str | None]:
        body = {"user": "anonymous", "device": self.device, "name": "ours"}
        body["tried"], self.tried = self.tried, len(self.events)
        transport = httpx.ASGITransport(self.app)
        async with httpx.AsyncClient(transport=transport, base_url="http://tests") as http:
            body["events"] = self.events[first_seq - 1 :]
            response = (await http.post("/landed/offline/events", json=body)).raise_for_status()
        return response.json()["landed"], response.json().get("rejected", {}).get("code")


async def test_a_browsers_event_whose_method_raises_is_rejected(url):
    async with started(url) as landed:
        landed.browser_sync(key=lambda _user, name: Shopping(name))
        browser = Browser(landed, "added", "removed", "removed")
        assert await browser.send() == (2, None)
        assert await browser.send() == (2, None), "a retry after a lost response"
        assert await browser.send(2) == (2, None), "a stored event is never rejected"
        assert await browser.send(3) == (0, "event_not_applicable")
        assert (await landed.aggregates.get(Shopping, "ours")).items == []


async def test_only_one_of_several_concurrent_browser_events_removing_the_same_item_is_accepted(
    postgres_url,
):
    async with started(postgres_url) as one, started(postgres_url) as other:
        for landed in (one, other):
            landed.browser_sync(key=lambda _user, name: Shopping(name))
            await landed.aggregates.get(Shopping, "ours")
        await Browser(one, "added").send()
        browsers = [Browser(landed, "removed") for landed in (one, other) * 3]
        results = await asyncio.gather(*[browser.send() for browser in browsers])
        assert sorted(results) == [(0, "event_not_applicable")] * 5 + [(1, None)]
        assert (await one.aggregates.get(Shopping, "ours")).items == []


class Customer(Aggregate):
    email: str = ""

    @event
    def registered(self, email: str) -> None:
        self.email = email


def register(customer: Customer, email: str) -> Customer:
    if customer.email != email:
        customer.registered(email)
    return customer


def reject(customer: Customer) -> None:
    raise Rejected("taken", customer.email)


def pay(card: Card, customer: Customer) -> str:
    card.changed(1)
    return customer.email


def stored_bytes(url: str) -> bytes:
    """Return what a backup of the log would contain, including events that reads no longer show."""
    if url.startswith("sqlite"):
        path = Path(url.removeprefix("sqlite:///"))
        return b"".join(one.read_bytes() for one in path.parent.glob(f"{path.name}*"))
    with psycopg.connect(url) as conn:
        rows = conn.execute("SELECT body FROM landed.landed_log_entries WHERE body IS NOT NULL")
        return b"".join(body for (body,) in rows)


async def test_erasing_an_aggregate_erases_the_responses_of_commands_that_only_read_it(url):
    email = "ann@example.org"
    async with started(url) as landed:
        for key in (1, 2):
            await landed.run(register, key=key, customer="ann", email=email)
        with pytest.raises(Rejected, match=email):
            await landed.run(reject, key=3, customer="ann")
        assert await landed.run(pay, key=4, card="c", customer="ann") == email
    assert email.encode() in stored_bytes(url)
    erase = ["erase", "Customer/ann", "--log", url, "--app-name", "cards", "--yes"]
    assert await asyncio.to_thread(run, erase) == 0
    async with await connect(url) as log:
        batches = [entry.batch for entry in (await log.feed(FeedRead(0))).entries]
    assert email not in repr(batches)
    assert email.encode() not in stored_bytes(url)
    async with started(url) as landed:
        assert (await landed.aggregates.get(Card, "c")).cents == 1
        with pytest.raises(Rejected, match="response_expired"):
            await landed.run(pay, key=4, card="c", customer="ann")
        assert await landed.run(pay, key=5, card="c", customer="ann") == ""
        with pytest.raises(Rejected, match="deleted"):
            await landed.run(register, key=6, customer="ann", email=email)
