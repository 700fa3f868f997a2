"""The check that the deployed code reads the stored events as they were meant, before it uses any aggregate.

Under a new name an aggregate would start empty, and under a new type a field would be converted. Neither
raises an error. So the log has a record of all earlier definitions, with which each process compares its own.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from typing import Any, Final
from uuid import UUID, uuid5

import msgspec

from landed.aggregates.field_types import describe_fields
from landed.aggregates.model import DEFINITIONS, EVENT, INTERNAL, Aggregate, Names, decode_envelope
from landed.aggregates.states import TIMEOUT_S
from landed.base.errors import ConfigurationError, LandedError
from landed.log.client.base import Log
from landed.log.errors import AggregateMissingError, VersionConflictError
from landed.log.ids import AggregateKey
from landed.log.model import Event, FeedRead, Part, Read, ReadFilters, Write

_LOG: Final = logging.getLogger("landed")


class _Definition(msgspec.Struct):
    """What has ever been defined under one aggregate's name."""

    is_shared: bool
    events: dict[str, dict[int, dict[str, str]]]
    """The types of each event's fields, by its stored name and its number of upcasts."""


_Record = dict[str, _Definition]
_Sample = dict[tuple[UUID, UUID], set[str]]
"""The names of events, by their application and their aggregates' type."""


