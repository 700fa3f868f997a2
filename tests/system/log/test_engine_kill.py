"""After ``kill -9`` of a writer, the SQLite log has each acknowledged write once and in full.

The audit opens the file itself, before the next start can recover anything.
"""

from __future__ import annotations

import json
import random
import subprocess
import sys
from collections import Counter, defaultdict
from pathlib import Path

import pytest

from tests.support import forked
from tests.support.log_file_audit import audit
from tests.system.log import engine_child as child

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]


class Progress:
    """The attempted and acknowledged writes that the child has reported."""

    def __init__(self) -> None:
        self.attempted: dict[int, int] = defaultdict(int)
        self.acknowledged: dict[int, int] = defaultdict(int)
        self.versions: dict[int, int] = defaultdict(int)
        self.first_versions: dict[int, int] = defaultdict(int)

    def record_line(self, line: str) -> bool:
        """Process one line. Return whether it was an acknowledgement."""
        kind, writer, number = line.split()
        highest = {
            "try": self.attempted,
            "ack": self.acknowledged,
            "version": self.versions,
            "floor": self.first_versions,
        }[kind]
        highest[int(writer)] = max(highest[int(writer)], int(number))
        return kind == "ack"

    def state(self) -> str:
        return json.dumps(
            {
                writer: [self.acknowledged[writer], self.attempted[writer]]
                for writer in self.attempted
            }
        )


def load_and_kill(
    path: Path, progress: Progress, *, acks: int, seed: int, url: str | None = None
) -> None:
    """Run the child until at least ``acks`` writes are acknowledged, and kill it."""
    # To a file: an unread pipe would block a child that logs many errors.
    errors = path.with_name("errors.txt")
    with (
        errors.open("w") as to_file,
        forked.Popen(
            [sys.executable, "-m", "tests.system.log.engine_child", url or str(path), str(seed)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=to_file,
            text=True,
            cwd=ROOT,
        ) as process,
    ):
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write(progress.state())
        process.stdin.close()
        ack_count = 0
        for line in process.stdout:
            ack_count += progress.record_line(line)
            if ack_count >= acks:
                break
        process.kill()
        # What is in the pipe was printed before the kill.
        for line in process.stdout.read().splitlines(keepends=True):
            if line.endswith("\n"):
                progress.record_line(line)
        assert ack_count >= acks, errors.read_text()[-4_000:]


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
