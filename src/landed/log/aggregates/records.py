"""Internal records in the log: idempotency keys, stored responses, class names, and their erasure.

Every write also creates a *key record*. This is an aggregate whose id is derived from the caller
and the idempotency key, with one event that holds the response. It is written with expected version
0, so a key is committed at most once across all replicas. A retry reads the response from it.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Final, NamedTuple
from uuid import UUID, uuid5

import msgspec

from landed._internal.errors import ConfigurationError, LandedError
from landed._internal.tenants import format_subject, scoped, split_scoped
from landed.log.aggregates.base import HASH_MARK, Aggregate, find_direct_uuid
from landed.log.client.base import Log
from landed.log.errors import AggregateMissingError, VersionConflictError
from landed.log.ids import AggregateKey, ClientId, EventId, dashed_uuid
from landed.log.model import (
    Batch,
    Delete,
    DeletePart,
    Event,
    FeedRead,
    Part,
    Read,
    ReadFilters,
    Trim,
    Write,
)

# --- The layout of an application's aggregates and idempotency keys in the log.

KEY_RECORDS: Final = UUID("6c616e64-6564-4000-8000-00000000006b")
"""The aggregate type of key records and of Landed's other internal records."""
_APPLICATIONS: Final = UUID("6c616e64-6564-4000-8000-000000000000")
EVENT_TYPE: Final = 1
_KEY_TYPE: Final = 2
_CACHE_SIZE: Final = 10_000
"""Size of the caches of aggregate keys. Computing a key takes two hashes."""


def is_key_record(key: AggregateKey) -> bool:
    """Return whether a log key holds Landed's internal data instead of the application's events.

    Internal data includes idempotency records and snapshots. Most consumers of the log should skip
    it.
    """
    return key.type == KEY_RECORDS


class Address(NamedTuple):
    """The identity of a typed aggregate."""

    kind: type[Aggregate]
    id: str
    tenant: str | None = None
    """None if the application has no tenants, or all of them share the class."""


class KeyRecord(msgspec.Struct, frozen=True, array_like=True):
    """The record stored for an idempotency key: the request's fingerprint and its response."""

    fingerprint: bytes
    response: bytes | None
    """None if the response was erased."""


_ENCODE: Final = msgspec.msgpack.Encoder().encode
_DECODE: Final = msgspec.msgpack.Decoder(KeyRecord).decode


class Names:
    """A builder of the keys under which an application's data is stored in the event log.

    It derives them from aggregate names and idempotency keys. The derivation must never change, or
    stored data would no longer be found.
    """

    def __init__(self, application: str) -> None:
        self.org = uuid5(_APPLICATIONS, application)
        self.client_id = ClientId(self.org)
        self.aggregate = lru_cache(_CACHE_SIZE)(self._aggregate)
        """Returns the key for a class name, an id and a tenant. Its type depends only on the class."""
        self.mentions = lru_cache(_CACHE_SIZE)(self._mentions)
        """The list of requests that read an aggregate without changing it, which erasure needs."""

    def _aggregate(self, kind: str, id: str, tenant: str | None = None) -> AggregateKey:
        if (found := find_direct_uuid(id, tenant)) is None:
            digest = uuid5(self.org, f"{tenant or ''}/{kind}/{dashed_uuid(id) or id}")
            found = UUID(bytes=digest.bytes[: -len(HASH_MARK)] + HASH_MARK)
        return AggregateKey(self.org, uuid5(self.org, kind), found)

    def key_of(self, address: Address) -> AggregateKey:
        """Return the log key of a typed aggregate."""
        return self.aggregate(address.kind._name, address.id, address.tenant)

    def key_record(self, scope: str, key: str) -> AggregateKey:
        """Return the log key under which the record for a caller's idempotency key is stored."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"{len(scope)}:{scope}:{key}"))

    def owns(self, key: AggregateKey) -> bool:
        """Return whether a log key belongs to this application, not to another that shares the log."""
        return key.org == self.org

    def purge_cursor(self) -> AggregateKey:
        """Return the log key that stores how far the cleanup of old responses has progressed."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, "purged responses"))

    def kinds(self) -> AggregateKey:
        """Return the log key under which the application's aggregate class names are stored."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, "kinds"))

    def snapshots(self, place: AggregateKey) -> AggregateKey:
        """Return the log key for the saved state copies (snapshots) of the aggregate at ``place``."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"snapshots/{place}"))

    def trims(self, place: AggregateKey) -> AggregateKey:
        """Return the log key that lists the versions from which the aggregate can be replayed."""
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"trims/{place}"))

    def _mentions(self, place: AggregateKey) -> AggregateKey:
        return AggregateKey(self.org, KEY_RECORDS, uuid5(self.org, f"mentions/{place}"))


