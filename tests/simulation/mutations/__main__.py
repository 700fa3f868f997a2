"""Break each rule on purpose, and say how it is caught: python -m tests.simulation.mutations --help"""

import typer

from tests.simulation.mutations.command import main

typer.run(main)
