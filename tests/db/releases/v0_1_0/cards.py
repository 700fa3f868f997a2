"""The event-sourced application that writes the stored log and the device's queue of each release.

Its names are part of that data, and so is this module's name. Change this file only to replace an
interface that a release has removed.
"""

from __future__ import annotations

import httpx
from flask import Flask
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Key, Landed, Rejected
from landed.aggregates import AggregateEvent, Event, Store, Value
from landed.flask import init_app


class Card(Value):
    cents: int = 0


class Added(Event, name="added"):
    cents: int


def evolve(card: Card, event: Added) -> Card:
    return Card(card.cents + event.cents)


def add(card: Card, cents: int) -> list[Added]:
    if card.cents + cents < 0:
        raise Rejected("overdrawn")
    return [Added(cents)]


def transfer(payer: Card, payee: Card, cents: int) -> tuple[list[Added], list[Added]]:
    return add(payer, -cents), add(payee, cents)


class Cards:
    """Gift cards with snapshots, a handler, a projection and a gateway for offline tills."""

    def __init__(self, url: str, log_url: str | None) -> None:
        self.engine = create_engine(url)
        self.sessions = sessionmaker(self.engine)
        self.landed = Landed("cards", self.sessions, caller=lambda: ("user", 7))
        self.store = store = Store(self.landed, log_url)
        self.cards = cards = store.aggregate("card", Card(), evolve, snapshot_version=1)
        self.points = store.aggregate("points", Card(), evolve, snapshot_version=1)
        self.balances = store.projection(
            "balances", version=1, reset=lambda db: db.execute(text("DELETE FROM projected"))
        )

        @store.on(cards, Added)
        def handle(event: AggregateEvent[Added], db: Session) -> None:
            insert(db, "handled", event)

        @self.balances.on(cards, Added)
        def project(event: AggregateEvent[Added], db: Session) -> None:
            insert(db, "projected", event)

        app = Flask("cards")
        init_app(self.landed, app)
        gateway = store.offline_gateway(
            events=[Added], key=lambda user, name: cards[name], check=lambda *_: None
        )
        app.register_blueprint(gateway.flask_blueprint(), url_prefix="/offline")
        self.http = httpx.Client(
            transport=httpx.WSGITransport(app), base_url="http://cards.example/offline"
        )

    async def add(self, card, cents: int, key: str) -> int:
        return (await self.store.execute(card, add, cents, key=Key.shared(key))).state.cents

    async def transfer(self, cents: int, key: str) -> list[int]:
        both = (self.cards["gift"], self.cards["other"])
        loaded = await self.store.execute(both, transfer, cents, key=Key.shared(key))
        return [card.state.cents for card in loaded]

    def rows(self, table: str) -> list[str]:
        with self.sessions() as db:
            return sorted(db.scalars(text(f"SELECT entry FROM {table}")))


def insert(db: Session, table: str, event: AggregateEvent[Added]) -> None:
    entry = f"{event.aggregate_id} {event.version}: {event.data.cents}"
    db.execute(text(f"INSERT INTO {table} VALUES (:entry)"), {"entry": entry})
