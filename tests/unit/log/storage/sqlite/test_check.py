"""The full check finds what only all of a log can show."""

import sqlite3
from collections.abc import Callable
from pathlib import Path

import pytest

from landed._internal.errors import ConfigurationError, IncompatibleStorageError, StorageInUseError
from landed.log.storage.sqlite.format import drop
from landed.log.storage.sqlite.maintenance import verify
from landed.log.storage.sqlite.reads import find_head_by_number
from tests.unit.log.storage.sqlite.logfile import A, B, key, opened, raw


@pytest.fixture
def path(tmp_path: Path) -> Path:
    path = tmp_path / "log.db"
    with opened(path) as log:
        log.fill(key(1), key(2), seqs=range(1, 131), clients=(A, B))
        log.trim(key(1), 5)
        log.delete(key(2))
        log.fill(key(2), key(3), seqs=range(131, 141), clients=(A, B))
    return path


def findings(
    path: Path, *changes: str, dropped: Callable[[sqlite3.Connection], int] | None = None
) -> str:
    with raw(path) as connection:
        if dropped is not None:
            drop(connection, [dropped(connection)])
        for change in changes:
            assert connection.execute(change).rowcount > 0
    report = verify(path)
    assert report.is_sound == (not report.findings)
    return "\n".join(report.findings)


def test_verify_reports_row_counts_and_no_findings_for_an_intact_log(path: Path) -> None:
    reported: list[tuple[int, int]] = []
    report = verify(path, progress=lambda done, all_: reported.append((done, all_)))
    assert [] == report.findings
    assert (report.entries, report.aggregates, report.sequences) == (282, 3, 6)
    assert reported[-1][0] == reported[-1][1] > 282
    with opened(path) as log:
        while log.store.reclaim():
            pass
    assert verify(path).is_sound


def test_verify_reports_a_batch_missing_from_the_middle_of_an_aggregate(path: Path) -> None:
    assert "the batch before the one at position 61 is missing" in findings(
        path, dropped=lambda _: 59
    )


def test_verify_reports_that_an_aggregates_newest_batch_is_missing(path: Path) -> None:
    def newest(connection: sqlite3.Connection) -> int:
        return find_head_by_number(connection, 1).last_position

    assert "does not match its latest batch" in findings(path, dropped=newest)


def test_verify_reports_a_missing_record_of_a_clients_highest_sequence(path: Path) -> None:
    assert "above its client's highest sequence 0" in findings(
        path, "DELETE FROM sequences WHERE pair < x'0000000000000002'"
    )


def test_verify_reports_a_missing_aggregate_version_record(path: Path) -> None:
    assert "version record of aggregate number 3 is missing" in findings(
        path, "DELETE FROM aggregates WHERE number = 3"
    )


def test_verify_reports_a_version_index_entry_with_a_wrong_position(path: Path) -> None:
    assert "an anchor of aggregate number 1" in findings(
        path, "UPDATE anchors SET position = position + 2 WHERE aggregate = 1 AND version = 64"
    )


def test_verify_reports_an_undecodable_payload(path: Path) -> None:
    assert "the payload at position 20" in findings(
        path, "UPDATE packs SET bodies = zeroblob(length(bodies)) WHERE position < 20"
    )


def test_verify_leaves_the_file_unchanged_and_raises_while_the_log_is_open(path: Path) -> None:
    content = path.read_bytes()
    verify(path)
    assert content == path.read_bytes()
    with opened(path), pytest.raises(StorageInUseError):
        verify(path)
    with opened(path):
        pass


def test_verify_rejects_a_file_that_is_not_a_log(tmp_path: Path) -> None:
    with pytest.raises(ConfigurationError, match="There is no log"):
        verify(tmp_path / "log.db")
    (tmp_path / "log.db").touch()
    with pytest.raises(ConfigurationError, match="is empty"):
        verify(tmp_path / "log.db")
    (tmp_path / "log.db").write_bytes(b"x" * 200)
    with pytest.raises(IncompatibleStorageError):
        verify(tmp_path / "log.db")
