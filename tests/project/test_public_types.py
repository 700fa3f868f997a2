"""Every type that users write has a public name, and ``help()`` describes its contents."""

from __future__ import annotations

import ast
import dataclasses
import inspect
from pathlib import Path
from types import ModuleType

import pytest

import landed
import landed.log
from landed.worker.jobs import Enqueued


def test_the_top_level_package_shares_only_two_exception_exports_with_landed_log() -> None:
    """Guards against types of the log beside names that look like them: ``Event`` and ``event``."""
    assert set(landed.log.__all__) & set(landed.__all__) == {
        "Batch",
        "NotSentError",
        "OutcomeUnknownError",
    }


def test_every_public_name_exists_and_is_visible_to_type_checkers() -> None:
    """Guards against a name that works and that editors underline, or the other way round."""
    tree = ast.parse(Path(landed.__file__).read_text())
    imports = [node for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)]
    known = {alias.name for node in imports for alias in node.names}
    assert set(landed.__all__) - known == {"__version__"}
    assert [] == [name for name in landed.__all__ if not hasattr(landed, name)]


@pytest.mark.parametrize(
    ("module", "name"),
    [
        (module, name)
        for module in (landed, landed.log)
        for name in module.__all__
        if name not in {"__version__", "ANY"}
    ],
)
def test_every_public_name_has_a_docstring(module: ModuleType, name: str) -> None:
    """Guards against the docstring that a dataclass makes for itself, and against none."""
    reported = inspect.getdoc(getattr(module, name)) or ""
    assert reported
    assert not reported.startswith(f"{name}(")


@pytest.mark.parametrize("kind", [landed.ReceivedEvent, landed.Result, Enqueued])
def test_the_docstrings_of_received_event_result_and_enqueued_describe_every_field(
    kind: type,
) -> None:
    """Guards against a result whose ``succeeded`` has to be guessed."""
    reported = (inspect.getdoc(kind) or "").partition("Attributes:")[2]
    assert [] == [f.name for f in dataclasses.fields(kind) if f"\n    {f.name}: " not in reported]