def mention_part(mentions: AggregateKey, record: AggregateKey) -> Part:
    """Build a log entry that notes that a request read an aggregate without changing it.

    The request's stored response may contain the aggregate's data. This entry lets Landed find and
    erase that response when the aggregate is erased.
    """
    return Part(mentions, (event_of(record, b""),), None, True, False)


def record_part(record: AggregateKey, stored: KeyRecord) -> Part:
    """Build the log entry that stores a request's fingerprint and response for retries.

    A write that includes this entry fails entirely if the idempotency key already has a record.
    """
    return Part(record, (event_of(record, _ENCODE(stored), type_major=_KEY_TYPE),), 0, True, False)


def erased_record_part(record: AggregateKey, stored: KeyRecord) -> Part:
    """Build the log entry that replaces an idempotency key's record to erase its response.

    The new record has only the request's fingerprint.
    """
    event = event_of(record, _ENCODE(KeyRecord(stored.fingerprint, None)), type_major=_KEY_TYPE)
    return Part(record, (event,), 1, False, False)


def is_key(event: Event) -> bool:
    """Return whether a log event holds the record of an idempotency key, not application data."""
    return event.type_major == _KEY_TYPE


def read_record(event: Event) -> KeyRecord:
    """Decode the idempotency record that an event contains."""
    return _DECODE(event.value)


def event_of(
    record: AggregateKey, value: bytes, *, type_major: int = EVENT_TYPE, event_ms: int = 0
) -> Event:
    """Build a log event with the payload ``value`` and the event id ``record.id``.

    ``record`` is usually the log key of a request's idempotency record. The event id then shows
    which request wrote the event.
    """
    return Event.new(
        type_major, value, client_seq=0, event_id=EventId(record.id), event_ms=event_ms
    )


# --- Detection of renamed aggregate classes, which would otherwise silently lose their history.

_KINDS_TIMEOUT_S: Final = 5.0


class KnownKinds:
    """The names of the aggregate classes that have been written to an application's log."""

    def __init__(self, names: Names, log: Log) -> None:
        self._place = names.kinds()
        self._client_id = names.client_id
        self._log = log
        self._known: set[str] = set()

    async def check(self, address: Address) -> None:
        """Check that a class was not renamed and has not changed its tenancy. Both hide its events.

        Raises:
            ConfigurationError: The log has no aggregates of this class, but has aggregates under a
                class name that the application no longer defines. Or it has them with tenants and
                the address has none, or the reverse.
            LandedError: The event log cannot be read.
        """
        kind = address.kind
        if _stored_name(address) in self._known:
            return
        with suppress(AggregateMissingError):
            page = await self._log.read(Read(self._place), timeout_s=_KINDS_TIMEOUT_S)
            self._known |= {one.value.decode() for batch in page.batches for one in batch.events}
        if _stored_name(address) in self._known:
            return
        names = {split_scoped(name)[0] for name in self._known}
        if kind._name in names:
            stored, fix = (
                ("without", "Add") if address.tenant else ("with", "Pass tenants=, remove")
            )
            raise ConfigurationError(
                f"The log's {kind._name} aggregates were stored {stored} a tenant, so this release "
                f"would not find them. {fix} shared=True in `class {kind.__name__}(Aggregate, ...)`, "
                "or give the class a new name= to start without history."
            )
        if gone := sorted(names - {one._name for one in _all_of(Aggregate)}):
            raise ConfigurationError(
                f"The log has no {kind._name} aggregates, but it has {gone[0]} aggregates, and no "
                "class has that name. If the class was renamed, "
                f'write `class {kind.__name__}(Aggregate, name="{gone[0]}")`. '
                f"Otherwise keep an empty `class {gone[0]}(Aggregate)`."
            )

    async def remember(self, address: Address) -> None:
        """Store an aggregate class's name in the event log, so that a later rename can be detected.

        Log errors are ignored, and the next call tries again.
        """
        if (name := _stored_name(address)) in self._known:
            return
        part = Part(self._place, (event_of(self._place, name.encode()),), None, True, False)
        with suppress(LandedError):
            await self._log.write(Write(self._client_id, (part,)), timeout_s=_KINDS_TIMEOUT_S)
            self._known.add(name)


