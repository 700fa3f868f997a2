"""What was written is what is read, or it is an error: never altered bytes, never a lost highest sequence."""

import random
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from landed._internal.errors import StorageDamagedError, StorageError
from landed.log.ids import AggregateKey, ClientId
from landed.log.model import FeedPage, FeedRead, Lifecycle, Read, ReadFilters
from landed.log.storage.sqlite.format import (
    HEAD_COLUMNS,
    HEADS,
    DecodedPack,
    decode_head,
    drop,
    whole_packs,
)
from landed.log.storage.sqlite.maintenance import verify
from landed.log.storage.sqlite.reads import find_head, find_heads_by_key
from tests.unit.log.storage.sqlite.logfile import BUDGET, A, B, LogFile, key, opened, raw

NOBODY = ClientId(key(9).id)
KEYS = [key(number) for number in range(1, 7)]
PAIRS = [(one, client) for one in [*KEYS, key(99)] for client in (A, B, NOBODY)]


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """A closed log with every kind of row in it."""
    path = tmp_path / "log.db"
    with opened(path) as log:
        for at, one in enumerate(KEYS):
            log.fill(one, seqs=range(1, 4 + at), clients=(A, B), value=b"%d" % at * 40)
        log.trim(key(2), 3)
        log.delete(key(3), go_on=True)
        log.write(key(3), 9)
        log.delete(key(4))
        # So much more, that the check at open does not come to what is damaged below.
        log.fill(key(50), seqs=range(1, 301))
    return path


def looks(log: LogFile) -> Iterator[Any]:
    """Every query of a log, one result at a time."""
    for one in [*KEYS, key(50), key(99)]:
        yield lambda one=one: log.store.load([one], []).heads
        yield lambda one=one: read(log, one)
    for pair in PAIRS:
        yield lambda pair=pair: log.store.load([], [pair]).sequences
    for after in range(0, log.position, 4):
        yield lambda after=after: log.store.feed(FeedRead(after, limit=4), BUDGET)


def read(log: LogFile, one: AggregateKey) -> object:
    head = log.head(one)
    if head.lifecycle is not Lifecycle.LIVE:
        return head.lifecycle
    return log.store.read(Read(one, ReadFilters(head.first_version)), head, BUDGET)


def responses(path: Path) -> list[Any] | None:
    """Return every result, with None for each error. Return None if the file does not open."""
    found: list[Any] = []
    try:
        with opened(path) as log:
            for look in looks(log):
                try:
                    found.append(look())
                except StorageError:
                    found.append(None)
    except StorageError:
        return None
    return found


def disagreements(sound: list[Any], found: list[Any] | None) -> list[tuple[Any, Any]]:
    """Return the results that are neither right nor an error. A feed page may end before the damage."""
    return [
        (right, reported)
        for right, reported in zip(sound, found or [], strict=False)
        if reported is not None
        and right != reported
        and not (isinstance(reported, FeedPage) and ends_early(right, reported))
    ]


def ends_early(right: FeedPage, reported: FeedPage) -> bool:
    return (
        not reported.is_at_end
        and reported.next_after < right.next_after
        and reported.entries == right.entries[: len(reported.entries)]
        and all(
            entry.position > reported.next_after for entry in right.entries[len(reported.entries) :]
        )
    )


def damage(path: Path, table: str, column: str, where: str, at: int = 0) -> None:
    """Flip a bit of a number, or of one byte of the others."""
    with raw(path) as connection:
        (value,) = connection.execute(f"SELECT {column} FROM {table} WHERE {where}").fetchone()
        if isinstance(value, bytes):
            at %= len(value)
            value = value[:at] + bytes([value[at] ^ 4]) + value[at + 1 :]
        else:
            value ^= 4
        connection.execute(f"UPDATE {table} SET {column} = ? WHERE {where}", (value,))


@pytest.mark.parametrize("at", [0, 5, 11, 40, 60, -5, -4, -1])
@pytest.mark.parametrize("column", ["entries", "bodies"])
def test_a_corrupt_byte_in_stored_log_entries_fails_only_the_reads_of_those_entries(
    path: Path, column: str, at: int
) -> None:
    sound = responses(path)
    assert sound is not None
    damage(path, "packs", column, "position = 1", at)
    found = responses(path)
    assert found is not None
    assert [] == disagreements(sound, found)
    differing = [at for at, right in enumerate(sound) if found[at] != right]
    assert len(differing) == 2, "its aggregate's page and its feed page; all others are served"
    assert differing[0] == 1
    assert not verify(path).is_sound


