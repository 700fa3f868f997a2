"""Stores concurrent deliveries in one transaction.

One group is committed while the next one forms. No request is acknowledged before its group has committed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final, NamedTuple, cast

from sqlalchemy.exc import DataError

from landed.base.errors import StorageError
from landed.base.instrumentation import EventCallback
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database, TransactionOptions, Work
from landed.db.connections.failures import is_lock_timeout, is_outage
from landed.inbox.admission import AdmittedDelivery
from landed.inbox.classification import QuarantinedEvent
from landed.inbox.events import RejectedDelivery
from landed.inbox.new_receipts import NewReceipt
from landed.inbox.receipts import (
    ConflictingReceipt,
    ReceiptResult,
    StoredReceipt,
    is_simple,
    store_if_new,
    store_receipts,
)
from landed.queue.dispatch.stalls import RECEIPTS, Progress
from landed.queue.dispatch.wakeups import Notify, notify_noop

DeliveryOutcome = tuple[ReceiptResult | RejectedDelivery, ...] | RejectedDelivery
"""One result per event, in order, or one rejection of the whole delivery."""


class GroupLimits(NamedTuple):
    """The limits for storing several webhooks in one transaction (group commit).

    ``members`` and ``size`` limit the number of webhooks and bytes in one transaction. ``waiting``
    and ``waiting_size`` do the same for the queue of webhooks that are not stored yet.
    """

    members: int = 64
    size: int = 4 * 1024 * 1024
    waiting: int = 1024
    waiting_size: int = 64 * 1024 * 1024


ALONE_S: Final = 2.0
"""The time limit for retrying a failed group's deliveries one by one.

The remaining ones get a 503.
"""
GROUP_WAIT_S: Final = 0.5
"""A group's lock timeout on PostgreSQL.

