"""Rules broken on purpose: a simulator that finds nothing proves nothing unless it finds these.

Each is tried at the seed at which it was caught last; if the runs have changed since, it is
searched for. ``python -m tests.mutations`` prints the whole table.
"""

from __future__ import annotations

import functools
import json
from collections import Counter
from pathlib import Path

import pytest

from tests.mutations import hunt_in_fleets, table
from tests.mutations.command import break_rules
from tests.mutations.hunt import hunt, hunt_again, hunt_all
from tests.mutations.mutation import Ground, Half, Mutation, ReportLine, Swap
from tests.mutations.recorded_seeds import SEEDS
from tests.mutations.table import MUTATIONS
from tests.mutations.write_loop import pool_sends_again

each = pytest.mark.parametrize("mutation", MUTATIONS, ids=lambda mutation: mutation.name)
pytestmark = pytest.mark.real_loop  # runs bring a loop of their own


@each
def test_the_simulator_detects_each_injected_bug(mutation: Mutation):
    caught = hunt_again(mutation)
    assert caught.seed is not None, f"{mutation.rule}: broken in {caught.runs} runs, unnoticed"


@each
def test_the_seed_that_exposes_an_injected_bug_passes_without_that_bug(mutation: Mutation):
    assert _sound(mutation.ground, SEEDS[mutation.name]) == ()


@functools.cache
def _sound(ground: Ground, seed: int) -> tuple[ReportLine, ...]:
    return ground.look(seed)


@pytest.mark.long
@each
def test_the_simulator_detects_each_injected_bug_without_being_given_a_known_failing_seed(
    mutation: Mutation,
):
    assert hunt(mutation).seed is not None


def test_every_mutation_has_a_unique_name_and_seed():
    assert set(SEEDS) == {mutation.name for mutation in MUTATIONS}
    assert len(SEEDS) == len(MUTATIONS)
    halves = Counter(mutation.half for mutation in MUTATIONS)
    assert halves[Half.LOG] >= 24
    assert halves[Half.HANDLING] >= 16


def test_an_injected_bugs_patches_are_reverted_when_its_context_manager_exits():
    class Owner:
        word = "sound"

    rows = {"row": "sound"}

    def breaks(swap: Swap) -> None:
        swap(Owner, "word", "broken")
        swap.entry(rows, "row", "broken")

    with _made("swapped", breaks, ()).broken():
        assert (Owner.word, rows["row"]) == ("broken", "broken")
    assert (Owner.word, rows["row"]) == ("sound", "sound")


def test_the_mutation_runner_fails_and_reports_an_injected_bug_that_goes_undetected(
    monkeypatch, capsys
):
    reported = ReportLine("other", "something else is wrong")
    monkeypatch.setattr(table, "MUTATIONS", (_made("nothing", lambda swap: None, (reported,)),))
    assert break_rules(save=None, as_json=False) == 1
    assert "UNCAUGHT in 1000 runs" in capsys.readouterr().out


def test_the_mutation_runner_prints_json_results_and_saves_each_failure_trace_as_markdown(
    monkeypatch, capsys, tmp_path: Path
):
    reported = ReportLine("that", "this is wrong")
    monkeypatch.setattr(table, "MUTATIONS", (_made("that", lambda swap: None, (reported,)),))
    assert break_rules(save=tmp_path, as_json=True) == 0
    (row,) = json.loads(capsys.readouterr().out)
    assert (row["caught_by"], row["seed"], row["sentence"]) == ("that", 0, "this is wrong")
    lines = (tmp_path / "did-it-land.md").read_text().splitlines()
    assert lines[0] == "# Rules broken on purpose: did it land?"
    at = lines.index("## 1. a rule")
    assert lines[at + 2 :] == [
        "`that`. Broken: nothing.",
        "",
        "```",
        "a story of that",
        "```",
    ]


def test_the_mutation_runner_gives_the_same_results_with_one_and_with_two_processes(monkeypatch):
    monkeypatch.setattr(table, "MUTATIONS", MUTATIONS[:1])
    alone = [one._replace(took_s=0) for one in hunt_all(jobs=1, is_reported=False)]
    together = [one._replace(took_s=0) for one in hunt_all(jobs=2, is_reported=False)]
    assert alone == together


def test_the_simulator_shrinks_a_failure_to_under_40_lines_that_name_the_violated_invariant(
    monkeypatch,
):
    monkeypatch.setattr(hunt_in_fleets, "_RUNS_MAX", 15)
    monkeypatch.setattr(hunt_in_fleets, "_LAST_PICK", 3)
    name = pool_sends_again.caught_by
    with pool_sends_again.broken():
        lines = pool_sends_again.ground.shorten(SEEDS[pool_sends_again.name], name)
    assert len(lines) < 40
    assert f"wrong: {name.replace('_', ' ')}" in lines


def _made(name: str, breaks, reported: tuple[ReportLine, ...]) -> Mutation:
    ground = Ground("made up", lambda seed: reported, lambda seed, name: [f"a story of {name}"])
    return Mutation(
        name=name,
        half=Half.LOG,
        rule="a rule",
        patch="nothing",
        caught_by="that",
        ground=ground,
        breaks=breaks,
    )
