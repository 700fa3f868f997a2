"""Heads share rows of the file, and none of them notices its neighbours."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from uuid import UUID

import pytest
from msgspec.structs import replace

from landed._internal.errors import StorageDamagedError
from landed.log.ids import UserId
from landed.log.model import NEVER, Head, Lifecycle
from landed.log.storage.sqlite.format import TABLES, HeadRow, create_heads, write_heads
from landed.log.storage.sqlite.reads import find_head_by_number
from tests.unit.log.storage.sqlite.logfile import A, B, key

MOST = 2**64 - 1
HEADS = (
    Head(Lifecycle.LIVE, 1, 1, 1, 1, False, False, 1, A, None),
    Head(Lifecycle.LIVE, MOST, MOST, MOST, MOST, False, False, MOST, B, UserId(UUID(int=0))),
    Head(Lifecycle.DELETED, 2, 3, 4, 5, True, False, 6, A, UserId(B)),
    Head(Lifecycle.DELETED, 2, 3, 4, 5, False, True, 6, A, None),
    NEVER,
)


@pytest.fixture
def file() -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(":memory:")) as connection:
        for table in TABLES:
            connection.execute(table)
        yield connection


def rows(count: int) -> list[HeadRow]:
    """So many, with every kind of head and of last writer in turn."""
    writers = (None, A.bytes, bytes(16))
    return [
        HeadRow(at, key(at), HEADS[at % 5], at, writers[at % 3], MOST - at)
        for at in range(1, count + 1)
    ]


def test_aggregate_metadata_is_read_back_from_sqlite_exactly_as_written(
    file: sqlite3.Connection,
) -> None:
    """Guards against a field that loses its highest values, or takes no user for the user 0."""
    written = rows(200)
    create_heads(file, written)
    assert written == [find_head_by_number(file, row.number) for row in written]


def test_updating_an_aggregates_metadata_leaves_other_aggregates_in_the_same_sqlite_row_unchanged(
    file: sqlite3.Connection,
) -> None:
    """Guards against a slot that reaches into the next one, and against damage that spreads or heals."""
    written = rows(200)
    create_heads(file, written)
    (states,) = file.execute("SELECT states FROM heads WHERE chunk = 1").fetchone()
    file.execute("UPDATE heads SET states = ? WHERE chunk = 1", (states[:-1] + b"?",))
    changed = [replace(row, highest_seq=7) for row in written[::9]]
    write_heads(file, changed)
    expected = {row.number: row for row in [*written, *changed]}
    with pytest.raises(StorageDamagedError, match="aggregate number 71 "):
        find_head_by_number(file, 71)  # the last of its row
    del expected[71]
    assert expected == {number: find_head_by_number(file, number) for number in expected}
