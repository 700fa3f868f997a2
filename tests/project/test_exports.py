"""The public modules export what applications need."""

from __future__ import annotations

import inspect
import pickle
import re
import traceback
import typing
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

from tools.docs.related import related_types

from tests.project.public_surface import PUBLIC_MODULES, is_from_landed

ROOT = Path(__file__).parents[2]
EXPORTS = [
    (name, getattr(import_module(module), name))
    for module in PUBLIC_MODULES
    for name in import_module(module).__all__
]
NAMES = {name for name, _ in EXPORTS}
RELATED = [value for module in PUBLIC_MODULES for value in related_types(module).values()]
UNWRAP = ("fget", "func", "__func__")  # property, cached_property, classmethod


def find_words(text: str) -> set[str]:
    return set(re.findall(r"\w+", text))


def walk_public_parts(value: Any) -> Iterator[Any]:
    """Yield a function, or a class with its bases and their public methods and properties."""
    for owner in filter(is_from_landed, getattr(value, "__mro__", [value])):
        yield owner
        for name, member in vars(owner).items() if inspect.isclass(owner) else ():
            function = next(filter(None, (getattr(member, each, None) for each in UNWRAP)), member)
            is_public = not name.startswith("_") or name.endswith("__")
            is_hidden = ":meta private:" in (function.__doc__ or "")
            if is_public and inspect.isfunction(function) and not is_hidden:
                yield from (function, *typing.get_overloads(function))


@cache
def find_documented_words() -> set[str]:
    """Return the words in the code of the users' documentation, and in the examples."""
    pages = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]
    texts = [page.read_text("utf-8") for page in pages if "development" not in page.parts]
    code = [span for text in texts for span in re.findall(r"(?s)```.*?```|`[^`]+`", text)]
    examples = [path.read_text("utf-8") for path in (ROOT / "examples").rglob("*.py")]
    return find_words(" ".join([*code, *examples]))


@cache
def find_named_exceptions() -> set[str]:
    """Return Landed's exceptions that a public docstring, a guide or an example names."""
    source = "\n".join(path.read_text("utf-8") for path in (ROOT / "src").rglob("*.py"))
    defined = re.findall(
        r"^class (\w+)\([^)]*(?:Error|Exception|Problem|Rejected)\b", source, re.MULTILINE
    )
    values = [*(value for _, value in EXPORTS), *RELATED]
    docstrings = [part.__doc__ or "" for value in values for part in walk_public_parts(value)]
    return set(defined) & (find_words(" ".join(docstrings)) | find_documented_words())


def test_each_name_is_exported_from_one_module() -> None:
    assert len({*EXPORTS, *((one.__name__, one) for one in RELATED)}) == len(EXPORTS) + len(RELATED)


def test_every_exception_that_the_documentation_names_is_exported() -> None:
    assert {"PayloadMismatchError", "BoundaryError"} <= find_named_exceptions()
    assert find_named_exceptions() - NAMES == set()


def test_an_exception_has_its_public_name_in_tracebacks_and_survives_pickling() -> None:
    for module in map(import_module, PUBLIC_MODULES):
        for name in module.__all__:
            value = getattr(module, name)
            if inspect.isclass(value) and issubclass(value, BaseException):
                (line,) = traceback.format_exception_only(value.__new__(value))
                assert line.startswith(f"{module.__name__}.{name}")
                assert pickle.loads(pickle.dumps(value)) is value
                typing.get_type_hints(value)  # raises if an annotation needs the defining module


def test_guides_and_examples_import_only_exported_names() -> None:
    pages = [page for page in (ROOT / "docs").rglob("*.md") if "development" not in page.parts]
    paths = [ROOT / "README.md", *pages, *(ROOT / "examples").rglob("*.py")]
    imported = {
        (module, name)
        for path in paths
        for module, names in re.findall(
            r"from (landed[\w.]*) import (\([^)]*\)|[\w, ]+)", path.read_text("utf-8")
        )
        for name in find_words(re.sub(r" as \w+", "", names))
    }
    exported = {(one, name) for one in PUBLIC_MODULES for name in import_module(one).__all__}
    assert ("landed", "Landed") in imported
    assert imported - exported == set()
