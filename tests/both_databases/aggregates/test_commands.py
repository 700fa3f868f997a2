"""Commands on typed aggregates: races, and the mistakes that a generated application cannot make."""

from __future__ import annotations

import asyncio
import io
import json
import logging
import os
import sys
import threading
from collections import OrderedDict, deque
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import date
from typing import Annotated, Any, ClassVar, NamedTuple

import msgspec
import pytest
from fastapi import Depends, FastAPI, Header, Request, UploadFile
from flask import Flask, request
from flask import session as flask_session
from pydantic import BaseModel, Field, SecretStr
from sqlalchemy import create_engine, make_url, select
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker
from starlette.middleware.sessions import SessionMiddleware
from starlette.testclient import TestClient

from landed import Aggregate, AggregateEvent, ConfigurationError, Landed, Rejected, Tenants, event
from landed.cli.app import run
from landed.log.aggregates.base import validate_arguments
from landed.log.errors import UndecodableEventError
from landed.testing import record_events
from tests.both_databases.aggregates.typed_values import Payment
from tests.support import forked

pytestmark = pytest.mark.real_loop


class Stock(Aggregate):
    count: int = 0

    @event
    def changed(self, by: int) -> None:
        self.count += by


def change(stock: Stock, by: int) -> None:
    stock.changed(by)


@pytest.fixture
def landed():
    application = Landed("shop", "memory:", caller="anonymous")
    yield application
    application.close_sync()


def build_tenants() -> Tenants:
    def activate(_tenant):
        yield

    return Tenants(current=lambda: None, activate=activate)


async def test_concurrent_commands_loading_aggregates_in_different_orders_neither_deadlock_nor_oversell(
    postgres_url,
):
    """Each order loads its items one by one, in its own order, on one of two replicas."""
    replicas = [Landed("shop", postgres_url, caller="anonymous") for _ in range(2)]

    def define(landed: Landed):
        @landed.once(aggregates=True)
        def place(order: int, items: list[str]) -> None:
            for item in items:
                if (stock := landed.aggregates.get_sync(Stock, item)).count < 1:
                    raise Rejected("sold_out")
                stock.changed(-1)
            Stock(f"order-{order}").changed(len(items))

        return lambda n: landed.run(place, key=n, order=n, items=[*"abcab"[n % 3 :][:3]])

    for item in "abc":
        await replicas[0].run(change, key=item, stock=item, by=20)
    places = list(map(define, replicas))
    results = await asyncio.gather(*[places[n % 2](n) for n in range(30)], return_exceptions=True)
    assert (
        sorted(getattr(one, "code", str(one)) for one in results)
        == ["None"] * 20 + ["sold_out"] * 10
    )
    reads = replicas[1].aggregates
    assert [one.count for one in await reads.get_many(Stock, [*"abc"])] == [0, 0, 0]
    assert len(await reads.ids(Stock)) == 23
    for landed in replicas:
        await landed.close()


def test_an_aggregate_changed_outside_a_command_raises(landed):
    leaked = []

    def leak(stock: Stock) -> None:
        leaked.append(stock)

    landed.run_sync(leak, key=1, stock="a")
    for stock in (Stock("a"), landed.aggregates.get_sync(Stock, "a"), leaked[-1]):
        with pytest.raises(ConfigurationError, match=r"read-only.*aggregates=True.*record_events"):
            stock.changed(1)


def test_a_command_interrupted_by_ctrl_c_does_not_block_the_next_command_on_its_aggregate(landed):
    def interrupt(stock: Stock) -> None:
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        landed.run_sync(interrupt, key=1, stock="a")
    landed.run_sync(change, key=1, stock="a", by=2)
    assert landed.aggregates.get_sync(Stock, "a").count == 2


class Basket(Aggregate):
    @event
    def filled(self) -> None: ...


