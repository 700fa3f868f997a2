"""Commands in, HTTP answers out, each landing at most once however often it is sent."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final

import msgspec
from fastapi import FastAPI, Request, Response
from fastapi.exceptions import RequestValidationError
from starlette.exceptions import HTTPException

from demo.accounts.headers import (
    KEY_HEADER,
    AnswerHeaders,
    ReplicaHeaders,
    RequestKey,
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
    problem_of,
    refuse,
    respond,
)
from landed._internal.idempotency_key import BadKeyError
from landed.log.aggregates import Command, CommandOutcome, Done, ResponseSource, SafeLoop
from landed.log.connect import connect
from landed.log.projections.memory import MemoryProjection
from tests.simulation.fleet.bank.domain import Accounts

if TYPE_CHECKING:
    from demo.accounts.settings import Settings
    from landed._internal.clock import Clock
    from landed._internal.instrumentation import EventCallback
    from landed.log.client.base import Log
    from landed.log.projections.base import Projection

OpenLog = Callable[[], Awaitable["Log"]]
"""Opens the log when the app starts, inside its event loop."""

STOPPING_S: Final = 1.0
"""Beyond a loop's own deadline, for an executing command to end before the log is closed."""
_BY_STATUS: Final = {row.status: code for code, row in TABLE.items() if row.type == "about:blank"}


class Commands:
    """The command loop of one replica, and the form of its answers.

    Args:
        log: a URL for ``landed.connect``, or a function that opens a log.
        settings: of this replica.
        projection: folded states; in this process's memory if None.
        clock: of the projection in memory; the machine's if None.
        note: takes events for logs and metrics.
    """

    def __init__(
        self,
        log: str | OpenLog,
        settings: Settings,
        *,
        projection: Projection[int] | None,
        clock: Clock | None,
        note: EventCallback,
    ) -> None:
        self._open_log: OpenLog = (
            (lambda: connect(log, on_event=note)) if isinstance(log, str) else log
        )
        self._settings = settings
        self._headers = ReplicaHeaders(settings.replica, settings.policy.window_s)
        self._projection: Projection[int] = projection or MemoryProjection[int](clock=clock)
        self._note = note
        self._executing: set[asyncio.Task[Any]] = set()
        self.log: Log
        """While the app runs; as ``loop``."""
        self.loop: SafeLoop[int]

    def install(self, app: FastAPI) -> None:
        """Give every answer of an app its headers, and every error the form of a problem document."""
        app.add_middleware(AnswerHeaders, replica=self._headers)
        for kind in (ProblemError, HTTPException, RequestValidationError, Exception):
            app.add_exception_handler(kind, self._on_error)

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Open the log for the time of the block; at its end finish what is executing, then close."""
        policy = self._settings.policy
        self.log = await self._open_log()
        self.loop = SafeLoop(
            self.log,
            identity=self._settings.identity,
            projection=self._projection,
            domain=Accounts(),
            policy=policy,
            on_event=self._note,
        )
        try:
            yield
        finally:
            if self._executing:
                await asyncio.wait(self._executing, timeout=policy.deadline_s + STOPPING_S)
            await self.log.close()

    def caller(self, request: Request) -> str:
        """Name the caller, by the header that an authenticating proxy sets, and only it.

        A request without it, or with several, is refused: it must not share keys with anybody. Empty where
        callers are not told apart.
        """
        name = self._settings.caller_header
        if name is None:
            return ""
        lines = request.headers.getlist(name)
        if len(lines) != 1 or not lines[0].strip():
            raise refuse("BAD_REQUEST", f"exactly one {name} header must name the caller")
        return lines[0].strip()

    async def key(self, request: Request) -> RequestKey:
        """Read the request's key: a dependency. A malformed one is refused, never replaced by a minted one."""
        settings = self._settings
        try:
            key = read_key(
                request.headers.getlist(KEY_HEADER),
                settings.identity,
                scope=self.caller(request),
                is_required=settings.is_key_required,
            )
        except BadKeyError as e:
            raise refuse("BAD_IDEMPOTENCY_KEY", str(e)) from None
        context_of(request.scope).key = key
        return key

    async def answer(
        self, command: Command[int, Any], *, body: Callable[[Done[Any]], object] | None = None
    ) -> Response:
        """Execute a command and answer its request.

        Args:
            command: under the event id of the request's key.
            body: makes the 200 body of what was done; by default the result of the first target.

        Raises:
            ProblemError: every outcome but ``Done``, by the table in inbox/asgi.py.
        """
        outcome = await self._execute(command)
        if not isinstance(outcome, Done):
            told = problem_of(outcome)
            assert told is not None
            raise ProblemError(told)
        headers = {
            "Idempotency-Result": outcome.source.value,
            "Idempotency-Replayed": "false" if outcome.source is ResponseSource.FRESH else "true",
        }
        data = msgspec.json.encode(outcome.result if body is None else body(outcome))
        return Response(data, media_type="application/json", headers=headers)

    async def _execute(self, command: Command[int, Any]) -> CommandOutcome[Any, int]:
        """Execute a command to its end, even if the caller that asked for it goes away."""
        task = asyncio.create_task(self.loop.execute(command))
        self._executing.add(task)
        task.add_done_callback(self._executing.discard)
        return await asyncio.shield(task)

    async def _on_error(self, request: Request, error: Exception) -> Response:
        response = respond(_told(error), request_id=context_of(request.scope).request_id)
        add_headers(response.headers, request.scope, self._headers)
        if isinstance(error, HTTPException):
            response.headers.update(error.headers or {})
        return response


def _told(error: Exception) -> Problem:
    """Say what an error of the app or of the framework is answered with."""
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
            return problem("INTERNAL_ERROR", "a bug; see the service's log")
