"""Tracking of each release's function names, and incidents for tasks that no function handles.

Stored work refers to a function by name. After a rename, the function would run again for every
key, and tasks under the old name would never run.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

from sqlalchemy import ColumnElement, Connection, and_, exists, select, update

from landed._internal.errors import ConfigurationError
from landed._internal.tenants import unscoped
from landed.db import migrations
from landed.db.connection import AppConnection, uuid_text
from landed.db.tables import incidents as incident_rows
from landed.db.tables import meta, queue
from landed.effects.executor import MISMATCH, report_undeclared
from landed.effects.records import effect_queue, views
from landed.effects.registry import effects_of
from landed.worker import incidents, tasks
from landed.worker.incidents import UNREADABLE, report_unrunnable
from landed.worker.queue import task_names
from landed.worker.registry import Registry
from landed.worker.runtime import Runtime
from landed.worker.tasks import HANDLE_QUEUE

# --- Function names

_LOG: Final = logging.getLogger("landed")
_PREFIX: Final = "function/"
_ABOUT: Final = "about/"
_IN_USE, _RETIRED = "in use", "retired"


class Renamed(NamedTuple):
    """The names of the functions that a deployment removed (``gone``) and added (``new``).

    If neither is empty, a function may have been renamed.
    """

    gone: tuple[str, ...]
    new: tuple[str, ...]


def record_release(runtime: Runtime, db: AppConnection, registry: Registry) -> None:
    """Store the names of the application's handlers, jobs and effects (outgoing calls) at startup.

    The event types that each handler subscribes to are stored too.

    Raises:
        ConfigurationError: A previously stored name is missing and a new one has appeared. That
            suggests a renamed function, which would repeat completed work.
    """
    conn = db.conn
    handlers = (*registry.handlers, *registry.done_handlers)
    declared = {
        *(f"effect {kind.name}" for kind in effects_of(registry).effect_types.values()),
        *(f"job {name}" for name in registry.jobs),
        *(f"outbox {name}" for name in registry.destinations),
        # Without the event type: a function that now handles another type was not renamed.
        *(f"handler {name.partition('/')[0]}" for name in handlers),
    }
    aliases = {f"handler {name}" for one in registry.subscriptions for name in one.former_names}
    retire_aliases(conn, aliases - declared)
    gone, new = compare(conn, declared)
    if gone and new and not runtime.is_dev:  # renames are frequent in development
        function = gone[0].partition(" ")[2].partition("/")[0].rpartition(".")[2]
        raise ConfigurationError(
            f"The application no longer has {', '.join(gone)}, and now has "
            f"{', '.join(new)}. This looks like a rename, which would repeat completed work. "
            f'If the function was renamed, keep its old name with name="{function}". '
            f'If it was removed, run: landed admin remove-handler "{gone[0]}" --app MODULE:APP'
        )
    if gone:
        # This may be a rollback to the previous release, which must start. It repeats no work.
        _LOG.warning("This release does not have %s, so that work waits.", ", ".join(gone))
    remember(conn, declared)
    if runtime.is_dev:  # no other release runs at the same time
        tasks.remove(conn)
    tasks.register(conn, registry.subscriptions)
    store_subjects(conn, registry.key_subjects)
    if declared and not runtime.has_secrets and migrations.read(conn, migrations.NEWEST) is None:
        _LOG.warning(
            "Enqueued work will wait, because no worker has ever run. Start `landed worker MODULE:APP`, "
            "`flask landed worker` or `manage.py landed worker`. With FastAPI, call landed.install(app)."
        )


def compare(conn: Connection, declared: Collection[str]) -> Renamed:
    """Return the handlers, jobs and effects that were removed or added since earlier deployments.

    ``declared`` has the names that are registered now. Each starts with the function's kind, as in
    ``effect refund``.
    """
    rows = conn.execute(select(meta.c.name, meta.c.value).where(meta.c.name.startswith(_PREFIX)))
    known = {row.name.removeprefix(_PREFIX): row.value for row in rows}
    return Renamed(
        tuple(sorted(n for n, state in known.items() if state == _IN_USE and n not in declared)),
        tuple(sorted(name for name in declared if name not in known)),
    )


def remember(conn: Connection, declared: Collection[str]) -> None:
    """Store the names of the application's handlers, jobs and effects (outgoing calls).

    A later deployment compares its own names with these to detect renamed functions.
    """
    for name in sorted(declared):
        migrations.write(conn, _PREFIX + name, _IN_USE)


def store_subjects(conn: Connection, abouts: Mapping[str, str]) -> None:
    """Store the prefix with which each job's or effect's keys are shown to operators.

    ``abouts`` maps function names to prefixes. With the prefix ``order``, the key 77 is shown as
    ``order/77``.
    """
    for name, about in sorted(abouts.items()):
        migrations.write(conn, _ABOUT + name, about)


def abouts(conn: Connection) -> Mapping[str, str]:
    """Return the stored prefix that is shown before each job's or effect's key, by function name.

    For example, ``{"refund": "order"}`` shows the key 77 as ``order/77``. The prefixes come from
    the database, so CLI commands need not import the application.
    """
    rows = conn.execute(select(meta.c.name, meta.c.value).where(meta.c.name.startswith(_ABOUT)))
    return {row.name.removeprefix(_ABOUT): row.value for row in rows}


def format_key(subjects: Mapping[str, str], function: str, key: str | None) -> str:
    """Return the key of a job or effect with its display prefix, such as ``order/77``.

    ``subjects`` maps function names to prefixes. The default prefix is the function's name.
    """
    return f"{subjects.get(function, function)}/{key and unscoped(key)}"


def function_name(destination: str) -> str:
    """Return the function's own name: ``paid`` for ``handler:stripe.paid/invoice.paid``."""
    return destination.removeprefix("handler:").partition("/")[0].rpartition(".")[2]


