"""The routes with which a client looks up or blocks an idempotency key."""

# No deferred annotations, because FastAPI could not resolve those of nested functions.

from collections.abc import Callable
from typing import Annotated, Any, Final

from fastapi import APIRouter, Response
from fastapi.responses import JSONResponse
from sqlalchemy import Connection

from landed.app import Landed
from landed.frameworks.fastapi.keys import depend_on
from landed.idempotency.contract import WELL_KNOWN, Capabilities, describe_capabilities
from landed.idempotency.key_store import reporting_outages
from landed.idempotency.keys import is_anonymous
from landed.idempotency.once import Caller
from landed.idempotency.problems import ProblemCode, key_problem
from landed.idempotency.records import KeyedOperation, KeyState, KeyStatus, key_status, tombstone

_FORWARDED: Final = ("content-type", "content-encoding", "landed-response-erased")
_OF_LOOKUP: Final = {KeyState.ABSENT: 404, KeyState.REJECTED: 404, KeyState.UNKNOWN: 500}
_OF_TOMBSTONE: Final = {KeyState.COMPLETED: 409, KeyState.IN_PROGRESS: 503, KeyState.UNKNOWN: 500}
"""The HTTP statuses other than 200."""


def key_router(
    landed: Landed,
    capabilities: Capabilities,
    *,
    prefix: str = "/idempotency-keys",
    caller: Caller | None = None,
) -> APIRouter:
    """Create FastAPI routes that let a client check whether its request was executed.

    ``GET PREFIX/KEY`` returns the state of an idempotency key. ``POST PREFIX/KEY/tombstone``
    blocks an unused key, so that a delayed request with that key is never executed. The keys
    of aggregates' commands are in the event log, and these routes do not cover them.

    The header ``Landed-Key-State`` has the state. A lookup gets 404 for ``absent`` and ``rejected``,
    and a tombstone gets 409 for ``completed`` and 503 for ``in_progress``. Both get 500 for
    ``unknown``, and otherwise 200. A completed key's response has the stored body. Percent-encode
    the key, as in ``a%2Fb``.

    Args:
        landed: Your ``Landed`` object.
        capabilities: The service's idempotency guarantees, which are published at
            ``/.well-known/landed-api``.
        prefix: The URL prefix of the routes.
        caller: Overrides the application's ``caller``. Use the same one as the idempotent
            routes.
    """
    router = APIRouter()
    caller_dependency = depend_on(landed._resources.choose_caller(caller))
    _ = landed.runtime  # its pool commits the tombstones
    store = landed._resources.keys

    async def respond(
        action: Callable[[Connection, KeyedOperation], KeyStatus],
        user: object,
        key: str,
        statuses: dict[KeyState, int],
    ) -> Response:
        if is_anonymous(user):
            raise key_problem(ProblemCode.UNAUTHENTICATED)
        operation = store.operation_of(key, user)
        with reporting_outages():
            result = await store.commit(lambda conn: action(conn, operation))
        state = result.state
        stored = result.response
        if stored is not None and stored.status_code in capabilities.rejections:
            state = KeyState.REJECTED
        headers = {"Landed-Key-State": state.value}
        status = statuses.get(state, 200)
        if stored is None:
            return JSONResponse({"state": state.value}, status, headers)
        headers["Landed-Response-Status"] = str(stored.status_code)
        headers |= {name: value for name, value in stored.headers if name.lower() in _FORWARDED}
        return Response(stored.body, status, headers)

    async def get_key(key: str, user: Annotated[Any, caller_dependency]) -> Response:
        """Return the state of an idempotency key, and its stored response if it has one."""
        return await respond(key_status, user, key, _OF_LOOKUP)

    async def post_tombstone(key: str, user: Annotated[Any, caller_dependency]) -> Response:
        """Make sure that no request with this key runs. Returns 409 if one has already completed."""
        return await respond(tombstone, user, key, _OF_TOMBSTONE)

    async def get_capabilities() -> Response:
        """Return the guarantees that this service gives its clients."""
        return JSONResponse(describe_capabilities(capabilities))

    router.get(WELL_KNOWN)(get_capabilities)
    if capabilities.has_lookup:
        router.get(prefix + "/{key:path}")(get_key)
    if capabilities.has_tombstone:
        router.post(prefix + "/{key:path}/tombstone")(post_tombstone)
    return router
