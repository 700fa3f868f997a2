"""``landed log queue`` from its command line."""

import json
import shlex
from uuid import UUID

import pytest

from landed.cli.app import run
from landed.log.ids import AggregateKey
from landed.log.offline import DeviceQueue, QueueLimits
from landed.log.offline.models import Run
from landed.log.offline.schema import status_of

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))

pytestmark = pytest.mark.real_loop


@pytest.fixture
def store(tmp_path):
    with DeviceQueue.open(tmp_path / "q.db", limits=QueueLimits(run_events_max=2)) as queue:
        for value in (b"a", b"b", b"c"):
            queue.enqueue(KEY, 1, value)
    return tmp_path / "q.db"


def block(store):
    with DeviceQueue.open(store) as queue:
        entries = tuple(entry for _, entry in queue.pending())
        queue._store.block(Run(1, KEY, entries, 0), code=2020, reason="no such kind")


def test_queue_status_shows_a_devices_queued_and_blocked_events(store, capsys):
    assert run(["log", "queue", "status", str(store)]) == 0
    shown = capsys.readouterr().out
    assert "3 queued (0 of them may be in the log)" in shown
    block(store)
    assert run(["log", "queue", "status", str(store), "--json"]) == 0
    fields = json.loads(capsys.readouterr().out)
    assert (fields["queued"], fields["next_seq"]) == (3, 4)
    (blocked,) = fields["blocked"]
    assert (blocked["key"], blocked["client_seq"], blocked["code"]) == (str(KEY), 1, 2020)
    assert run(["log", "queue", "status", str(store)]) == 0
    assert f"blocked: {KEY} at number 1, 3 waiting: no such kind (2020)" in capsys.readouterr().out


def test_queue_sync_sends_a_devices_queued_events_and_prints_how_many_were_sent_and_remain(
    store, tmp_path, capsys
):
    log = f"sqlite:///{tmp_path}/log.db"
    assert run(["log", "queue", "sync", str(store), "--log", log, "--json"]) == 0
    fields = json.loads(capsys.readouterr().out)
    assert fields == {
        "landed": 3, "left": 0, "blocked": [], "in_time": True, "last_error": None,
        "recovered": {"synced": [], "renumbered": [], "stuck": []},
    }  # fmt: skip
    assert run(["log", "queue", "sync", str(store), "--log", log]) == 0
    assert capsys.readouterr().out == "0 landed, 0 left\n"


def test_queue_sync_exits_with_1_and_prints_the_reason_if_the_log_is_unreachable(store, capsys):
    nobody = "landed://127.0.0.1:1"
    assert run(["log", "queue", "sync", str(store), "--log", nobody, "--timeout", "0.1"]) == 1
    shown = capsys.readouterr().out
    assert "0 landed, 3 left" in shown
    assert "timed out; last error:" in shown


def test_queue_abandon_drops_a_blocked_event_so_that_the_remaining_events_sync(
    store, tmp_path, capsys
):
    block(store)
    log = f"sqlite:///{tmp_path}/log.db"
    assert run(["log", "queue", "sync", str(store), "--log", log]) == 1
    assert "blocked:" in capsys.readouterr().out
    assert (
        run(["log", "queue", "abandon", str(store), "--number", "1", "--reason", "old form"]) == 0
    )
    assert run(["log", "queue", "abandon", str(store), "--number", "1", "--reason", "again"]) == 1
    assert run(["log", "queue", "unblock", str(store), "--key", str(KEY)]) == 0
    assert "it was not blocked" in capsys.readouterr().out
    assert run(["log", "queue", "sync", str(store), "--log", log]) == 0
    status = status_of(store)
    assert (status.abandoned, status.queued, status.next_seq) == (1, 0, 4)


def test_the_commands_printed_by_incidents_list_resolve_a_blocked_event_in_an_open_device_queue(
    store, capsys
):
    """Guards against a device that is blocked until its application is stopped for the decision."""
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


@pytest.mark.parametrize("command", [["status"], ["sync", "--log", "memory:"]])
def test_a_queue_command_on_a_missing_path_fails_without_creating_a_queue_file(
    command, tmp_path, capsys
):
    path = tmp_path / "typo.db"
    assert run(["log", "queue", command[0], str(path), *command[1:]]) == 2
    assert "there is no queue at" in capsys.readouterr().err.lower()
    assert not path.exists()


def test_queue_unblock_reports_a_malformed_aggregate_key_as_a_usage_error(store, capsys):
    assert run(["log", "queue", "unblock", str(store), "--key", "x"]) == 2
