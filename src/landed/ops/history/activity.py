"""The activity list: events, jobs, effects, flows and publications, newest first.

No query here grows with the number of finished tasks. Each table has an index on function, state and
time. A page takes the newest rows of every matching function and state from it, and merges them. A rare
function or state is therefore as fast as a common one.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import islice, starmap
from typing import Any, Final, NamedTuple
from uuid import UUID

from sqlalchemy import (
    ARRAY,
    Column,
    ColumnElement,
    FromClause,
    Row,
    Select,
    Table,
    Text,
    and_,
    cast,
    func,
    literal_column,
    select,
    text,
    true,
    tuple_,
)

from landed.base.tenants import format_subject, scoped
from landed.base.threads import cached_property
from landed.db.connections.connection import AppConnection
from landed.db.connections.dialects import equals_keeping_order
from landed.db.connections.failures import is_postgres
from landed.db.schema.tables import (
    CLAIM_ORDER,
    FAILING_TASKS,
    FREE_TASKS,
    IS_STARTED,
    UNHANDLED_RECEIPTS,
    attempts,
    effects,
    finished_tasks,
    flows,
    incidents,
    receipts,
    tasks,
)
from landed.db.statements import (
    NUMBER,
    TEXT,
    Prepared,
    StatementParts,
    as_bound,
    distinct_pairs,
    distinct_values,
)
from landed.effects.rules.states import TERMINAL, EffectReason, EffectState
from landed.effects.store.next_step import UNRESOLVED, actions_of, is_stopped
from landed.effects.store.records import EFFECT
from landed.effects.store.restores import find_suspect_period
from landed.effects.store.views import EffectView, views
from landed.inbox.classification import QuarantineReason, describe_reason
from landed.incidents.kinds import SELF_RETRYING
from landed.incidents.store import IS_OPEN
from landed.jobs.turns import shown_key
from landed.ops import flow_queries
from landed.ops.history.flow_activity import FlowActivity
from landed.ops.history.search import find_related
from landed.queue.store import claiming, subscriptions
from landed.queue.store.states import STATE_OF_STORED, derive_state, find_running, is_running
from landed.queue.store.tasks import HANDLE_QUEUE, all_tasks, queue_of, task_path_of
from landed.restores import lineage
from landed.runtime.transactions.causes import FLOW

PAGE_SIZE: Final = 50
COUNT_MAX: Final = 10_000
"""Counting stops here, so that a backlog cannot slow the page down."""
FUNCTIONS_MAX: Final = 2_000
_MATCHES_MAX: Final = 200
TIME_MAX_US: Final = 10**17
"""The latest time that a filter or a cursor may have. A version 7 UUID can hold it."""

KINDS: Final = ("event", "job", "effect", FLOW, "publication")
_KIND_OF_TASK: Final = {
    "handler": "event",
    "job": "job",
    "done": "effect",
    "message": "publication",
}
"""An effect's ``done`` callback is listed with the effects. Alerts are not listed."""

STATES: Final[Mapping[str, tuple[str, ...]]] = {
    "running": ("running",),
    "waiting": ("waiting",),
    "retrying": ("retrying",),
    "accepted": ("accepted",),
    "unknown": ("unknown",),
    "failed": ("failed",),
    "stalled": ("stalled",),
    "rejected": ("rejected",),
    "succeeded": ("succeeded",),
    "cancelled": ("cancelled", "given_up"),
    "abandoned": ("abandoned",),
    "quarantined": ("quarantined",),
    "ignored": ("ignored",),
}
"""The states of items, by the filter that selects them."""


class _ListedTable(NamedTuple):
    """A table that is listed, and the states of its items by stored state."""

    table: Table
    id: Column[Any]
    unfinished: Mapping[str, str]
    finished: Mapping[str, str]


