"""``tombstone`` and ``status``: what a sender in doubt may ask, with answers that stay true."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Coroutine, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, overload

from sqlalchemy import Connection, select, update
from sqlalchemy.orm import Session

from landed._internal.clock import Clock, SystemClock
from landed._internal.idempotency_key import KEY_LENGTH_MAX
from landed._internal.keys import UnreadablePayload, if_readable
from landed.db.connection import is_among
from landed.effects.contracts import (
    Contract,
    Expiry,
    Fence,
    Key,
    Lookup,
    PayloadEquality,
    SameKey,
    StatusMap,
    StoredErrors,
    Tombstone,
)
from landed.effects.models import Finality
from landed.idempotency.guard import WAIT_S, StoredResponse, keep_record
from landed.idempotency.locks import acquire_lock, connection_of, is_free
from landed.idempotency.models import STATUS_OF, RejectionReason, key_digest, keys, scope_digest

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncSession


# --- ``tombstone`` and ``status``: what a sender in doubt may ask, with answers that stay true.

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


# --- What this recipient promises, as a document for senders, and the contract a sender makes of it.

WELL_KNOWN: Final = "/.well-known/landed-recipient"
_VERSION: Final = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Capabilities:
    """What a service promises to those who send to it. Times are seconds."""

    key_retention_s: float
    """How long a repeat is given the first answer whole; after an erasure it still does not act."""
    success: tuple[int, ...] = (200, 201)
    """Statuses that mean "done". They are answered after the commit, so success is durable."""
    rejections: tuple[int, ...] = ()
    """Statuses that prove that nothing was done and nothing will be, stored under the key."""
    has_fence: bool = True
    has_tombstone: bool = True
    has_lookup: bool = True
    expiry_tolerance_s: float | None = 5.0
    """How far our clock may be off; None: deadlines are not enforced."""
    timeout_s: float = 30.0


def describe(capabilities: Capabilities) -> dict[str, Any]:
    """The document of ``/.well-known/landed-recipient``."""
    return {
        "version": _VERSION,
        "key": {"header": "Idempotency-Key", "retention_s": capabilities.key_retention_s},
        "success": list(capabilities.success),
        "rejections": list(capabilities.rejections),
        "lookup": {"consistency": "strong"} if capabilities.has_lookup else None,
        "fence": {"header": "Landed-Fence", "key_first": True} if capabilities.has_fence else None,
        "tombstone": {"retention_s": None} if capabilities.has_tombstone else None,
        "expiry": (
            None
            if capabilities.expiry_tolerance_s is None
            else {"header": "Landed-Expires", "tolerance_s": capabilities.expiry_tolerance_s}
        ),
        "statuses": {reason.value: STATUS_OF[reason] for reason in RejectionReason},
        "timeout_s": capabilities.timeout_s,
    }


def contract_from(document: Mapping[str, Any], *, source: str) -> Contract:
    """Make a sender's contract of such a document (rule K14).

    Args:
        document: what ``/.well-known/landed-recipient`` answered.
        source: where it was read, and when; it becomes part of the contract.

    Raises:
        ValueError: a document of another version, or none.
    """
    if document.get("version") != _VERSION:
        raise ValueError(f"this is no document of version {_VERSION}: {document.get('version')!r}")
    statuses = document["statuses"]
    expiry, fence, lookup = document["expiry"], document["fence"], document["lookup"]
    return Contract(
        source=source,
        key=Key(
            header=document["key"]["header"],
            same_key=SameKey.REPLAYS,
            payload_equality=PayloadEquality.REJECTED,
            retention_s=document["key"]["retention_s"],
            length_max=KEY_LENGTH_MAX,
        ),
        statuses=StatusMap(
            success=tuple(map(str, document["success"])),
            is_success_durable=True,
            rejections=tuple(map(str, document["rejections"])),
            not_executed=(str(statuses[RejectionReason.EXPIRED]),),
            in_flight=(
                str(statuses[RejectionReason.KEY_IN_USE]),
                str(statuses[RejectionReason.TEMPORARILY_UNAVAILABLE]),
            ),
            key_conflict=(str(statuses[RejectionReason.KEY_REUSED]),),
            gone=(str(statuses[RejectionReason.TOMBSTONED]),),
        ),
        # An answer is stored with the change it answers; what was rolled back is not.
        stores_errors=StoredErrors.NONE,
        lookup=None
        if lookup is None
        else Lookup(lag_s=0.0, absence=Finality.EXPIRY if expiry else Finality.NONE),
        fence=None
        if fence is None
        else Fence(
            header=fence["header"],
            rejected_by=(int(statuses[RejectionReason.FENCED]),),
            is_key_consulted_first=bool(fence["key_first"]),
        ),
        tombstone=None if document["tombstone"] is None else Tombstone(),
        expiry=None
        if expiry is None
        else Expiry(header=expiry["header"], tolerance_s=expiry["tolerance_s"]),
        timeout_s=document["timeout_s"],
        retry_window_s=document["key"]["retention_s"] / 2,
    )
