"""The record of an application's names in its log, and the comparison of a release with it.

The log has only hashes of these names. After a rename, every aggregate would seem new, and every key
unused. ``ops/releases.py`` does the same for functions, in the application's database.

A record is an aggregate of Landed's own, whose last event is its current value. Like a receipt, it
reaches no handler or projection of any release.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final, Generic, TypeVar
from uuid import UUID

import msgspec
from msgspec import Struct

from landed._internal.config import environment_flag
from landed._internal.errors import ConfigurationError, LandedError
from landed.aggregates.model import INTERNAL, NAMES, Names
from landed.aggregates.shared_log import SharedLog
from landed.aggregates.states import TIMEOUT_S
from landed.log.client.base import Log
from landed.log.errors import (
    AggregateMissingError,
    NoFeedError,
    NotAllowedError,
    VersionConflictError,
)
from landed.log.ids import AggregateKey
from landed.log.limits import PAGE_EVENTS_MAX
from landed.log.model import Event, FeedRead, Part, Read, ReadFilters, Write
from landed.ops.releases import TENANTS, is_unimported, with_confirmation

T = TypeVar("T")

SEARCH_S: Final = 10.0
"""How long a release that looks like a rename searches the feed for data under a name."""
_HIDDEN_PAUSE_S: Final = 0.05
_CONFLICTS_MAX: Final = 10
_APPLICATIONS: Final = AggregateKey(INTERNAL, INTERNAL, INTERNAL)
"""The record of all applications in a log, each with the names of its aggregates."""
_LOG: Final = logging.getLogger("landed")


class Declaration(Struct, frozen=True, omit_defaults=True):
    """What is known of one name."""

    has_tenants: bool = False
    """Whether a tenant is part of its ids."""
    module: str = ""
    """Distinguishes a deleted declaration from one that a process has not imported."""


class _Record(Struct):
    """The names of one application."""

    declarations: dict[str, Declaration] = {}
    """By kind and name, such as ``aggregate card``."""
    started: set[str] = set()
    """The digests of all releases that have started."""
    confirmed: dict[str, bool] = {}
    """The names that may be dropped or changed, each with its ``has_tenants`` at that time."""


class _Stored(Generic[T]):
    """The value of one record in an open log."""

    def __init__(self, log: Log, key: AggregateKey, kind: type[T]) -> None:
        self._log = log
        self._key = key
        self._kind = kind
        self._version = 0

    async def read(self) -> T:
        """Return the current value, which is empty if none is stored or it is unreadable."""
        # Any writer of the log can append to a record, which must not stop the application.
        with suppress(AggregateMissingError, msgspec.DecodeError, UnicodeDecodeError):
            version = (await self._log.details(self._key, timeout_s=TIMEOUT_S)).version
            read = Read(self._key, ReadFilters(version, version))
            for batch in (await self._log.read(read, timeout_s=TIMEOUT_S)).batches:
                self._version = batch.version
                return msgspec.json.decode(batch.events[0].value, type=self._kind)
        return msgspec.json.decode(b"{}", type=self._kind)

    async def update(self, change: Callable[[T], None], names: Names) -> None:
        """Apply ``change`` to the current value, and store the result if it differs."""
        for conflicts in range(_CONFLICTS_MAX + 1):
            value = await self.read()
            before = msgspec.json.encode(value, order="sorted")
            change(value)
            if (content := msgspec.json.encode(value, order="sorted")) == before:
                return
            event = Event.new(NAMES, content, client_seq=0, event_id=None)
            part = Part(self._key, (event,), self._version, True, False)
            try:
                await self._log.write(Write(names.client_id, (part,)), timeout_s=TIMEOUT_S)
            except VersionConflictError:
                if conflicts == _CONFLICTS_MAX:
                    raise
            else:
                return


class ReleaseCheck:
    """The names that one process has declared, and their comparison with the log's record.

    Args:
        application: The application's name.
        names: Its keys.
        log: Its log.
        has_tenants: Whether it has tenants.
        is_in_harness: Returns whether a test drives it. The log may then have other tests' events.
    """

    def __init__(
        self,
        application: str,
        names: Names,
        log: SharedLog,
        *,
        has_tenants: bool,
        is_in_harness: Callable[[], bool],
    ) -> None:
        self._application = application
        self._is_in_harness = is_in_harness
        self._names = names
        self._log = log
        self._key = AggregateKey(names.org, INTERNAL, names.derive("names"))
        self._declarations = {TENANTS: Declaration(has_tenants)}
        self._checked = self._declarations

    def declare(self, name: str, declaration: Declaration) -> None:
        """Add a name such as ``aggregate card``. It is checked before the log's next use."""
        self._declarations = {**self._declarations, name: declaration}
        self._log.is_guarded = False

    # --- At startup

    @asynccontextmanager
    async def guard(self, *, is_startup: bool = False) -> AsyncIterator[None]:
        """Check this release, and record it if the block, which has the other checks, succeeds.

        At startup, a log that cannot be read is no error. Its first use repeats the check.

        Raises:
            ConfigurationError: The release looks like a rename. It is allowed in development.
            LandedError: The log cannot be read.
        """
        declarations = self._declarations
        is_due = self._checked is not declarations and not (
            self._log.is_in_memory or self._is_in_harness()
        )
        problems = []
        try:
            if is_due and not environment_flag("LANDED_DEV"):
                problems = await self._log.visit(self._find_problems, may_create=True)
        except LandedError:
            if not is_startup:
                raise
            is_due = False
        if problems:
            raise ConfigurationError("\n".join(problems))
        yield
        if not is_due:
            return
        try:
            await self._log.visit(self._record, may_create=True)
        except LandedError as error:  # this process may have the right to read only
            _LOG.warning("This release's names were not recorded in the event log: %s", error)
            if is_startup:
                return
        self._checked = declarations

    async def _record(self, log: Log) -> None:
        stored = _Stored(log, self._key, _Record)
        if self._digest() not in (await stored.read()).started:
            # First, because no later start of this release would repeat it.
            with suppress(NotAllowedError):
                applications = _Stored(log, _APPLICATIONS, dict[str, set[str]])
                await applications.update(self._enlist, self._names)
        await stored.update(self._add_release, self._names)

    def _enlist(self, applications: dict[str, set[str]]) -> None:
        applications.setdefault(self._application, set()).update(self._list("aggregate"))

    def _add_release(self, record: _Record) -> None:
        # A release that has started before drops nothing, because a newer one may run beside it.
        if self._digest() not in record.started:
            record.started.add(self._digest())
            record.declarations = {
                name: old for name, old in record.declarations.items() if is_unimported(old.module)
            }
            # Otherwise a confirmation that was never used would apply to a much later release.
            for name, declaration in self._declarations.items():
                if record.confirmed.get(name) == declaration.has_tenants:
                    del record.confirmed[name]
        record.declarations.update(self._declarations)

    def _digest(self) -> str:
        release = sorted((name, new.has_tenants) for name, new in self._declarations.items())
        return hashlib.sha256(msgspec.json.encode(release)).hexdigest()[:16]

    def _list(self, kind: str) -> set[str]:
        return {name for name in self._declarations if name.startswith(f"{kind} ")}

    # --- The comparison

    async def find_problems(self) -> list[str]:
        """Return how this release would lose sight of stored data, each with its fix. Writes nothing.

        A release that has started before has no problems, because a restart or a rollback must work.
        """
        return await self._log.visit(self._find_problems, may_create=False)

    async def _find_problems(self, log: Log) -> list[str]:
        record = await _Stored(log, self._key, _Record).read()
        if self._digest() in record.started:
            return []
        if not record.started:
            return await self._check_new_application(log, record)
        return [
            with_confirmation(problem, name)
            for name, old in sorted(record.declarations.items())
            if record.confirmed.get(name) != old.has_tenants
            and (problem := self._check_name(name, old, record))
            and await self._search_data(log, name) is not False
        ]

    def _check_name(self, name: str, old: Declaration, record: _Record) -> str | None:
        kind, _, stored_name = name.partition(" ")
        new = self._declarations.get(name)
        if new is None:
            added = ", ".join(sorted(self._list(kind) - record.declarations.keys()))
            if not added or is_unimported(old.module):
                return None
            risk = "hide its events" if kind == "aggregate" else "apply its events again"
            return (
                f"The application no longer has {name}, and now has {added}. This looks like a rename, "
                f'which would {risk}. If it is one, keep the name: store.{kind}("{stored_name}", …).'
            )
        if new.has_tenants == old.has_tenants:
            return None
        if name == TENANTS:
            return (
                f"Tenants were {'on' if old.has_tenants else 'off'}. A tenant is part of the id of every "
                "aggregate and key, so this release would hide stored events. Keep tenants= as it was."
            )
        if record.declarations[TENANTS] != self._declarations[TENANTS]:
            return None  # that is the one problem
        return (
            f"The option shared= of {name} has changed. It is part of every id, so this release would "
            f"hide its events. Keep it: shared={not old.has_tenants}."
        )

    async def _check_new_application(self, log: Log, record: _Record) -> list[str]:
        others = [
            (other, common)
            for other, common in (await self._find_namesakes(log)).items()
            if f"application {other}" not in record.confirmed
        ]
        # An application that has data is not new, although an older Landed has recorded nothing.
        if not others or await self._search_data(log, f"application {self._application}"):
            return []
        return [
            with_confirmation(
                f"The application {self._application!r} is new in this log, and {other!r} also has "
                f"{', '.join(sorted(common))}. This looks like a rename, which would hide all events "
                f'and used keys. If it is one, keep the name: Landed("{other}", …).',
                f"application {other}",
            )
            for other, common in others
        ]

    async def _find_namesakes(self, log: Log) -> dict[str, set[str]]:
        """Return the other applications that have some of this one's aggregate names, with those names."""
        try:
            applications = await _Stored(log, _APPLICATIONS, dict[str, set[str]]).read()
        except NotAllowedError:  # such a key works for one name only, so a rename fails anyway
            return {}
        return {
            other: common
            for other, aggregates in sorted(applications.items())
            if other != self._application and (common := aggregates & self._list("aggregate"))
        }

    async def _search_data(self, log: Log, name: str) -> bool | None:
        """Return whether the log has data of an aggregate, or for any other name, of the application.

        Return ``None`` if that is unknown, because the log has no feed or the search took too long.
        """
        kind, _, stored_name = name.partition(" ")
        type_id: UUID | None = self._names.type_of(stored_name) if kind == "aggregate" else None
        deadline_s = time.monotonic() + SEARCH_S
        after = 0
        end = None
        with suppress(NoFeedError):
            while time.monotonic() < deadline_s:
                page = await log.feed(FeedRead(after, PAGE_EVENTS_MAX), timeout_s=TIMEOUT_S)
                for key in (entry.key for entry in page.entries if entry.key != self._key):
                    if key.org == self._names.org and type_id in (None, key.type):
                        return True
                if end is None:  # only a read tells PostgreSQL's engine where the log ends
                    end = (await log.info(timeout_s=TIMEOUT_S)).position
                after = page.next_after
                if after >= end:
                    return False
                if page.is_at_end:  # an open transaction hides the rest
                    await asyncio.sleep(_HIDDEN_PAUSE_S)
        return None

    # --- ``landed admin remove-handler``

    async def confirm(self, name: str) -> bool:
        """Let the next release drop or change a name. Return whether the log has recorded that name."""
        if name != TENANTS and not name.startswith(("aggregate ", "projection ", "application ")):
            return False

        async def confirm_in(log: Log) -> bool:
            stored = _Stored(log, self._key, _Record)
            namesakes = await self._find_namesakes(log)
            known = {f"application {other}": Declaration() for other in namesakes}
            old = (known | (await stored.read()).declarations).get(name)
            if old is not None:
                confirmation = {name: old.has_tenants}
                await stored.update(
                    lambda record: record.confirmed.update(confirmation), self._names
                )
            return old is not None

        return await self._log.visit(confirm_in, may_create=False)
