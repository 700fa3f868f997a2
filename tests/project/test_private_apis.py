"""The documented list of other libraries' private APIs matches those that the code uses."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCE = ROOT / "src/landed"
PRIVATE = re.compile(r"_[a-z]\w*|_[A-Z]\w+__\w+")
NOT_OF_A_LIBRARY = {
    *(
        "_asdict",
        "_field_defaults",
        "_fields",
        "_make",
        "_replace",
    ),  # the public API of named tuples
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


def read_rows() -> list[tuple[str, str]]:
    page = (ROOT / "docs/development/private-apis.md").read_text("utf-8")
    return re.findall(r"^\| (`\S+\.py`.*?) \| (.*?) \| .+ \|$", page, re.MULTILINE)


def read_listed_names() -> list[tuple[list[str], str]]:
    """Return each listed name, with the files of its row."""
    return [
        (re.findall(r"`(.+?)`", files), span.rpartition(".")[2])
        for files, names in read_rows()
        for span in re.findall(r"`(.+?)`", names)
    ]


@pytest.mark.slow
def test_every_use_of_a_third_party_private_api_is_documented() -> None:
    listed = {(file, name) for files, name in read_listed_names() for file in files}
    assert find_foreign_names() - listed == set()


def test_every_third_party_private_api_listed_in_the_docs_is_still_used() -> None:
    assert [] == [
        (files, name)
        for files, name in read_listed_names()
        if not any(re.search(rf"\b{name}\b", (SOURCE / file).read_text("utf-8")) for file in files)
    ]
