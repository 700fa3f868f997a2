"""A route with ``landed.idempotency_key`` and ``store.execute`` behaves alike in every framework."""

from __future__ import annotations

import sys

import pytest

from tests.support import forked

UNREACHABLE = "postgresql://nobody@127.0.0.1:1/shop"


def run_checks(route: str, log: str) -> None:
    command = [sys.executable, "-m", "tests.both_databases.aggregates.routes", *route.split(), log]
    done = forked.run(command, timeout=120)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(
    "route",
    ["fastapi async", "fastapi sync", "flask sync", "django sync", "django async", "django drf"],
)
def test_a_route_gives_each_key_of_a_caller_and_tenant_one_decision(route):
    run_checks(route, "memory:")


@pytest.mark.parametrize("route", ["fastapi async", "flask sync", "django drf"])
def test_a_route_responds_with_503_if_the_log_cannot_be_opened(route):
    run_checks(route, UNREACHABLE)
