"""Iteration over paginated reads and listings."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Final

from landed.log.client.validation import from_the_start
from landed.log.errors import ConnectionLostError, LogRejectedError, RemoteProtocolError
from landed.log.protocol.messages import ListAggregates, ListedAggregates
from landed.log.rules import Batch, Page, Read
from landed.shared.ids import AggregateKey

NO_SUCH_SHARD: Final = 9002
RESUMES_MAX: Final = 3
"""Maximum consecutive reconnects without receiving a page. A server restart causes one."""


async def aggregates_of(
    wanted: ListAggregates, fetch: Callable[[ListAggregates], Awaitable[ListedAggregates]]
) -> AsyncIterator[tuple[AggregateKey, int]]:
    """Yield each existing aggregate and its version once, shard by shard.

    An aggregate's first row in the listing is its newest.
    """
    seen: set[AggregateKey] = set()
    while True:
        try:
            page = await fetch(wanted)
        except LogRejectedError as rejected:
            if rejected.code == NO_SUCH_SHARD and wanted.shard:
                return
            raise
        for row in page.rows:
            if row.key not in seen:
                seen.add(row.key)
                if not row.is_deleted:
                    yield row.key, row.version
        if page.next_cursor is None:
            wanted = wanted._replace(shard=wanted.shard + 1, cursor=None)
        else:
            wanted = wanted._replace(cursor=page.next_cursor)


async def batches_of(read: Read, fetch: Callable[[Read], Awaitable[Page]]) -> AsyncIterator[Batch]:
    """Yield each batch that matches a read once (rule P24).

    No connection is held between pages, so the consumer can write while iterating, even with a pool
    of one connection (rule P25).

    Args:
        read: The aggregate and filters. Version 0 is treated as 1.
        fetch: Reads one page.

    Raises:
        TrimmedError: Unread versions were trimmed. Batches already yielded remain valid.
        RemoteProtocolError: The cursor does not advance (rule P26).
        LandedError: ``fetch`` failed. A lost connection is first retried ``RESUMES_MAX`` times.
    """
    read = from_the_start(read)
    yielded = 0
    lost = 0
    while True:
        try:
            page = await fetch(read)
        except ConnectionLostError:
            lost += 1
            if lost > RESUMES_MAX:
                raise
            continue
        lost = 0
        for batch in page.batches:
            if batch.version > yielded:
                yielded = batch.version
                yield batch
        if page.next_version is None:
            return
        if page.next_version <= read.filters.from_version:
            raise RemoteProtocolError(
                "The cursor did not advance: the page from version "
                f"{read.filters.from_version} "
                f"continues at version {page.next_version}."
            )
        read = read._replace(filters=read.filters._replace(from_version=page.next_version))
