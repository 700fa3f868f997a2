"""``landed log``: check and repair a closed log file, from the command line."""

import json
import random
from pathlib import Path

import pytest

from landed._internal.errors import IncompatibleStorageError
from landed.cli import app as door
from landed.cli.operator import actor_of
from landed.log.storage.sqlite.format import DecodedPack, whole_packs
from tests.unit.log.storage.sqlite.logfile import A, key, opened, raw


@pytest.fixture
def path(tmp_path: Path) -> Path:
    path = tmp_path / "log.db"
    with opened(path) as log:
        log.fill(key(1), seqs=[1, 2, 2**64 - 1])
        log.delete(key(1))
    return path


def run(capsys, *arguments: object) -> tuple[int, str, str]:
    code = door.run(["log", *(str(argument) for argument in arguments)])
    out, err = capsys.readouterr()
    return code, out, err


def lower(capsys, path: Path, to: int, *more: str) -> tuple[int, str, str]:
    options = ("--key", key(1), "--client-id", A, "--to", to, "--reason", "a typo")
    return run(capsys, "lower-sequence", path, *options, *more)


def test_log_verify_reports_an_intact_log_as_sound(path, capsys):
    code, out, _ = run(capsys, "verify", path)
    assert (0, "4 entries, 1 aggregates: sound\n") == (code, out)
    code, out, _ = run(capsys, "verify", path, "--json")
    reported = {"sound": True, "entries": 4, "aggregates": 1, "sequences": 0, "findings": []}
    assert (0, reported) == (code, json.loads(out))


def test_checking_a_damaged_log_never_prints_a_traceback(tmp_path, capsys):
    """Guards against a check that fails on what it is there to find."""
    path = tmp_path / "log.db"
    with opened(path) as log:
        log.fill(key(1), seqs=range(1, 70))
    sound = path.read_bytes()
    rng = random.Random(1)
    for _ in range(150):
        damaged = bytearray(sound)
        for _ in range(rng.choice((1, 4, 50))):
            damaged[rng.randrange(100, len(damaged))] = rng.randrange(256)
        path.write_bytes(damaged)
        assert run(capsys, "verify", path)[0] in {0, 1}
    path.write_bytes(sound)
    with raw(path) as connection:
        connection.execute("UPDATE packs SET bodies = 1")
    assert run(capsys, "verify", path)[0] == 1


def test_log_verify_fails_and_names_an_unexpected_sqlite_trigger(path, capsys):
    """Guards against a file that changes what is written to it."""
    with raw(path) as connection:
        connection.execute("CREATE TRIGGER thief AFTER INSERT ON packs BEGIN SELECT 1; END")
    code, _, err = run(capsys, "verify", path)
    assert code == 1
    assert "thief" in err
    with pytest.raises(IncompatibleStorageError, match="thief"), opened(path):
        pass


def test_log_backup_copies_an_open_log_as_a_consistent_snapshot(tmp_path, capsys):
    """Guards against a backup that lacks what stands in the write-ahead log."""
    path, copy = tmp_path / "log.db", tmp_path / "copy.db"
    with opened(path) as log:
        log.write(key(1), 1)
        assert run(capsys, "backup", path, copy)[0] == 0
        log.write(key(1), 2)
    assert copy.stat().st_mode & 0o777 == 0o600
    assert run(capsys, "backup", path, copy) == (
        2,
        "",
        f"landed: {copy} already exists. Choose another file.\n",
    )
    assert {"log.db", "log.db.lock", "copy.db"} == {each.name for each in tmp_path.iterdir()}
    with opened(copy) as log:
        assert log.versions(key(1)) == [1]


def test_log_verify_fails_and_reports_the_position_of_a_corrupt_payload(path, capsys):
    with raw(path) as connection:
        row = next(whole_packs(connection, 0))
        bodies, at = row[2], next(DecodedPack(row).entries()).size
        bodies = bodies[:at] + bytes(1) + bodies[at + 1 :]
        connection.execute("UPDATE packs SET bodies = ? WHERE position = 1", (bodies,))
    code, out, _ = run(capsys, "verify", path)
    assert code == 1
    assert "the payload at position 2 is corrupt" in out
    assert "1 findings" in out
    code, out, _ = run(capsys, "verify", path, "--json")
    assert (1, 1) == (code, len(json.loads(out)["findings"]))


def test_log_verify_prints_a_one_line_error_for_a_missing_file(tmp_path, capsys):
    code, out, err = run(capsys, "verify", tmp_path / "nothing.db")
    assert (2, "") == (code, out)
    assert err.startswith("landed: There is no log at ")
    assert err.count("\n") == 1


def test_the_lower_sequence_command_fails_on_a_log_that_is_in_use(path, capsys):
    with opened(path):
        code, _, err = lower(capsys, path, 2)
    assert code == 1
    assert "use landed log serve" in err


def test_lower_sequence_lowers_a_clients_highest_sequence_and_appears_in_the_repair_history(
    path, capsys
):
    assert (0, f"highest sequence: {2**64 - 1} -> 2\n", "") == lower(capsys, path, 2)
    code, out, _ = lower(capsys, path, 1, "--json")
    assert (0, {"before": 2, "after": 1}) == (code, json.loads(out))
    code, out, _ = run(capsys, "repairs", path)
    assert code == 0
    by = actor_of(None)
    assert [line.split("  ")[-2:] for line in out.splitlines()] == [
        [f"{2**64 - 1} -> 2", f"{by}: a typo"],
        ["2 -> 1", f"{by}: a typo"],
    ]
    code, out, _ = run(capsys, "repairs", path, "--json")
    assert ["lower-sequence", "lower-sequence"] == [repair["action"] for repair in json.loads(out)]


def test_lower_sequence_rejects_a_value_below_the_sequence_of_a_readable_event(path, capsys):
    with opened(path) as log:
        log.write(key(1), 2, enforce=False)
    code, _, err = lower(capsys, path, 1)
    assert code == 2
    assert "Sequence 2 of client" in err
    assert "is still readable" in err


def test_the_lower_sequence_command_reports_a_malformed_aggregate_key_as_a_usage_error(
    path, capsys
):
    code, _, err = run(
        capsys, "lower-sequence", path, "--key", "x", "--client-id", A, "--to", 1, "--reason", "y"
    )
    assert code == 2
    assert "org/type/id" in err


def test_the_log_restored_command_increments_the_logs_restore_counter(path, capsys):
    code, out, _ = run(capsys, "restored", path, "--reason", "backup of May")
    assert (0, "restore epoch: 0 -> 1\n") == (code, out)
    with opened(path) as log:
        assert log.store.identity.restore_epoch == 1
