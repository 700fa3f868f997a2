"""The guides about Django, Flask and task queues."""

import shutil
import sys
from types import SimpleNamespace

import flask
import flask_login
import pytest
from celery import Celery
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import create_engine
from sqlalchemy.orm import Mapped, mapped_column

from landed import Landed
from landed.testing import harness_sync
from tests.docs.shop import IMPORTS, Base
from tests.support import forked
from tests.support.pages import ROOT, Page

DJANGO_IMPORTS = """
from django.contrib.auth.decorators import login_required
from django.contrib.auth.models import User
from django.shortcuts import redirect, render
from django.test import TestCase
from django.urls import include, path
from landed import Landed
from landed.providers import Stripe
from shop.models import Order

class OrderForm(dict):
    def is_valid(self):
        return True

    def save(self):
        return f"/orders/{Order.objects.create().pk}"
"""
DJANGO_TEST = """
class CheckoutTests(TestCase):
    def test_a_retry_places_one_order(self):
        self.client.force_login(User.objects.create_user("ann"))
        for _ in range(2):
            response = self.client.post("/", {"item": "tea"}, headers={"Idempotency-Key": "1"})
            assert response["Location"] == "/orders/1"
        assert self.client.post("/landed/stripe", "{}", "application/json").status_code == 401
"""


@pytest.mark.slow
def test_the_django_guide_examples_run(tmp_path):
    page = Page("docs/guides/django.md")
    shutil.copytree(ROOT / "examples/django_shop", tmp_path, dirs_exist_ok=True)
    *apps, urls = page.source("INSTALLED_APPS +=").splitlines()
    settings = (tmp_path / "shop/settings.py").read_text().replace('    "landed.django",\n', "")
    files = {
        "settings": [settings.replace('    "landed.django.Middleware",\n', ""), *apps],
        "effects": [DJANGO_IMPORTS, page.source("def checkout"), page.source("def clean_up")],
        "urls": ["from shop.effects import *", "urlpatterns = [path('', checkout)]", urls],
        "tests": ["from shop.effects import *", page.source("class RefundTests"), DJANGO_TEST],
    }
    for name, parts in files.items():
        (tmp_path / f"shop/{name}.py").write_text("\n".join(parts), "utf-8")
    ran = forked.run(
        [sys.executable, str(tmp_path / "manage.py"), "test", "shop"], cwd=tmp_path, timeout=120
    )
    assert (ran.returncode, "Ran 2 tests" in ran.stderr) == (0, True), ran.stderr


def test_the_flask_guide_examples_run():
    user = SimpleNamespace(id=1, email="ann@example.org", is_active=True, is_authenticated=True)

    def configure(app):
        app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
        flask_login.LoginManager(app).request_loader(lambda request: user)
        app.register_blueprint(page["orders"])

    page = Page("docs/guides/flask.md", **IMPORTS, SQLAlchemy=SQLAlchemy, configure=configure)
    page.names.update(
        Flask=flask.Flask, request=flask.request, orders=flask.Blueprint("orders", "shop")
    )
    page.names.update(
        current_user=flask_login.current_user, login_required=flask_login.login_required
    )
    page.placeholders["    ...\n"] = "    configure(app)\n"
    page.placeholders["init_app(landed, app)  "] = "add_dashboard(app)  "
    page.names["add_dashboard"] = lambda app: page.run_sync("is_admin", app=app)
    page.run_sync("def create_app")
    db, landed = page["db"], page["landed"]

    class Order(db.Model):
        id: Mapped[int] = mapped_column(primary_key=True)
        item: Mapped[str]
        state: Mapped[str] = mapped_column(default="new")

    class Notification(db.Model):
        order_id: Mapped[int] = mapped_column(primary_key=True)

    page.run_sync("def place", Order=Order)
    page.run_sync("def paid", Notification=Notification)
    page.run_sync("test_cli_runner")
    app = page["create_app"]()
    with app.app_context():
        db.create_all()
    for _ in range(2):
        page["test_an_order_is_thanked_for"](app)
    for _ in range(2):
        cancelled = app.test_client().post("/orders/1/cancel", headers={"Idempotency-Key": "2"})
        assert cancelled.json == {"id": 1, "state": "cancelled"}
    for user.is_admin in (False, True):
        assert (app.test_client().get("/landed/").status_code == 200) is user.is_admin
    with app.app_context():
        with db.engine.connect() as conn, conn.begin(), harness_sync(landed, conn) as running:
            running.receive(
                page["stripe"], "checkout.session.completed", {"client_reference_id": "1"}
            )
            running.settle()
            assert db.session.scalars(db.select(Order.state)).all() == ["paid"]
            assert db.session.scalars(db.select(Notification.order_id)).all() == [1]
            db.session.remove()
        landed.runtime.close()
        db.engine.dispose()


class Shipment(Base):
    __tablename__ = "shipments"
    id: Mapped[int] = mapped_column(primary_key=True)
    order_id: Mapped[int]


def test_the_celery_example_runs():
    engine = create_engine("sqlite:///shop.sqlite")
    Base.metadata.create_all(engine)
    celery = Celery("shop", broker="memory://", set_as_current=False)
    celery.conf.task_always_eager = True
    landed = Landed("shop", engine, caller="anonymous")
    page = Page(
        "docs/guides/task-queues.md", **IMPORTS, landed=landed, Shipment=Shipment, engine=engine
    )
    page.run_sync("@celery.task", celery=celery)
    assert [page["ship"].delay(order).get() for order in (8, 7)] == [2, 1]
    engine.dispose()
