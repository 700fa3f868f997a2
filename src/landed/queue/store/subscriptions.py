"""The stored functions of all releases: the topics that they subscribe to, and their display prefixes.

A subscriber is a handler or a ``done`` function. During a rolling deploy, the process that stores an event or
completes an effect may lack a subscriber's code. So each process registers its subscribers at startup, and
enqueues work for all registered ones. Only an operator removes a subscription, because a rollback of the
application looks the same as a deleted function.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from sqlalchemy import ColumnElement, Connection, any_, cast, delete, func, or_, select, update
from sqlalchemy.dialects.postgresql import JSONB

from landed.base.tenants import unscoped
from landed.db.connections.dialects import insert_into
from landed.db.schema.tables import functions
from landed.db.statements import FLAG, StatementParts, exists_by_index

# --- Subscriptions

_IS_SUBSCRIPTION: Final = functions.c.topic != ""


class Subscription(NamedTuple):
    """A record that a function subscribes to an event type, or to an effect's completion."""

    topic: str
    function: str
    """The name under which its work is enqueued."""
    shared_name: str
    """The name that all subscriptions of one function share."""
    former_names: tuple[str, ...] = ()
    """Earlier values of ``shared_name``."""


def event_topic(source: str, type: str, version: str | None = None) -> str:
    """Return the name under which handlers subscribe to an event type.

    An example is ``event/stripe/charge.refunded``. ``@VERSION`` is appended if a version is given.
    """
    return f"event/{source}/{type}" + ("" if version is None else f"@{version}")


def effect_topic(function: str) -> str:
    """Return ``effect/TYPE``, the name under which functions subscribe to an effect's result."""
    return f"effect/{function}"


def select_subscribers(topic: ColumnElement[str]) -> ColumnElement[Sequence[str]]:
    """Return a PostgreSQL expression for the names that subscribe to a topic, in all releases."""
    names = select(functions.c.function).where(functions.c.topic == topic)
    return func.array(names.correlate_except(functions).scalar_subquery())


def encode_local(subscribers: Iterable[tuple[str, Collection[str]]]) -> str:
    """Encode topics, each with this process's subscribers, as the parameter of ``are_all_local``."""
    by_topic: dict[str, list[str]] = {}
    for topic, names in subscribers:
        by_topic[topic] = [name for name in by_topic.get(topic, names) if name in names]
    return json.dumps(by_topic, ensure_ascii=False)


def are_all_local(parts: StatementParts) -> ColumnElement[bool]:
    """Return the PostgreSQL condition that the shared parameter ``local`` lacks no subscriber of its topics."""
    local = cast(parts.shared("local"), JSONB)
    topics = func.array(select(func.jsonb_object_keys(local)).scalar_subquery())
    is_local = func.jsonb_exists(
        local.op("->")(functions.c.topic), functions.c.function, type_=FLAG
    )
    return ~exists_by_index(functions.c.topic == any_(topics), ~is_local)


def register(conn: Connection, subscriptions: Iterable[Subscription]) -> None:
    """Store this process's subscriptions, so that every process enqueues tasks for them.

    The subscriptions of other releases of the application are kept. A renamed function is linked to
    its former names, so that it runs only once per event while old and new releases are both
    deployed.
    """
    query = select(functions.c.shared_name, functions.c.lineage).where(_IS_SUBSCRIPTION)
    lineages = dict(conn.execute(query).all())
    rows = []
    for subscription in sorted(subscriptions):
        names = (subscription.shared_name, *subscription.former_names)
        related = {lineages[name] for name in names if name in lineages}
        lineage = min(related, default=subscription.shared_name)
        if len(related) > 1:  # several functions were merged into one
            is_merged = functions.c.lineage.in_(related)
            conn.execute(update(functions).where(is_merged).values(lineage=lineage))
        rows.append(
            {
                "topic": subscription.topic,
                "function": subscription.function,
                "shared_name": subscription.shared_name,
                "lineage": lineage,
            }
        )
    if rows:
        conn.execute(insert_into(conn, functions).on_conflict_do_nothing(), rows)


def remove(conn: Connection, name: str | None = None) -> list[str]:
    """Delete a function's subscriptions, and return the names under which its work is enqueued.

    ``name`` is one of those names, or their shared name. ``None`` deletes every subscription.
    """
    statement = delete(functions).where(_IS_SUBSCRIPTION).returning(functions.c.function)
    if name is not None:
        statement = statement.where(
            or_(functions.c.shared_name == name, functions.c.function == name)
        )
    return sorted(conn.execute(statement).scalars())


