"""``python -m demo`` runs the demo; ``python -m demo accounts`` runs one account service replica."""

import sys

import typer

from demo.accounts_command import accounts
from demo.command import demo
from landed import ConfigurationError, LandedError


def main(arguments: list[str]) -> None:
    """Run the command and exit. The code is 2 for an invalid setting, and 1 for another failure."""
    app = typer.Typer(add_completion=False, rich_markup_mode=None, pretty_exceptions_enable=False)
    try:
        if arguments[:1] == ["accounts"]:
            app.command()(accounts)
            app(arguments[1:], prog_name="python -m demo accounts")
        else:
            app.command()(demo)
            app(arguments, prog_name="python -m demo")
    except LandedError as e:
        typer.echo(f"demo: {' '.join(str(e).split())}", err=True)
        sys.exit(2 if isinstance(e, ConfigurationError) else 1)


if __name__ == "__main__":
    main(sys.argv[1:])