def test_a_command_fails_even_if_it_catches_the_error_of_an_aggregate_load(tmp_path):
    class Emptied(Aggregate, name="Stock"): ...

    def fill(basket: Basket) -> None:
        with suppress(Exception):
            landed.aggregates.get_sync(Emptied, "a")
        basket.filled()

    landed = Landed("shop", f"sqlite:///{tmp_path}/log")
    landed.run_sync(change, key=1, stock="a", by=1)
    landed.close_sync()
    landed = Landed("shop", f"sqlite:///{tmp_path}/log")
    with pytest.raises(UndecodableEventError, match="no method for the stored event"):
        landed.run_sync(fill, key=2, basket="b")
    assert landed.aggregates.ids_sync(Basket) == []
    landed.close_sync()


def test_invalid_aggregate_ids_id_lists_and_versions_are_rejected(landed):
    def count(items: list[Stock]) -> int:
        return len(items)

    # PostgreSQL could not store the second and third, which would stop all handlers and projections.
    for id in (" ", "a\0b", "x" * 256):
        with pytest.raises(Rejected, match="invalid_id"):
            landed.run_sync(count, key="invalid", items=[id])
    assert landed.run_sync(count, key="longest", items=["\U0001f600" * 255]) == 1
    with pytest.raises(Rejected, match="too_many_aggregates"):
        landed.run_sync(count, key="many", items=[*range(2_001)])
    with pytest.raises(ConfigurationError, match="must be a list of ids"):
        landed.run_sync(count, key=1, items="abc")
    with pytest.raises(Rejected, match="has no version 1"):
        landed.aggregates.get_sync(Stock, "a", version=1)


class Login(BaseModel):
    password: SecretStr


class User(Aggregate):
    @event
    def registered(self, login: Login) -> None: ...


class Warehouse:
    class Stock(Aggregate): ...


def test_invalid_aggregate_definitions_raise_at_import(landed):
    def by_name(stocks: dict[str, Stock]) -> None: ...
    def register(user: User) -> None: ...
    def pick(stock: Warehouse.Stock) -> None: ...

    landed.once(change)
    for function, fix in [(by_name, r"`list\[Card\]`"), (register, "clear text"), (pick, "name=")]:
        with pytest.raises(ConfigurationError, match=fix):
            landed.once(function)
    with pytest.raises(ConfigurationError, match="`_lock: ClassVar"):
        type("Guarded", (Aggregate,), {"_lock": threading.Lock()})

    class Constants(Aggregate):
        LOCK: ClassVar = threading.Lock()
        _logger = logging.getLogger("shop")

    assert Constants("a").as_dict() == {"id": "a", "version": 0}
    with pytest.raises(ConfigurationError, match="shared=True or shared=False"):
        type("Login", (type("Claim", (Aggregate,), {}, shared=True),), {})
    with pytest.raises(ConfigurationError, match="_apply is managed by Landed"):
        type("Helped", (Aggregate,), {"_apply": lambda _: None})


def test_an_aggregate_attribute_named_like_an_event_method_raises():
    class Declared(Aggregate):
        captured: bool = False

        @event
        def captured(self) -> None: ...  # noqa: F811

    class Assigned(Aggregate):
        @event
        def captured(self) -> None:
            self.captured = True

    with pytest.raises(ConfigurationError, match="is_captured"):
        Declared.check()
    with record_events(), pytest.raises(ConfigurationError, match="is_captured"):
        Assigned("a").captured()


USER = ContextVar("user", default="")


def test_an_aggregate_whose_state_cannot_be_rebuilt_from_its_events_raises(landed):
    class Constructed(Stock):
        def __init__(self, id: str) -> None:
            super().__init__(id)
            self.count = 100

    @dataclass
    class Generated(Stock):
        count: int = 0

    class Dated(Stock):
        @event
        def changed(self, by: int) -> None:
            self.count = date.today().year

    class Signed(Stock):
        @event
        def changed(self, by: int) -> None:
            self.count = len(USER.get())

    token = USER.set("ada")
    fixes = {Constructed: "__init__", Generated: "@dataclass", Dated: "today", Signed: "context"}
    for kind, fix in fixes.items():

        def command(stock) -> None:
            stock.changed(1)

        command.__annotations__["stock"] = kind
        with pytest.raises(ConfigurationError, match=fix):
            landed.run_sync(command, key=fix, stock="a")
    USER.reset(token)
    with pytest.raises(ConfigurationError, match="Assign the initial value"):
        type("Described", (Aggregate,), {"is_active": Field(default=False)})
    with pytest.raises(ConfigurationError, match=r"@event\(name='Opened'\)"):
        event("Opened")