def find_stored_names(conn: Connection, shared_name: str) -> set[str]:
    """Return the names under which a function's work is enqueued, in all releases."""
    query = select(functions.c.function).where(functions.c.shared_name == shared_name)
    return set(conn.scalars(query.where(_IS_SUBSCRIPTION)))


def find_other_names(conn: Connection, shared_name: str) -> set[str]:
    """Return the earlier and later names of a function that has subscriptions."""
    own_lineage = select(functions.c.lineage).where(functions.c.shared_name == shared_name)
    names = select(functions.c.shared_name).where(
        functions.c.lineage.in_(own_lineage.correlate(None))
    )
    return set(conn.scalars(names)) - {shared_name}


def handlers_by_type(conn: Connection, source: str) -> dict[str, list[str]]:
    """Return the names of the handlers subscribed to a webhook source, by event type.

    The type of a handler with ``versions=`` ends in ``@VERSION``.
    """
    prefix = event_topic(source, "")
    query = select(functions).where(functions.c.topic.startswith(prefix, autoescape=True))
    handlers: dict[str, list[str]] = {}
    for row in conn.execute(query):
        handlers.setdefault(row.topic.removeprefix(prefix), []).append(row.function)
    return handlers


class Subscribers:
    """A lookup of the functions that subscribe to given event types or effect results.

    It includes functions that exist only in other deployed releases of the application.
    """

    def __init__(self, conn: Connection, topics: Collection[str]) -> None:
        self._lineages: dict[str, dict[str, str]] = {}
        if topics:
            query = select(functions).where(functions.c.topic.in_(sorted(topics)))
            for row in conn.execute(query):
                self._lineages.setdefault(row.topic, {})[row.function] = row.lineage

    def including(self, local: Sequence[str], *topics: str) -> tuple[str, ...]:
        """Return the names in ``local``, followed by the other subscribers to ``topics``.

        ``local`` lists this process's subscribers. The others exist only in other deployed
        releases of the application. A renamed function appears once.
        """
        lineages: dict[str, str] = {}
        for topic in topics:
            lineages |= self._lineages.get(topic, {})
        covered = {lineages.get(name) for name in local}
        remote_by_lineage: dict[str, str] = {}
        for name, lineage in sorted(lineages.items()):
            # Prefer the current name to the lineage's first name, whose release may be gone.
            is_renamed = name.partition("/")[0] != lineage
            if lineage not in covered and (is_renamed or lineage not in remote_by_lineage):
                remote_by_lineage[lineage] = name
        return (*local, *remote_by_lineage.values())


# --- Display names


class Naming(NamedTuple):
    """How operators refer to the work of a job or an effect."""

    about: str
    """With the prefix ``order``, the key 77 is shown as ``order/77``."""
    names: tuple[str, ...] = ()
    key_template: str = ""


def store_namings(conn: Connection, namings: Mapping[str, Naming]) -> None:
    """Store the naming of each job and effect, for commands that do not import the application."""
    rows = [
        {"topic": "", "function": function, **naming._asdict(), "names": json.dumps(naming.names)}
        for function, naming in sorted(namings.items())
    ]
    if rows:
        statement = insert_into(conn, functions)
        changes = {column: statement.excluded[column] for column in Naming._fields}
        conn.execute(
            statement.on_conflict_do_update(index_elements=["topic", "function"], set_=changes),
            rows,
        )


def load_namings(conn: Connection) -> Mapping[str, Naming]:
    """Return the naming of each job and effect, by the name under which its work is stored."""
    return {
        row.function: Naming(row.about, tuple(json.loads(row.names)), row.key_template)
        for row in conn.execute(select(functions).where(functions.c.topic == ""))
    }


def load_key_prefixes(conn: Connection) -> Mapping[str, str]:
    """Return the stored prefix that is shown before each job's or effect's key, by function name.

    The prefixes come from the database, so CLI commands need not import the application.
    """
    query = select(functions.c.function, functions.c.about).where(functions.c.topic == "")
    return dict(conn.execute(query).all())


def format_key(subjects: Mapping[str, str], function: str, key: str | None) -> str:
    """Return the key of a job or effect with its display prefix, such as ``order/77``.

    ``subjects`` maps function names to prefixes. The default prefix is the function's name.
    """
    prefix = subjects.get(function, function)
    shown_key = unscoped(key) if key else key
    return f"{prefix}/{shown_key}"


def display_name(stored_name: str) -> str:
    """Return the name that operators see and pause: ``stripe.paid`` for ``stripe.paid/invoice.paid``."""
    return stored_name.partition("/")[0]


def function_name(stored_name: str) -> str:
    """Return the function's own name: ``paid`` for ``stripe.paid/invoice.paid``."""
    return display_name(stored_name).rpartition(".")[2]
