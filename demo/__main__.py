"""``python -m demo`` runs the demo; ``python -m demo accounts`` runs one account service replica."""

import sys

import typer

from demo.accounts_command import accounts
from demo.command import demo
from landed.cli.app import run


def main(arguments: list[str]) -> int:
    """Run the command and return its exit code."""
    app = typer.Typer(add_completion=False, rich_markup_mode=None)
    if arguments[:1] == ["accounts"]:
        app.command()(accounts)
        return run(arguments[1:], typer.main.get_command(app), "python -m demo accounts")
    app.command()(demo)
    return run(arguments, typer.main.get_command(app), "python -m demo")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
