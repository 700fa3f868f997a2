"""Requirements for the feed, which lists the changes of all aggregates in one order."""

from __future__ import annotations

from landed.log.model import FeedKind, FeedPage, FeedRead, Unknown, Write
from tests.log.conformance.suite.harness import A, LogUnderTest, delete, expect, key, part, write
from tests.log.conformance.suite.registry import requirement


@requirement()
async def the_feed_returns_every_change_once_in_one_order(log: LogUnderTest) -> None:
    await log.submit_all(write(key(n), seq) for seq in (1, 2, 3) for n in range(5))
    await log.submit(Write(A, (part(key(0), 4), part(key(1), 4))))
    await log.trim(key(0), 2)
    await log.delete(key(4))
    entries = await log.entries()
    positions = [entry.position for entry in entries]
    assert positions == sorted(set(positions))
    assert log.engine.position == positions[-1]
    assert [(e.kind, e.key, e.version) for e in entries[-4:]] == [
        (FeedKind.WRITTEN, key(0), 4),
        (FeedKind.WRITTEN, key(1), 4),
        (FeedKind.TRIMMED, key(0), 2),
        (FeedKind.DELETED, key(4), 3),
    ]
    for n in range(1, 4):
        reported = [e.batch for e in entries if e.key == key(n) and e.kind is FeedKind.WRITTEN]
        assert reported == await log.batches(key(n))
    gone = [e for e in entries if e.key == key(4) and e.kind is FeedKind.WRITTEN]
    assert gone == []
    await log.restart()
    assert await log.entries() == entries


@requirement(max_response_size=2000)
async def the_feed_pages_without_loss_or_repetition(log: LogUnderTest) -> None:
    await log.submit_all(write(key(n % 7), n + 1, value=bytes(300)) for n in range(50))
    whole = await log.entries()
    assert [entry.batch.events[0].client_seq for entry in whole if entry.batch] == list(
        range(1, 51)
    )
    assert await log.entries(limit=3) == whole
    assert await log.entries(whole[20].position) == whole[21:]
    page = expect(FeedPage, await log.submit(FeedRead(0, limit=3)))
    assert len(page.entries) == 3
    assert page.is_at_end is False


@requirement()
async def a_feed_read_reports_when_it_has_reached_the_end(log: LogUnderTest) -> None:
    assert await log.submit(FeedRead(0)) == FeedPage((), 0, True)
    await log.append(write(key(), 1))
    end = log.engine.position
    page = expect(FeedPage, await log.submit(FeedRead(0)))
    assert (page.next_after, page.is_at_end) == (end, True)
    assert await log.submit(FeedRead(end)) == FeedPage((), end, True)
    assert await log.submit(FeedRead(end + 1_000)) == FeedPage((), end + 1_000, True)


@requirement()
async def a_feed_cursor_moves_past_the_writes_of_a_deleted_aggregate(
    log: LogUnderTest,
) -> None:
    await log.submit_all(write(key(), seq) for seq in range(1, 11))
    await log.delete(key())
    page = expect(FeedPage, await log.submit(FeedRead(0)))
    assert [entry.kind for entry in page.entries] == [FeedKind.DELETED]
    assert page.next_after == log.engine.position


@requirement()
async def a_feed_read_waits_for_the_next_entry(log: LogUnderTest) -> None:
    await log.append(write(key(), 1))
    end = log.engine.position
    waiting = [log.submit(FeedRead(end, wait_ms=30_000)) for _ in range(3)]
    log.hold()
    pending = log.submit(write(key(), 2))
    assert await log.submit(FeedRead(end)) == FeedPage((), end, True)
    assert not any(future.done() for future in waiting)
    log.release()
    await pending
    for future in waiting:
        page = expect(FeedPage, await future)
        assert [(entry.key, entry.version) for entry in page.entries] == [(key(), 2)]


@requirement()
async def a_feed_read_waits_no_longer_than_requested(log: LogUnderTest) -> None:
    assert await log.submit(FeedRead(0, wait_ms=20)) == FeedPage((), 0, True)


@requirement()
async def a_write_that_failed_to_commit_never_appears_in_the_feed(log: LogUnderTest) -> None:
    await log.append(write(key(), 1))
    end = log.engine.position
    waiting = log.submit(FeedRead(end, wait_ms=30_000))
    log.fail_next()
    expect(Unknown, await log.submit(write(key(), 2, value=b"lost")))
    assert not waiting.done()
    await log.append(write(key(), 2, value=b"kept"))
    page = expect(FeedPage, await waiting)
    assert [entry.batch.events[0].value for entry in page.entries if entry.batch] == [b"kept"]
    await log.restart()
    assert await log.entries(end) == list(page.entries)


@requirement()
async def feed_positions_are_not_reused_after_a_delete_and_a_restart(
    log: LogUnderTest,
) -> None:
    await log.append(write(key(), 1))
    await log.submit(delete(key()))
    last = log.engine.position
    await log.restart()
    await log.append(write(key(2), 1))
    assert log.engine.position > last
    (entry,) = await log.entries(last)
    assert (entry.key, entry.version) == (key(2), 1)
