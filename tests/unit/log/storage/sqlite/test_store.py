"""What is committed is what is read back: batches, heads, highest sequences, first versions and the feed."""

from pathlib import Path
from uuid import UUID

import pytest

from landed.log.ids import ClientId, EventId, UserId
from landed.log.model import (
    ANY,
    AggregateMissing,
    BelowFirstVersion,
    Event,
    FeedKind,
    FeedRead,
    Lifecycle,
    Page,
    Part,
    Read,
    ReadFilters,
    Write,
)
from landed.log.storage.group_commit.uncommitted import Group
from tests.unit.log.storage.sqlite.logfile import (
    BUDGET,
    NOW_MS,
    A,
    B,
    LogFile,
    event,
    key,
    opened,
    raw,
)

MAX = 2**64 - 1


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "log.db"


def test_event_fields_with_maximum_values_are_read_back_unchanged_after_a_restart(
    path: Path,
) -> None:
    first = Event(MAX, 0, EventId(UUID(int=MAX << 64)), MAX, 2**32 - 1, MAX, b"\x00\xff", bytes(12))
    second = Event(MAX - 1, 0, None, 0, 1, 0, b"", None)
    user = UserId(UUID(int=0))
    with opened(path) as log:
        log.commit(Write(A, (Part(key(1), (first, second), ANY, True, True),), user))
        written = log.batches(key(1))
        assert written[0].events == (first._replace(event_seq=1), second._replace(event_seq=2))
        assert (written[0].version, written[0].client_id, written[0].user_id) == (1, A, user)
    with opened(path) as log:
        assert written == log.batches(key(1))
        assert log.stored_highest_seq(key(1)) == MAX
        assert (log.position, log.last_ms) == (1, NOW_MS + 1)


def test_the_sqlite_log_reads_back_an_all_zero_user_id_as_distinct_from_no_user(path: Path) -> None:
    with opened(path) as log:
        log.write(key(1), 1, user=UUID(int=0))
        log.write(key(1), 2)
    with opened(path) as log:
        assert [UUID(int=0), None] == [batch.user_id for batch in log.batches(key(1))]
        assert log.head(key(1)).last_user is None


def test_one_sqlite_commit_can_store_several_writes_to_the_same_aggregate(path: Path) -> None:
    with opened(path) as log:
        group = Group()
        for seq in (1, 2, 3):
            for number in (1, 2):
                log.stage(group, Write(A, (Part(key(number), (event(seq),), ANY, True, True),)))
        log.store.commit(group.staged)
        assert [1, 2, 3] == log.versions(key(1)) == log.versions(key(2))
        assert [1, 2, 3, 4, 5, 6] == [entry.position for entry in log.feed()]


def test_aggregates_created_before_and_after_a_restart_each_keep_their_own_events(
    path: Path,
) -> None:
    for first in (0, 5):
        with opened(path) as log:
            for number in range(first, first + 5):
                log.write(key(number), number)
            for number in range(first + 5):
                assert [number] == [one.client_seq for one in log.batches(key(number))[0].events]


def test_feed_positions_continue_after_a_restart(path: Path) -> None:
    for round in range(1, 4):
        with opened(path) as log:
            log.write(key(round), 1)
            assert round == log.position
    with opened(path) as log:
        assert [1, 2, 3] == [entry.position for entry in log.feed()]


def test_log_positions_are_not_reused_after_a_deleted_aggregates_space_is_reclaimed(
    path: Path,
) -> None:
    with opened(path) as log:
        log.write(key(1), 1)
        log.delete(key(1))
        while log.store.reclaim():
            pass
    with opened(path) as log:
        assert log.position == 2
        log.write(key(2), 1)
        assert [(2, FeedKind.DELETED), (3, FeedKind.WRITTEN)] == [
            (entry.position, entry.kind) for entry in log.feed()
        ]


# --- highest sequences


def test_alternating_writers_each_keep_their_highest_sequence(path: Path) -> None:
    clients = [ClientId(UUID(int=number)) for number in range(40)]
    with opened(path) as log:
        for seq in (1, 2, 3):
            log.fill(key(1), seqs=[seq] * 40, clients=tuple(clients))
    with opened(path) as log:
        pairs = [(key(1), client) for client in clients]
        assert dict.fromkeys(pairs, 3) == log.store.load([], pairs).sequences


def test_writing_a_lower_client_sequence_does_not_lower_the_stored_highest_sequence(
    path: Path,
) -> None:
    with opened(path) as log:
        log.write(key(1), 10)
        log.write(key(1), 4, enforce=False)
        assert log.stored_highest_seq(key(1)) == 10
        log.write(key(1), 7, client=B)
        log.write(key(1), 2, enforce=False)
        log.write(key(1), 1, client=B, enforce=False)
        assert (log.stored_highest_seq(key(1)), log.stored_highest_seq(key(1), B)) == (10, 7)
    with opened(path) as log:
        assert (log.stored_highest_seq(key(1)), log.stored_highest_seq(key(1), B)) == (10, 7)


