"""A deterministic event loop with a simulated network, clock and threads, driven by one seed."""

from tests.support.simulated.event_loop import (
    HostClock,
    RunFailedError,
    SimLoop,
    SimulationStuckError,
    on_host,
    run,
    sim_loop,
    this_host,
)
from tests.support.simulated.faults import NO_FAULTS, FaultSettings

__all__ = [
    "NO_FAULTS",
    "FaultSettings",
    "HostClock",
    "RunFailedError",
    "SimLoop",
    "SimulationStuckError",
    "on_host",
    "run",
    "sim_loop",
    "this_host",
]
