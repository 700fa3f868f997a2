"""After ``kill -9`` of a writer, the PostgreSQL log has each acknowledged write once and in full."""

from __future__ import annotations

import random
from collections import defaultdict
from pathlib import Path

import pytest

from landed.log.protocol.codec import decode_events
from tests.support.logs_on_postgres import LogDatabase, connect_directly
from tests.system.log import engine_child as child
from tests.system.log.killed_writer import Progress, load_and_kill

pytestmark = pytest.mark.slow

_HALF = 2**63
_ENTRIES = (
    "SELECT h.key, e.client, e.kind, e.generation, e.version, e.body FROM landed.landed_log_entries AS e "
    "JOIN landed.landed_log_heads AS h USING (number) ORDER BY e.position"
)
_SEQUENCES = (
    "SELECT h.key, m.client, m.highest_seq FROM landed.landed_log_sequences AS m "
    "JOIN landed.landed_log_heads AS h USING (number)"
)
_HEADS = "SELECT key, lifecycle, generation, version, first_version FROM landed.landed_log_heads"
_OPEN = (
    "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'landed' AND state <> 'idle' "
    "AND pid <> pg_backend_pid()"
)


def check(url: str, progress: Progress) -> None:
    """Compare the log's rows with the child's reports."""
    with connect_directly(url) as connection:
        while connection.execute(_OPEN).fetchone() != (0,):
            pass  # the server still finishes what the dead process had sent
        entries = connection.execute(_ENTRIES).fetchall()
        highest_seqs = {
            (key, client.bytes): stored_seq + _HALF
            for key, client, stored_seq in connection.execute(_SEQUENCES)
        }
        heads = {key: rest for key, *rest in connection.execute(_HEADS)}
    seqs: dict[tuple[bytes, bytes], list[int]] = defaultdict(list)
    values: dict[tuple[bytes, bytes, int], bytes] = {}
    generations: dict[tuple[bytes, int], list[int]] = defaultdict(list)
    for key, client, kind, generation, version, body in entries:
        if kind == 1:
            generations[key, generation].append(version)
            for event in decode_events(body):
                seqs[key, client.bytes].append(event.client_seq)
                values[key, client.bytes, event.client_seq] = event.value
    for (key, generation), versions in generations.items():
        assert versions == list(range(versions[0], versions[0] + len(versions))), (
            "versions must be consecutive and unique"
        )
        if heads[key][1] == generation:
            assert heads[key][2] == versions[-1]
    for writer in range(child.WRITERS + child.TRANSFERS):
        client = child.client(writer).bytes
        parts = [seqs[aggregate.packed, client] for aggregate in child.keys_of(writer)]
        for aggregate, part in zip(child.keys_of(writer), parts, strict=True):
            assert part == parts[0], "one part of a transfer without the other"
            assert part == list(range(1, len(part) + 1)), "sequences must be consecutive and unique"
            assert highest_seqs.get((aggregate.packed, client), 0) == len(part)
            for seq in part:
                assert values[aggregate.packed, client, seq] == child.value(writer, seq)
        assert progress.acknowledged[writer] <= len(parts[0]) <= progress.attempted[writer]
    for number in range(child.LIFECYCLES):
        if progress.versions[number]:
            lifecycle, _, version, first_version = heads[child.key(3, number).packed]
            assert version >= progress.versions[number], "an acknowledged version is lost"
            assert lifecycle != 1 or first_version >= progress.first_versions[number]


@pytest.mark.parametrize(
    ("rounds", "acks"), [(3, 400), pytest.param(20, 3_000, marks=pytest.mark.long)]
)
def test_acknowledged_writes_survive_a_process_kill(
    postgres_place: LogDatabase, tmp_path: Path, rounds: int, acks: int
) -> None:
    url = postgres_place.new_log()
    rng = random.Random(rounds)
    progress = Progress()
    for round in range(rounds):
        wanted = rng.randrange(acks // 2, acks)
        load_and_kill(tmp_path / "log", progress, acks=wanted, seed=round, url=url)
        check(url, progress)
    assert sum(progress.acknowledged.values()) >= rounds * acks // 2
