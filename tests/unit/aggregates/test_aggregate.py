"""Typed aggregates: events are methods, state follows from them, and mistakes raise at once."""

from __future__ import annotations

import asyncio
import gc
from datetime import UTC, datetime
from decimal import Decimal
from uuid import UUID

import pytest
from pydantic import BaseModel

import landed
import landed.log
from landed._internal.errors import ConfigurationError, Rejected
from landed.log.aggregates import Aggregate, event, is_key_record
from landed.log.aggregates.base import fold, get_pending_events
from landed.log.aggregates.records import Address
from landed.log.aggregates.snapshots import Snapshots, compute_code_digest
from landed.log.aggregates.store import AggregateStore, Decision, Request
from landed.log.client.embedded import EmbeddedLog
from landed.log.errors import UndecodableEventError
from landed.log.limits import Limits
from landed.log.model import FeedRead
from landed.log.storage.memory import open_memory
from landed.testing import record_events
from tests.support.simulated import HostClock


class Card(Aggregate):
    cents: int = 0
    notes: list[str] = []  # noqa: RUF012  # each aggregate gets a copy
    rate: Decimal | None = None
    since: datetime | None = None

    @event
    def issued(self, cents: int, rate: Decimal = Decimal("1.5"), since: datetime | None = None):
        self.cents, self.rate, self.since = cents, rate, since

    @event
    def redeemed(self, cents: int) -> None:
        self.cents -= cents
        self.notes.append(f"-{cents}")


async def open_log() -> EmbeddedLog:
    clock = HostClock(asyncio.get_running_loop().time)
    return EmbeddedLog(await open_memory(limits=Limits(), clock=clock))


async def run(store: AggregateStore, key: str, fingerprint: bytes, address: Address, decide):
    async def decide_on_one(unit):
        with unit.activate():
            return await decide({"card": unit.take(address)})

    request = Request("ann", key, fingerprint, [address], Address)
    return await store.decide_once(request, decide_on_one)


async def take(store: AggregateStore, key: str, cents: int, *, card: str = "x", kind=Card):
    async def decide(cards):
        if cards["card"].cents < cents:
            return Decision(b"too little", is_rejection=True)
        cards["card"].redeemed(cents)
        return Decision(b"%d left" % cards["card"].cents)

    return await run(store, key, b"take %d" % cents, Address(kind, card), decide)


async def issue(store: AggregateStore, cents: int, *, card: str = "x") -> None:
    async def decide(cards):
        cards["card"].issued(cents, since=datetime(2026, 1, 2, tzinfo=UTC))
        return Decision(b"")

    await run(store, f"new {card}", b"", Address(Card, card), decide)


async def test_an_idempotency_key_returns_its_first_response_even_from_another_aggregate_store():
    """Guards against keys that are forgotten, and against a no that becomes a yes later."""
    log = await open_log()
    store = AggregateStore("shop", log)
    await issue(store, 100)
    assert await take(store, "k1", 60) == (b"40 left", False)
    assert await take(store, "k2", 60) == (b"too little", False)
    await issue(store, 100, card="y")
    for again in (store, AggregateStore("shop", log)):
        assert await take(again, "k1", 60) == (b"40 left", True)
        assert await take(again, "k2", 60) == (b"too little", True)
        with pytest.raises(Rejected, match="a different request"):
            await take(again, "k1", 61)
    seen = await AggregateStore("shop", log).get(Address(Card, "x"))
    assert (seen.version, seen.cents, seen.rate) == (2, 40, Decimal("1.5"))
    assert seen.since == datetime(2026, 1, 2, tzinfo=UTC)
    assert seen.notes == ["-60"]
    entries = (await log.feed(FeedRead(0))).entries
    assert [is_key_record(entry.key) for entry in entries].count(False) == 3


async def test_two_applications_that_write_to_one_busy_aggregate_both_succeed():
    """Guards against callers that are rejected because others are faster."""
    log = await open_log()
    stores = [AggregateStore("shop", log), AggregateStore("shop", log)]
    await issue(stores[0], 800)
    taken = [take(stores[n % 2], f"k{n}", 1) for n in range(800)]
    assert {is_replayed for _, is_replayed in await asyncio.gather(*taken)} == {False}
    assert (await stores[0].get(Address(Card, "x"))).cents == 0


