"""Generated routes in every framework, whose oracle is the same application without Landed."""

import ast
import os
import sys
from pathlib import Path

import pytest

from tests.support import forked
from tests.support.sqlite import wal_url

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]


@pytest.fixture(params=["sqlite", "postgres"])
def compare(request, tmp_path):
    url = wal_url(tmp_path / "shop.db")
    if request.param == "postgres":
        url = request.getfixturevalue("empty_postgres").replace(
            "postgresql:", "postgresql+psycopg:"
        )
    environ = {**os.environ, "DATABASE_URL": url, "PROVIDER_FILE": str(tmp_path / "provider")}

    def run(*arguments):
        module = "tests.idempotency.differential"
        command = [sys.executable, "-m", module, *map(str, arguments)]
        ran = forked.run(command, cwd=ROOT, env=environ, timeout=3_000)
        if ran.returncode == 0:
            request.node.user_properties.append(("summary", ran.stdout.strip()))
        return ran

    return run


def long(seeds):
    return pytest.param(seeds, marks=[pytest.mark.long, pytest.mark.timeout(3_000)])


@pytest.mark.parametrize("seeds", [24, long(960)])
def test_a_first_request_is_unchanged_and_a_retry_is_safe_after_an_error_at_any_step(
    compare, seeds
):
    ran = compare("errors", seeds)
    assert ran.returncode == 0, ran.stderr
    assert len(ast.literal_eval(ran.stdout)) == 7, "every kind of outcome has occurred"


@pytest.mark.parametrize("seeds", [8, long(192)])
def test_once_never_starts_twice_and_run_always_recovers_after_a_kill_at_any_point(compare, seeds):
    ran = compare("kills", seeds)
    assert ran.returncode == 0, ran.stderr
    assert len(ast.literal_eval(ran.stdout)) == 4, "every kind of outcome has occurred"


@pytest.mark.parametrize("compare", ["postgres"], indirect=True)
@pytest.mark.parametrize(
    ("check", "seeds", "bug"),
    [
        ("errors", "96", "a repeatable route replays a 409"),
        ("errors", "96", "a commit is allowed"),
        ("errors", "77:96", "a rejection is not stored"),
        ("errors", "96", "an exception releases the key"),
        ("kills", "1:12", "the value is stored after the commit"),
    ],
)
def test_the_comparison_detects_an_injected_bug(compare, check, seeds, bug):
    assert "AssertionError" in compare(check, seeds, bug).stderr
