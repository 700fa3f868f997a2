"""Reads and checks a log file, independently of the code that wrote it.

It reads a copy, so that a restarted server still has to recover the original.
"""

from __future__ import annotations

import shutil
import sqlite3
import tempfile
from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

DELETED, WRITTEN, TRIMMED = 0, 1, 3
LIVE = 1


class StoredEvent(NamedTuple):
    """An event and its position in the log."""

    position: int
    key: bytes
    version: int
    client: bytes
    client_seq: int
    event_id: bytes | None
    value: bytes


class Audit(NamedTuple):
    """Everything in the file."""

    events: list[StoredEvent]
    """In the order of positions."""
    heads: dict[bytes, Any]
    """The rows of ``heads``, by key."""


def audit(path: Path) -> Audit:
    """Read the whole file.

    Raises:
        AssertionError: The file is corrupt, a number has a gap or a duplicate, a removed batch is
            still there, or a head or a highest sequence does not agree with the entries.
    """
    with tempfile.TemporaryDirectory() as folder:
        for file in path.parent.glob(path.name + "*"):
            if not file.name.endswith("-shm"):
                shutil.copy(file, folder)
        with closing(sqlite3.connect(Path(folder) / path.name)) as db:
            assert [("ok",)] == db.execute("PRAGMA integrity_check").fetchall()
            sequences = {(a, c): highest for a, c, highest in db.execute("SELECT * FROM sequences")}
            db.row_factory = sqlite3.Row
            heads = {row["aggregate"]: row for row in db.execute("SELECT * FROM heads")}
            entries = db.execute("SELECT * FROM entries ORDER BY position").fetchall()
    newest = {row["aggregate"]: row for row in entries}
    assert newest.keys() == heads.keys()
    events: list[StoredEvent] = []
    versions: dict[int, list[int]] = {number: [] for number in heads}
    event_seqs: dict[int, list[int]] = {number: [] for number in heads}
    for position, number, kind, version, client, _user, _ms, _checksum, body in entries:
        if kind == WRITTEN:
            versions[number].append(version)
            for seq, event_seq, event_id, *_, value, _iv in msgspec.msgpack.decode(body):
                assert seq <= int.from_bytes(sequences.get((number, client), b""))
                event_seqs[number].append(event_seq)
                key = heads[number]["key"]
                events.append(StoredEvent(position, key, version, client, seq, event_id, value))
    for number, head in heads.items():
        is_live, seqs = head["lifecycle"] == LIVE, event_seqs[number]
        assert is_live == (newest[number]["kind"] != DELETED)
        assert head["last_ms"] == newest[number]["server_ms"]
        readable = range(head["first_version"], head["version"] + 1) if is_live else ()
        assert versions[number] == list(readable)
        assert seqs == list(range(head["event_seq"] - len(seqs) + 1, head["event_seq"] + 1))
        assert head["first_version"] != 1 or seqs[:1] in ([], [1])
    return Audit(events, {head["key"]: head for head in heads.values()})
