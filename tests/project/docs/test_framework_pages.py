"""Build the application of each framework's page from its blocks, and run the page's own tests."""

import re
import shutil
import sys
from pathlib import Path

import pytest

from tests.support import forked
from tests.support.pages import ROOT, Page

pytestmark = pytest.mark.slow
EXAMPLES = ROOT / "examples/applications"

DJANGO_MODELS = """
from django.conf import settings
from django.db import models

class Order(models.Model):
    user = models.ForeignKey(settings.AUTH_USER_MODEL, on_delete=models.PROTECT)
    item = models.CharField(max_length=100)
    state = models.CharField(max_length=20, default="new")
    payment_intent = models.CharField(max_length=255, blank=True)
"""
DJANGO_TESTS = """
class MoreTests(TestCase):
    def test_an_unsigned_delivery_is_rejected(self):
        assert self.client.post("/landed/stripe", "{}", "application/json").status_code == 401

    def test_a_retried_order_is_paid_and_archived(self):
        self.client.force_login(User.objects.create())
        with harness_sync(landed) as harness:
            for _ in range(2):
                placed = self.client.post("/orders", {"item": "tea"}, headers={"Idempotency-Key": "1"})
                assert placed.json() == {"id": Order.objects.get().pk}
            Order.objects.update(payment_intent="pi_1")
            harness.receive(stripe, "payment_intent.succeeded", {"id": "pi_1"})
            for days, state in (29, "paid"), (2, "archived"):
                harness.settle(after=days * 86400)
                assert Order.objects.get().state == state
"""
FLASK_MODELS = """
from flask_login import UserMixin
from sqlalchemy.orm import Mapped, mapped_column
from shop.extensions import db, login_manager

class Order(db.Model):
    id: Mapped[int] = mapped_column(primary_key=True)
    user_id: Mapped[int]
    item: Mapped[str]
    state: Mapped[str] = mapped_column(default="new")
    payment_intent: Mapped[str | None] = mapped_column(default="pi_1")

class User(UserMixin):
    id = 1

login_manager.request_loader(lambda request: User())
"""
FLASK_TESTS = """
def test_a_retried_order_is_paid_and_archived():
    app = create_app(SQLALCHEMY_DATABASE_URI="sqlite://", SECRET_KEY="test")
    with app.app_context():
        db.create_all()
        engine = db.engine
    with engine.begin() as conn, harness_sync(landed, conn) as harness:
        for _ in range(2):
            placed = app.test_client().post("/orders", json={"item": "tea"}, headers={"Idempotency-Key": "1"})
            assert placed.json == {"id": 1}
        harness.receive(stripe, "payment_intent.succeeded", {"id": "pi_1"})
        for days, state in (29, "paid"), (2, "archived"):
            harness.settle(after=days * 86400)
            with app.app_context():
                assert Order.query.one().state == state
"""
FASTAPI_TESTS = """
from types import SimpleNamespace
from store.core import get_caller, landed

def test_the_caller_is_the_user():
    assert (landed.name, get_caller(SimpleNamespace(id=7))) == ("shop", ("user", 7))
"""


@pytest.fixture(autouse=True)
def _no_secrets(monkeypatch, _environment):
    monkeypatch.delenv("STRIPE_API_KEY")
    monkeypatch.delenv("STRIPE_WEBHOOK_SECRET")


def append(path: Path, code: str) -> None:
    path.parent.mkdir(exist_ok=True)
    with path.open("a", encoding="utf-8") as file:
        file.write(f"\n{code}")


def add_blocks(folder: Path, *blocks: str) -> None:
    """Append each block to the file that its first line names."""
    for block in blocks:
        append(folder / re.match(r"# ([\w/]+\.py)", block)[1], block)


def run_python(folder: Path, *arguments: str) -> str:
    ran = forked.run([sys.executable, *arguments], cwd=folder, timeout=200)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout + ran.stderr


def test_the_django_page_builds_a_service(tmp_path, monkeypatch):
    page = Page("docs/frameworks/django.md")
    settings = (EXAMPLES / "django_shop/shop/settings.py").read_text()
    append(tmp_path / "settings.py", re.sub(r' +"landed\..*\n', "", settings))
    append(tmp_path / "settings.py", 'ROOT_URLCONF = "urls"')
    append(tmp_path / "urls.py", "urlpatterns = []")
    append(tmp_path / "shop/models.py", DJANGO_MODELS)
    append(tmp_path / "shop/__init__.py", "")
    add_blocks(
        tmp_path,
        page.source("INSTALLED_APPS +="),
        page.source("landed = Landed"),
        page.source("def place_order"),
        page.source("def paid"),
        page.source("landed.django.urls"),
        page.source("class OrderTests"),
    )
    append(tmp_path / "shop/tests.py", DJANGO_TESTS)
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "settings")
    monkeypatch.setenv("STRIPE_WEBHOOK_SECRET", "whsec_" + "0" * 32)
    run_python(tmp_path, "-m", "django", "makemigrations", "shop")
    assert "Ran 3 tests" in run_python(tmp_path, "-m", "django", "test", "shop")


def test_the_flask_page_builds_a_service(tmp_path):
    page = Page("docs/frameworks/flask.md")
    add_blocks(
        tmp_path,
        page.source("landed = Landed"),
        page.source("def create_app"),
        page.source("def place_order"),
        page.source("def paid"),
        page.source("harness_sync"),
    )
    append(tmp_path / "shop/models.py", FLASK_MODELS)
    append(tmp_path / "test_orders.py", FLASK_TESTS)
    assert "2 passed" in run_python(tmp_path, "-m", "pytest")


def test_the_fastapi_page_creates_the_object(tmp_path):
    page = Page("docs/frameworks/fastapi.md")
    append(tmp_path / "store/__init__.py", "")
    for name in ("auth.py", "database.py"):
        shutil.copy(EXAMPLES / "fastapi_shop/store" / name, tmp_path / "store")
    add_blocks(tmp_path, page.source("# store/core.py"))
    append(tmp_path / "test_core.py", FASTAPI_TESTS)
    assert "1 passed" in run_python(tmp_path, "-m", "pytest")
