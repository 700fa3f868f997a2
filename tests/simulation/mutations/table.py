"""All mutations, in the order in which a reader wants them."""

from __future__ import annotations

from typing import Final

from tests.simulation.mutations.log_rules import LAW
from tests.simulation.mutations.mutation import Mutation
from tests.simulation.mutations.response_index import INDEX
from tests.simulation.mutations.webhooks_and_effects import HANDLING
from tests.simulation.mutations.write_loop import LOOPS

MUTATIONS: Final[tuple[Mutation, ...]] = (*LOOPS, *INDEX, *LAW, *HANDLING)
