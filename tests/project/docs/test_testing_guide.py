"""The tests that the guides to testing show."""

import sys
from contextlib import contextmanager
from importlib.util import module_from_spec, spec_from_file_location
from types import SimpleNamespace

import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from landed import Landed
from landed.providers import Stripe
from tests.support.pages import ROOT, Page

pytestmark = pytest.mark.real_loop


class Base(DeclarativeBase):
    pass


class Payment(Base):
    __tablename__ = "payments"
    id: Mapped[int] = mapped_column(primary_key=True)


@pytest.mark.slow
def test_the_harness_examples_pass_one_after_another_on_one_database(monkeypatch):
    spec = spec_from_file_location("shop", ROOT / "examples/tutorial/shop.py")
    monkeypatch.setitem(sys.modules, "shop", shop := module_from_spec(spec))
    spec.loader.exec_module(shop)
    page = Page("docs/guides/testing.md", contextmanager=contextmanager)
    page.placeholders["@pytest.fixture"] = "@contextmanager"
    page.run_sync("def pay_for_tea")
    page.run_sync("def test_a_rejected_shipment")
    page.run_sync("def test_a_retried_order")
    tests = [value for name, value in page.names.items() if name.startswith("test_")]
    assert len(tests) == 4
    for test in tests:
        with page["harness"]() as harness:
            test(harness)
    shop.engine.dispose()


def test_the_example_of_a_faulty_api_passes(tmp_path):
    page = Page("docs/guides/crash-tests.md")
    page.run_sync("with FaultyApi()")
    page["test_a_lost_response_charges_once"](tmp_path)


@pytest.mark.slow
def test_the_crash_test_example_passes(crash_test, tmp_path):
    engines = []

    def create_shop(url):
        engines.append(engine := create_engine(url))
        Base.metadata.create_all(engine)
        landed = Landed("shop", sessions := sessionmaker(engine))

        @landed.webhooks(Stripe()).on("invoice.paid")
        def paid(event, db: Session) -> None:
            db.add(Payment())

        return SimpleNamespace(landed=landed, sessions=sessions)

    page = Page("docs/guides/crash-tests.md", create_shop=create_shop, Payment=Payment)
    page.run_sync("def make_app")
    page["test_an_invoice_is_recorded_once"](crash_test, tmp_path)
    assert len(engines) > 2, "the application was restarted after each crash"
    for engine in engines:
        engine.dispose()
