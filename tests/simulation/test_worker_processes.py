"""The processes that runs are simulated in."""

from __future__ import annotations

import subprocess
import sys

import psutil
import pytest

_PATIENCE_S = 30


@pytest.mark.real_loop
def test_simulation_subprocesses_exit_when_their_parent_is_killed():
    command = [sys.executable, "-m", "tests.simulation.fleet", "--seeds", "100000", "--jobs", "2"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as parent:
        me = psutil.Process(parent.pid)
        workers: list[psutil.Process] = []
        for _ in range(_PATIENCE_S * 10):
            workers = me.children(recursive=True)
            if sum(one.cpu_times().user > 0.5 for one in workers) == 2:
                break
            psutil.wait_procs([me], timeout=0.1)
        assert len(workers) >= 2
        parent.kill()
    gone, alive = psutil.wait_procs(workers, timeout=_PATIENCE_S)
    for one in alive:
        one.kill()
    assert alive == []
    assert len(gone) == len(workers)
