"""Many simulated runs over several processes. A run is a function of its seed, so nothing is shared."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, as_completed
from functools import partial
from typing import Final

from tests.simulation.fleet.explore import RunReport, explore
from tests.simulation.fleet.plan import EngineName
from tests.simulation.fleet.process_pool import worker_processes

SeedsWork = Callable[[range], Iterable[RunReport]]

_CHUNK_SIZE: Final = 25
"""Half a second of work, so that a failure stops all processes soon."""


def explore_in_parallel(
    seeds: range,
    *,
    jobs: int,
    replicas: int | None = 2,
    engine: EngineName | None = "memory",
) -> Iterator[RunReport]:
    """Run ``explore`` on ``jobs`` processes."""
    work = partial(explore, replicas=replicas, engine=engine)
    yield from distribute(seeds, work, jobs=jobs, size=_CHUNK_SIZE)


def distribute(seeds: range, work: SeedsWork, *, jobs: int, size: int) -> Iterator[RunReport]:
    """Run ``work`` on ``jobs`` processes in chunks of ``size`` seeds, and yield reports as they finish.

    With one job, it runs in this process. Closing the iterator cancels the chunks that have not
    started.
    """
    if jobs == 1 or len(seeds) <= size:
        yield from work(seeds)
        return
    chunks = [seeds[at : at + size] for at in range(0, len(seeds), size)]
    with worker_processes(jobs) as workers:
        futures: list[Future[list[RunReport]]] = [
            workers.submit(_run_chunk, work, chunk) for chunk in chunks
        ]
        for future in as_completed(futures):
            yield from future.result()


def _run_chunk(work: SeedsWork, seeds: range) -> list[RunReport]:
    return list(work(seeds))
