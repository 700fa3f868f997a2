"""Catching up from a provider's event list, whose events are stored and deduplicated like webhooks."""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import Any, Final, NamedTuple
from uuid import UUID

from sqlalchemy import Connection, Row, select, update

from landed._internal.config import ENVIRON
from landed._internal.durations import parse_duration
from landed._internal.errors import ConfigurationError, StorageError
from landed._internal.isolation import call_isolated
from landed.db import key_values
from landed.db.connection import AppConnection
from landed.db.database import Database
from landed.db.statements import distinct_values
from landed.db.tables import meta, receipts
from landed.effects.api import format_error
from landed.inbox.admission import Delivery, DeliveryVerifier
from landed.inbox.classification import AcceptedEvent, QuarantinedEvent, QuarantineReason
from landed.inbox.events import Verified
from landed.inbox.provider import EventList, Provider
from landed.inbox.receipts import LISTED, NewReceipt, StoredReceipt, route, store_receipts
from landed.inbox.registry import sources_of
from landed.worker.definitions.registry import Registry
from landed.worker.dispatch.context import WorkerContext
from landed.worker.runtime import Runtime, Secrets
from landed.worker.store import incidents, subscriptions

FAILED: Final = "catch_up_failed"
DELIVERY_GRACE_S: Final = 300
"""Events newer than this are left to their webhooks. It also covers clock skew and the list's lag."""
_CONFIRMED_PREFIX: Final = "event_list_confirmed/"
_WEBHOOKS_CHECKED: Final = 20
_RETRY_S: Final = 300
_INCIDENT_AFTER_S: Final = 3600
_LOG: Final = logging.getLogger("landed")


def read_pages(
    database: Database,
    registry: Registry,
    source: str,
    events: EventList,
    interval: range,
    *,
    is_confirmed: bool = False,
) -> Iterator[list[NewReceipt]]:
    """Yield the listed events that have a handler, oldest first and ready to be stored.

    ``interval`` is in seconds since 1970. Each step blocks for at most one request. ``is_confirmed``
    has the effect of ``confirm_list`` for this call.

    Raises:
        ConfigurationError: The listed events are not the source's, or may be another source's.
    """
    config = sources_of(registry)[source]
    assert config.parse is not None, "every source with a provider has one"
    # An endpoint subscribes to some types, and the list has all of them. All releases share one position.
    subscribed_types = database.read_sync(
        lambda db: subscriptions.handlers_by_type(db.conn, source)
    )
    stored_types = [name.partition("@")[0] for name in sorted(subscribed_types)]
    types = list(dict.fromkeys((*config.types, *stored_types)))
    if not types or not interval:
        return
    webhooks = database.read_sync(lambda db: _read_webhooks(db.conn, source))
    bodies = [webhook.body for webhook in webhooks if isinstance(webhook.body, bytes)]
    for body in bodies:
        events.check_covers(body)
    is_own_list = bool(
        bodies
        or is_confirmed
        or not _shares_provider(registry, source)
        or database.read_sync(lambda db: key_values.read(db.conn, _CONFIRMED_PREFIX + source))
    )
    version = next((webhook.schema_version for webhook in webhooks if webhook.schema_version), None)
    verifier = DeliveryVerifier(registry=registry, now_us=database.context.wall_us)
    verified = Verified(source=source, key_id="", method=LISTED)
    delivery = Delivery(headers={}, body=b"", transport="catch-up")
    for page in events.read(interval.start, interval.stop, types):
        arrivals: list[NewReceipt] = []
        for body in page:
            for event in config.parse({}, body):
                if event.type in types or event.parse_error:
                    arrival = verifier.admit_event(event, config, verified, delivery)
                    if isinstance(arrival, NewReceipt):
                        arrivals.append(arrival)
        if arrivals and not is_own_list:  # not earlier, because a quiet account needs no operator
            raise ConfigurationError(
                f"{source} has no stored webhook, so the listed events may be another source's, and "
                "would be handled twice. A Connect endpoint cannot catch up. For any other, run "
                f"`landed catch-up {source} --own-account --since TIME`."
            )
        routed = database.read_sync(partial(_route, arrivals)) if arrivals else []
        yield [_quarantine_if_other_version(arrival, version) for arrival in routed]


def confirm_list(conn: Connection, source: str) -> None:
    """Record an operator's statement that the event list has the events of ``source``."""
    key_values.write(conn, _CONFIRMED_PREFIX + source, "1")


