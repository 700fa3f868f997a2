"""An operation costs what its own work costs, whatever else is stored. See docs/development/testing.md."""

import re
from fnmatch import fnmatch

import pytest

from landed.cli.app import app
from tests.cli.commands import commands
from tests.support.dashboard_routes import list_routes
from tests.system.cost.exceptions import EXCEPTIONS, find_exception
from tests.system.cost.loads import LOADS
from tests.system.cost.measurement import compare, measure
from tests.system.cost.operations import COMMANDS, NOT_MEASURED, ROUTES

FREQUENT = re.compile(
    "claim .*|round .*|job|webhook|effect|request .*|expiry .*|GET (metrics|api/activity)"
)


def check_costs(request, database, load, is_selected):
    cluster = request.getfixturevalue("postgres_cluster") if database == "postgres" else None
    cells = compare(cluster, load, is_selected)
    assert sum(cell.large.rows for cell in cells) > 0, "the meter has counted nothing"
    if problems := [cell.explain() for cell in cells if cell.problem]:
        pytest.fail("\n".join(problems), pytrace=False)
    return cells


@pytest.mark.slow
@pytest.mark.parametrize(("database", "load"), [("sqlite", "due"), ("postgres", "one-key")])
def test_frequent_operations_do_not_read_a_backlog(request, database, load):
    check_costs(request, database, load, FREQUENT.fullmatch)


@pytest.mark.slow
@pytest.mark.parametrize("database", ["sqlite", "postgres"])
def test_a_failed_call_reads_a_bounded_number_of_the_effects_that_sent_nothing(request, database):
    cluster = request.getfixturevalue("postgres_cluster") if database == "postgres" else None
    (cost,) = measure(cluster, "unsent", 100_000, "effect in an outage".__eq__).values()
    assert 500 <= cost.rows < 3_000, cost.largest.text


@pytest.mark.slow
@pytest.mark.parametrize("database", ["sqlite", "postgres"])
def test_the_list_of_rejections_reads_neither_all_events_nor_all_counts(request, database):
    check_costs(request, database, "rejections", "GET api/incidents".__eq__)


def list_cases():
    """Yield each load on one database, and for ``make long`` on the other.

    A load beside which an exception is measured gets PostgreSQL, which shows whether that is obsolete.
    """
    for load in LOADS:
        has_exception = any(exception.is_measured_beside(load) for exception in EXCEPTIONS)
        first, second = ("postgres", "sqlite") if has_exception else ("sqlite", "postgres")
        yield pytest.param(first, load)
        yield pytest.param(second, load, marks=pytest.mark.long)


@pytest.mark.slow
@pytest.mark.parametrize(("database", "load"), list(list_cases()))
def test_twenty_times_the_load_at_most_doubles_the_cost(request, database, load):
    cells = check_costs(request, database, load, lambda _: True)
    if database == "postgres":  # SQLite counts all rows of a table in one step
        excepted = [cell for cell in cells if find_exception(cell.operation, load)]
        assert [cell.format() for cell in excepted if not cell.has_grown] == [], (
            "obsolete exceptions"
        )


def test_every_command_is_measured():
    lines = [f"landed {line} " for line in COMMANDS]
    names = [" ".join(["landed", *path]) for path, _ in commands(app)]
    missing = {name for name in names if not any(line.startswith(f"{name} ") for line in lines)}
    assert missing == {name for name in NOT_MEASURED if name.startswith("landed ")}


def test_every_dashboard_route_is_measured():
    paths = [route.partition("?")[0] for route in ROUTES]
    missing = {route for route in list_routes() if not any(fnmatch(path, route) for path in paths)}
    assert missing == {name for name in NOT_MEASURED if not name.startswith("landed ")}
