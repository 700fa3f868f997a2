"""Only the first line of a database error leaves the audited traceback."""

from types import SimpleNamespace

import httpx
import pytest
from sqlalchemy import create_engine, select, text, update
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from landed import Operator
from landed.db.schema.tables import attempts, incidents, tasks
from landed.outbox import NotDelivered
from tests.ops.recorded_spans import spans
from tests.support.async_drivers import ASYNC_DRIVERS, async_url
from tests.support.databases import on_postgres, on_sqlite
from tests.support.sample_app import SampleApp

__all__ = ["spans"]  # a fixture

IBAN = "DE89370400440532013000"
INSERT = text("INSERT INTO payees (iban) VALUES (:iban)").bindparams(iban=IBAN)


class Base(DeclarativeBase):
    pass


class Payee(Base):
    __tablename__ = "payees"
    iban: Mapped[str] = mapped_column(primary_key=True)
    country: Mapped[str]


class Bank(SampleApp):
    def __init__(self, db, driver=None):
        super().__init__(db, driver)
        Base.metadata.create_all(db.engine)
        self.alerts = []
        self.landed.on_incident(self.alerts.append)

    async def read_pages(self, *, read_only):
        app = self.landed.asgi(auth=lambda _: Operator("sam", read_only=read_only))
        transport = httpx.ASGITransport(app)
        async with httpx.AsyncClient(transport=transport, base_url="https://localhost") as client:
            items = (await client.get("/api/activity")).json()["items"]
            paths = ["incidents", "activity", "find?q=payee/7"]
            paths += [f"activity/{item['id']}" for item in items]
            return "".join([(await client.get(f"/api/{p}")).raise_for_status().text for p in paths])

    async def check(self, count):
        await self.work()
        cards = await self.incidents()
        assert ["country" in card["error"]["text"] for card in cards] == [True] * count
        await self.deliver_pages()
        assert {alert["kind"] for alert in self.alerts} == {card["kind"] for card in cards}
        columns = attempts.c.error, tasks.c.last_error, incidents.c.description
        outputs = {
            "alerts": self.alerts,
            "cards": cards,
            "support": await self.read_pages(read_only=True),
            "stored": [self.db.rows(select(column)) for column in columns],
        }
        assert [name for name, output in outputs.items() if IBAN in str(output)] == []
        assert IBAN in await self.read_pages(read_only=False)


WRAPPERS = {
    "plain": lambda error: error,
    "driver": lambda error: error.orig,
    "quoted": lambda error: RuntimeError(f"not saved: {error}"),
    "repr": lambda error: RuntimeError(f"not saved: {error!r}"),
    "group": lambda error: ExceptionGroup(f"not saved: {[error]}", [error]),
}


@pytest.mark.slow
@pytest.mark.parametrize("wrapper", WRAPPERS)
@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
@on_postgres
async def test_no_kind_of_task_shows_the_failing_row(app_db, driver, wrapper, spans):
    pytest.importorskip(driver)
    bank = Bank(app_db)
    engine = create_engine(async_url(app_db.url, f"postgresql+{driver}"))
    with engine.connect() as conn, pytest.raises(DBAPIError) as caught:
        conn.execute(INSERT)
    engine.dispose()

    def fail(*_):
        raise WRAPPERS[wrapper](caught.value)

    @bank.landed.job(key="{payee}", retries=0)
    def atomic(db: Session, payee: int):
        fail()

    @bank.landed.job(key="{payee}", retries=0, atomic=False)
    def save(payee: int):
        fail()

    @bank.landed.effect(bank.api, key="{payee}", retries=0)
    def pay(api, payee: int):
        return api.post("/payouts", json=fail())

    @bank.stripe.on("payout.paid", retries=0, atomic=False)
    def paid(event):
        fail()

    sinks = {"raising": fail, "quoting": lambda _: NotDelivered(str(caught.value))}
    topics = [
        bank.landed.outbox(name, SimpleNamespace(send=send), retries=0)
        for name, send in sinks.items()
    ]
    async with bank:
        with bank.sessions.begin() as db:
            for task in atomic, save, pay:
                task.later(db, 7)
            for topic in topics:
                topic.publish(db, "saved", {})
        await bank.deliver("payout.paid", {})
        await bank.check(6)
    assert {IBAN in span.to_json() for span in spans.get_finished_spans()} == {False}
    assert any(", in atomic" in span.to_json() for span in spans.get_finished_spans())


@pytest.mark.slow
@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])
async def test_a_failed_autoflush_shows_its_reason_without_the_parameters(app_db, driver):
    bank = Bank(app_db, driver)

    @bank.landed.job(key="{payee}", retries=0)
    async def atomic(db: AsyncSession, payee: int):
        db.add(Payee(iban=IBAN))
        await db.execute(select(Payee))

    @bank.landed.job(key="{payee}", retries=0, atomic=False)
    async def save(payee: int):
        async with bank.sessions() as db:
            await atomic(db, payee)

    async with bank:
        async with bank.sessions.begin() as db:
            await atomic.later(db, 7)
            await save.later(db, 7)
        await bank.check(2)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "name"), [("django.db", "IntegrityError"), ("asyncpg", "RaiseError")]
)
@on_sqlite
async def test_a_quoted_cause_loses_lines_that_have_no_label(app_db, module, name):
    """A trigger can raise a message of several lines."""
    bank = Bank(app_db)
    error = getattr(pytest.importorskip(module), name)(f"no country\nfor {IBAN}")

    @bank.landed.job(key="{payee}", retries=0, atomic=False)
    def save(payee: int):
        raise RuntimeError(f"{error}\nAsk the payee.") from error

    async with bank:
        bank.enqueue(save, 7)
        await bank.check(1)
        assert (await bank.incidents())[0]["error"][
            "text"
        ] == "RuntimeError: no country\nAsk the payee."

        # 0.2.0 stored whole errors.
        whole = f"IntegrityError: no country\nDETAIL:  Failing row contains ({IBAN}, null)."
        app_db.transact(lambda conn: conn.execute(update(tasks).values(last_error=whole)))
        app_db.transact(lambda conn: conn.execute(update(attempts).values(error=whole)))
        assert IBAN not in f"{await bank.incidents()} {await bank.read_pages(read_only=True)}"
