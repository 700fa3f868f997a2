"""One request to an idempotent route. FastAPI handles it as usual, while Landed holds back the commit.

``ExchangeMiddleware`` wraps the router. It buffers the response, lets the dependencies exit, commits the
response together with the request's writes, and only then sends it.
"""

from __future__ import annotations

import asyncio
import logging
import threading
import time
from collections.abc import Callable
from contextlib import AsyncExitStack, suppress
from contextvars import ContextVar
from tempfile import SpooledTemporaryFile
from typing import Any, ClassVar, Final, Protocol, TypeVar

import anyio
from fastapi import BackgroundTasks, Request, Response
from fastapi.exceptions import RequestValidationError
from sqlalchemy import event
from sqlalchemy.ext.asyncio import AsyncSession, async_session
from sqlalchemy.orm import Session
from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from landed._internal.errors import (
    PROBLEM_TYPE,
    ConfigurationError,
    LandedError,
    Problem,
    Rejected,
)
from landed._internal.fingerprint import digest_parts
from landed._internal.task_errors import RetryTransactionError
from landed.db.listeners import copy_loaded, restore_loaded
from landed.db.sessions import Begun, recording_sessions, request_sessions
from landed.fastapi.boundary import BOUNDARY_KEY, Boundary, PostponedTasks
from landed.fastapi.keys import VOLATILE_HEADER, declared_headers
from landed.idempotency.checks import stream_error
from landed.idempotency.guard import StoredResponse
from landed.idempotency.locks import KeyQueue
from landed.idempotency.models import BodyDigest, IdempotencyError, database_busy, key_in_use
from landed.idempotency.once import OnceFunction
from landed.idempotency.transaction import IdempotentRequest, IdempotentTransaction, is_transient

_MEMORY_BYTES: Final = 1024 * 1024
_CHUNK_BYTES: Final = 256 * 1024


class RecordedBody:
    """A wrapper for an ASGI ``receive`` that hashes the request body and saves a copy of it."""

    def __init__(self, scope: Scope, receive: Receive) -> None:
        self._scope, self._receive = scope, receive
        self._headers = Headers(scope=scope)
        self._digest = BodyDigest(self._headers.get("content-type", ""))
        self._file = SpooledTemporaryFile(_MEMORY_BYTES)  # noqa: SIM115  # see close()
        self._size = self._position = 0
        self._is_complete = self._is_delivered = False

    async def receive(self) -> Message:
        """Return the next ASGI message, from the saved copy if the body was read ahead."""
        if self._is_delivered:
            return await self._receive()
        if self._position == self._size and not self._is_complete:
            message = await self._record()
            self._position, self._is_delivered = self._size, self._is_complete
            return message
        self._file.seek(self._position)
        chunk = self._file.read(_CHUNK_BYTES)
        self._position += len(chunk)
        self._is_delivered = self._is_complete and self._position == self._size
        return {"type": "http.request", "body": chunk, "more_body": not self._is_delivered}

    def rewind(self) -> None:
        """Make ``receive`` return the request body again from its first byte."""
        self._position, self._is_delivered = 0, False

    async def fingerprint(self) -> bytes:
        """Read the rest of the body, and return a hash of the request.

        Raises:
            HTTPException: the client disconnected.
        """
        while not self._is_complete:
            if (await self._record())["type"] != "http.request":
                raise HTTPException(400, "The request body is incomplete.")
        scope = self._scope
        fingerprint = self._digest.fingerprint(
            scope["method"],
            scope["path"],
            scope["query_string"].decode("latin-1"),
            host=self._headers.get("host", ""),
        )
        return digest_parts(fingerprint, *declared_headers(scope))

    def close(self) -> None:
        """Delete the temporary copy of the request body."""
        self._file.close()
        self._is_delivered = True

    async def _record(self) -> Message:
        message = await self._receive()
        if message["type"] == "http.request":
            chunk = message.get("body", b"")
            self._digest.update(chunk)
            self._file.seek(self._size)
            self._size += self._file.write(chunk)
            self._is_complete = not message.get("more_body", False)
        return message


T = TypeVar("T")

