"""``landed log read|list|watch|append|trim|delete``: any log, from the command line."""

from __future__ import annotations

import json
import subprocess
import sys
from uuid import UUID

from landed.cli import app as door
from tests.support import forked

KEY = f"{UUID(int=1)}/{UUID(int=2)}/{UUID(int=3)}"


def run(capsys, *arguments: object) -> tuple[int, str, str]:
    code = door.run(["log", *(str(argument) for argument in arguments)])
    out, err = capsys.readouterr()
    return code, out, err


def test_the_log_cli_appends_reads_lists_trims_and_deletes_events(tmp_path, capsys):
    url = f"sqlite:///{tmp_path}/log.db"
    for at, value in enumerate(('{"cents": 5}', "plain text")):
        assert run(capsys, "append", url, KEY, value, "--expect", at) == (
            0,
            f"version {at + 1}\n",
            "",
        )
    code, _, err = run(capsys, "append", url, KEY, "late", "--expect", 1)
    assert code == 1
    assert "is at version 2" in err
    assert "Traceback" not in err
    code, out, _ = run(capsys, "read", url, KEY, "--json")
    assert [batch["events"][0]["value"] for batch in json.loads(out)] == [
        {"cents": 5},
        "plain text",
    ]
    assert run(capsys, "list", url) == (0, f"{KEY}  version 2\n", "")
    assert run(capsys, "trim", url, KEY, "--keep-from", 2)[0] == 0
    _, out, _ = run(capsys, "read", url, KEY, "--from", 2)
    assert out.startswith("2  ")
    assert out.endswith('  "plain text"\n')
    assert run(capsys, "delete", url, KEY, "--expect", 2) == (0, "deleted\n", "")
    assert run(capsys, "list", url) == (0, "", "")


def test_log_watch_prints_a_committed_event(tmp_path, capsys):
    url = f"sqlite:///{tmp_path}/log.db"
    run(capsys, "append", url, KEY, "first")
    command = [sys.executable, "-m", "landed", "log", "watch", url, "--json"]
    with forked.Popen(command, stdout=subprocess.PIPE) as watching:
        reported = json.loads(watching.stdout.readline())
        watching.kill()
    assert (reported["key"], reported["kind"], reported["events"][0]["value"]) == (
        KEY,
        "written",
        "first",
    )


def test_log_read_prints_a_malformed_or_too_deeply_nested_json_value_as_a_string(tmp_path, capsys):
    """Guards against one hostile event that keeps an operator from reading a log."""
    url = f"sqlite:///{tmp_path}/log.db"
    for value in ('"\\ud800"', "[" * 5_000):
        run(capsys, "append", url, KEY, value)
        code, out, err = run(capsys, "read", url, KEY, "--json")
        assert (code, err) == (0, "")
        assert json.loads(out)[-1]["events"][0]["value"] == value


def test_log_keygen_with_an_app_name_keeps_the_client_id_any_option_in_the_printed_entry(capsys):
    """Guards against an option that is taken and then forgotten."""
    assert door.run(["log", "keygen", "gateway", "--app-name", "shop", "--client-id", "any"]) == 0
    out, err = capsys.readouterr()
    assert 'client_id = "any"\norganisation = "' in out
    assert err.startswith("LANDED_API_KEY=")
