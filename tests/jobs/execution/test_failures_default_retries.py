"""How long a failing task is retried by default."""

from __future__ import annotations

from contextlib import suppress
from datetime import timedelta
from typing import Any

import pytest
from sqlalchemy.orm import Session

from landed.ops.triage.listing import IncidentList
from landed.testing import harness
from tests.support.databases import AppDb, on_sqlite
from tests.support.sample_app import SampleApp

HOUR, DAY = timedelta(hours=1), timedelta(days=1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "options", "outage", "has_run"),
    [
        ("done", {}, 4 * DAY, True),
        ("handler", {}, 7 * DAY, False),
        ("job", {"retries": 9}, 4 * DAY, False),
    ],
)
@on_sqlite
async def test_by_default_a_failing_task_is_retried_for_three_more_days_after_its_incident_opens(
    app_db: AppDb, kind: str, options: dict[str, Any], outage: timedelta, has_run: bool
):
    """With a backoff of 6 hours, the tenth failure comes after 54 to 68 hours."""
    app, is_down, runs = SampleApp(app_db), True, []

    def function(argument: Any, db: Session) -> None:
        if is_down:
            raise ConnectionError("the search index is down")
        runs.append(argument)

    task = app.landed.effect(name="notify", key="{order}", on_unknown="incident")(
        lambda api, order: None
    )
    register = {"job": app.landed.job, "done": task.done}.get(kind)
    limits = {"backoff": 6 * HOUR, **options}
    registered = (register(**limits) if register else app.stripe.on("x", **limits))(function)

    async def wait(duration: timedelta) -> list[str]:
        end = h.now + duration
        while h.now < end:
            with suppress(ConnectionError):
                await h.settle(after=end - h.now)
        listed, _ = await app.landed.runtime.database.read(lambda db: IncidentList(db).page())
        return [incident["description"] for incident in listed]

    with app_db.engine.connect() as conn, conn.begin():
        async with harness(app.landed, conn) as h:
            if kind == "handler":
                await h.receive(app.stripe, "x", {})
            else:
                with app.sessions.begin() as db:
                    (registered if kind == "job" else task).later(db, 7)
            assert await wait(2 * DAY) == []
            (text,) = await wait(outage - 2 * DAY)
            assert ("keeps retrying" in text, "have stopped" in text) == (has_run, not has_run)
            is_down = False
            assert await wait(DAY) == ([] if has_run else [text])
            assert len(runs) == has_run
