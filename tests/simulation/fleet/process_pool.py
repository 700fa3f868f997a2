"""Worker processes for simulated runs."""

from __future__ import annotations

import gc
import multiprocessing
import os
import threading
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager


@contextmanager
def worker_processes(jobs: int) -> Iterator[ProcessPoolExecutor]:
    """Start ``jobs`` processes. What has not begun when the block ends is not begun any more."""
    workers = ProcessPoolExecutor(
        jobs, mp_context=multiprocessing.get_context("spawn"), initializer=_initialize_worker
    )
    try:
        yield workers
    finally:
        workers.shutdown(wait=True, cancel_futures=True)


def _initialize_worker() -> None:
    """As in ``collected_between_runs``, for the whole process; and end it with its parent."""
    gc.collect()
    gc.freeze()
    gc.disable()
    threading.Thread(target=_exit_with_parent, daemon=True).start()


def _exit_with_parent() -> None:
    """A parent that is killed cannot end its workers, and they would wait for work indefinitely."""
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    os._exit(1)
