"""Find a seed that detects each mutation: python -m tests.simulation.mutations --help"""

import typer

from tests.simulation.mutations.command import main

typer.run(main)
