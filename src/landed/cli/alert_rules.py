"""``landed alert-rules``, which prints the rules for Prometheus."""

from __future__ import annotations

from pathlib import Path

import typer


def alert_rules() -> None:
    """Print the Prometheus alert rules for Landed's metrics.

    Example: landed alert-rules
    """
    typer.echo((Path(__file__).parents[1] / "ops/alert_rules.yml").read_text("utf-8"), nl=False)
