"""Test utilities: an in-process harness, crash tests and a faulty API.

The names are imported lazily, because pytest loads plugin.py in every run.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from landed.testing.app_harness import Harness, Published, deliver, harness, settle
    from landed.testing.boundaries import Boundary, BoundaryError, Crash, crash_at, crash_test
    from landed.testing.brokers import check_broker, check_broker_outage
    from landed.testing.checks import invariants, no_sockets
    from landed.testing.faulty_api import ApiFault, FaultyApi
    from landed.testing.sync_harness import SyncHarness, harness_sync

_WHERE = {
    "Boundary": "boundaries",
    "BoundaryError": "boundaries",
    "Crash": "boundaries",
    "ApiFault": "faulty_api",
    "FaultyApi": "faulty_api",
    "check_broker": "brokers",
    "check_broker_outage": "brokers",
    "crash_at": "boundaries",
    "crash_test": "boundaries",
    "invariants": "checks",
    "no_sockets": "checks",
    "Harness": "app_harness",
    "Published": "app_harness",
    "harness": "app_harness",
    "harness_sync": "sync_harness",
    "SyncHarness": "sync_harness",
    "deliver": "app_harness",
    "settle": "app_harness",
}

__all__ = [
    "ApiFault",
    "Boundary",
    "BoundaryError",
    "Crash",
    "FaultyApi",
    "Harness",
    "Published",
    "SyncHarness",
    "check_broker",
    "check_broker_outage",
    "crash_at",
    "crash_test",
    "deliver",
    "harness",
    "harness_sync",
    "invariants",
    "no_sockets",
    "settle",
]


def __getattr__(name: str) -> Any:
    if name not in _WHERE:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.{_WHERE[name]}"), name)
