"""The comparison of a release with the previous one, and incidents for work that nothing can run.

Stored work and used keys refer to a function by its name, its key template and its ``Api``. A release
that changes one of them would repeat completed work, or strand unfinished work.
"""

from __future__ import annotations

import hashlib
import logging
import re
import sys
from collections.abc import Collection, Mapping
from importlib.machinery import PathFinder
from importlib.util import find_spec
from typing import Any, Final

import msgspec
from msgspec import Struct
from sqlalchemy import ColumnElement, Connection, Select, and_, delete, exists, or_, select, update

from landed._internal.errors import ConfigurationError
from landed._internal.keys import if_readable
from landed.db import key_values, saved_clock
from landed.db.connection import AppConnection, uuid_text
from landed.db.statements import sql_literals
from landed.db.tables import effects, meta
from landed.db.tables import incidents as incident_rows
from landed.db.tables import tasks as task_rows
from landed.effects.loops.executor import MISMATCH, report_undeclared
from landed.effects.registry import effects_of
from landed.effects.rules.states import TERMINAL, EffectState
from landed.effects.store.records import effect_queue, is_not_terminal, views
from landed.inbox.registry import sources_of
from landed.worker.definitions.registry import Registry
from landed.worker.runtime import Runtime
from landed.worker.store import incidents, subscriptions, tasks
from landed.worker.store.claims import list_functions
from landed.worker.store.incidents import UNREADABLE, report_unrunnable
from landed.worker.store.pauses import read_pauses, scope_of
from landed.worker.store.tasks import HANDLE_QUEUE

# --- Releases

_LOG: Final = logging.getLogger("landed")
_PREVIOUS: Final = "release"
"""The entry of ``meta`` with the release that started last."""
_STARTED: Final = "release/"
_RETIRED: Final = "retired/"
_TENANTS: Final = "option tenants"
_FIELD: Final = re.compile(r"\{(\w+)")
_CHECKED_MAX: Final = 1000
"""The number of a function's waiting calls that are checked against its new parameters."""


class Declaration(Struct, frozen=True, omit_defaults=True):
    """The properties of one registration on which stored work depends."""

    role: str = ""
    """If one declaration disappears and another with this role appears, that may be a rename."""
    api: str = ""
    key: str = ""
    """The template of its key, or of a broker message's id."""
    parameters: Mapping[str, str] = {}
    order: str = ""
    """The template of an effect's order key."""
    module: str = ""
    """Tells a deleted declaration from one that a process has not imported."""


Release = Mapping[str, Declaration]
"""The declarations by kind and stored name, such as ``effect refund``."""


def release_of(runtime: Runtime, registry: Registry) -> Release:
    """Return the declarations of the running code."""
    release = {_TENANTS: Declaration(key="on" if runtime.tenants else "off")}
    for name, destination in registry.destinations.items():
        release[f"outbox {name}"] = Declaration(module=destination.module)
    for name, source in sources_of(registry).items():
        release[f"source {name}"] = Declaration(
            "source", key=source.id_template, module=source.module
        )
    topics = {one.function: one.topic for one in registry.subscriptions}
    for handler in (*registry.handlers.values(), *registry.done_handlers.values()):
        for name in (*handler.aliases, handler.name):
            release[f"handler {name}"] = Declaration(topics.get(name, ""), module=handler.module)
    definitions = {one.name: one for one in effects_of(registry).definitions.values()}
    for name, arguments in registry.arguments.items():
        kind = "job" if (effect := definitions.get(name)) is None else "effect"
        release[f"{kind} {name}"] = Declaration(
            role=kind if arguments.key else "",
            api="" if effect is None else effect.api_name,
            key=arguments.key,
            parameters=arguments.describe(),
            order=arguments.order,
            module=registry.jobs[name].module if effect is None else effect.function.module,
        )
    return release


def reject_unsafe_release(runtime: Runtime, db: AppConnection, registry: Registry) -> None:
    """Raise ``ConfigurationError`` if this release would repeat or strand work, except in development."""
    if not runtime.is_dev and (problems := check_release(db.conn, runtime, registry)):
        raise ConfigurationError("\n".join(problems))