class Cargo(Aggregate):
    legs: int = 0
    _status = "new"
    _ports: list[str] = []  # noqa: RUF012

    @event
    def routed(self) -> int:
        self._status, self.legs = "routed", self.legs + 1
        return self.legs


def test_a_command_result_does_not_expose_private_attributes(landed):
    def route(cargo: Cargo) -> Cargo:
        assert (cargo._status, cargo.routed()) == ("new", 1)
        return cargo

    result = landed.run_sync(route, key=1, cargo="a")
    assert result.as_dict() == {"id": "a", "version": 1, "legs": 1}
    for name in ("_status", "_ports"):
        with pytest.raises(ConfigurationError, match=r"landed\.aggregates\.get"):
            getattr(result, name)
    assert landed.aggregates.get_sync(Cargo, "a")._status == "routed"


def test_a_rejection_raised_while_replaying_a_stored_event_becomes_an_undecodable_event_error(
    tmp_path,
):
    class Strict(Aggregate, name="Stock"):
        @event
        def changed(self, by: int) -> None:
            raise Rejected("sold_out")

    old, new = (Landed("shop", f"sqlite:///{tmp_path}/log") for _ in range(2))
    old.run_sync(change, key=1, stock="a", by=1)
    old.close_sync()
    with pytest.raises(UndecodableEventError, match=r"'a'.*changed of version 1 raises Rejected"):
        new.aggregates.get_sync(Strict, "a")
    new.close_sync()


def get_upload(file: UploadFile):
    return {"file": file}


@pytest.mark.parametrize("framework", ["fastapi", "flask"])
def test_a_command_that_landed_runs_a_second_time_reads_the_whole_uploaded_file_again(
    landed, framework
):
    """A command that records no event runs twice, like one that loses a race."""
    runs, headers = [], {"Idempotency-Key": "1"}
    if framework == "fastapi":
        landed.install(app := FastAPI())

        @app.post("/{stock}")
        @landed.once
        def read(stock: Stock, upload: Annotated[dict, Depends(get_upload)]) -> None:
            with pytest.raises(RuntimeError, match="no running event loop"):
                asyncio.get_running_loop()  # a `def` may block
            runs.append(upload["file"].file.read())

        with TestClient(app) as http:
            http.post("/a", files={"file": b"text"}, headers=headers)
    else:
        app = Flask("shop")

        @app.post("/<stock>")
        @landed.once
        def read(stock: Stock) -> str:
            runs.append(request.files["file"].read())
            return ""

        landed.init_app(app)
        app.test_client().post("/a", data={"file": (io.BytesIO(b"text"), "a")}, headers=headers)
    assert runs == [b"text", b"text"]


@pytest.mark.parametrize("framework", ["fastapi", "flask"])
def test_a_rerun_or_retried_command_changes_the_http_session_once(landed, framework):
    """A command that records no event runs twice, and so does one that is retried."""

    def check_out(stock: Stock, session) -> dict:
        session["cart"] = session.get("cart", 0) + 1
        if stock.id == "changed":
            stock.changed(1)
        return {"cart": session["cart"]}

    if framework == "fastapi":
        landed.install(app := FastAPI())
        app.add_middleware(SessionMiddleware, secret_key="secret")

        @app.post("/{stock}")
        @landed.once
        def view(stock: Stock, request: Request) -> dict:
            return check_out(stock, request.session)

        http = TestClient(app)
    else:
        app = Flask("shop")
        app.secret_key = "secret"

        @app.post("/<stock>")
        @landed.once
        def view(stock: Stock) -> dict:
            return check_out(stock, flask_session)

        landed.init_app(app)
        http = app.test_client()
    paths = ["read", "changed", "changed", "last"]
    responses = [http.post(f"/{one}", headers={"Idempotency-Key": one}) for one in paths]
    assert [json.loads(one.text)["cart"] for one in responses] == [1, 2, 2, 3]


