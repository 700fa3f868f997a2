"""What every storage engine must do, one function for each sentence.

Start with registry.py; trial.py is the harness.
"""

from tests.log.conformance.suite.registry import (
    EngineControl,
    Requirement,
    all_requirements,
    requirement,
)
from tests.log.conformance.suite.trial import EngineUnderTest, Opener

__all__ = [
    "EngineControl",
    "EngineUnderTest",
    "Opener",
    "Requirement",
    "all_requirements",
    "requirement",
]