def record_release(runtime: Runtime, db: AppConnection, registry: Registry) -> None:
    """Check this release at startup, and store it and its subscriptions.

    Raises:
        ConfigurationError: The release would repeat or strand work.
    """
    conn = db.conn
    release = release_of(runtime, registry)
    reject_unsafe_release(runtime, db, registry)
    if runtime.is_dev:  # no other release runs at the same time
        subscriptions.remove(conn)
    previous = _previous(conn)
    known = {name: old for name, old in previous.items() if _is_unimported(old.module)} | {
        **release
    }
    if gone := sorted(previous.keys() - known.keys()):
        _LOG.warning("This release does not have %s.", ", ".join(gone))
    key_values.write(conn, _PREVIOUS, _encode(known))
    if key_values.read(conn, _started(release)) is None:
        key_values.write(conn, _started(release), "")
        # Otherwise a confirmation that was never used would apply to a much later release.
        for name, declaration in release.items():
            is_same = meta.c.name == _RETIRED + name, meta.c.value == _encode(declaration)
            conn.execute(delete(meta).where(*is_same))
    subscriptions.register(conn, registry.subscriptions)
    namings = {
        name: subscriptions.Naming(arguments.about, registry.names[name], arguments.key)
        for name, arguments in registry.arguments.items()
    }
    subscriptions.store_namings(conn, namings)
    has_work = len(release) > 1
    if has_work and not runtime.has_secrets and key_values.read(conn, saved_clock.NEWEST) is None:
        _LOG.warning(
            "Enqueued work will wait, because no worker has ever run. Start `landed worker MODULE:APP`, "
            "`flask landed worker` or `manage.py landed worker`. With FastAPI, call install(landed, app)."
        )


def check_release(conn: Connection, runtime: Runtime, registry: Registry) -> list[str]:
    """Return how this release would repeat or strand work, each with its fix. Writes nothing.

    A release that has started before has no problems, because a restart or a rollback must work.
    """
    release = release_of(runtime, registry)
    previous = _previous(conn)
    if key_values.read(conn, _started(release)) is not None:
        return []
    problems = []
    for name, old in sorted(previous.items()):
        if name in release:
            problem = _check_change(conn, registry, name, old, release[name])
        elif _is_unimported(old.module):
            continue
        else:
            added = [n for n, new in release.items() if new.role == old.role and n not in previous]
            problem = _check_removal(conn, name, added if old.role else [])
            problem = problem or _check_pause(conn, registry, name)
        if problem and key_values.read(conn, _RETIRED + name) != _encode(old):
            command = f'landed admin remove-handler "{name}" --app MODULE:APP'
            problems.append(f"{problem} To deploy it as it is, first run: {command}")
    return problems


def _is_unimported(module: str) -> bool:
    """Return whether a module still exists, and this process has not imported it."""
    if not module or module in sys.modules:
        return False
    # Part by part, because find_spec would import the parent packages.
    top, *inner = module.split(".")
    try:
        spec = find_spec(top)
    except ValueError:  # a module that was not imported from anywhere
        return False
    for name in inner:
        spec = spec and PathFinder.find_spec(name, list(spec.submodule_search_locations or ()))
    return spec is not None


def _check_removal(conn: Connection, name: str, added: Collection[str]) -> str | None:
    kind, _, stored = name.partition(" ")
    if kind in ("source", "outbox"):
        fix = f'keep the name "{stored}"'
    else:
        fix = f'pass aliases=["{subscriptions.function_name(stored) if kind == "handler" else stored}"]'
    if added:
        return (
            f"The application no longer has {name}, and now has {', '.join(sorted(added))}. This "
            f"looks like a rename, which would repeat completed work. If it is one, {fix}."
        )
    if _has_unfinished(conn, name):
        return (
            f"The application no longer has {name}, whose unfinished work would never run. Keep it "
            f"until that work has finished. If it was renamed, {fix}."
        )
    return None