@dataclass(slots=True, frozen=True)
class SlottedLines:
    lines: list[int]


class StructLines(msgspec.Struct, frozen=True):
    lines: list[int]


class TupleLines(NamedTuple):
    lines: list[int]


@dataclass(slots=True)
class InheritedLines(type("WithoutSlots", (), {})):
    lines: list[int]


class ExtraLines(BaseModel, extra="allow"):
    pass


class QueuedLines(BaseModel):
    lines: deque[int]


@pytest.mark.parametrize(
    "kind",
    [SlottedLines, StructLines, TupleLines, OrderedDict, InheritedLines, ExtraLines, QueuedLines],
)
def test_a_rerun_command_does_not_see_the_first_runs_changes_to_its_argument(landed, kind):
    def apply(stock: Stock, order: Any) -> None:
        lines = order["lines"] if isinstance(order, dict) else order.lines
        while lines:
            if (by := lines.pop()) < 0:
                raise Rejected("negative")
            stock.changed(by)

    with pytest.raises(Rejected, match="negative"):
        landed.run_sync(apply, key=1, stock="a", order=kind(lines=[1, -1, 1]))


@dataclass
class Service:
    peer: Service | None = None


def build_services() -> Service:
    first = Service(Service())
    first.peer.peer = first
    return first


def test_a_command_route_accepts_an_injected_dependency_that_has_circular_references(landed):
    landed.install(app := FastAPI())

    @app.post("/{stock}")
    @landed.once
    def view(stock: Stock, service: Annotated[Service, Depends(build_services)]) -> bool:
        return service.peer.peer is service

    assert TestClient(app).post("/a", headers={"Idempotency-Key": "1"}).json() is True


def test_a_flask_command_returns_a_status_and_headers_in_a_tuple(landed):
    app = Flask("shop")

    @app.post("/<stock>/<int:status>")
    @landed.once
    def view(stock: Stock, status: int):
        stock.changed(1)
        return stock, status, [("Location", "/a")]

    landed.init_app(app)
    http = app.test_client()
    for status in (500, 201, 201):
        response = http.post(f"/a/{status}", headers={"Idempotency-Key": str(status)})
        assert (response.status_code, response.location) == (status, "/a")
    assert response.json == {"id": "a", "version": 1, "count": 1}


PLANS = {"free": {"rights": ["read"]}}


class Team(Aggregate):
    plan: dict[str, list[str]] = {}  # noqa: RUF012

    @event
    def opened(self) -> None:
        self.plan = dict(PLANS["free"])

    @event
    def granted(self, right: str) -> None:
        self.plan["rights"].append(right)


def test_applying_events_does_not_mutate_a_shared_constant_that_an_event_method_assigned(tmp_path):
    def change_team(team: Team, right: str | None) -> None:
        team.opened() if right is None else team.granted(right)

    landed = Landed("shop", f"sqlite:///{tmp_path}/log.sqlite", caller="anonymous")
    for key, (team, right) in enumerate([("a", None), ("b", None), ("a", "write")]):
        landed.run_sync(change_team, key=key, team=team, right=right)
    landed.close_sync()
    rights = [landed.aggregates.get_sync(Team, id).plan["rights"] for id in "ab"]
    events = [one.event for one in landed.aggregates.history_sync(Team, "a")]
    landed.close_sync()
    assert (rights, events) == ([["read", "write"], ["read"]], ["opened", "granted"])