def _shares_provider(registry: Registry, source: str) -> bool:
    """Return whether another source has the same kind of event list, perhaps through a subclass."""
    factories = {
        name: type(config.authentication).create_event_list
        for name, config in sources_of(registry).items()
        if isinstance(config.authentication, Provider)
    }
    return factories.pop(source) in factories.values()


def _route(arrivals: list[NewReceipt], db: AppConnection) -> list[NewReceipt]:
    return route(db.conn, arrivals)


def _read_webhooks(conn: Connection, source: str) -> Sequence[Row[Any]]:
    """Return the ``body`` and the ``schema_version`` of the source's latest webhooks, newest first."""
    id = receipts.c.receipt_id
    is_of_source = receipts.c.source == source
    # The index has a source's events in the order of time only within each type.
    newest = select(id).where(is_of_source, receipts.c.auth_method != LISTED)
    newest = newest.order_by(receipts.c.received_at.desc()).limit(_WEBHOOKS_CHECKED)
    ids: list[UUID] = []
    for event_type in conn.scalars(distinct_values(receipts.c.type, is_of_source)).all():
        if event_type:  # an empty or unparseable delivery is no evidence
            ids += conn.scalars(newest.where(receipts.c.type == event_type))
    query = select(*receipts.c["body", "schema_version"]).order_by(id.desc())
    return conn.execute(query.where(id.in_(sorted(ids)[-_WEBHOOKS_CHECKED:]))).all()


def _quarantine_if_other_version(arrival: NewReceipt, webhook_version: str | None) -> NewReceipt:
    """Quarantine an event whose version differs from the webhooks', unless its handlers name it."""
    event = arrival.event
    if webhook_version in (None, event.schema_version) or not isinstance(
        arrival.disposition, AcceptedEvent
    ):
        return arrival
    if all(name.endswith(f"@{event.schema_version}") for name in arrival.handlers):
        return arrival
    detail = (
        f"The event list has API version {event.schema_version}, but the webhooks have {webhook_version}. If "
        "the handlers can read both, release the event, and list both in their versions= option"
    )
    return replace(arrival, disposition=QuarantinedEvent(QuarantineReason.POLICY_HOLD, detail))


class CatchUpSchedule:
    """The ``catch_up_every`` option of one source."""

    def __init__(self, provider: Provider, every: object, runtime: Runtime) -> None:
        self.source = provider.name
        self.events = provider.create_event_list()
        interval = parse_duration(
            self.source,
            "catch_up_every",
            every,
            minimum=timedelta(minutes=1),
            maximum=timedelta(days=1),
        )
        self.every_s = int(interval.total_seconds())
        self.runtime = runtime
        self._is_fake = False
        runtime.secrets[self] = Secrets(self.events.load, self._use_fake, is_outbound=True)

    def _use_fake(self) -> None:
        self._is_fake = True

    def create_loop(self, context: WorkerContext) -> CatchUpLoop:
        """Return the worker loop. It does nothing in the test harness, or without a key in development."""
        is_off = self._is_fake or self.runtime.is_in_harness
        return CatchUpLoop(self, context.database, context.registry, is_off=is_off)


class _CatchUpState(NamedTuple):
    """What the workers share, in seconds since 1970. It is restored together with the receipts."""

    done_s: int
    """All events from before this time are stored."""
    due_s: int
    failing_s: int = 0
    """When the current series of failures began, or 0."""

    def encode(self) -> str:
        return " ".join(map(str, self))


