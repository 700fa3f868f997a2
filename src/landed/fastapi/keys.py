"""Routes that let a client resolve an unknown outcome: key status, tombstones, and the published contract."""

# No deferred annotations, because FastAPI could not resolve those of nested functions.

from collections.abc import Callable, Iterable
from typing import Annotated, Any, Final

from fastapi import APIRouter, Depends, Response
from fastapi.concurrency import run_in_threadpool
from fastapi.responses import JSONResponse
from sqlalchemy.orm import Session

from landed.fastapi.exchange import problem
from landed.idempotency.contract import WELL_KNOWN, Capabilities, describe
from landed.idempotency.key_store import KeyStore, is_anonymous
from landed.idempotency.once import OnceFunction
from landed.idempotency.refusals import database_busy
from landed.idempotency.request import asked_key
from landed.idempotency.status import KeyState, KeyStatus, key_status, tombstone
from landed.idempotency.transaction import ensure_tables, is_transient
from landed.shared.errors import ConfigurationError
from landed.shared.refused import Rejected

_REJECTED: Final = "rejected"
"""The state of a key whose stored response says that nothing was done. It is as final as a tombstone."""


def key_router(
    store: KeyStore,
    functions: Iterable[OnceFunction],
    capabilities: Capabilities,
    prefix: str,
    caller: Callable[..., Any] | str,
) -> APIRouter:
    """See ``Landed.key_router``. ``functions`` is a live view of the declared functions."""
    router, who = APIRouter(), Depends(caller if callable(caller) else lambda: caller)

    def check_functions() -> None:
        for once in functions:
            if once.writes_events:
                raise ConfigurationError(
                    f"{once.function.__name__} stores its keys in the event log, so key_router() would "
                    "report them as absent. Register it on a separate Landed application."
                )

    async def respond(
        operation: Callable[..., Any], caller: object, key: str, statuses: dict[str, int]
    ) -> Response:
        def run(session: Session) -> KeyStatus:
            with session.begin():
                # A snapshot would be older than the lock, and could miss a request that just completed.
                is_postgres = session.get_bind().dialect.name == "postgresql"
                options = {"isolation_level": "READ COMMITTED"} if is_postgres else {}
                conn = session.connection(execution_options=options)
                ensure_tables(conn, auto_migrate=store.auto_migrate, inline=False)
                found: KeyStatus = operation(conn, scope=store.scope_of(caller), key=asked_key(key))
            return found

        def run_sync() -> KeyStatus:
            with store.open_session() as session:
                return run(session)

        check_functions()
        try:
            if is_anonymous(caller):
                return problem(
                    Rejected("unauthenticated", "Authentication is required.", status=401)
                )
            if store.is_async:
                async with store.open_session() as db:
                    found = await db.run_sync(run)
            else:
                found = await run_in_threadpool(run_sync)
        except Rejected as refused:
            return problem(refused)
        except Exception as e:
            if not is_transient(e):
                raise
            return problem(database_busy())
        is_rejected = (
            found.response is not None and found.response.status in capabilities.rejections
        )
        state = _REJECTED if is_rejected else found.state.value
        headers, code = {"Landed-Key-State": state}, statuses.get(state, 200)
        if found.response is None:
            return JSONResponse({"state": state}, code, headers)
        headers["Landed-Response-Status"] = str(found.response.status)
        return Response(found.response.body, code, headers, found.response.content_type)

    async def get_key(key: str, caller: Annotated[Any, who]) -> Response:
        """Return the state of an idempotency key, and its stored response if it has one."""
        return await respond(key_status, caller, key, {KeyState.ABSENT: 404, _REJECTED: 404})

    async def post_tombstone(key: str, caller: Annotated[Any, who]) -> Response:
        """Make sure that no request with this key runs. Returns 409 if one has already completed."""
        return await respond(tombstone, caller, key, {KeyState.COMPLETED: 409})

    async def get_capabilities() -> Response:
        """Return the guarantees that this service gives its clients."""
        return JSONResponse(describe(capabilities))

    check_functions()
    router.get(WELL_KNOWN)(get_capabilities)
    if capabilities.has_lookup:
        router.get(prefix + "/{key:path}")(get_key)
    if capabilities.has_tombstone:
        router.post(prefix + "/{key:path}/tombstone")(post_tombstone)
    return router
