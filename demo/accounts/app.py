"""The account service over HTTP: routes become commands. README.md describes them."""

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
from demo.accounts.commands import Commands, OpenLog, log_event
from demo.accounts.history import history_of
from demo.accounts.problems import ProblemError, problem_error, problem_of
from demo.accounts.settings import Settings
from demo.banking.decide import AccountResponse, command_of, response_of
from demo.banking.domain import BankOrder, account_key
from landed import LandedError
from landed.log import AggregateMissingError, CommandFailed, Done

if TYPE_CHECKING:
    from landed.log import PostgresProjection

COMMENT_EVERY_S: Final = 15.0
"""The heartbeat interval of a live stream, which keeps proxies from closing it."""
READY_TIMEOUT_S: Final = 2.0
"""Readiness probes are frequent and must respond quickly."""
PROJECTION: Final = "accounts"
"""The projection's name in a shared database."""
_NO_ACCOUNT: Final = account_key(UUID(int=0))

ReadOrder = Callable[[Request, str], Awaitable[BankOrder]]
"""Parses a request to an account."""


class AccountService:
    """One replica of the service. It can end its live streams before the server stops.

    Args:
        log: A URL for ``landed.log.connect``, or a function that opens a log.
        settings: The replica's configuration.
    """

    def __init__(self, log: str | OpenLog, settings: Settings) -> None:
        self._shared = None if settings.projection is None else _shared_states(settings)
        self._settings = settings
        self._commands = Commands(log, settings, projection=self._shared)
        self._changes: Changes | None = None
        self.app = self._make_app()

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Open the log and follow its feed for the duration of the block.

        Raises:
            LandedError: The log or projection cannot be opened, or the replicas' settings differ.
        """
        shared = nullcontext() if self._shared is None else self._shared.running()
        async with shared, self._commands.running():
            self._changes = Changes(self._commands.log, names=self._settings.names)
            following = asyncio.create_task(self._changes.follow())
            try:
                yield
            finally:
                following.cancel()
                await asyncio.gather(following, return_exceptions=True)

    @property
    def stopping_s(self) -> int:
        """The grace period for requests in progress, in whole seconds."""
        return ceil(self._settings.policy.deadline_s) + 1

    def end_streams(self) -> None:
        """End all live streams. Otherwise a stopping server would wait for them."""
        if self._changes is not None:
            self._changes.close()

    def _make_app(self) -> FastAPI:
        app = FastAPI(
            title="Landed accounts",
            lifespan=lambda _app: self.running(),
            redirect_slashes=False,
            openapi_url=None,  # the documented contract is stricter than a schema can express
        )
        self._commands.install(app)
        # Starlette routes, because FastAPI's dependency resolution takes longer than these
        # handlers.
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
        """Reject a request without the caller header, even if it only reads."""
        self._commands.caller(request)

    async def _deposit(self, request: Request) -> Response:
        return await self._carry_out(request, reading.deposit)

    async def _withdraw(self, request: Request) -> Response:
        return await self._carry_out(request, reading.withdrawal)

    async def _carry_out(self, request: Request, read: ReadOrder) -> Response:
        key = await self._commands.key(request)
        order = await read(request, request.path_params["account"])
        return await self._commands.execute_request(command_of(order, key.event_id))

    async def _transfer(self, request: Request) -> Response:
        key = await self._commands.key(request)
        order = await reading.transfer(request)
        return await self._commands.execute_request(command_of(order, key.event_id), body=_both)

    async def _look(self, account: UUID, *, at_least: int | None = None) -> tuple[int, int]:
        """Return an account's balance and version."""
        seen = await self._commands.loop.read_state(account_key(account), at_least=at_least)
        if isinstance(seen, CommandFailed):
            raise ProblemError(problem_of(seen))
        return seen.state, seen.version

    async def _list(self) -> Response:
        assert self._changes is not None
        try:
            accounts = await self._changes.accounts()
        except LandedError as e:
            raise problem_error("SERVICE_UNAVAILABLE", str(e)) from None
        return _json({"accounts": [{"id": id_, "name": name} for id_, name in accounts]})

    async def _balance(self, request: Request, account: str) -> Response:
        wanted = reading.number(request, "minVersion", low=0, high=reading.VERSION_MAX)
        id_ = reading.account_id(account)
        # Version 0 is always satisfied, so it must not skip the catch-up.
        balance, version = await self._look(id_, at_least=wanted or None)
        if wanted is not None and version < wanted:
            raise problem_error(
                "VERSION_NOT_REACHED",
                f"the account is at version {version}",
                members={"aggregateVersion": version},
            )
        return _json(response_of(account_key(id_), balance, version))

    async def _history(self, request: Request, account: str) -> Response:
        first = reading.number(request, "fromVersion", low=0, high=reading.VERSION_MAX)
        limit = reading.number(request, "limit", low=1, high=reading.HISTORY_LIMIT_MAX)
        id_ = reading.account_id(account)
        balance, version = await self._look(id_)
        try:
            history = await history_of(
                self._commands.log,
                id_,
                balance=balance,
                version=version,
                from_version=first or 1,
                limit=limit or reading.HISTORY_LIMIT,
            )
        except AggregateMissingError:
            # The account was deleted after the read. Read again to get the response for a closed
            # account.
            await self._look(id_)
            raise problem_error(
                "SERVICE_UNAVAILABLE", "the account changed while it was read"
            ) from None
        except LandedError as e:
            raise problem_error("SERVICE_UNAVAILABLE", str(e)) from None
        return _json(history)

    async def _info(self) -> Response:
        return _json(self._settings.info())

    async def _healthz(self) -> Response:
        return _json({"status": "alive"})

    async def _readyz(self) -> Response:
        try:
            # Use an ordinary request, because Celeriant does not support Log.info.
            with suppress(AggregateMissingError):
                await self._commands.log.details(_NO_ACCOUNT, timeout_s=READY_TIMEOUT_S)
            if self._shared is not None:
                await self._shared.ping()
        except LandedError as e:
            raise problem_error("SERVICE_UNAVAILABLE", str(e)) from None
        return _json({"status": "ready"})

    async def _stream(self) -> Response:
        assert self._changes is not None
        if self._changes.is_full:
            raise problem_error("SERVICE_UNAVAILABLE", "too many live streams")
        headers = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}
        lines = _lines(self._changes)
        return StreamingResponse(lines, media_type="text/event-stream", headers=headers)


