"""Webhooks and effects under crashes and lost answers: python -m tests.simulation.shop"""

import json
from collections import Counter

import pytest
from sqlalchemy import event
from typer import Exit

from tests.simulation.shop.database_file import database_file
from tests.simulation.shop.explore import MARKS, explore, main, tell
from tests.simulation.shop.run import run
from tests.simulation.shop.scenario import draw

FEW = 5
MANY = 400

pytestmark = pytest.mark.real_loop


def clean(seeds: range) -> Counter[str]:
    """Insist that nothing is wrong in these runs; returns the marks reached."""
    marks: Counter[str] = Counter()
    for report in explore(seeds):
        assert () == report.violations, f"python -m tests.simulation.shop --seed {report.seed}"
        marks.update(report.marks)
    return marks


def test_some_runs_are_clean():
    marks = clean(range(FEW))
    assert set(marks) <= set(MARKS)
    assert len(marks) > len(MARKS) // 2


@pytest.mark.long
def test_hundreds_of_runs_are_clean_and_go_through_everything():
    assert set(clean(range(1_000, 1_000 + MANY))) == set(MARKS)


def test_a_seed_has_one_story():
    assert tell(3) == tell(3)


def test_a_run_in_which_something_is_wrong_is_told_with_its_replay(monkeypatch, capsys):
    monkeypatch.setattr(
        "tests.simulation.shop.explore.run",
        lambda scenario: (run(scenario)[0], [("a_rule", "it was broken")]),
    )
    with pytest.raises(Exit) as ended:
        main(seeds=2, jobs=1)
    assert ended.value.exit_code == 1
    out, _ = capsys.readouterr()
    assert "1 runs of the shop from seed 0: wrong in the run of seed 0" in out
    assert "what is wrong\n  a rule: it was broken" in out
    assert out.endswith("replay it: python -m tests.simulation.shop --seed 0\n")
    with pytest.raises(Exit):
        main(seed=0, is_json=True)
    told = json.loads(capsys.readouterr().out)
    assert told["violations"] == [{"invariant": "a_rule", "sentence": "it was broken"}]
    assert told["timeline"]


def test_marks_are_those_of_the_steps():
    (report,) = explore([5])
    assert report.calls == len(draw(5).steps)
    assert any(mark.startswith("a crash at") for mark in MARKS)


def test_an_application_that_starts_again_uses_the_same_engine():
    """Otherwise each run would compile every statement again, and take twice the time."""
    opened: list[object] = []
    engine = database_file().engine

    def note(connection: object, _entry: object) -> None:
        opened.append(connection)

    event.listen(engine, "connect", note)
    run(draw(3))
    event.remove(engine, "connect", note)
    starts = sum(1 for step in draw(3).steps if step.crash) + 2
    assert 0 < len(opened) <= 3 * starts
