"""The incident list, and resolutions that are applied exactly once."""

from __future__ import annotations

import json
import re
from typing import Any

import httpx
import pytest
from sqlalchemy import Connection

from landed.cli import app as cli_app
from landed.incidents import store as incident_store
from landed.ops.triage.resolution import InvalidFieldError, ResolutionRequest, decide
from landed.queue.store import completion
from tests.ops.operator_tools import cli
from tests.support import work_records
from tests.support.databases import AppDb, on_sqlite
from tests.support.incident_records import create_app, create_unknown_outcome, parked_task
from tests.support.internals import ActionRejectedError, all_tasks
from tests.support.sample_app import SampleApp

__all__ = ["cli"]  # a fixture
DATABASES = ["postgres"]


def pressed(db: AppDb, entry: dict[str, Any], do: str, **more: Any) -> dict[str, Any]:
    given = {"reason": "it is in their list", "actor": "ann", "key": f"{entry['id']} {do}"} | more
    given["no_approver"] = any(way.get("needs_approver") for way in entry["actions"])
    press = ResolutionRequest(action=do, seen_us=entry["version"], **given)
    registry = create_app(db).runtime.registry
    return db.transact(lambda conn: decide(db.on(conn), registry, entry["id"], press))


def test_only_the_first_of_two_concurrent_resolutions_of_an_incident_is_applied(
    app_db: AppDb,
) -> None:
    app_db.transact(lambda conn: create_unknown_outcome(conn, app_db))
    (entry,) = app_db.incidents()
    with pytest.raises(InvalidFieldError):
        pressed(app_db, entry, "mark-succeeded", reason="")
    reported = work_records.run_concurrently(
        lambda: pressed(app_db, entry, "mark-succeeded", actor="ann"),
        lambda: pressed(app_db, entry, "mark-failed", actor="bob"),
    )
    (rejected,) = [str(one) for one in reported if isinstance(one, ActionRejectedError)]
    (done,) = [one for one in reported if isinstance(one, dict)]
    first, do = (("ann", "mark-succeeded"), ("bob", "mark-failed"))[
        isinstance(reported[0], Exception)
    ]
    assert (
        rejected == f"{first} already applied a different resolution. Your action was not applied."
    )
    again = pressed(app_db, entry, do, actor=first)
    assert again == done, "a repeated action gets the first response"
    with pytest.raises(ActionRejectedError, match="Use a new id"):
        pressed(app_db, entry, "discard", actor=first, key=f"{entry['id']} {do}")


def test_a_retried_incident_stays_listed_as_in_progress_and_reopens_if_the_task_fails_again(
    app_db: AppDb,
) -> None:
    app_db.transact(lambda conn: parked_task(conn, app_db))
    (entry,) = app_db.incidents()
    assert entry["error"] == {"text": "KeyError: 'x'", "where": "paid, in shop.py line 3"}
    assert pressed(app_db, entry, "retry")["progress"] == {"done": 0, "of": 1, "failed": 0}
    (going,) = app_db.incidents()
    assert going["progress"] == {"done": 0, "of": 1, "failed": 0}
    with pytest.raises(ActionRejectedError, match="You already applied this resolution"):
        pressed(app_db, entry, "retry", key="another press")
    app_db.transact(lambda conn: parked_again(conn, app_db))
    (back,) = app_db.incidents()
    assert (back["note"]["text"], back.get("progress")) == ("It failed again.", None)
    assert pressed(app_db, back, "retry", key="third")["progress"]


def parked_again(conn: Connection, db: AppDb) -> None:
    (id,) = conn.execute(all_tasks.select().where(all_tasks.c.kind == "handler")).scalars()
    completion.park(db.on(conn), id, error="KeyError: 'x'")
    (review,) = work_records.open_incidents(conn)
    fields = ("kind", "subject_kind", "subject_id", "severity", "owner", "description")
    incident_store.open_incident(
        db.on(conn), incident_store.NewIncident(**{n: review[n] for n in fields})
    )


@pytest.mark.slow
@on_sqlite
async def test_cli_commands_escape_control_characters_when_printing_stored_data(
    app_db, capsys
) -> None:
    reference = "77\x1b]52;c;aWQK\x07\x9b2J\u202e\r\nFORGED"
    async with SampleApp(app_db) as app:
        assert await app.deliver("paid", {"client_reference_id": reference}) == 200
    for command in ("incidents list", "incidents show evt_1", "explain evt_1"):
        for options in ([], ["--json"]):
            cli_app.run([*command.split(), "--database", app_db.url, *options])
            lines = capsys.readouterr().out.split("\n")
            assert any("FORGED" in line for line in lines)
            assert all(line.isprintable() and not line.startswith("FORGED") for line in lines)
            assert not options or json.loads(lines[0])


async def test_a_printed_command_names_the_application_if_it_needs_it(app_db, cli):
    app = SampleApp(app_db)
    app.responses = lambda _: httpx.Response(400)

    @app.landed.effect(app.api, key="{order}")
    def charge(api, order: int):
        api.post("/charges")

    @app.landed.job(key="{order}", retries=0, atomic=False)
    def pack(order: int):
        raise LookupError

    async with app:
        with app.sessions.begin() as db:
            charge.later(db, 1)
            pack.later(db, 2)
        await app.work()
        listing = await cli("incidents list")
        targets = dict(re.findall(r"resolve (\w+) retry .*?(--app MODULE:APP|--database)", listing))
        ids = {incident["function"]: incident["id"] for incident in await app.incidents()}
        assert targets == {ids["charge"]: "--app MODULE:APP", ids["pack"]: "--database"}
        assert "recorded" in await cli(f"incidents resolve {ids['pack']} retry")
