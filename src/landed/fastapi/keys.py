"""The headers that identify a request to a FastAPI route, and their description in OpenAPI."""

# No deferred annotations, because FastAPI reads those of the dependencies.

import functools
import re
from collections.abc import Awaitable, Callable, Iterator
from typing import Annotated, Any, Final, cast

from fastapi import Depends, Header, Request
from fastapi.concurrency import run_in_threadpool
from pydantic import BaseModel
from starlette.types import Scope

from landed._internal.errors import PROBLEM_TYPE
from landed._internal.fingerprint import digest_file, digest_parts
from landed.idempotency.keys import Key, identify, request_key
from landed.idempotency.models import FORM_TYPES, request_fingerprint

VOLATILE_HEADER: Final = re.compile(
    r"accept|b3$|baggage$|cf-|connection$|content-(length|type)$|date$|forwarded$|host$|idempotency-key$"
    r"|landed-|transfer-encoding$|user-agent$|via$|x-(amzn|b3|datadog|envoy|forwarded|real)-"
    r"|.*(attempt|correlation|request-id|request-start|retry|trace)"
)
"""Headers that clients and proxies change between the attempts of one request."""
_CREDENTIAL: Final = re.compile(
    r"auth(orization|entication)?$|cookie|[cx]srf|api-?key|jwt|nonce|secret|session|signature|timestamp|token"
)
"""Headers that a client may renew before a retry."""

_NAME: Final = "Idempotency-Key"
_DESCRIPTION: Final = (
    "A new random string, such as a UUID, for each operation. Send the same key with a retry to receive "
    "the original response instead of repeating the operation."
)
_RESPONSES: Final = {
    "400": "The Idempotency-Key header is missing or invalid.",
    "409": "The operation is still in progress. Retry with the same key.",
    "503": "The database is busy or unavailable. Retry with the same key.",
}
KeyHeader = Annotated[str, Header(alias=_NAME, description=_DESCRIPTION)]
"""Only describes the header. An earlier dependency rejects a missing key, with 400 instead of 422."""


def key_dependency(caller: Callable[..., Any] | str) -> Any:
    """Return the dependency that provides a request's ``Key``."""
    who = Depends(caller if callable(caller) else _constant(caller))

    async def check(request: Request, user: Annotated[Any, who]) -> tuple[str, str]:
        return identify(user, request.headers.items())

    async def idempotency_key(
        request: Request, identity: Annotated[Any, Depends(check)], _idempotency_key: KeyHeader
    ) -> Key:
        return request_key(cast("dict[str, Any]", request.scope), identity, await _hash(request))

    return Depends(idempotency_key)


def _constant(value: str) -> Callable[[], Awaitable[str]]:
    async def caller() -> str:  # FastAPI would run a `def` on a thread
        return value

    return caller


async def _hash(request: Request) -> bytes:
    """Return a hash of a request's method, host, path, query and body. The route can still read it."""
    content_type = request.headers.get("content-type", "")
    try:
        body = await request.body()
    except RuntimeError:  # FastAPI has parsed the body as a form
        if not content_type.lower().startswith(tuple(FORM_TYPES)):
            raise
        fields = (await request.form()).multi_items()
        body, content_type = await run_in_threadpool(_hash_fields, fields), ""
    path, query = request.scope["path"], request.scope["query_string"].decode("latin-1")
    host = request.headers.get("host", "")
    return request_fingerprint(request.method, path, query, content_type, body, host=host)


def _hash_fields(fields: list[tuple[str, Any]]) -> bytes:
    parts = []
    for name, value in fields:
        if isinstance(value, str):
            parts.append(digest_parts(name.encode(), value.encode()))
        else:
            parts.append(
                digest_parts(
                    name.encode(), (value.filename or "").encode(), digest_file(value.file)
                )
            )
    return digest_parts(*parts)


def add_responses(document: dict[str, Any]) -> None:
    """Add Landed's error responses to each operation of an OpenAPI document that takes a key."""
    for path in document.get("paths", {}).values():
        for operation in path.values():
            parameters = operation.get("parameters", ()) if isinstance(operation, dict) else ()
            if any(each.get("description") == _DESCRIPTION for each in parameters):
                for status, description in _RESPONSES.items():
                    described = {"description": description, "content": {PROBLEM_TYPE: {}}}
                    operation.setdefault("responses", {}).setdefault(status, described)


def declared_headers(scope: Scope) -> list[bytes]:
    """Return the request's headers that its route takes as arguments, such as an account or a tenant.

    The result alternates names and values. Credentials and tracing headers are left out.
    """
    # Newer FastAPI versions keep the dependencies of an including router apart from the route.
    route = scope.get("fastapi", {}).get("effective_route_context") or scope["route"]
    if not (names := _compared(tuple(_header_names(route.dependant)))):
        return []
    found = [each for each in scope["headers"] if _normalize(each[0].decode("latin-1")) in names]
    return [part for each in sorted(found, key=lambda each: each[0]) for part in each]


@functools.cache
def _compared(declared: tuple[str, ...]) -> set[str]:
    names = map(_normalize, declared)
    return {each for each in names if not (VOLATILE_HEADER.match(each) or _CREDENTIAL.search(each))}


def _header_names(dependant: Any) -> Iterator[str]:
    for field in dependant.header_params:
        model = field.field_info.annotation
        if isinstance(model, type) and issubclass(model, BaseModel):
            for name, member in model.model_fields.items():
                yield _alias_of(member) or name
        else:
            yield _alias_of(field.field_info) or field.name
    for child in dependant.dependencies:
        yield from _header_names(child)


def _alias_of(info: Any) -> str | None:
    alias: str | None = (
        info.validation_alias if isinstance(info.validation_alias, str) else info.alias
    )
    return alias


def _normalize(name: str) -> str:
    return name.lower().replace("_", "-")