async def test_a_renamed_event_method_reads_old_events_only_if_it_declares_the_stored_name():
    """Guards against histories that cannot be read after a method was renamed."""

    class Renamed(Aggregate, name="Card"):
        cents: int = 0

        @event
        def issued(self, cents: int, rate: Decimal, since: datetime) -> None:
            self.cents = cents

        @event(name="redeemed")
        def used(self, cents: int) -> None:
            self.cents -= cents

    class Forgetful(Aggregate, name="Card"):
        @event
        def issued(self, cents: int, rate: Decimal, since: datetime) -> None: ...

    log = await open_log()
    await issue(AggregateStore("shop", log), 5)
    await take(AggregateStore("shop", log), "k", 2)
    assert (await AggregateStore("shop", log).get(Address(Renamed, "x"))).cents == 3
    with pytest.raises(UndecodableEventError, match=r'@event\(name="redeemed"\)'):
        await AggregateStore("shop", log).get(Address(Forgetful, "x"))


def test_a_mistyped_event_argument_or_an_assignment_outside_an_event_raises_immediately():
    """Guards against events that are written and can never be read."""
    with record_events():
        card = Card("x")
        card.issued(5)
        with pytest.raises(TypeError, match="redeemed: Expected `int`, got `str`"):
            card.redeemed("5")  # type: ignore[arg-type]
    with pytest.raises(ConfigurationError, match="outside of an event"):
        card.cents = 9
    assert card.as_dict()["cents"] == 5
    assert Card("y").notes is not card.notes


async def test_calling_an_event_method_on_an_aggregate_loaded_for_reading_raises():
    """Guards against changes that seem to work and reach no log."""
    seen = await AggregateStore("shop", await open_log()).get(Address(Card, "x"))
    with pytest.raises(ConfigurationError, match="@landed"):
        seen.issued(5)


def test_an_event_whose_arguments_cannot_be_stored_fails_at_registration():
    class Vague(Aggregate):
        @event
        def happened(self, what) -> None: ...

    with pytest.raises(ConfigurationError, match="parameter what has no type annotation"):
        Vague.check()

    class Odd(Aggregate):
        @event
        def happened(self, what: list[EmbeddedLog]) -> None: ...

    with pytest.raises(
        ConfigurationError, match="EmbeddedLog is neither a dataclass nor a Pydantic model"
    ):
        Odd.check()

    class Empty(Aggregate):
        cents: int

    with pytest.raises(ConfigurationError, match="Add one, for example `cents: int = 0`"):
        Empty.check()
    with pytest.raises(ConfigurationError, match="same event name 'gone'"):

        class _Twice(Aggregate):
            @event(name="gone")
            def left(self) -> None: ...

            @event
            def gone(self) -> None: ...


class Wish(BaseModel):
    item: str
    count: int = 1


class Order(Aggregate):
    wishes: list[Wish] = []  # noqa: RUF012  # each aggregate gets a copy

    @event
    def placed(self, wish: Wish) -> None:
        self.wishes.append(wish)


def test_a_pydantic_model_passed_to_an_event_method_is_restored_from_the_stored_event():
    with record_events():
        order, again = Order("o"), Order("o")
        order.placed(Wish(item="tea"))
    for stored in get_pending_events(order):
        fold(again, stored)
    assert again.wishes == order.wishes == [Wish(item="tea")]


def test_aggregate_string_ids_are_hashed_to_uuids_and_uuid_ids_are_used_unchanged():
    names = AggregateStore("shop", None)._names  # type: ignore[arg-type]
    own = "8e03978e-40d5-43e8-bc93-6894a57f9324"
    assert names.aggregate("Card", own.upper()).id == UUID(own)
    assert names.aggregate("Card", "x") != names.aggregate("Cup", "x")
    hashed = names.aggregate("Card", "x")
    assert names.aggregate("Card", str(hashed.id)) != hashed, "an aggregate has only one id"
    assert landed.Aggregate is Aggregate
    assert landed.event is event


def meter(factor: int) -> type[Aggregate]:
    class Meter(Aggregate, name="Meter"):
        total: int = 0
        last: Decimal | None = None

        @event
        def counted(self, by: int) -> None:
            self.total += by * factor
            self.last = Decimal(by)

    return Meter


async def test_an_aggregate_with_a_long_history_is_loaded_from_its_snapshot(monkeypatch):
    """Guards against a restart after which a busy aggregate takes seconds, and a state of other rules."""
    monkeypatch.setattr(Snapshots, "every", 10)
    monkeypatch.setattr(Snapshots, "lookup_after", 3)
    log = await open_log()
    kind = meter(1)

    async def count(cards):
        cards["card"].counted(2)
        return Decision(b"")

    writing = AggregateStore("shop", log)
    for number in range(25):
        await run(writing, f"{number}", b"", Address(kind, "m"), count)
    read = AggregateStore("shop", log)
    requested = []
    monkeypatch.setattr(read, "_log", Requested(log, requested))
    found = await read.get(Address(kind, "m"))
    assert (found.version, found.total, found.last) == (25, 50, Decimal(2))
    assert [(at.from_version, at.to_version) for at in requested] == [(1, 3), (20, None)]
    other = await AggregateStore("shop", log).get(Address(meter(3), "m"))
    assert other.total == 150, "its rules are others now"
    await log.close()


