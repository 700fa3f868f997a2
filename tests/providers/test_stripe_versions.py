"""An application that pins an old Stripe SDK learns of it before its first refund."""

import sys
from types import SimpleNamespace

import pytest

from landed.cli.app import run
from landed.providers import Stripe
from tests.support.sample_app import SampleApp

DATABASES = ["sqlite"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("version", "advice"),
    [("7.14.0", "Write api.post"), ("9.8.0", "Omit `.v1`"), ("12.5.0", None)],
)
async def test_an_old_stripe_sdk_is_reported_once_at_startup_and_by_doctor(
    app_db, tmp_path, monkeypatch, caplog, capsys, version, advice
):
    metadata = tmp_path / f"packages/stripe-{version}.dist-info/METADATA"
    metadata.parent.mkdir(parents=True)
    metadata.write_text(f"Name: stripe\nVersion: {version}\n")
    monkeypatch.syspath_prepend(tmp_path / "packages")
    app = SampleApp(app_db)
    stripe = Stripe.api("sk_test_1")
    monkeypatch.setitem(sys.modules, "old_shop", SimpleNamespace(landed=app.landed))

    @app.landed.effect(stripe, key="{payment}")
    def refund(api, payment: str):
        return api.stripe.refunds.create({"payment_intent": payment})

    @app.landed.effect(stripe, key="{payment}")
    def capture(api, payment: str):
        return api.stripe.payment_intents.capture(payment)

    async with app:
        logged = list(caplog.messages)
        assert run(["doctor", "--app", "old_shop:landed"]) == 0
    for lines in logged, capsys.readouterr().out.splitlines():
        warnings = [line for line in lines if "stripe>=12.5" in line]
        assert [advice in line for line in warnings] == ([True] if advice else [])
