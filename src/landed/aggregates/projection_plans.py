"""Converts the entries of the log's feed to calls of a projection's functions. It does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain, groupby, repeat
from typing import Any, Final, NamedTuple
from uuid import UUID

from landed.aggregates.events import read_events
from landed.aggregates.model import ERASING, INTERNAL, Aggregate, Names
from landed.log.errors import UndecodableEventError
from landed.log.model import Batch, FeedEntry, FeedKind
from landed.ops import projection_cursors
from landed.ops.projection_cursors import AppliedVersion, ProjectionState
from landed.runtime.functions.options import FunctionLimits
from landed.runtime.functions.signatures import FunctionSpec

ERASED: Final = "<erased>"
"""The event name under which the functions for an erasure are registered."""

# --- What the application declared


@dataclass
class ProjectionDefinition:
    """The functions of a projection in this code."""

    name: str
    names: Names
    version: int
    reset: FunctionSpec
    limits: FunctionLimits
    aggregates: dict[UUID, Aggregate[Any, Any] | None] = field(default_factory=dict)
    """By type id. None if the function takes feed entries."""
    functions: dict[str, list[FunctionSpec]] = field(default_factory=dict)
    """By event type, such as ``card.redeemed``, or by type id."""
    handled: dict[str, str] = field(default_factory=dict)
    """See ``ProjectionState.handled``."""

    def add(self, source: Aggregate[Any, Any] | UUID, event: str, function: FunctionSpec) -> None:
        """Register a function. Several functions for one event run in the order of registration."""
        if isinstance(source, UUID):
            type_id = source
            event_type = str(source)
            self.aggregates[type_id] = None
        else:
            type_id = self.names.type_of(source.name)
            event_type = f"{source.name}.{event}"
            self.aggregates[type_id] = source
        self.handled[event_type] = str(type_id)
        functions = self.functions.setdefault(event_type, [])
        if not any(other.function is function.function for other in functions):
            functions.append(function)

    def is_recorded_in(self, state: ProjectionState) -> bool:
        """Return whether other deployed versions know all event types of this one."""
        return self.handled.keys() <= state.handled.keys()


# --- From feed entries to calls


class StopError(Exception):
    """The projection cannot pass its next entry.

    Args:
        reason: The description of the incident.
        may_pass: Whether the cause usually ends by itself, so that only a stall opens the incident.
        since_us: The time of the entry, if it is known.
    """

    def __init__(self, reason: str, *, may_pass: bool = False, since_us: int | None = None) -> None:
        super().__init__(reason)
        self.may_pass = may_pass
        self.since_us = since_us


class FunctionCall(NamedTuple):
    """One call of a projection's function."""

    function: FunctionSpec
    arguments: Iterator[object]
    """One for each attempt, because a function may change its event's ``object``."""


@dataclass(slots=True)
class PlannedWrite:
    """What one command's entries mean for a projection. It is applied in a single transaction."""

    after: int = 0
    at_us: int | None = None
    tenant: str | None = None
    about: str = ""
    calls: list[FunctionCall] = field(default_factory=list)
    versions: dict[bytes, AppliedVersion | None] = field(default_factory=dict)
    skipped: set[str] = field(default_factory=set)
    anchor: tuple[int, str] | None = None
    events: int = 0


def request_of(entry: FeedEntry) -> object:
    """Return a value that is equal for the entries of one command."""
    if entry.batch is not None and entry.batch.events[0].event_id is not None:
        return entry.batch.events[0].event_id
    return entry.position


def identify_entry(entry: FeedEntry) -> tuple[int, str]:
    """Return an entry's position, and a string that differs for another entry at that position."""
    time = None if entry.batch is None else entry.batch.server_ms
    return entry.position, f"{entry.key.packed.hex()}/{entry.kind.value}/{entry.version}@{time}"


