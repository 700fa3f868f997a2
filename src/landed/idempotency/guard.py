"""``guard``: run a request once per idempotency key, in the application's own transaction.

The checks come in this order: expiry, tombstone, stored response, fence (rule K5). So the retry of a
completed request gets its response even after newer versions have passed the fence.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sqlalchemy import ColumnElement, Connection, Row, and_, bindparam, insert, select, update
from sqlalchemy.dialects import postgresql
from sqlalchemy.exc import DBAPIError, IntegrityError
from sqlalchemy.orm import Session

from landed._internal.clock import Clock, SystemClock
from landed._internal.errors import ConfigurationError
from landed._internal.fingerprint import digest_parts, keyed_digest
from landed._internal.idempotency_key import KEY_LENGTH_MAX
from landed._internal.keys import if_readable
from landed._internal.task_errors import RetryTransactionError
from landed.effects.contracts import FenceText
from landed.effects.transitions import FenceVerdict, compare_fence
from landed.idempotency.locks import (
    DURABLE,
    NOW_ON_POSTGRES,
    TransactionInfo,
    acquire_lock,
    as_login_role,
    connection_of,
    current_role,
    now_us,
    sqlstate,
)
from landed.idempotency.models import (
    IdempotencyError,
    RejectionReason,
    fences,
    key_digest,
    keys,
    scope_digest,
)

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncSession

WAIT_S: Final = 5.0
"""How long a request waits for another under the same key before it is refused."""

# A cookie is a secret of the first caller's session; the server adds the others to each answer.
_NOT_KEPT: Final = frozenset(
    {"content-type", "content-length", "date", "server", "connection", "set-cookie"}
)

# Built once: to build a statement takes SQLAlchemy longer than to execute it.
_FIND: Final = select(keys).where(keys.c.key_digest == bindparam("digest"))
_KEEP: Final = insert(keys)
_KEEP_ON_POSTGRES: Final = insert(keys).values(recorded_at=NOW_ON_POSTGRES).returning(DURABLE)
_PROBE: Final = (
    postgresql.insert(keys).values(recorded_at=0).on_conflict_do_nothing().returning(keys.c.state)
)


class StoredResponse(NamedTuple):
    """What is stored under a key, and given again to every repeat."""

    status: int
    body: bytes = b""
    content_type: str = "application/json"
    headers: tuple[tuple[str, str], ...] = ()
    """Others than the content type, in their order."""

    @classmethod
    def of_headers(
        cls, status: int, body: bytes, headers: Iterable[tuple[str, str]]
    ) -> StoredResponse:
        """Take a web framework's response, without what is true of its first copy only."""
        kept = [(name.lower(), value) for name, value in headers]
        content_type = next((value for name, value in kept if name == "content-type"), "")
        kept = [(name, value) for name, value in kept if name not in _NOT_KEPT]
        return cls(status, body, content_type, tuple(kept))

    @classmethod
    def of_row(cls, row: Row[Any]) -> StoredResponse:
        """Read it from a key's record; of one that is erased, or cannot be read, only the status is left."""
        headers = json.loads(if_readable(row.headers) or b"[]")
        body = if_readable(row.body) or b""
        return cls(
            row.status, body, row.content_type, tuple((name, value) for name, value in headers)
        )


@dataclass(slots=True)
class GuardedOperation:
    """One guarded request. If ``replayed``, act no more and give ``response``; else set ``response``."""

    replayed: bool = False
    response: StoredResponse | None = None


class _Taken(NamedTuple):
    """What the fence holds now."""

    version: int | None
    by: bytes | None


