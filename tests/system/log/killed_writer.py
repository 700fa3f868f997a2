"""Runs of engine_child.py that end with a kill, and the writes that it has reported."""

from __future__ import annotations

import json
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

from tests.support import forked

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
