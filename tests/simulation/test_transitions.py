"""The model takes each row of the table of transitions. Its invariants reject any other change, in every run."""

import pytest

from tests.simulation.shop import transitions
from tests.simulation.shop.databases import open_database
from tests.simulation.shop.run import run
from tests.simulation.shop.scenario import (
    App,
    BackUp,
    Cancel,
    Enqueue,
    Fail,
    Function,
    Operate,
    Pause,
    Restore,
    Resume,
    Scenario,
    Wait,
)

SLOW = {"backoff": 60}
ORDERED = {"order_by": "{profile}", "version": "{revision}"}
LATEST = {"order_by": "{account}", "latest_wins": True}
ACCEPTING = {"contract": "accepts"}
ENQUEUE = Enqueue("e1")
UNKNOWN = Fail("post", "drop"), ENQUEUE
ACCEPTED = Fail("post", "accept"), ENQUEUE, Wait(3 * 86_400, hops=3)
UNSENT = Fail("post", "refuse"), ENQUEUE
STALLED = Fail("post", "stall"), ENQUEUE, Wait(12)
RESTORE = BackUp(), Wait(700), Restore()


def click(action: str) -> Operate:
    return Operate(action=action, is_careless=True)


def case(rows: str, *steps, options=None, api=None, **function):
    """Return a scenario with one effect, and the rows that it is there to take."""
    effect = Function("e1", options or {}, api="post", **function)
    scenario = Scenario(App((effect,), {"post": api or {}}), steps)
    return pytest.param(scenario, set(rows.split(", ")), id=rows)


CASES = [
    case("BEGIN pending sending, NOT_EXECUTED sending retry, BEGIN retry sending", *UNSENT),
    case("BEGIN unknown sending, SUCCESS sending confirmed", *UNKNOWN, options={"on_unknown": "retry"}),
    case("REJECTED sending rejected", Fail("post", "reject"), ENQUEUE),
    case("INCONCLUSIVE sending unknown, ABSENT_FINAL unknown retry", *UNKNOWN, lookup="final"),
    case("FOUND unknown confirmed", Fail("post", "lose"), ENQUEUE, lookup="plain"),
    case("ACCEPTED sending accepted, FOUND accepted confirmed", *ACCEPTED, api=ACCEPTING, lookup="plain"),
    case("FOUND_FAILED accepted rejected", Fail("post", "fail_accepted"), ENQUEUE, api=ACCEPTING, lookup="plain"),
    case("FOUND_FAILED unknown rejected", Fail("post", "fail_unseen"), ENQUEUE, lookup="plain"),
    case("RETRIES_EXHAUSTED retry parked, REQUEUE parked retry", *UNSENT, options={"retries": 0}),
    # Cancellations
    case("CANCEL pending cancelled", Enqueue("e1", after=60), Cancel("e1")),
    case("CANCEL retry cancelled", *UNSENT, Cancel("e1"), options=SLOW),
    case("CANCEL parked cancelled", *UNSENT, Cancel("e1"), options={"retries": 0}),
    case("TOMBSTONED_TO_CANCEL unknown cancelled", *UNKNOWN, Cancel("e1"), has_tombstone=True),
    # An operator's decisions
    case("DECIDED_SUCCEEDED unknown confirmed", Fail("post", "lose"), ENQUEUE),
    case("DECIDED_SUCCEEDED accepted confirmed", *ACCEPTED, api=ACCEPTING),
    case("DECIDED_ABSENT unknown retry", *UNKNOWN),
    case("DECIDED_ABSENT accepted retry", *ACCEPTED, click("mark-failed"), api=ACCEPTING),
    case("GIVEN_UP unknown cancelled", *UNKNOWN, click("discard")),
    case("GIVEN_UP accepted cancelled", *ACCEPTED, click("discard"), api=ACCEPTING),
    # A success that arrives after its attempt has ended
    case("FOUND retry confirmed", *STALLED, Pause("post"), click("mark-failed"), Wait(60), options={"timeout": 4}, is_sync=True),
    case("FOUND parked confirmed", *STALLED, Fail("post", "refuse"), click("mark-failed"), Wait(60), options={"timeout": 4, "retries": 0}, is_sync=True),
    case("FOUND pending confirmed", Pause("post"), Wait(3), ENQUEUE, BackUp(), Fail("post", "stall"), Resume(), Wait(3), Pause("post"), Wait(3), Restore(keeps_workers=True), Wait(60), options={"timeout": 4}, is_sync=True),
    # Newer effects with the same order key
    case("TOMBSTONED unknown fenced", *UNKNOWN, Enqueue("e1", item=3), options=ORDERED, has_tombstone=True),
    case("TOMBSTONED pending fenced", Enqueue("e1", item=8), Enqueue("e1", item=2), options=ORDERED, has_tombstone=True),
    case("TOMBSTONED retry fenced", Fail("post", "refuse", 99), Enqueue("e1", item=2), Enqueue("e1", item=8), BackUp(), Wait(700), Fail("lookups", "drop", 99), Restore(), Wait(700), click("mark-failed"), options=ORDERED | SLOW, has_tombstone=True),
    case("FENCED sending fenced", Enqueue("e1", item=8), Enqueue("e1", item=2), options=ORDERED, api={"contract": "fence"}),
    case("ABSENT_FENCED unknown fenced", *UNKNOWN, Enqueue("e1", item=3), options=LATEST, api={"contract": "fence"}, lookup="final"),
    # Restores
    case("RESTORED pending unknown", Enqueue("e1", after=60), *RESTORE),
    case("RESTORED retry unknown", *UNSENT, *RESTORE, options=SLOW),
    case("RESTORED parked unknown", *UNSENT, *RESTORE, Cancel("e1"), options={"retries": 0}),
    case("RESTORED sending unknown", Fail("post", "slow"), ENQUEUE, *RESTORE),
    case("RESTORED unknown unknown", *UNKNOWN, *RESTORE, options={"on_unknown": "retry", **SLOW}),
]  # fmt: skip


def test_each_row_has_a_scenario() -> None:
    assert {row for one in CASES for row in one.values[1]} == transitions.list_rows()


@pytest.mark.slow
@pytest.mark.parametrize(("scenario", "rows"), CASES)
def test_a_scenario_takes_its_rows(scenario: Scenario, rows: set[str]) -> None:
    needs_server = Restore(keeps_workers=True) in scenario.steps
    with open_database("postgres" if needs_server else "sqlite") as database:
        history = run(scenario, database)
    assert history.violations == []
    assert rows <= transitions.list_taken(history), sorted(transitions.list_taken(history))