def _shared_states(settings: Settings) -> PostgresProjection[int]:
    """Create the projection that all replicas share."""
    from landed.log import PostgresProjection  # optional: an extra

    assert settings.projection is not None
    return PostgresProjection(
        settings.projection,
        name=PROJECTION,
        client_id=settings.identity.client_id,
        state_type=int,
        config=settings.shared,
        overwrite_config=settings.overwrite_config,
        on_event=log_event,
    )


async def _lines(changes: Changes) -> AsyncIterator[bytes]:
    """Yield a live stream's messages: a resync, then changes, and a heartbeat when idle."""
    if changes.is_full:
        return  # a concurrent stream took the last slot; the browser reconnects
    with changes.listening() as listener:
        while not listener.is_closed:
            try:
                async with asyncio.timeout(COMMENT_EVERY_S):
                    must_resync, pending = await listener.take()
            except TimeoutError:
                yield b": nothing new\n\n"
                continue
            if must_resync:
                yield b"event: resync\ndata: {}\n\n"
            for change in pending:
                data = msgspec.json.encode(
                    {
                        "accountId": change.account,
                        "operation": change.operation,
                        "aggregateVersion": change.version,
                    }
                )
                yield b"event: change\ndata: " + data + b"\n\n"


def _both(done: Done[AccountResponse]) -> dict[str, AccountResponse]:
    """Return the response body of a transfer, with both accounts."""
    source, target = done.results
    return {"from": source, "to": target}


def _json(document: object) -> Response:
    return Response(
        msgspec.json.encode(document),
        media_type="application/json",
        headers={"Cache-Control": "no-store"},
    )
