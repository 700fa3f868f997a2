"""The entry point: the list of subcommands, error handling and ``landed version``.

The exit code is 0 for success, 1 for a failure, 2 for a usage error and 130 for an interrupt. A
user's error is printed as one line, without a traceback.

Only deployment settings have an ``envvar``. Confirmations, approvals and the actor are never read
from the environment, where a leftover variable would apply to every later command.
"""

from __future__ import annotations

import io
import json
import os
import re
import sys
from contextvars import ContextVar
from importlib import import_module
from typing import Annotated, Any, Final

import typer
from typer.core import TyperGroup

from landed.base.errors import ConfigurationError, LandedError, install_hint
from landed.base.redaction import printable, redacted_in
from landed.base.version import __version__

EXIT_FAILED: Final = 1
EXIT_MISUSED: Final = 2
EXIT_INTERRUPTED: Final = 130
_USAGE_ERROR: Final[Any] = typer.BadParameter.__mro__[2]
"""``ClickException``, whose module differs between versions of typer."""

COMMANDS: Final = {
    "Run": {
        "dev": ("dev", "Run your application locally, without accounts or secrets."),
        "receive": ("receive", "Receive webhooks and store each event once."),
        "worker": ("worker", "Run handlers, jobs and effects."),
        "migrate": ("migrate", "Create or update the tables in a database."),
    },
    "Operate": {
        "incidents": ("incidents", "List, show and resolve incidents."),
        "pause": ("pauses", "Pause a function, Api, source, outbox or projection."),
        "resume": ("pauses", "End a pause."),
        "cancel": ("cancel", "Cancel the waiting work of a function."),
        "explain": (
            "explain",
            "Show the history of a task, event, request or aggregate.",
        ),
        "backfill": ("replay", "Import saved webhook deliveries from a file."),
        "replay": ("replay", "Pass retained events to their handlers again."),
        "catch-up": ("catch_up", "Fetch missed webhooks from Stripe's event list."),
        "aggregates": ("landed.aggregates.cli", "List aggregates, or skip their events."),
        "projection": ("landed.aggregates.cli", "List, rebuild and remove projections."),
        "switchover": ("switchover", "Announce a planned switchover of PostgreSQL."),
        "restore": ("restore", "Prepare a database that was restored from a backup."),
        "erase": ("erase", "Erase stored payloads by subject, key or id."),
        "admin": ("admin", "Encrypt, audit, remove a handler."),
        "retention": ("admin", "Show the retention period and the size of each table."),
        "doctor": ("doctor", "Check a database and its settings."),
        "alert-rules": ("alert_rules", "Print the Prometheus alert rules."),
        "version": ("app", "Print the version."),
    },
    "Event log": {
        "log": ("landed.log.cli.entries", "Read and copy an event log."),
    },
}
"""Each command's module and help line, by section of the help.

Commands are imported on demand, because importing all of them takes longer than running most. Those of the
log and of aggregates are in their own packages, which the core knows only by these names.
"""

PROGRAM: Final = ContextVar("landed_program", default="landed")
"""The start of a suggested command line, such as ``manage.py landed``."""
HAS_APP: Final = ContextVar("landed_has_app", default=True)
"""Whether the running command has loaded the application, and not only opened its database."""
TARGET: Final = ContextVar("landed_target", default="")
"""The ``--app`` or ``--database`` option that a suggested command line has to repeat."""

_BY_NAME: Final = {name: entry for section in COMMANDS.values() for name, entry in section.items()}


class Commands(TyperGroup):
    """A command group that imports its commands on demand."""

    def list_commands(self, ctx: Any) -> list[str]:  # noqa: ARG002  # typer's signature
        """Return the names of all commands, without importing them."""
        return list(_BY_NAME)

    def get_command(self, ctx: Any, cmd_name: str) -> Any:  # noqa: ARG002
        """Import and return a command, or ``None`` if there is none with this name."""
        if cmd_name not in _BY_NAME:
            return None
        module, line = _BY_NAME[cmd_name]
        implementation = getattr(
            import_module(module if "." in module else f"landed.cli.{module}"),
            cmd_name.replace("-", "_"),
        )
        holder = typer.Typer(add_completion=False, rich_markup_mode=None)
        holder.callback()(lambda: None)  # otherwise typer collapses a group of one command
        if isinstance(implementation, typer.Typer):
            holder.add_typer(implementation, name=cmd_name, help=line, no_args_is_help=True)
        else:
            holder.command(cmd_name)(implementation)
        group: Any = typer.main.get_command(holder)
        return group.commands[cmd_name]

    def format_commands(self, ctx: Any, formatter: Any) -> None:  # noqa: ARG002
        """Write the list of commands, with the help lines aligned across sections."""
        width = max(map(len, _BY_NAME))
        unsupported = "dev" if PROGRAM.get() == "flask landed" else None
        for title, commands in COMMANDS.items():
            with formatter.section(title):
                formatter.write_dl(
                    [
                        (name.ljust(width), line)
                        for name, (_, line) in commands.items()
                        if name != unsupported
                    ]
                )