@pytest.mark.parametrize("at", [*range(0, 40, 3), -4, -1])
def test_a_corrupt_byte_in_an_aggregates_metadata_is_detected_and_other_aggregates_stay_readable(
    path: Path, at: int
) -> None:
    sound = responses(path)
    assert sound is not None
    damage(path, "heads", "states", "chunk = 0", 112 + at % 112)  # number 0 is no aggregate's
    found = responses(path)
    assert found is not None
    assert [] == disagreements(sound, found)
    assert found[0] is None
    assert found[2:10] == sound[2:10]
    assert not verify(path).is_sound


@pytest.mark.parametrize("column", [0, 1, 2])
def test_decoding_an_aggregate_metadata_row_with_a_null_column_raises_a_corruption_error(
    path: Path, column: int
) -> None:
    """Guards against a check of a damaged file that ends in a traceback instead of a finding."""
    with raw(path) as connection:
        row = list(connection.execute(f"SELECT {HEAD_COLUMNS} FROM {HEADS}").fetchone())
    row[column] = None
    with pytest.raises(StorageDamagedError, match="landed log verify"):
        decode_head(row)


@pytest.mark.parametrize("column", ["highest_seq", "row_check"])
def test_a_corrupt_highest_sequence_row_is_detected_and_unrelated_data_stays_readable(
    path: Path, column: str
) -> None:
    sound = responses(path)
    assert sound is not None
    # Of client A on aggregate 2, where B wrote last.
    first = "SELECT min(pair) FROM sequences WHERE pair > x'0000000000000002'"
    damage(path, "sequences", column, f"pair = ({first})")
    found = responses(path)
    assert found is not None
    assert [] == disagreements(sound, found)
    assert found.count(None) in {1, 2, 3}, "the pair, and pairs that would have been beside it"
    assert not verify(path).is_sound


def near(number: int) -> AggregateKey:
    """Keys in the order of their numbers."""
    return AggregateKey.from_packed(number.to_bytes(48))


@pytest.mark.parametrize("is_alone", [True, False])
@pytest.mark.parametrize("last_byte", [0, 255])
def test_an_aggregate_with_a_corrupt_key_is_not_mistaken_for_a_new_one(
    tmp_path: Path, last_byte: int, is_alone: bool
) -> None:
    """The search passes its row by, on one side or the other; many keys have a statement of their own."""
    path = tmp_path / "log.db"
    with opened(path) as log:
        log.fill(near(100), near(300), near(600), seqs=[1])
    hidden, new = near(300).packed, near(900).packed
    with raw(path) as connection:
        assert [hidden] == list(find_heads_by_key(connection, [hidden, new]))
        changed = hidden[:-1] + bytes([last_byte])
        connection.execute("UPDATE aggregates SET key = ? WHERE key = ?", (changed, hidden))
        with pytest.raises(StorageDamagedError):
            find_heads_by_key(connection, [hidden] if is_alone else [hidden, new])


def test_looking_up_aggregate_metadata_in_bulk_returns_the_same_as_one_by_one(
    tmp_path: Path,
) -> None:
    path = tmp_path / "log.db"
    with opened(path) as log:
        log.fill(*map(near, range(2, 1200, 2)), seqs=[1])
    keys = [near(number).packed for number in range(1201, 0, -1)]
    with raw(path) as connection:
        found = find_heads_by_key(connection, keys)
        assert len(found) == 599
        assert [find_head(connection, one) for one in keys] == list(map(found.get, keys))


PLACES = [
    *("packs", "aggregates", "sqlite_autoindex_aggregates_1", "heads"),
    *("sequences", "anchors", "meta"),
]


@pytest.mark.parametrize("place", PLACES)
def test_a_flipped_bit_in_the_log_file_never_makes_a_read_return_wrong_data(
    path: Path, place: str
) -> None:
    flip(path, place, 12, random.Random(place))


@pytest.mark.long
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("place", PLACES)
def test_many_random_bit_flips_in_the_log_file_never_make_a_read_return_wrong_data(
    path: Path, place: str, seed: int
) -> None:
    flip(path, place, 200, random.Random(f"{place}/{seed}"))


