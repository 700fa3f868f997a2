"""``landed explain``: what happened to an event, an effect or a job, and what comes next."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated

import typer

from landed.cli.operator import Answer, OpenedDatabase, when, with_options

if TYPE_CHECKING:
    from sqlalchemy import Connection

    from landed.webhooks.operations.actions import Action
    from landed.webhooks.operations.explain import Story


def _explain(
    db: OpenedDatabase,
    action: Action,
    what: Annotated[
        str,
        typer.Argument(
            metavar="WHAT", help="order/77, a vendor's event id, an idempotency key, or any id."
        ),
    ],
    reveal: Annotated[
        bool, typer.Option("--reveal", help="Print contents too; this is recorded.")
    ] = False,
) -> Answer:
    """Tell what is known of an event or effect, how it is known, and what comes next.

    Example: landed explain order/77 --database sqlite:///app.db
    """
    from landed.effects.errors import ActionRejectedError
    from landed.webhooks.operations import looking
    from landed.webhooks.operations.explain import stories
    from landed.webhooks.operations.lookup import subjects_named

    def told(conn: Connection) -> list[Story]:
        return list(stories(db.app_context.on(conn), subjects_named(conn, what)).values())

    found = db.read(told)
    if not found:
        raise ActionRejectedError(
            f"nothing here is known as {what}: give a key as order/77, a vendor's event id, or an id"
        )
    db.act(looking.note_stories, action, {story.id: story.kind for story in found})
    document, lines = [], []
    for story in found:
        document.append({**asdict(story), "lines": [line._asdict() for line in story.lines]})
        lines += _lines(story)
        if reveal and story.kind in looking.KINDS:
            contents = db.act(looking.reveal, action, story.kind, story.id)
            document[-1]["contents"] = [one.decode(errors="replace") for one in contents]
            lines += [f"  content: {one}" for one in document[-1]["contents"]]
    return Answer(document, lines)


explain = with_options(_explain, why="looked at it")


def _lines(story: Story) -> list[str]:
    told = [f"{story.about} is {story.state}: {story.why}", f"  {story.kind} {story.id}"]
    told += [
        f"  {when(line.at_us)}  {line.what}" + (f": {line.detail}" if line.detail else "")
        for line in story.lines
    ]
    for title, items in (
        ("next", [story.waits_for] if story.waits_for else []),
        ("would settle it", story.would_settle),
        ("related", [f"{kind} {id}" for kind, id in story.related]),
    ):
        told += [f"  {title}: {'; '.join(items)}"] if items else []
    return told
