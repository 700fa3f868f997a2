"""The list of requirements: each is a function, registered by a decorator."""

from __future__ import annotations

import importlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from tests.log.conformance.suite.harness import LogUnderTest

RequirementCheck = Callable[["LogUnderTest"], Awaitable[None]]

_SECTIONS: Final = (
    "appends",
    "preconditions",
    "client_sequences",
    "sequence_retention",
    "multi_aggregate_writes",
    "reads",
    "filters",
    "trims",
    "deletes",
    "failures",
    "feed",
    "known_pitfalls",
)


@dataclass(frozen=True, slots=True)
class Requirement:
    """One behavior that every storage engine must have, and the function that checks it."""

    name: str
    settings: dict[str, int]
    """The fields of ``Limits`` that it overrides."""
    check: RequirementCheck
    """Raises ``AssertionError`` if the engine fails the requirement."""

    @property
    def sentence(self) -> str:
        """The name as a readable sentence."""
        return self.name.replace("_", " ")

    @property
    def section(self) -> str:
        return self.check.__module__.rpartition(".")[2]


_requirements: dict[str, Requirement] = {}


def requirement(**settings: int) -> Callable[[RequirementCheck], RequirementCheck]:
    """Register a function as a requirement."""

    def register(check: RequirementCheck) -> RequirementCheck:
        name = check.__name__
        assert name not in _requirements, f"two requirements are called {name}"
        _requirements[name] = Requirement(name, settings, check)
        return check

    return register


def all_requirements() -> tuple[Requirement, ...]:
    """Return all requirements, in the order of their sections."""
    for section in _SECTIONS:
        importlib.import_module(f"tests.log.conformance.suite.{section}")
    return tuple(_requirements.values())
