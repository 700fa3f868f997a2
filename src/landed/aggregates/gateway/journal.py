"""The journal of one client's uploads for one name, which makes each event commit at most once.

A journal is an aggregate of Landed's own. Each entry lists the ids of one upload, and is committed in the
same write as those events. That write expects the version of the client's cursor, so of all requests
with one cursor, only one can commit. An entry without ids makes a rejection final. A journal has no data
of events, and must never be trimmed or deleted.

A lookup reads only the journal. It therefore needs no access to the aggregate, costs nothing for a long
history, and still works after an erasure. It precedes every check of an event, so that a committed
event is never reported as rejected.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import aclosing, suppress
from functools import partial
from typing import Any, Final, NamedTuple, cast
from uuid import UUID, uuid4

from landed.aggregates.commands import CommandExecutor, build_erased_error, build_unavailable_error
from landed.aggregates.gateway.admission import Admitted, defer_for_fault, take_prefix, to_verdict
from landed.aggregates.model import EVENT, INTERNAL, UPLOAD, AggregateAddress, Names, Ref
from landed.aggregates.states import TIMEOUT_S, FoldedState, Folder
from landed.base import blocking
from landed.base.errors import ConfigurationError, Rejected
from landed.log.client.base import batches_of
from landed.log.commands.models import StateAt
from landed.log.errors import (
    AggregateClosedError,
    AggregateMissingError,
    UndecodableEventError,
    VersionConflictError,
)
from landed.log.ids import AggregateKey
from landed.log.model import Batch, Event, Part, Read, ReadFilters, Write
from landed.log.offline.protocol import DEFERRED_CODES, Upload, UploadResult, Verdict

LOOKUP_ENTRIES_MAX: Final = 1_000
LOOKUP_IDS_MAX: Final = 5_000
"""A lookup ends at either limit. The client's next request continues it."""
_CONFLICTS_MAX: Final = 10
_ID_BYTES: Final = 16
_CURSOR: Final = re.compile(r"([1-9][0-9]{0,15})\.[0-9a-f]{32}")


class UploadDestination(NamedTuple):
    """The aggregate that the application's ``key`` function has chosen."""

    ref: Ref[Any, Any]
    address: AggregateAddress


