"""Every state that needs manual review is listed with actions and a command that resolve it."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from dataclasses import replace
from types import ModuleType
from typing import Any, Final

import pytest
from sqlalchemy import Connection, func, select, update
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.cli import app as cli_app
from landed.effects.rules.states import (
    HALTING,
    TERMINAL,
    Accepted,
    Ambiguous,
    EffectReason,
    NotSent,
    RejectedByApi,
    Success,
)
from landed.effects.store import contracts as effect_contracts
from landed.effects.store import records as effects
from landed.effects.store import state_changes
from landed.inbox import receipts
from landed.inbox.classification import QuarantinedEvent, QuarantineReason
from landed.incidents import store as incident_store
from landed.ops.triage import effect_actions
from landed.ops.triage.cards import KIND_OF
from landed.ops.triage.resolution import ResolutionRequest, decide
from landed.ops.triage.wording import KINDS, RESOLUTIONS
from landed.providers import StandardWebhooks
from landed.queue.store import completion, pauses
from landed.queue.store import tasks as task_store
from tests.support import work_records
from tests.support.databases import AppDb
from tests.support.incident_records import create_app, parked_task
from tests.support.internals import all_tasks, finished_tasks, incidents
from tests.support.internals import effects as effect_rows
from tests.support.internals import quarantine as quarantined
from tests.support.internals import tasks as task_rows

DATABASES = ["sqlite"]
NOTHING = work_records.NO_GUARANTEES
Setup = Callable[[Connection, AppDb], object]


# --- Setups for each stuck state


def effect_after(*responses: Any, contract: Any = NOTHING, **delays: Any) -> Setup:
    """Return a setup for an effect whose attempts had these outcomes. By default, its API has no guarantees."""

    def set_up(conn: Connection, db: AppDb) -> Any:
        context = db.app_context
        effect_contracts.register(context.on(conn), work_records.API, contract)
        id = effects.request(
            context.on(conn), work_records.effect_request("k", contract=contract)
        ).effect_id
        for response in responses:
            reported = state_changes.Delays(**delays)
            work_records.run_attempt(context.on(conn), id, response, contract, reported)
        return effect_actions.EffectToChange(id, contract, work_records.DELAYS)

    return set_up


def mismatched(conn: Connection, db: AppDb) -> None:
    id = effect_after()(conn, db).effect_id  # type: ignore[attr-defined]
    subject = {
        "subject_kind": "effect",
        "subject_id": str(id),
        "severity": "warning",
        "description": "x",
    }
    incident_store.open_incident(
        db.on(conn), incident_store.NewIncident(kind="arguments_mismatch", **subject)
    )


def contradicted(set_up: Setup) -> Setup:
    def contradict(conn: Connection, db: AppDb) -> None:
        effect = work_records.read_effect(conn, set_up(conn, db).effect_id)  # type: ignore[attr-defined]
        state_changes.report_contradiction(
            db.on(conn), effect, "their event reports that it was executed"
        )

    return contradict


def duplicated(conn: Connection, db: AppDb) -> None:
    id = effect_after(Success(b""))(conn, db).effect_id  # type: ignore[attr-defined]
    effect = work_records.read_effect(conn, id)
    state_changes.open_incident(db.on(conn), effect, "duplicate", "two attempts reported success")


def failed_task(kind: str, of: str, state: str) -> Setup:
    """Return a setup for a failed task of the kind ``of``, with an incident of ``kind``."""

    def set_up(conn: Connection, db: AppDb) -> None:
        context = db.app_context
        if of == "done":
            effect_after(Success(b"", "200"), done_functions=("collect.done",))(conn, db)
        elif of == "handler":
            receipts.store_receipts(context.on(conn), [work_records.new_receipt("evt_1")])
        else:
            message = task_store.NewTask(kind=of, function="bus", key="m", type="paid", body=b"{}")
            task_store.add(context.on(conn), [message])
        is_it = all_tasks.c.kind == of
        (id,) = conn.execute(select(all_tasks.c.task_id).where(is_it)).scalars()
        if state == "queued":
            task_store.record_failure(conn, id, "no function for it")
        else:
            is_skipping = state == "cancelled"
            completion.park(context.on(conn), id, error="KeyError", is_skipping=is_skipping)
        reported = {
            "subject_kind": "task",
            "subject_id": str(id),
            "severity": "warning",
            "description": "",
        }
        incident_store.open_incident(
            context.on(conn), incident_store.NewIncident(kind=kind, **reported)
        )

    return set_up


def quarantined_event(conn: Connection, db: AppDb) -> None:
    disposition = QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, "new")
    receipts.store_receipts(db.on(conn), [work_records.new_receipt("e", disposition=disposition)])


def conflicting_payloads(conn: Connection, db: AppDb) -> None:
    for data in (b'{"cents": 1}', b'{"cents": 2}'):
        receipts.store_receipts(db.on(conn), [work_records.new_receipt("e", data)])


def stopped(conn: Connection, db: AppDb) -> None:
    pauses.pause(db.on(conn), "publish:bus", by="publish", why="410")


def no_worker(conn: Connection, db: AppDb) -> None:
    receipts.store_receipts(db.on(conn), [work_records.new_receipt("e1")])
    conn.execute(update(task_rows).values(ready_at=1))


ONE_ATTEMPT = replace(NOTHING, max_attempts=1)
STUCK_STATES: Final[dict[str, tuple[str, Setup]]] = {
    "effect unknown": ("unknown_outcome", effect_after(Ambiguous("reset"))),
    **{
        f"effect unknown, {halt}": (halt.value, effect_after(Ambiguous("bug", halt=halt)))
        for halt in HALTING - {EffectReason.NEEDS_ACTION}
    },
    "effect accepted, without a lookup": ("accepted", effect_after(Accepted("202"))),
    "effect parked": (
        "not_executed",
        effect_after(NotSent("refused"), contract=ONE_ATTEMPT),
    ),
    "effect rejected": ("rejected", effect_after(RejectedByApi(b"", "402"))),
    "effect rejected, with proof": (
        "contradiction",
        contradicted(effect_after(RejectedByApi(b"", "402"), done_functions=("collect.done",))),
    ),
    "effect confirmed, twice": ("duplicate", duplicated),
    "effect pending, with other parameters": ("arguments_mismatch", mismatched),
    "outbox parked": ("failing", parked_task),
    "outbox parked, of an effect": ("unsettled", failed_task("handler_poison", "done", "parked")),
    "outbox parked, of a bus": (
        "undelivered",
        failed_task("publisher_parked", "message", "parked"),
    ),
    "outbox queued, of a bus": (
        "redelivering",
        failed_task("publisher_failing", "message", "queued"),
    ),
    "outbox cancelled, of a bus": (
        "skipped",
        failed_task("publisher_skipped", "message", "cancelled"),
    ),
    "outbox queued, without a function": (
        "unregistered",
        failed_task("unregistered", "handler", "queued"),
    ),
    "outbox queued, with another payload": (
        "unreadable",
        failed_task("unreadable", "handler", "queued"),
    ),
    "outbox queued, without a key": ("no_key", failed_task("no_key", "handler", "queued")),
    "quarantine open": ("quarantined", quarantined_event),
    "review open": ("conflict", conflicting_payloads),
    "queue stopped": ("stopped", stopped),
    "schedule due": ("no_worker", no_worker),
}
"""For each state that needs an operator, the kind of its incident and its setup."""
ENDS_BY_ITSELF: Final = {
    *("effect pending", "effect sending", "effect retry", "effect accepted"),
    *("outbox queued", "review retrying"),
}
"""The states that a worker or an awaited response ends."""
FINAL_STATES: Final = {
    *("outbox done", "outbox cancelled", "quarantine released", "quarantine rejected"),
    "review closed",
}


def states_of(table: Any, column: str) -> set[str]:
    """Return the states that a table's check constraint allows."""
    (check,) = (
        str(c.sqltext)
        for c in table.constraints
        if f"{column} IN" in str(getattr(c, "sqltext", ""))
    )
    return set(re.findall(r"'(\w+)'", check))


