"""Execution of backfills and replays.

Several workers may process one replay. The one that advances the cursor owns those items. Counters
commit with their items, so a crash neither skips an item nor counts it twice.
"""

from __future__ import annotations

import asyncio
import base64
import binascii
import json
import os
import time
from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple
from uuid import UUID

from sqlalchemy import ColumnElement, Connection, RowMapping, exists, select

from landed._internal.errors import ConfigurationError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed._internal.task_errors import ActionRejectedError
from landed.db.connection import AppConnection, uuid_text
from landed.db.database import Database
from landed.db.statements import StatementParts
from landed.db.tables import incidents, quarantine, receipts
from landed.db.tables import tasks as task_rows
from landed.inbox import quarantine as quarantined_events
from landed.inbox.admission import (
    AdmittedDelivery,
    Delivery,
    DeliveryVerifier,
    remember,
)
from landed.inbox.classification import TYPE_IGNORED
from landed.inbox.events import QUERY, RejectedDelivery
from landed.inbox.provider import Provider
from landed.inbox.quarantine import reclassify, stored_event
from landed.inbox.receipts import (
    DuplicateReceipt,
    ReceiptResult,
    StoredReceipt,
    accept_ignored,
    handling,
    take_positions,
)
from landed.inbox.receiver import store_deliveries
from landed.inbox.registry import routes_of, sources_of
from landed.inbox.tasks import StoredEvent, stored_rows
from landed.ops.replays import plans
from landed.worker import tasks
from landed.worker.context import WorkerContext
from landed.worker.dispatcher import ConditionalLoop
from landed.worker.incidents import IS_OPEN
from landed.worker.pauses import read_pauses
from landed.worker.queue import is_due
from landed.worker.registry import Handler, Registry
from landed.worker.subscriptions import function_name
from landed.worker.tasks import HANDLE_QUEUE, all_tasks
from landed.worker.transactions import LIVE, origin_of

_VERIFY_WAITS_S: Final = (0, 1.5, 3)
"""The pauses before each attempt to verify a saved delivery, while its provider is unavailable."""

# --- Sources of items


@dataclass(frozen=True, slots=True)
class StoredDelivery:
    """A saved webhook request, read from one line of a backfill file.

    The line has the form ``{"headers": {...}, "body": "..."}``. It may have ``"body_base64"``
    instead of ``"body"``, and an optional ``"query"``.
    """

    line: bytes

    def admit(
        self, verifier: DeliveryVerifier, *, source: str, origin: str, is_stale_approved: bool
    ) -> AdmittedDelivery | RejectedDelivery:
        """Parse this saved request and check its signature, as for a live webhook.

        Returns its events, ready to be stored, or a rejection.

        Raises:
            ActionRejectedError: The provider's verification service is unavailable.
        """
        delivery = self._delivery(origin, is_stale_approved)
        if delivery is None:
            return RejectedDelivery(status=400, reason="bad_syntax", detail="not a stored delivery")
        for wait_s in _VERIFY_WAITS_S:
            if wait_s:
                time.sleep(wait_s)
            admitted = verifier.admit(delivery, source)
            if not isinstance(admitted, RejectedDelivery) or admitted.status != 503:
                return admitted
        # Counting it as rejected would skip a delivery that may be authentic.
        raise ActionRejectedError(
            f"A delivery of {source} cannot be verified right now. Run the command again later."
        )

    def _delivery(self, origin: str, is_stale_approved: bool) -> Delivery | None:
        try:
            stored = json.loads(self.line)
            headers = {
                str(name).lower(): [value] if isinstance(value, str) else [*map(str, value)]
                for name, value in stored["headers"].items()
            }
            if stored.get("query"):
                headers[QUERY] = [str(stored["query"])]
            body = (
                base64.b64decode(stored["body_base64"], validate=True)
                if "body_base64" in stored
                else stored["body"].encode()
            )
        except (ValueError, KeyError, TypeError, AttributeError, binascii.Error, RecursionError):
            return None
        return Delivery(
            headers=headers,
            body=body,
            transport="stored",
            origin=origin,
            is_stale_approved=is_stale_approved,
        )


