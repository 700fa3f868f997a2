"""The statements that the log sends to PostgreSQL, and the rows that they read."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import psycopg
import pytest

from landed.log.model import FeedPage, FeedRead, GetDetails, Read, ReadFilters, Trim, Unknown
from landed.log.storage.interface import submit_request
from tests.log.conformance.suite.harness import A, expect, key, submit_all, write
from tests.support.logs_on_postgres import LogDatabase, opened
from tests.support.postgres_admin import query_server

pytestmark = pytest.mark.slow

EXPLAIN = """
LOAD 'auto_explain'; SET auto_explain.log_min_duration = 0; SET auto_explain.log_analyze = on;
SET auto_explain.log_format = json; SET auto_explain.log_level = info
"""
JIT_ABOVE_COST = 100_000
"""The default value of ``jit_above_cost``."""


@pytest.fixture
def plans(monkeypatch: pytest.MonkeyPatch) -> list[dict[str, Any]]:
    """The executed plan of each statement on a new connection."""
    found = []
    connect = psycopg.connect

    def record(notice: psycopg.errors.Diagnostic) -> None:
        if plan := (notice.message_primary or "").partition("plan:")[2]:
            found.append(json.loads(plan))

    def connect_and_explain(*args: Any, **options: Any) -> psycopg.Connection[Any]:
        connection = connect(*args, **options)
        connection.add_notice_handler(record)
        connection.execute(EXPLAIN)
        return connection

    monkeypatch.setattr(psycopg, "connect", connect_and_explain)
    return found


def count_rows(node: dict[str, Any]) -> Iterator[float]:
    if node.get("Relation Name", "").startswith("landed"):
        yield (node["Actual Rows"] + node.get("Rows Removed by Filter", 0)) * node["Actual Loops"]
    for child in node.get("Plans", ()):
        yield from count_rows(child)


@pytest.mark.parametrize("analyzed", ["never", "while small", "when large"])
@pytest.mark.parametrize("aggregates", [1, 4_000])
async def test_no_statement_reads_more_rows_as_the_log_grows(
    postgres_place: LogDatabase, plans: list[dict[str, Any]], aggregates: int, analyzed: str
) -> None:
    url = postgres_place.new_log()

    async def use(versions: range) -> None:
        """Repeat each statement until it is prepared, and PostgreSQL may cache its plan."""
        for version in versions:
            position = engine.position
            for request in (
                write(key(), version),
                Read(key(), ReadFilters(version)),
                Read(key(), ReadFilters(version, include_client=A)),
                GetDetails(key(2)),
                Trim(key(), version, A),
            ):
                assert not isinstance(await submit_request(engine, request), Unknown)
            for after in 0, position:
                expect(FeedPage, await submit_request(engine, FeedRead(after, 10)))
            await engine.reclaim()

    async with opened(url, readers_max=1) as engine:
        await use(range(1, 3))
        if analyzed == "while small":
            query_server(url, "ANALYZE")
        await use(range(3, 18))
        await submit_all(engine, [write(key(2 + n % aggregates), 1 + n) for n in range(4_000)])
        if analyzed == "when large":
            query_server(url, "ANALYZE")
        plans.clear()
        await use(range(18, 33))
    assert len(plans) > 100
    for plan in plans:
        if analyzed == "while small" and "e.found" in plan["Query Text"]:
            continue  # a read keeps its plan for small tables, until autovacuum analyzes them again
        assert sum(count_rows(plan["Plan"])) < 50, json.dumps(plan)
        assert plan["Plan"]["Total Cost"] < JIT_ABOVE_COST / 50, json.dumps(plan)


async def test_concurrent_reads_share_a_statement_and_one_corrupt_aggregate_fails_alone(
    postgres_place: LogDatabase, plans: list[dict[str, Any]]
) -> None:
    url = postgres_place.new_log()
    async with opened(url) as engine:
        await submit_all(engine, [write(key(number), 1) for number in range(32)])
        query_server(
            url,
            "UPDATE landed.landed_log_entries SET server_ms = 1"
            " WHERE position = (SELECT min(position) FROM landed.landed_log_entries)",
        )
        plans.clear()
        responses = await submit_all(engine, [Read(key(number)) for number in range(32)])
    assert [isinstance(response, Unknown) for response in responses] == [True] + [False] * 31
    assert len(plans) == 1
