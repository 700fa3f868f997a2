"""Settings of ``Landed`` that guard data: the dashboard's login, development mode, and retention."""

from __future__ import annotations

from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import create_engine

from landed import ConfigurationError, Landed
from landed.providers import Stripe


@pytest.fixture
def landed(tmp_path: Path) -> Landed:
    return Landed("shop", create_engine(f"sqlite:///{tmp_path}/shop.db"))


@pytest.mark.parametrize(
    ("value", "error"),
    [
        *((value, "STRIPE_WEBHOOK_SECRET") for value in ("false", "0", "No", "OFF", "")),
        *((value, None) for value in ("1", "True")),
        ("production", "LANDED_DEV must be true or false"),
    ],
)
async def test_development_mode_is_on_only_if_landed_dev_has_a_true_value(
    landed: Landed, monkeypatch: pytest.MonkeyPatch, value: str, error: str | None
) -> None:
    """Only development mode starts without a provider's secret."""
    monkeypatch.setenv("LANDED_DEV", value)
    monkeypatch.delenv("STRIPE_WEBHOOK_SECRET", raising=False)

    async def start() -> None:
        landed.webhooks(Stripe())
        await landed.start()
        await landed.close()

    if error is None:
        await start()
    else:
        with pytest.raises(ConfigurationError, match=error):
            await start()


@pytest.mark.parametrize("retention", [30, timedelta(hours=23)])
def test_an_invalid_retention_period_raises_a_configuration_error(retention: Any) -> None:
    with pytest.raises(ConfigurationError, match="retention"):
        Landed("shop", create_engine("sqlite://"), retention=retention)