def _check_pause(conn: Connection, registry: Registry, name: str) -> str | None:
    """Reject the removal of the former name under which a handler is paused."""
    kind, _, stored = name.partition(" ")
    function = stored.partition("/")[0]
    if kind != "handler" or scope_of("function", function) not in read_pauses(conn):
        return None
    current = {one for handler in registry.all_handlers() for one in handler.function_names}
    if function in current or current.isdisjoint(subscriptions.find_other_names(conn, function)):
        return None
    return (
        f"The function {function} is paused, and this release would run it under its new name. "
        f'Resume it, or keep aliases=["{subscriptions.function_name(stored)}"].'
    )


def _check_change(
    conn: Connection, registry: Registry, name: str, old: Declaration, new: Declaration
) -> str | None:
    if name == _TENANTS and old != new:
        return (
            f"Tenants were {old.key} and are now {new.key}. A tenant is part of every key and event "
            "id, so used keys could run again, and earlier events could be handled again."
        )
    if old.api != new.api:
        return (
            f"The Api of {name} was named {old.api!r} and is now named {new.api!r}, so its used "
            f'keys could be sent again. Keep the name: Api("{old.api}", …).'
        )
    is_source = name.startswith("source ")
    for option, before, now, risk in (
        ("id" if is_source else "key", old.key, new.key, "completed work could be repeated"),
        ("order_by", old.order, new.order, "new effects could overtake earlier ones"),
    ):
        kept = before if is_source else _with_renamed_parameters(before, now, old, new)
        if before and now and kept != now:
            return (
                f"The {option} of {name} was {before!r} and is now {now!r}, so {risk}. "
                f'Keep it: {option}="{kept}".'
            )
    if old.parameters != new.parameters:
        arguments = registry.arguments[name.partition(" ")[2]]
        for stored in conn.scalars(_unfinished(name).limit(_CHECKED_MAX)).all():
            if (readable := if_readable(stored)) and (mismatch := arguments.mismatch(readable)):
                return f"The waiting work of {name} would never run. {mismatch}."
    return None


def _with_renamed_parameters(before: str, now: str, old: Declaration, new: Declaration) -> str:
    """Return the template that fills in the same values as ``before``, after parameters were renamed."""
    pairs = zip(_FIELD.findall(before), _FIELD.findall(now), strict=False)
    renamed = {a: b for a, b in pairs if a not in new.parameters and b not in old.parameters}
    return _FIELD.sub(lambda field: f"{{{renamed.get(field[1], field[1])}", before)


def _unfinished(name: str) -> Select[Any]:
    """Return a query for the stored arguments of a declaration's unfinished work."""
    kind, _, stored = name.partition(" ")
    if kind == "effect":
        states = sql_literals(*(one.value for one in EffectState if one not in TERMINAL))
        is_open = effects.c.function == stored, effects.c.state.in_(states)
        return select(effects.c.payload).where(*is_open)
    kinds = {"outbox": ["message"], "job": ["job"]}.get(kind, ["handler", "done"])
    row = task_rows.c
    return select(row.body).where(row.kind.in_(kinds), row.function == stored, row.key.is_not(None))


def _has_unfinished(conn: Connection, name: str) -> bool:
    return not name.startswith("source ") and bool(conn.scalar(select(_unfinished(name).exists())))


def _previous(conn: Connection) -> Release:
    stored = key_values.read(conn, _PREVIOUS) or "{}"
    return msgspec.json.decode(stored, type=dict[str, Declaration])


def _encode(value: Release | Declaration) -> str:
    return msgspec.json.encode(value, order="sorted").decode()


def _started(release: Release) -> str:
    return _STARTED + hashlib.sha256(_encode(release).encode()).hexdigest()[:32]


def retire(conn: Connection, name: str) -> list[str]:
    """Let the next release remove or change a declaration. Return the stored names that matched.

    A handler's event subscriptions are deleted too. To remove only one subscription, include its
    event type in ``name``.
    """
    found = []
    for known, declaration in sorted(_previous(conn).items()):
        names = known, known.partition(" ")[2]
        if name in (*names, *(one.partition("/")[0] for one in names)):
            key_values.write(conn, _RETIRED + known, _encode(declaration))
            found.append(known)
    removed = subscriptions.remove(conn, name.removeprefix("handler "))
    return found or removed