_TASKS: Final = _ListedTable(
    tasks, tasks.c.task_id, {name: STATE_OF_STORED[name] for name in ("queued", "parked")}, {}
)
_FINISHED_TASKS: Final = _ListedTable(
    finished_tasks,
    finished_tasks.c.task_id,
    {},
    {name: STATE_OF_STORED[name] for name in ("done", "cancelled")},
)
_EFFECTS: Final = _ListedTable(
    effects,
    effects.c.effect_id,
    unfinished={
        "pending": "waiting",
        "sending": "running",
        "retry": "retrying",
        "accepted": "accepted",
        "unknown": "unknown",
        "parked": "failed",
    },
    finished={
        "confirmed": "succeeded",
        "rejected": "rejected",
        "fenced": "rejected",
        "cancelled": "cancelled",
    },
)
_FINISHED_FLOWS: Final = _ListedTable(
    flows,
    flows.c.flow_id,
    {},
    {name: name for name in ("succeeded", "rejected", "cancelled", "abandoned")},
)
_UNHANDLED: Final = {"ignored": "ignored", "quarantined": "quarantined", "rejected": "cancelled"}


class ItemPosition(NamedTuple):
    """An item's place in the list: when it finished, or else when it was created."""

    at_us: int
    id: UUID


def _position_at_creation(id: UUID) -> ItemPosition:
    return ItemPosition((id.int >> 80) * 1_000, id)  # a version 7 UUID starts with its milliseconds


