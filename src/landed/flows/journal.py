"""A flow's journal, and the rule that a replay must match it. This module does no I/O."""

from __future__ import annotations

import json
from collections.abc import Sequence
from enum import StrEnum
from typing import Final
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace

from landed.base.encryption_keys import StoredPayload
from landed.flows.errors import FlowError
from landed.flows.results import StepResult, encode_results

STEPS_MAX: Final = 1000
"""Each turn replays all steps, so a flow's cost grows with the square of their number."""


class StepKind(StrEnum):
    """The method of ``Flow`` that has written a step. ``call_all`` is a ``CALL`` too."""

    RUN = "run"
    CALL = "call"
    WAIT_FOR = "wait_for"
    SLEEP = "sleep"
    NOW = "now"


class StepState(StrEnum):
    """How a step has ended."""

    WAITING = "waiting"
    SUCCEEDED = "succeeded"
    """For ``wait_for``, it has read its signal."""
    REJECTED = "rejected"
    """It has raised ``Rejected``, or one of its calls has failed."""
    UNKNOWN = "unknown"
    """One of its calls was given up."""
    TIMED_OUT = "timed_out"
    """The time of a ``sleep`` or a ``wait_for`` has passed."""
    CANCELLED = "cancelled"
    """It has raised ``Cancelled``."""
    SKIPPED = "skipped"
    """It was waiting when a deploy removed it, or when an operator abandoned the flow."""


class Step(Struct, frozen=True, gc=False):
    """A row of ``flow_steps``, which describes the columns."""

    position: int
    kind: StepKind
    name: str
    state: StepState = StepState.WAITING
    arguments_digest: bytes | None = None
    outcome: StoredPayload | None = None
    triggered_at: int = 0
    started_at: int | None = None
    """``None`` until it is stored."""
    unfinished: int = 0
    delay_us: int | None = None
    timer_id: UUID | None = None
    added: str | None = None

    def is_named(self, name: str) -> bool:
        """Return whether it has this name, or is the first step of the change that ``added`` names so."""
        return name in (self.name, *json.loads(self.added or "[]"))


class Journal:
    """The steps of one flow, and the position of a replay among them.

    Args:
        label: The flow's name and key, for error messages.
        steps: The stored steps, in order.
        since_us: The earliest time at which the flow could have started.
    """

    def __init__(self, label: str, steps: Sequence[Step], since_us: int) -> None:
        self._label = label
        self._steps = steps
        self._position = -1
        self._changed: str | None = None
        self._removed: set[str] = set()
        self._added: list[str] = []
        self.since_us = max([since_us, *(step.triggered_at for step in steps)])
        """The earliest time at which the flow could have come this far. See ``Cause.since_us``."""
        self.written: dict[int, Step] = {}
        """The steps that this turn has added or finished, by position."""

    @property
    def added_count(self) -> int:
        """The number of steps that this turn has added."""
        return sum(position >= len(self._steps) for position in self.written)

    @property
    def last(self) -> Step | None:
        """The flow's latest step."""
        return next(reversed(self.written.values() or self._steps), None)

    def peek(self) -> Step | None:
        """Return the next stored step, or ``None`` if the replay has used all of them."""
        following = self._position + 1
        return self._steps[following] if following < len(self._steps) else None

    def advance(self, kind: StepKind, name: str, digest: bytes | None = None) -> Step:
        """Return the next step. If it is new, its ``started_at`` is ``None``, and ``write`` adds it.

        Raises:
            FlowError: The journal has another step there.
        """
        if name in self._removed:  # the next replay would skip its row, and run it again
            raise FlowError(
                f'The step after flow.removed("{name}") in {self._label} has the same name, so the two '
                "cannot be told apart. Keep the old step instead."
            )
        stored = self.peek()
        is_changed = self._changed == name
        added, self._added = self._added, []
        self._position += 1
        self._changed = None
        self._removed.clear()
        if stored is not None:
            self._check_match(
                stored, kind, name, stored.arguments_digest if is_changed else digest, added
            )
            return stored
        if self._position >= STEPS_MAX:
            raise FlowError(
                f"{self._label} has {STEPS_MAX:,} steps, which is the limit. Poll with Snooze in one "
                "step, use call_all, or continue in another flow."
            )
        labels = json.dumps(added) if added else None
        return Step(self._position, kind, name, arguments_digest=digest, added=labels)

    def _check_match(
        self, stored: Step, kind: StepKind, name: str, digest: bytes | None, added: list[str]
    ) -> None:
        was = f"Step {stored.position + 1} of {self._label} was {stored.name}"
        if stored.name != name:
            raise FlowError(
                f"{was}, but the function now asks for {name}. Nothing was run. Roll back, or "
                f"{self._suggest(stored, name)}."
            )
        if stored.kind != kind:
            raise FlowError(
                f"{was} with flow.{stored.kind}, but the function now uses flow.{kind}. Nothing was run. "
                f'Roll back, or give the new step another name, and write `flow.removed("{name}")` before it.'
            )
        if stored.arguments_digest != digest:
            if name in added and stored.added is None:
                raise FlowError(
                    f'{was} with other arguments, so flow.added("{name}") has taken an old step for the new '
                    f'one. Nothing was run. Give the change a name of its own, as in `flow.added("{name} 2")`.'
                )
            raise FlowError(
                f'{was} with other arguments. Nothing was run. Roll back, or write `flow.changed("{name}")` '
                "before it. The step is then not repeated."
            )

    def _suggest(self, stored: Step, name: str) -> str:
        removed = f'`flow.removed("{stored.name}")`'
        if any(later.name == name for later in self._steps[stored.position :]):
            return f"write {removed} in place of the old step. Reordered steps need a flow with a new name"
        return (
            f'write `if flow.added("{name}"):` around a new step, {removed} in place of an old one, or '
            f'`aliases=["{stored.name}"]` for a renamed one'
        )

    def has_added(self, name: str) -> bool:
        """Return whether the flow has not passed this place yet, or has passed it with the change ``name``.

        The next new step records the answer, because the change may begin with a step of another name.
        """
        stored = self.peek()
        if stored is not None and not stored.is_named(name):
            return False
        self._added.append(name)
        return True

    def skip_removed(self, name: str) -> Step | None:
        """Pass over the next step and return it, if it has this name."""
        self._removed.add(name)
        stored = self.peek()
        if stored is None or not stored.is_named(name):
            return None
        self._position += 1
        self._added.clear()
        return stored

    def accept_changed(self, name: str) -> None:
        """Let the next step have other arguments than its row, if it has this name."""
        self._changed = name

    def check_used_up(self) -> None:
        """Raise ``FlowError`` if the function has ended before the journal's last step."""
        if (unused := self.peek()) is not None:
            raise FlowError(
                f"Step {unused.position + 1} of {self._label} was {unused.name}, but the function now ends "
                f'before it. Roll back, or write `flow.removed("{unused.name}")` in its place.'
            )

    def write(self, step: Step) -> Step:
        """Add or change a step. The turn stores it when it ends."""
        self.written[step.position] = step = replace(step, triggered_at=self.since_us)
        return step

    def finish(
        self, step: Step, state: StepState, results: Sequence[StepResult] = (), *, since_us: int = 0
    ) -> Step:
        """End a step. ``since_us`` is the earliest time of everything that could have ended it."""
        self.since_us = max(self.since_us, since_us)
        outcome = encode_results(results) if results else None
        return self.write(replace(step, state=state, outcome=outcome))
