"""What a run is about, if not about the accounts of the demo: a user's own commands.

Everything else stays: the server, the pools, the faults, the callers that retry, and
whatever must hold of any domain. See docs/development/simulation.md.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from random import Random
from typing import Any, Final, NamedTuple, Protocol, runtime_checkable
from uuid import UUID

from landed._internal.errors import ConfigurationError
from landed.log import Command
from landed.log.ids import AggregateKey, EventId
from landed.log.model import Batch
from landed.log.projections.base import Domain

ANY_ID: Final = EventId(UUID(int=1))
"""A placeholder for a caller's key, where only a command's targets are needed."""


class Intent(NamedTuple):
    """One intent of a caller, before it has its key."""

    label: str
    """What the timeline calls it."""
    command: Callable[[EventId], Command[Any, Any]]
    """The command that carries it out under a key. Called once a try; it must make the same one."""

    @property
    def targets(self) -> tuple[AggregateKey, ...]:
        return self.command(ANY_ID).targets


@runtime_checkable
class Subject(Protocol):
    """A domain, its callers' intents, and what must hold of its final events."""

    @property
    def domain(self) -> Domain[Any]:
        """What its events mean; shared by every replica, so it keeps nothing itself."""

    def intent(self, rng: Random, /) -> Intent:
        """Draw one intent, on one of a few aggregates: many make less trouble.

        All randomness must come from ``rng``, or a seed would not reproduce its run.
        """

    def check(self, log: Mapping[AggregateKey, tuple[Batch, ...]], /) -> Iterator[str]:
        """Return what is wrong with the log at the end, a sentence each: stock below zero, and such.

        That every request was committed at most once, whole, and with a true response is checked
        for every subject.
        """


def load_subject(target: str) -> Subject:
    """Import a subject by its path ``package.module:name``; the current folder is searched first.

    Raises:
        ConfigurationError: there is none; the message names what was found instead.
    """
    module_name, colon, name = target.partition(":")
    if not colon or not module_name or not name:
        raise ConfigurationError(f"a subject is named module:name, such as shop:stock: {target!r}")
    here = str(Path.cwd())
    if here not in sys.path:
        sys.path.insert(0, here)
    try:
        module = importlib.import_module(module_name)
    except ModuleNotFoundError as error:
        raise ConfigurationError(f"cannot import {module_name}: {error}") from error
    found = getattr(module, name, None)
    if isinstance(found, type):
        found = found()
    if not isinstance(found, Subject):
        what = f"{target} is {type(found).__name__}" if found is not None else f"no {name} there"
        raise ConfigurationError(
            f"{what}: a subject has a domain, intent(rng) and check(log); see "
            "docs/development/simulation.md"
        )
    return found
