"""What users write down has a public name, and ``help()`` tells what it holds."""

from __future__ import annotations

import ast
import dataclasses
import inspect
from pathlib import Path
from types import ModuleType

import pytest

import landed
import landed.log
from landed.webhooks import Enqueued

EXPORTED = """
    Api BlockedWriteError SyncApiClient
    Aggregate ApiClient Landed ReceivedEvent Rejected Result connect event __version__
    AggregateClosedError AggregateMissingError BusyError ConfigurationError InvalidWriteError LandedError
    NotSentError OutcomeUnknownError ReadFailedError RefusedError SequenceInFlightError SequenceTakenError
    TrimmedError VersionConflictError Move Outcome
    AggregateEvent Contract Fence Found InProgress NotFound Tombstoned
"""


def test_landed_exports_its_front_door_and_errors_only() -> None:
    """Guards against types of the log beside names that look like them: ``Event`` and ``event``."""
    assert set(landed.__all__) == set(EXPORTED.split())
    assert [] == [name for name in landed.log.__all__ if hasattr(landed, name)]


def test_every_public_name_is_known_to_type_checkers_and_there() -> None:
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
def test_help_says_what_a_public_name_is_for(module: ModuleType, name: str) -> None:
    """Guards against the docstring that a dataclass makes for itself, and against none."""
    told = inspect.getdoc(getattr(module, name)) or ""
    assert told
    assert not told.startswith(f"{name}(")


@pytest.mark.parametrize("kind", [landed.ReceivedEvent, landed.Result, Enqueued])
def test_help_tells_every_attribute_of_what_a_function_gets(kind: type) -> None:
    """Guards against a result whose ``happened`` has to be guessed."""
    told = (inspect.getdoc(kind) or "").partition("Attributes:")[2]
    assert [] == [f.name for f in dataclasses.fields(kind) if f"\n    {f.name}: " not in told]