app: Any = Commands(
    name="landed",
    help="Run and operate idempotent requests, webhooks, jobs and effects.",
    no_args_is_help=True,
    rich_markup_mode=None,
)


def main(arguments: list[str] | None = None) -> None:
    """Run the command line and exit with its code.

    Raises:
        SystemExit: Always.
    """
    sys.exit(run(sys.argv[1:] if arguments is None else arguments))


def run(
    arguments: list[str], command: Any = None, name: str = "landed", *, owns_output: bool = True
) -> int:
    """Run one command and return its exit code. Print a failure as one line."""
    for stream in (sys.stdout, sys.stderr):
        # On Windows, redirected output uses a code page that cannot represent all event data.
        if isinstance(stream, io.TextIOWrapper) and stream.encoding != "utf-8":
            stream.reconfigure(encoding="utf-8" if owns_output else None, errors="backslashreplace")
    if not __debug__:
        return _report_failure("Landed relies on assertions. Run it without -O.", EXIT_FAILED)
    if arguments == ["--version"]:
        arguments = ["version"]
    PROGRAM.set(name)
    try:
        result = (command or app).main(args=arguments, prog_name=name, standalone_mode=False)
        return result if isinstance(result, int) else 0
    except SystemExit as error:
        if isinstance(error.code, int):
            return error.code
        return 0 if error.code is None else EXIT_FAILED
    except _USAGE_ERROR as error:
        # The message quotes unexpected arguments, which may be URLs with passwords.
        error.message = _mask_secrets(error.message, arguments)
        error.show()
        return int(error.exit_code)
    except typer.Abort:
        return EXIT_FAILED
    except ConfigurationError as error:
        return _report_failure(_mask_secrets(str(error), arguments), EXIT_MISUSED)
    except LandedError as error:
        return _report_failure(_mask_secrets(str(error), arguments), EXIT_FAILED)
    except ImportError as error:
        hint = install_hint(error.name or "")
        if not hint:
            raise
        return _report_failure(hint, EXIT_MISUSED)
    except KeyboardInterrupt:
        return EXIT_INTERRUPTED


def _mask_secrets(message: str, arguments: list[str]) -> str:
    """Return the message with any secrets from command-line arguments or ``LANDED_*`` variables masked."""
    settings = [value for name, value in os.environ.items() if name.startswith("LANDED_")]
    return redacted_in(message, [*arguments, *settings])


def adapt_hints(text: str) -> str:
    """Rewrite suggested ``landed`` commands for ``manage.py landed`` and ``flask landed``.

    Those commands know the application, so its path is left out.
    """
    program = PROGRAM.get()
    if program == "landed":
        return text
    # A command with --database URL is meant for another role than the application's.
    pattern = rf"(?:(?<=`)|(?<=: ))landed ((?:{'|'.join(_BY_NAME)})\b(?![^`\n]{{0,300}}--database)[^`\n]*)"
    return re.sub(
        pattern, lambda hint: f"{program} {re.sub(' (--app )?MODULE:APP', '', hint[1])}", text
    )


def _report_failure(reason: str, code: int) -> int:
    from landed.cli.serving.event_lines import format_notice  # keeps --help fast

    line = adapt_hints(" ".join(reason.split()))
    typer.echo(format_notice(f"landed: {line}"), err=True)
    return code


def echo(*lines: str, err: bool = False) -> None:
    """Print lines that may contain stored data, with their control characters escaped."""
    typer.echo("\n".join(map(printable, lines)), err=err)


# --- ``landed version``


def version(
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON.")] = False,
) -> None:
    """Print the version.

    Example: landed version --json
    """
    typer.echo(json.dumps({"version": __version__}) if as_json else __version__)