class DeliveryFile:
    """A JSON Lines file of saved webhook requests to import. Only line offsets are held in memory.

    Raises:
        ConfigurationError: The file cannot be read.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._positions: list[int] = []
        try:
            with path.open("rb") as lines:
                position = 0
                for line in lines:
                    if line.strip():
                        self._positions.append(position)
                    position += len(line)
        except OSError as e:
            raise ConfigurationError(f"{path} cannot be read: {e.strerror}") from None

    @property
    def total(self) -> int:
        """The number of saved webhook requests in the import file."""
        return len(self._positions)

    def read(self, start: int, count: int) -> Sequence[StoredDelivery]:
        """Return up to ``count`` saved webhook requests from the file, starting at index ``start``."""
        with self._path.open("rb") as lines:
            items: list[StoredDelivery] = []
            for position in self._positions[start : start + count]:
                lines.seek(position)
                items.append(StoredDelivery(lines.readline()))
            return items


class _StoredEvents:
    """The ids of the events that a replay selects, oldest first.

    The selection can change between two readings, as by an erasure. A replay's position is therefore
    the last id that it has processed.
    """

    _ids: Sequence[UUID]

    @property
    def total(self) -> int:
        """The number of selected events."""
        return len(self._ids)

    def index_after(self, last: UUID | None) -> int:
        """Return the index of the first event after ``last``."""
        return 0 if last is None else bisect_right(self._ids, last)

    def read(self, start: int, count: int) -> Sequence[UUID]:
        """Return the row ids of up to ``count`` events, starting at index ``start``."""
        return self._ids[start : start + count]


class ReceiptList(_StoredEvents):
    """The ids of the events from one source that were quarantined."""

    def __init__(self, database: Database, source: str, *, not_after: UUID) -> None:
        # Includes resolved ones, so that the cursor stays valid after a restart.
        query = (
            select(receipts.c.receipt_id)
            .join(quarantine, quarantine.c.receipt_id == receipts.c.receipt_id)
            .where(receipts.c.source == source, receipts.c.receipt_id < not_after)
            .order_by(receipts.c.receipt_id)
        )
        self._ids = database.read_sync(lambda db: list(db.conn.scalars(query)))


# --- Rerunning handled events, for example after fixing a handler
#
# Effects are deduplicated by key and are not executed twice. Writes to the application's tables are
# repeated.

_REPLAYABLE: Final = ("accepted", "released", "ignored")


class HandledEvents(_StoredEvents):
    """The stored events of one webhook source that a replay will pass to their handlers again.

    It includes events that were handled, and events that were ignored because of their type.

    Args:
        database: The application's database.
        source: The name of the webhook source.
        selection: The filters. ``since_us`` and ``until_us`` limit when the events were received,
            in microseconds since the Unix epoch. ``type`` (an event type) and ``event`` (one
            event's row id) are optional.
        not_after: The replay's id, a time-ordered UUID. Events that arrived after the replay was
            created are excluded.
    """

    def __init__(
        self, database: Database, source: str, selection: Mapping[str, Any], *, not_after: UUID
    ) -> None:
        # UUIDv7 ids are ordered by time, so the primary key serves as a time index.
        first, last = (UUID(int=selection[name] // 1000 << 80) for name in ("since_us", "until_us"))
        query = (
            select(receipts.c.receipt_id)
            .where(
                receipts.c.receipt_id >= first,
                receipts.c.receipt_id < min(last, not_after),
                receipts.c.source == source,
                receipts.c.disposition.in_(_REPLAYABLE),
                (receipts.c.disposition != "ignored")
                | (receipts.c.disposition_reason == TYPE_IGNORED.reason),
                receipts.c.disposition_reason.is_distinct_from(quarantined_events.PARSED),
                receipts.c.body.is_not(None),
            )
            .order_by(receipts.c.receipt_id)
        )
        if selection.get("type"):
            query = query.where(receipts.c.type == selection["type"])
        if selection.get("event"):
            query = query.where(receipts.c.receipt_id == UUID(selection["event"]))
        self._ids = database.read_sync(lambda db: list(db.conn.scalars(query)))


def chosen_handlers(
    conn: Connection, registry: Registry, event: StoredEvent, selection: Mapping[str, Any]
) -> Sequence[Handler]:
    """Return the handlers that a rerun calls for an event.

    A handler that an operator has discarded for this event runs only if the rerun names the event.
    """
    if event.body is None:  # erased since it was selected
        return []
    states: dict[str, str] = {}
    query = select(*all_tasks.c["function", "state"]).order_by(all_tasks.c.task_id)
    if "event" not in selection:
        is_its = all_tasks.c.cause_id == event.receipt_id, all_tasks.c.kind != "message"
        states.update(conn.execute(query.where(*is_its)).all())
    return [
        handler
        for handler in registry.handlers_for(event.source, event.type, event.schema_version)
        if selection.get("handler") in (None, handler.name, function_name(handler.name))
        and next(filter(None, map(states.get, handler.names)), None) != "cancelled"
    ]


class _UnorderedError(Exception):
    """An event's order key cannot be computed, so its handlers could overtake those of others."""


def queue_again(
    db: AppConnection, registry: Registry, replay: RowMapping, receipt_id: UUID
) -> StoredReceipt | DuplicateReceipt:
    """Enqueue a stored event for its handlers again, as part of a replay."""
    event = stored_rows(db.conn, [receipt_id]).get(receipt_id)
    handlers = event and chosen_handlers(db.conn, registry, event, plans.selection_of(replay))
    if not handlers:
        return DuplicateReceipt(receipt_id, "no_handler")
    query = select(receipts).where(receipts.c.receipt_id == receipt_id)
    row = db.conn.execute(query).mappings().one()
    source, type = replay["source"], row["type"]
    accept_ignored(db.conn, receipt_id)  # otherwise a resend would handle it a second time
    source_config, position = sources_of(registry)[source], None
    if source_config.order_by is not None and isinstance(row["body"], bytes):
        arrival = reclassify(
            row, stored_event(row, row["body"]), source_config, routes_of(registry, source)
        )
        if arrival.routing_error is not None:
            # Without the error's text, which may quote the payload.
            raise _UnorderedError(
                f"The order key of event {receipt_id} cannot be computed. Check the order_by=, key=, "
                f"tenant= and decode= options of {source}, and any service that they call"
            )
        position = take_positions(db, [(receipt_id, arrival)]).get(receipt_id)
    origin = origin_of(replay["kind"], replay["replay_id"])
    messages = [
        handling(
            receipt_id,
            handler.name,
            event_type=type,
            origin=origin,
            position=position,
            tenant=row["tenant"],
        )
        for handler in handlers
    ]
    tasks.add(db, [replace(m, key=f"{m.key}:{replay['replay_id']}") for m in messages])
    return StoredReceipt(receipt_id, "accepted")


# --- Running a replay

ReplayItems = DeliveryFile | ReceiptList | HandledEvents
"""The items of a backfill, a reprocessing or a rerun."""

BATCH: Final = 50
REST_S: Final = 0.2
"""The pause in seconds while a replay is throttled."""
LIVE_LAG_MAX_US: Final = 60_000_000
"""Replays yield when a live event has waited this long for its handlers."""
YIELD_MAX_US: Final = 60_000_000
"""A replay that yields still processes a batch this often, so that it ends although workers stay behind."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplayContext:
    """The database, handler registry and batch size with which replays and backfills run."""

    database: Database
    registry: Registry
    on_event: EventCallback = ignore_event
    batch: int = BATCH

    def verifier(self) -> DeliveryVerifier:
        """Return a checker of webhook signatures and payloads, configured as for live requests."""
        return DeliveryVerifier(
            registry=self.registry,
            now_us=self.database.context.now_us,
            forms=remember(self.database, self.registry),
        )


class ReplayProgress(NamedTuple):
    """The progress of a replay: ``done`` out of ``total`` items are processed.

    If the replay is paused or waiting, ``why`` gives the reason.
    """

    done: int
    total: int
    state: str
    why: str | None = None


ProgressCallback = Callable[[ReplayProgress], None]


async def run_replay(
    replay_context: ReplayContext,
    replay_id: UUID,
    items: ReplayItems,
    *,
    on_progress: ProgressCallback = lambda _progress: None,
) -> ReplayProgress:
    """Run a replay of events until it is completed, paused or aborted, and return its progress.

    Raises:
        ConfigurationError: The secret that verifies the saved webhooks' signatures is missing.
        ApprovalMissingError: No operator has approved the replay.
        ActionRejectedError: The replay was aborted before this call.
        StorageError: The database failed. Call this again to continue where the replay stopped.
    """
    verifier = await asyncio.to_thread(replay_context.verifier)
    if isinstance(items, DeliveryFile):
        replay = await asyncio.to_thread(_load, replay_context, replay_id)
        source_config = sources_of(replay_context.registry).get(replay["source"])
        if source_config is not None and isinstance(source_config.authentication, Provider):
            source_config.authentication.load(
                os.environ
            )  # a missing secret must not leave the replay "running"

    def start(db: AppConnection) -> None:
        try:
            plans.start(db, replay_id)
        except ActionRejectedError:
            if plans.load(db.conn, replay_id)["state"] != "completed":
                raise  # otherwise a worker has completed it since the approval

    await replay_context.database.transact(start)
    while True:
        progress = await asyncio.to_thread(step, replay_context, verifier, replay_id, items)
        on_progress(progress)
        if progress.state != "running":
            return progress
        if progress.why is not None:
            await asyncio.sleep(REST_S)


def step(
    replay_context: ReplayContext, verifier: DeliveryVerifier, replay_id: UUID, items: ReplayItems
) -> ReplayProgress:
    """Process the next batch of a replay's events, and return the replay's progress.

    Nothing is processed if the replay has reached its rate limit, or if workers are falling behind
    on newly received events.
    """
    replay = _load(replay_context, replay_id)
    cursor = int(replay["cursor"])
    start = (
        cursor if isinstance(items, DeliveryFile) else items.index_after(replay["last_receipt_id"])
    )
    left = items.total - start
    if replay["state"] != "running":
        return ReplayProgress(cursor, items.total, replay["state"], replay["pause_reason"])
    if left <= 0:
        replay_context.database.transact_sync(lambda db: plans.complete(db, replay_id))
        return ReplayProgress(items.total, items.total, "completed")
    if replay_context.database.read_sync(lambda db: _must_yield(db, replay_context, replay)):
        return ReplayProgress(cursor, items.total, "running", "live traffic")
    wanted = min(replay_context.batch, left)
    given = replay_context.database.transact_sync(
        lambda db: plans.take_tokens(db, replay_id, wanted=wanted)
    )
    if given == 0:
        return ReplayProgress(cursor, items.total, "running", "the rate limit")
    work = _prepare_items(replay_context, verifier, replay, items, start, given)
    last = None if isinstance(items, DeliveryFile) else items.read(start, given)[-1]
    try:
        _take(replay_context, replay_id, work, cursor, last)
    except ActionRejectedError:
        replay_context.on_event("replay.superseded", {"run": str(replay_id)})
    except _UnorderedError as e:
        replay_context.database.transact_sync(
            partial(plans.pause, replay_id=replay_id, because=str(e))
        )
    replay = _load(replay_context, replay_id)
    return ReplayProgress(
        int(replay["cursor"]), items.total, replay["state"], replay["pause_reason"]
    )


ItemWork = Callable[[AppConnection], tuple[list[ReceiptResult], list[RejectedDelivery]]]
"""Processes one item in the caller's transaction, and returns its results and rejections."""


def _prepare_items(
    replay_context: ReplayContext,
    verifier: DeliveryVerifier,
    replay: RowMapping,
    items: ReplayItems,
    start: int,
    count: int,
) -> list[ItemWork]:
    if isinstance(items, HandledEvents):
        registry = replay_context.registry
        return [
            lambda db, one=one: ([queue_again(db, registry, replay, one)], [])  # type: ignore[misc]
            for one in items.read(start, count)
        ]
    if isinstance(items, ReceiptList):
        return [
            lambda db, receipt_id=receipt_id: _release(replay_context, db, replay, receipt_id)  # type: ignore[misc]
            for receipt_id in items.read(start, count)
        ]
    admitted = [admit_item(verifier, item, replay) for item in items.read(start, count)]
    return [lambda db, one=one: store_admitted(replay_context, db, one) for one in admitted]  # type: ignore[misc]


def admit_item(
    verifier: DeliveryVerifier, item: StoredDelivery, replay: RowMapping
) -> AdmittedDelivery | RejectedDelivery:
    """Check the signature of a saved webhook request, and tag its events with the replay's id.

    Returns the events, ready to be stored, or a rejection.
    """
    return item.admit(
        verifier,
        source=replay["source"],
        origin=origin_of(replay["kind"], replay["replay_id"]),
        is_stale_approved=bool(json.loads(replay["plan"])["is_stale_approved"]),
    )


def store_admitted(
    replay_context: ReplayContext, db: AppConnection, admitted: AdmittedDelivery | RejectedDelivery
) -> tuple[list[ReceiptResult], list[RejectedDelivery]]:
    """Store the events of one replayed webhook request, as for a live request.

    Returns two lists: the results of the events that were processed, and the rejections.
    """
    if isinstance(admitted, RejectedDelivery):
        return [], [admitted]
    (outcome,) = store_deliveries(db, [admitted], on_event=replay_context.on_event)
    items = (outcome,) if isinstance(outcome, RejectedDelivery) else outcome
    return (
        [item for item in items if not isinstance(item, RejectedDelivery)],
        [item for item in items if isinstance(item, RejectedDelivery)],
    )


def _release(
    replay_context: ReplayContext, db: AppConnection, replay: RowMapping, receipt_id: UUID
) -> tuple[list[ReceiptResult], list[RejectedDelivery]]:
    """Try to pass a quarantined (held back) event to its handlers, as part of a replay.

    The one result may say that the event is still quarantined.
    """
    source_config = sources_of(replay_context.registry)[replay["source"]]
    try:
        released = quarantined_events.release(
            db,
            receipt_id,
            by=replay["approved_by"],
            why=f"replay {replay['replay_id']}: {replay['reason']}",
            source_config=source_config,
            routes=routes_of(replay_context.registry, source_config.name),
            replay_id=replay["replay_id"],
        )
    except ActionRejectedError:
        found = quarantined_events.find(db.conn, receipt_id)
        if found is not None and found["decision"] == "open":
            return [StoredReceipt(receipt_id, "quarantined")], []
        return [DuplicateReceipt(receipt_id, "decided")], []
    return [StoredReceipt(receipt_id, "accepted" if released.handlings else "ignored")], []


def _take(
    replay_context: ReplayContext,
    replay_id: UUID,
    items: Sequence[ItemWork],
    cursor: int,
    last: UUID | None,
) -> None:
    """Process a batch of a replay's items and advance its position, in one transaction."""

    def _work(db: AppConnection) -> None:
        taken: list[ReceiptResult] = []
        rejected = 0
        for take in items:
            stored, rejections = take(db)
            taken += stored
            rejected += len(rejections)
        replay_context.on_event("crash_point", {"point": "crash-27"})
        plans.count_items(
            db,
            replay_id,
            cursor_from=cursor,
            cursor_to=cursor + len(items),
            last_receipt_id=last,
            taken=taken,
            rejected=rejected,
        )

    replay_context.database.transact_sync(_work)


def _must_yield(db: AppConnection, replay_context: ReplayContext, replay: RowMapping) -> bool:
    is_recent: bool = db.now_us() - replay["changed_at"] < YIELD_MAX_US
    return is_recent and _is_live_late(db, replay_context.registry)


def _is_live_late(db: AppConnection, registry: Registry) -> bool:
    """Return whether new (not replayed) events are waiting too long for their handlers.

    Replays wait while this is true. See rule H32 in docs/development/rules.
    """
    pauses = read_pauses(db.conn).keys()
    paused = [name for one in registry.all_handlers() if pauses & one.scopes for name in one.names]
    waiting = db.conn.execute(
        select(task_rows.c.task_id)
        .where(
            task_rows.c.queue == HANDLE_QUEUE,
            task_rows.c.ready_at < db.now - LIVE_LAG_MAX_US,
            # Yielding does not help a task that runs, is paused, waits for its order key or has an incident.
            task_rows.c.function.not_in(paused),
            is_due(db.now),
            ~exists().where(
                IS_OPEN, incidents.c.subject_id == uuid_text(db.conn, task_rows.c.task_id)
            ),
            task_rows.c.origin == LIVE,
            task_rows.c.attempts == 0,
        )
        .limit(1)
    )
    return waiting.first() is not None


def _load(replay_context: ReplayContext, replay_id: UUID) -> RowMapping:
    return replay_context.database.read_sync(lambda db: plans.load(db.conn, replay_id))


# --- The worker loop


class ReplayLoop(ConditionalLoop):
    """The worker loop that runs approved replays, which reprocess stored events.

    It skips backfills (imports of webhook requests from a file), because a worker may not have the
    file. Run those with ``landed replay start``.
    """

    name = "replay"

    def __init__(self, worker_context: WorkerContext) -> None:
        self._database = worker_context.database
        self._replay_context = ReplayContext(
            database=worker_context.database,
            registry=worker_context.registry,
            on_event=worker_context.on_event,
        )
        self._started: dict[UUID, tuple[DeliveryVerifier, ReceiptList | HandledEvents]] = {}

    def condition(self, parts: StatementParts) -> ColumnElement[bool]:
        """Return a SQL condition that is true if there is a replay for a worker to run."""
        del parts
        return exists().where(plans.is_for_workers(list(sources_of(self._replay_context.registry))))

    async def run_once(self) -> int:
        """Process one batch of events for each active replay. Return how many replays advanced."""
        context = self._replay_context
        names = list(sources_of(context.registry))
        rows = await self._database.read(lambda db: plans.for_workers(db.conn, sources=names))
        ids = {row["replay_id"] for row in rows}
        self._started = {id: started for id, started in self._started.items() if id in ids}
        done = 0
        for row in rows:
            async with self._database.write_lock:
                done += await asyncio.to_thread(self._advance, row)
        return done

    def _advance(self, replay: RowMapping) -> bool:
        context, id = self._replay_context, replay["replay_id"]
        if id not in self._started:
            context.database.transact_sync(lambda db: plans.begin(db, id))
            self._started[id] = context.verifier(), stored_events(context.database, replay)
        verifier, items = self._started[id]
        return step(context, verifier, id, items).why is None


def stored_events(database: Database, replay: RowMapping) -> ReceiptList | HandledEvents:
    """Return the stored events that a replay will process."""
    if replay["kind"] == plans.RERUN:
        selection = plans.selection_of(replay)
        return HandledEvents(database, replay["source"], selection, not_after=replay["replay_id"])
    return ReceiptList(database, replay["source"], not_after=replay["replay_id"])