def find_stranded(conn: Connection, registry: Registry) -> list[str]:
    """Return the names of the functions and outboxes that have unfinished work and are not registered."""
    known = {name for handler in registry.all_handlers() for name in handler.names}
    known |= {"alerts", *registry.destinations, *registry.arguments}
    waiting = (
        select(task_rows.c.function)
        .where(tasks.IS_TASK)
        .union(select(effects.c.function).where(is_not_terminal(effects.c.state)))
    )
    return sorted(set(conn.scalars(waiting)) - known)


# --- Incidents for tasks that the running release cannot run

GRACE_US: Final = 60_000_000
"""How long a worker of another release has to claim the work."""


def report_unclaimed(db: AppConnection, known: Collection[tuple[str, str]], *, limit: int) -> int:
    """Open an incident for each overdue task whose function or outbox the application lacks.

    ``known`` has the queue and name of those that it has. Returns the number of changed tasks.
    """
    unknown = [
        (of, name)
        for of, name in list_functions(db)
        if (of == HANDLE_QUEUE or of.startswith("publish:")) and name and (of, name) not in known
    ]
    if not unknown:
        return 0
    # Otherwise each later webhook would hold up its object for the whole grace period.
    stepped_aside = sum(
        tasks.step_all_aside(db.conn, name)
        for of, name in unknown
        if of == HANDLE_QUEUE and incidents.is_unrunnable(db.conn, name)
    )
    overdue = db.conn.execute(
        select(task_rows.c.task_id, task_rows.c.function)
        .where(
            or_(
                *(
                    and_(task_rows.c.queue == of, task_rows.c.function == name)
                    for of, name in unknown
                )
            ),
            _is_overdue_and_unreported(db, UNREADABLE),
        )
        .limit(limit)
        .with_for_update(
            skip_locked=True
        )  # or another worker could finish it before it is reported
    ).all()
    for task_id, name in overdue:
        error = (
            f"No running worker has {name}. Deploy a release that has it. If it was deleted on purpose, "
            f'run `landed admin remove-handler "{name}"` and discard this work.'
        )
        tasks.record_failure(db.conn, task_id, error, attempts=0)
        report_unrunnable(db, task_id, name, error)
    return stepped_aside + len(overdue)


def report_unclaimed_effects(db: AppConnection, known: Collection[str], *, limit: int) -> int:
    """Open incidents for overdue calls to external APIs that the application does not define.

    ``known`` has the names of the APIs that it defines. Its workers never make calls to other APIs,
    so those calls would wait unnoticed. Returns the number of calls reported.
    """
    queues = {name for name, _ in list_functions(db) if name.startswith(effect_queue(""))}
    queues -= {effect_queue(name) for name in known}
    if not queues:
        return 0
    overdue = db.conn.execute(
        select(task_rows.c.task_id)
        .where(
            task_rows.c.queue.in_(sorted(queues)),
            _is_overdue_and_unreported(db, MISMATCH),
        )
        .limit(limit)
    ).all()
    if not overdue:
        return 0
    for effect in views(db.conn, [row.task_id for row in overdue]):
        report_undeclared(db, effect)
    # An executor closes the incident only if the effect was claimed before.
    db.conn.execute(
        update(task_rows)
        .where(task_rows.c.task_id.in_([row.task_id for row in overdue]))
        .values(claims=task_rows.c.claims + 1)
    )
    return len(overdue)


def _is_overdue_and_unreported(db: AppConnection, kind: str) -> ColumnElement[bool]:
    return and_(
        task_rows.c.ready_at < db.now - GRACE_US,
        task_rows.c.lease_until.is_(None) | (task_rows.c.lease_until < db.now),
        task_rows.c.run_lock.is_(None),
        ~exists().where(
            incidents.IS_OPEN,
            incident_rows.c.subject_id == uuid_text(db.conn, task_rows.c.task_id),
            incident_rows.c.kind == kind,
            incident_rows.c.state == "open",
        ),
    )