def test_every_incident_kind_and_stuck_work_state_has_a_resolution_test_case() -> None:
    tables = {
        "outbox": states_of(task_rows, "state") | states_of(finished_tasks, "state"),
        "quarantine": states_of(quarantined, "decision"),
        "review": states_of(incidents, "state"),
        "effect": states_of(effect_rows, "state") - set(TERMINAL),
    }
    states = {f"{table} {state}" for table, found in tables.items() for state in found}
    assert states == {
        name for name in {*STUCK_STATES, *ENDS_BY_ITSELF, *FINAL_STATES} if name in states
    }
    assert {*ENDS_BY_ITSELF, *FINAL_STATES} <= states
    assert not (ENDS_BY_ITSELF | FINAL_STATES) & set(STUCK_STATES)
    # inbox/test_broker.py covers broker outages.
    elsewhere = {"broker_unavailable", "database_restored", "lost_events"}
    elsewhere |= {"projection_stopped", "projection_stalled"}  # in test_projections.py
    elsewhere |= {"erased_conflict"}  # in test_backfill.py
    elsewhere |= {"lost_retry", "unknown_after_restore"}  # in restores/test_detection.py
    # These close by themselves. See tests/jobs/.
    elsewhere |= {"task_overdue", "task_held_back", "task_never_finishes", "worker_lost"}
    elsewhere |= {"unserved"}
    elsewhere |= {"outage"}  # in test_outages.py
    elsewhere |= {"unrecognized"}  # only a newer release resolves it
    elsewhere |= {"needs_action"}  # in test_stripe_statuses.py
    elsewhere |= {"uncommitted_call"}  # in test_uncommitted_calls.py
    elsewhere |= {"stalled_flow", "unread_signal"}  # in test_flow_actions.py
    elsewhere |= {"catch_up_failed"}  # in test_catch_up.py
    elsewhere |= {"unknown_request"}  # in test_unknown_requests.py
    assert {kind for kind, _ in STUCK_STATES.values()} == set(KINDS) - elsewhere
    for kind in KINDS.values():
        assert len({RESOLUTIONS[option.action] for option in kind.actions}) == len(kind.actions)
    assert {reason.value for reason in QuarantineReason} <= set(KIND_OF)


