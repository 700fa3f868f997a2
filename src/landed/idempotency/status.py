"""``tombstone`` and ``status``: what a sender in doubt may ask, with answers that stay true."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Coroutine, Sequence
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, overload

from sqlalchemy import Connection, select, update
from sqlalchemy.orm import Session

from landed.effects.database.session import is_among
from landed.idempotency.guard import WAIT_S, StoredResponse, keep_record
from landed.idempotency.locks import acquire_lock, connection_of, is_free
from landed.idempotency.tables import key_digest, keys, scope_digest
from landed.shared.clock import Clock, SystemClock
from landed.shared.payload_keys import UnreadablePayload, if_readable

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncSession

T = TypeVar("T")
_PAGE: Final = 500
"""Rows that are held in memory at once."""


class KeyState(StrEnum):
    """What became of a key here."""

    COMPLETED = "completed"
    TOMBSTONED = "tombstoned"
    IN_PROGRESS = "in_progress"
    """A request under it is under way; its outcome is not known yet."""
    ABSENT = "absent"
    """No request under it has acted, and none is at it. One that is still on its way may act yet."""


class KeyStatus(NamedTuple):
    """An answer about a key, as of now; strongly consistent. ``response`` is stored with COMPLETED."""

    state: KeyState
    response: StoredResponse | None = None


@overload
def tombstone(
    conn: Connection | Session,
    *,
    scope: str,
    key: str,
    wait: float = WAIT_S,
    clock: Clock | None = None,
) -> KeyStatus: ...
@overload
def tombstone(
    conn: AsyncConnection | AsyncSession,
    *,
    scope: str,
    key: str,
    wait: float = WAIT_S,
    clock: Clock | None = None,
) -> Coroutine[Any, Any, KeyStatus]: ...
def tombstone(
    conn: Connection | Session | AsyncConnection | AsyncSession,
    *,
    scope: str,
    key: str,
    wait: float = WAIT_S,
    clock: Clock | None = None,
) -> KeyStatus | Coroutine[Any, Any, KeyStatus]:
    """Write a tombstone: after your commit this key can never act (rule K10).

    Of a guard and a seal on one key at once, one wins; sealing twice is one seal.

    Returns:
        TOMBSTONED, or COMPLETED with the stored answer if it acted before.

    Raises:
        IdempotencyError: a request under the key did not end in time (reason IN_PROGRESS).
    """

    def _seal(sync: Connection) -> KeyStatus:
        digest = key_digest(scope, key)
        acquire_lock(sync, digest, wait=wait)
        found = _recorded(sync, digest)
        if found is not None:
            return found
        record = {"key_digest": digest, "scope_digest": scope_digest(scope), "state": "tombstoned"}
        keep_record(sync, SystemClock() if clock is None else clock, record)
        return KeyStatus(KeyState.TOMBSTONED)

    return _on(conn, _seal)


@overload
def key_status(conn: Connection | Session, *, scope: str, key: str) -> KeyStatus: ...
@overload
def key_status(
    conn: AsyncConnection | AsyncSession, *, scope: str, key: str
) -> Coroutine[Any, Any, KeyStatus]: ...
def key_status(
    conn: Connection | Session | AsyncConnection | AsyncSession, *, scope: str, key: str
) -> KeyStatus | Coroutine[Any, Any, KeyStatus]:
    """Say what became of a key (rule K11). Never ``absent`` while a guard on it is open.

    Ask in a transaction of its own, and end it at once: while it is open, the key stands still.
    """

    def _status(sync: Connection) -> KeyStatus:
        digest = key_digest(scope, key)
        if not is_free(sync, digest):
            return KeyStatus(KeyState.IN_PROGRESS)
        return _recorded(sync, digest) or KeyStatus(KeyState.ABSENT)

    return _on(conn, _status)


def erase(conn: Connection, *, older_than_us: int, now_us: int, rows_max: int = 1000) -> int:
    """Empty answers of what is past its retention, in place (rule K13).

    The rows stay: a repeat still does not act, and is given the stored status without a body.

    Args:
        conn: in a transaction of yours.
        older_than_us: recorded before this time, microseconds since 1970.
        now_us: the time of the erasure.
        rows_max: at most so many; call again until it returns less.

    Returns:
        How many were erased.
    """
    due = (
        select(keys.c.key_digest)
        .where(keys.c.recorded_at < older_than_us, keys.c.erased_at.is_(None))
        .limit(rows_max)
    )
    done = conn.execute(
        update(keys)
        .where(is_among(conn, keys.c.key_digest, due))
        .values(body=None, headers=None, erased_at=now_us)
    )
    return done.rowcount


def answers_about(
    conn: Connection, sought: re.Pattern[bytes] | None, *, scopes: Collection[str] = ()
) -> tuple[list[bytes], int]:
    """Find the answers that speak of something, or were given to one caller.

    Args:
        conn: in a transaction that only reads.
        sought: what finds it in an answer; None: nothing is looked for.
        scopes: of the caller, as ``guard`` takes them.

    Returns:
        What names them to ``purge_responses``; and how many could not be looked through, for want of a key.
    """
    found: list[bytes] = []
    unreadable = 0
    last = b""
    while True:
        page = select(keys).where(keys.c.key_digest > last, keys.c.erased_at.is_(None))
        rows = conn.execute(page.order_by(keys.c.key_digest).limit(_PAGE)).all()
        if not rows:
            return found, unreadable
        last = rows[-1].key_digest
        for row in rows:
            kept = (if_readable(row.headers) or b"") + b"\n" + (if_readable(row.body) or b"")
            is_theirs = any(row.scope_digest == scope_digest(scope) for scope in scopes)
            if is_theirs or (sought is not None and sought.search(kept)):
                found.append(row.key_digest)
            elif isinstance(row.headers, UnreadablePayload) or isinstance(
                row.body, UnreadablePayload
            ):
                unreadable += 1


def purge_responses(conn: Connection, digests: Sequence[bytes], *, now_us: int) -> int:
    """Empty these answers, in place (rule K13); returns how many. The rows stay: a repeat still does not act."""
    return sum(
        conn.execute(
            update(keys)
            .where(keys.c.key_digest.in_(digests[start : start + _PAGE]))
            .values(body=None, headers=None, erased_at=now_us)
        ).rowcount
        for start in range(0, len(digests), _PAGE)
    )


def _recorded(conn: Connection, digest: bytes) -> KeyStatus | None:
    row = conn.execute(select(keys).where(keys.c.key_digest == digest)).one_or_none()
    if row is None:
        return None
    if row.state == "tombstoned":
        return KeyStatus(KeyState.TOMBSTONED)
    return KeyStatus(KeyState.COMPLETED, StoredResponse.of_row(row))


def _on(
    target: Connection | Session | AsyncConnection | AsyncSession,
    work: Callable[[Connection], T],
) -> T | Coroutine[Any, Any, T]:
    if isinstance(target, Connection | Session):
        return work(connection_of(target))
    return target.run_sync(lambda sync: work(connection_of(sync)))
