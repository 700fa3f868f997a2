"""The application that writes the stored data of each release, with one function of each kind.

Its names are part of that data, and so is this module's name. Change this file only to replace an
interface that a release has removed.
"""

from __future__ import annotations

import asyncio
import json
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import httpx
from flask import Flask, request
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Batch, Key, KeyProblem, Landed, ReceivedEvent, Rejected, Result, Tenants
from landed.flask import init_app
from landed.providers import StandardWebhooks
from landed.testing import harness_sync

STARTED_AT = datetime(2026, 12, 1, 12, tzinfo=UTC)
"""The simulated time of the first write."""
STOPPED_AT = STARTED_AT + timedelta(days=16)
"""The simulated time of the dump. The first writes are past their retention period by then."""
SECRET = "whsec_" + "c2FtcGxl" * 4
ENCRYPTION_KEY = "c2FtcGxl" * 5 + "MTI="
TENANT = ContextVar("tenant", default="acme")


@dataclass
class Price:
    amount: Decimal
    currency: str


PRICE = Price(Decimal("4.90"), "EUR")


def activate(tenant):
    token = TENANT.set(tenant)
    yield
    TENANT.reset(token)


def record(db: Session, entry: str) -> None:
    """Add a row to the application's own table, which shows what has committed, and how often."""
    db.execute(text("INSERT INTO journal VALUES (:entry)"), {"entry": entry})


def place_order(db: Session, order: str) -> Price:
    if order == "sold-out":
        raise Rejected("sold_out", "There is no more tea.")
    record(db, f"place {order}")
    return PRICE


class Provider:
    """A fake API that executes each idempotency key once, and a request without a key every time."""

    def __init__(self, executed: list[list[str]]) -> None:
        self.executed = executed
        """The name and the idempotency key of each request that was executed."""

    def execute(self, sent: httpx.Request) -> httpx.Response:
        name = f"{sent.url.path[1:]} {json.loads(sent.content)['order']}"
        entry = [name, sent.headers.get("idempotency-key", "")]
        if sent.url.host == "printer.example" or entry not in self.executed:
            self.executed.append(entry)
        return httpx.Response(201, json={"id": name})


