"""The guides about Django, Flask and task queues."""

import shutil
import sys

import flask
import pytest
from celery import Celery
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import create_engine
from sqlalchemy.orm import Mapped, mapped_column

from landed import Landed
from landed.flask import init_app
from tests.project.docs.shop import IMPORTS, Base
from tests.support import forked
from tests.support.pages import ROOT, Page

DJANGO_IMPORTS = """
from django.test import TestCase
from django.urls import include, path
from shop.models import Order
"""
DJANGO_TEST = """
class WebhookTests(TestCase):
    def test_an_unsigned_delivery_is_rejected(self):
        assert self.client.post("/landed/stripe", "{}", "application/json").status_code == 401
"""


@pytest.mark.slow
def test_the_django_guide_examples_run(tmp_path):
    page = Page("docs/frameworks/django.md")
    shutil.copytree(ROOT / "examples/applications/django_shop", tmp_path, dirs_exist_ok=True)
    *apps, urls = page.source("INSTALLED_APPS +=").splitlines()
    settings = (tmp_path / "shop/settings.py").read_text().replace('    "landed.django",\n', "")
    effects = page.source("landed = Landed"), page.source("def paid"), page.source("def refund(")
    files = {
        "settings": [settings.replace('    "landed.django.Middleware",\n', ""), *apps],
        "effects": [DJANGO_IMPORTS, *effects],
        "urls": ["from shop.effects import *", "urlpatterns = []", urls],
        "tests": ["from shop.effects import *", page.source("class RefundTests"), DJANGO_TEST],
    }
    for name, parts in files.items():
        (tmp_path / f"shop/{name}.py").write_text("\n".join(parts), "utf-8")
    ran = forked.run(
        [sys.executable, str(tmp_path / "manage.py"), "test", "shop"], cwd=tmp_path, timeout=120
    )
    assert (ran.returncode, "Ran 2 tests" in ran.stderr) == (0, True), ran.stderr


def test_the_flask_example_of_run_cancels_an_order():
    db, app = SQLAlchemy(), flask.Flask("shop")
    landed = Landed("shop", db, caller="anonymous")

    class Order(db.Model):
        id: Mapped[int] = mapped_column(primary_key=True)
        state: Mapped[str] = mapped_column(default="new")

    app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
    db.init_app(app)
    init_app(landed, app)
    page = Page("docs/frameworks/flask.md", db=db, landed=landed, Order=Order, orders=app)
    page.run_sync("def cancel_order", login_required=lambda view: view)
    with app.app_context():
        db.create_all()
        db.session.add(Order(id=1))
        db.session.commit()
    for _ in range(2):
        cancelled = app.test_client().post("/orders/1/cancel", headers={"Idempotency-Key": "1"})
        assert cancelled.json == {"id": 1, "state": "cancelled"}
    with app.app_context():
        assert db.session.get_one(Order, 1).state == "cancelled"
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
        "docs/guides/requests.md", **IMPORTS, landed=landed, Shipment=Shipment, engine=engine
    )
    page.run_sync("@celery.task", celery=celery)
    assert [page["ship"].delay(order).get() for order in (8, 7)] == [2, 1]
    engine.dispose()