def _stored_name(address: Address) -> str:
    return scoped(address.kind._name, address.tenant and "tenants")


def _all_of(kind: type[Aggregate]) -> Iterator[type[Aggregate]]:
    for one in kind.__subclasses__():
        yield one
        yield from _all_of(one)


# --- Purging of expired responses. Their idempotency keys are retained permanently.

TIMEOUT_S: Final = 5.0
"""Timeout for one read or write."""


class ResponsePurger:
    """A cleanup task that erases old responses, which were stored for retried requests.

    It saves its position in the log, so each run continues where the last one stopped.
    """

    def __init__(self, names: Names, log: Log) -> None:
        self._names = names
        self._log = log
        self._place = names.purge_cursor()

    async def erase(self, before_ms: int) -> int:
        """Erase the responses stored before ``before_ms`` and return their number.

        ``before_ms`` is Unix time in milliseconds on the log's clock. Several processes may call
        this concurrently.

        Raises:
            LandedError: The log failed. Retry the call.
        """
        after, erased, is_done = await self._load_cursor(), 0, False
        while not is_done:
            page = await self._log.feed(FeedRead(after), timeout_s=TIMEOUT_S)
            began_after = after
            for entry in page.entries:
                if entry.batch is not None and entry.batch.server_ms >= before_ms:
                    is_done = True
                    break
                if entry.batch is not None and self._names.owns(entry.key):
                    erased += await erase_response(self._log, entry.key, entry.batch)
                after = entry.position
            else:
                after, is_done = page.next_after, page.is_at_end
            if after != began_after:
                await self._save_cursor(after)
        return erased

    async def _load_cursor(self) -> int:
        try:
            last = (await self._log.details(self._place, timeout_s=TIMEOUT_S)).version
        except AggregateMissingError:
            return 0
        page = await self._log.read(Read(self._place, ReadFilters(last)), timeout_s=TIMEOUT_S)
        return int(page.batches[0].events[0].value)

    async def _save_cursor(self, position: int) -> None:
        part = Part(self._place, (event_of(self._place, b"%d" % position),), None, True, False)
        await self._log.write(Write(self._names.client_id, (part,)), timeout_s=TIMEOUT_S)


async def erase_response(log: Log, record: AggregateKey, batch: Batch) -> bool:
    """Erase the response stored for an idempotency key, and keep the request's fingerprint.

    ``record`` is the log key of the idempotency record, and ``batch`` is its content as read from
    the log.

    Returns:
        Whether ``batch`` contained a response to erase.

    Raises:
        LandedError: A request to the event log failed. Retry the call.
    """
    if not is_key(batch.events[0]) or (stored := read_record(batch.events[0])).response is None:
        return False
    with suppress(VersionConflictError):  # already superseded, but possibly not trimmed yet
        emptied = Write(batch.client_id, (erased_record_part(record, stored),))
        await log.write(emptied, timeout_s=TIMEOUT_S)
    await log.trim(Trim(record, 2, batch.client_id), timeout_s=TIMEOUT_S)
    return True


# --- Erasure of one aggregate, including its events, its snapshots and the related responses.

_ERASE_TIMEOUT_S: Final = 10.0
"""Timeout for one read or write."""


