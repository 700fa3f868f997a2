"""Key lookups, tombstones and the published contract, for resolving unknown outcomes."""

from __future__ import annotations

from collections.abc import Callable, Collection, Coroutine, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, overload

from sqlalchemy import Connection, select, text
from sqlalchemy.orm import Session

from landed._internal.clock import Clock, SystemClock
from landed._internal.idempotency_key import KEY_LENGTH_MAX
from landed.effects.contracts import (
    Contract,
    Expiry,
    Fence,
    KeySupport,
    Lookup,
    PayloadEquality,
    SameKey,
    StatusMap,
    StoredErrors,
    Tombstone,
)
from landed.effects.models import Finality
from landed.idempotency.guard import WAIT_S, StoredResponse, erasing_keys, insert_key
from landed.idempotency.locks import acquire_lock, connection_of, is_free
from landed.idempotency.models import STATUS_OF, RejectionReason, key_digest, keys, scope_digest

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncSession


# --- Lookups, tombstones and erasure ------------------------------------------------------------

T = TypeVar("T")
_PAGE: Final = 500
"""The number of rows that are loaded at once."""


class KeyState(StrEnum):
    """The state of an idempotency key."""

    COMPLETED = "completed"
    TOMBSTONED = "tombstoned"
    IN_PROGRESS = "in_progress"
    """A request with this key is running, and its outcome is not known yet."""
    ABSENT = "absent"
    """No request with this key has completed or is running. A delayed request may still arrive."""


class KeyStatus(NamedTuple):
    """The state of an idempotency key, with the stored ``response`` if its request has completed."""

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
    """Block an unused idempotency key, so that after your commit no request with it can run.

    If a request with the key runs concurrently, exactly one of the two succeeds. Repeating the call
    is safe. See rule K10 in docs/development/rules.

    Returns:
        ``TOMBSTONED``, or ``COMPLETED`` with the stored response if a request already completed.

    Raises:
        IdempotencyError: A request with this key was still in progress after ``wait`` seconds.
    """

    def _write_tombstone(sync: Connection) -> KeyStatus:
        digest = key_digest(scope, key)
        acquire_lock(sync, digest, wait=wait)
        found = _find(sync, digest)
        if found is not None:
            return found
        record = {"key_digest": digest, "scope_digest": scope_digest(scope), "state": "tombstoned"}
        insert_key(sync, SystemClock() if clock is None else clock, record)
        return KeyStatus(KeyState.TOMBSTONED)

    return _run_on(conn, _write_tombstone)


@overload
def key_status(conn: Connection | Session, *, scope: str, key: str) -> KeyStatus: ...
@overload
def key_status(
    conn: AsyncConnection | AsyncSession, *, scope: str, key: str
) -> Coroutine[Any, Any, KeyStatus]: ...
def key_status(
    conn: Connection | Session | AsyncConnection | AsyncSession, *, scope: str, key: str
) -> KeyStatus | Coroutine[Any, Any, KeyStatus]:
    """Return the state of an idempotency key, and the stored response if its request completed.

    The state is completed, in progress, tombstoned (permanently blocked) or absent. It is never
    ``ABSENT`` while a request with the key is running. Call this in a separate, short transaction,
    because requests with the key wait until that transaction ends. See rule K11 in docs/development/rules.
    """

    def _status(sync: Connection) -> KeyStatus:
        digest = key_digest(scope, key)
        if not is_free(sync, digest):
            return KeyStatus(KeyState.IN_PROGRESS)
        return _find(sync, digest) or KeyStatus(KeyState.ABSENT)

    return _run_on(conn, _status)


def find_responses(conn: Connection, scopes: Collection[str]) -> Sequence[bytes]:
    """Return the key digests of a caller's stored responses, to pass to ``purge_responses``.

    ``scopes`` are the ``scope`` values that were passed to ``guard`` for that caller.
    """
    is_theirs = keys.c.scope_digest.in_([scope_digest(scope) for scope in scopes])
    return conn.scalars(
        select(keys.c.key_digest).where(is_theirs, keys.c.erased_at.is_(None))
    ).all()


def purge_responses(conn: Connection, digests: Sequence[bytes], *, now_us: int) -> int:
    """Erase the response bodies and headers stored under these key hashes, and return the count.

    The idempotency keys remain, so a retry is still not executed. See rule K13 in docs/development/rules.
    """
    return sum(
        conn.execute(
            erasing_keys(now_us).where(keys.c.key_digest.in_(digests[start : start + _PAGE]))
        ).rowcount
        for start in range(0, len(digests), _PAGE)
    )


def _find(conn: Connection, digest: bytes) -> KeyStatus | None:
    query = select(keys).where(keys.c.key_digest == digest)
    row = conn.execute(query).one_or_none()
    if row is None:
        return None
    if conn.dialect.name == "postgresql" and conn.scalar(text("SHOW synchronous_standby_names")):
        conn.execute(query.with_for_update(read=True, key_share=True))  # see Guard.touch
    if row.state == "tombstoned":
        return KeyStatus(KeyState.TOMBSTONED)
    return KeyStatus(KeyState.COMPLETED, StoredResponse.of_row(row))


def _run_on(
    target: Connection | Session | AsyncConnection | AsyncSession,
    work: Callable[[Connection], T],
) -> T | Coroutine[Any, Any, T]:
    if isinstance(target, Connection | Session):
        return work(connection_of(target))
    return target.run_sync(lambda sync: work(connection_of(sync)))


# --- The published contract ---------------------------------------------------------------------

WELL_KNOWN: Final = "/.well-known/landed-api"
_VERSION: Final = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Capabilities:
    """The idempotency guarantees that a service publishes, such as how long it stores responses.

    Clients read them to decide when a retry is safe. Times are in seconds.
    """

    key_retention_s: float
    """How long a retry receives the full stored response.

    After that, it is still not executed again.
    """
    success: tuple[int, ...] = (200, 201)
    """The statuses that indicate success. They are sent only after the commit."""
    rejections: tuple[int, ...] = ()
    """The stored statuses that prove that the request had no effect and never will."""
    has_fence: bool = True
    has_tombstone: bool = True
    has_lookup: bool = True
    expiry_tolerance_s: float | None = 5.0
    """The maximum error of the service's clock, or ``None`` if deadlines are not enforced."""
    timeout_s: float = 30.0


def describe(capabilities: Capabilities) -> dict[str, Any]:
    """Convert a service's idempotency guarantees to the JSON document that its clients fetch.

    The document is served at ``/.well-known/landed-api``.
    """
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
    """Convert the document that ``Landed.key_router`` publishes to a ``Contract`` for calling that service.

    A contract tells the client how the service handles idempotency keys and what its status codes
    mean. See rule K14 in docs/development/rules.

    Args:
        document: The parsed response of ``/.well-known/landed-api``.
        source: Where and when the document was fetched. It is recorded in the contract.

    Raises:
        ValueError: The document's version is missing or unsupported.
    """
    if document.get("version") != _VERSION:
        raise ValueError(
            f"The document has version {document.get('version')!r}, but only version {_VERSION} "
            "is supported."
        )
    statuses = document["statuses"]
    expiry, fence, lookup = document["expiry"], document["fence"], document["lookup"]
    return Contract(
        source=source,
        key=KeySupport(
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
        # A server error is rolled back, and its response is not stored.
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
