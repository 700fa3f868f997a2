"""Settings of ``Landed`` that guard data: the dashboard's login, development mode, and retention."""

from __future__ import annotations

from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import create_engine, select, update
from sqlalchemy.orm import Session

from landed import ConfigurationError, Landed
from landed._internal.task_errors import PayloadMismatchError
from landed.db.tables import effects, finished_tasks
from landed.providers.services import Stripe
from landed.worker.tasks import all_tasks
from tests.both_databases.conftest import DIGEST_KEY, AppDb

DAY_US = 86_400_000_000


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


@pytest.mark.parametrize(("retention", "days"), [(None, 14), (timedelta(days=3), 3)])
async def test_retention_erases_finished_job_and_effect_arguments_in_an_app_without_webhooks(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch, retention: timedelta | None, days: int
) -> None:
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    landed, runs = Landed("tests", app_db.engine, retention=retention), []

    @landed.job(key="{id}")
    def export(db: Session, id: str, address: str) -> None:
        runs.append(id)

    @landed.effect(key="{id}", on_unknown="incident")
    def mail(api: Any, id: str, address: str) -> None:
        runs.append(id)

    async def stored_after(days: float) -> set[str]:
        """Let the time pass and a new worker run, and return the keys whose arguments are stored."""
        with app_db.engine.begin() as conn:
            for column in (finished_tasks.c.finished_at, effects.c.finished_at):
                conn.execute(update(column.table).values({column: column - int(days * DAY_US)}))
        for _ in range(2):
            await landed.worker().run_until_idle()
        with app_db.engine.connect() as conn:
            jobs = select(all_tasks.c.key).where(all_tasks.c.body.is_not(None))
            mails = select(effects.c.effect_key).where(effects.c.payload.is_not(None))
            return {*conn.scalars(jobs), *conn.scalars(mails)}

    await landed.start()
    try:
        with Session(app_db.engine) as db, db.begin():
            export.later(db, "done", "ann@example.com")
            mail.later(db, "sent", "ann@example.com")
            for id in ("pending", "cancelled"):
                export.options(after=timedelta(days=100)).later(db, id, "ann@example.com")
            assert export.cancel(db, "cancelled")
        await stored_after(0)
        assert await stored_after(days - 0.1) == {"done", "sent", "pending", "cancelled"}
        assert await stored_after(0.2) == {"pending"}

        with Session(app_db.engine) as db, db.begin():
            assert not export.later(db, "done", "ann@example.com").created
            assert not mail.later(db, "sent", "ann@example.com").created
            with pytest.raises(PayloadMismatchError):
                export.later(db, "done", "ben@example.com")
        await stored_after(0)
        assert sorted(runs) == ["done", "sent"]
    finally:
        await landed.close()


@pytest.mark.parametrize("retention", [30, timedelta(hours=23)])
def test_an_invalid_retention_period_raises_a_configuration_error(retention: Any) -> None:
    with pytest.raises(ConfigurationError, match="retention"):
        Landed("shop", create_engine("sqlite://"), retention=retention)