class CatchUpLoop:
    """The worker loop that reads a source's event list when that is due, one request in each round.

    A worker continues only while the stored state is the one that it wrote. It therefore stops if
    another worker takes over, or if the database is restored.
    """

    ignores_wakeups = True

    def __init__(
        self, schedule: CatchUpSchedule, database: Database, registry: Registry, *, is_off: bool
    ) -> None:
        self.name = f"catch-up:{schedule.source}"
        self._schedule = schedule
        self._database = database
        self._registry = registry
        self._check_at_s = math.inf if is_off else 0.0
        self._state = _CatchUpState(0, 0)
        self._until_s = 0
        self._pages: Iterator[list[NewReceipt]] | None = None

    async def run_once(self) -> int:
        """Store the next page of events. Return 1 while there are more, and otherwise 0."""
        pages = self._pages
        self._pages = None  # after an error, start again from the stored state
        if pages is None:
            pages = await self._begin()
        if pages is None:
            return 0
        try:
            page = await asyncio.to_thread(call_isolated, self.name, next, pages, None)
        except StorageError:
            raise
        except Exception as e:  # noqa: BLE001  # the network, or a response of another shape
            _LOG.warning("%s failed, and will be retried: %s", self.name, format_error(e))
            await self._database.transact(partial(self._record_failure, format_error(e)))
            return 0
        state = await self._database.transact(partial(self._store, page))
        if state is None or page is None:
            return 0
        self._state = state
        self._pages = pages
        return 1

    async def _begin(self) -> Iterator[list[NewReceipt]] | None:
        now_s = self._database.context.wall_us() // 1_000_000
        schedule = self._schedule
        if now_s < self._check_at_s:
            return None
        state = await self._database.transact(self._claim)
        self._check_at_s = now_s + min(schedule.every_s, 60)
        if state is None:
            return None
        self._state = state
        self._until_s = max(state.done_s, now_s - DELIVERY_GRACE_S)
        if state.done_s < now_s - schedule.events.history_s:
            _LOG.error("%s last ran before the oldest listed event. Some may be lost.", self.name)
        schedule.events.load(ENVIRON)
        interval = range(state.done_s, self._until_s)
        return read_pages(
            self._database, self._registry, schedule.source, schedule.events, interval
        )

    def _claim(self, db: AppConnection) -> _CatchUpState | None:
        now_s = db.context.wall_us() // 1_000_000
        # Events from before the first start may have been handled by the system that Landed replaces.
        stored_text = key_values.read(db.conn, self.name) or key_values.write_if_absent(
            db.conn, self.name, _CatchUpState(now_s, now_s).encode()
        )
        state = _CatchUpState(*map(int, stored_text.split()))
        # A due time further ahead means that the interval was shortened, so it is not waited for.
        if now_s < state.due_s <= now_s + 2 * self._schedule.every_s:
            return None
        return self._compare_and_set(
            db, state, state._replace(due_s=now_s + self._schedule.every_s)
        )

    def _compare_and_set(
        self, db: AppConnection, old: _CatchUpState, new: _CatchUpState
    ) -> _CatchUpState | None:
        is_unchanged = meta.c.name == self.name, meta.c.value == old.encode()
        result = db.conn.execute(update(meta).where(*is_unchanged).values(value=new.encode()))
        return new if result.rowcount == 1 else None

    def _store(self, page: list[NewReceipt] | None, db: AppConnection) -> _CatchUpState | None:
        """Store a page, or finish if there is none. Return ``None`` if this worker must stop."""
        # With a margin, because the list need not be sorted strictly by time.
        times = [
            (arrival.event.occurred_us or 0) // 1_000_000 - DELIVERY_GRACE_S
            for arrival in page or ()
        ]
        done_s = self._until_s if page is None else max([self._state.done_s, *times])
        due_s = db.context.wall_us() // 1_000_000 + self._schedule.every_s
        failing_s = 0 if page is None else self._state.failing_s
        state = self._compare_and_set(
            db, self._state, _CatchUpState(min(done_s, self._until_s), due_s, failing_s)
        )
        if state is None:
            return None
        if page is None:
            incidents.close_subjects(db, [self.name], note="The event list was read.", only=FAILED)
        else:
            missed = sum(type(result) is StoredReceipt for result in store_receipts(db, page))
            if missed:
                message = "%s found %d events whose webhooks had not arrived."
                _LOG.warning(message, self.name, missed)
        return state

    def _record_failure(self, error: str, db: AppConnection) -> None:
        now_s = db.context.wall_us() // 1_000_000
        due_s = now_s + min(self._schedule.every_s, _RETRY_S)
        state = _CatchUpState(self._state.done_s, due_s, self._state.failing_s or now_s)
        is_stored = self._compare_and_set(db, self._state, state) is not None
        if is_stored and now_s - state.failing_s >= _INCIDENT_AFTER_S:
            incident = incidents.NewIncident(
                kind=FAILED,
                subject_kind="source",
                subject_id=self.name,
                severity="warning",
                owner=sources_of(self._registry)[self._schedule.source].owner,
                description=error.rstrip(". "),
                cause=incidents.cause_digest(FAILED, self.name),
            )
            incidents.open_incident(db, incident)
