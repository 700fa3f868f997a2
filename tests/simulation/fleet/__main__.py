"""The entry point of ``make explore``."""

import sys

import typer

from landed.cli.app import run
from tests.simulation.fleet.command import explore


def main(arguments: list[str]) -> int:
    app = typer.Typer(add_completion=False, rich_markup_mode=None)
    app.command()(explore)
    return run(arguments, typer.main.get_command(app), "python -m tests.simulation.fleet")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
