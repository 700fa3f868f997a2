"""The blocks and the advice of the guides to flows that no example has."""

from contextlib import contextmanager
from contextvars import ContextVar
from datetime import timedelta

import httpx
import pytest
from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Flow, FlowError, Landed, Rejected, Tenants
from landed.flask import init_app
from landed.testing import harness_sync
from tests.project.docs.shop import IMPORTS, Base, Order
from tests.support.django_migrations import run_django
from tests.support.pages import Page

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

GUIDE = "docs/guides/flows.md"


@pytest.fixture
def engine():
    engine = create_engine("sqlite:///shop.sqlite")
    Base.metadata.create_all(engine)
    yield engine
    engine.dispose()


def mark_paid(db: Session, order: int) -> None:
    db.get_one(Order, order).state = "paid"


class Release:
    """An application with the effects of the guide's ``preorder``, but without that flow."""

    def __init__(self, engine, **options) -> None:
        self.sessions = sessionmaker(engine)
        self.landed = Landed("shop", self.sessions, **options)
        register = self.landed.effect
        api = Api("provider", "https://provider.example")
        self.effects = {
            name: register(api, name=name, key="{order}")(
                lambda api, order, cents=0, path=name: api.post(path, json=[order, cents])
            )
            for name in ("screen", "hold", "charge", "ship")
        }

    def add_first_flow(self, *, is_prepared: bool = False):
        hold, charge, ship = (self.effects[name] for name in ("hold", "charge", "ship"))

        @self.landed.flow(key="{order}")
        def preorder(flow: Flow, order: int) -> None:
            if is_prepared:
                flow.removed("screen")
            flow.call(hold, order)
            flow.call(charge, order, 4900)
            flow.run(mark_paid, order)
            flow.sleep(timedelta(days=7))
            flow.call(ship, order)

        return preorder

    def run(self, flow, order: int | None, *, days: int = 0) -> list[tuple[str, bytes]]:
        """Start a flow, let days pass, and return the requests. The changes are committed."""
        with self.sessions.kw["bind"].begin() as conn, harness_sync(self.landed, conn) as harness:
            if order is not None:
                with self.sessions.begin() as db:
                    db.add(Order(id=order))
                    flow.later(db, order)
            harness.settle(after=timedelta(days=days))
            return [(request.url.path, request.content) for request in harness.requests]


def test_the_guides_release_finishes_an_old_flow_and_a_new_one(engine):
    first, second = Release(engine), Release(engine)
    assert len(first.run(first.add_first_flow(), 1)) == 2
    page = Page(GUIDE, **IMPORTS, **second.effects, landed=second.landed)
    page.run_sync("def preorder")
    assert sorted(second.run(page["preorder"], 2, days=8)) == [
        ("/charge", b"[2,5900]"),
        ("/screen", b"[2,0]"),
        ("/ship", b"[1,0]"),
        ("/ship", b"[2,0]"),
    ]


@pytest.mark.parametrize("is_prepared", [True, False])
def test_a_rollback_finishes_a_flow_with_a_new_step_only_if_it_was_prepared(engine, is_prepared):
    new, old = Release(engine), Release(engine)

    @new.landed.flow(key="{order}")
    def preorder(flow: Flow, order: int) -> None:
        if flow.added("screen"):
            flow.call(new.effects["screen"], order)
        flow.call(new.effects["hold"], order)
        flow.call(new.effects["charge"], order, 4900)
        flow.run(mark_paid, order)
        flow.sleep(timedelta(days=7))

    new.run(preorder, 1)
    old_flow = old.add_first_flow(is_prepared=is_prepared)
    if is_prepared:
        assert old.run(old_flow, None, days=8) == [("/ship", b"[1,0]")]
    else:
        with pytest.raises(FlowError, match="screen"):
            old.run(old_flow, None, days=8)


def test_a_call_that_misses_its_deadline_is_rejected(engine):
    app = Release(engine)
    charge = app.effects["charge"]

    @app.landed.flow(key="{order}")
    def pay(flow: Flow, order: int) -> None:
        flow.call(charge.options(deadline=timedelta(minutes=15)), order)

    with engine.begin() as conn, harness_sync(app.landed, conn) as harness:
        harness.respond(charge, httpx.ConnectError("refused"))
        with app.sessions.begin() as db:
            pay.later(db, 1)
        harness.settle(after=timedelta(minutes=20))
        assert isinstance(pay.get_sync(1).error, Rejected)


def test_the_guides_step_polls_until_the_export_has_ended(engine):
    app, responses = Release(engine), [{"status": "done", "url": "/1.csv"}, {"status": "running"}]
    transport = httpx.MockTransport(lambda _: httpx.Response(200, json=responses.pop()))
    page = Page(
        "docs/guides/flow-waits.md",
        reports=httpx.Client(base_url="https://reports", transport=transport),
    )
    page.run_sync("def check_export")

    @app.landed.flow(key="{order}")
    def export(flow: Flow, order: int) -> str:
        return flow.run(page["check_export"], "1")

    app.run(export, 1, days=1)
    assert (export.get_sync(1).value, export.get_sync(1).steps) == ("/1.csv", ["check_export"])


DJANGO = """
from datetime import timedelta
from django.contrib.auth.models import User
from django.db import transaction
from django.test import TestCase
from landed import Flow, Landed
from landed.testing import harness_sync

call_command("migrate", verbosity=0)
landed = Landed("shop")
{block}
TestCase.setUpClass()  # the harness needs its transaction
with harness_sync(landed) as harness:
    for days in 13, 2:
        harness.settle(after=timedelta(days=days))
        print(User.objects.get().is_active)
"""


def test_the_guides_django_flow_ends_a_trial(tmp_path):
    page = Page(GUIDE)
    script = DJANGO.format(block=page.source("def trial"))
    assert run_django(f"sqlite:///{tmp_path}/django.sqlite", script) == "True\nFalse\n"


def test_a_flask_step_uses_the_extensions_session(engine, tmp_path):
    app = Flask("shop")
    app.config["SQLALCHEMY_DATABASE_URI"] = f"sqlite:///{tmp_path}/shop.sqlite"
    db = SQLAlchemy(app)
    landed = Landed("shop", db)

    def add_order(order: int) -> None:
        db.session.add(Order(id=order))

    @landed.flow(key="{order}")
    def place(flow: Flow, order: int) -> None:
        flow.run(add_order, order)

    init_app(landed, app)
    with app.app_context():
        place.later(db.session, 7)
        db.session.commit()
    assert app.test_cli_runner().invoke(args="landed worker --once").exit_code == 0
    landed.close_sync()
    with app.app_context():
        assert db.session.get(Order, 7) is not None
        db.session.close()
        db.engine.dispose()


def test_each_tenant_has_its_own_flow_for_a_key(engine):
    tenant = ContextVar[str]("tenant")

    @contextmanager
    def activate(name: str):
        with tenant.set(name):
            yield

    def read_tenant() -> str:
        return tenant.get()

    app = Release(engine, tenants=Tenants(current=tenant.get, activate=activate))

    @app.landed.flow(key="{order}")
    def greet(flow: Flow, order: int) -> str:
        return flow.run(read_tenant)

    with engine.begin() as conn, harness_sync(app.landed, conn) as harness:
        for name in "acme", "bolt":
            with activate(name):
                with app.sessions.begin() as db:
                    greet.later(db, 1)
                harness.settle()
                assert greet.get_sync(1).value == name
