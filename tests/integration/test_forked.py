"""Forked processes see what they would see if Python had started them."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from tests.support import forked

LOOK = """
import json, os, signal, sys
print(json.dumps({
    "name": __name__, "arguments": sys.argv, "path": sys.path, "folder": os.getcwd(),
    "environment": dict(os.environ), "files": os.listdir("/proc/self/fd"),
    "tests": [name for name in sys.modules if name.startswith("tests")],
    "parent": os.getppid(), "group": os.getpgid(0) == os.getpid(), "session": os.getsid(0) == os.getpid(),
    "signals": [str(signal.getsignal(number)) for number in signal.valid_signals()],
}))
print("bad news", file=sys.stderr)
sys.exit(len(sys.argv))
"""


@pytest.mark.parametrize("is_alone", [True, False])
@pytest.mark.parametrize("how", [["-m", "look"], ["look.py"], ["-c", LOOK]], ids=lambda how: how[0])
def test_the_forking_test_helper_gives_a_child_the_same_environment_as_subprocess_popen(
    tmp_path: Path, how: list[str], is_alone: bool
) -> None:
    """Guards against tests of processes that are none: whose files, session or parent are another's."""
    (tmp_path / "look.py").write_text(LOOK)
    saw = []
    for start in (subprocess.Popen, forked.Popen):
        with start(
            [sys.executable, *how, "one", "two"],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            cwd=tmp_path,
            env={**os.environ, "MINE": "1", "PYTHONPATH": "/nowhere"},
            start_new_session=is_alone,
        ) as process:
            out, errors = process.communicate(timeout=120)
        saw.append((process.returncode, json.loads(out), errors))
    assert saw[0] == saw[1]
    assert saw[1][1]["parent"] == os.getpid()


def test_a_child_of_the_forking_test_helper_can_be_killed_like_a_subprocess() -> None:
    sleeping = forked.Popen([sys.executable, "-c", "import time; time.sleep(600)"])
    assert psutil.Process(sleeping.pid).ppid() == os.getpid()
    sleeping.kill()
    assert sleeping.wait(60) == -signal.SIGKILL