SCOPE_KEY: Final = "landed.exchange"
ROUTE_ATTRIBUTE: Final = "landed_route"
_HEADERS_DIGEST: Final = "landed-request-headers"
"""Stored with the response and never sent: a digest of the headers that the original request had."""
_LOGGER: Final = logging.getLogger("landed")
_CURRENT: Final[ContextVar[Exchange | None]] = ContextVar(SCOPE_KEY, default=None)
_BLOCKING_LOCKS: Final = KeyQueue()
"""For the whole process, because several ``Landed`` objects can share an event loop."""
_in_progress: Final[set[tuple[str, str | None]]] = set()
"""The scopes and keys whose function runs in this process."""


class Route(Protocol):
    """The interface of a FastAPI route that is decorated with ``@landed.once``."""

    once: OnceFunction
    caller: Callable[..., Any]
    has_callers: bool
    """False if all requests share one caller."""

    async def find_response(self, exchange: Exchange) -> None:
        """Replay the stored response if FastAPI rejected the retry of a completed request.

        The retry must come from the same client as the original request.
        """


class ExchangeMiddleware:
    """ASGI middleware that creates the idempotency state (an ``Exchange``) for each HTTP request."""

    def __init__(self, app: ASGIApp, owner: object) -> None:
        self._app, self._owner = app, owner
        self.mount_checks: list[Callable[[object], None]] = []
        """Called with the outermost router for each request, if the application is mounted."""
        self.is_checked = False
        """The application's routes have been validated."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle an HTTP request with idempotency support.

        Pass other ASGI scopes through unchanged.
        """
        if scope["type"] != "http":
            await self._app(scope, receive, send)
        elif scope.get(BOUNDARY_KEY) is None:  # the router was called without its application
            await Boundary.run(self, scope, receive, send)
        else:
            for check in self.mount_checks if "router" in scope else ():
                check(scope["router"])
            await Exchange(self._owner, scope, receive, send).run(self._app)