class Guard:
    """A context manager, sync or async as the connection is. Made by ``guard``."""

    def __init__(
        self,
        conn: Connection | Session | AsyncConnection | AsyncSession,
        *,
        scope: str,
        key: str,
        fingerprint: bytes,
        fence: FenceText | None,
        expires_us: int | None,
        wait: float,
        clock: Clock,
    ) -> None:
        self._target = conn
        self._scope = scope
        self._key = key
        # Of a plain digest a request could be found by trying, where it has few forms.
        self._fingerprint = keyed_digest(key.encode(), fingerprint)
        self._fence = fence
        self._expires_us = expires_us
        self._wait_s = wait
        self._clock = clock
        self._digest = key_digest(scope, key)
        self._taken = _Taken(None, None)
        self._info = TransactionInfo()
        self._operation = GuardedOperation()

    def __enter__(self) -> GuardedOperation:
        if not isinstance(self._target, Connection | Session):
            raise ConfigurationError("an asynchronous connection is guarded with `async with`")
        return self._enter(connection_of(self._target))

    def __exit__(self, kind: type[BaseException] | None, *_rest: object) -> None:
        if kind is None and not self._operation.replayed:
            assert isinstance(self._target, Connection | Session)
            self._keep(connection_of(self._target))

    async def __aenter__(self) -> GuardedOperation:
        if isinstance(self._target, Connection | Session):
            raise ConfigurationError("a synchronous connection is guarded with a plain `with`")
        return await self._target.run_sync(lambda conn: self._enter(connection_of(conn)))

    async def __aexit__(self, kind: type[BaseException] | None, *_rest: object) -> None:
        if kind is None and not self._operation.replayed:
            assert not isinstance(self._target, Connection | Session)
            await self._target.run_sync(lambda conn: self._keep(connection_of(conn)))

    # --- Before ---------------------------------------------------------------------------------

    def acquire(self, conn: Connection) -> StoredResponse | None:
        """Lock the key, and return its stored response if it has one.

        Raises:
            IdempotencyError: the request must not run.
            RetryTransactionError: the key was stored after this transaction's snapshot.
        """
        if not self._key or len(self._key) > KEY_LENGTH_MAX:
            raise IdempotencyError(
                RejectionReason.KEY_INVALID,
                f"A key of 1 to {KEY_LENGTH_MAX} characters is required.",
            )
        # The deadline is checked again once no other request can be ahead of this one.
        self._check_expiry(conn)
        self._info = acquire_lock(conn, self._digest, wait=self._wait_s)
        self._check_expiry(conn)
        with as_login_role(conn, self._info.restricted_role):
            is_new = self._info.has_snapshot and self._can_insert(conn)
            found = None if is_new else self._recorded(conn)
            if found is None and self._fence is not None:
                self._check_fence(conn, self._fence)
        return found

    def _enter(self, conn: Connection) -> GuardedOperation:
        if (found := self.acquire(conn)) is not None:
            self._operation = GuardedOperation(replayed=True, response=found)
        return self._operation

    def _can_insert(self, conn: Connection) -> bool:
        """Try the key's insert. Unlike a SELECT, it sees past the snapshot and takes no predicate lock."""
        savepoint = conn.begin_nested()
        try:
            return conn.execute(_PROBE, self._record(StoredResponse(0))).first() is not None
        except DBAPIError as e:
            if sqlstate(e) != "40001":
                raise
            raise _duplicate_was_first() from e
        finally:
            savepoint.rollback()

    def _check_expiry(self, conn: Connection) -> None:
        if self._expires_us is not None and now_us(conn, self._clock) > self._expires_us:
            raise IdempotencyError(RejectionReason.EXPIRED, "the request came after its deadline")

    def _recorded(self, conn: Connection) -> StoredResponse | None:
        row = conn.execute(_FIND, {"digest": self._digest}).one_or_none()
        if row is None:
            return None
        if row.state == "tombstoned":
            raise IdempotencyError(
                RejectionReason.TOMBSTONED, "this key is sealed and can never act"
            )
        if bytes(row.fingerprint) != self._fingerprint:
            raise IdempotencyError(
                RejectionReason.KEY_REUSED,
                "this key belongs to another request; use a new key for a new request",
            )
        return StoredResponse.of_row(row)

    def _check_fence(self, conn: Connection, fence: FenceText) -> None:
        name = digest_parts(self._scope.encode(), fence.domain.encode(), fence.key.encode())
        acquire_lock(conn, name, wait=self._wait_s)
        row = conn.execute(
            select(fences.c.version, fences.c.updated_by).where(self._is_my_fence(fence))
        ).one_or_none()
        if row is not None:
            self._taken = _Taken(row.version, bytes(row.updated_by))
        verdict = compare_fence(
            fence.version,
            self._digest.hex(),
            taken_version=self._taken.version,
            taken_key=None if self._taken.by is None else self._taken.by.hex(),
        )
        if verdict is FenceVerdict.REFUSE:
            raise IdempotencyError(
                RejectionReason.FENCED,
                f"version {fence.version} is not above version {self._taken.version}, which was "
                "taken here",
                current_version=self._taken.version or 0,
            )

    def _is_my_fence(self, fence: FenceText) -> ColumnElement[bool]:
        return and_(
            fences.c.scope_digest == scope_digest(self._scope),
            fences.c.domain == fence.domain,
            fences.c.fence_key == fence.key,
        )

    # --- After ----------------------------------------------------------------------------------

    def store(
        self, conn: Connection, response: StoredResponse, *, check_role: bool = False
    ) -> None:
        """Store the response and advance the fence, in the transaction of the change (rule K6).

        Args:
            conn: the connection that ``acquire`` was called with.
            response: the response for retries.
            check_role: the application may have switched roles since ``acquire``.

        Raises:
            RetryTransactionError: a concurrent request stored the key or advanced the fence first.
        """
        role = self._info.restricted_role
        if check_role or role is not None:
            role = current_role(conn, only_restricted=True)
        try:
            with as_login_role(conn, role):
                keep_record(conn, self._clock, self._record(response))
                if self._fence is not None:
                    self._move_fence(conn, self._fence, now_us(conn, self._clock))
        except IntegrityError as e:
            raise _duplicate_was_first() from e

    def _keep(self, conn: Connection) -> None:
        if self._operation.response is None:
            raise ConfigurationError("A guarded request must end with a response. Set op.response.")
        self.store(conn, self._operation.response)

    def _record(self, response: StoredResponse) -> dict[str, object]:
        return {
            "key_digest": self._digest,
            "scope_digest": scope_digest(self._scope),
            "state": "completed",
            "fingerprint": self._fingerprint,
            "status": response.status,
            "content_type": response.content_type,
            "headers": json.dumps(response.headers).encode() if response.headers else None,
            "body": response.body,
        }

    def _move_fence(self, conn: Connection, fence: FenceText, at: int) -> None:
        values = {"version": fence.version, "updated_by": self._digest, "updated_at": at}
        if self._taken.version is None:
            place = {
                "scope_digest": scope_digest(self._scope),
                "domain": fence.domain,
                "fence_key": fence.key,
            }
            conn.execute(insert(fences).values(**place, **values))
            return
        moved = conn.execute(
            update(fences)
            .where(self._is_my_fence(fence), fences.c.version == self._taken.version)
            .values(**values)
        )
        if moved.rowcount != 1:
            raise RetryTransactionError(
                "the fence moved meanwhile; run the whole transaction again"
            )