def leaves(path: Path, place: str) -> list[int]:
    with raw(path) as connection:
        found = connection.execute(
            "SELECT pageno FROM dbstat WHERE name = ? AND pagetype = 'leaf'", (place,)
        )
        return [page for (page,) in found]


def records(content: bytes, page: int) -> Iterator[int]:
    """Where the records of a leaf page lie: behind its header, its row pointers and its free space.

    Damage to a header or a pointer can hide whole rows; SQLite finds some of it and the full check
    finds all, but no checksum of a row can.
    """
    start = (page - 1) * 4096
    assert content[start] in {0x0A, 0x0D}, "a leaf"
    rows = int.from_bytes(content[start + 3 : start + 5])
    pointers = [start + 8 + 2 * at for at in range(rows)]
    cells = sorted(start + int.from_bytes(content[at : at + 2]) for at in pointers)
    for cell, end in zip(cells, [*cells[1:], start + 4096], strict=True):
        yield from range(cell, end)


@pytest.mark.parametrize("bit", [3, 5, 7])
def test_a_corrupt_row_id_of_stored_log_entries_never_makes_a_read_return_wrong_data(
    path: Path, bit: int
) -> None:
    """A position is no column; where it is damaged, searches for its neighbours go wrong."""
    sound = responses(path)
    content = path.read_bytes()
    assert sound is not None
    for at in row_numbers(content, leaves(path, "packs")[0]):
        damaged = bytearray(content)
        damaged[at] ^= 1 << bit
        copy = path.with_name("copy.db")
        copy.write_bytes(damaged)
        assert [] == disagreements(sound, responses(copy)), f"position {content[at]}"
        for file in path.parent.glob("copy.db*"):
            file.unlink()


def row_numbers(content: bytes, page: int) -> list[int]:
    """Where the numbers of the rows stand in a leaf page of a table, those that are one byte long."""
    start = (page - 1) * 4096
    rows = int.from_bytes(content[start + 3 : start + 5])
    found = []
    for at in range(rows):
        pointer = start + 8 + 2 * at
        cell = start + int.from_bytes(content[pointer : pointer + 2])
        found.append(cell + (2 if content[cell] & 0x80 else 1))
    return [at for at in found if not content[at] & 0x80]


def flip(path: Path, place: str, count: int, generator: random.Random) -> None:
    """Flip one bit at a time in the records of a table or index, and ask everything each time."""
    sound = responses(path)
    assert sound is not None
    content = path.read_bytes()
    used = [at for page in leaves(path, place) for at in records(content, page)]
    detected = 0
    for at in generator.sample(used, min(count, len(used))):
        damaged = bytearray(content)
        damaged[at] ^= 1 << generator.randrange(8)
        copy = path.with_name("copy.db")
        copy.write_bytes(damaged)
        found = responses(copy)
        assert [] == disagreements(sound, found), f"byte {at % 4096} of page {at // 4096 + 1}"
        detected += found is None or None in found
        for file in path.parent.glob("copy.db*"):
            file.unlink()
    assert detected or place == "anchors"


def test_a_log_file_with_trailing_garbage_stays_readable_and_writable(path: Path) -> None:
    sound = responses(path)
    with path.open("ab") as file:
        file.write(random.Random(1).randbytes(10_000))
    with opened(path) as log:
        assert sound == [look() for look in looks(log)]
        log.fill(key(1), seqs=range(100, 140))
    with opened(path) as log:
        assert len(log.batches(key(1))) == 43


@pytest.mark.parametrize("garbage", [b"\x00" * 9_000, random.Random(2).randbytes(9_000), b"x"])
def test_a_log_with_trailing_garbage_in_its_wal_stays_readable_and_writable(
    path: Path, garbage: bytes
) -> None:
    """As after a kill: the files are copied while the log is open."""
    with opened(path) as log:
        log.fill(key(1), seqs=range(100, 103))
        sound = [look() for look in looks(log)]
        killed = path.with_name("killed.db")
        shutil.copy(path, killed)
        shutil.copy(f"{path}-wal", f"{killed}-wal")
        # Frames of an earlier round behind the end, too: their salt is not this round's.
        frames = Path(f"{killed}-wal").read_bytes()
    with Path(f"{killed}-wal").open("ab") as file:
        file.write(garbage + frames[32:])
    with opened(killed) as log:
        assert sound == [look() for look in looks(log)]
        log.write(key(1), 103)
    with opened(killed) as log:
        assert 103 == log.batches(key(1))[-1].events[0].client_seq


