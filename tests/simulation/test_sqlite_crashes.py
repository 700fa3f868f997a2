"""The SQLite store survives a crash at each statement, and a power cut during each flush."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random

import pytest

from landed.log.model import ANY, Delete, DeletePart, Part, Trim, Write
from tests.log.storage.sqlite.logfile import A, B, LogFile, event, key, opened
from tests.simulation.fleet.disk.torn_writes import (
    DiskImage,
    read_image,
    tear,
    tear_commit,
    write_image,
)
from tests.support.log_file_audit import audit

pytestmark = pytest.mark.slow

TEARS = 30
MANY = 3_000

Statements = list[tuple[str, DiskImage]]


def fill(log: LogFile) -> None:
    """Write four aggregates, with two clients."""
    log.fill(*(key(number) for number in range(4)), seqs=range(1, 70), clients=(A,))
    log.write(key(1), 1, client=B)


def change_everything(log: LogFile) -> None:
    """Commit one group with every kind of change, including a payload of many pages."""
    parts = tuple(Part(key(number), (event(100),), ANY, True, True) for number in (0, 1))
    log.commit(
        Write(B, parts),
        Write(A, (Part(key(0), (event(101, bytes(20_000)),), ANY, True, True),)),
        Write(A, (Part(key(9), (event(1),), ANY, True, True),)),
        Trim(key(2), 30, A),
        Delete(A, (DeletePart(key(3), ANY, True, False),)),
        *(Write(A, (Part(key(9), (event(seq),), ANY, True, True),)) for seq in range(2, 66)),
    )


def recover(image: DiskImage, path: Path) -> int:
    """Open a disk image as a restarted server would, audit the file, and return the log's position."""
    path.parent.mkdir()
    write_image(path, image)
    with opened(path) as log:
        position = log.position
    audit(path)
    return position


@contextmanager
def record_images(path: Path) -> Iterator[Statements]:
    """Record the log's bytes before each statement, on connections that are opened in the block."""
    connect = sqlite3.connect
    images: Statements = []

    def connect_with_trace(*arguments: object, **options: object) -> sqlite3.Connection:
        connection = connect(*arguments, **options)
        connection.set_trace_callback(
            lambda statement: images.append((statement.split()[0], read_image(path)))
        )
        return connection

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sqlite3, "connect", connect_with_trace)
        yield images


def record_commit(path: Path) -> tuple[Statements, DiskImage]:
    """Return the disk images before each statement of a commit, and the image after it."""
    with opened(path) as log:
        fill(log)
    with record_images(path) as images:
        log = LogFile(path)
        images.clear()
        change_everything(log)
        after = read_image(path)
        log.close()
    ends = [at for at, (word, _) in enumerate(images) if word == "COMMIT"]
    return [image for image in images[: ends[0] + 1] if image[0] != "SELECT"], after


def test_a_sqlite_log_crash_at_any_statement_before_commit_stores_none_of_the_batched_writes(
    tmp_path: Path,
) -> None:
    images, after = record_commit(tmp_path / "log.db")
    words = [word for word, _ in images]
    assert words.index("BEGIN") < words.index("INSERT") < words.index("COMMIT")
    found = [
        recover(image, tmp_path / str(number) / "log.db")
        for number, (_, image) in enumerate(images)
    ]
    before = found[0]
    assert set(found) == {before}, "a statement was on the disk before COMMIT"
    assert recover(after, tmp_path / "after" / "log.db") == before + 70


@pytest.mark.parametrize(
    "tears", [TEARS, pytest.param(MANY, marks=pytest.mark.long)], ids=["some", "many"]
)
def test_a_group_commit_is_atomic_with_a_power_cut_during_the_flush(
    tmp_path: Path, tears: int
) -> None:
    images, after = record_commit(tmp_path / "log.db")
    before = images[0][1]
    rng = Random(tears)
    first = recover(before, tmp_path / "before" / "log.db")
    found = set()
    for number in range(tears):
        torn = tear_commit(before, after, rng)
        found.add(recover(torn, tmp_path / str(number) / "log.db"))
    assert found <= {first, first + 70}
    assert first in found


def test_a_power_cut_during_sqlite_wal_recovery_loses_no_committed_event(
    tmp_path: Path,
) -> None:
    _, after = record_commit(tmp_path / "log.db")
    position = recover(after, tmp_path / "whole" / "log.db")
    path = tmp_path / "recovered" / "log.db"
    path.parent.mkdir()
    write_image(path, after)
    with opened(path) as log:
        log.store.reclaim()  # a checkpoint
        recovered = read_image(path)
    assert recovered.file != after.file
    rng = Random(7)
    for number in range(TEARS):
        torn = DiskImage(tear(after.file, recovered.file, rng), after.wal)
        assert recover(torn, tmp_path / str(number) / "log.db") == position
