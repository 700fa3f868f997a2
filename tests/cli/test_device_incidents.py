"""``landed incidents --queue``: the blocked events of a device queue."""

import shlex
from uuid import UUID

import pytest

from landed.cli.app import run
from landed.log import DeviceQueue
from landed.log.ids import AggregateKey
from landed.log.offline.models import Run

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))

pytestmark = pytest.mark.real_loop


@pytest.fixture
def store(tmp_path):
    with DeviceQueue.open(tmp_path / "q.db", run_events_max=2) as queue:
        for value in (b"a", b"b", b"c"):
            queue.enqueue(KEY, 1, value)
    return tmp_path / "q.db"


def block(store):
    with DeviceQueue.open(store) as queue:
        entries = tuple(entry for _, entry in queue.pending())
        queue._store.block(Run(1, KEY, entries, 0), code=2020, reason="no such kind")


def test_the_commands_printed_by_incidents_list_resolve_a_blocked_event_in_an_open_device_queue(
    store, capsys
):
    """The application does not have to stop for the decision."""
    block(store)

    def listed():
        code = run(["incidents", "list", "--queue", str(store)])
        lines = [line.strip().split("  ")[0] for line in capsys.readouterr().out.splitlines()]
        return code, [line for line in lines if line.startswith("landed incidents")]

    with DeviceQueue.open(store) as queue:
        code, (again, skip) = listed()
        assert code == 1
        assert run(shlex.split(again)[1:]) == 0
        assert queue.status().blocked == ()
        block_again = Run(1, KEY, tuple(entry for _, entry in queue.pending()), 0)
        queue._store.block(block_again, code=2020, reason="no such kind")
        assert listed()[0] == 1
        assert run(shlex.split(skip)[1:]) == 0
        assert (queue.status().abandoned, queue.status().queued) == (1, 2)
        assert listed() == (0, [])


def test_listing_the_incidents_of_a_missing_queue_fails_without_creating_a_file(tmp_path, capsys):
    path = tmp_path / "typo.db"
    assert run(["incidents", "list", "--queue", str(path)]) == 2
    assert "there is no queue at" in capsys.readouterr().err.lower()
    assert not path.exists()
