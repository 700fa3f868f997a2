"""``@landed.once`` on functions that take aggregates: checks at registration, and Flask."""

from __future__ import annotations

import asyncio
import threading
from datetime import timedelta

import fastapi  # where it is installed as well, all must be as it is without it
import pytest
from flask import Flask
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session, sessionmaker
from starlette.testclient import TestClient

from landed import Aggregate, Landed, Rejected, event
from landed._internal.errors import ConfigurationError
from landed.aggregates.once import build_aggregate_function
from landed.aggregates.urls import default_log_url
from landed.log.postgres.dsn import parse_dsn, without_password
from landed.testing import record_events


class Card(Aggregate):
    cents: int = 0

    @event
    def added(self, cents: int) -> None:
        self.cents += cents


@pytest.fixture
def landed():
    made = Landed("shop", "memory:", caller="anonymous")
    yield made
    asyncio.run(made.close())


def test_a_sync_command_runs_without_an_event_loop(landed):
    @landed.once
    def add(card: Card, cents: int) -> Card:
        if card.cents + cents < 0:
            raise Rejected("too_little", left=card.cents)
        card.added(cents)
        return card

    for _ in range(2):
        assert landed.run_sync(add, key="1", card="x", cents=5).cents == 5
    with pytest.raises(Rejected, match="too_little"):
        landed.run_sync(add, key="2", card="x", cents=-6)
    assert landed.aggregates.get_sync(Card, "x").as_dict() == {"id": "x", "version": 1, "cents": 5}
    (change,) = asyncio.run(landed.aggregates.history(Card, "x"))
    assert (change.version, change.event, change.arguments) == (1, "added", {"cents": 5})
    assert asyncio.run(landed.aggregates.history(Card, "never")) == []
    with record_events() as events:
        card = Card("by hand")
        assert add(card=card, cents=3) is card, "in a unit test it is a plain function"
    assert events == [(card, "added", {"cents": 3})]


def test_a_flask_view_changes_its_aggregate_once_for_two_requests_with_the_same_idempotency_key(
    landed,
):
    app = Flask("shop")
    landed.init_app(app)

    @app.post("/cards/<card>/add")
    @landed.once
    def add(card: Card) -> Card:
        card.added(5)
        return card

    http = app.test_client()
    responses = [http.post("/cards/x/add", headers={"Idempotency-Key": "1"}) for _ in range(2)]
    assert [response.get_json() for response in responses] == [
        {"id": "x", "version": 1, "cents": 5}
    ] * 2


def test_fastapi_routes_with_or_without_the_once_decorator_can_return_aggregates_as_json(landed):
    """Guards against a startup failure because a read-only route has a return annotation."""
    app = fastapi.FastAPI()
    landed.install(app)

    @app.get("/cards/{card}")
    async def show(card: str) -> Card:
        return await landed.aggregates.get(Card, card)

    @app.get("/cards")
    async def show_all() -> list[Card]:
        return await landed.aggregates.get_many(Card, ["x", "y"])

    @app.post("/cards/{card}/add")
    @landed.once
    async def add(card: Card) -> list[Card]:
        card.added(5)
        return [card]

    x, y = {"id": "x", "version": 1, "cents": 5}, {"id": "y", "version": 0, "cents": 0}
    with TestClient(app) as http:
        assert http.post("/cards/x/add", headers={"Idempotency-Key": "1"}).json() == [x]
        assert http.get("/cards/x").json() == x
        assert http.get("/cards").json() == [x, y]
        assert http.get("/openapi.json").status_code == 200


def test_the_once_decorator_rejects_a_function_whose_arguments_do_not_fit_the_configured_storage(
    landed,
):
    """Guards against applications that start, and fail at a customer's request."""

    def both(card: Card, db: Session) -> None: ...

    def neither(item: str) -> None: ...

    def one(card: Card) -> None: ...

    with pytest.raises(ConfigurationError, match=r"a session and an aggregate.*in a projection"):
        landed.once(both)
    with pytest.raises(ConfigurationError, match="Pass your database too"):
        landed.once(neither)
    somewhere = sessionmaker(create_engine("postgresql+psycopg://", creator=lambda: None))
    with pytest.raises(ConfigurationError, match="log="):
        Landed("shop", somewhere, caller="anonymous").once(one)


@pytest.mark.parametrize(
    ("url", "place"),
    [
        ("postgresql+psycopg://me:p%40s%2Fs@db:5433/x?sslmode=require", "host=db port=5433"),
        ("postgresql+psycopg://me:p%40s%2Fs@/x?host=/tmp&sslmode=require", "host=/tmp"),
        ("postgresql+asyncpg://me:p%40s%2Fs@db:5433/x?ssl=require", "host=db port=5433"),
    ],
)
def test_the_default_log_url_is_derived_from_the_applications_database_engine(url, place):
    """Guards against an address that has to be written twice, and another database than was meant."""
    make = create_async_engine if "asyncpg" in url else create_engine
    shown, password = without_password(default_log_url(make(url)))
    dsn = parse_dsn(shown, password=password)
    assert {*place.split(), "user=me", "dbname=x", "sslmode=require", "password=p@s/s"} < {
        *dsn.conninfo.split()
    }
    assert "p@s" not in f"{dsn} {shown}"


def test_asyncpg_connect_args_are_translated_to_libpq_for_the_log():
    arguments = {"ssl": True, "server_settings": {"role": "the shop"}, "statement_cache_size": 0}
    engine = create_async_engine("postgresql+asyncpg://me@db/x", connect_args=arguments)
    found = conninfo_to_dict(parse_dsn(default_log_url(engine)).conninfo)
    assert (found["sslmode"], found["options"]) == ("verify-full", r"-c role=the\ shop")


