"""``landed.run`` for tests of other features, whose functions are local and have no request."""

import inspect
from typing import Any

from landed import Key, Landed
from landed.idempotency.keys import KeyedRequest, RequestIdentity, create_key


def request_key(key: str, content: object = None, caller: str = "7") -> Key:
    """Return the key that a request with this content would have."""
    identity = RequestIdentity(caller, caller, key, None, None)
    return create_key(KeyedRequest(identity, (repr(content).encode(),), "POST /", "/"))


def run_keyed(landed: Landed, function: Any, key: str, **arguments: Any) -> Any:
    """Run ``function(db=..., **arguments)`` in a new session. If it is async, return an awaitable."""
    sessions, keyed = landed._resources.keys.sessions, request_key(key, arguments)

    def call(db: Any) -> Any:
        return function(db=db, **arguments)

    async def run_async() -> Any:
        async with sessions() as db:
            return await landed.run(call, keyed, db)

    if inspect.iscoroutinefunction(function):
        return run_async()
    with sessions() as db:
        return landed.run_sync(call, keyed, db)
