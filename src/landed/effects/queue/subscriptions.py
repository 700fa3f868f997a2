"""The handlers of all releases that share a database.

During a rolling deploy, the process that stores an event or completes an effect may not have the code of every handler.
Each process registers its handlers at startup, and every process enqueues work for all registered handlers.
A subscription ends only when an operator removes it, because a rollback looks the same as a deleted handler.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from sqlalchemy import Connection, delete, or_, select, update

from landed.effects.database.session import insert_into
from landed.effects.database.tables import subscriptions


class Subscription(NamedTuple):
    """One handler's interest in one topic."""

    topic: str
    handler: str
    """The name under which its work is enqueued."""
    function: str
    """The name that all handlers of one function share."""
    former_names: tuple[str, ...] = ()
    """Earlier values of ``function``."""


def event_topic(source: str, type: str, version: str | None = None) -> str:
    """Return the topic of an event type in one schema version, or in all versions."""
    return f"event/{source}/{type}" + ("" if version is None else f"@{version}")


def effect_topic(effect_type: str) -> str:
    """Return the topic of an effect's completion."""
    return f"effect/{effect_type}"


def register(conn: Connection, declared: Iterable[Subscription]) -> None:
    """Store the subscriptions of this process, in addition to those of other releases.

    A function and its former names share a lineage. Work is enqueued once per lineage, so a renamed handler does not
    run in both the old and the new release.
    """
    lineages = dict(conn.execute(select(subscriptions.c.function, subscriptions.c.lineage)).all())
    rows = []
    for one in sorted(declared):
        related = {lineages[name] for name in (one.function, *one.former_names) if name in lineages}
        lineage = min(related, default=one.function)
        if len(related) > 1:  # several functions were merged into one
            merged = subscriptions.c.lineage.in_(related)
            conn.execute(update(subscriptions).where(merged).values(lineage=lineage))
        rows.append(
            {
                "topic": one.topic,
                "handler": one.handler,
                "function": one.function,
                "lineage": lineage,
            }
        )
    if rows:
        conn.execute(insert_into(conn, subscriptions).on_conflict_do_nothing(), rows)


def remove(conn: Connection, name: str | None = None) -> list[str]:
    """Delete the subscriptions of a function or handler, or all of them. Return the handlers' names."""
    statement = delete(subscriptions).returning(subscriptions.c.handler)
    if name is not None:
        statement = statement.where(
            or_(subscriptions.c.function == name, subscriptions.c.handler == name)
        )
    return sorted(conn.execute(statement).scalars())


def handlers_by_type(conn: Connection, source: str) -> dict[str, list[str]]:
    """Return the registered handlers of a source without schema versions, by event type."""
    prefix = event_topic(source, "")
    query = select(subscriptions).where(subscriptions.c.topic.startswith(prefix, autoescape=True))
    found: dict[str, list[str]] = {}
    for row in conn.execute(query):
        found.setdefault(row.topic.removeprefix(prefix), []).append(row.handler)
    return found


class Subscribers:
    """The registered handlers of some topics, read in one statement."""

    def __init__(self, conn: Connection, topics: Collection[str]) -> None:
        self._lineages: dict[str, dict[str, str]] = {}
        if topics:
            query = select(subscriptions).where(subscriptions.c.topic.in_(sorted(topics)))
            for row in conn.execute(query):
                self._lineages.setdefault(row.topic, {})[row.handler] = row.lineage

    def including(self, local: Sequence[str], *topics: str) -> tuple[str, ...]:
        """Return this process's handlers, followed by those that only other releases have."""
        lineages = {
            handler: lineage
            for topic in topics
            for handler, lineage in self._lineages.get(topic, {}).items()
        }
        covered = {lineages.get(handler) for handler in local}
        others: dict[str, str] = {}
        for handler, lineage in sorted(lineages.items()):
            # Prefer the current name to the one that the lineage began with: that release may be gone.
            is_renamed = not handler.startswith(f"{lineage}/")
            if lineage not in covered and (is_renamed or lineage not in others):
                others[lineage] = handler
        return (*local, *others.values())
