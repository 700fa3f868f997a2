"""Accounts and a large group as aggregates, with Landed and with `eventsourcing`."""

from collections.abc import Sequence
from contextlib import AsyncExitStack
from decimal import Decimal
from urllib.parse import parse_qs, urlsplit
from uuid import uuid4

from benchmarks.apps.common import DATABASE_URL
from eventsourcing import domain
from eventsourcing.application import Application
from eventsourcing.persistence import Tracking
from eventsourcing.postgres import PostgresTrackingRecorder
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Key, Landed
from landed.aggregates import AggregateEvent, Event, Store, Value

ACCOUNTS = 60
ONE = Decimal("1.00")
INSERT = text("INSERT INTO results VALUES (:amount)")


class Balance(Value):
    amount: Decimal = Decimal(0)


class Deposited(Event, name="deposited"):
    amount: Decimal


def evolve_balance(balance: Balance, event: Deposited) -> Balance:
    return Balance(balance.amount + event.amount)


def deposit(_: Balance, amount: Decimal) -> list[Deposited]:
    return [Deposited(amount)]


class Group(Value):
    members: tuple[str, ...] = ()


class Joined(Event, name="joined"):
    member: str


def evolve_group(group: Group, event: Joined) -> Group:
    return Group((*group.members, event.member))


def join(_: Group, members: Sequence[str]) -> list[Joined]:
    return [Joined(member) for member in members]


def name_members(count: int) -> list[list[str]]:
    """Return the members of 100 writes, after which each library stores a snapshot."""
    return [[f"member-{n}" for n in range(first, count, 100)] for first in range(100)]


class LandedAccounts:
    async def open(self) -> None:
        engine = create_engine(DATABASE_URL.replace("postgresql:", "postgresql+psycopg:", 1))
        # A second application, so that no worker runs the projection while commands are measured.
        reader = Store(Landed("bank", sessionmaker(engine)))
        self.deposits = reader.projection("deposits", version=1, reset=self.delete_rows)
        self.deposits.on(reader.aggregate("account", Balance(), evolve_balance))(self.insert_row)
        self.running = AsyncExitStack()
        await self.forget()

    async def forget(self) -> None:
        """Start the application again, with an empty cache."""
        await self.running.aclose()
        landed = Landed("bank")
        self.store = store = Store(landed, DATABASE_URL)
        self.accounts = store.aggregate("account", Balance(), evolve_balance)
        self.groups = {
            False: store.aggregate("group", Group(), evolve_group),
            True: store.aggregate("club", Group(), evolve_group, snapshot_version=1),
        }
        await self.running.enter_async_context(landed.lifespan())
        await store.load(self.accounts[0])  # connect

    @staticmethod
    def delete_rows(db: Session) -> None:
        db.execute(text("DELETE FROM results"))

    @staticmethod
    def insert_row(event: AggregateEvent[Deposited], db: Session) -> None:
        db.execute(INSERT, {"amount": event.data.amount})

    async def deposit(self, count: int) -> None:
        for n in range(count):
            key = Key.shared(uuid4().hex)
            await self.store.execute(self.accounts[n % ACCOUNTS], deposit, ONE, key=key)

    async def rebuild(self) -> None:
        await self.deposits.rebuild()

    async def fill_group(self, members: int, has_snapshot: bool) -> None:
        group = self.groups[has_snapshot][1]
        for some in name_members(members):
            await self.store.execute(group, join, some, key=Key.shared(uuid4().hex))

    async def load_group(self, members: int, has_snapshot: bool) -> None:
        assert len((await self.store.load(self.groups[has_snapshot][1])).state.members) == members


class TheirAccount(domain.Aggregate):
    def __init__(self) -> None:
        self.amount = Decimal(0)

    @domain.event
    def deposited(self, amount: Decimal) -> None:
        self.amount += amount


class TheirGroup(domain.Aggregate):
    def __init__(self) -> None:
        self.members: list[str] = []

    @domain.event
    def joined(self, member: str) -> None:
        self.members.append(member)


class EventsourcingAccounts:
    """With its cache of aggregates. Its commands have no idempotency key."""

    async def open(self) -> None:
        url = urlsplit(DATABASE_URL)
        settings = {
            "PERSISTENCE_MODULE": "eventsourcing.postgres",
            "POSTGRES_DBNAME": url.path[1:],
            "POSTGRES_HOST": parse_qs(url.query)["host"][0],
            "POSTGRES_USER": "postgres",
            "POSTGRES_PASSWORD": "unused",
        }
        self.application = Application(env={**settings, "AGGREGATE_CACHE_MAXSIZE": "1000"})
        self.uncached = Application(env={**settings, "IS_SNAPSHOTTING_ENABLED": "y"})
        self.accounts = [TheirAccount() for _ in range(ACCOUNTS)]
        self.application.save(*self.accounts)
        self.groups = {False: TheirGroup(), True: TheirGroup()}

    async def deposit(self, count: int) -> None:
        for n in range(count):
            account = self.application.repository.get(self.accounts[n % ACCOUNTS].id)
            account.deposited(ONE)
            self.application.save(account)

    async def rebuild(self) -> None:
        """Apply each event in a transaction with its position, as the library documents."""
        datastore, name = self.application.factory.datastore, str(uuid4())
        tracking = PostgresTrackingRecorder(datastore, tracking_table_name="tracking")
        tracking.create_table()
        with datastore.transaction(commit=True) as cursor:
            cursor.execute("DELETE FROM results")
        for stored in self.application.recorder.select_notifications(ACCOUNTS + 1, 1_000_000):
            event = self.application.mapper.to_domain_event(stored)
            with datastore.transaction(commit=True) as cursor:
                tracking._insert_tracking(cursor, Tracking(name, stored.id))  # documented
                cursor.execute("INSERT INTO results VALUES (%s)", [event.amount])

    async def fill_group(self, members: int, has_snapshot: bool) -> None:
        group = self.groups[has_snapshot]
        for some in name_members(members):
            for member in some:
                group.joined(member)
            self.uncached.save(group)
        if has_snapshot:
            self.uncached.take_snapshot(group.id)

    async def forget(self) -> None:
        """Do nothing, because groups are not cached."""

    async def load_group(self, members: int, has_snapshot: bool) -> None:
        assert len(self.uncached.repository.get(self.groups[has_snapshot].id).members) == members