Another open transaction may have inserted one of the events. The other events must not wait for it.
"""
ALONE_WAIT_S: Final = 0.1
BLOCKED_S: Final = 5
"""After a lock timeout, retries of that delivery get an immediate 503 for this many seconds."""

_Identities = tuple[tuple[str, str, str], ...]


class TooManyWaiting(Exception):  # noqa: N818  # backpressure, not a failure
    """Too many webhook requests are waiting to be written to the database."""


@dataclass(slots=True)
class _GroupMember:
    admitted: AdmittedDelivery
    size: int
    done: asyncio.Future[DeliveryOutcome]


class ReceiptGroups:
    """A writer that stores concurrent webhook requests in one transaction, to save commits.

    With 32 senders, a webhook needs 0.34 (0.32 to 0.37) of the CPU time that it would need in a transaction
    of its own: ``python -m benchmarks.fast_paths receipt_groups``.
    """

    def __init__(
        self,
        database: Database,
        *,
        on_event: EventCallback,
        limits: GroupLimits,
        is_grouping: bool = True,
        notify: Notify = notify_noop,
        progress: Progress,
    ) -> None:
        self._database = database
        self._progress = progress
        self._on_event = on_event
        self._limits = limits
        self._notify = notify
        self._members_max = limits.members if is_grouping else 1
        self._waiting: list[_GroupMember] = []
        self._waiting_size = 0
        self._commit_task: asyncio.Task[None] | None = None
        self._blocked_until_ms: dict[_Identities, float] = {}
        """Recently blocked deliveries, and when their block expires, in monotonic milliseconds."""

    async def store(self, admitted: AdmittedDelivery) -> DeliveryOutcome:
        """Store a webhook's events, and return the result once they are committed.

        The transaction may be shared with other webhooks.

        Raises:
            TooManyWaiting: Too many webhooks are already waiting to be stored.
        """
        if self._blocked_until_ms.get(_identities(admitted), 0.0) > self._database.monotonic_ms():
            return blocked_rejection()
        size = sum(
            len(arrival.event.data)
            for arrival in admitted.arrivals
            if isinstance(arrival, NewReceipt)
        )
        limits = self._limits
        # The size limit does not apply to a delivery that alone exceeds it, which would never fit.
        would_overflow = size < limits.waiting_size < self._waiting_size + size
        if len(self._waiting) >= limits.waiting or would_overflow:
            raise TooManyWaiting
        member = _GroupMember(admitted, size, asyncio.get_running_loop().create_future())
        self._waiting.append(member)
        self._waiting_size += size
        if self._commit_task is None:
            self._commit_task = asyncio.create_task(self._commit_all(), name="landed receipts")
        await asyncio.wait([member.done], timeout=self._database.server.timeout_s)
        if any(other is member for other in self._waiting):  # a group has its own deadline
            member.done.set_result(
                unavailable("The database did not respond in time. Retry later.")
            )
        return await member.done

    async def close(self) -> None:
        """Wait until the queued webhooks are committed."""
        if self._commit_task is not None:
            await self._commit_task

    async def _commit_all(self) -> None:
        try:
            while self._waiting:
                group = [member for member in self._take_next_group() if not member.done.done()]
                with self._progress.round(RECEIPTS):
                    deliveries = [member.admitted for member in group]
                    outcomes = await self._commit(deliveries) if deliveries else []
                if any(map(has_new_work, outcomes)):
                    self._notify()
                for member, outcome in zip(group, outcomes, strict=True):
                    if not member.done.done():
                        member.done.set_result(outcome)
        finally:
            self._commit_task = None

    def _take_next_group(self) -> list[_GroupMember]:
        group: list[_GroupMember] = []
        size = 0
        for member in self._waiting:
            size += member.size
            if group and (size > self._limits.size or len(group) >= self._members_max):
                break
            group.append(member)
        del self._waiting[: len(group)]
        self._waiting_size -= sum(member.size for member in group)
        return group

    async def _commit(
        self,
        group: Sequence[AdmittedDelivery],
        wait_s: float = GROUP_WAIT_S,
        *,
        may_be_new: bool = True,
    ) -> list[DeliveryOutcome]:
        """Store several webhook requests together, and return the result of each.

        New and simple events take one statement, and the rest a transaction. If that is rolled back, each
        request is retried in its own transaction.
        """
        is_single = may_be_new and self._database.is_postgres and all(map(_is_simple, group))
        store: Work[Sequence[DeliveryOutcome | None]] = partial(
            _store_if_new if is_single else store_deliveries, group=group, on_event=self._on_event
        )
        try:
            outcomes = await self._database.transact(
                store, lock_wait_s=wait_s, by_key=True, needs_transaction=not is_single
            )
        except Exception as e:  # noqa: BLE001  # no error may result in a 2xx
            self._emit_failure(e, len(group))
            if len(group) == 1 and is_lock_timeout(e):
                self._remember_blocked(group[0])
            is_unavailable = is_outage(e) and not is_lock_timeout(e)
            if len(group) == 1 or not _is_outcome_known(e) or is_unavailable:
                return [rejection_for(e)] * len(group)
            return await self._commit_separately(group)
        self._on_event("crash_point", {"point": "after_receipt_commit"})
        rest = [one for one, outcome in zip(group, outcomes, strict=True) if outcome is None]
        others = iter(await self._commit(rest, wait_s, may_be_new=False) if rest else ())
        return [next(others) if outcome is None else outcome for outcome in outcomes]

    async def _commit_separately(self, group: Sequence[AdmittedDelivery]) -> list[DeliveryOutcome]:
        """Retry each delivery of a failed group in its own transaction."""
        started_ms = self._database.monotonic_ms()
        single_outcomes: list[DeliveryOutcome] = []
        for admitted in group:
            if self._database.monotonic_ms() - started_ms > ALONE_S * 1000:
                single_outcomes.append(unavailable())
            else:
                single_outcomes += await self._commit([admitted], ALONE_WAIT_S, may_be_new=False)
        return single_outcomes

    def _remember_blocked(self, admitted: AdmittedDelivery) -> None:
        now_ms = self._database.monotonic_ms()
        unexpired = {
            identities: until_ms
            for identities, until_ms in self._blocked_until_ms.items()
            if until_ms > now_ms
        }
        self._blocked_until_ms = unexpired | {_identities(admitted): now_ms + BLOCKED_S * 1000}

    def _emit_failure(self, error: Exception, members: int) -> None:
        self._on_event(
            "intake.failed",
            {
                "error": str(error) if isinstance(error, StorageError) else type(error).__name__,
                "members": members,
            },
        )


def commit_alone(
    database: Database, admitted: AdmittedDelivery, on_event: EventCallback
) -> tuple[ReceiptResult | RejectedDelivery, ...]:
    """Store one webhook request like ``ReceiptGroups``, and block until it has committed.

    Raises:
        StorageError: The database failed.
    """
    # The lock timeout is short, because other requests need the connection.
    options: TransactionOptions = {"by_key": True, "lock_wait_s": GROUP_WAIT_S}
    if database.is_postgres and _is_simple(admitted):
        store_new = partial(_store_if_new, group=[admitted], on_event=on_event)
        (stored,) = database.transact_sync(store_new, **options | {"needs_transaction": False})
        if stored is not None:
            return stored
    store = partial(store_deliveries, group=[admitted], on_event=on_event)
    return database.transact_sync(store, **options)[0]


def _is_simple(admitted: AdmittedDelivery) -> bool:
    match admitted.arrivals:
        case [NewReceipt() as arrival]:
            return is_simple(arrival)
        case _:
            return False


def _store_if_new(
    db: AppConnection, group: Sequence[AdmittedDelivery], *, on_event: EventCallback
) -> list[tuple[StoredReceipt] | None]:
    arrivals = [cast("NewReceipt", admitted.arrivals[0]) for admitted in group]
    on_event("crash_point", {"point": "before_receipt_insert"})
    on_event("crash_point", {"point": "before_receipt_commit"})
    return [result and (result,) for result in store_if_new(db, arrivals)]


def store_deliveries(
    db: AppConnection, group: Sequence[AdmittedDelivery], *, on_event: EventCallback
) -> list[tuple[ReceiptResult | RejectedDelivery, ...]]:
    """Store the events of verified webhook requests in the caller's transaction.

    Returns one entry per request: the result for each of its events.
    """
    arrivals = [
        arrival
        for admitted in group
        for arrival in admitted.arrivals
        if isinstance(arrival, NewReceipt)
    ]
    on_event("crash_point", {"point": "before_receipt_insert"})
    results = iter(store_receipts(db, arrivals))
    if any(isinstance(arrival.disposition, QuarantinedEvent) for arrival in arrivals):
        on_event("crash_point", {"point": "before_quarantine_commit"})
    outcomes = [
        tuple(
            arrival if isinstance(arrival, RejectedDelivery) else next(results)
            for arrival in admitted.arrivals
        )
        for admitted in group
    ]
    on_event("crash_point", {"point": "before_receipt_commit"})
    return outcomes


def unavailable(
    detail: str = "The delivery cannot be stored right now. Retry later.", retry_after_s: int = 1
) -> RejectedDelivery:
    """Return a 503 that tells the sender to retry."""
    return RejectedDelivery(
        status=503, reason="temporarily_unavailable", detail=detail, retry_after_s=retry_after_s
    )


def blocked_rejection() -> RejectedDelivery:
    """Return a 503 for an event that another, uncommitted transaction is already storing."""
    return unavailable("Another open transaction is storing this event. Retry later.", BLOCKED_S)


def rejection_for(error: Exception) -> RejectedDelivery:
    """Convert an error from storing a webhook to the rejection for its sender.

    The status is 400 if the database cannot store the content, and otherwise 503, so that the
    sender retries.
    """
    if is_lock_timeout(error):
        return blocked_rejection()
    if isinstance(error, StorageError):
        if isinstance(error.__cause__, DataError):
            return RejectedDelivery(
                status=400,
                reason="not_storable",
                detail="The database cannot store this delivery's content.",
            )
        if not error.is_outcome_known:
            return unavailable(
                "The outcome of the commit is unknown. Retry; duplicates are detected."
            )
    return unavailable()


def _identities(admitted: AdmittedDelivery) -> _Identities:
    """Return the identity of each event to be stored from a webhook request.

    An identity is a tuple of the webhook source's name, the event's ``source`` attribute and its
    id.
    """
    return tuple(
        (admitted.source_config.name, arrival.event.event_source, arrival.event.id)
        for arrival in admitted.arrivals
        if isinstance(arrival, NewReceipt)
    )


def has_new_work(outcome: DeliveryOutcome) -> bool:
    """Return whether a webhook stored anything but duplicates, so that workers must be woken."""
    return not isinstance(outcome, RejectedDelivery) and any(
        isinstance(item, StoredReceipt | ConflictingReceipt) for item in outcome
    )


def _is_outcome_known(error: Exception) -> bool:
    return not isinstance(error, StorageError) or error.is_outcome_known
