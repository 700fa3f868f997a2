"""The account service over HTTP: routes become commands. Contract: docs/reference/http.md."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, nullcontext, suppress
from math import ceil
from typing import TYPE_CHECKING, Final
from uuid import UUID

import msgspec
from fastapi import Depends, FastAPI, Request, Response
from fastapi.responses import StreamingResponse

from demo.accounts import reading
from demo.accounts.changes import Changes
from demo.accounts.commands import Commands, OpenLog
from demo.accounts.history import history_of
from demo.accounts.problems import ProblemError, problem_of, refuse
from demo.accounts.settings import Settings
from landed._internal.clock import Clock
from landed._internal.errors import LandedError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed.log.aggregates import Done, Fault, StateAt, Unavailable
from landed.log.errors import AggregateMissingError
from tests.simulation.fleet.bank.decide import AccountAnswer, answer_of, command_of
from tests.simulation.fleet.bank.domain import BankOrder, account_key

if TYPE_CHECKING:
    from landed.log.projections.postgres import PostgresProjection

COMMENT_EVERY_S: Final = 15.0
"""A live stream is never silent for longer, so that no proxy on the way closes it."""
READY_TIMEOUT_S: Final = 2.0
"""Readiness is asked often and must answer soon."""
PROJECTION: Final = "accounts"
"""Its name in a database."""
_NO_ACCOUNT: Final = account_key(UUID(int=0))

ReadOrder = Callable[[Request, str], Awaitable[BankOrder]]
"""Reads what a request to an account wants."""


class AccountService:
    """One replica: an app, and a way to end its live streams before the server stops.

    Args:
        log: a URL for ``landed.connect``, or a function that opens a log.
        settings: of this replica.
        clock: of a projection in memory; the machine's unless given.
        note: takes events for logs and metrics.
    """

    def __init__(
        self,
        log: str | OpenLog,
        settings: Settings,
        *,
        clock: Clock | None = None,
        note: EventCallback = ignore_event,
    ) -> None:
        self._shared = None if settings.projection is None else _shared_states(settings, note)
        self._settings = settings
        self._note = note
        self._commands = Commands(log, settings, projection=self._shared, clock=clock, note=note)
        self._changes: Changes | None = None
        self.app = self._make_app()

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Open the log and follow its feed for the time of the block.

        Raises:
            LandedError: the log or the projection cannot be opened, or replicas disagree.
        """
        shared = nullcontext() if self._shared is None else self._shared.running()
        async with shared, self._commands.running():
            self._changes = Changes(self._commands.log, names=self._settings.names, note=self._note)
            following = asyncio.create_task(self._changes.follow())
            try:
                yield
            finally:
                following.cancel()
                await asyncio.gather(following, return_exceptions=True)

    @property
    def stopping_s(self) -> int:
        """How long requests under way may take to end, whole seconds."""
        return ceil(self._settings.policy.deadline_s) + 1

    def end_streams(self) -> None:
        """End every live stream; a server that stops waits for its connections."""
        if self._changes is not None:
            self._changes.close()

    def _make_app(self) -> FastAPI:
        app = FastAPI(
            title="Landed accounts",
            lifespan=lambda _app: self.running(),
            redirect_slashes=False,
            openapi_url=None,  # the contract is written down, and stricter than a schema can say
        )
        self._commands.install(app)
        # Plain routes: FastAPI's resolving of what a function wants takes longer than what these do.
        for path, change in (
            ("/api/accounts/{account}/deposit", self._deposit),
            ("/api/accounts/{account}/withdraw", self._withdraw),
            ("/api/transfers", self._transfer),
        ):
            app.add_route(path, change, methods=["POST"])
        known = [Depends(self._known_caller)]
        for path, route in (
            ("/api/accounts", self._list),
            ("/api/accounts/{account}/balance", self._balance),
            ("/api/accounts/{account}/history", self._history),
            ("/api/watch/stream", self._stream),
            ("/api/info", self._info),
        ):
            app.add_api_route(path, route, methods=["GET"], dependencies=known)
        app.add_api_route("/healthz", self._healthz, methods=["GET", "HEAD"])
        app.add_api_route("/readyz", self._readyz, methods=["GET", "HEAD"])
        return app

    async def _known_caller(self, request: Request) -> None:
        """Refuse callers that the proxy did not name, also for requests that only read."""
        self._commands.caller(request)

    async def _deposit(self, request: Request) -> Response:
        return await self._carry_out(request, reading.deposit)

    async def _withdraw(self, request: Request) -> Response:
        return await self._carry_out(request, reading.withdrawal)

    async def _carry_out(self, request: Request, read: ReadOrder) -> Response:
        key = await self._commands.key(request)
        order = await read(request, request.path_params["account"])
        return await self._commands.answer(command_of(order, key.event_id))

    async def _transfer(self, request: Request) -> Response:
        key = await self._commands.key(request)
        order = await reading.transfer(request)
        return await self._commands.answer(command_of(order, key.event_id), body=_both)

    async def _look(self, account: UUID, *, at_least: int | None = None) -> StateAt[int]:
        seen = await self._commands.loop.read_state(account_key(account), at_least=at_least)
        if isinstance(seen, Unavailable | Fault):
            told = problem_of(seen)
            assert told is not None
            raise ProblemError(told)
        return seen

    async def _list(self) -> Response:
        assert self._changes is not None
        try:
            accounts = await self._changes.accounts()
        except LandedError as e:
            raise refuse("SERVICE_UNAVAILABLE", str(e)) from None
        return _json({"accounts": [{"id": id_, "name": name} for id_, name in accounts]})

    async def _balance(self, request: Request, account: str) -> Response:
        wanted = reading.number(request, "minVersion", low=0, high=reading.VERSION_MAX)
        id_ = reading.account_id(account)
        # Version 0 asks for nothing, so it is no reason to skip the catch-up.
        seen = await self._look(id_, at_least=wanted or None)
        if wanted is not None and seen.version < wanted:
            raise refuse(
                "VERSION_NOT_REACHED",
                f"the account is at version {seen.version}",
                members={"aggregateVersion": seen.version},
            )
        return _json(answer_of(account_key(id_), seen.state, seen.version))

    async def _history(self, request: Request, account: str) -> Response:
        first = reading.number(request, "fromVersion", low=0, high=reading.VERSION_MAX)
        limit = reading.number(request, "limit", low=1, high=reading.HISTORY_LIMIT_MAX)
        id_ = reading.account_id(account)
        seen = await self._look(id_)
        try:
            history = await history_of(
                self._commands.log,
                id_,
                seen,
                from_version=first or 1,
                limit=limit or reading.HISTORY_LIMIT,
            )
        except AggregateMissingError:
            # Deleted since we looked: look again, and say what a closed account is answered with.
            await self._look(id_)
            raise refuse("SERVICE_UNAVAILABLE", "the account changed while it was read") from None
        except LandedError as e:
            raise refuse("SERVICE_UNAVAILABLE", str(e)) from None
        return _json(history)

    async def _info(self) -> Response:
        return _json(self._settings.info())

    async def _healthz(self) -> Response:
        return _json({"status": "alive"})

    async def _readyz(self) -> Response:
        try:
            # A plain question, since a log server of another make cannot say which log it is.
            with suppress(AggregateMissingError):
                await self._commands.log.details(_NO_ACCOUNT, timeout_s=READY_TIMEOUT_S)
            if self._shared is not None:
                await self._shared.ping()
        except LandedError as e:
            raise refuse("SERVICE_UNAVAILABLE", str(e)) from None
        return _json({"status": "ready"})

    async def _stream(self) -> Response:
        assert self._changes is not None
        if self._changes.is_full:
            raise refuse("SERVICE_UNAVAILABLE", "too many live streams")
        headers = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}
        lines = _lines(self._changes)
        return StreamingResponse(lines, media_type="text/event-stream", headers=headers)


