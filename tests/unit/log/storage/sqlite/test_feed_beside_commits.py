"""A feed that is read while a commit ends skips nothing."""

from __future__ import annotations

import threading
from pathlib import Path
from uuid import UUID

import pytest

from landed._internal.clock import SystemClock
from landed.log.ids import AggregateKey, ClientId
from landed.log.limits import Limits
from landed.log.model import ANY, Appended, Delete, DeletePart, Event, FeedPage, FeedRead, Write
from landed.log.storage.interface import submit_request
from landed.log.storage.sqlite import open_sqlite
from landed.log.storage.sqlite.store import SqliteStore
from landed.log.storage.sqlite.writes import DirtyHeads

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
CLIENT = ClientId(UUID(int=9))
PATIENCE_S = 20


def write(seq: int) -> Write:
    event = Event.new(1, b"x", client_seq=seq, event_id=None)
    return Write.to(KEY, [event], client_id=CLIENT, expected_version=ANY)


@pytest.mark.real_loop
async def test_an_aggregate_recreated_during_a_feed_read_appears_in_the_feed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The reader polls when the commit is on the disk, and its heads are not in memory yet."""
    durable, seen, published = threading.Event(), threading.Event(), threading.Event()

    def on_event(fact: str, _: object) -> None:
        if fact == "writer.committed" and durable.is_set():
            published.set()

    writer = await open_sqlite(
        tmp_path / "log.db",
        limits=Limits(inline_commit_ms=0),
        clock=SystemClock(),
        on_event=on_event,
    )
    assert isinstance(await submit_request(writer, write(1)), Appended)
    await submit_request(writer, Delete(CLIENT, (DeletePart(KEY, ANY, True, False),)))
    add, feed = DirtyHeads.add, SqliteStore.feed

    def add_late(dirty: DirtyHeads, *rows: object) -> None:
        durable.set()
        assert seen.wait(PATIENCE_S)
        add(dirty, *rows)  # type: ignore[arg-type]

    def feed_just_then(store: SqliteStore, read: FeedRead, budget: int) -> FeedPage:
        assert durable.wait(PATIENCE_S)
        page = feed(store, read, budget)
        seen.set()
        assert published.wait(PATIENCE_S)
        return page

    monkeypatch.setattr(DirtyHeads, "add", add_late)
    monkeypatch.setattr(SqliteStore, "feed", feed_just_then)
    landing, reading = submit_request(writer, write(2)), submit_request(writer, FeedRead(1, 10))
    page = await reading
    assert isinstance(await landing, Appended)
    monkeypatch.undo()
    assert isinstance(page, FeedPage)
    assert not page.is_at_end
    rest = await submit_request(writer, FeedRead(page.next_after, 10))
    assert isinstance(rest, FeedPage)
    batches = [entry.batch for entry in (*page.entries, *rest.entries) if entry.batch is not None]
    assert [[event.client_seq for event in batch.events] for batch in batches] == [[2]]
    assert rest.is_at_end
    await writer.close()
