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
    """Start ``jobs`` processes. Work that has not started by the end of the block is cancelled."""
    workers = ProcessPoolExecutor(
        jobs, mp_context=multiprocessing.get_context("spawn"), initializer=_initialize_worker
    )
    try:
        yield workers
    finally:
        workers.shutdown(wait=True, cancel_futures=True)


def _initialize_worker() -> None:
    """Disable automatic garbage collection like ``collected_between_runs``, and watch the parent."""
    gc.collect()
    gc.freeze()
    gc.disable()
    threading.Thread(target=_exit_with_parent, daemon=True).start()


def _exit_with_parent() -> None:
    """Exit when the parent dies. A killed parent cannot stop its workers."""
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    os._exit(1)
