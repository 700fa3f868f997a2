"""Purging of expired responses. Their idempotency keys are retained permanently."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from landed.aggregates.key_records import Names, erased_record_part, event_of, is_key, read_record
from landed.log.client.log import Log
from landed.log.errors import AggregateMissingError, VersionConflictError
from landed.log.rules import Batch, FeedRead, Part, Read, ReadFilters, Trim, Write
from landed.shared.ids import AggregateKey

TIMEOUT_S: Final = 5.0
"""Timeout for one read or write."""


class ResponsePurger:
    """Erases an application's old responses, resuming from a stored feed position."""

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
    """Erase the response in a key record and retain its fingerprint.

    Returns:
        False if the batch is not a key record or has no response.

    Raises:
        LandedError: The log failed. Retry the call.
    """
    if not is_key(batch.events[0]) or (stored := read_record(batch.events[0])).response is None:
        return False
    with suppress(VersionConflictError):  # already superseded, but possibly not trimmed yet
        emptied = Write(batch.client_id, (erased_record_part(record, stored),))
        await log.write(emptied, timeout_s=TIMEOUT_S)
    await log.trim(Trim(record, 2, batch.client_id), timeout_s=TIMEOUT_S)
    return True
