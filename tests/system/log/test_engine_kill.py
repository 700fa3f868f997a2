"""After ``kill -9`` of a writer, the SQLite log has each acknowledged write once and in full.

The audit opens the file itself, before the next start can recover anything.
"""

from __future__ import annotations

import random
from collections import Counter, defaultdict
from pathlib import Path

import pytest

from tests.support.log_file_audit import audit
from tests.system.log import engine_child as child
from tests.system.log.killed_writer import Progress, load_and_kill

pytestmark = pytest.mark.slow


def check(path: Path, progress: Progress) -> None:
    """Compare the log file with the child's reports."""
    events, heads = audit(path)
    counts = Counter((event.key, event.client, event.client_seq) for event in events)
    found: dict[tuple[bytes, bytes], list[int]] = defaultdict(list)
    values = {(event.key, event.client, event.client_seq): event.value for event in events}
    for event in events:
        found[event.key, event.client].append(event.client_seq)
    for writer in range(child.WRITERS + child.TRANSFERS):
        parts = [
            found[aggregate.packed, child.client(writer).bytes]
            for aggregate in child.keys_of(writer)
        ]
        for seqs in parts:
            assert seqs == parts[0], "one part of a transfer without the other"
            assert seqs == list(range(1, len(seqs) + 1)), "sequences must be consecutive and unique"
            assert progress.acknowledged[writer] <= len(seqs) <= progress.attempted[writer]
        for aggregate in child.keys_of(writer):
            for seq in parts[0]:
                place = (aggregate.packed, child.client(writer).bytes, seq)
                assert counts[place] == 1
                assert values[place] == child.value(writer, seq)
    for number in range(child.LIFECYCLES):
        head = heads.get(child.key(3, number).packed)
        assert head is not None or not progress.versions[number]
        if head is not None:
            assert head["version"] >= progress.versions[number], "an acknowledged version is lost"
            assert (
                head["lifecycle"] != 1 or head["first_version"] >= progress.first_versions[number]
            )


def rounds(path: Path, count: int, acks: int, seed: int) -> None:
    rng = random.Random(seed)
    progress = Progress()
    for round in range(count):
        load_and_kill(
            path, progress, acks=rng.randrange(acks // 2, acks), seed=seed * 1_000 + round
        )
        check(path, progress)
    audit(path)
    assert sum(progress.acknowledged.values()) >= count * acks // 2


def test_acknowledged_writes_survive_three_kills_of_the_sqlite_log_process(tmp_path: Path) -> None:
    rounds(tmp_path / "log.db", 3, 400, 1)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(2, 4))
def test_acknowledged_writes_survive_twenty_kills_of_the_sqlite_log_process(
    tmp_path: Path, seed: int
) -> None:
    rounds(tmp_path / "log.db", 20, 3_000, seed)
