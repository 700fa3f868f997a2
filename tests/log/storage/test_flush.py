"""The test options of a flush, which are inert outside a test process."""

from __future__ import annotations

from pathlib import Path

from landed.log.storage.group_commit.scheduling import FlushGate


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
