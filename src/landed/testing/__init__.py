"""Test utilities: an in-process harness, crash tests and a faulty API.

The names are imported lazily, because pytest loads plugin.py in every run.
"""

from typing import TYPE_CHECKING

from landed._internal.exports import import_on_use

if TYPE_CHECKING:
    from landed.testing.app_harness import deliver, harness, settle
    from landed.testing.boundaries import crash_test
    from landed.testing.brokers import check_broker
    from landed.testing.checks import invariants
    from landed.testing.faulty_api import FaultyApi
    from landed.testing.sync_harness import harness_sync

__all__ = [
    "FaultyApi",
    "check_broker",
    "crash_test",
    "deliver",
    "harness",
    "harness_sync",
    "invariants",
    "settle",
]

__getattr__ = import_on_use(
    __name__,
    {
        "landed.testing.app_harness": ["deliver", "harness", "settle"],
        "landed.testing.boundaries": ["crash_test"],
        "landed.testing.brokers": ["check_broker"],
        "landed.testing.checks": ["invariants"],
        "landed.testing.faulty_api": ["FaultyApi"],
        "landed.testing.sync_harness": ["harness_sync"],
    },
)