class Plan(NamedTuple):
    """What one upload asks the journal to commit."""

    destination: UploadDestination | None
    """It may be ``None`` if there are no events."""
    events: Sequence[Admitted]
    verdict: Verdict | None
    """The reason why the event after ``events`` is not among them, if there is one."""
    checked_version: int | None = None
    """The aggregate's version in the log that the application's check has seen."""

    def cut(self, count: int, verdict: Verdict | None = None) -> Plan:
        """Return the plan for the first ``count`` events. ``verdict`` is that of the next, if known."""
        if count >= len(self.events):
            return self
        return self._replace(events=self.events[:count], verdict=verdict)

    def shorten(self) -> Plan:
        """Return a plan that takes less time, so that another writer is less likely to come first."""
        return self.cut(len(self.events) // 4 + 1)


class StaleCheckError(Exception):
    """Nothing was written, and the events must be checked against the new state."""


class Journal:
    """The journal that one upload belongs to. Call its methods on the log's event loop.

    The upload's user and tenant must have been checked, because they decide whose journal it is.
    """

    def __init__(self, names: Names, upload: Upload) -> None:
        client = upload.tenant, upload.user, str(upload.device)
        self._upload = upload
        self._client_id = names.client_id
        self._key = AggregateKey(names.org, INTERNAL, names.derive("journal", *client, upload.name))
        self._version = 0

    async def look_up(self, executor: CommandExecutor) -> UploadResult | None:
        """Return what was committed after the upload's cursor, or ``None`` if the cursor is current."""
        epoch = executor.log._known_epoch()
        cursor = self._upload.cursor
        parsed = _CURSOR.fullmatch(cursor)
        self._version = int(parsed[1]) if parsed else 0
        entries = await self._read(executor, max(self._version, 1))
        if self._version and entries and _format_cursor(entries[0]) == cursor:
            del entries[0]
        elif self._version:  # the log was restored, so the cursor says nothing about this journal
            self._version = 0
            entries = await self._read(executor, 1)
        if not entries:
            return None
        await executor.log._confirm(epoch, TIMEOUT_S)
        ids = b"".join(entry.events[0].value for entry in entries)
        committed = [
            UUID(bytes=ids[offset : offset + _ID_BYTES]) for offset in range(0, len(ids), _ID_BYTES)
        ]
        return UploadResult(self._upload.device, _format_cursor(entries[-1]), committed)

    async def _read(self, executor: CommandExecutor, first: int) -> list[Batch]:
        read = Read(self._key, ReadFilters(first, first + LOOKUP_ENTRIES_MAX))
        batches = batches_of(read, partial(executor.log.read, timeout_s=TIMEOUT_S))
        entries = []
        count = 0
        with suppress(AggregateMissingError):
            async with aclosing(cast("Any", batches)):
                async for entry in batches:
                    entries.append(entry)
                    count += len(entry.events[0].value) // _ID_BYTES
                    if count >= LOOKUP_IDS_MAX:
                        break
        return entries

    async def append(self, executor: CommandExecutor, plan: Plan) -> UploadResult:
        """Commit events up to the first that the aggregate cannot take. Call ``look_up`` first.

        Raises:
            StaleCheckError: The aggregate has changed since the events were checked.
            LandedError: The outcome is unknown, or the log is busy.
        """
        destination = plan.destination
        keys = [destination.address.key] if destination else []
        held_locks = await executor.locks.acquire(keys, timeout_s=TIMEOUT_S)
        if held_locks is None:
            raise build_unavailable_error("Other clients are writing to the aggregate.")
        try:
            for _ in range(_CONFLICTS_MAX):
                try:
                    if destination is None or not plan.events:
                        return await self._record_verdict(executor, plan.verdict)
                    return await self._write_events(executor, destination, plan)
                except VersionConflictError:
                    if (missed_commits := await self.look_up(executor)) is not None:
                        return missed_commits
                    plan = plan.shorten()
        finally:
            executor.locks.release(held_locks)
        raise build_unavailable_error("The aggregate is being modified concurrently.")

    async def _write_events(
        self, executor: CommandExecutor, destination: UploadDestination, plan: Plan
    ) -> UploadResult:
        first_id = plan.events[0].id
        key = destination.address.key
        entry_id = uuid4()
        try:
            latest = await read_state(executor, destination)
        except Rejected as rejection:
            return await self._record_verdict(executor, to_verdict(first_id, rejection))
        if plan.checked_version not in (None, latest.version):
            raise StaleCheckError
        # On a thread, because the client chooses what there is to decode and to apply.
        plan, state = await blocking.to_thread(
            partial(_apply_prefix, executor.folder, destination, latest.state, plan)
        )
        if not plan.events:
            return await self._record_verdict(executor, plan.verdict)
        ids = [admitted.id for admitted in plan.events]
        # Not the client's id, which it could choose to equal that of another caller's command.
        new_events = [_build_event(admitted, entry_id) for admitted in plan.events]
        part = Part(key, tuple(new_events), latest.version, True, False)
        write = Write(self._client_id, (part, self._build_entry(entry_id, ids)))
        try:
            await executor.append(write, state)
        except AggregateClosedError:
            return await self._record_verdict(executor, to_verdict(first_id, build_erased_error()))
        return self._build_result(f"{self._version + 1}.{entry_id.hex}", ids, plan.verdict)

    async def _record_verdict(
        self, executor: CommandExecutor, verdict: Verdict | None
    ) -> UploadResult:
        """Move the cursor, so that no earlier request can commit the event after its verdict."""
        assert verdict is not None
        if verdict.code in DEFERRED_CODES and not self._upload.tried:
            # The client repeats a deferred event at each sync, so do not add an entry each time.
            return self._build_result(self._upload.cursor, [], verdict)
        entry_id = uuid4()
        write = Write(self._client_id, (self._build_entry(entry_id, []),))
        await executor.log.write(write, timeout_s=TIMEOUT_S)
        return self._build_result(f"{self._version + 1}.{entry_id.hex}", [], verdict)

    def _build_entry(self, entry_id: UUID, ids: Sequence[UUID]) -> Part:
        value = b"".join([id.bytes for id in ids])
        entry = Event.new(UPLOAD, value, client_seq=0, event_id=entry_id)
        return Part(self._key, (entry,), self._version, True, False)

    def _build_result(self, cursor: str, ids: list[UUID], verdict: Verdict | None) -> UploadResult:
        if verdict is not None and verdict.code in DEFERRED_CODES:
            return UploadResult(self._upload.device, cursor, ids, deferred=verdict)
        return UploadResult(self._upload.device, cursor, ids, rejected=verdict)


def _format_cursor(entry: Batch) -> str:
    """Return the cursor after an entry. A version recurs after a restore, but its id does not."""
    entry_id = entry.events[0].event_id
    assert entry_id is not None
    return f"{entry.version}.{entry_id.hex}"


def _build_event(admitted: Admitted, id: UUID | None) -> Event:
    """Return an admitted event as the log stores it."""
    return Event.new(EVENT, admitted.value, client_seq=0, event_id=id, event_ms=admitted.saved_ms)


async def read_state(
    executor: CommandExecutor, destination: UploadDestination
) -> StateAt[FoldedState]:
    """Return an aggregate's current state.

    Raises:
        Rejected: The aggregate was erased, or this code cannot read it, which defers the event.
    """
    address = destination.address
    try:
        return await executor.read_latest(address.key)
    except UndecodableEventError as error:
        detail = f"The server cannot read the current state of the {address.aggregate.name}."
        raise defer_for_fault(error, detail) from None


def _apply_prefix(
    folder: Folder, destination: UploadDestination, state: FoldedState, plan: Plan
) -> tuple[Plan, FoldedState]:
    """Return the part of a plan that the aggregate takes in one step, and the state after it."""
    count = 0
    for admitted in take_prefix(plan.events):
        try:
            destination.ref._check(state.version)
            state = apply_event(folder, destination, state, admitted)
        except Rejected as rejection:
            return plan.cut(count, to_verdict(admitted.id, rejection)), state
        count += 1
    return plan.cut(count), state


def apply_event(
    folder: Folder, destination: UploadDestination, state: FoldedState, admitted: Admitted
) -> FoldedState:
    """Return the state after a new event. Raise ``Rejected`` if it would make the aggregate unreadable."""
    address = destination.address
    try:
        return folder.fold(state, _build_event(admitted, None), address.key)
    except (ConfigurationError, UndecodableEventError) as error:
        name = address.aggregate.name
        detail = f"The event cannot be applied to the current state of the {name}."
        raise defer_for_fault(error, detail) from None
