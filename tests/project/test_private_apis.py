"""Each use of another library's private API is listed, and the libraries' versions are bounded."""

from __future__ import annotations

import ast
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from tools.versions import read_lower_bounds

ROOT = Path(__file__).parents[2]
SOURCE = ROOT / "src/landed"
PRIVATE = re.compile(r"_[a-z]\w*|_[A-Z]\w+__\w+")
NOT_OF_A_LIBRARY = {
    *("_asdict", "_field_defaults", "_fields", "_replace"),  # the public API of named tuples
    *("_bucket", "_count", "_sum", "_total"),  # suffixes of Prometheus samples
    *("_exit", "_get_current_object", "_meta", "_base_manager"),  # documented despite their names
    *("_abc_", "_embedded", "_snapshot"),  # parts of names, and a field of Mollie's events
    *("_is_result", "_observers"),  # Landed sets these through vars()
}


def find_definitions(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        match node:
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.Name(name, ast.Store()):
                yield name
            case ast.Attribute(ast.Name("self" | "cls"), name, ast.Store()):
                yield name


def find_uses(tree: ast.AST) -> Iterator[str]:
    """Yield the names of other objects' attributes, imported names, and strings as for ``getattr``."""
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(ast.Name("self" | "cls"), _):
                pass
            case ast.Attribute(_, name) | ast.Constant(str(name)) | ast.alias(name):
                yield name


def find_foreign_names() -> set[tuple[str, str]]:
    """Return each file with the private names that it uses, and that Landed defines nowhere."""
    trees = {path: ast.parse(path.read_text("utf-8")) for path in SOURCE.rglob("*.py")}
    defined = {name for tree in trees.values() for name in find_definitions(tree)}
    return {
        (str(path.relative_to(SOURCE)), name)
        for path, tree in trees.items()
        for name in find_uses(tree)
        if PRIVATE.fullmatch(name) and not name.startswith("_landed")
        if name not in defined | NOT_OF_A_LIBRARY
    }


def read_listed_names() -> set[tuple[str, str]]:
    page = (ROOT / "docs/development/private-apis.md").read_text("utf-8")
    return {
        (file, name)
        for file, names in re.findall(r"^\| `(\S+\.py)` \| (.*?) \|", page, re.MULTILINE)
        for span in re.findall(r"`(.+?)`", names)
        for name in span.split(".")[-1:]
    }


def test_every_use_of_a_third_party_private_api_is_documented() -> None:
    assert find_foreign_names() - read_listed_names() == set()


def test_every_third_party_private_api_listed_in_the_docs_is_still_used() -> None:
    assert [] == [
        (file, name)
        for file, name in read_listed_names()
        if not re.search(rf"\b{name}\b", (SOURCE / file).read_text("utf-8"))
    ]


@pytest.mark.parametrize("name", ["sqlalchemy", "fastapi"])
def test_each_dependencys_upper_bound_is_the_release_after_the_tested_version(name: str) -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    texts = [*project["dependencies"], *project["optional-dependencies"]["fastapi"]]
    [requirement] = [each for each in map(Requirement, texts) if each.name == name]
    tested = re.search(rf"(?im)^{name}==(\d+)\.(\d+)", (ROOT / "constraints.txt").read_text())
    lowest = read_lower_bounds("3.11")[name]
    assert requirement.specifier == f">={lowest},<{tested[1]}.{int(tested[2]) + 1}"