class Exchange:
    """The state of one FastAPI request, from locking its idempotency key to sending the response.

    It buffers the response until that is committed with the request's writes. Requests to routes
    without ``@landed.once`` pass through, except that a ``Problem`` becomes its error response.
    """

    def __init__(self, app: object, scope: Scope, receive: Receive, send: Send) -> None:
        scope[SCOPE_KEY] = self
        self.app, self.scope, self._receive, self._send = app, scope, receive, send
        self._body: RecordedBody | None = None
        self._messages: list[Message] = []
        self._cleanup = AsyncExitStack()
        self._transaction: IdempotentTransaction | None = None
        self._replacement: Response | None = None
        """Sent instead of FastAPI's response: a stored response, or a rejection by Landed."""
        self._is_replayed = False
        self._boundary: Boundary = scope[BOUNDARY_KEY]
        self._postponed: PostponedTasks | None = None
        self._matched: object = None
        self._found: Route | None = None
        self._failure: Exception | None = None
        self._queued_s = 0.0
        self._has_key = self._is_finished = self._is_sent = self._has_timed_out = False
        self.begun = Begun()
        self.loaded = copy_loaded(request_sessions())
        """What middleware has loaded, such as the user. An ``AsyncSession`` cannot reload it lazily."""
        self.caller: object = None
        self.fingerprint = b""
        self.tasks = BackgroundTasks()
        self.returned: Response | None = None
        self.error: BaseException | None = None
        self.db: Any = None
        self.owns_session = self.is_blocking = False
        self.awaits_call = False
        """FastAPI has resolved the dependencies, and the endpoint has yet to be called."""
        self.has_started = self.has_returned = self.is_closed = False
        self.thread_lock = threading.Lock()
        """Held while a thread uses the session. A cancelled request does not stop its thread."""

    @property
    def route(self) -> Route | None:
        """The idempotent route that handles this request, if any.

        It is ``None`` before routing, for other routes, and if a mounted application handles the
        request.
        """
        innermost: Exchange = self.scope[SCOPE_KEY]
        if innermost is not self:
            return None
        if (matched := self.scope.get("route")) is not self._matched:
            self._matched, self._found = matched, route_of(matched)
        found: Route | None = self._found
        return found

    @property
    def _route(self) -> Route:
        route = self.route
        assert route is not None
        return route

    @property
    def body(self) -> RecordedBody:
        """The recorded request body."""
        if self._body is None:
            self._body = RecordedBody(self.scope, self._receive)
        return self._body

    @property
    def transaction(self) -> IdempotentTransaction:
        """The database transaction of this request. Available after ``begin`` has been called."""
        assert self._transaction is not None
        return self._transaction

    @property
    def has_transaction(self) -> bool:
        """Whether ``begin`` has been called."""
        return self._transaction is not None

    @property
    def is_committing(self) -> bool:
        """Whether the route function has ended, but its transaction has yet to commit or roll back."""
        return self.has_returned and not self._is_finished

    # --- ASGI -----------------------------------------------------------------------------------

    async def run(self, app: ASGIApp) -> None:
        """Let FastAPI handle the request, including the exit of its dependencies. Then commit or roll back."""
        token = _CURRENT.set(self)
        try:
            try:
                with recording_sessions(self.begun):
                    await app(self.scope, self._receive_message, self._send_message)
            except Exception as e:
                if self._is_sent or (self.route is None and not isinstance(e, Problem)):
                    raise
                await self._handle(e)
            if self.route is not None and not self._is_sent:
                await self._finish(has_tasks=False)
                await self._close()
                await self._respond()
                if self._postponed is not None and self.transaction.is_committed:
                    await self._postponed.end()
        finally:
            _CURRENT.reset(token)
            if self.route is not None:
                await self._close()
            if self._body is not None:
                self._body.close()
            self.scope[SCOPE_KEY] = None  # a cycle would leave the request to the garbage collector

    async def _receive_message(self) -> Message:
        return await (self._receive() if self.route is None else self.body.receive())

    async def _buffer(self, message: Message) -> None:
        self._messages.append(message)

    async def _send_message(self, message: Message) -> None:
        if (route := self.route) is None or self._is_sent:
            self._is_sent = True
            await self._send(message)
            return
        self._messages.append(message)
        if message["type"] == "http.response.start":
            return
        if message.get("more_body"):
            if self.has_started:
                raise stream_error(route.once.function)
            return
        # Background tasks start when this call returns. They need the commit and open dependencies.
        tasks = self.tasks if self.returned is None else self.returned.background
        has_tasks = self.error is None and tasks is not None and bool(getattr(tasks, "tasks", True))
        is_due = has_tasks or self.error is not None or await self._must_not_wait()
        if self.has_started and is_due and await self._finish(has_tasks=has_tasks):
            await self._respond()
        elif self.error is None:
            if has_tasks and self.has_started and not self._is_finished:
                self._postponed = PostponedTasks(tasks, self.transaction.session)
                self._boundary.tasks = self._postponed
            self.tasks.tasks.clear()
            if self.returned is not None:
                self.returned.background = None

    async def _must_not_wait(self) -> bool:
        """Return whether the transaction must commit before control returns to the event loop.

        This applies to an ``async def`` route with a sync session. Another request could block the
        event loop while waiting for this transaction's locks, which would be a deadlock.
        """
        if not self.is_blocking or not self.has_started:
            return False
        held = self.transaction.held
        if held.is_external and held.conn.in_nested_transaction():
            return False  # a test's session, which has yet to keep or drop its savepoint
        try:
            if held.is_external and held.is_aborted():
                return False  # it has no locks, and its owner must roll it back first
            held.recover()
            return not held.has_uncommitted_writes()
        except LandedError:
            return True  # finishing raises it again

    async def _respond(self) -> None:
        self._is_sent = True
        await self._cleanup.aclose()
        if self._replacement is not None or isinstance(self.error, Rejected):
            restore_loaded(self.loaded)  # middleware does not expect Landed's rollback
        if self._failure is not None:
            self._boundary.replacement = self._replacement
            raise self._failure
        if self._replacement is not None:
            await self._replacement(self.scope, self._receive, self._send)
            return
        for message in self._messages:
            await self._send(message)

    async def _handle(self, error: Exception) -> None:
        """Handle an exception that the application did not catch.

        ``Rejected`` becomes an error response, and a temporary database error becomes a 503. Other
        exceptions are raised again after the rollback.
        """
        if self._replacement is not None:
            return
        if isinstance(error, Problem) and not self._is_finished:
            self.error, self._messages = error, []
            send = self._send if self.route is None else self._buffer
            await problem(error)(self.scope, self._receive, send)
        else:
            self._fail(error)
            if self._failure is error and self._transaction is not None:
                await self._report_lost_writes(error)

    def _fail(self, error: Exception) -> None:
        self._is_finished = True
        has_lost = self._transaction is not None and self._transaction.stored is not None
        if isinstance(error, Rejected) and not has_lost:
            self._replacement = problem(error)
        elif has_lost or is_transient(error, has_key=self._has_key):
            _LOGGER.warning("The transaction failed, and the client is asked to retry: %s", error)
            self._replacement = problem(database_busy())
            if self.has_started:  # middleware must not act on work that was rolled back
                self._failure = error
        else:
            self._failure = self._failure or error

    async def _report_lost_writes(self, error: Exception) -> None:
        """Make it an error if middleware responds as if the writes that ``error`` rolls back were saved."""
        held, session, boundary = self.transaction.held, self.transaction.session, self._boundary
        if held.is_released or not self.has_started or self._replacement is not None:
            return
        kind = type(error).__name__
        lost = ConfigurationError(
            f"{kind} left the route {self._route.once.function.__name__}, so its writes were rolled back, "
            "but middleware or a handler for Exception responded as if they were saved. Handle the error "
            f"with @app.exception_handler({kind}) instead."
        )

        def check(_session: Session) -> None:
            with suppress(Exception):  # an aborted transaction has nothing to lose
                if not self.owns_session and held.has_uncommitted_writes():
                    self._cleanup.callback(expect_commit)
                    session.rollback()
                held.recover()
                if held.has_commit and held.has_writes():
                    boundary.lost_writes = lost

        def expect_commit() -> None:
            """Report a commit by the session's owner, unless it rolls back first."""
            empty = session.get_transaction() or session.begin()

            @event.listens_for(session, "after_commit")
            def report(_session: Session) -> None:
                if session.get_transaction() is empty:
                    boundary.lost_writes = lost

        if held.has_commit or session.in_transaction():
            await self.call(self.db, check)

    # --- Before the function --------------------------------------------------------------------

    async def wait_for_duplicates(self) -> None:
        """Wait until identical requests that are already running in this process have finished.

        Waiting here means that a duplicate holds no database connection or lock in the meantime.
        """
        once, key = self._route.once, Headers(scope=self.scope).get("idempotency-key")
        if not key or callable(once.key):
            return
        if any(session.in_transaction() for session in self.begun):
            return  # a router's dependency came first, and may hold a lock that the other request needs
        # The caller is not known yet. Other callers have other headers, or at worst wait for the timeout.
        name = digest_parts(self.scope["path"].encode(), self._headers_digest().encode())
        try:
            await self._queue(once.store.queue, name)
        except IdempotencyError:
            self._has_timed_out = True

    async def lock(self, *names: str) -> None:
        """Acquire a named in-process lock, and hold it until the response is ready.

        Requests wait here instead of at a database lock, where waiting would block the event loop.
        """
        name = digest_parts(*(each.encode() for each in names))
        await self._queue(_BLOCKING_LOCKS, name)

    async def _queue(self, queue: KeyQueue, name: bytes) -> None:
        began, wait = time.monotonic(), self._route.once.wait - self._queued_s
        try:
            await self._cleanup.enter_async_context(queue.lock_async(name, wait_s=wait))
        finally:
            self._queued_s += time.monotonic() - began

    def identify(self, arguments: dict[str, Any] | None) -> IdempotentRequest:
        """Return an HTTP request's idempotency key, user and content hash.

        ``arguments`` are those of the route function, or ``None`` if Landed is only looking for a
        stored response and will not call the function.

        Raises:
            Rejected: The user is not logged in, or the request has no valid idempotency key.
        """
        headers = Headers(scope=self.scope).items()
        request = self._route.once.http_request(
            self.caller, headers, self.fingerprint, arguments, self.db
        )
        self._has_key = request.key is not None
        return request

    def open_session(self) -> Any:
        """Return a session for a route whose session parameter is not declared with ``Depends``.

        If a dependency already has an equivalent session in a transaction, return that session to
        avoid a second connection. Otherwise open a new one.
        """
        once = self._route.once
        own = once.store.open_session(once.opens_session)
        is_async = isinstance(own, AsyncSession)
        for session in self.begun:
            found = async_session(session) if is_async else session
            if (
                session.in_transaction()
                and isinstance(found, once.opens_session or object)
                and once.store.is_interchangeable(session, own.sync_session if is_async else own)
            ):
                return found
        self.owns_session = True
        return own

    def begin(self, session: Session, arguments: dict[str, Any]) -> bool:
        """Lock the idempotency key, and return whether the route's function should run.

        The session's commits are then deferred until the response is stored. ``False`` means that a
        stored response or an error is sent instead.
        """
        once = self._route.once
        if self._transaction is not None:  # a decorator calls the function again
            if self.has_started:
                self._transaction.check_repeatable(once.function.__name__)
            self.has_returned, self.error = False, None
            return self.has_started
        self._transaction = IdempotentTransaction(
            session, auto_migrate=once.store.auto_migrate, is_fresh=session in self.begun
        )
        try:
            request = self.identify(arguments)
            identity = request.scope, request.key
            if self._has_timed_out and identity in _in_progress:
                raise key_in_use()
            wait = max(0, once.wait - self._queued_s)
            self.has_started = self._transaction.begin(request, wait=wait)
        except Rejected as rejection:
            self._transaction.held.mark_start()
            self.reject(rejection)
            return False
        if self._transaction.stored is not None:
            self.replay(self._transaction.stored)
        elif request.key is not None:
            _in_progress.add(identity)
            self._cleanup.callback(_in_progress.discard, identity)
        return self.has_started

    def reject(self, rejection: Rejected) -> None:
        """Send an error response for ``rejection`` in place of the route's own response."""
        self._replacement = problem(rejection)

    def replay(self, stored: StoredResponse) -> None:
        """Send an earlier request's stored response, with the header ``Idempotent-Replayed: true``."""
        if not self._is_replayed:
            self._is_replayed = True
            self._route.once.count_replay()
        self._replacement = response = Response(stored.body, stored.status)
        if stored.content_type:
            response.headers["content-type"] = stored.content_type
        for name, value in stored.headers:
            if name != _HEADERS_DIGEST:
                response.headers.append(name, value)
        response.headers["idempotent-replayed"] = "true"

    # --- After the function ---------------------------------------------------------------------

    def to_stored(self, status: int, body: bytes, headers: list[tuple[str, str]]) -> StoredResponse:
        """Build the ``StoredResponse`` that is saved for retries of this request.

        On a route without logins, add a hash of the request's headers, which ``may_replay`` uses to
        recognize the original sender.
        """
        if not self._route.has_callers and not callable(self._route.once.key):
            headers = [*headers, (_HEADERS_DIGEST, self._headers_digest())]
        return StoredResponse.of_headers(status, body, headers)

    async def call(self, db: Any, work: Callable[[Session], T]) -> T:
        """Call ``work(session)`` and return its result.

        Cancelling the request does not interrupt it.
        """

        def in_thread() -> T:
            with self.thread_lock:
                return work(db)

        # After a rollback the request has no locks, and it must not block the loop to take the key again.
        if self.is_blocking and self.has_started and not self.transaction.held.is_restarted:
            return work(db)
        if isinstance(db, AsyncSession):
            task = asyncio.ensure_future(db.run_sync(work))
        else:  # not on a shared thread, because all of them may be waiting for this connection
            limiter = anyio.CapacityLimiter(1)
            task = asyncio.ensure_future(anyio.to_thread.run_sync(in_thread, limiter=limiter))
        with anyio.CancelScope(shield=True):
            try:
                return await asyncio.shield(task)
            except asyncio.CancelledError:
                await asyncio.gather(task, return_exceptions=True)
                raise
        raise AssertionError("The loop ended without returning or raising.")

    async def _finish(self, *, has_tasks: bool) -> bool:
        """Commit the buffered response with the request's writes. Return ``True`` if it was stored.

        Some responses, such as server errors, are not stored. ``_close`` then rolls the writes
        back. With ``has_tasks``, uncommitted writes leave the request unfinished.
        """
        if self._is_finished or self._replacement is not None or not self._messages:
            return False
        self._is_finished = True
        start, *rest = self._messages
        try:
            if not self.has_started:
                await self._replay_if_completed(start["status"])
                return False
            body = b"".join(message.get("body", b"") for message in rest)
            headers = Headers(raw=list(start.get("headers", ()))).items()
            response, transaction = (
                self.to_stored(start["status"], body, headers),
                self.transaction,
            )
            is_stored = await self.call(
                self.db,
                lambda _: transaction.finish(
                    response, self.error, has_tasks=has_tasks, can_wait=has_tasks
                ),
            )
        except Exception as e:  # noqa: BLE001  # raised again after the rollback
            self._fail(e)
            return False
        self._is_finished = is_stored is not None
        if is_stored and self._postponed is not None:
            self._postponed.is_due = transaction.is_committed
            self._postponed.follow_commit()
        if transaction.stored is not None:
            self._fail(RetryTransactionError("A duplicate request completed first."))
        elif is_stored or isinstance(self.error, Rejected):
            start["headers"] = [*start.get("headers", ()), (b"idempotent-replayed", b"false")]
        return bool(is_stored)

    async def _replay_if_completed(self, status: int) -> None:
        """Replay the stored response if a dependency or validator rejected the retry of a completed request."""
        route = self._route
        if not route.once.replays_despite(status) or status in (405, 413):
            return
        if "idempotency-key" not in Headers(scope=self.scope):
            return
        self._has_key = True
        await route.find_response(self)

    def may_replay(self, stored: StoredResponse) -> bool:
        """Return whether a retry that failed validation may still receive the stored response.

        Only the original client may receive it. The client is assumed to be the same if the route
        identifies its users, if only the body was invalid, or if the headers match the original
        request.
        """
        if self._route.has_callers:
            return True
        if isinstance(self.error, RequestValidationError) and all(
            each["loc"][0] == "body" for each in self.error.errors()
        ):
            return True
        return (_HEADERS_DIGEST, self._headers_digest()) in stored.headers

    async def _close(self) -> None:
        def close(session: Session) -> None:
            try:
                if self._transaction is not None:
                    self._transaction.close()
            finally:
                if self.owns_session:
                    session.close()

        was_closed, self.is_closed = self.is_closed, True
        self._is_finished = True
        is_open = self._transaction is not None and not self._transaction.held.is_released
        try:
            if was_closed:
                return
            if is_open or self.thread_lock.locked():
                await self.call(self.db, close)
            elif self.owns_session:
                session = self.db.sync_session if isinstance(self.db, AsyncSession) else self.db
                if session.in_transaction():
                    await self.call(self.db, close)
                else:  # no connection is left, so this needs no task or thread
                    session.close()
        finally:
            await self._cleanup.aclose()

    def _headers_digest(self) -> str:
        headers = Headers(scope=self.scope)
        stable = sorted(each for each in headers.items() if not VOLATILE_HEADER.match(each[0]))
        # The key is not stored, so it keeps credentials from being guessed.
        parts = [headers.get("idempotency-key", ""), *(part for each in stable for part in each)]
        return digest_parts(*(part.encode() for part in parts)).hex()


