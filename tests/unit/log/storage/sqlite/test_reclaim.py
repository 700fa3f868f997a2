"""The space of dead batches is reclaimed in bounded slices, and only the file's size changes."""

from pathlib import Path
from typing import Any

import pytest

from landed.log.model import FeedKind, Lifecycle, Page, Read, ReadFilters
from landed.log.storage.sqlite.format import DecodedPack, whole_packs
from landed.log.storage.sqlite.maintenance import verify
from landed.log.storage.sqlite.writes import SLICE
from tests.unit.log.storage.sqlite.logfile import BUDGET, A, B, LogFile, key, opened, raw

KEYS = [key(number) for number in range(1, 8)]


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "log.db"


def everything(log: LogFile) -> list[Any]:
    found: list[Any] = [log.feed()]
    for one in KEYS:
        log._heads.clear()
        head = log.head(one)
        found += [head, log.stored_highest_seq(one), log.stored_highest_seq(one, B)]
        if head.lifecycle is Lifecycle.LIVE:
            page = log.store.read(Read(one, ReadFilters(head.first_version)), head, BUDGET)
            assert isinstance(page, Page)
            found.append(page)
    return found


def reclaim_all(log: LogFile) -> int:
    total = 0
    while dropped := log.store.reclaim():
        assert dropped <= SLICE
        total += dropped
    return total


def size(path: Path) -> int:
    return sum(file.stat().st_size for file in path.parent.glob("log.db*"))


def count(path: Path) -> int:
    with raw(path) as connection:
        packs = [DecodedPack(row) for row in whole_packs(connection, 0)]
    return sum(entry.kind == FeedKind.WRITTEN for pack in packs for entry in pack.entries())


def test_reclaiming_deleted_data_shrinks_the_log_file_and_changes_no_read_result(
    path: Path,
) -> None:
    with opened(path) as log:
        for lifecycle in range(3):
            log.fill(
                *KEYS, seqs=range(100 * lifecycle + 1, 100 * lifecycle + 101), value=bytes(1_000)
            )
            log.trim(KEYS[0], log.head(KEYS[0]).version - 30)
            log.trim(KEYS[0], log.head(KEYS[0]).version - 10)
            for at, one in enumerate(KEYS[1:5]):
                log.delete(one, go_on=at % 2 == 0)
        log.fill(*KEYS[1:3], seqs=[301])
        log.store._writer.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()  # type: ignore[union-attr]
        before, big = everything(log), size(path)
        assert reclaim_all(log) == 4 * 300 + 289
        assert before == everything(log)
        assert size(path) < big * 0.6
        assert reclaim_all(log) == 0
    assert count(path) == 7 * 300 + 2 - 4 * 300 - 289
    with opened(path) as log:
        assert before == everything(log)
        log.write(KEYS[0], 301)
        assert log.head(KEYS[0]).version == 301
    assert verify(path).is_sound


def test_one_reclaim_call_frees_a_bounded_number_of_batches_and_bytes(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("landed.log.storage.sqlite.writes.SLICE", 10)
    with opened(path) as log:
        log.fill(key(1), seqs=range(1, 36))
        log.delete(key(1))
        assert [10, 10, 10, 5, 0] == [log.store.reclaim() for _ in range(5)]
        monkeypatch.setattr("landed.log.storage.sqlite.writes.SLICE_BYTES", 3_000)
        log.fill(key(2), seqs=range(1, 11), value=bytes(1_000))
        log.delete(key(2))
        assert [3, 3, 3, 1, 0] == [log.store.reclaim() for _ in range(5)]


def test_the_first_reclaim_call_frees_trimmed_batches_without_scanning_a_long_live_history(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("landed.log.storage.sqlite.writes.SLICE", 100)
    with opened(path) as log:
        log.fill(key(1), seqs=range(1, 1_001))
        log.trim(key(1), 51)
        assert log.store.reclaim() > 0, "the first slice need not walk through what lives"
        assert list(range(51, 1_001)) == log.versions(key(1))


def test_reclaiming_space_resumes_after_the_log_is_reopened(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("landed.log.storage.sqlite.writes.SLICE", 7)
    with opened(path) as log:
        log.fill(key(1), seqs=range(1, 31))
        log.trim(key(1), 21)
        log.delete(key(1), go_on=True)
        log.write(key(1), 31)
        dropped = log.store.reclaim()
    while True:
        with opened(path) as log:
            more = log.store.reclaim()
            assert [31] == log.versions(key(1))
        if not more:
            break
        dropped += more
    assert dropped == 30
    assert verify(path).is_sound


def test_a_corrupt_deleted_batch_does_not_stop_space_reclamation_for_other_aggregates(
    path: Path,
) -> None:
    with opened(path) as log:
        for seq in range(1, 11):
            log.write(key(1), seq)
            log.write(key(2), seq)
        log.delete(key(1))
        log.delete(key(2))
        # So much more that the check at open does not come to what is damaged.
        log.fill(key(3), seqs=range(1, 301))
    with raw(path) as connection:
        connection.execute("UPDATE packs SET entries = zeroblob(60) WHERE position = 9")
    with opened(path) as log:
        assert reclaim_all(log) == 5 + 10
        assert log.head(key(1)).lifecycle is Lifecycle.DELETED


def test_reclaiming_space_keeps_the_live_batches_of_recreated_and_unrelated_aggregates(
    path: Path,
) -> None:
    with opened(path) as log:
        log.fill(key(1), key(2), seqs=range(1, 6))
        log.trim(key(1), 3)
        log.trim(key(1), 5)
        log.delete(key(1), go_on=True)
        log.fill(key(1), seqs=range(6, 9))
        log.trim(key(1), 8)
        before = (log.batches(key(1)), log.batches(key(2)), log.stored_highest_seq(key(1), A))
        assert reclaim_all(log) == 7
        assert before == (
            log.batches(key(1)),
            log.batches(key(2)),
            log.stored_highest_seq(key(1), A),
        )
    assert count(path) == 1 + 5


def test_space_reclamation_frees_trimmed_batches_even_if_its_queue_holds_an_empty_version_range(
    path: Path,
) -> None:
    with opened(path) as log:
        log.fill(KEYS[0], seqs=range(1, 6))
        log.trim(KEYS[0], 4)
    with raw(path) as connection:
        connection.execute("INSERT INTO dead VALUES (1, 1, 1, 1, 0)")
    with opened(path) as log:
        assert log.store.reclaim() == 3
        assert log.versions(KEYS[0]) == [4, 5]
