"""Execution of commands for HTTP requests.

Each is applied at most once, however often it is retried.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final

import msgspec
from fastapi import FastAPI, Request, Response
from fastapi.exceptions import RequestValidationError
from starlette.exceptions import HTTPException

from demo.accounts.headers import (
    KEY_HEADER,
    ReplicaHeaders,
    RequestKey,
    ResponseHeaders,
    add_headers,
    context_of,
    read_key,
)
from demo.accounts.problems import (
    TABLE,
    Problem,
    ProblemError,
    ProblemRow,
    problem,
    problem_error,
    problem_of,
    respond,
)
from demo.banking.domain import Accounts
from landed.log import (
    Command,
    CommandFailed,
    CommandRejected,
    Done,
    Log,
    ResponseSource,
    SafeLoop,
    connect,
)

if TYPE_CHECKING:
    from demo.accounts.settings import Settings
    from landed.log import PostgresProjection

logger: Final = logging.getLogger(__name__)

OpenLog = Callable[[], Awaitable[Log]]
"""Opens the log when the app starts, inside its event loop."""

STOPPING_S: Final = 1.0
"""The time, beyond the loop's deadline, that a command gets to finish before the log is closed."""
_BY_STATUS: Final = {row.status: code for code, row in TABLE.items() if row.type == "about:blank"}


def log_event(name: str, fields: Mapping[str, object]) -> None:
    """Log one of Landed's instrumentation events."""
    logger.info("%s %s", name, fields)


class Commands:
    """One replica's command loop, and the mapping of its outcomes to HTTP responses.

    Args:
        log: A URL for ``landed.log.connect``, or a function that opens a log.
        settings: The replica's configuration.
        projection: The store of states. Defaults to an in-memory projection.
    """

    def __init__(
        self, log: str | OpenLog, settings: Settings, *, projection: PostgresProjection[int] | None
    ) -> None:
        self._open_log: OpenLog = (
            (lambda: connect(log, on_event=log_event)) if isinstance(log, str) else log
        )
        self._settings = settings
        self._headers = ReplicaHeaders(settings.replica, settings.policy.window_s)
        self._projection = projection
        self._executing: set[asyncio.Task[Any]] = set()
        self.log: Log
        """Set while the app is running, like ``loop``."""
        self.loop: SafeLoop[int]

    def install(self, app: FastAPI) -> None:
        """Add the response headers to an app, and format all its errors as problem documents."""
        app.add_middleware(ResponseHeaders, replica=self._headers)
        for kind in (ProblemError, HTTPException, RequestValidationError, Exception):
            app.add_exception_handler(kind, self._on_error)

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Open the log for the duration of the block.

        Wait for running commands before closing it.
        """
        policy = self._settings.policy
        self.log = await self._open_log()
        self.loop = SafeLoop(
            self.log,
            identity=self._settings.identity,
            projection=self._projection,
            domain=Accounts(),
            policy=policy,
            on_event=log_event,
        )
        try:
            yield
        finally:
            if self._executing:
                await asyncio.wait(self._executing, timeout=policy.deadline_s + STOPPING_S)
            await self.log.close()

    def caller(self, request: Request) -> str:
        """Return the caller from the proxy's header, or an empty string if none is configured.

        A missing or repeated header is rejected, so that callers never share keys.
        """
        name = self._settings.caller_header
        if name is None:
            return ""
        lines = request.headers.getlist(name)
        if len(lines) != 1 or not lines[0].strip():
            raise problem_error("BAD_REQUEST", f"exactly one {name} header must name the caller")
        return lines[0].strip()

    async def key(self, request: Request) -> RequestKey:
        """Return the request's idempotency key. A malformed key is rejected, not replaced."""
        settings = self._settings
        key = read_key(
            request.headers.getlist(KEY_HEADER),
            settings.identity,
            scope=self.caller(request),
            is_required=settings.is_key_required,
        )
        context_of(request.scope).key = key
        return key

    async def execute_request(
        self, command: Command[int, Any], *, body: Callable[[Done[Any]], object] | None = None
    ) -> Response:
        """Execute a command and return its HTTP response.

        Args:
            command: The command, with the event id of the request's key.
            body: Builds the 200 body from the outcome. Defaults to the first target's result.

        Raises:
            ProblemError: The outcome is not ``Done``. See the table in problems.py.
        """
        outcome = await self._execute(command)
        if not isinstance(outcome, Done):
            raise ProblemError(problem_of(outcome))
        headers = {
            "Idempotency-Result": outcome.source.value,
            "Idempotency-Replayed": "false" if outcome.source is ResponseSource.FRESH else "true",
        }
        data = msgspec.json.encode(outcome.result if body is None else body(outcome))
        return Response(data, media_type="application/json", headers=headers)

    async def _execute(
        self, command: Command[int, Any]
    ) -> Done[Any] | CommandRejected[int] | CommandFailed:
        """Execute a command to completion, even if the caller disconnects."""
        task = asyncio.create_task(self.loop.execute(command))
        self._executing.add(task)
        task.add_done_callback(self._executing.discard)
        return await asyncio.shield(task)

    async def _on_error(self, request: Request, error: Exception) -> Response:
        response = respond(
            _problem_for_error(error), request_id=context_of(request.scope).request_id
        )
        add_headers(response.headers, request.scope, self._headers)
        if isinstance(error, HTTPException):
            response.headers.update(error.headers or {})
        return response


def _problem_for_error(error: Exception) -> Problem:
    """Return the problem for an application or framework error."""
    match error:
        case ProblemError():
            return error.problem
        case RequestValidationError():
            first = error.errors()[0]
            where = ".".join(str(part) for part in first["loc"])
            return problem("BAD_REQUEST", f"{where}: {first['msg']}")
        case HTTPException(status_code=status) if status in _BY_STATUS:
            return problem(_BY_STATUS[status], str(error.detail))
        case HTTPException(status_code=status, detail=detail):
            row = ProblemRow(status, "about:blank", str(detail), None, is_retryable=False)
            return Problem(f"HTTP_{status}", row, str(detail), {})
        case _:
            return problem("INTERNAL_ERROR", "An unexpected error occurred. See the service's log.")
