"""What the first write of a new client costs does not grow with the history it meets."""

from __future__ import annotations

import sqlite3
from uuid import UUID

from landed._internal.clock import SystemClock
from landed.log.ids import AggregateKey
from landed.log.limits import Limits
from landed.log.model import ANY, Appended, Event, Write
from landed.log.storage.interface import submit_request
from landed.log.storage.sqlite import open_sqlite
from landed.log.storage.sqlite.reads import find_head, find_highest_seq

OLD, YOUNG = (AggregateKey(UUID(int=1), UUID(int=2), UUID(int=n)) for n in (1, 2))
NOBODY_YET = UUID(int=999)


def write(key: AggregateKey, client: int) -> Write:
    event = Event.new(1, b"x" * 100, client_seq=1, event_id=None)
    return Write.to(key, [event], client_id=UUID(int=client), expected_version=ANY)


def steps_of_first_touch(connection: sqlite3.Connection, key: AggregateKey) -> int:
    """SQLite's own instructions for finding a head and the highest sequence of a client that has none."""
    steps = 0

    def count() -> int:
        nonlocal steps
        steps += 1
        return 0

    connection.set_progress_handler(count, 1)
    head = find_head(connection, key.packed)
    assert head is not None
    assert 0 == find_highest_seq(connection, head.number, NOBODY_YET.bytes)
    connection.set_progress_handler(None, 1)
    return steps


async def test_the_lookup_cost_of_a_clients_first_write_does_not_grow_with_earlier_clients(
    tmp_path,
):
    path = tmp_path / "log.sqlite"
    engine = await open_sqlite(path, limits=Limits(), clock=SystemClock())
    for client in range(1, 301):
        assert isinstance(await submit_request(engine, write(OLD, client)), Appended)
    assert isinstance(await submit_request(engine, write(YOUNG, 1)), Appended)
    await engine.close()
    connection = sqlite3.connect(path)
    young, old = steps_of_first_touch(connection, YOUNG), steps_of_first_touch(connection, OLD)
    connection.close()
    assert old <= 1.3 * young


async def test_a_write_to_an_uncached_aggregate_does_not_query_its_metadata_again_at_commit(
    tmp_path, monkeypatch
):
    """Guards against a commit that queries a row again that the validation has just read."""
    monkeypatch.delattr("landed.log.storage.sqlite.writes.find_head")
    for version in (1, 2):
        log = await open_sqlite(tmp_path / "log.db", limits=Limits(), clock=SystemClock())
        result = await submit_request(log, write(OLD, version))
        await log.close()
        assert result == Appended((version,))