def test_a_commit_truncated_in_the_wal_is_discarded_entirely_on_open(path: Path) -> None:
    """The write-ahead log is cut at every length inside the last group: all of it, or nothing."""
    with opened(path) as log:
        log.write(key(1), 100)
        before = Path(f"{path}-wal").stat().st_size
        log.fill(*KEYS[:2], key(50), seqs=[400])
        after = Path(f"{path}-wal").stat().st_size
        killed = path.with_name("killed.db")
        wal = Path(f"{path}-wal").read_bytes()
        content = path.read_bytes()
    assert after > before
    for cut in {*range(before, after, 1_000), after - 1, after}:
        killed.write_bytes(content)
        Path(f"{killed}-wal").write_bytes(wal[:cut])
        with opened(killed) as log:
            found = [log.batches(one)[-1].events[0].client_seq == 400 for one in (KEYS[0], key(50))]
            assert [cut == after] * 2 == found
            assert (log.highest_seq(key(1), A) == 400) == (cut == after)


def test_a_flipped_bit_in_the_wal_fails_the_open_instead_of_dropping_later_commits(
    path: Path,
) -> None:
    """SQLite alone would open the file without what was acknowledged after the flipped bit."""
    with opened(path) as log:
        log.write(key(1), 101)
        sizes = [Path(f"{path}-wal").stat().st_size]
        for seq in range(102, 106):
            log.write(key(1), seq)
            sizes.append(Path(f"{path}-wal").stat().st_size)
        content, wal = path.read_bytes(), Path(f"{path}-wal").read_bytes()
    killed = path.with_name("killed.db")
    for at in {*range(sizes[0], sizes[-1], 997), sizes[0] + 9, sizes[-2] - 1}:
        flipped = bytearray(wal)
        flipped[at] ^= 1
        Path(f"{killed}-shm").unlink(missing_ok=True)
        killed.write_bytes(content)
        Path(f"{killed}-wal").write_bytes(flipped)
        if at < sizes[-2]:
            for _ in range(2):  # the evidence of the damage is still there after a rejection
                with pytest.raises(StorageDamagedError, match="-wal is damaged"), opened(killed):
                    pass
            with pytest.raises(StorageDamagedError, match="-wal is damaged"):
                verify(killed)
            assert bytes(flipped) == Path(f"{killed}-wal").read_bytes()
        else:  # the last commit: what a power cut leaves looks the same
            with opened(killed) as log:
                assert 104 == log.batches(key(1))[-1].events[0].client_seq


def test_a_feed_page_stops_before_corrupt_entries_and_the_next_page_raises(path: Path) -> None:
    damage(path, "packs", "entries", "position = 4")
    with opened(path) as log:
        page = log.store.feed(FeedRead(0), BUDGET)
        assert page.next_after == 3
        assert not page.is_at_end
        with pytest.raises(StorageError, match="position 4"):
            log.store.feed(FeedRead(3), BUDGET)


def test_a_feed_page_stops_before_a_corrupt_payload_and_the_next_page_raises(path: Path) -> None:
    damage(path, "packs", "bodies", "position = 4", -1)
    with opened(path) as log:
        page = log.store.feed(FeedRead(3), BUDGET)
        assert ([6], 6) == ([entry.position for entry in page.entries], page.next_after)
        assert not page.is_at_end
        with pytest.raises(StorageError, match="position 7"):
            log.store.feed(FeedRead(6), BUDGET)


def test_reading_an_aggregate_raises_if_an_entry_in_the_middle_of_its_history_is_missing(
    path: Path,
) -> None:
    """Rows with right checksums but wrong links, as only a bug could write them."""
    with raw(path) as connection:
        entries = [one for row in whole_packs(connection, 0) for one in DecodedPack(row).entries()]
        chain = [one for one in entries if one.aggregate == 6]
        assert [one.position for one in chain[:-1]] == [one.previous for one in chain[1:]]
        drop(connection, [chain[2].position])
    with opened(path) as log, pytest.raises(StorageError, match="is missing"):
        log.batches(key(6))
    assert not verify(path).is_sound
