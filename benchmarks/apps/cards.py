"""A command that checks a gift card's balance and appends one event, on Landed and on eventsourcing.

Each caller has a card of its own, so no command conflicts. Both libraries have their default pools.
"""

import asyncio
from abc import ABC, abstractmethod
from concurrent.futures import ThreadPoolExecutor
from uuid import uuid4

from benchmarks.apps.common import DATABASE_URL, PSYCOPG_URL
from eventsourcing.application import Application
from eventsourcing.domain import Aggregate, event
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy import create_engine

from landed import Key, Landed, Rejected
from landed.aggregates import Event, Store, Value

CALLERS_MAX = 10
CENTS = 1_000_000


class Cards(ABC):
    @abstractmethod
    def redeem(self, caller: int) -> None:
        """Take one cent from the caller's card."""

    def run(self, count: int, callers: int) -> None:
        def repeat(caller: int) -> None:
            for _ in range(caller, count, callers):
                self.redeem(caller)

        with ThreadPoolExecutor(callers) as threads:
            list(threads.map(repeat, range(callers)))


class Card(Value):
    cents: int = CENTS


class Redeemed(Event, name="redeemed"):
    cents: int


def evolve(card: Card, event: Redeemed) -> Card:
    return Card(card.cents - event.cents)


def redeem(card: Card, cents: int) -> list[Redeemed]:
    if cents > card.cents:
        raise Rejected("invalid_amount", f"{card.cents} cents are left.")
    return [Redeemed(cents)]


class LandedCards(Cards):
    def open(self) -> None:
        self.store = Store(Landed("cards", create_engine(PSYCOPG_URL)))
        self.cards = self.store.aggregate("card", Card(), evolve)

    def redeem(self, caller: int) -> None:
        self.store.execute_sync(self.cards[str(caller)], redeem, 1, key=Key.shared(str(uuid4())))


class LandedAsyncCards(LandedCards):
    async def run(self, count: int, callers: int) -> None:
        async def repeat(caller: int) -> None:
            for _ in range(caller, count, callers):
                key = Key.shared(str(uuid4()))
                await self.store.execute(self.cards[str(caller)], redeem, 1, key=key)

        await asyncio.gather(*map(repeat, range(callers)))


class EventsourcingCard(Aggregate):
    def __init__(self) -> None:
        self.cents = CENTS

    @event("Redeemed")
    def redeem(self, cents: int) -> None:
        if cents > self.cents:
            raise ValueError(f"{self.cents} cents are left.")
        self.cents -= cents


class EventsourcingCards(Cards):
    """Uses the library's cache, without which each command replays its card. It stores no idempotency key."""

    def open(self) -> None:
        database = conninfo_to_dict(DATABASE_URL)
        self.app = Application(
            env={
                "PERSISTENCE_MODULE": "eventsourcing.postgres",
                "AGGREGATE_CACHE_MAXSIZE": "1000",
                "POSTGRES_PASSWORD": "unused",
                **{f"POSTGRES_{name.upper()}": value for name, value in database.items()},
            }
        )
        cards = [EventsourcingCard() for _ in range(CALLERS_MAX)]
        self.app.save(*cards)
        self.ids = [card.id for card in cards]

    def redeem(self, caller: int) -> None:
        card = self.app.repository.get(self.ids[caller])
        card.redeem(1)
        self.app.save(card)