class Definitions:
    """The comparison of an application's aggregates with the record in one open log.

    Args:
        log: The open log.
        names: The application's keys.
        aggregates: The kinds of aggregates by the bytes of their type id. More may be added later.
        has_tenants: Whether ``shared=`` decides an aggregate's keys.
    """

    def __init__(
        self,
        log: Log,
        names: Names,
        aggregates: Mapping[bytes, Aggregate[Any, Any]],
        *,
        has_tenants: bool,
    ) -> None:
        self._log = log
        self._names = names
        self._aggregates = aggregates
        self._has_tenants = has_tenants
        self._key = AggregateKey(names.org, INTERNAL, names.derive("definitions"))
        self._checked_count = 0

    @property
    def is_checked(self) -> bool:
        """Whether every aggregate that is defined so far has passed ``check``, and was recorded."""
        return self._checked_count == len(self._aggregates)

    async def check(self, *, may_record: bool = True) -> None:
        """Compare the definitions with the record, and add them to it.

        Raises:
            ConfigurationError: Stored events would be lost or change their meaning.
            LandedError: The log cannot be read.
        """
        aggregates = list(self._aggregates.values())
        while True:
            version, record = await self._read()
            merged = deepcopy(record)
            sampled = {} if record else await self._sample_types()
            await self._check_application_name(aggregates, sampled)
            for aggregate in aggregates:
                if aggregate.name not in record:
                    await self._check_new_name(aggregate, record, sampled)
                else:
                    change = next(self._find_changes(aggregate, record[aggregate.name]), None)
                    if change and await self._has_events(self._names.type_of(aggregate.name)):
                        raise ConfigurationError(change)
                _add(merged, aggregate)
            if not may_record:
                return
            if merged == record or await self._write(version, merged):
                self._checked_count = len(aggregates)
                return

    def _find_changes(self, aggregate: Aggregate[Any, Any], stored: _Definition) -> Iterator[str]:
        if self._has_tenants and stored.is_shared != aggregate._is_shared:
            yield (
                f"The aggregate {aggregate.name} has events with shared={stored.is_shared}, so each would "
                "start empty now. Restore that option."
            )
        for name, kind in aggregate._events.items():
            earlier = stored.events.get(name, {}).get(len(kind.__landed_upcasts__), {})
            for path, new in describe_fields(kind).items():
                if (old := earlier.get(path, new)) != new:
                    yield (
                        f"{kind.__name__}.{path} of the aggregate {aggregate.name} has changed from {old} to "
                        f"{new}, which can change the meaning of stored events. Restore the type, or append "
                        f"an upcast that converts them: class {kind.__name__}(Event, name={name!r}, "
                        "upcasts=[lambda old: {**old, FIELD: convert(old[FIELD])}])."
                    )

    async def _check_application_name(
        self, aggregates: list[Aggregate[Any, Any]], sampled: _Sample
    ) -> None:
        """Raise if the application has no events, and another name has events of one of its aggregates."""
        for (org, type_id), events in sampled.items():
            for aggregate in aggregates:
                is_same = type_id == uuid5(org, aggregate.name) and events <= set(aggregate._events)
                if is_same and org != self._names.org and not await self._has_events(None):
                    raise ConfigurationError(
                        f"The log has events of the aggregate {aggregate.name} under another application's "
                        "name, and none under this one. After a rename, every aggregate would start empty. "
                        "Restore the old name in Landed(...). If this is another application, give it a log "
                        "of its own, or another name for that aggregate."
                    )

    async def _check_new_name(
        self, aggregate: Aggregate[Any, Any], record: _Record, sampled: _Sample
    ) -> None:
        """Raise if an aggregate has no events, and one that is no longer defined has events like its own."""
        dropped = {
            self._names.type_of(name): (f"the aggregate {name}", set(stored.events))
            for name, stored in record.items()
        } or {
            type_id: ("another one", events)
            for (org, type_id), events in sampled.items()
            if org == self._names.org
        }
        for type_id, (subject, events) in dropped.items():
            if type_id.bytes in self._aggregates or not _are_alike(events, aggregate._events):
                continue
            own_type = self._names.type_of(aggregate.name)
            if await self._has_events(type_id) and not await self._has_events(own_type):
                raise ConfigurationError(
                    f"The aggregate {aggregate.name} is new, and has the events of {subject}, which is no "
                    f"longer defined. After a rename, every {aggregate.name} would start empty. Restore the "
                    "old name in store.aggregate(...). If this is another aggregate, define the old one too."
                )

    async def _sample_types(self) -> _Sample:
        """Return the names of the log's first events, for an application without a record."""
        types: _Sample = {}
        for entry in (await self._log.feed(FeedRead(0), timeout_s=TIMEOUT_S)).entries:
            if entry.batch is None:
                continue
            for event in entry.batch.events:
                if event.type_major == EVENT:
                    with suppress(ValueError, RecursionError):  # from another writer
                        name = decode_envelope(event.value).name
                        types.setdefault((entry.key.org, entry.key.type), set()).add(name)
        return types

    async def _has_events(self, type_id: UUID | None) -> bool:
        """Search the whole log. Only a definition that looks wrong needs this."""
        async for _ in self._log.aggregates(org=self._names.org, type=type_id):
            return True
        return False

    async def _read(self) -> tuple[int, _Record]:
        try:
            version = (await self._log.details(self._key, timeout_s=TIMEOUT_S)).version
        except AggregateMissingError:
            return 0, {}
        page = await self._log.read(Read(self._key, ReadFilters(version)), timeout_s=TIMEOUT_S)
        batch = page.batches[-1]
        return batch.version, msgspec.json.decode(batch.events[0].value, type=_Record)

    async def _write(self, version: int, record: _Record) -> bool:
        """Store the record. Return ``False`` if another process has changed it since ``version``."""
        event = Event.new(DEFINITIONS, msgspec.json.encode(record), client_seq=0, event_id=None)
        write = Write(self._names.client_id, (Part(self._key, (event,), version, True, False),))
        try:
            await self._log.write(write, timeout_s=TIMEOUT_S)
        except VersionConflictError:
            return False
        except LandedError as error:  # this process may only read, and the next one tries again
            _LOG.warning("The definitions of the aggregates were not recorded: %s", error)
        return True


def _are_alike(old: Collection[str], new: Collection[str]) -> bool:
    """Return whether two aggregates share most names of events. Unrelated ones may share ``created``."""
    return 2 * len(set(old) & set(new)) > min(len(old), len(new))


def _add(record: _Record, aggregate: Aggregate[Any, Any]) -> None:
    stored = record.setdefault(aggregate.name, _Definition(aggregate._is_shared, {}))
    stored.is_shared = aggregate._is_shared
    for name, kind in aggregate._events.items():
        by_upcasts = stored.events.setdefault(name, {})
        by_upcasts.setdefault(len(kind.__landed_upcasts__), {}).update(describe_fields(kind))
