"""The shutdown of ``landed worker`` when its database is unresponsive."""

import subprocess
import sys

STUCK = """
import threading
from landed.cli.worker import exit_after

threading.Thread(target=threading.Event().wait).start()  # waits for a database that is silent
exit_after(0.2)
"""


def test_a_worker_blocked_by_an_unresponsive_database_exits_with_1_and_a_one_line_error() -> None:
    done = subprocess.run(
        [sys.executable, "-c", STUCK], capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 1
    assert done.stderr.count("\n") == 1
    assert "did not respond" in done.stderr
