"""Detection of renamed aggregate classes, which would otherwise silently lose their history."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from landed.aggregates.aggregate import Aggregate
from landed.aggregates.key_records import Names, event_of
from landed.log.client.log import Log
from landed.log.errors import AggregateMissingError
from landed.log.rules import Part, Read, Write
from landed.shared.errors import ConfigurationError, LandedError

_KINDS_TIMEOUT_S: Final = 5.0


class KnownKinds:
    """The names of the aggregate classes that have been written to an application's log."""

    def __init__(self, names: Names, log: Log) -> None:
        self._place = names.kinds()
        self._client_id = names.client_id
        self._log = log
        self._known: set[str] = set()

    async def check(self, kind: type[Aggregate]) -> None:
        """Check that a class is not a renamed one, before its first aggregate is read.

        Raises:
            ConfigurationError: The class is new to the log, and a stored class no longer exists.
            LandedError: The log cannot be read.
        """
        if kind._name in self._known:
            return
        with suppress(AggregateMissingError):
            page = await self._log.read(Read(self._place), timeout_s=_KINDS_TIMEOUT_S)
            self._known |= {one.value.decode() for batch in page.batches for one in batch.events}
        gone = sorted(self._known - {one._name for one in _all_of(Aggregate)})
        if gone and kind._name not in self._known:
            raise ConfigurationError(
                f"The log has no {kind._name} aggregates, but it has {gone[0]} aggregates, "
                "and no class has "
                f'that name. If the class was renamed, write `class {kind.__name__}(Aggregate, name="{gone[0]}")`. '
                f"Otherwise keep an empty `class {gone[0]}(Aggregate)`."
            )

    async def remember(self, kind: type[Aggregate]) -> None:
        """Record that the log contains this class. If that fails, the next write retries it."""
        if kind._name in self._known:
            return
        part = Part(self._place, (event_of(self._place, kind._name.encode()),), None, True, False)
        with suppress(LandedError):
            await self._log.write(Write(self._client_id, (part,)), timeout_s=_KINDS_TIMEOUT_S)
            self._known.add(kind._name)


def _all_of(kind: type[Aggregate]) -> Iterator[type[Aggregate]]:
    for one in kind.__subclasses__():
        yield one
        yield from _all_of(one)
