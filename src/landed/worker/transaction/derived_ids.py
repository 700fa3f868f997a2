"""The ids of the jobs, effects and messages that an event's handler enqueues.

A replay runs the handler again. Its calls get the same ids as before, so they add nothing. An id
depends on a call's position and not on its arguments, which often contain a time or a new row's id.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from datetime import timedelta
from typing import NamedTuple, Protocol, TypeVar
from uuid import UUID

from sqlalchemy import select

from landed._internal.task_errors import KeyEndedError, PayloadMismatchError
from landed._internal.tenants import format_subject, split_scoped, unscoped
from landed.db import markers
from landed.db.connection import AppConnection
from landed.db.tables import functions


class _StoredTask(Protocol):
    def has_arguments(self, digest: bytes, /) -> bool: ...


S = TypeVar("S", bound=_StoredTask)


class EnqueuedCall(NamedTuple):
    """A job or effect, with its arguments and its key, which is scoped to its tenant."""

    function: str
    key: str
    arguments: object


class DerivedIds:
    """The source of ids for one run of one handler on one event.

    Args:
        event: The digest by which redeliveries of the event are recognized.
        handler: The name under which the handler's task is stored.
        is_replay: Whether an operator has started this run to repeat the event.
    """

    def __init__(self, event: bytes, handler: str, *, is_replay: bool) -> None:
        self._is_replay = is_replay
        self._event = event.hex()
        self._handler = handler
        self.restart()

    def restart(self) -> None:
        """Forget the calls so far, because the handler starts from its beginning."""
        self._counts: Counter[tuple[str, ...]] = Counter()
        self._changed: set[tuple[str, ...]] = set()
        self._repeated: Counter[str] = Counter()
        """The number of calls that have added nothing, by the name of their job or effect."""
        self.cancelled: list[EnqueuedCall] = []
        """The waiting jobs and effects that this run has cancelled, and has not replaced yet."""
        self.report: list[str] = []
        """What a dry run shows of the calls, such as ``new job expire``."""

    def enqueue(
        self,
        db: AppConnection,
        label: str,
        series: tuple[str, ...],
        digest: bytes,
        *,
        find: Callable[[UUID], S | None],
        add: Callable[[UUID], bool],
    ) -> tuple[UUID, S | None]:
        """Enqueue the next task of a series. Return its id, and its row if it existed before.

        Args:
            db: The handler's transaction.
            label: The kind and name of the task, such as ``job expire``.
            series: Further values that separate these calls from others, such as the tenant.
            digest: The digest of the arguments, which ``add`` stores with the task.
            find: Returns the task with an id.
            add: Stores the task with an id unless it exists, and returns whether it did.

        Raises:
            PayloadMismatchError: The handler makes more calls than before and has changed an
                earlier one, so this call may be the earlier one in another position.
        """
        series = (label, *series)
        parts = (self._event, self._lineage(db), *series, str(self._counts[series]))
        id = UUID(bytes=db.context.identity_digest("derived id", *parts)[:16], version=4)
        self._counts[series] += 1
        if series not in self._changed and add(id):
            self.report.append(f"new {label}")
            return id, None
        if (found := find(id)) is None:
            raise PayloadMismatchError(
                f"This event has already enqueued {label}. The handler now does so more often and "
                "with other arguments, so Landed cannot determine which calls are new. Make the "
                "earlier calls first, with their earlier arguments."
            )
        if not found.has_arguments(digest):
            self._changed.add(series)
            self.report.append(f"{label} has other arguments now, and is not enqueued again")
        self._repeated[label.partition(" ")[2]] += 1
        return id, found

    def record_cancelled(self, db: AppConnection, call: EnqueuedCall) -> None:
        """Remember that this run has cancelled a waiting job or effect.

        Raises:
            PayloadMismatchError: An earlier call that added nothing may have been meant to replace it.
        """
        if self._repeated[call.function]:
            raise PayloadMismatchError(
                f"The handler cancels a waiting {call.function} after a call of later that this event "
                "has made before, and that adds nothing now. To restart a timer, call cancel first."
            )
        self.cancelled.append(call)
        self._mark(db, call, "cancelled")
        self.report.append(f"would cancel {_describe(call.function, *split_scoped(call.key))}")

    def record_rescheduled(
        self, function: str, key: str, tenant: str | None, after: timedelta
    ) -> None:
        """Report that this run has rescheduled a waiting job or effect."""
        self.report.append(f"would reschedule {_describe(function, key, tenant)} to run in {after}")

    def check_not_lost(self, db: AppConnection, function: str, key: str) -> None:
        """Raise ``KeyEndedError`` if a replay has cancelled the work of a repeated call.

        An older event, such as a payment, may have stopped the timer that this event had started.
        """
        marker = markers.find(db.conn, _marker_digest(db, function, key))
        if marker is not None and marker.state == "cancelled":
            raise KeyEndedError.of_replay(function, unscoped(key))

    def _mark(self, db: AppConnection, call: EnqueuedCall, state: str) -> None:
        if self._is_replay:
            markers.write(db, [markers.Marker(_marker_digest(db, call.function, call.key), state)])

    def replaces_cancelled(self, db: AppConnection, call: EnqueuedCall) -> bool:
        """Return whether a repeated call replaces a job or effect that this run has cancelled.

        A handler that postpones a job by ``cancel`` and ``later`` would otherwise lose it in a replay.
        ``call`` has the key that the call got the first time, and that work is no longer waiting.

        Raises:
            PayloadMismatchError: The cancelled job may or may not be related to this call.
        """
        candidates = [one for one in self.cancelled if one.function == call.function]
        for one in candidates:
            if one.key == call.key or one.arguments == call.arguments:
                self.cancelled.remove(one)
                self._repeated[call.function] -= 1
                self._mark(db, one, "replaced")
                self.report.append(f"new {one.function}, in place of one that is cancelled")
                return True
        if candidates:
            raise PayloadMismatchError(
                f"The handler has cancelled a waiting {call.function}. It now repeats a call with "
                "other arguments, so Landed cannot determine whether that call replaces it. Make "
                "the handler skip an event that is outdated."
            )
        return False

    def _lineage(self, db: AppConnection) -> str:
        """Return the handler's first name, which a rename with ``aliases=`` does not change."""
        known: dict[str, str] = db.context.cache.setdefault("handler lineages", {})
        if self._handler not in known:
            query = select(*functions.c["function", "lineage"]).where(functions.c.topic != "")
            known.update(db.conn.execute(query).all())
        return known.get(self._handler) or self._handler.partition("/")[0]


def _describe(function: str, key: str, tenant: str | None) -> str:
    return format_subject(f"{function}/{key}", tenant)


def _marker_digest(db: AppConnection, function: str, key: str) -> bytes:
    return db.context.identity_digest("cancelled by a replay", function, key)
