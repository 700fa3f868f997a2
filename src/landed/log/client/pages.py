"""Page after page of one aggregate: each batch once, in version order, whatever breaks between."""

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
"""Connections lost in a row, without a page between, before the reader is told. A node that is
restarted costs one; more than a few are no accident."""


async def aggregates_of(
    wanted: ListAggregates, fetch: Callable[[ListAggregates], Awaitable[ListedAggregates]]
) -> AsyncIterator[tuple[AggregateKey, int]]:
    """Yield every living aggregate with its version, shard after shard, each once.

    The first that a page tells of an aggregate is the newest.
    """
    seen: set[AggregateKey] = set()
    while True:
        try:
            page = await fetch(wanted)
        except LogRejectedError as refused:
            if refused.code == NO_SUCH_SHARD and wanted.shard:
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
    """Yield every batch that a read selects, each once (rule P24).

    Nothing is held between pages: no connection, so that a slow consumer pins none and may write
    while it iterates, even through a pool of one (rule P25).

    Args:
        read: where to start and what to select; version 0 counts as 1.
        fetch: reads one page.

    Raises:
        TrimmedError: history was trimmed ahead of the cursor. The gap is never skipped silently;
            what was yielded stays valid.
        RemoteProtocolError: the cursor does not advance (rule P26).
        LandedError: what ``fetch`` raises, a lost connection only after ``RESUMES_MAX`` resumes.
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
                f"a page from version {read.filters.from_version} goes on at {page.next_version}"
            )
        read = read._replace(filters=read.filters._replace(from_version=page.next_version))
