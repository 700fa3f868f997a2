"""Listing of organisations, types and aggregates, derived from an engine's feed."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence

from landed.log.model import (
    Details,
    FeedEntry,
    FeedKind,
    FeedPage,
    FeedRead,
    GetDetails,
    LogResponse,
    Misrouted,
)
from landed.log.protocol.messages import (
    ListAggregates,
    Listed,
    ListedAggregate,
    ListedAggregates,
    ListedOrgs,
    ListedTypes,
    ListOrgs,
    ListRequest,
    ListTypes,
)
from landed.log.storage.interface import Engine, submit_all


def list_page(
    request: ListRequest,
    engine: Engine,
    done: Callable[[LogResponse | Listed], None],
    num_shards: int,
) -> None:
    """List one page of the log's organizations, aggregate types or aggregates.

    The page is passed to the callback ``done``. Its pagination cursor is a log position. Shard 0
    lists the whole log, and the other shards are empty. If ``request.shard`` is not below
    ``num_shards``, ``done`` receives the error response ``Misrouted``.
    """
    if request.shard >= num_shards:
        done(Misrouted(True, num_shards, "there is no such shard"))
        return

    def on_feed_page(page: LogResponse) -> None:
        if not isinstance(page, FeedPage):
            done(page)
            return
        cursor = None if page.is_at_end else page.next_after
        entries = [entry for entry in page.entries if _is_wanted(request, entry)]
        if isinstance(request, ListOrgs):
            done(ListedOrgs(tuple({(entry.key.org,): None for entry in entries}), cursor))
        elif isinstance(request, ListTypes):
            types = {(entry.key.org, entry.key.type): None for entry in entries}
            done(ListedTypes(tuple(types), cursor))
        else:
            newest = {entry.key: entry for entry in entries if entry.kind is not FeedKind.TRIMMED}

            def on_details(future: asyncio.Future[list[LogResponse]]) -> None:
                responses = future.result()
                rows = _build_rows(list(newest.values()), responses, is_last=cursor is None)
                done(ListedAggregates(rows, cursor))

            details = submit_all(engine, [GetDetails(key) for key in newest])
            details.add_done_callback(on_details)

    if request.shard:
        on_feed_page(FeedPage((), 0, True))
    else:
        engine.submit(FeedRead(request.cursor or 0), on_feed_page)


def _is_wanted(request: ListRequest, entry: FeedEntry) -> bool:
    if isinstance(request, ListOrgs):
        return True
    if isinstance(request, ListAggregates) and request.type not in (None, entry.key.type):
        return False
    return request.org in (None, entry.key.org)


def _build_rows(
    entries: Sequence[FeedEntry], responses: Sequence[LogResponse], *, is_last: bool
) -> tuple[ListedAggregate, ...]:
    """Return the rows of an aggregate listing for one page of log entries.

    ``responses`` holds the current metadata of each entry's aggregate. An aggregate with a newer
    log entry is omitted, because a later page will list it. Set ``is_last`` on the last page to
    include such aggregates.
    """
    rows = []
    for entry, details in zip(entries, responses, strict=True):
        if not isinstance(details, Details):
            continue
        is_deleted = details.is_deleted
        is_delete_entry = entry.kind is FeedKind.DELETED
        is_newest_entry = details.version == entry.version and is_deleted == is_delete_entry
        if is_last or is_newest_entry:
            version = 0 if is_deleted else details.version
            last_ms = 0 if is_deleted else details.last_server_ms
            rows.append(
                ListedAggregate(entry.key, is_deleted, details.first_version, version, last_ms)
            )
    return tuple(rows)
