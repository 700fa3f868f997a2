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

DJANGO_TESTS = """
from datetime import UTC, datetime
from shop.effects import mail_report

class MoreTests(TestCase):
    def test_an_unsigned_delivery_is_rejected(self):
        assert self.client.post("/landed/stripe", "{}", "application/json").status_code == 401

    def test_the_report_is_mailed_every_morning(self):
        with harness_sync(landed, now=datetime(2030, 1, 1, tzinfo=UTC)) as harness:
            harness.settle(after=timedelta(hours=7))
            assert harness.sent(mail_report) == [{"count": 0}]
"""
REPORT_TEST = """
def test_the_report_is_mailed_every_morning(harness):
    harness.settle(after=timedelta(hours=25))
    assert harness.sent(mail_report)[0] == {"count": 0}
"""
FLASK_USER = """
from flask_login import UserMixin
from shop.extensions import login_manager

class User(UserMixin, db.Model):
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]

login_manager.user_loader(lambda id: db.session.get(User, int(id)))
"""
FASTAPI_TESTS = """
from store.database import Base
from store.tasks import mail_report

Base.metadata.create_all(engine)

def test_the_dashboard_asks_for_a_password(client):
    assert client.get("/landed/", auth=("ann", "wrong")).headers["WWW-Authenticate"] == "Basic"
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
    append(tmp_path / "shop/__init__.py", "")
    add_blocks(
        tmp_path,
        page.source("class Order("),
        page.source("INSTALLED_APPS +="),
        page.source("landed = Landed"),
        page.source("def place_order(request)"),
        page.source("views.place_order"),
        page.source("def paid"),
        page.source("landed.django.urls"),
        page.source("def refunded"),
        page.source("def start_refund"),
        page.source("views.refund_order"),
        page.source("def expire"),
        page.source("expire.options"),
        page.source("def report"),
        page.source("class OrderTests"),
    )
    append(tmp_path / "shop/tests.py", DJANGO_TESTS)
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "settings")
    monkeypatch.setenv("STRIPE_WEBHOOK_SECRET", "whsec_" + "0" * 32)
    run_python(tmp_path, "-m", "django", "makemigrations", "shop")
    assert "Ran 5 tests" in run_python(tmp_path, "-m", "django", "test", "shop")

    add_blocks(tmp_path, page.source("wait_sync"))
    tests = tmp_path / "shop/tests.py"
    tests.write_text(expect_the_result(tests.read_text(), "json()"))
    assert "Ran 5 tests" in run_python(tmp_path, "-m", "django", "test", "shop")


def expect_the_result(tests: str, body: str) -> str:
    """Make the page's test of a refund check the response of the view that waits."""
    request = '"refund-1"})'
    assert request in tests
    tests = tests.replace(request, f'{request}.{body} == {{"refunded": True}}')
    return re.sub(r'(\S*client\.post\(f")', r"assert \1", tests)


def test_the_flask_page_builds_a_service(tmp_path):
    page = Page("docs/frameworks/flask.md")
    add_blocks(
        tmp_path,
        page.source("class Order("),
        page.source("landed = Landed"),
        page.source("def create_app"),
        page.source("def place_order()"),
        page.source("def paid"),
        page.source("def refunded"),
        page.source("def start_refund"),
        page.source("def expire"),
        page.source("expire.options"),
        page.source("def report"),
        page.source("def harness"),
    )
    append(tmp_path / "shop/models.py", FLASK_USER)
    tests = tmp_path / "test_orders.py"
    append(tests, "from shop.tasks import mail_report" + REPORT_TEST)
    assert "4 passed" in run_python(tmp_path, "-m", "pytest")

    views = tmp_path / "shop/views.py"
    views.write_text(views.read_text().replace('@orders.post("/orders/<int:order_id>/refund")', ""))
    add_blocks(tmp_path, page.source("wait_sync"))
    tests.write_text(expect_the_result(tests.read_text(), "json"))
    assert "4 passed" in run_python(tmp_path, "-m", "pytest")


def test_the_fastapi_page_builds_a_service(tmp_path):
    page = Page("docs/frameworks/fastapi.md")
    append(tmp_path / "store/__init__.py", "")
    shutil.copy(EXAMPLES / "fastapi_shop/store/auth.py", tmp_path / "store")
    models = (EXAMPLES / "fastapi_shop/store/database.py").read_text()
    item = "    item: Mapped[str]\n"
    models = models.replace(item, f"{item}    payment_intent: Mapped[str | None]\n")
    append(tmp_path / "store/database.py", models)
    add_blocks(
        tmp_path,
        page.source("landed = Landed"),
        page.source("install(landed, app)"),
        page.source("class NewOrder"),
        page.source("def paid"),
        page.source("def refunded"),
        page.source("def start_refund"),
        page.source("def expire"),
        page.source("expire.options"),
        page.source("def report"),
        page.source("def harness"),
        page.source("def staff"),
    )
    append(tmp_path / "test_orders.py", FASTAPI_TESTS + REPORT_TEST)
    assert "5 passed" in run_python(tmp_path, "-m", "pytest")
