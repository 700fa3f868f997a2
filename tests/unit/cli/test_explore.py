"""The output of ``make explore`` for passing and failing runs."""

import json

import pytest

from landed.log.projections.memory import MemoryProjection
from tests.simulation.fleet.__main__ import main


def run(capsys, *arguments: str) -> tuple[int, str, str]:
    code = main([*arguments])
    out, err = capsys.readouterr()
    return code, out, err


@pytest.fixture
def broken(monkeypatch):
    """A projection that does not look into its index."""
    view = MemoryProjection._view
    monkeypatch.setattr(
        MemoryProjection, "_view", lambda self, key, _id, domain: view(self, key, None, domain)
    )


def test_explore_prints_the_count_and_coverage_of_passing_simulation_runs(capsys):
    code, out, err = run(capsys, "--seeds", "3", "--start", "40")
    assert (0, "") == (code, err)  # no progress bar without a terminal
    assert out.startswith("3 runs from seed 40, 2 to 5 replicas on memory or SQLite: clean\n")
    assert "runs/s" in out
    assert "unknown outcome" in out


def test_explore_prints_its_summary_as_json(capsys):
    code, out, _ = run(capsys, "--seeds", "2", "--json")
    reported = json.loads(out)
    assert (0, True, 2, None) == (code, reported["clean"], reported["runs"], reported["failure"])
    assert reported["marks"]["outcome: done, fresh"] >= 1
    assert reported["calls"] > 0


def test_explore_prints_a_trace_and_a_replay_command_for_a_failed_run(capsys, broken):
    code, out, _ = run(capsys, "--seeds", "25", "--replicas", "3")
    assert code == 1
    assert "\nwhat is wrong\n  a " in out
    assert "expecting version" in out
    replay = out.strip().splitlines()[-1]
    assert replay.startswith("replay it whole: python -m tests.simulation.fleet --seed ")

    arguments = replay.partition("python -m tests.simulation.fleet ")[2].split()
    code, whole, _ = run(capsys, *arguments)
    assert code == 1
    assert whole.partition("what is wrong")[2].strip() in out
    assert whole.count("\n") > out.count("s  replica-")


def test_explore_prints_a_failed_simulations_seed_and_reproduction_command_as_json(capsys, broken):
    code, out, _ = run(capsys, "--seeds", "25", "--json")
    failure = json.loads(out)["failure"]
    assert code == 1
    assert failure["replay"].startswith(
        f"python -m tests.simulation.fleet --seed {failure['seed']} "
    )
    assert failure["violations"][0]["sentence"]


def test_explore_prints_the_whole_timeline_of_a_single_seed(capsys):
    code, out, _ = run(capsys, "--seed", "3")
    assert code == 0
    assert out.startswith("seed 3\n    0.0000s  server     server.listening")
    assert out.endswith("nothing is wrong\n")
    code, out, _ = run(capsys, "--seed", "3", "--json")
    assert (0, 3, []) == (code, json.loads(out)["seed"], json.loads(out)["violations"])


def test_explore_runs_on_sqlite_with_the_engine_option(capsys):
    code, out, _ = run(capsys, "--seeds", "1", "--engine", "sqlite")
    assert code == 0
    assert "on sqlite: clean" in out


@pytest.mark.parametrize(
    "arguments", [("--seeds", "0"), ("--replicas", "9"), ("--engine", "paper"), ("--seed", "x")]
)
def test_the_explore_command_exits_with_2_and_names_the_invalid_option(capsys, arguments):
    code, _, err = run(capsys, *arguments)
    assert code == 2
    assert arguments[0] in err


def test_explore_renders_a_simulation_run_as_an_html_page_without_external_resources(
    capsys, tmp_path
):
    page = tmp_path / "run.html"
    code, _, err = run(capsys, "--seed", "56", "--engine", "sqlite", "--html", str(page))
    assert (0, f"drawn in {page}\n") == (code, err)
    html = page.read_text()
    assert html.startswith("<!doctype html>")
    for queue in ("caller", "replica-1", "server", "disk"):
        assert f">{queue}</span>" in html
    assert "python -m tests.simulation.fleet --seed 56 --replicas 0 --engine sqlite" in html
    assert "Nothing is wrong" in html
    assert 'class="lost"' in html
    assert "prefers-color-scheme" in html
    for foreign in ("http:", "https:", "<script", "@import", "url("):
        assert foreign not in html


def test_explore_saves_a_failed_runs_timeline_as_text_and_html(capsys, broken, tmp_path):
    folder = tmp_path / "wrong"
    code, out, err = run(capsys, "--seeds", "60", "--jobs", "1", "--save", str(folder))
    assert code == 1
    (timeline,) = folder.glob("*.txt")
    assert "what is wrong" in timeline.read_text()
    assert "Something is wrong" in timeline.with_suffix(".html").read_text()
    assert str(timeline.with_suffix("")) in err
    assert timeline.stem in f"seed-{out.partition('--seed ')[2].split()[0]}"


def test_explore_writes_no_html_report_for_passing_runs_unless_a_seed_is_given(capsys, tmp_path):
    page = tmp_path / "run.html"
    code, _, err = run(capsys, "--seeds", "1", "--html", str(page))
    assert (0, False) == (code, page.exists())
    assert "name a run by --seed" in err


def test_explore_prints_an_error_without_a_traceback_for_an_unwritable_report_path(
    capsys, tmp_path
):
    code, _, err = run(capsys, "--seed", "1", "--html", str(tmp_path / "no" / "run.html"))
    assert code == 2
    assert "cannot write" in err
    assert "Traceback" not in err