def _shared_states(settings: Settings, note: EventCallback) -> "PostgresProjection[int]":
    """The projection that all replicas share."""
    from landed.log.projections.postgres import PostgresProjection  # optional: an extra

    assert settings.projection is not None
    return PostgresProjection(
        settings.projection,
        name=PROJECTION,
        client_id=settings.identity.client_id,
        state_type=int,
        config=settings.shared,
        overwrite_config=settings.overwrite_config,
        on_event=note,
    )


async def _lines(changes: Changes) -> AsyncIterator[bytes]:
    """What one live stream says: a resync, then changes, and a comment when it was silent."""
    if changes.is_full:
        return  # others came in the same moment; the browser connects again
    with changes.listening() as listener:
        while not listener.is_closed:
            try:
                async with asyncio.timeout(COMMENT_EVERY_S):
                    must_resync, told = await listener.take()
            except TimeoutError:
                yield b": nothing new\n\n"
                continue
            if must_resync:
                yield b"event: resync\ndata: {}\n\n"
            for change in told:
                data = msgspec.json.encode(
                    {
                        "accountId": change.account,
                        "operation": change.operation,
                        "aggregateVersion": change.version,
                    }
                )
                yield b"event: change\ndata: " + data + b"\n\n"


def _both(done: Done[AccountAnswer]) -> dict[str, AccountAnswer]:
    """A transfer's body: always both parts."""
    source, target = done.results
    return {"from": source, "to": target}


def _json(document: object) -> Response:
    return Response(
        msgspec.json.encode(document),
        media_type="application/json",
        headers={"Cache-Control": "no-store"},
    )
