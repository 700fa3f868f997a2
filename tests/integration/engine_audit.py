"""What a log file holds, heads and highest sequences too, read without any of the code that wrote it.

The files are copied first, so that looking at them neither recovers nor changes what the next start
will find.
"""

from __future__ import annotations

import shutil
import sqlite3
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from tests.integration import packs
from tests.integration.packs import Entry

DELETED, WRITTEN, TRIMMED = 0, 1, 3
LIVE, ENDED = 1, 2
NO_SEQUENCE = 0

Head = dict[str, Any]
"""A row of ``aggregates`` by the names of its columns, with what was still owed to it."""


class Found(NamedTuple):
    """One event, where it stands."""

    position: int
    key: bytes
    version: int
    client: bytes
    client_seq: int
    value: bytes


class Audit(NamedTuple):
    """Everything in the file."""

    events: list[Found]
    heads: dict[bytes, Head]


def audit(path: Path) -> Audit:
    """Read the whole file.

    Raises:
        AssertionError: a row is torn, a number has a gap or a double, or a head or a highest sequence does not
            agree with the batches.
    """
    with tempfile.TemporaryDirectory() as folder:
        for file in path.parent.glob(path.name + "*"):
            if not file.name.endswith("-shm"):
                shutil.copy(file, folder)
        connection = sqlite3.connect(Path(folder) / path.name)
        try:
            assert ["ok"] == [row[0] for row in connection.execute("PRAGMA integrity_check")]
            entries = list(packs.entries(connection))
            heads: dict[int, Head] = {
                number: {"key": key} | state._asdict()
                for number, (key, state) in packs.heads(connection).items()
            }
            (until,) = connection.execute(
                "SELECT value FROM meta WHERE name = 'heads_until'"
            ).fetchone()
            sequences = {
                (int.from_bytes(pair[:8]), pair[8:]): highest_seq + 2**63
                for pair, highest_seq, _ in connection.execute("SELECT * FROM sequences")
            }
        finally:
            connection.close()
    for row in entries:
        if row.position > int(until):
            _describe(heads[row.aggregate], row, sequences)
    _check_heads(entries, heads)
    _check_sequences(entries, heads, sequences)
    return Audit(_events(entries, heads), {head["key"]: head for head in heads.values()})


def _events(entries: list[Entry], heads: dict[int, Head]) -> list[Found]:
    found: list[Found] = []
    for row in entries:
        if row.kind != WRITTEN:
            continue
        events = msgspec.msgpack.decode(row.body)
        assert len(events) == row.event_count
        for at, (seq, number, _id, _ms, _major, _minor, value, _iv) in enumerate(events):
            assert number == row.event_seq - len(events) + 1 + at
            key = heads[row.aggregate]["key"]
            found.append(Found(row.position, key, row.version, row.client, seq, value))
    return found


def _describe(head: Head, row: Entry, sequences: dict[tuple[int, bytes], int]) -> None:
    """Bring a head forward by an entry that the file owes it."""
    if row.generation < head["generation"]:
        return
    is_new_life = row.generation > head["generation"]
    head |= {"lifecycle": ENDED if row.kind == DELETED else LIVE, "last_ms": row.server_ms}
    head |= {"generation": row.generation, "event_seq": row.event_seq}
    if row.kind == TRIMMED:
        head["first_version"] = row.version
        return
    head["version"] = row.version
    if row.kind == DELETED:
        return
    head["last_position"] = row.position
    if is_new_life:
        head["first_version"] = row.version
    if row.max_seq != NO_SEQUENCE:
        client = row.client
        before = head["highest_seq"] if head["last_writer"] == client else NO_SEQUENCE
        before = max(before, sequences.get((row.aggregate, client), NO_SEQUENCE))
        head |= {"last_writer": client, "highest_seq": max(before, row.max_seq)}


def _check_heads(entries: list[Entry], heads: dict[int, Head]) -> None:
    """Replay the entries: each life's versions are contiguous and end at its head."""
    newest: dict[int, Entry] = {}
    batch: dict[int, Entry] = {}
    first_version: dict[int, int] = {}
    for row in entries:
        aggregate = row.aggregate
        newest[aggregate] = row
        if row.kind == TRIMMED:
            first_version[aggregate] = row.version
        elif row.kind == WRITTEN:
            before = batch.get(aggregate)
            if before is not None and before.generation == row.generation:
                assert row.version == before.version + 1
                assert row.previous == before.position
            batch[aggregate] = row
    assert newest.keys() == heads.keys()
    for aggregate, row in newest.items():
        head = heads[aggregate]
        assert (head["lifecycle"] == LIVE) == (row.kind != DELETED)
        assert head["generation"] == row.generation
        assert head["event_seq"] == row.event_seq
        assert head["last_ms"] == row.server_ms
        if head["lifecycle"] == LIVE:
            last = batch[aggregate]
            assert head["version"] == last.version
            assert head["last_position"] == last.position
            assert head["first_version"] >= first_version.get(aggregate, 0) or last.generation > 1


def _check_sequences(
    entries: list[Entry],
    heads: dict[int, Head],
    sequences: dict[tuple[int, bytes], int],
) -> None:
    """A pair's highest sequence is the highest sequence it wrote; what was reclaimed may have been higher."""
    highest: dict[tuple[int, bytes], int] = defaultdict(lambda: NO_SEQUENCE)
    for row in entries:
        if row.kind == WRITTEN:
            pair = (row.aggregate, row.client)
            highest[pair] = max(highest[pair], row.max_seq)
    for (aggregate, client), seq in highest.items():
        head = heads[aggregate]
        highest_seq = (
            head["highest_seq"]
            if head["last_writer"] == client
            else sequences.get((aggregate, client))
        )
        if seq == NO_SEQUENCE:
            assert highest_seq in {None, seq}, "sequence 0 leaves no highest sequence"
        else:
            assert highest_seq == seq
