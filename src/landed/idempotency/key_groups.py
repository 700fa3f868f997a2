"""Lets concurrent requests under ``once`` share the statements that reserve and complete their keys.

A group serves only the ordinary case. Whatever it leaves undone, each request then does alone.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Sequence
from functools import partial
from typing import Any, Final

from sqlalchemy import Connection

from landed.base.errors import StorageError
from landed.base.groups import Groups, start_write
from landed.db.connections.database import Database
from landed.db.connections.failures import is_lock_timeout, is_outage
from landed.db.connections.pools import Priority
from landed.db.connections.single_statements import LOCK_WAIT_S
from landed.idempotency import records
from landed.idempotency.pending_writes import FinalWrite
from landed.idempotency.records import CallOutcome, KeyReservation

_RESPONSE_BYTES_MAX: Final = 16 * 1024
"""A larger response is stored alone, because a group's statement encodes it as text."""

type _Request = tuple[KeyReservation, Callable[[], bool]]
type _Completion = tuple[KeyReservation, CallOutcome]


class KeyGroups:
    """The groups of one application's requests on PostgreSQL.

    Args:
        get_database: Returns Landed's own access to the database.
        commit_final: Commits a request's last write alone.
    """

    def __init__(
        self,
        get_database: Callable[[], Database],
        commit_final: Callable[[FinalWrite], Coroutine[Any, Any, None]],
    ) -> None:
        self._get_database = get_database
        self._commit_final = commit_final
        self._reserving = Groups(self._reserve_all)
        self._completing = Groups(self._complete_all)

    async def reserve(self, reservation: KeyReservation, has_ended: Callable[[], bool]) -> bool:
        """Try to commit a new key's row in a group, and return whether the request now has the key.

        If the request ``has_ended`` by then, its row is deleted again.

        Raises:
            StorageError: The database is unavailable, or the row may have been committed.
        """
        operation = reservation.operation
        if operation.expires_us is not None or operation.is_key_too_short:
            return False
        await self._reserving.join((reservation, has_ended))
        return reservation.is_owned

    async def complete(self, write: FinalWrite) -> bool:
        """Try to store a request's outcome in a group, and return whether it is stored.

        Raises:
            StorageError: The database failed.
        """
        if write.outcome is None or write.response_bytes > _RESPONSE_BYTES_MAX:
            return False
        stored = await self._completing.join((write.reservation, write.outcome))
        return write.reservation.digest in stored

    async def _reserve_all(self, group: Sequence[_Request]) -> None:
        if len(group) == 1:
            return
        reservations = [reservation for reservation, _ in group]
        try:
            owned = await self._insert_all(reservations)
            for reservation in reservations:
                reservation.is_owned = reservation.may_own = reservation in owned
        finally:
            for reservation, has_ended in group:
                if reservation.may_own and has_ended():  # its own deletion may have come too early
                    _ = start_write(
                        self._commit_final(FinalWrite(reservation, reservation.discard))
                    )

    async def _insert_all(self, group: Sequence[KeyReservation]) -> set[KeyReservation]:
        try:
            return await self._transact(partial(records.insert_all, group), Priority.NORMAL)
        except StorageError as e:
            if not e.is_outcome_known or (is_outage(e) and not is_lock_timeout(e)):
                raise
            return set()

    async def _complete_all(self, group: Sequence[_Completion]) -> set[bytes]:
        if len(group) == 1:
            return set()
        return await self._transact(partial(records.complete_all, group), Priority.URGENT)

    async def _transact[T](self, work: Callable[[Connection], T], priority: Priority) -> T:
        database = self._get_database().with_priority(priority)
        # One locked row must not hold up the other requests.
        return await database.transact(
            lambda db: work(db.conn), by_key=True, needs_transaction=False, lock_wait_s=LOCK_WAIT_S
        )