def retire(conn: Connection, name: str) -> list[str]:
    """Mark a handler, job or effect (outgoing call) as deliberately removed from the application.

    A handler's event subscriptions are deleted too. To remove only one subscription, include its
    event type in ``name``. Returns the stored names that matched.
    """
    rows = conn.execute(select(meta.c.name).where(meta.c.name.startswith(_PREFIX))).scalars()
    found = [row for row in rows if name in (row.removeprefix(_PREFIX), row.rpartition(" ")[2])]
    conn.execute(update(meta).where(meta.c.name.in_(found)).values(value=_RETIRED))
    removed = tasks.remove(conn, name.removeprefix("handler "))
    return [row.removeprefix(_PREFIX) for row in found] or removed


def retire_aliases(conn: Connection, aliases: Collection[str]) -> None:
    """Mark the former names of renamed functions as no longer in use.

    The event subscriptions stored under those names are not deleted.
    """
    for name in sorted(aliases):
        conn.execute(update(meta).where(meta.c.name == _PREFIX + name).values(value=_RETIRED))


# --- Incidents for tasks that the running release cannot run

GRACE_US: Final = 60_000_000
"""How long a worker of another release has to claim the work."""


def report_unclaimed(db: AppConnection, known: Collection[str], *, limit: int) -> int:
    """Open an incident for each overdue task whose function the application no longer defines.

    ``known`` has the names of the functions that it defines. Returns the number of new incidents.
    """
    names = {name for of, name in task_names(db) if of == HANDLE_QUEUE} - {*known, ""}
    if not names:
        return 0
    overdue = db.conn.execute(
        select(queue.c.subject_id, queue.c.task_name)
        .where(
            queue.c.queue == HANDLE_QUEUE,
            queue.c.task_name.in_(sorted(names)),
            _is_overdue_and_unreported(db, UNREADABLE),
        )
        .limit(limit)
    ).all()
    for outbox_id, found in overdue:
        name = found.removeprefix("handler:")
        error = (
            f"No running worker has {name}. Deploy a release that has it. If it was deleted on purpose, "
            f'run `landed admin remove-handler "{name}"` and discard this work.'
        )
        tasks.record_failure(db.conn, outbox_id, error, attempts=0)
        report_unrunnable(db, outbox_id, found, error)
    return len(overdue)


def report_unclaimed_effects(db: AppConnection, known: Collection[str], *, limit: int) -> int:
    """Open incidents for overdue calls to external APIs that the application does not define.

    ``known`` has the names of the APIs that it defines. Its workers never make calls to other APIs,
    so those calls would wait unnoticed. Returns the number of calls reported.
    """
    queues = {name for name, _ in task_names(db) if name.startswith(effect_queue(""))}
    queues -= {effect_queue(name) for name in known}
    if not queues:
        return 0
    overdue = db.conn.execute(
        select(queue.c.work_id, queue.c.subject_id)
        .where(
            queue.c.queue.in_(sorted(queues)),
            _is_overdue_and_unreported(db, MISMATCH),
        )
        .limit(limit)
    ).all()
    if not overdue:
        return 0
    for effect in views(db.conn, [row.subject_id for row in overdue]):
        report_undeclared(db, effect)
    # An executor closes the incident only if the effect was claimed before.
    db.conn.execute(
        update(queue)
        .where(queue.c.work_id.in_([row.work_id for row in overdue]))
        .values(claims=queue.c.claims + 1)
    )
    return len(overdue)


def _is_overdue_and_unreported(db: AppConnection, kind: str) -> ColumnElement[bool]:
    return and_(
        queue.c.ready_at < db.now - GRACE_US,
        queue.c.lease_until.is_(None) | (queue.c.lease_until < db.now),
        ~exists().where(
            incidents.IS_OPEN,
            incident_rows.c.subject_id == uuid_text(db.conn, queue.c.subject_id),
            incident_rows.c.kind == kind,
            incident_rows.c.state == "open",
        ),
    )
