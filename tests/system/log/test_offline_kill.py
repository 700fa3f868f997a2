"""After ``kill -9`` of a device, each event that it has saved is committed once and in order.

The audit reads the files of the queue and the log directly, before a restart can repair anything.
"""

from __future__ import annotations

import random
import sqlite3
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from uuid import UUID

import pytest

from landed.log import DeviceQueue, connect
from landed.log.ids import AggregateKey
from tests.support import forked
from tests.support.log_file_audit import audit
from tests.support.log_server import ServerProcess

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]


def run_and_kill(
    store: Path, port: int, saved: dict[int, tuple[UUID, str]], *, saves: int, seed: int
) -> UUID:
    """Run the device until it has reported enough saves, and kill it. Return its identity."""
    errors = store.with_name("errors.txt")
    arguments = (str(store), str(port), str(seed))
    with (
        errors.open("w") as to_file,
        forked.Popen(
            [sys.executable, "-m", "tests.system.log.offline_device", *arguments],
            stdout=subprocess.PIPE,
            stderr=to_file,
            text=True,
            cwd=ROOT,
        ) as process,
    ):
        assert process.stdout is not None
        client: UUID | None = None
        save_count = 0

        def record_line(line: str) -> None:
            nonlocal client, save_count
            word, *rest = line.split()
            if word == "client":
                client = UUID(rest[0])
            else:
                number, event_id, key = rest
                assert int(number) not in saved, "a sequence was assigned twice"
                saved[int(number)] = (UUID(event_id), key)
                save_count += 1

        for line in process.stdout:
            record_line(line)
            if save_count >= saves:
                break
        process.kill()
        for line in process.stdout.read().splitlines(keepends=True):
            if line.endswith("\n"):
                record_line(line)
        assert save_count >= saves, errors.read_text()[-4_000:]
        assert client is not None
        return client


def audit_store(store: Path, saved: dict[int, tuple[UUID, str]]) -> None:
    """Check that each saved event is in the queue's file, or was pruned after its sync."""
    copy = store.with_name("copy.db")
    for suffix in ("", "-wal"):
        part = Path(f"{store}{suffix}")
        Path(f"{copy}{suffix}").write_bytes(part.read_bytes() if part.exists() else b"")
    sql = sqlite3.connect(copy)
    rows = {
        seq: (UUID(bytes=event_id), str(AggregateKey.from_packed(key)))
        for seq, event_id, key in sql.execute(
            "SELECT e.client_seq, e.event_id, a.key FROM events e "
            "JOIN aggregates a ON a.id = e.aggregate"
        )
    }
    (pruned,) = sql.execute("SELECT pruned_seq FROM device").fetchone()
    (next_seq,) = sql.execute("SELECT next_seq FROM counter").fetchone()
    assert sql.execute("PRAGMA integrity_check").fetchone() == ("ok",)
    sql.close()
    for number, event in saved.items():
        assert rows.get(number, event if number <= pruned else None) == event
    assert next_seq > max(saved)
    saved.update(rows)  # includes events that were saved but not yet reported


def audit_log(path: Path, client: UUID, saved: dict[int, tuple[UUID, str]]) -> None:
    """Check that the log has exactly the saved events' sequences, in order."""
    found: dict[str, list[int]] = defaultdict(list)
    for event in audit(path).events:
        assert event.client == client.bytes
        found[str(AggregateKey.from_packed(event.key))].append(event.client_seq)
    expected: dict[str, list[int]] = defaultdict(list)
    for number, (_, key) in sorted(saved.items()):
        expected[key].append(number)
    assert found == expected


def rounds(folder: Path, count: int, seed: int) -> None:
    rng = random.Random(seed)
    store, log = folder / "queue.db", folder / "log.db"
    saved: dict[int, tuple[UUID, str]] = {}
    clients = set()
    with ServerProcess(folder) as server:
        for number in range(count):
            saves = rng.randrange(5, 60)
            seeded = seed * 1_000 + number
            clients.add(run_and_kill(store, server.port, saved, saves=saves, seed=seeded))
            audit_store(store, saved)
        with DeviceQueue.open(store) as queue:
            queue.sync(lambda: connect(server.url), timeout=60)
            status = queue.status()
    (client,) = clients
    assert (status.queued, status.blocked) == (0, ())
    audit_log(log, client, saved)


def test_saved_offline_events_commit_once_despite_four_kills_of_the_device_process(
    tmp_path: Path,
) -> None:
    rounds(tmp_path, 4, 1)


@pytest.mark.long
def test_saved_offline_events_commit_once_despite_fifty_kills_of_the_device_process(
    tmp_path: Path,
) -> None:
    rounds(tmp_path, 50, 2)


def test_a_second_process_cannot_open_an_offline_queue_that_is_in_use(tmp_path: Path) -> None:
    store = tmp_path / "queue.db"
    script = f"from landed.log import DeviceQueue; DeviceQueue.open({str(store)!r}).close()"

    def open_elsewhere() -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-c", script]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)

    with DeviceQueue.open(store):
        assert "in use by pid" in open_elsewhere().stderr
    assert open_elsewhere().returncode == 0