def test_an_event_method_that_pops_from_a_set_is_rejected_as_nondeterministic():
    class Show(Aggregate):
        free: set[str] = {"A1", "A2"}  # noqa: RUF012

        @event
        def booked(self) -> None:
            self.free.pop()

    with pytest.raises(ConfigurationError, match="another element of the set after a restart"):
        Show.check()


class Member(Aggregate):
    keys: list[str] = []  # noqa: RUF012  # dict() takes an object with this name for a mapping
    _hash: str = ""

    @event
    def registered(self, hash: str) -> None:
        self._hash = hash

    @property
    def has_password(self) -> bool:
        return bool(self._hash)


class MemberView(BaseModel):
    version: int
    has_password: bool = False


def test_a_route_responds_with_an_aggregates_public_state(landed):
    landed.install(app := FastAPI())

    @app.post("/{login}", response_model=list[MemberView])
    @landed.once
    async def register(login: Member):
        login.registered("secret")
        return [login]

    @app.get("/{id}")
    async def show(id: str):
        return await landed.aggregates.get(Member, id)

    with TestClient(app) as http:
        created = http.post("/a", headers={"Idempotency-Key": "1"})
        assert created.json() == [{"version": 1, "has_password": True}]
        assert http.get("/a").json() == {"id": "a", "version": 1, "keys": []}


def get_token(authorization: Annotated[str, Header()]) -> str:
    return authorization.removeprefix("Bearer ")


def test_a_command_raises_if_the_caller_is_identified_by_a_bearer_token_instead_of_a_user_id(
    landed,
):
    landed.install(app := FastAPI())
    app.post("/{stock}")(landed.once(caller=get_token)(change))
    headers = {"Idempotency-Key": "1", "Authorization": "Bearer 0123456789:abcdef"}
    with TestClient(app) as http, pytest.raises(ConfigurationError, match="id of its owner"):
        http.post("/a?by=1", headers=headers)
    assert landed.aggregates.ids_sync(Stock) == []


def test_event_arguments_from_a_browser_are_validated_and_converted_once():
    class Till(Aggregate):
        @event
        def paid(self, payment: Payment) -> None: ...

    stored = validate_arguments(Till, "paid", b'{"payment": {"euros": 5, "hidden": ""}}')
    assert stored == b'{"payment":{"cents":500,"hidden":""}}'
    with pytest.raises(Rejected, match="invalid_event"):
        validate_arguments(Till, "paid", b'{"payment": {"euros": "five"}}')


def test_an_aggregate_can_be_unit_tested_without_a_log():
    landed = Landed("shop", "landed://127.0.0.1:1", tenants=build_tenants())

    def move(source: Stock, target: str) -> None:
        source.changed(-1)
        landed.aggregates.get_sync(Stock, target).changed(1)

    with record_events() as events:
        source, target = Stock("a"), Stock("b")
        move(source, "b")
    assert events == [(source, "changed", {"by": -1}), (target, "changed", {"by": 1})]


class Base(DeclarativeBase):
    pass


class Customer(Base):
    __tablename__ = "customers"
    id: Mapped[int] = mapped_column(primary_key=True)
    points: Mapped[int] = mapped_column(default=0)


class Repository:
    def __init__(self, db: Session) -> None:
        self.db = db
        self.customer = db.get(Customer, 1)