def _duplicate_was_first() -> RetryTransactionError:
    return RetryTransactionError(
        "A concurrent request completed first. Retry the whole transaction."
    )


def keep_record(conn: Connection, clock: Clock, record: Mapping[str, object]) -> None:
    """Write what became of a key, for a commit that is durable before any answer."""
    if conn.dialect.name == "postgresql":
        conn.execute(_KEEP_ON_POSTGRES, record)
    else:
        conn.execute(_KEEP, {**record, "recorded_at": now_us(conn, clock)})


def guard(
    conn: Connection | Session | AsyncConnection | AsyncSession,
    *,
    scope: str,
    key: str,
    fingerprint: bytes,
    fence: FenceText | tuple[str, str, int] | None = None,
    expires_us: int | None = None,
    wait: float = WAIT_S,
    clock: Clock | None = None,
) -> Guard:
    """Let a business change happen once under its key.

    ``with guard(conn, ...) as op``, or ``async with`` on an asynchronous connection.

    Args:
        conn: in a transaction that you began and will commit; answer the sender only after that. Do not
            lower ``synchronous_commit`` in between: an answer must not outlive what it tells of.
        scope: whose keys they are, for example the authenticated account; only a digest is kept.
        key: the sender's idempotency key, as ``keyed_request`` reads it from the headers.
        fingerprint: of the request, from there as well.
        fence: domain, order key and version, where order matters.
        expires_us: the request's deadline, microseconds since 1970.
        wait: how long to wait for another request under this key (PostgreSQL; SQLite waits as
            long as its busy timeout says).
        clock: for tests.

    Raises:
        IdempotencyError: on entry: it must not act; nothing was written.
        RetryTransactionError: under snapshot isolation: run the transaction again.
    """
    return Guard(
        conn,
        scope=scope,
        key=key,
        fingerprint=fingerprint,
        fence=None if fence is None else FenceText(*fence),
        expires_us=expires_us,
        wait=wait,
        clock=SystemClock() if clock is None else clock,
    )
