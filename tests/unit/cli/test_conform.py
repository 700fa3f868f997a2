"""The output of ``make conform`` and the page that is generated from it."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.conformance.__main__ import main
from tests.conformance.command import MEMORY, POSTGRES, SQLITE, page
from tests.conformance.suite import all_requirements, registry
from tests.conformance.suite.running import Result

PAGE = Path(__file__).parents[3] / "docs/development/conformance.md"


def run(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str, str]:
    code = main([*arguments])
    out, err = capsys.readouterr()
    return code, out, err


def test_the_requirements_page_lists_every_conformance_requirement():
    """That each is held is what ``tests/conformance`` shows, engine by engine."""
    held = [
        Result(requirement, engine, "")
        for requirement in all_requirements()
        for engine in (MEMORY, SQLITE, POSTGRES)
    ]
    assert PAGE.read_text() == page(held)


@pytest.mark.real_loop
def test_the_conform_command_prints_the_number_of_passed_requirements_for_each_storage_engine(
    capsys,
):
    code, out, err = run(capsys, "--only", "successive writes get consecutive versions")
    assert (0, "") == (code, err)
    assert (
        out
        == "successive writes get consecutive versions: held\nheld: memory 1 of 1, SQLite 1 of 1\n"
    )
    _, out, _ = run(capsys, "--only", "successive writes get consecutive versions", "--json")
    assert [(found["engine"], found["held"]) for found in json.loads(out)] == [
        ("memory", True),
        ("SQLite", True),
    ]


@pytest.mark.real_loop
def test_the_conform_command_runs_on_a_given_postgres_database_and_leaves_no_schema_behind(
    capsys, postgres_place
):
    url = postgres_place.new_log()
    with postgres_place.admin() as admin:
        before = admin.execute("SELECT count(*) FROM pg_namespace").fetchone()
        code, out, _ = run(
            capsys, "--only", "successive writes get consecutive versions", "--database", url
        )
        assert admin.execute("SELECT count(*) FROM pg_namespace").fetchone() == before
    assert code == 0
    assert "PostgreSQL 1 of 1" in out


@pytest.mark.real_loop
def test_conform_prints_a_failed_requirement_with_its_source_location(capsys, monkeypatch):
    requirements = {each.name: each for each in all_requirements()}

    async def broken(trial):
        assert trial.engine.position > 0, "nothing was written"

    name = "successive_writes_get_consecutive_versions"
    wrong = registry.Requirement(name, frozenset(), {}, broken)
    monkeypatch.setattr(registry, "_requirements", {**requirements, name: wrong})
    code, out, _ = run(capsys, "--only", "successive writes get consecutive versions")
    assert code == 1
    assert "successive writes get consecutive versions: FAILED on memory, SQLite\n" in out
    assert "test_conform.py:" in out
    assert "nothing was written" in out
    assert "held: memory 0 of 1, SQLite 0 of 1" in out


def test_a_filter_that_matches_no_requirement_prints_a_one_line_error(capsys):
    code, out, err = run(capsys, "--only", "no such thing")
    assert (2, "") == (code, out)
    assert err == "landed: no requirement has 'no such thing' in it: leave out --only to see all\n"