@pytest.mark.parametrize(
    "write",
    [
        lambda it: it.db.add(Customer(id=2)),
        lambda it: it.db.delete(it.customer),
        lambda it: setattr(it.customer, "points", 5),
        None,
    ],
    ids=["add", "delete", "change", "only reads"],
)
def test_a_command_that_changes_sql_rows_raises_and_a_fastapi_dependency_cannot_commit_them(
    landed, tmp_path, write
):
    engine = create_engine(f"sqlite:///{tmp_path}/rows")
    Base.metadata.create_all(engine)
    sessions, app = sessionmaker(engine), FastAPI()
    with sessions.begin() as db:
        db.add(Customer(id=1))

    def repository():
        with sessions() as db:
            try:
                yield Repository(db)
            finally:
                db.commit()

    def buy(stock, rows) -> None:
        stock.changed(rows.customer.id)
        if write:
            write(rows)

    buy.__annotations__ = {"stock": Stock, "rows": Annotated[Repository, Depends(repository)]}
    app.post("/{stock}")(landed.once(buy))
    landed.install(app)
    with TestClient(app) as http:
        if write is None:
            assert http.post("/a", headers={"Idempotency-Key": "1"}).json() is None
        else:
            with pytest.raises(ConfigurationError, match=r"writes to a table.*projection"):
                http.post("/a", headers={"Idempotency-Key": "1"})
    with sessions() as db:
        assert db.execute(select(Customer.id, Customer.points)).all() == [(1, 0)]
    assert landed.aggregates.get_sync(Stock, "a").count == (write is None)
    engine.dispose()


async def test_a_sql_write_in_a_command_through_an_async_session_raises(landed, tmp_path):
    engine = create_async_engine(f"sqlite+aiosqlite:///{tmp_path}/rows")

    async def buy(stock: Stock) -> None:
        async with async_sessionmaker(engine).begin() as db:
            await db.execute(Customer.__table__.delete())

    with pytest.raises(ConfigurationError, match="projection"):
        await landed.run(buy, key=1, stock="a")
    await engine.dispose()


async def test_a_handler_runs_as_the_events_tenant_and_can_pass_its_correlation_id_to_a_command(
    tmp_path,
):
    engine = create_engine(f"sqlite:///{tmp_path}/rows")
    landed, seen = Landed("shop", engine, log="memory:", tenants=build_tenants()), []

    @landed.on(Stock.changed)
    def mirror(event: AggregateEvent, db: Session) -> None:
        seen.append((event.tenant, event.aggregate_id, event.caller, event.correlation_id))
        if event.aggregate_id == "a":
            options = {"key": event.id, "correlation_id": event.correlation_id}
            landed.run_sync(change, **options, stock="mirror", by=event.data.by)

    await landed.start()
    for tenant in ("acme", "globex"):
        with landed.for_tenant(tenant):
            await landed.run(change, key=1, caller=7, correlation_id=tenant[0], stock="a", by=1)
    for _ in range(2):
        await landed.worker().run_until_idle()
    assert sorted(seen) == [
        ("acme", "a", "7", "a"),
        ("acme", "mirror", None, "a"),
        ("globex", "a", "7", "g"),
        ("globex", "mirror", None, "g"),
    ]
    await landed.close()
    engine.dispose()


def test_erasing_an_aggregate_spares_other_tenants_and_loading_it_with_tenancy_turned_off_raises(
    tmp_path,
):
    url = f"sqlite:///{tmp_path}/log"
    landed = Landed("shop", url, tenants=build_tenants())
    for tenant in ("acme", "globex"):
        with landed.for_tenant(tenant):
            landed.run_sync(change, key=1, stock="a", by=1)
    with pytest.raises(ConfigurationError, match="needs a tenant"):
        landed.aggregates.get_sync(Stock, "a")
    landed.close_sync()
    erase = ["erase", "Stock/a", "--log", url, "--app-name", "shop", "--yes"]
    assert (run(erase) != 0, run([*erase, "--tenant", "acme"])) == (True, 0)
    for tenant, ids in [("acme", []), ("globex", ["a"])]:
        with landed.for_tenant(tenant):
            assert landed.aggregates.ids_sync(Stock) == ids
    landed.close_sync()
    landed = Landed("shop", url)
    with pytest.raises(ConfigurationError, match="were stored with a tenant"):
        landed.aggregates.get_sync(Stock, "a")
    landed.close_sync()


