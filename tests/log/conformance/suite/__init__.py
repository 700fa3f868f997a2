"""What every storage engine must do, one function for each sentence.

Start with registry.py; trial.py is the harness.
"""

from tests.log.conformance.suite.harness import LogUnderTest, Opener
from tests.log.conformance.suite.registry import (
    Requirement,
    all_requirements,
    requirement,
)

__all__ = [
    "LogUnderTest",
    "Opener",
    "Requirement",
    "all_requirements",
    "requirement",
]
