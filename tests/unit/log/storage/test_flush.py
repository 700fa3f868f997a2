"""The test options of a flush, which are inert outside a test process."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from landed._internal.errors import StorageError
from landed.log.model import Appended, Unknown
from landed.log.storage.group_commit.scheduling import FlushGate
from landed.log.storage.interface import submit_request
from tests.conformance.suite.trial import key, write
from tests.unit.log.storage.scripted import open_scripted


def test_environment_variables_that_slow_or_fail_a_flush_are_ignored_unless_landed_test_is_1(
    tmp_path: Path,
) -> None:
    file = tmp_path / "fail"
    file.touch()
    knobs = {"LANDED_TEST_SLOW_FLUSH_MS": "200", "LANDED_TEST_FAIL_FLUSH_FILE": str(file)}
    for environment in (knobs, {**knobs, "LANDED_TEST": "0"}, {"LANDED_TEST": "1"}, {}):
        gate = FlushGate(environment)
        assert gate.slow_s == 0
        gate.raise_if_failing()
    assert file.exists()


def test_creating_the_fault_injection_file_fails_one_flush_which_removes_the_file(
    tmp_path: Path,
) -> None:
    file = tmp_path / "fail"
    gate = FlushGate({"LANDED_TEST": "1", "LANDED_TEST_FAIL_FLUSH_FILE": str(file)})
    gate.raise_if_failing()
    file.touch()
    with pytest.raises(StorageError):
        gate.raise_if_failing()
    assert not file.exists()
    gate.raise_if_failing()


async def test_flush_fault_settings_are_read_from_the_environment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "fail"
    monkeypatch.setenv("LANDED_TEST", "1")
    monkeypatch.setenv("LANDED_TEST_SLOW_FLUSH_MS", "5000")
    monkeypatch.setenv("LANDED_TEST_FAIL_FLUSH_FILE", str(file))
    writer, _ = await open_scripted()
    loop = asyncio.get_running_loop()
    start = loop.time()
    assert await submit_request(writer, write(key(1), 1)) == Appended((1,))
    assert loop.time() - start >= 5
    file.touch()
    assert isinstance(await submit_request(writer, write(key(1), 2)), Unknown)
    assert await submit_request(writer, write(key(1), 2)) == Appended((2,))
    await writer.close()


async def test_a_write_stays_pending_while_fault_injection_blocks_its_flush_and_commits_afterwards() -> (
    None
):
    writer, store = await open_scripted()
    writer.gate.hold()
    pending = submit_request(writer, write(key(1), 1))
    await asyncio.sleep(10)
    assert not pending.done()
    assert store.commits == []
    writer.gate.release()
    assert await pending == Appended((1,))
    await writer.close()


async def test_closing_the_writer_commits_a_write_whose_flush_is_held_by_fault_injection() -> None:
    writer, _ = await open_scripted()
    writer.gate.hold()
    pending = submit_request(writer, write(key(1), 1))
    await asyncio.sleep(10)
    await writer.close()
    assert await pending == Appended((1,))