def route_of(api_route: object) -> Route | None:
    """Return the idempotent route behind a FastAPI route, if any.

    It is found by its dependency, which even a decorator without ``functools.wraps`` passes on.
    """
    for dependency in getattr(getattr(api_route, "dependant", None), "dependencies", ()):
        found: Route | None = getattr(dependency.call, ROUTE_ATTRIBUTE, None)
        if found is not None:
            return found
    return None


def current_exchange() -> Exchange | None:
    """Return the idempotency state of the request that this task or thread handles, if any."""
    return _CURRENT.get()


def exchange_of(request: Request) -> Exchange:
    """Return the idempotency state of a request to an idempotent route."""
    exchange: Exchange = request.scope[SCOPE_KEY]
    return exchange


def problem(rejection: Problem) -> Response:
    """Convert a ``Problem`` to an ``application/problem+json`` response (RFC 9457)."""
    return Response(rejection.document(), rejection.status, rejection.headers, PROBLEM_TYPE)


def exempt_from_thread_limit() -> None:
    """Let a request that is about to commit exceed FastAPI's limit on worker threads.

    This prevents a deadlock. FastAPI needs a thread to validate the response of a ``def`` route.
    Under load, every thread may be waiting for database locks or a connection that this request
    holds.
    """
    limiter = anyio.to_thread.current_default_thread_limiter()
    if not hasattr(limiter, "exempt_tasks"):
        limiter.__class__ = _with_exemption(limiter.__class__)


def _with_exemption(base: Any) -> Any:
    """Subclass the thread limiter so that it exempts requests which are about to commit."""

    class Limiter(base):  # type: ignore[misc]
        __slots__ = ()
        exempt_tasks: ClassVar[set[object]] = set()

        async def acquire(self) -> None:
            if (exchange := _CURRENT.get()) is not None and exchange.is_committing:
                self.exempt_tasks.add(asyncio.current_task())
            else:
                await super().acquire()

        def release(self) -> None:
            if (task := asyncio.current_task()) in self.exempt_tasks:
                self.exempt_tasks.remove(task)
            else:
                super().release()

    return Limiter
