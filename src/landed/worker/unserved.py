"""The incident about due work whose function no running worker selects with ``--queues`` or ``--except``."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from sqlalchemy import select

from landed.db.connections.connection import AppConnection
from landed.db.schema.tables import tasks
from landed.db.statements import as_bound
from landed.effects.registry import effects_of
from landed.effects.store.records import effect_queue, reconcile_queue
from landed.incidents import store as incidents
from landed.incidents.kinds import IncidentKind
from landed.ops.monitoring.stats import served_functions
from landed.queue.store.pauses import read_pauses, scope_of
from landed.queue.store.tasks import HANDLE_QUEUE
from landed.runtime.functions.queues import DEFAULT_QUEUE, QueueSelection
from landed.runtime.functions.registry import Registry

WAIT_US: Final = 300_000_000
"""Long enough for a deploy, and for workers that scale up from zero."""


class UnselectedFunction(NamedTuple):
    """A handler, job or effect that a worker leaves to others."""

    names: list[str]
    """Its aliases, and then its current name."""
    queue: str
    """The name for ``--queues``."""
    scopes: list[str]
    stored_as: list[tuple[str, str]]
    """Each queue and function name that its tasks may have."""


def list_unselected(registry: Registry, queues: QueueSelection) -> Iterator[UnselectedFunction]:
    """Yield the functions that a worker with these queues does not run."""
    for registration in registry.all_registrations():
        if not queues.includes(registration.queue, HANDLE_QUEUE):
            stored_as = [(HANDLE_QUEUE, name) for name in registration.names]
            yield UnselectedFunction(
                registration.function_names, registration.queue, registration.scopes, stored_as
            )
    for api, name in effects_of(registry).definitions:
        if not queues.includes(queue := effect_queue(api), "effect", DEFAULT_QUEUE):
            scopes = [scope_of("function", name), scope_of("api", api)]
            stored_as = [(queue, name), (reconcile_queue(api), name)]
            yield UnselectedFunction([name], queue, scopes, stored_as)


def check(
    db: AppConnection, functions: Sequence[UnselectedFunction], suspects: Collection[str]
) -> set[str]:
    """Open and close the incidents of ``functions``, and return the names of those that lack a worker.

    Only ``suspects``, which the previous call has returned, get an incident. After an outage of the database,
    the first check may precede the next heartbeat of their worker.
    """
    served = served_functions(db, within_us=WAIT_US)
    pauses = read_pauses(db.conn).keys()
    queues = {
        function.names[-1]: function.queue
        for function in functions
        if served.isdisjoint(function.names)
        and pauses.isdisjoint(function.scopes)
        and any(_has_overdue_task(db, *names) for names in function.stored_as)
    }
    others = {function.names[-1] for function in functions} - queues.keys()
    incidents.close_subjects(
        db, others, only=IncidentKind.UNSERVED, note="its work no longer waits for a worker"
    )
    for function in sorted(queues.keys() & suspects):
        queue = queues[function]
        incident = incidents.NewIncident(
            kind=IncidentKind.UNSERVED,
            subject_kind="function",
            subject_id=function,
            severity="warning",
            description=f"No running worker serves {function}. Start one with `landed worker --queues {queue}`",
            cause=incidents.cause_digest(IncidentKind.UNSERVED, function),
            scope=queue,
        )
        incidents.open_incident(db, incident)
    return set(queues)


def _has_overdue_task(db: AppConnection, queue: str, function: str) -> bool:
    overdue = select(tasks.c.task_id).where(
        tasks.c.queue == queue,
        tasks.c.function == function,
        tasks.c.ready_at < as_bound(db.now) - WAIT_US,
        ~tasks.c.is_started,
    )
    return db.conn.scalar(overdue.order_by(tasks.c.ready_at).limit(1)) is not None
