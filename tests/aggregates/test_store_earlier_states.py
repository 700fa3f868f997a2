"""The initial state, states at earlier versions, and the history."""

import random
from dataclasses import asdict
from typing import Any

import pytest

from landed import ConfigurationError, Landed, Rejected
from landed.aggregates import Store, Value
from tests.aggregates.shop import Card, Issued, issue, new_key, redeem, started
from tests.support.logs_on_postgres import connect_directly


class Trail(Value):
    """A state that differs for every list of events."""

    digest: int = 0


def step(digest: int, cents: int) -> int:
    return (digest * 31 + cents) % 1_000_003


def append(_state: object, amounts: list[int]) -> list[Issued]:
    return [Issued(cents) for cents in amounts]


class Trails:
    """Aggregates in a shop's store, whose calls of ``evolve`` are counted."""

    def __init__(self, store: Store, **options: Any) -> None:
        def evolve(trail: Trail, event: Issued) -> Trail:
            self.applied += 1
            return Trail(step(trail.digest, event.cents))

        self.applied, self.store = 0, store
        self.trail = store.aggregate("trail", Trail(), evolve, **options)["1"]

    async def append(self, amounts: list[int]) -> None:
        await self.store.execute(self.trail, append, amounts, key=new_key())

    async def at(self, version: int) -> int:
        return (await self.store.load(self.trail.at(version))).state.digest


@pytest.mark.slow
@pytest.mark.parametrize("snapshot_version", [None, 1])
async def test_a_state_at_any_version_equals_a_replay_in_any_order_of_loads(snapshot_version):
    rng, expected = random.Random(7), [0]
    async with started("memory:") as shop:
        trails = Trails(shop.store, snapshot_version=snapshot_version)
        for _ in range(110):
            amounts = [rng.randrange(1, 1000) for _ in range(rng.choice([0, 1, 1, 2, 9]))]
            await trails.append(amounts)
            for cents in amounts:
                expected.append(step(expected[-1], cents))
        version = 0
        for _ in range(60):
            is_jump = rng.random() < 0.3
            version = (version + rng.randint(-1, 3) + is_jump * rng.randrange(500)) % len(expected)
            assert await trails.at(version) == expected[version]


@pytest.mark.slow
@pytest.mark.parametrize("events_per_command", [1, 120])
async def test_two_readers_that_load_each_version_in_turn_apply_each_event_once(events_per_command):
    async with started("memory:") as shop:
        trails = Trails(shop.store)
        for _ in range(120 // events_per_command):
            await trails.append([1] * events_per_command)
        trails.applied = 0
        for version in range(1, 60):
            await trails.at(version + 60)
            await trails.at(version)
        assert trails.applied == 119 + 59


async def test_a_replay_does_not_resume_from_a_state_that_a_restore_has_lost(
    postgres_cluster, postgres_url
):
    async with started(postgres_url) as shop:
        await Trails(shop.store).append([1])
    with connect_directly(postgres_url) as connection:
        name = connection.info.dbname
    backup = postgres_cluster.create(name)
    async with started(postgres_url) as shop:
        survivor = Trails(shop.store)
        await survivor.append([2, 2])
        assert await survivor.at(2) == step(1, 2)
        postgres_cluster.execute(f'DROP DATABASE "{name}" WITH (FORCE)')
        postgres_cluster.execute(f'ALTER DATABASE "{backup}" RENAME TO "{name}"')
        with connect_directly(postgres_url) as connection:
            connection.execute("UPDATE landed.landed_log SET restore_epoch = restore_epoch + 1")
        async with started(postgres_url) as other:
            await Trails(other.store).append([3, 3])
        assert await survivor.at(2) == step(1, 3)


def create(card: Card | None, event: Issued) -> Card:
    return Card(event.cents + (card.cents if card else 0))


def test_the_initial_state_may_be_none_if_evolve_takes_none():
    def top_up(card: Card, event: Issued) -> Card:
        return card

    store = Store(landed := Landed("shop"), "memory:")
    with pytest.raises(ConfigurationError, match="Expected Card, but got None"):
        store.aggregate("other", None, top_up)
    card = store.aggregate("card", None, create)["1"]
    assert store.load_sync(card).state is None
    with pytest.raises(Rejected, match="does not exist"):
        store.execute_sync(card.existing(), issue, 5, key=new_key())
    store.execute_sync(card, append, [5], key=new_key())
    assert store.execute_sync(card.existing(), issue, 5, key=new_key()).state == Card(10)
    assert store.load_sync(card.at(0)).state is None
    landed.close_sync()


async def test_a_history_entry_has_its_payload_once():
    async with started("memory:") as shop:
        for command, cents in (issue, 70), (redeem, 20):
            await shop.store.execute(shop.cards["c"], command, cents, key=new_key())
        first, second = await shop.store.history(shop.cards["c"])
    assert (second.version, second.type, second.caller) == (2, "card.redeemed", None)
    assert (first.occurred_at <= second.occurred_at, first.id != second.id) == (True, True)
    assert [name for name, value in asdict(first).items() if "cents" in str(value)] == ["data"]