def test_reading_aggregate_history_inside_a_command_raises(landed):
    """Guards against a function that waits for itself."""

    @landed.once
    def look(card: Card) -> Card:
        landed.aggregates.history_sync(Card, "other")
        return card

    with pytest.raises(ConfigurationError, match=r"only through landed\.aggregates\.get"):
        landed.run_sync(look, key="1", card="x")


def test_a_command_with_a_stale_expected_version_changes_nothing(landed):
    """Guards against an edit that overwrites what was changed meanwhile."""

    @landed.once
    def add(card: Card, cents: int) -> Card:
        card.added(cents)
        return card

    seen = landed.run_sync(add, key="1", card="x", cents=5)
    landed.run_sync(add, key="2", card="x", cents=1, expect_version=seen.version)
    with pytest.raises(Rejected, match="version_conflict") as rejected:
        landed.run_sync(add, key="3", card="x", cents=1, expect_version=seen.version)
    assert rejected.value.extensions == {"version": 2}
    assert landed.aggregates.get_sync(Card, "x").cents == 6


def test_get_many_returns_aggregates_in_the_requested_order(landed):
    """Guards against a page that reads each of its cards separately."""

    def add(card: Card, cents: int) -> Card:
        card.added(cents)
        return card

    for number in range(3):
        landed.run_sync(add, key=f"{number}", card=f"{number}", cents=number + 1)
    found = asyncio.run(landed.aggregates.get_many(Card, ["2", "never", "0", "2"]))
    assert [(card.id, card.cents) for card in found] == [("2", 3), ("never", 0), ("0", 1), ("2", 3)]


def test_the_history_shows_which_events_one_request_wrote(landed):
    """Guards against changes that cannot be led back to a request."""

    def move(card: Card, to: Card, cents: int) -> None:
        card.added(-cents)
        to.added(cents)

    for key in "12":
        landed.run_sync(move, key=key, card="a", to="b", cents=5)
    a, b = [asyncio.run(landed.aggregates.history(Card, id)) for id in "ab"]
    assert [change.arguments for change in a] == [{"cents": -5}] * 2
    assert [change.request for change in a] == [change.request for change in b]
    assert a[0].request != a[1].request


def test_aggregates_stay_accessible_before_during_and_after_the_servers_lifespan(tmp_path):
    """Guards against requests that change threads, and a log that is lost when the server stops."""
    shop = Landed("hosted", f"sqlite:///{tmp_path}/cards.sqlite", caller="anonymous")

    async def add(card: Card, cents: int) -> Card:
        card.added(cents)
        return card

    async def look(card: Card) -> Card:
        return shop.aggregates.get_sync(Card, card.id)

    async def serve() -> None:
        async with shop.lifespan():
            assert (await shop.run(add, key="2", card="x", cents=5)).cents == 10
            own_thread.join(30)
            assert not own_thread.is_alive()
            assert "landed hosted" not in {thread.name for thread in threading.enumerate()}
            with pytest.raises(ConfigurationError, match=r"await landed\.aggregates\.get"):
                await shop.run(look, key="3", card="x")
            with pytest.raises(ConfigurationError, match="await"):
                shop.aggregates.get_sync(Card, "x")
            there = await asyncio.to_thread(shop.aggregates.get_sync, Card, "x")
            assert there.cents == 10

    assert shop.run_sync(add, key="1", card="x", cents=5).cents == 5
    [own_thread] = [thread for thread in threading.enumerate() if thread.name == "landed hosted"]
    asyncio.run(serve())
    assert shop.aggregates.get_sync(Card, "x").cents == 10
    asyncio.run(shop.close())


def test_run_sync_inspects_an_undecorated_function_only_once_across_calls(landed, monkeypatch):
    """Guards against calls that take longer to be understood than to be carried out."""
    read = []

    def counting(*of, **more):
        read.append(of)
        return build_aggregate_function(*of, **more)

    monkeypatch.setattr("landed.aggregates.once.build_aggregate_function", counting)

    def add(card: Card) -> None:
        card.added(1)

    for key in "123":
        landed.run_sync(add, key=key, card="x")
    assert len(read) == 1


def test_a_running_application_purges_stored_responses_older_than_the_response_ttl():
    """Guards against a configured age that is not enforced."""
    shop = Landed("shop", "memory:", caller="anonymous", response_ttl=timedelta(seconds=-60))

    def add(card: Card) -> None:
        card.added(1)

    async def serve() -> None:
        async with shop.lifespan(), asyncio.timeout(60):
            while True:
                await shop.run(add, key="1", card="x")

    shop.run_sync(add, key="1", card="x")
    with pytest.raises(Rejected, match="response_expired") as caught:
        asyncio.run(serve())
    assert caught.value.status == 409  # a client reads 410 as "never executed"
    assert shop.aggregates.get_sync(Card, "x").cents == 1
    asyncio.run(shop.close())


def test_a_route_returns_409_if_the_expect_version_query_parameter_is_stale(landed):
    """Guards against a promise that holds without HTTP only."""
    app = fastapi.FastAPI()
    landed.install(app)

    @app.post("/cards/{card}/add")
    @landed.once
    def add(card: Card, expect_version: int | None = None) -> Card:
        card.added(5)
        return card

    with TestClient(app) as http:

        def post(key: str, query: str = "") -> tuple[int, object]:
            response = http.post(f"/cards/x/add{query}", headers={"idempotency-key": key})
            return response.status_code, response.json()["version"]

        assert [post("1"), post("2", "?expect_version=1")] == [(200, 1), (200, 2)]
        assert [post("3", "?expect_version=1") for _ in "ab"] == [(409, 2)] * 2
