"""What the documents say of the tree is true."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from benchmarks.compare import PROGRAMS, lines_of

ROOT = Path(__file__).parents[2]
PAGES = [*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md")]
PLACES = [ROOT, ROOT / "src", ROOT / "src/landed"]


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_every_file_that_a_page_names_exists(page: Path) -> None:
    """A path in backticks is one of the repository, of the sources or of the package."""
    named = re.findall(r"`((?:\w+/)+(?:[\w.]+\.(?:py|md|toml))?)`", page.read_text())
    links = re.findall(r"\]\((?!http|#)([^)#]+)", page.read_text())
    missing = [name for name in named if not any((place / name).exists() for place in PLACES)]
    missing += [link for link in links if not (page.parent / link).exists()]
    assert [] == missing


def test_whole_programs_are_shown_as_they_are_in_the_examples() -> None:
    """They are run by the tests in ``examples``; a whole program begins by saying what it is for."""
    pages = "".join(page.read_text() for page in PAGES)
    shown = re.findall(r'```python\n(""".*?)```', pages, re.DOTALL)
    examples = {path.read_text() for path in (ROOT / "examples").glob("*.py")}
    assert shown
    assert [] == [code.splitlines()[0] for code in shown if code not in examples]


def test_the_comparison_says_how_long_its_programs_are_and_what_they_use() -> None:
    """Guards against a table that flatters, because the programs went on without it."""
    table = (ROOT / "docs/concepts/compared.md").read_text()
    shown = re.findall(r"^\| (\w+/\w+) \| (\d+) \| (.+?) \|", table, re.MULTILINE)
    assert shown == [(name, str(lines_of(one)), one.words) for name, one in PROGRAMS.items()]
    for program in PROGRAMS.values():
        code = (ROOT / program.file).read_text()
        words = re.findall(r"`(\w+)`", program.words)
        assert [] == [word for word in words if word not in code]
        assert set(re.findall(r"(?<!from )\blanded\.(\w+)", code)) <= {*words}, (
            "none of ours is left out"
        )
