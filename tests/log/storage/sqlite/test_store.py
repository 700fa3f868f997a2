"""What is committed is what is read back: batches, heads, highest sequences, first versions and the feed."""

from pathlib import Path
from uuid import UUID

import pytest

from landed.log.ids import ClientId
from landed.log.model import (
    AggregateMissing,
    BelowFirstVersion,
    FeedRead,
    Read,
    ReadFilters,
)
from tests.log.storage.sqlite.logfile import (
    BUDGET,
    A,
    B,
    LogFile,
    key,
    opened,
)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "log.db"


# --- highest sequences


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
