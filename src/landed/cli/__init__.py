"""The ``landed`` command. app.py lists the subcommands and their modules.

Modules are imported inside functions, so that ``--help`` is fast.
"""

from landed.cli.app import main

__all__ = ["main"]
