"""The options that ``landed worker`` and ``landed receive`` share."""

from __future__ import annotations

from typing import Annotated

import typer

from landed.cli.serving.event_lines import LogFormat

NoMigrateOption = Annotated[
    bool, typer.Option("--no-migrate", help="Do not apply missing migrations at startup.")
]
LogFormatOption = Annotated[
    LogFormat,
    typer.Option(
        "--log-format",
        envvar="LANDED_LOG_FORMAT",
        help="The format of the log on standard error.",
    ),
]
