"""``manage.py landed``: Landed's command line, with the project's application as the default."""

from __future__ import annotations

import argparse
import os
import sys
from contextlib import redirect_stdout
from typing import Any
from unittest.mock import patch

from django.core.management import BaseCommand, CommandError
from django.db import connections

from landed.cli.app import run


class Command(BaseCommand):  # type: ignore[misc]
    """The management command that forwards its arguments to Landed's command line."""

    help = "Run a command of Landed, such as `worker` or `incidents list`. Without one, list them."

    _is_from_shell = False

    def run_from_argv(self, argv: list[str]) -> None:
        """Run the command for ``manage.py``, as opposed to ``call_command``."""
        self._is_from_shell = True
        super().run_from_argv(argv)

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        """Collect all remaining arguments without parsing them."""
        parser.add_argument("args", nargs=argparse.REMAINDER, metavar="COMMAND")

    def handle(self, *args: str, **options: Any) -> None:
        """Run the Landed command, and propagate a nonzero exit status."""
        # manage.py has applied these options already, wherever they are in the command line.
        django_options = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
        django_options.add_argument("--settings")
        django_options.add_argument("--pythonpath")
        _, arguments = django_options.parse_known_args(args)
        target = os.environ.get("LANDED_APP") or "landed.django.apps:default_application"
        for wrapper in connections.all(initialized_only=True):
            if not wrapper.in_atomic_block:
                wrapper.close()  # one that was opened at import would stay idle for the worker's life
        with (
            patch.dict(os.environ, LANDED_APP=target),
            redirect_stdout(options.get("stdout") or sys.stdout),
        ):
            code = run(
                arguments or ["--help"], name="manage.py landed", owns_output=self._is_from_shell
            )
        if code and self._is_from_shell:
            raise SystemExit(code)  # the reason is printed already
        if code:
            raise CommandError(f"landed exited with status {code}.", returncode=code)