class Shop:
    """A Flask application. With ``is_private``, it has tenants and encrypts its payloads."""

    def __init__(self, url: str, *, is_private: bool) -> None:
        self.engine = create_engine(url)
        self.sessions = sessionmaker(self.engine)
        self.has_bug = False
        self.landed = Landed(
            "shop",
            self.sessions,
            caller=lambda: ("user", 7),
            tenants=Tenants(current=TENANT.get, activate=activate) if is_private else None,
            encryption_keys=[ENCRYPTION_KEY] if is_private else None,
        )
        self._add_jobs()
        self._add_effects()
        self._add_handlers({"tenant": lambda _: "acme"} if is_private else {})
        self.stock = self.landed.outbox("stock", "https://stock.example/events", secret=SECRET)
        self.client = self._create_app().test_client()

    def _add_jobs(self) -> None:
        landed = self.landed

        @landed.job(key="{order}")
        def pack(db: Session, order: str, price: Price) -> None:
            assert price == PRICE
            if order == "retried" and self.has_bug:
                raise ZeroDivisionError
            record(db, f"pack {order}")

        @landed.job(debounce=True)
        def reindex(db: Session, order: str) -> None:
            record(db, f"reindex {order}")

        @landed.job(batch=10)
        def count(db: Session, orders: Batch[str]) -> None:
            for order in orders:
                record(db, f"count {order}")

        @landed.job(atomic=False)
        def export(order: str) -> None:
            with self.sessions.begin() as db:
                record(db, f"export {order}")

        @landed.job(cron="0 0 1,10,18 * *")
        def close_period(db: Session, tick: datetime) -> None:
            record(db, f"close {tick.date()}")

        self.jobs = {"reindex": reindex, "count": count, "export": export}
        self.pack = pack

    def _add_effects(self) -> None:
        landed = self.landed
        bank = Api("bank", "https://bank.example", idempotency_ttl=timedelta(days=1))
        crm = Api("crm", "https://crm.example", idempotency_ttl=timedelta(days=1))

        @landed.effect(bank, key="{order}")
        def charge(api, order: str, price: Price):
            return api.post("/charge", json={"order": order, "amount": str(price.amount)})

        @charge.done
        def charged(result: Result, db: Session) -> None:
            assert result.arguments["price"] == PRICE
            record(db, f"charged {result.key}: {result.succeeded}")

        @landed.effect(Api("printer", "https://printer.example"), key="{order}")
        def label(api, order: str):
            return api.post("/label", json={"order": order})

        @landed.effect(crm, key="{order}", order_by="{customer}")
        def notify(api, order: str, customer: int):
            return api.post("/notify", json={"order": order})

        @landed.effect(Api("mail", "https://mail.example", idempotency_ttl=3600), key="{order}")
        def thank(api, order: str):
            return api.post("/thank", json={"order": order})

        self.charge = charge
        self.label = label
        self.notify = notify
        self.thank = thank

    def _add_handlers(self, options: dict) -> None:
        provider = StandardWebhooks(SECRET, name="hooks")
        self.hooks = self.landed.webhooks(provider, ignore=["order.viewed"], **options)
        self.inbox = self.landed.inbox("orders", "nats://127.0.0.1:1/orders", **options)

        @self.hooks.on("order.shipped")
        def shipped(event: ReceivedEvent, db: Session) -> None:
            record(db, f"webhook {event.object['id']}")

        @self.inbox.on("order.returned")
        def returned(event: ReceivedEvent, db: Session) -> None:
            record(db, f"message {event.object['id']}")

    def _create_app(self) -> Flask:
        app = Flask("shop")
        init_app(self.landed, app)

        @app.post("/orders/<order>")
        def place(order):
            with self.sessions() as db:
                price = self.landed.run_sync(place_order, self.landed.idempotency_key(), db, order)
            return {"amount": str(price.amount)}, 201

        @app.post("/plans/<int:version>")
        def set_plan(version):
            with self.sessions() as db:
                self.landed.run_sync(self._set_plan, self.landed.idempotency_key(), db, version)
            return {}, 200

        @app.post("/refunds/<order>")
        @self.landed.once
        def refund(order):
            with self.sessions.begin() as db:
                record(db, f"refund {order}")
            if order == "crashed":
                raise ZeroDivisionError
            return {"key": request.headers["Idempotency-Key"]}, 201

        return app

    def _set_plan(self, db: Session, version: int) -> None:
        self.landed.fence(db, "plan", version)
        record(db, f"plan {version}")

    def start(self) -> None:
        """Start and stop once, which compares this release with the last one, and records it."""
        asyncio.run(self.landed.start())
        self.landed.close_sync()

    @contextmanager
    def simulate(self, conn, now: datetime, respond):
        """Run the application on a simulated clock, so that the stored data does not age."""
        with harness_sync(self.landed, conn, now=now) as harness:
            for effect in (self.charge, self.label, self.notify, self.thank):
                harness.respond(effect, respond)
            yield harness

    def post(self, path: str):
        """Send a request whose idempotency key is its path, so that a repeat is a retry."""
        return self.client.post(path, headers={"Idempotency-Key": path})

    def request_work(self, harness, order: str) -> None:
        """Send every kind of request, event and task that has an identity, so it can be repeated."""
        self.post(f"/orders/{order}")
        self.post(f"/refunds/{order}")
        harness.receive(self.hooks, "order.shipped", {"id": order}, id=order)
        harness.receive(self.inbox, "order.returned", {"id": order}, id=order)
        with self.sessions() as db, suppress(KeyProblem):  # an old key's result has expired
            self.landed.run_sync(place_order, Key.shared(order), db, f"{order} by script")
        with self.sessions.begin() as db:
            self.pack.later(db, order, PRICE)
            self.charge.later(db, order, PRICE)
            self.label.later(db, order)

    def journal(self) -> list[str]:
        with self.sessions() as db:
            return sorted(db.scalars(text("SELECT entry FROM journal")))

    def close(self) -> None:
        self.landed.close_sync()
        self.engine.dispose()
