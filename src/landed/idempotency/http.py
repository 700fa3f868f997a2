"""The HTTP side of a recipient, for Starlette and FastAPI: headers in, problem+json out.

``IdempotentService.act`` runs a plain function in one guarded transaction; ``IdempotentService.routes`` are the
questions. Who opens transactions otherwise uses ``keyed_request`` and ``problem``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, TypeVar

from sqlalchemy import Connection, Engine
from sqlalchemy.exc import DBAPIError
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from landed.effects.errors import RetryTransactionError
from landed.effects.transactions.kept_open import KeptOpen
from landed.idempotency.contract import WELL_KNOWN, Promises, describe
from landed.idempotency.guard import WAIT_S, StoredAnswer, guard
from landed.idempotency.refusals import (
    RefusalReason,
    RequestRefusedError,
)
from landed.idempotency.request import KeyedRequest, asked_key, keyed_request
from landed.idempotency.status import KeyState, KeyStatus, seal, status
from landed.idempotency.tables import create_tables
from landed.shared.clock import Clock, SystemClock
from landed.shared.refused import PROBLEM_TYPE, Refused

T = TypeVar("T")

BODY_BYTES_MAX: Final = 1024 * 1024
_TRIES: Final = 3
_REFUSED: Final = "refused"
"""The state of a key whose stored answer says that nothing was done. Asked about, it is answered as
if absent, and sealed as if it never acted: a sender who reads only statuses confirms nothing."""
_RETRYABLE_STATES: Final = frozenset({"40001", "40P01"})


def problem(refused: Refused) -> Response:
    """The refusal as an RFC 9457 problem."""
    return Response(refused.document(), refused.status, refused.headers, PROBLEM_TYPE)


class IdempotentService:
    """One service as a recipient over HTTP.

    Args:
        engine: the service's own; a SQLite one should begin its transactions as a writer.
        promises: what is published, and kept.
        scope_of: says whose keys a request uses, from what authenticated it. Must not be taken
            from what a sender can choose freely.
        wait_s: how long a request waits for another under its key.
        clock: for tests.
    """

    def __init__(
        self,
        engine: Engine,
        promises: Promises,
        *,
        scope_of: Callable[[Request], str],
        wait_s: float = WAIT_S,
        clock: Clock | None = None,
    ) -> None:
        self.engine = engine
        self.promises = promises
        self._scope_of = scope_of
        self._wait_s = wait_s
        self._clock = SystemClock() if clock is None else clock

    def prepare(self) -> None:
        """Make the tables where they are missing."""
        with self.engine.begin() as conn:
            create_tables(conn)

    async def act(
        self, request: Request, work: Callable[[Connection, KeyedRequest], StoredAnswer]
    ) -> Response:
        """Act once under the request's key, or give the first answer again.

        Args:
            request: from the route.
            work: the business change, on a thread, inside the one transaction. Its answer is
                stored; if it raises, nothing is, and a repeat acts.
        """
        try:
            body = await _read(request)
            asked = keyed_request(
                request.method,
                request.scope["path"],
                request.scope["query_string"].decode("latin-1"),
                request.headers.items(),
                body,
            )
            scope = self._scope_of(request)
            answer, is_replayed = await asyncio.to_thread(
                self._transact, lambda conn: self._act(conn, scope, asked, work)
            )
        except RequestRefusedError as refused:
            return problem(refused)
        headers = {"Idempotent-Replayed": "true"} if is_replayed else {}
        return Response(answer.body, answer.status, headers, answer.content_type)

    def routes(self, prefix: str = "/landed/keys") -> list[Route]:
        """``/.well-known/landed-recipient``, ``GET PREFIX/KEY`` and ``POST PREFIX/KEY/seal``.

        KEY is percent-encoded, and written as in the header, with or without its quotes.
        """
        routes = [Route(WELL_KNOWN, self._describe)]
        if self.promises.has_lookup:
            routes.append(Route(prefix + "/{key:path}", self._status))
        if self.promises.has_seal:
            routes.append(Route(prefix + "/{key:path}/seal", self._seal, methods=["POST"]))
        return routes

    # --- Inside ---------------------------------------------------------------------------------

    def _act(
        self,
        conn: Connection,
        scope: str,
        asked: KeyedRequest,
        work: Callable[[Connection, KeyedRequest], StoredAnswer],
    ) -> tuple[StoredAnswer, bool]:
        promises = self.promises
        with guard(
            conn,
            scope=scope,
            key=asked.key,
            fingerprint=asked.fingerprint,
            fence=asked.fence if promises.has_fence else None,
            expires_us=None if promises.expiry_tolerance_s is None else asked.expires_us,
            wait_s=self._wait_s,
            clock=self._clock,
        ) as op:
            if not op.replayed:
                with KeptOpen(conn):
                    op.answer = work(conn, asked)
        assert op.answer is not None, "the guard saw to it"
        return op.answer, op.replayed

    def _transact(self, work: Callable[[Connection], T]) -> T:
        """One transaction; again if the database refused all of it."""
        for left in reversed(range(_TRIES)):
            try:
                with self.engine.begin() as conn:
                    return work(conn)
            except RetryTransactionError:
                pass
            except DBAPIError as e:
                is_locked = "database is locked" in str(e.orig)
                if getattr(e.orig, "sqlstate", None) not in _RETRYABLE_STATES and not is_locked:
                    raise
            if not left:
                break
        raise RequestRefusedError(
            RefusalReason.TRY_AGAIN, "the database is busy; send it again with the same key"
        )

    async def _describe(self, _request: Request) -> Response:
        return JSONResponse(describe(self.promises))

    async def _status(self, request: Request) -> Response:
        try:
            scope, key = self._scope_of(request), asked_key(request.path_params["key"])
            found = await asyncio.to_thread(
                self._transact, lambda conn: status(conn, scope=scope, key=key)
            )
        except RequestRefusedError as refused:
            return problem(refused)
        if self._is_refusal(found):
            return _told(found, 404, _REFUSED)
        return _told(found, 404 if found.state is KeyState.ABSENT else 200)

    async def _seal(self, request: Request) -> Response:
        try:
            scope, key = self._scope_of(request), asked_key(request.path_params["key"])
            found = await asyncio.to_thread(
                self._transact,
                lambda conn: seal(
                    conn, scope=scope, key=key, wait_s=self._wait_s, clock=self._clock
                ),
            )
        except RequestRefusedError as refused:
            return problem(refused)
        if self._is_refusal(found):
            return _told(found, 200, _REFUSED)
        return _told(found, 200 if found.state is KeyState.SEALED else 409)

    def _is_refusal(self, found: KeyStatus) -> bool:
        """What is on record is that nothing was done, and nothing will be: as good as a seal."""
        return found.answer is not None and found.answer.status in self.promises.refusals


async def _read(request: Request) -> bytes:
    body = bytearray()
    async for chunk in request.stream():
        body += chunk
        if len(body) > BODY_BYTES_MAX:
            raise RequestRefusedError(RefusalReason.MALFORMED, f"above {BODY_BYTES_MAX} bytes")
    return bytes(body)


def _told(found: KeyStatus, status_code: int, state: str | None = None) -> Response:
    """The state in a header; the stored answer as the body, where there is one."""
    headers = {"Landed-Key-State": state or found.state.value}
    if found.answer is None:
        return JSONResponse({"state": found.state.value}, status_code, headers)
    headers["Landed-Answer-Status"] = str(found.answer.status)
    return Response(found.answer.body, status_code, headers, found.answer.content_type)