def test_clients_alternating_within_one_commit_each_keep_their_highest_sequence(path: Path) -> None:
    with opened(path) as log:
        log.write(key(1), 9)
        group = Group()
        for client, seq in ((B, 5), (A, 3), (B, 4), (A, 2)):
            log.stage(group, Write(client, (Part(key(1), (event(seq),), ANY, True, False),)))
        log.store.commit(group.staged)
        assert (log.stored_highest_seq(key(1)), log.stored_highest_seq(key(1), B)) == (9, 5)


def test_client_sequence_0_is_not_recorded_as_a_highest_sequence(path: Path) -> None:
    with opened(path) as log:
        log.write(key(1), 0)
        assert {} == log.store.load([], [(key(1), A)]).sequences


def test_highest_sequences_survive_trim_delete_recreate_reclaim_and_restart(path: Path) -> None:
    with opened(path) as log:
        for seq in (1, 2, 3):
            log.write(key(1), seq)
            log.write(key(1), seq, client=B)
        log.trim(key(1), 5)
        log.delete(key(1), go_on=True)
        while log.store.reclaim():
            pass
        log.write(key(1), 1, client=ClientId(UUID(int=0xC)))
    with opened(path) as log:
        assert (log.stored_highest_seq(key(1)), log.stored_highest_seq(key(1), B)) == (3, 3)


def test_the_cost_of_a_lookup_and_a_read_does_not_grow_with_the_log(path: Path) -> None:
    """Log rules I17 and I18: the instructions SQLite runs are counted, not the time."""

    def steps(log: LogFile) -> int:
        ticks: list[None] = []
        with log.store._file.reading() as connection:
            connection.set_progress_handler(lambda: ticks.append(None), 1)
        log.store.load([key(1)], [(key(1), A), (key(1), B), (key(1), ClientId(UUID(int=0xC)))])
        assert len(log.page(key(1), ReadFilters(3, 7)).batches) == 5
        assert len(log.store.feed(FeedRead(3, limit=5), BUDGET).entries) == 5
        connection.set_progress_handler(None, 1)
        return len(ticks)

    with opened(path) as log:
        log.fill(key(1), key(2), seqs=range(1, 11), clients=(A, B))
        young = steps(log)
        clients = tuple(ClientId(UUID(int=100 + number)) for number in range(300))
        log.fill(key(1), seqs=range(11, 2_000), clients=clients)
        log.fill(*map(key, range(3, 400)), seqs=[1])
        assert 0 < steps(log) < 1.1 * young


# --- pages


def test_paginated_reads_respect_the_byte_limit_and_skip_no_batch(path: Path) -> None:
    with opened(path) as log:
        for seq in range(1, 41):
            log.write(key(1), seq, value=bytes(200_000 if seq == 7 else 10_000))
        seen: list[int] = []
        cursor: int | None = 1
        while cursor is not None:
            page = log.page(key(1), ReadFilters(cursor), budget=64_000)
            assert len(page.batches) <= 6
            seen += [batch.version for batch in page.batches]
            assert page.next_version is None or page.next_version == seen[-1] + 1
            cursor = page.next_version
        assert list(range(1, 41)) == seen


