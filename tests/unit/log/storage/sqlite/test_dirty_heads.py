"""Heads are written late, and a kill at any moment loses none of them."""

import random
import shutil
import sqlite3
from pathlib import Path
from uuid import UUID

import pytest

from landed._internal.clock import WallMs
from landed._internal.errors import StorageDamagedError, StorageError
from landed.log.ids import ClientId
from landed.log.model import Head, Lifecycle
from landed.log.storage.sqlite import store
from landed.log.storage.sqlite.format import HEADS_UNTIL
from landed.log.storage.sqlite.maintenance import lower_sequence, verify
from tests.unit.log.storage.sqlite.logfile import A, B, LogFile, key, opened, raw

C = ClientId(UUID(int=0xC))
KEYS = [key(number) for number in range(1, 13)]

Known = tuple[dict[int, Head], dict[tuple[int, ClientId], int]]
"""What is durable: heads and highest sequences, by the number of the key."""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "log.db"


def killed(path: Path, name: str = "killed.db") -> Path:
    """The files as a kill would leave them now, while the log is open."""
    copy = path.with_name(name)
    shutil.copy(path, copy)
    shutil.copy(f"{path}-wal", f"{copy}-wal")
    return copy


def known(log: LogFile) -> Known:
    """What a cold start finds."""
    found = log.store.load(KEYS, [(one, client) for one in KEYS for client in (A, B, C)])
    numbers = {one: number for number, one in enumerate(KEYS)}
    return (
        {numbers[one]: head for one, head in found.heads.items()},
        {
            (numbers[one], client): highest_seq
            for (one, client), highest_seq in found.sequences.items()
            if highest_seq
        },
    )


def change(log: LogFile, rng: random.Random) -> None:
    """Anything that can be done to a log: writers that take turns, trims, lives that end."""
    one = rng.choice(KEYS)
    head = log.head(one)
    what = rng.random()
    if head.lifecycle is Lifecycle.LIVE and what < 0.1:
        log.delete(one, go_on=rng.random() < 0.5)
    elif head.lifecycle is Lifecycle.LIVE and what < 0.2 and head.first_version < head.version:
        log.trim(one, rng.randint(head.first_version + 1, head.version))
    elif what < 0.25:
        log.store.reclaim()
    elif what < 0.4:
        log.fill(*rng.sample(KEYS, 3), seqs=[rng.randint(10_000, 2**40) + log.position * 2**41])
    else:
        client = rng.choice((A, A, B, C))
        log.write(one, rng.randint(0, 50), client=client, enforce=False, user=rng.choice((None, B)))


def crash_everywhere(path: Path, monkeypatch: pytest.MonkeyPatch, *, seed: int, count: int) -> int:
    """Copy the files before every statement that the writer runs; each copy is opened later."""
    monkeypatch.setattr("landed.log.storage.sqlite.writes.WRITE_BACK_SLICE", 1)
    rng = random.Random(seed)
    crashes: list[Known] = []
    with opened(path, replayed_max=16) as log:
        durable = known(log)

        def crash(_statement: str) -> None:
            killed(path, f"crash-{len(crashes)}.db")
            crashes.append(durable)

        assert log.store._writer is not None
        for _ in range(count):
            log.store._writer.set_trace_callback(crash)
            change(log, rng)
            log.store._writer.set_trace_callback(None)
            durable = known(log)
            by_law = {number: log.head(one) for number, one in enumerate(KEYS)}
            assert durable[0] == {at: head for at, head in by_law.items() if head.lifecycle}
        crash("the end")
        assert log.store._dirty.until > 0, "a pass was through before the end"
    for number, expected in enumerate(crashes):
        copy = path.with_name(f"crash-{number}.db")
        if number % 5 == 0:
            assert [] == verify(copy).findings
        with opened(copy) as log:
            assert expected == known(log), f"crash {number}"
        for file in path.parent.glob(f"crash-{number}.db*"):
            file.unlink()
    return len(crashes)