class Requested:
    """A log that notes what is read."""

    def __init__(self, log, requested) -> None:
        self._log, self._requested, self.info = log, requested, log.info

    async def read(self, read, *, timeout_s=None):
        self._requested.append(read.filters)
        return await self._log.read(read, timeout_s=timeout_s)


async def test_loading_a_renamed_aggregate_class_raises_until_a_class_declares_the_stored_name():
    """Guards against cards that are all new again, because their class has another name."""
    log = await open_log()

    async def count(cards):
        cards["card"].counted(2)
        return Decision(b"")

    class Clock(Aggregate, name="Timer"):
        @event
        def counted(self, by: int) -> None: ...

    await run(AggregateStore("shop", log), "1", b"", Address(Clock, "m"), count)
    del Clock
    gc.collect()  # the application that starts now has no such class

    class Gauge(Aggregate): ...

    with pytest.raises(ConfigurationError, match=r'class Gauge\(Aggregate, name="Timer"\)'):
        await AggregateStore("shop", log).get(Address(Gauge, "m"))

    class Counter(Aggregate, name="Timer"):
        total: int = 0

        @event
        def counted(self, by: int) -> None:
            self.total += by

    assert (await AggregateStore("shop", log).get(Address(Counter, "m"))).total == 2
    await AggregateStore("shop", log).get(Address(Gauge, "m"))
    await log.close()


async def test_a_retry_after_its_stored_response_was_purged_is_rejected_and_not_executed_again():
    """Guards against responses that outlive their retention, and against a key that becomes free again."""
    log = await open_log()
    store = AggregateStore("shop", log)
    await issue(store, 500)
    await take(store, "1", 5)
    await asyncio.sleep(3_600)
    now_ms = (await store.history(Address(Card, "x")))[-1].at.timestamp() * 1000
    await take(store, "2", 5)
    assert await store.purge_responses(int(now_ms) + 1_000) == 2
    assert await store.purge_responses(int(now_ms) + 1_000) == 0
    for process in (store, AggregateStore("shop", log)):
        with pytest.raises(Rejected, match="response_expired"):
            await take(process, "1", 5)
        with pytest.raises(Rejected, match="idempotency_key_reused"):
            await take(process, "1", 6)
        assert (await take(process, "2", 5)).is_replayed
        assert (await process.get(Address(Card, "x"))).cents == 490
    texts = [one.batch for one in (await log.feed(FeedRead(0))).entries]
    assert b"495 left" not in repr(texts).encode()
    assert b"490 left" in repr(texts).encode()
    await log.close()


RATES = {"tea": 2}


def test_the_code_hash_of_an_aggregate_class_changes_with_the_closures_and_globals_its_events_use(
    monkeypatch,
):
    """Guards against states that were made by rules of yesterday, and would stay."""

    def digest(factor: int) -> str:
        class Order(Aggregate):
            cents: int = 0

            @property
            def price(self) -> int:
                return RATES["tea"] * factor

            @event
            def bought(self) -> None:
                self.cents += self.price

        return compute_code_digest(Order)

    before = digest(1)
    assert before == digest(1) != digest(2)
    monkeypatch.setitem(RATES, "tea", 3)
    assert before != digest(1)


async def test_a_retry_gets_the_first_response_even_if_stale_state_produces_an_oversized_write():
    class Draft(Aggregate):
        @event
        def written(self, text: str) -> None: ...

    async def write(store: AggregateStore, key: str) -> bytes:
        async def decide(states):
            is_old = key == "third" and states["card"].version == 1
            states["card"].written("x" * (Limits().max_request_size if is_old else 1))
            return Decision(key.encode())

        return (await run(store, key, bytes(32), Address(Draft, "1"), decide)).response

    async with await open_log() as log:
        ahead, behind = AggregateStore("drafts", log), AggregateStore("drafts", log)
        await write(behind, "first")
        await write(ahead, "second")
        assert await write(ahead, "third") == await write(behind, "third")


async def test_a_command_on_a_log_partitioned_by_aggregate_id_raises_and_suggests_routing_by_org_id():
    async def open_sharded(rule: str) -> EmbeddedLog:
        clock = HostClock(asyncio.get_running_loop().time)
        limits = Limits(num_shards=64, routing_rule=rule)
        return EmbeddedLog(await open_memory(limits=limits, clock=clock))

    async with await open_sharded("aggregate_id") as log:
        with pytest.raises(landed.log.InvalidWriteError, match="--routing-rule org_id"):
            await issue(AggregateStore("shop", log), 5)
    async with await open_sharded("org_id") as log:
        await issue(AggregateStore("shop", log), 5)
