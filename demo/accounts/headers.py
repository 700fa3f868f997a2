"""Idempotency keys of requests, and the headers that every response carries."""

from __future__ import annotations

from collections.abc import MutableMapping, Sequence
from typing import Any, Final, NamedTuple
from uuid import UUID, uuid4

from starlette.datastructures import Headers, MutableHeaders
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from demo.accounts.problems import problem_error
from landed.log import ServiceIdentity, parse_key_header

KEY_HEADER: Final = "idempotency-key"
_STATE: Final = "landed_request"
_CHANGING: Final = frozenset({"POST", "PUT", "PATCH", "DELETE"})


class RequestKey(NamedTuple):
    """A request's idempotency key, in the forms that the caller and the log use."""

    echo: str
    """The key as the caller sent it, or the generated key. It is echoed in the response."""
    event_id: UUID
    """The id on every event of the request."""


def read_key(
    lines: Sequence[str], identity: ServiceIdentity, *, scope: str, is_required: bool = False
) -> RequestKey:
    """Parse a request's idempotency key. Every replica derives the same event id from it.

    Args:
        lines: The values of all ``Idempotency-Key`` headers. If there are none, a key is generated.
        identity: The service's identity, which derives the event id.
        scope: The authenticated caller, or an empty string. Different scopes never share an event
            id.
        is_required: Reject a request without a key, instead of generating one.

    Raises:
        ProblemError: The header is invalid, repeated, or missing although required.
    """
    if not lines and not is_required:
        lines = [str(uuid4())]
    try:
        text = parse_key_header(lines)
    except ValueError as e:
        raise problem_error("BAD_IDEMPOTENCY_KEY", str(e)) from None
    return RequestKey(lines[0], identity.event_id_of(text, scope=scope))


class ReplicaHeaders(NamedTuple):
    """The replica's values for the headers of every response."""

    name: str
    window_s: float | None
    """How long a key is guaranteed to be retained, or None if it never expires."""


class RequestContext:
    """The state of a request in progress."""

    __slots__ = ("key", "request_id")

    def __init__(self, request_id: str) -> None:
        self.request_id = request_id
        self.key: RequestKey | None = None


def context_of(scope: MutableMapping[str, Any]) -> RequestContext:
    """Return the context of a request that went through ``ResponseHeaders``."""
    context: RequestContext = scope["state"][_STATE]
    return context


class ResponseHeaders:
    """ASGI middleware that assigns request ids and adds the response headers."""

    def __init__(self, app: ASGIApp, *, replica: ReplicaHeaders) -> None:
        self._app = app
        self._replica = replica

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Call the app, and add headers to its response."""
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
    """Add any missing headers: the replica, the request id and, for a change, the key."""
    context = context_of(scope)
    headers.setdefault("Service-Replica", replica.name)
    headers.setdefault("Request-Id", context.request_id)
    key = context.key.echo if context.key is not None else _readable_key(scope)
    if key is not None:
        headers.setdefault("Idempotency-Key", key)
        headers.setdefault("Idempotency-Replayed", "false")
        if replica.window_s is not None:
            headers.setdefault("Idempotency-Window", f"{replica.window_s:.15g}")


def _readable_key(scope: MutableMapping[str, Any]) -> str | None:
    """Return the valid key of a change that was rejected before its key was read, or ``None``."""
    lines = Headers(scope=scope).getlist(KEY_HEADER)
    try:
        parse_key_header(lines)
    except ValueError:
        return None
    return lines[0] if scope["method"] in _CHANGING else None