def test_a_crash_at_any_sql_statement_loses_no_aggregate_metadata_or_highest_client_sequence(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert crash_everywhere(path, monkeypatch, seed=1, count=20) > 80


@pytest.mark.long
@pytest.mark.parametrize("seed", range(2, 6))
def test_a_crash_at_any_sql_statement_of_a_long_run_loses_no_aggregate_metadata_or_client_sequence(
    path: Path, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    assert crash_everywhere(path, monkeypatch, seed=seed, count=100) > 400


def test_the_number_of_log_entries_that_crash_recovery_must_read_is_bounded_and_zero_after_close(
    path: Path,
) -> None:
    keys = [key(number) for number in range(1, 201)]
    with opened(path, replayed_max=800) as log:
        log.fill(*keys, seqs=[1])
        longest = 0
        for seq in range(2, 30):
            log.fill(*keys[::2], seqs=[seq])
            longest = max(longest, log.position - log.store._dirty.until)
        assert 400 <= longest <= 800
        assert len(log.store._dirty.rows) <= 200
    assert str(log.position) == setting(path)


def test_crash_recovery_work_stays_bounded_when_every_write_changes_a_different_aggregate(
    path: Path,
) -> None:
    """Guards against a pass that begins too late for its pace."""
    keys = [key(number) for number in range(1, 401)]
    with opened(path) as log:
        log.fill(*keys, seqs=[1])
    with opened(path, replayed_max=160) as log:
        for at in range(0, len(keys), 10):
            log.fill(*keys[at : at + 10], seqs=[2])
            assert log.position - log.store._dirty.until <= 160


def setting(path: Path) -> str:
    with raw(path) as connection:
        (value,) = connection.execute(
            "SELECT value FROM meta WHERE name = ?", (HEADS_UNTIL,)
        ).fetchone()
        return str(value)


def test_a_failure_to_persist_aggregate_metadata_fails_the_commit_and_later_commits_succeed(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("landed.log.storage.sqlite.writes.WRITE_BACK_SLICE", 1)
    with opened(path, replayed_max=4) as log:
        log.fill(*KEYS, seqs=[1])
        log.fill(*KEYS, seqs=[2])
        before = known(log)
        with monkeypatch.context() as patch:
            patch.setattr(
                "landed.log.storage.sqlite.format._REPLACE",
                "REPLACE INTO nowhere VALUES (?, ?)",
            )
            with pytest.raises(StorageError) as caught:
                log.fill(key(1), seqs=[3])
        assert caught.value.is_outcome_known
        assert before == known(log)
        log.position = log.feed()[-1].position
        log._heads.clear()
        log._sequences.clear()
        for seq in range(3, 9):
            log.fill(*KEYS, seqs=[seq])
        expected = known(log)
        copy = killed(path)
    for file in (path, copy):
        with opened(file) as log:
            assert expected == known(log)
    assert {8} == set(expected[1].values())


def test_closing_the_log_loses_nothing_when_persisting_cached_aggregate_metadata_fails(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with opened(path) as log:
        log.fill(*KEYS, seqs=[1])
        log.fill(*KEYS, seqs=[2])
        expected = known(log)
        with monkeypatch.context() as patch:
            patch.setattr(
                "landed.log.storage.sqlite.format._REPLACE",
                "REPLACE INTO nowhere VALUES (?, ?)",
            )
            log.close()
    assert "0" == setting(path)
    with opened(path) as log:
        assert expected == known(log)


def test_a_clients_highest_sequence_survives_a_crash_after_its_deleted_batches_are_reclaimed(
    path: Path,
) -> None:
    with opened(path) as log:
        log.write(key(1), 1)
        log.write(key(1), 70)
        log.delete(key(1))
        assert log.store.reclaim() == 2
        copy = killed(path)
    with opened(copy) as log:
        assert 70 == log.stored_highest_seq(key(1))
        assert log.head(key(1)).lifecycle is Lifecycle.DELETED


def test_crash_recovery_does_not_undo_an_operators_lowering_of_a_highest_sequence(
    path: Path,
) -> None:
    with opened(path) as log:
        for seq in (1, 2**60):
            log.write(key(1), seq)
        log.write(key(1), 2, enforce=False)
        log.trim(key(1), 3)
        copy = killed(path)
    lower_sequence(copy, key=key(1), client_id=A, to=2, reason="typo", at_ms=WallMs(1))
    with opened(copy) as log:
        assert 2 == log.stored_highest_seq(key(1))
        log.write(key(1), 3)
        again = killed(copy, "again.db")
    with opened(again) as log:
        assert 3 == log.stored_highest_seq(key(1))


def test_clearing_one_clients_highest_sequence_preserves_that_of_another_client(
    path: Path,
) -> None:
    """The head then names no client, and the others are in the table."""
    with opened(path) as log:
        log.write(key(1), 7, client=B)
        log.write(key(1), 9, client=A)
        log.delete(key(1))
    lower_sequence(path, key=key(1), client_id=A, to=0, reason="typo", at_ms=WallMs(1))
    with opened(path) as log:
        log.write(key(1), 3, client=B, enforce=False)
        assert 7 == log.stored_highest_seq(key(1), B)


def test_opening_a_log_raises_if_crash_recovery_finds_a_corrupt_entry(path: Path) -> None:
    """Its highest sequence and its first version may stand nowhere else."""
    with opened(path) as log:
        log.fill(key(1), seqs=[1])
        log.fill(*KEYS, seqs=range(2, 100))
        copy = killed(path)
    with raw(copy) as connection:
        connection.execute("UPDATE packs SET entries = zeroblob(99) WHERE position = 2")
    with pytest.raises(StorageDamagedError, match="the pack at position 2 "), opened(copy):
        pass
    assert not verify(copy).is_sound


def test_a_lookup_finds_a_clients_highest_sequence_while_another_client_commits_to_the_aggregate(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What is dirty is taken before the file is looked at; else the highest sequence is in neither (I4, I12)."""
    first, second, *_ = KEYS
    with opened(path) as log:
        log.write(first, 1)
        log.write(second, 7, client=B)
    find = store.find_heads_by_key
    with opened(path) as log:
        log.head(second)

        def found_before_a_commit(connection: sqlite3.Connection, keys: set[bytes]) -> object:
            found = find(connection, keys)
            monkeypatch.undo()
            log.write(second, 1, enforce=False)
            return found

        monkeypatch.setattr(store, "find_heads_by_key", found_before_a_commit)
        found = log.store.load([first], [(second, B)])
        assert log.batches(second)[-1].client_id == A
    assert found.sequences == {(second, B): 7}
