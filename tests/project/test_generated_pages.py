"""The generated parts of the reference are committed, current and complete."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from tools.docs import api, reference

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"


def read_snapshot(section: str) -> list[str]:
    text = Path(__file__).with_name("public_api.txt").read_text("utf-8")
    return text.partition(f"# {section}\n")[2].partition("\n\n")[0].splitlines()


def list_headings(page: Path) -> list[str]:
    return re.findall(r"(?m)^#+ (.*)", re.sub(r"(?s)```.*?```", "", page.read_text("utf-8")))


def list_anchors(page: Path) -> list[str]:
    """Return the anchors that GitHub gives to a page's headings."""
    return [re.sub(r"[^\w -]", "", one.lower()).replace(" ", "-") for one in list_headings(page)]


@pytest.mark.parametrize("page", reference.list_pages(), ids=lambda page: page.stem)
def test_a_generated_page_is_current(page: Path) -> None:
    is_current = page.read_text("utf-8") == reference.regenerate(page)  # pytest's diff is slow
    assert is_current, (
        f"{page.relative_to(ROOT)} is outdated. Run: .venv/bin/python -m tools.docs.reference"
    )


def test_the_api_reference_has_every_public_name_and_the_parameters_of_each_method() -> None:
    """The snapshot is taken from the objects at runtime, and the reference from their source."""
    text = "\n".join((DOCS / page).read_text("utf-8") for page in api.PAGES)
    entries = dict(re.findall(r"(?ms)^### \w+ (landed\S+)\n(.*?)(?=^###? |\Z)", text))

    def describe(name: str) -> str:
        """Return the text about a class, and that about its base classes or its other name."""
        found = re.search(r"(?m)^class \w+\((.*)\)|^Another name for \[`(.*)`", entries[name])
        bases = re.findall(r"\w+", found[1] or found[2]) if found else []
        inherited = [one for one in entries if one != name and one.rpartition(".")[2] in bases]
        return "\n".join([entries[name], *map(describe, inherited)])

    missing = []
    for line in read_snapshot("Python names"):
        name, parameters = re.match(r"([\w.]+)(?:\((.*)\))?", line).groups("")
        owner, _, member = name.rpartition(".")
        if name in entries:
            continue
        pattern = rf"(?ms)^- `{member}\b|^#### method \w+\.{member}\n\n```python\n.*?```"
        if owner not in entries or not (found := re.search(pattern, describe(owner))):
            missing.append(name)
        elif found[0].count("def ") == 1:  # overloads may name their parameters differently
            words = re.findall(r"\w+", found[0])
            missing += [f"{name}({p})" for p in re.findall(r"\w+", parameters) if p not in words]
    assert missing == []


def test_the_command_reference_has_every_command() -> None:
    lines = read_snapshot("Commands")[1:]
    commands = {re.match(r"landed(?: [a-z][a-z-]*)*", line)[0] for line in lines}
    assert commands == set(list_headings(DOCS / "reference/cli.md")[1:])


def test_every_link_to_a_heading_of_a_generated_page_works_on_github() -> None:
    anchors = {page: list_anchors(page) for page in reference.list_pages()}
    links = [
        (target, anchor)
        for page in DOCS.rglob("*.md")
        for path, anchor in re.findall(r"\]\(([\w./-]*)#([^)]+)\)", page.read_text("utf-8"))
        if (target := (page.parent / path).resolve() if path else page) in anchors
    ]
    assert (DOCS / "reference/api.md", "class-landedresult") in links
    assert [link for link in links if anchors[link[0]].count(link[1]) != 1] == []
