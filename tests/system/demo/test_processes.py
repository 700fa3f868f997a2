"""The demo's child processes."""

import asyncio
import hashlib
import sys
from pathlib import Path

import pytest

from demo.processes import Child


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="only POSIX has zombie processes")
def test_stopping_a_child_that_was_just_killed_logs_no_warning(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async def kill_and_stop(delay: int) -> None:
        command = ["sh", "-c", "echo ready:1; exec cat /dev/zero > /dev/null"]
        child = Child("child", lambda _port: command, ready="ready", folder=tmp_path)
        await child.start()
        assert child.kill()
        for _ in range(delay):  # varies the timing, and keeps asyncio's watcher thread waiting
            hashlib.sha256().digest()
        await child.stop()

    for delay in range(0, 2000, 10):
        asyncio.run(kill_and_stop(delay))
    assert [record.message for record in caplog.records if record.name == "asyncio"] == []
