"""The entry point of ``make conform``."""

import logging
import sys

import typer

from landed.cli.app import run
from tests.log.conformance.command import conform


def main(arguments: list[str]) -> int:
    app = typer.Typer(add_completion=False, rich_markup_mode=None)
    app.command()(conform)
    return run(arguments, typer.main.get_command(app), "python -m tests.log.conformance")


if __name__ == "__main__":
    logging.disable(logging.WARNING)  # the suite injects failures
    sys.exit(main(sys.argv[1:]))
