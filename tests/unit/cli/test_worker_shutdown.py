"""The shutdown of ``landed worker`` when its database is unresponsive."""

import subprocess
import sys

STUCK = """
import threading
from landed.cli.worker import exit_after

threading.Thread(target=threading.Event().wait).start()  # waits for a database that is silent
exit_after(0.2)
"""


def test_a_worker_held_by_a_silent_database_leaves_with_one_line_all_the_same() -> None:
    done = subprocess.run(
        [sys.executable, "-c", STUCK], capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 1
    assert done.stderr.count("\n") == 1
    assert "did not respond" in done.stderr