DJANGO_TESTS = """
import io
from django.contrib.contenttypes.models import ContentType
from django.contrib.sessions.backends.signed_cookies import SessionStore
from django.db import transaction
from django.http import JsonResponse
from django.test import RequestFactory, TestCase
from asgiref.sync import async_to_sync
from ninja import NinjaAPI, Schema
from landed import Aggregate, ConfigurationError, Landed, event

landed = Landed("school", caller="anonymous")

class Dog(Aggregate):
    @event
    def enrolled(self) -> None: ...

@landed.once
async def enroll(request, dog: Dog):
    dog.enrolled()
    if dog.id == "writes":
        await ContentType.objects.acreate(app_label="a", model="b")
    return JsonResponse({"seen": await ContentType.objects.filter(app_label="school").acount()})

class Enrolling(TestCase):
    def test_a_view_reads_in_the_tests_transaction_and_cannot_write(self):
        ContentType.objects.create(app_label="school", model="dog")
        post = lambda key: RequestFactory().post("/", headers={"Idempotency-Key": key})
        assert async_to_sync(enroll)(post("1"), dog="rex").content == b'{"seen": 1}'
        with self.assertRaisesRegex(ConfigurationError, "projection"):
            async_to_sync(enroll)(post("2"), dog="writes")

    def test_a_rerun_command_reads_the_request_body_again(self):
        runs = []

        @landed.once
        def read(request, dog: Dog):
            runs.append((request.FILES["file"] if dog.id == "form" else request).read())
            return JsonResponse({})

        post = lambda key, *body: RequestFactory().post("/", *body, headers={"Idempotency-Key": key})
        read(post("3", {"file": io.BytesIO(b"text")}), dog="form")
        read(post("4", b"text", "text/plain"), dog="raw")
        assert runs == [b"text"] * 4, runs

    def test_a_rerun_command_finds_the_session_unchanged_and_registers_no_commit_hook(self):
        @landed.once
        def check_out(request, dog: Dog):
            if dog.id == "hook":
                transaction.on_commit(print)
            return JsonResponse({"cart": request.session.pop("cart", None)})

        def post(dog):
            request = RequestFactory().post("/", headers={"Idempotency-Key": dog})
            (saved := SessionStore())["cart"] = 7
            saved.save()
            request.session = SessionStore(saved.session_key)
            return check_out(request, dog=dog).content, dict(request.session)

        assert post("read") == (b'{"cart": 7}', {})
        with self.assertRaisesRegex(ConfigurationError, "calls on_commit"):
            post("hook")

    def test_a_ninja_command_returns_a_status_and_a_property(self):
        class Puppy(Aggregate):
            age = property(lambda self: 3)

        class PuppyView(Schema):
            age: int = 0

        @(api := NinjaAPI()).post("/{puppy}", response={200: None, 201: PuppyView})
        @landed.once
        def create(request, puppy: Puppy):
            return 201, puppy

        view = next(one.callback for one in api.urls[0] if one.name == "create")
        response = view(RequestFactory().post("/", headers={"Idempotency-Key": "5"}), puppy="a")
        assert (response.status_code, response.content) == (201, b'{"age": 3}')
"""


def test_djangos_test_runner_can_drop_the_database_of_the_log(postgres_url, tmp_path):
    url = make_url(postgres_url)
    database = {"ENGINE": "django.db.backends.postgresql", "NAME": url.database}
    database |= {"USER": url.username, "HOST": url.host or "", "PORT": url.port or ""}
    database["OPTIONS"] = dict(url.query)
    apps = ["django.contrib.contenttypes", "landed.django"]
    settings = f"DATABASES = {{'default': {database!r}}}\nINSTALLED_APPS = {apps}\nSECRET_KEY = 'x'"
    (tmp_path / "school_settings.py").write_text(settings)
    (tmp_path / "test_school.py").write_text(DJANGO_TESTS)
    command = [sys.executable, "-m", "django", "test", "--noinput", "test_school"]
    environment = os.environ | {"DJANGO_SETTINGS_MODULE": "school_settings"}
    done = forked.run(command, timeout=120, cwd=tmp_path, env=environment)
    assert (done.returncode, "Ran 4 tests" in done.stderr) == (0, True), done.stderr
