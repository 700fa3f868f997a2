"""Rules, their sentences and the tests that prove them stay together (docs/development/rules)."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

from tests.simulation.shop.invariants import INVARIANTS

ROOT = Path(__file__).parents[2]
ROW = re.compile(r"^\| ([A-Z]{1,3}\d+) \| (.+) \| (`.+`) \|$", re.MULTILINE)
CITED = re.compile(r"\brules? ((?:[A-Z]{1,3}\d+(?:, | and | to )?)+)")


def rows() -> list[tuple[str, str, list[str]]]:
    """Number, sentence and tests of each rule."""
    pages = sorted((ROOT / "docs/development/rules").glob("*.md"))
    return [
        (number, sentence, re.findall(r"`(\w+)`", tests))
        for page in pages
        for number, sentence, tests in ROW.findall(page.read_text())
    ]


def python_files(*folders: str) -> list[Path]:
    return [path for folder in folders for path in sorted((ROOT / folder).rglob("*.py"))]


def test_every_design_rule_number_cited_in_the_code_is_documented() -> None:
    known = {number for number, _, _ in rows()}
    missing = [
        f"{path.relative_to(ROOT)}: {number}"
        for path in python_files("src", "tests")
        for cited in CITED.findall(path.read_text())
        for number in re.findall(r"[A-Z]{1,3}\d+", cited)
        if number not in known
    ]
    assert [] == missing


def test_every_documented_design_rule_names_an_existing_test() -> None:
    defined = INVARIANTS.keys() | {
        name
        for path in python_files("tests", "tests/log/conformance/suite")
        for name in re.findall(r"^(?:async )?def (\w+)", path.read_text(), re.MULTILINE)
    }
    unproven = [
        f"{number}: {name}" for number, _, tests in rows() for name in tests if name not in defined
    ]
    assert [] == unproven
    assert [] == [number for number, _, tests in rows() if not tests]


def test_documented_design_rules_have_unique_numbers() -> None:
    assert [] == [
        number for number, count in Counter(number for number, _, _ in rows()).items() if count > 1
    ]
