"""A request's key, and the headers of every answer: the request's id, the replica, and the key."""

from __future__ import annotations

from collections.abc import MutableMapping, Sequence
from typing import Any, Final, NamedTuple
from uuid import uuid4

from starlette.datastructures import Headers, MutableHeaders
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from landed._internal.idempotency_key import BadKeyError, key_text, parse_key_header
from landed.log.aggregates import ServiceIdentity
from landed.log.ids import EventId

KEY_HEADER: Final = "idempotency-key"
_STATE: Final = "landed_request"
_CHANGING: Final = frozenset({"POST", "PUT", "PATCH", "DELETE"})


class RequestKey(NamedTuple):
    """One user intent, as its caller names it and as the log will know it."""

    text: str
    """What the header means; a UUID in lower case."""
    echo: str
    """What the caller wrote, to be said back to it; or the minted key."""
    event_id: EventId
    """What is stamped on every event of the request."""
    is_minted: bool
    """The caller sent none, so that only this answer tells it."""


def read_key(
    lines: Sequence[str], identity: ServiceIdentity, *, scope: str, is_required: bool = False
) -> RequestKey:
    """Read the key of one request, the same on every replica of one service.

    Args:
        lines: the values of every ``Idempotency-Key`` line of the request. Without any, a key is minted.
        identity: of the service; textual keys live in a namespace made from its client id.
        scope: the authenticated caller; empty where callers are not told apart. Callers of
            different scopes never share an event id, even for one text.
        is_required: refuse a request without a key instead.

    Raises:
        BadKeyError: no key in it, several lines, or none at all where one is required.
    """
    text = parse_key_header(lines) if lines or is_required else str(uuid4())
    echo = lines[0].strip(" \t") if lines else text
    return RequestKey(text, echo, identity.event_id_of(text, scope=scope), is_minted=not lines)


class ReplicaHeaders(NamedTuple):
    """What every answer says of the replica."""

    name: str
    window_s: float
    """How long a key is promised to be remembered. Published with every answer."""


class RequestContext:
    """What is known of one request while it is under way."""

    __slots__ = ("key", "request_id")

    def __init__(self, request_id: str) -> None:
        self.request_id = request_id
        self.key: RequestKey | None = None


def context_of(scope: MutableMapping[str, Any]) -> RequestContext:
    """Return the context of a request that went through ``AnswerHeaders``."""
    context: RequestContext = scope["state"][_STATE]
    return context


class AnswerHeaders:
    """ASGI middleware that gives every request an id and every answer its headers."""

    def __init__(self, app: ASGIApp, *, replica: ReplicaHeaders) -> None:
        self._app = app
        self._replica = replica

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass the request on; add to what comes back."""
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return
        context = RequestContext(str(uuid4()))
        scope.setdefault("state", {})[_STATE] = context

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                add_headers(MutableHeaders(scope=message), scope, self._replica)
            await send(message)

        await self._app(scope, receive, send_with_headers)


def add_headers(
    headers: MutableHeaders, scope: MutableMapping[str, Any], replica: ReplicaHeaders
) -> None:
    """Add the headers that are not there yet: replica and request id; for a change also its key."""
    context = context_of(scope)
    headers.setdefault("Service-Replica", replica.name)
    headers.setdefault("Request-Id", context.request_id)
    key = context.key.echo if context.key is not None else _readable_key(scope)
    if key is not None:
        headers.setdefault("Idempotency-Key", key)
        headers.setdefault("Idempotency-Replayed", "false")
        headers.setdefault("Idempotency-Window", f"{replica.window_s:.15g}")


def _readable_key(scope: MutableMapping[str, Any]) -> str | None:
    """The key of a change that was refused before its key was looked at, if it has a good one."""
    lines = Headers(scope=scope).getlist(KEY_HEADER)
    if scope["method"] not in _CHANGING or len(lines) != 1:
        return None
    try:
        key_text(lines[0])
    except BadKeyError:
        return None
    return lines[0].strip(" \t")