@pytest.fixture
def app(app_db: AppDb, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Return an application that commands can load as ``resolved_app:landed``."""
    module = ModuleType("resolved_app")
    landed = module.landed = create_app(app_db)  # type: ignore[attr-defined]

    @landed.webhooks(StandardWebhooks(name="shop")).on("invoice.finalized")
    def bill(event: ReceivedEvent, db: Session) -> None:
        raise AssertionError("no worker runs here")

    monkeypatch.setitem(__import__("sys").modules, "resolved_app", module)
    return landed


@pytest.mark.slow
@pytest.mark.parametrize("state", sorted(STUCK_STATES))
def test_work_in_any_stuck_state_is_listed_as_an_incident_with_actions_that_resolve_it(
    app_db: AppDb, state: str, app: Any
) -> None:
    kind, set_up = STUCK_STATES[state]
    app_db.transact(lambda conn: set_up(conn, app_db))
    (entry,) = app_db.incidents()
    assert entry["kind"] == kind
    command = shlex.split(entry["command"].replace("…", "in their list"))
    assert command[0] == "landed"
    if kind == "no_worker":  # a worker ends it
        assert (entry["actions"], command[1]) == ([], "worker")
        return
    assert entry["actions"]
    for option in entry["actions"]:
        with pytest.raises(RollbackError):
            app_db.transact(
                lambda conn, action=option["action"]: try_action(conn, app_db, app, entry, action)
            )
    if command[1] != "incidents":
        assert cli_app.run([*command[1:3], "--help"]) == 0
        command = ["landed", "incidents", "resolve", entry["id"], "discard", "--reason", "why not"]
    assert cli_app.run([*command[1:], "--app", "resolved_app:landed"]) == 0
    assert all(one.get("progress") for one in app_db.incidents())


@pytest.mark.slow_after_first
@pytest.mark.parametrize("state", ["effect rejected", "outbox parked"])
@pytest.mark.parametrize("change", [{}, {"subject_kind": "added_later"}])
def test_an_incident_of_a_newer_kind_is_listed_without_actions(
    app_db: AppDb, state, change, capsys
):
    app_db.transact(lambda conn: STUCK_STATES[state][1](conn, app_db))
    app_db.transact(lambda conn: conn.execute(incidents.update().values(kind="novel", **change)))
    (entry,) = app_db.incidents()
    assert (entry["kind"], entry["actions"]) == ("unrecognized", [])
    for command in (["list"], ["show", entry["id"]]):
        cli_app.run(["incidents", *command, "--database", app_db.url])
        assert "does not know the kind novel" in capsys.readouterr().out


class RollbackError(Exception):
    """Rolls an action back, so that the next one can be tried on the same incident."""


def try_action(conn: Connection, db: AppDb, app: Any, entry: dict[str, Any], action: str) -> None:
    """Apply an action, check that it ends the incident or makes work due, and roll it back."""
    option = next(option for option in entry["actions"] if option["action"] == action)
    approver = "bob" if option.get("needs_approver") else None
    resolution = ResolutionRequest(
        approver=approver,
        action=action,
        reason="in their list",
        actor="ann",
        key=action,
        seen_us=entry["version"],
    )
    now = decide(db.on(conn), app.runtime.registry, entry["id"], resolution)
    if not now.get("ended"):
        assert now["progress"] == {"done": 0, "of": 1, "failed": 0}
        soon_us = db.on(conn).now_us() + 60_000_000  # before an unknown outcome's periodic check
        due = select(func.count()).select_from(task_rows).where(task_rows.c.ready_at < soon_us)
        assert conn.execute(due).scalar_one() > 0
    raise RollbackError