class Planner:
    """A converter of feed entries to calls, which raises ``StopError`` instead of skipping any."""

    def __init__(
        self,
        definition: ProjectionDefinition,
        state: ProjectionState,
        applied: dict[bytes, AppliedVersion],
        *,
        has_tenants: bool,
    ) -> None:
        self._has_tenants = has_tenants
        self._definition = definition
        self._foreign = {*state.handled, *state.handled.values()}
        self._applied = applied

    def plan(self, entries: Iterable[FeedEntry]) -> Iterator[PlannedWrite]:
        """Yield the writes in log order."""
        for _, parts in groupby(entries, request_of):
            write = PlannedWrite()
            for entry in parts:
                part = self._plan_entry(entry)
                # A command may change a tenant's aggregate and a shared one.
                is_other_tenant = write.calls and part.calls and part.tenant != write.tenant
                # It writes each aggregate once, but a browser can reuse its event id.
                if is_other_tenant or entry.key.packed in write.versions:
                    yield write
                    write = PlannedWrite()
                write = merge_writes([write, part])
            yield write

    def _plan_entry(self, entry: FeedEntry) -> PlannedWrite:
        at_us = None if entry.batch is None else entry.batch.server_ms * 1000
        write = PlannedWrite(entry.position, at_us)
        type_id = entry.key.type
        definition = self._definition
        if type_id not in definition.aggregates:
            if type_id != INTERNAL:
                self._find_functions(write, str(type_id))
            return write
        aggregate = definition.aggregates[type_id]
        # The mark that begins an erasure changes no table, and nothing of its write will remain.
        if aggregate is None or entry.batch is None or entry.batch.events[0].type_major != ERASING:
            write.anchor = identify_entry(entry)
        if aggregate is None:
            write.about = str(entry.key)
            write.events = 1
            write.calls = [
                FunctionCall(function, repeat(entry))
                for function in self._find_functions(write, str(type_id))
            ]
        elif entry.batch is not None:
            try:
                self._plan_events(write, entry, entry.batch, aggregate)
            except UndecodableEventError as error:  # newer code may be able to decode it
                raise StopError(str(error), may_pass=True, since_us=write.at_us) from error
        elif entry.kind is FeedKind.DELETED and entry.key.packed in self._applied:
            _, id, tenant = self._applied.pop(entry.key.packed)
            write.tenant = tenant
            write.about = f"the erasure of a {aggregate.name}"
            write.versions[entry.key.packed] = None
            functions = self._find_functions(write, f"{aggregate.name}.{ERASED}")
            write.calls = [FunctionCall(function, repeat(id)) for function in functions]
            write.events = int(bool(functions))
            if self._has_tenants:
                write.versions |= projection_cursors.remember_tenant(write.tenant)
        return write

    def _plan_events(
        self, write: PlannedWrite, entry: FeedEntry, batch: Batch, aggregate: Aggregate[Any, Any]
    ) -> None:
        last_applied = self._applied.get(entry.key.packed)
        for event in read_events(self._definition.names, aggregate.name, entry.key, batch):
            stored = event.stored.event
            version = event.stored.version
            applied = last_applied.version if last_applied else 0
            if version != applied + 1:
                raise StopError(
                    f"The log has version {version} of {event.subject} after version {applied}, so it "
                    f"has lost events or was trimmed. {format_rebuild_hint(self._definition)}",
                    since_us=write.at_us,
                )
            last_applied = AppliedVersion(version, stored.id, stored.tenant)
            write.tenant = stored.tenant
            functions = self._find_functions(write, event.event_type)
            if functions:
                write.events += 1
            for function in functions:
                write.about = f"{event.event_type} of {event.subject}, version {version}"
                decode = partial(event.decode, aggregate)
                # Decode once now, so that an error stops the plan, and again for each retry.
                arguments = chain([decode()], iter(decode, None))
                write.calls.append(FunctionCall(function, arguments))
        if last_applied is not None:
            # The mark that begins an erasure has a number too.
            last_applied = last_applied._replace(version=batch.events[-1].event_seq)
            write.versions[entry.key.packed] = last_applied
            self._applied[entry.key.packed] = last_applied

    def _find_functions(self, write: PlannedWrite, event_type: str) -> Sequence[FunctionSpec]:
        """Return the functions for an event type, and record that it was skipped if there are none."""
        if functions := self._definition.functions.get(event_type):
            return functions
        if event_type in self._foreign:
            raise StopError(
                f"Another deployed version has a function for {event_type}, and this one has none. If you "
                f"removed it on purpose, the tables are out of date. {format_rebuild_hint(self._definition)}",
                may_pass=True,
                since_us=write.at_us,
            )
        write.skipped.add(event_type)
        return ()


def merge_writes(writes: Iterable[PlannedWrite]) -> PlannedWrite:
    """Return one write that applies all of these, in their order."""
    merged = PlannedWrite()
    for write in writes:
        merged.after = write.after
        merged.at_us = write.at_us or merged.at_us
        merged.anchor = write.anchor or merged.anchor
        merged.events += write.events
        merged.versions |= write.versions
        merged.skipped |= write.skipped
        if write.calls:
            merged.tenant = write.tenant
            merged.about = write.about
            merged.calls += write.calls
    return merged


def format_rebuild_hint(definition: ProjectionDefinition) -> str:
    """Return the sentence that names the command for a rebuild."""
    return f"Run `landed projection rebuild {definition.name} --app MODULE:APP`"
