"""Each part runs every test, and the parts together run every case."""

import re
import sys
from collections import Counter
from pathlib import Path

import pytest

from tests.support import forked
from tests.support.parts import EXPENSIVE

pytestmark = pytest.mark.slow

SIZES = [1, 2, 3, 4, 10]


def run_part(folder, part, *arguments):
    tests = [f"@mark.parametrize('n', range({size}))\ndef test_{size}(n): ..." for size in SIZES]
    (folder / "test_sizes.py").write_text("\n".join(["from pytest import mark", *tests]))
    options = ["-q", "-rp", "-p", "tests.support.parts", f"--part={part}", *arguments]
    command = [sys.executable, "-m", "pytest", f"--rootdir={folder}", *options, str(folder)]
    return forked.run(command, cwd=Path(__file__).parents[2], timeout=120)


def test_each_part_has_every_test_and_counts_the_cases_that_it_leaves_to_the_others(tmp_path):
    runs = Counter()
    for part, arguments in {"1/3": [], "2/3": [], "3/3": ["-n1"]}.items():
        output = run_part(tmp_path, part, *arguments).stdout
        cases = [tuple(map(int, case)) for case in re.findall(r"::test_(\d+)\[(\d+)]", output)]
        assert {size for size, _ in cases} == set(SIZES), output
        assert f"Part {part}: {sum(SIZES) - len(cases)} cases of other parts" in output
        runs.update(cases)
    assert set(runs) == {(size, n) for size in SIZES for n in range(size)}
    assert {times for (size, _), times in runs.items() if size >= 3} == {1}


def test_each_expensive_test_runs_in_exactly_one_part(tmp_path):
    file = tmp_path / EXPENSIVE[0]
    file.parent.mkdir(parents=True)
    file.write_text("\n".join(f"def test_expensive_{n}(): ..." for n in range(4)))
    output = "".join(run_part(tmp_path, f"{number}/3").stdout for number in (1, 2, 3))
    assert sorted(re.findall(r"::test_expensive_(\d)", output)) == list("0123")


def test_a_part_that_does_not_exist_is_an_error(tmp_path):
    ran = run_part(tmp_path, "4/3")
    assert ran.returncode == pytest.ExitCode.USAGE_ERROR
    assert "Write it as in 2/3" in ran.stderr