def _first_id(at_us: int) -> UUID:
    """Return the lowest id whose time is not before ``at_us``."""
    at_ms = -(-at_us // 1_000)  # rounded up
    return UUID(int=at_ms << 80)


@dataclass(frozen=True, slots=True, kw_only=True)
class Filter:
    """The conditions that all items of a page meet. ``None`` matches everything."""

    kind: str | None = None
    """One of ``KINDS``."""
    state: str | None = None
    """A key of ``STATES``."""
    function: str | None = None
    tenant: str | None = None
    key: str | None = None
    """A key, a subject such as ``order/77``, a provider's event id, or any of Landed's ids."""
    since_us: int = 0
    before: ItemPosition = ItemPosition(TIME_MAX_US, UUID(int=0))  # noqa: RUF009  # immutable
    """The end of the period, or the last item of the previous page. It is excluded."""

    def has_state(self, state: str) -> bool:
        """Return whether items in this state match."""
        return self.state is None or state in STATES[self.state]

    def has_function(self, kind: str, function: str | None) -> bool:
        """Return whether items of this kind and function match."""
        names = (None, function, function and subscriptions.display_name(function))
        return self.kind in (None, kind) and self.function in names

    def has(self, item: Item) -> bool:
        """Return whether an item meets every condition other than ``key``."""
        return (
            self.has_state(item.state)
            and self.has_function(item.kind, item.function)
            and self.tenant in (None, item.tenant)
            and self.since_us <= item.position.at_us
            and item.position < self.before
        )

    def created_within(self, id: ColumnElement[UUID]) -> ColumnElement[bool]:
        """Return the condition on time for rows whose position is derived from their id."""
        at_us, last = self.before
        end = min(max(last, _first_id(at_us)), _first_id(at_us + 1))
        return and_(id >= _first_id(self.since_us), id < end)

    def of_tenant(self, tenant: ColumnElement[str]) -> ColumnElement[bool]:
        """Return the condition on a tenant column."""
        return true() if self.tenant is None else tenant == self.tenant


@dataclass(frozen=True, slots=True, kw_only=True)
class Item:
    """One row of the list. It has no payload, and no error message, which could quote one."""

    position: ItemPosition
    kind: str
    state: str
    function: str | None
    """``None`` for an event that reached no handler."""
    task_path: str | None = None
    """The name to show for a task of ``django.tasks``. Filters use its shared job."""
    subject: str
    detail: str
    """The event's type, the effect's API, the message's order key, the task's shared job or the flow's step."""
    tenant: str | None
    attempts: int = 0
    due_us: int | None = None
    actions: tuple[str, ...] = ()
    """``retry`` and ``cancel``, if the state allows them. ``ops/triage/task_actions.py`` checks them again."""
    is_suspect: bool = False
    """Whether transactions that a restore has lost may have sent it."""
    is_stopped: bool = False
    """The effect was cancelled, or its deadline has passed."""
    is_contradicted: bool = False
    """The API reports that it executed an effect that is recorded as not executed."""
    is_awaited: bool = False
    """A flow has called the effect."""
    reason: str = ""
    """Why an event has reached no handler."""

    @property
    def revision(self) -> str:
        """A value that changes with the state, and when a failed item has been retried and failed again."""
        return f"{self.state}/{self.attempts}" if self.state == "failed" else self.state


class Function(NamedTuple):
    """A handler, job, effect, flow, ``done`` callback or outbox that has stored items."""

    kind: str
    name: str
    stored_kind: str
    """The ``kind`` of its rows in the table of tasks."""


class Activity:
    """A reader of the activity list within one database transaction."""

    def __init__(self, db: AppConnection) -> None:
        self._db = db
        self._conn = db.conn
        self.now_us: int = db.conn.execute(select(db.now)).scalar_one()

    def page(
        self, filter: Filter, among: Collection[UUID] | None = None
    ) -> tuple[list[Item], ItemPosition | None]:
        """Return up to ``PAGE_SIZE`` items, newest first, and the next page's ``before`` if any.

        With ``among``, only items with those ids match.
        """
        if filter.key is None and among is None:
            positions = sorted(self._find_positions(filter), reverse=True)[: PAGE_SIZE + 1]
            # An item may have changed since its position was read, so the filter is applied again.
            page_items = _newest_first(
                self.load([position.id for position in positions[:PAGE_SIZE]])
            )
            items = [item for item in page_items if filter.has(item)]
        else:
            items = [item for item in _newest_first(self._match(filter, among)) if filter.has(item)]
            positions = [item.position for item in items]
        next_before = positions[PAGE_SIZE - 1] if len(positions) > PAGE_SIZE else None
        return items[:PAGE_SIZE], next_before

    def _match(self, filter: Filter, among: Collection[UUID] | None) -> list[Item]:
        if filter.key is None:
            return self.load(among or ())
        items = self.with_handlers(self._find_by_key(filter.key, filter.tenant))
        return [item for item in items if among is None or item.position.id in among]

    def latest_jobs(self, names: Collection[str]) -> dict[str | None, Item]:
        """Return the newest item of each of these jobs that has one, by name."""
        jobs = [Function("job", name, "job") for name in names]
        positions = [
            position
            for source in (_TASKS, _FINISHED_TASKS)
            for position in self._find_newest(source, jobs, Filter(), per_group=1, limit=None)
        ]
        items = _newest_first(self.load([position.id for position in positions]))
        return {item.function: item for item in reversed(items)}

    def counts(self) -> dict[str, int]:
        """Return the numbers of unfinished items by state. Each stops at ``COUNT_MAX``.

        If that many are retrying, more may be waiting than were counted.
        ``needs_operator`` counts the subjects of open incidents, unless an operator or Landed is retrying them.
        """

        def count(table: FromClause, *conditions: Any) -> Any:
            rows = select(table.c.state).where(*conditions).limit(COUNT_MAX)
            return select(func.count()).select_from(rows.subquery()).scalar_subquery()

        def count_effects(state: str) -> Any:
            names = [function.name for function in self.functions if function.stored_kind == EFFECT]
            is_unfinished = effects.c.state == state, effects.c.finished_at.is_(None)
            return count(effects, effects.c.function.in_(names), *is_unfinished)

        names = {function.name for function in self.functions} - set(self._flow_names)
        is_listed = tasks.c.kind.in_(_KIND_OF_TASK), tasks.c.function.in_(names)
        is_running = tasks.c.task_id.in_(self._running)
        no_turn = [tasks.c.function.concat("").not_in(self._flow_names)] if self._flow_names else []
        most_queued = 2 * COUNT_MAX + len(self._running)
        queued = (
            self._select_newest(
                _TASKS,
                [one for one in self.functions if one.stored_kind not in (EFFECT, FLOW)],
                ["queued"],
                true(),
                order=["task_id"],
                per_group=most_queued,
                also=["state", "last_error"],
            )
            .limit(most_queued)
            .subquery()
        )
        is_waiting = queued.c.last_error.is_(None), queued.c.task_id.not_in(self._running)
        members = (
            select(*incidents.c["subject_id", "state", "kind"])
            .where(IS_OPEN)
            .order_by(incidents.c.opened_at.desc())
            .limit(COUNT_MAX)
            .subquery()
        )
        undecided = select(func.count(members.c.subject_id.distinct())).where(
            members.c.state == "open", members.c.kind.not_in(SELF_RETRYING)
        )
        queries = {
            "needs_operator": undecided.scalar_subquery(),
            "running": count_effects("sending") + len(self._running),  # a turn counts for its flow
            "waiting": count_effects("pending") + count(queued, *is_waiting),
            "retrying": count_effects("retry")
            + count(
                tasks,
                text(FAILING_TASKS),
                ~is_running,
                tasks.c.kind.concat("") != "alert",
                *no_turn,
            ),
            "unknown": count_effects("unknown"),
            "failed": count_effects("parked") + count(tasks, *is_listed, tasks.c.state == "parked"),
        }
        row = self._conn.execute(select(*queries.values())).one()
        counts = Counter(dict(zip(queries, row, strict=True)))
        if self._flow_names:
            counts.update(self._flows.count())
        return {state: min(number, COUNT_MAX) for state, number in counts.items()}

    @cached_property
    def functions(self) -> list[Function]:
        """The functions that have stored items, including those of earlier releases."""
        functions = {
            Function(_KIND_OF_TASK[kind], name, kind)
            for query in _TASK_FUNCTIONS
            for kind, name in self._conn.execute(query)
            if kind in _KIND_OF_TASK and not (kind == "job" and name in self._flow_names)
        }
        functions |= {Function(FLOW, name, FLOW) for name in self._flow_names}
        names = self._conn.scalars(_EFFECT_FUNCTIONS)
        functions |= {Function("effect", name, EFFECT) for name in names}
        return sorted(functions, key=lambda function: (KINDS.index(function.kind), *function[1:]))

    @cached_property
    def _flow_names(self) -> list[str]:
        return flow_queries.list_stored(self._conn)

    @cached_property
    def _flows(self) -> FlowActivity:
        return FlowActivity(self._conn, self._flow_names, self._running, COUNT_MAX)

    # --- Finding the ids of a page

    @cached_property
    def _running(self) -> set[UUID]:
        """The running tasks, among the first ``COUNT_MAX`` that are due for each function.

        Claims take those first, apart from the turns of tenants. An index of leases would slow every claim.
        """
        running = set(self._conn.scalars(_STARTED))
        for queue, name in claiming.list_functions(self._db):
            if queue == HANDLE_QUEUE or queue.startswith(queue_of("message", "")):
                found = _RUNNING.execute(self._db, queue=queue, function=name, limit=COUNT_MAX)
                running.update(found.scalars())
        return set(islice(running, COUNT_MAX))

    def _find_positions(self, filter: Filter) -> Iterator[ItemPosition]:
        functions = [
            function
            for function in self.functions
            if filter.has_function(function.kind, function.name)
        ]
        yield from self._find_newest(
            _EFFECTS, [function for function in functions if function.stored_kind == EFFECT], filter
        )
        yield from self._find_flows([one for one in functions if one.kind == FLOW], filter)
        functions = [one for one in functions if one.stored_kind not in (EFFECT, FLOW)]
        if filter.state in ("running", "retrying"):
            yield from self._running_or_retrying_tasks(functions, filter)
        else:
            yield from self._find_newest(_TASKS, functions, filter)
            yield from self._find_newest(_FINISHED_TASKS, functions, filter)
        if filter.has_function("event", None):
            yield from self._unhandled_events(filter)

    def _find_flows(self, functions: Sequence[Function], filter: Filter) -> Iterator[ItemPosition]:
        yield from self._find_newest(_FINISHED_FLOWS, functions, filter)
        is_in_page = and_(
            flows.c.created_at.between(filter.since_us, filter.before.at_us),
            tuple_(*flows.c["created_at", "flow_id"]) < tuple(filter.before),
            filter.of_tenant(flows.c.tenant),
        )
        for function in functions:
            rows = self._flows.find_newest(function.name, filter.state, is_in_page, PAGE_SIZE + 1)
            yield from map(ItemPosition._make, rows)

    def _find_newest(
        self,
        source: _ListedTable,
        functions: Sequence[Function],
        filter: Filter,
        *,
        per_group: int = PAGE_SIZE + 1,
        limit: int | None = PAGE_SIZE + 1,
    ) -> Iterator[ItemPosition]:
        """Yield the newest unfinished and finished rows, up to ``per_group`` per function and state."""
        row = _alias(source.table)
        id = row.c[source.id.name]
        finished_at = row.c.get("finished_at")
        is_unfinished = filter.created_within(id)
        is_finished = is_unfinished
        if finished_at is not None:
            is_unfinished &= finished_at.is_(None)
            is_finished = and_(
                finished_at.between(filter.since_us, filter.before.at_us),
                tuple_(finished_at, id) < tuple(filter.before),
            )
        elif filter.state == "waiting":
            is_unfinished &= row.c.last_error.is_(None) & id.not_in(self._running)
        names = [id.name] if finished_at is None else ["finished_at", id.name]
        for states, condition in (source.unfinished, is_unfinished), (source.finished, is_finished):
            stored_states = [name for name, state in states.items() if filter.has_state(state)]
            if not functions or not stored_states:
                continue
            is_match = condition & filter.of_tenant(row.c.tenant)
            merged = self._select_newest(
                source, functions, stored_states, is_match, order=names, per_group=per_group
            )
            order = [column.desc() for column in merged.selected_columns]
            for *at_us, row_id in self._conn.execute(merged.order_by(*order).limit(limit)):
                yield _position(row_id, *at_us)

    def _select_newest(
        self,
        source: _ListedTable,
        functions: Sequence[Function],
        states: Sequence[str],
        condition: ColumnElement[bool],
        *,
        order: Sequence[str],
        per_group: int,
        also: Sequence[str] = (),
    ) -> Select[*tuple[Any, ...]]:
        """Select the columns ``order`` and ``also`` of the last rows of each function and state.

        Each group is a search of its own, because PostgreSQL before 17 cannot both look up a list of
        functions in the index and keep its order. ``condition`` refers to the table's ``_alias``.
        """
        row = _alias(source.table)
        groups, kind, name, state = self._groups(functions, states)
        if "kind" not in row.c:
            leading_column = row.c.function
            is_function = equals_keeping_order(self._conn, row.c.function, name)
        else:
            leading_column = row.c.kind
            is_function = equals_keeping_order(self._conn, leading_column, kind) & (
                row.c.function == name
            )
        newest = (
            select(*row.c[*order, *also])
            .where(is_function, row.c.state == state, condition)
            .order_by(leading_column.desc(), *(row.c[column].desc() for column in order))
            .limit(per_group)
            .correlate(groups)
        )
        if is_postgres(self._conn.dialect):
            lateral = newest.lateral()
            return select(lateral).select_from(groups.join(lateral, true()))
        # SQLite has no LATERAL.
        is_chosen = source.id.in_(newest.with_only_columns(row.c[source.id.name]))
        columns = source.table.c[*order, *also]
        return select(*columns).select_from(groups.join(source.table, is_chosen))

    def _groups(self, functions: Sequence[Function], states: Sequence[str]) -> Sequence[Any]:
        """Return a table with a row for each function and state, then its kind, name and state."""
        rows = [
            (function.stored_kind, function.name, state)
            for function in functions
            for state in states
        ]
        if is_postgres(self._conn.dialect):
            arrays = (cast([row[n] for row in rows], ARRAY(Text)) for n in range(3))
            table = func.unnest(*arrays).table_valued("kind", "name", "state").render_derived()
            return table, *table.c
        table = func.json_each(json.dumps(rows)).table_valued("value", name="groups")
        return table, *(func.json_extract(table.c.value, f"$[{n}]") for n in range(3))

    def _running_or_retrying_tasks(
        self, functions: Sequence[Function], filter: Filter
    ) -> Iterator[ItemPosition]:
        """Yield running or retrying tasks, without reading the backlog that they are part of."""
        is_running = tasks.c.task_id.in_(self._running)
        is_failing = and_(text(FAILING_TASKS), ~is_running)
        # Otherwise the planner may walk the primary key for its order, past every waiting task.
        rows = select(*tasks.c["task_id", "kind", "function", "tenant"])
        rows = rows.where(is_running if filter.state == "running" else is_failing)
        few = rows.order_by(tasks.c.created_at.desc()).offset(literal_column("0")).subquery()
        query = select(few.c.task_id).where(
            tuple_(few.c.kind, few.c.function).in_(
                [(function.stored_kind, function.name) for function in functions]
            ),
            filter.created_within(few.c.task_id),
            filter.of_tenant(few.c.tenant),
        )
        # The index has the order of created_at, which differs slightly from that of the ids.
        candidates = query.limit(COUNT_MAX).subquery()
        query = select(candidates).order_by(candidates.c.task_id.desc()).limit(PAGE_SIZE + 1)
        return map(_position_at_creation, self._conn.scalars(query))

    def _unhandled_events(self, filter: Filter) -> Iterator[ItemPosition]:
        id, disposition = receipts.c["receipt_id", "disposition"]
        for stored_disposition, state in _UNHANDLED.items():
            if filter.has_state(state):
                query = select(id).where(
                    text(UNHANDLED_RECEIPTS),
                    equals_keeping_order(self._conn, disposition, stored_disposition),
                    filter.created_within(id),
                    filter.of_tenant(receipts.c.tenant),
                )
                query = query.order_by(disposition.desc(), id.desc()).limit(PAGE_SIZE + 1)
                yield from map(_position_at_creation, self._conn.scalars(query))

    def _find_by_key(self, key: str, tenant: str | None) -> list[UUID]:
        """Return the ids of the events, jobs, effects and publications with this key or id."""
        query = select(all_tasks.c.task_id).where(
            all_tasks.c.kind.in_(["job", "message"]),
            all_tasks.c.function.in_({function.name for function in self.functions}),
            all_tasks.c.key.in_([key, scoped(key, tenant)]),
        )
        ids = list(self._conn.scalars(query))
        for name in {key, format_subject(key, tenant)}:
            ids += find_related(self._conn, name, limit=_MATCHES_MAX)
        return ids

    # --- Loading items

    def with_handlers(self, ids: Collection[UUID]) -> list[Item]:
        """Return the items with these ids, and the tasks that they caused, other than turns."""
        is_caused = all_tasks.c.cause_id.in_(ids), all_tasks.c.kind.concat("") != "job"
        caused_tasks = select(all_tasks.c.task_id).where(*is_caused).limit(_MATCHES_MAX)
        return self.load([*ids, *self._conn.scalars(caused_tasks)])

    def load(self, ids: Collection[UUID]) -> list[Item]:
        """Return the items with these ids, in no particular order. Unknown ids are left out."""
        if not ids:
            return []
        ids = set(ids)  # the planner counts duplicates, and may then prefer a scan
        task_rows = self._load_rows(all_tasks.c.task_id, ids, _TASK_COLUMNS)
        ids_with_causes = {*ids, *(row.cause_id for row in task_rows.values() if row.cause_id)}
        effect_rows = {
            effect.effect_id: effect for effect in views(self._conn, list(ids_with_causes))
        }
        event_rows = self._load_rows(receipts.c.receipt_id, ids_with_causes, _EVENT_COLUMNS)
        queue_entries = self._load_rows(tasks.c.task_id, ids, "ready_at lease_until claims")
        running = find_running(
            self._db, [id for id, entry in queue_entries.items() if entry.lease_until]
        )
        incident_subjects = select(incidents.c.subject_id).where(
            IS_OPEN, incidents.c.subject_id.in_([str(id) for id in effect_rows])
        )
        with_incident = set(map(UUID, self._conn.scalars(incident_subjects)))
        last_failures = select(attempts.c.task_id, func.max(attempts.c.attempt_no))
        last_failures = last_failures.where(attempts.c.task_id.in_(ids))
        failures = dict(self._conn.execute(last_failures.group_by(attempts.c.task_id)).all())
        items = []
        for id in ids:
            if (row := task_rows.get(id)) and row.kind in _KIND_OF_TASK:
                cause = event_rows.get(row.cause_id) or effect_rows.get(row.cause_id)
                items.append(
                    self._task_item(
                        row,
                        cause,
                        queue_entries.get(id),
                        failures.get(id, 0),
                        has_started=id in running,
                    )
                )
            elif effect := effect_rows.get(id):
                items.append(
                    self._effect_item(
                        effect, queue_entries.get(id), has_incident=id in with_incident
                    )
                )
            elif (row := event_rows.get(id)) and row.disposition in _UNHANDLED:
                items.append(_unhandled_event(row))
        if self._flow_names:
            items += starmap(self._flow_item, self._flows.load(ids))
        return items

    def _flow_item(self, row: Row[Any], state: str) -> Item:
        return Item(
            position=ItemPosition(row.finished_at or row.created_at, row.flow_id),
            kind=FLOW,
            state=state,
            function=row.function,
            subject=flow_queries.name_flow(self._prefixes, row),
            detail=f"at {row.step}" if row.step and not row.finished_at else "",
            tenant=row.tenant,
            actions=_ACTIONS.get(state, ()),
        )

    def _load_rows(
        self, id: ColumnElement[Any], ids: Collection[UUID], columns: str
    ) -> dict[UUID, Row[Any]]:
        query = select(id, *(id.table.c[name] for name in columns.split())).where(id.in_(ids))
        return {row[0]: row for row in self._conn.execute(query)}

    @cached_property
    def _prefixes(self) -> Mapping[str, str]:
        return subscriptions.load_key_prefixes(self._conn)

    @cached_property
    def _restores(self) -> Sequence[lineage.Restore]:
        return lineage.read_restores(self._conn)

    def _task_item(
        self, row: Row[Any], cause: Any, entry: Row[Any] | None, failures: int, *, has_started: bool
    ) -> Item:
        state = derive_state(row.state, row.last_error, is_running=has_started).value
        subject = str(row.cause_id)
        detail = row.type
        task_path = task_path_of(row.kind, row.type)
        if row.kind == "message":
            subject = row.type
            detail = f"key {row.order_key}" if row.order_key else ""
        elif flow_queries.is_turn(row):  # only its id or a failed attempt finds it
            key = shown_key(row.key, row.cause_id)
            subject = (
                subscriptions.format_key(self._prefixes, row.function, key) if key else subject
            )
            detail = "one turn"
        elif row.kind == "job":
            subject = subscriptions.format_key(self._prefixes, task_path or row.function, row.key)
            detail = row.function if task_path else ""
        elif row.kind == "handler" and cause is not None:
            subject = cause.subject or cause.event_id or subject
        elif row.kind == "done" and cause is not None:
            subject = self._effect_subject(cause)
            detail = "done callback"
        actions = _ACTIONS.get(state, ())
        position = _position(row.task_id, row.finished_at)
        is_unsent = (row.kind, state) == ("message", "waiting") and entry and not entry.claims
        is_suspect = bool(is_unsent) and any(
            position.at_us < restore.at for restore in self._restores
        )
        if row.kind == "message" and (is_suspect or not is_unsent):
            actions = tuple(action for action in actions if action != "cancel")
        return Item(
            position=position,
            kind=FLOW if flow_queries.is_turn(row) else _KIND_OF_TASK[row.kind],
            state=state,
            function=row.function,
            task_path=task_path,
            subject=subject,
            detail=detail,
            tenant=row.tenant,
            attempts=_count_attempts(row, state, failures),
            due_us=_due_time(state, entry),
            actions=actions,
            is_suspect=is_suspect,
        )

    def _effect_item(self, row: EffectView, entry: Row[Any] | None, *, has_incident: bool) -> Item:
        state = {**_EFFECTS.unfinished, **_EFFECTS.finished}[row.state]
        if state == "cancelled" and row.reason == EffectReason.GIVEN_UP.value:
            state = "given_up"
        # An unknown outcome is decided only in its incident, which asks for evidence and an approver.
        allowed_actions = actions_of(row, self.now_us) if row.state not in UNRESOLVED else ()
        verbs = {"retry": "retry", "discard": "cancel"}
        if row.state is EffectState.REJECTED:
            verbs = {"retry": "retry"} if has_incident else {}
        is_suspect = (
            row.state not in TERMINAL and find_suspect_period(row, self._restores) is not None
        )
        if is_suspect:
            del verbs["discard"]
        return Item(
            position=_position(row.effect_id, row.finished_at),
            kind="effect",
            state=state,
            function=row.function,
            subject=self._effect_subject(row),
            detail=row.api,
            tenant=row.tenant,
            attempts=row.attempt_no,
            due_us=_due_time(state, entry),
            actions=tuple(verbs[action] for action in allowed_actions if action in verbs),
            is_suspect=is_suspect,
            is_stopped=is_stopped(row, self.now_us),
            is_contradicted=row.is_contradicted,
            is_awaited=row.is_awaited,
        )

    def _effect_subject(self, row: EffectView) -> str:
        if row.effect_key is None:  # erased
            return str(row.effect_id)
        return subscriptions.format_key(self._prefixes, row.function, row.effect_key)


_TASK_COLUMNS: Final = "kind function key cause_id type order_key state attempts lost_workers last_error finished_at tenant"
_TASK_FUNCTIONS: Final = [
    distinct_pairs(tasks, "kind", "function", "key").limit(FUNCTIONS_MAX),
    distinct_pairs(finished_tasks, "kind", "function").limit(FUNCTIONS_MAX),
]
_EFFECT_FUNCTIONS: Final = distinct_values(effects.c.function).limit(FUNCTIONS_MAX)
_EVENT_COLUMNS: Final = "event_id type subject disposition disposition_reason tenant"
_QUARANTINE_REASONS: Final[Mapping[str, str]] = {
    QuarantineReason.UNPARSEABLE: "Cannot be parsed",
    QuarantineReason.UNSUPPORTED_TYPE: "No handler",
    QuarantineReason.UNSUPPORTED_SCHEMA_VERSION: "No handler for its version",
    QuarantineReason.SCHEMA_INVALID: "Does not fit its schema",
    QuarantineReason.AMBIGUOUS_JSON: "Has a JSON member twice",
    QuarantineReason.POLICY_HOLD: "Held back by a rule",
    QuarantineReason.CONFLICT: "Differs from an event with its id",
}
_ACTIONS: Final[Mapping[str, tuple[str, ...]]] = {
    "waiting": ("cancel",),
    "retrying": ("retry", "cancel"),
    "failed": ("retry", "cancel"),
    "stalled": ("retry", "cancel"),
}


def _select_running(parts: StatementParts) -> Select[Any]:
    now = as_bound(parts.now)
    due = select(
        tasks.c.task_id, is_running(now, on_postgres=parts.is_postgres).label("is_running")
    ).where(
        tasks.c.queue == parts["queue"],
        tasks.c.function == parts["function"],
        text(FREE_TASKS),
        now >= CLAIM_ORDER,
    )
    first = due.order_by(CLAIM_ORDER).limit(parts["limit"]).subquery()
    return select(first.c.task_id).where(first.c.is_running)


_RUNNING: Final = Prepared(_select_running, queue=TEXT, function=TEXT, limit=NUMBER)
_STARTED: Final = select(tasks.c.task_id).where(IS_STARTED)


def _count_attempts(task: Row[Any], state: str, failures: int) -> int:
    """Return the number of a task's attempts, given that of the failed ones in its timeline."""
    # The task counts the failed attempts that a retry has followed. An operator's retry resets that.
    counted: int = task.attempts + task.lost_workers + (state == "failed")
    return max(counted, failures) + (state in ("running", "succeeded"))


def _unhandled_event(row: Row[Any]) -> Item:
    return Item(
        position=_position_at_creation(row.receipt_id),
        kind="event",
        state=_UNHANDLED[row.disposition],
        function=None,
        subject=row.subject or row.event_id or str(row.receipt_id),
        detail=row.type,
        tenant=row.tenant,
        reason=_describe_unhandled(row),
    )


def _describe_unhandled(row: Row[Any]) -> str:
    if row.disposition == "rejected":
        return "Rejected by an operator"
    reason: str = describe_reason(row.disposition_reason) or row.disposition
    return _QUARANTINE_REASONS.get(reason, reason[:1].upper() + reason[1:])


def _position(id: UUID, finished_us: int | None = None) -> ItemPosition:
    return _position_at_creation(id) if finished_us is None else ItemPosition(finished_us, id)


def _due_time(state: str, entry: Row[Any] | None) -> int | None:
    return entry.ready_at if entry is not None and state in ("waiting", "retrying") else None


def _newest_first(items: Iterable[Item]) -> list[Item]:
    return sorted(items, key=lambda item: item.position, reverse=True)


@cache  # building an alias takes longer than running the query
def _alias(table: Table) -> Any:
    return table.alias("candidate")