class StoredAggregate(NamedTuple):
    """The log data to delete when erasing an aggregate: events, snapshots and responses."""

    name: str
    """The class name and the id, for example ``Card/7``."""
    deletions: tuple[DeletePart, ...]
    """Its snapshots, its mentions and the aggregate itself, at the versions that were read."""
    events: int
    records: frozenset[AggregateKey]
    """The stored responses of all requests that took the aggregate."""


async def find_aggregate(
    log: Log, application: str, name: str, tenant: str | None = None
) -> StoredAggregate | None:
    """Find an aggregate by a name such as ``card/7``, or return None.

    The class name is case-insensitive. With ``tenant``, or a name such as ``acme:card/7``, shared
    aggregates are not found.

    Raises:
        ConfigurationError: Each tenant has its own aggregates of this class, and none was named.
        LandedError: The log cannot be read.
    """
    names = Names(application)
    wanted, _, id = name.partition("/")
    kinds = {
        one.value.decode()
        for batch in await read_remaining(log, names.kinds())
        for one in batch.events
    }
    prefix, colon, rest = wanted.partition(":")
    is_class = wanted.lower() in {split_scoped(kind)[0].lower() for kind in kinds}
    if colon and not is_class and tenant in (None, prefix):
        wanted, tenant = rest, prefix
    # Only commands record a class's name, so a class that only devices write is not listed.
    for kind, has_tenants in [*map(split_scoped, sorted(kinds)), (wanted, tenant)]:
        if not id or kind.lower() != wanted.lower() or (tenant and not has_tenants):
            continue
        if has_tenants and tenant is None:
            raise ConfigurationError(f"Each tenant has its own {kind}. Pass --tenant NAME.")
        place = names.aggregate(kind, id, tenant)
        mentions, snapshots = names.mentions(place), names.snapshots(place)
        found = {key: await read_remaining(log, key) for key in (place, mentions, snapshots)}
        if any(found.values()):
            records = {
                AggregateKey(place.org, KEY_RECORDS, one.event_id)
                for batch in found[place] + found[mentions]
                for one in batch.events
                if one.event_id is not None
            }
            # A later request that only reads the erased id must still be able to store its response.
            deletions = tuple(
                DeletePart(key, batches[-1].version, key == mentions, allow_continuation=False)
                for key, batches in found.items()
                if batches
            )
            events = sum(len(batch.events) for batch in found[place])
            return StoredAggregate(
                format_subject(f"{kind}/{id}", tenant), deletions, events, frozenset(records)
            )
    return None


async def erase_aggregate(log: Log, application: str, stored: StoredAggregate) -> None:
    """Delete an aggregate's events and snapshots, and erase stored responses that involve it.

    The aggregate's id cannot be used again, so an application process that still has the aggregate
    cached cannot recreate it. An interrupted call can safely be repeated.

    Raises:
        VersionConflictError: The aggregate changed after ``find_aggregate`` returned ``stored``.
            Call ``find_aggregate`` again.
        LandedError: A request to the event log failed. Retry the call.
    """
    for record in sorted(stored.records, key=str):
        for batch in await read_remaining(log, record):
            await erase_response(log, record, batch)
    await log.delete(
        Delete(Names(application).client_id, stored.deletions), timeout_s=_ERASE_TIMEOUT_S
    )


async def is_erased(log: Log, place: AggregateKey) -> bool:
    """Return whether an aggregate was deleted, and can never be written again."""
    with suppress(AggregateMissingError):
        details = await log.details(place, timeout_s=TIMEOUT_S)
        return details.is_deleted and not details.allow_recreate
    return False


async def read_remaining(log: Log, place: AggregateKey) -> list[Batch]:
    """Read the event batches that the log still stores for an aggregate.

    The result is empty if the aggregate was deleted or never existed.
    """
    found: list[Batch] = []
    with suppress(AggregateMissingError):
        details = await log.details(place, timeout_s=_ERASE_TIMEOUT_S)
        next_version = None if details.is_deleted else details.first_version
        while next_version is not None:
            page = await log.read(
                Read(place, ReadFilters(next_version)), timeout_s=_ERASE_TIMEOUT_S
            )
            found += page.batches
            next_version = page.next_version
    return found
