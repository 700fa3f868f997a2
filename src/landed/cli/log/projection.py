"""The ``landed log projection`` commands, for projections stored in PostgreSQL."""

from __future__ import annotations

from typing import Annotated

import typer

from landed.cli.operator import Answer, command

projection = typer.Typer()


@command(projection)
def rebuild(
    database: Annotated[
        str, typer.Option("--database", metavar="URL", help="postgresql://user@host/database")
    ],
    name: Annotated[str, typer.Option("--name", help="Name of the projection.")] = "accounts",
) -> Answer:
    """Recompute all states from the log.

    This is safe while replicas are running, and stored responses are recovered too. Run it after
    restoring a log without `landed log restored`, or after changing how events are applied. A
    different log under the same name is detected automatically.

    Example: landed log projection rebuild --database postgresql://app@db/app --name accounts
    """
    from landed.aggregates.projections.postgres import rebuild as rebuild_projection

    folds = rebuild_projection(database, name)
    line = f"{name}: reset {folds} projection(s). Each state is recomputed when it is next read."
    return Answer({"projection": name, "folds": folds}, [line])