def test_a_read_that_matches_nothing_returns_an_empty_page_and_a_cursor_at_the_scan_limit(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("landed.log.storage.sqlite.store.SCANNED_BYTES_MAX", 1_000_000)
    with opened(path) as log:
        log.fill(key(1), seqs=range(1, 251), value=bytes(9_900))
        cursors: list[int | None] = []
        cursor: int | None = 1
        while cursor is not None:
            page = log.page(key(1), ReadFilters(cursor, min_client_seq=999))
            assert page.batches == ()
            cursor = page.next_version
            cursors.append(cursor)
        assert [101, 201, None] == cursors


def test_a_read_of_one_client_sequence_does_not_decode_other_clients_payloads(path: Path) -> None:
    with opened(path) as log:
        log.fill(key(1), seqs=range(1, 101), clients=(B,))
        log.fill(key(1), seqs=range(1, 101), value=b"mine")
        with raw(path) as connection:
            connection.execute("UPDATE entries SET body = x'c1' WHERE client = ?", (B.bytes,))
        wanted = ReadFilters(1, min_client_seq=50, max_client_seq=50, include_client=A)
        (batch,) = log.page(key(1), wanted).batches
        assert (batch.version, batch.client_id, batch.events[0].value) == (150, A, b"mine")


def test_read_filters_return_the_same_events_as_filtering_the_full_history(path: Path) -> None:
    with opened(path) as log:
        for at in range(1, 31):
            log.write(key(1), 2 * at, 2 * at + 1, client=(A, B)[at % 2])
        everything = log.batches(key(1))
        for filters in (
            ReadFilters(1, min_client_seq=20, max_client_seq=31),
            ReadFilters(1, min_event_seq=7, max_event_seq=12),
            ReadFilters(1, min_event_seq=60),
            ReadFilters(1, max_event_seq=1),
            ReadFilters(1, include_client=A, min_server_ms=NOW_MS + 5, max_server_ms=NOW_MS + 9),
            ReadFilters(1, exclude_client=A),
        ):
            expected = [
                (batch.version, one.client_seq)
                for batch in everything
                for one in batch.events
                if filters.include_client in {None, batch.client_id}
                and filters.exclude_client != batch.client_id
                and (filters.min_server_ms or 0) <= batch.server_ms
                and batch.server_ms <= (filters.max_server_ms or MAX)
                and (filters.min_client_seq or 0) <= one.client_seq
                and one.client_seq <= (filters.max_client_seq or MAX)
                and (filters.min_event_seq or 0) <= one.event_seq
                and one.event_seq <= (filters.max_event_seq or MAX)
            ]
            found = [
                (batch.version, one.client_seq)
                for batch in log.page(key(1), filters).batches
                for one in batch.events
            ]
            assert expected == found
            assert found


def test_a_read_omits_batches_written_after_it_loaded_the_aggregates_version(path: Path) -> None:
    with opened(path) as log:
        log.write(key(1), 1)
        head = log.head(key(1))
        log.write(key(1), 2)
        result = log.store.read(Read(key(1)), head, BUDGET)
        assert isinstance(result, Page)
        assert [1] == [batch.version for batch in result.batches]


def test_a_read_that_races_with_a_trim_or_delete_is_rejected_and_not_truncated(path: Path) -> None:
    with opened(path) as log:
        log.fill(key(1), key(2), key(3), seqs=range(1, 11))
        heads = {number: log.head(key(number)) for number in (1, 2, 3)}
        log.trim(key(1), 6)
        log.delete(key(2))
        log.delete(key(3))
        log.write(key(3), 11)
        results = [log.store.read(Read(key(at)), head, BUDGET) for at, head in heads.items()]
        assert [
            BelowFirstVersion(1, 6),
            AggregateMissing(key(2)),
            AggregateMissing(key(3)),
        ] == results


# --- lives


def test_a_recreated_aggregate_returns_only_new_events_with_continued_or_restarted_versions(
    path: Path,
) -> None:
    with opened(path) as log:
        for lifecycle in range(3):
            log.fill(key(1), key(2), seqs=range(100 * lifecycle + 1, 100 * lifecycle + 101))
            log.delete(key(1), go_on=True)
            log.delete(key(2))
        log.write(key(1), 301)
        log.write(key(2), 301, 302)
    for is_reclaimed in (False, True):
        with opened(path) as log:
            while is_reclaimed and log.store.reclaim():
                pass
            assert [301] == log.versions(key(1))
            assert [1] == log.versions(key(2))
            assert log.batches(key(1))[0].events[0].event_seq == 301
            assert log.batches(key(2))[0].events[1].event_seq == 2


def test_a_deleted_aggregates_state_and_recreate_flags_survive_a_restart(path: Path) -> None:
    with opened(path) as log:
        log.write(key(1), 1)
        log.delete(key(1), recreate=False, go_on=True)
        tombstone = log.head(key(1))
        assert (tombstone.lifecycle, tombstone.allow_recreate) == (Lifecycle.DELETED, False)
    with opened(path) as log:
        assert tombstone == log.head(key(1))


def test_a_trimmed_aggregates_first_version_survives_later_writes_and_a_restart(path: Path) -> None:
    with opened(path) as log:
        log.fill(key(1), seqs=range(1, 11))
        log.trim(key(1), 5)
    with opened(path) as log:
        assert log.head(key(1)).first_version == 5
        log.write(key(1), 11)
    with opened(path) as log:
        assert list(range(5, 12)) == log.versions(key(1))


# --- the feed


def test_the_feed_returns_readable_batches_trims_and_deletes_in_order(path: Path) -> None:
    with opened(path) as log:
        log.fill(key(1), key(2), seqs=(1, 2, 3))
        log.trim(key(1), 3)
        log.delete(key(2))
        log.write(key(2), 4)
        expected = [
            (5, key(1), FeedKind.WRITTEN, 3),
            (7, key(1), FeedKind.TRIMMED, 3),
            (8, key(2), FeedKind.DELETED, 3),
            (9, key(2), FeedKind.WRITTEN, 1),
        ]
        for _ in range(2):
            assert expected == [
                (entry.position, entry.key, entry.kind, entry.version) for entry in log.feed()
            ]
            while log.store.reclaim():
                pass


def test_feed_pages_are_limited_by_entry_count_and_bytes(path: Path) -> None:
    with opened(path) as log:
        log.fill(key(1), seqs=range(1, 31), value=bytes(1_000))
        log.trim(key(1), 21)
        page = log.store.feed(FeedRead(0, limit=3), BUDGET)
        assert [21, 22, 23] == [entry.position for entry in page.entries]
        assert (page.next_after, page.is_at_end) == (23, False)
        page = log.store.feed(FeedRead(23, limit=100), 2_500)
        assert [24, 25] == [entry.position for entry in page.entries]
        assert (page.next_after, page.is_at_end) == (25, False)
        page = log.store.feed(FeedRead(30), BUDGET)
        assert [31] == [entry.position for entry in page.entries]
        assert (page.next_after, page.is_at_end) == (31, True)
