"""The ASGI application that serves the routes of the browser's queue."""

# No deferred annotations, because FastAPI could not resolve those of nested functions.

import functools
import gzip
import hashlib
import inspect
import logging
import re
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from importlib import resources
from typing import Annotated, Any, Final, NamedTuple, TypeVar
from uuid import UUID, uuid5

import msgspec
from fastapi import Depends, FastAPI, Request, Response
from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect
from starlette.responses import PlainTextResponse
from starlette.types import Receive, Scope, Send

from landed._internal.asgi import with_full_path
from landed._internal.config import log_exception
from landed._internal.errors import PROBLEM_TYPE, ConfigurationError, LandedError, Problem, Rejected
from landed._internal.fingerprint import NotExactError, parse_json
from landed.aggregates.commands import Executor, unavailable
from landed.aggregates.model import EVENT, Address, Names, Ref
from landed.aggregates.shared_log import SharedLog
from landed.aggregates.states import Folded
from landed.aggregates.values import load_value
from landed.idempotency.keys import is_anonymous, name_of
from landed.log.client.base import Log
from landed.log.errors import UndecodableEventError, VersionConflictError
from landed.log.ids import AggregateKey, ClientId, EventId, UserId
from landed.log.offline.models import (
    UNKNOWN_OUTCOME_REASON,
    AggregateRepair,
    QueuedEvent,
    Run,
    plan_repair,
)
from landed.log.offline.sender import (
    Committed,
    NotVisible,
    Regressed,
    RunRejected,
    append_run,
    owners_of,
)

# --- The request bodies that the browser client sends.

BODY_BYTES_MAX: Final = 1024 * 1024
EVENTS_MAX: Final = 1_000
"""Maximum events per write request. The client sends fewer if they are large."""
QUEUED_MAX: Final = 10_000
"""Maximum events per recovery request, which carries only sequences and ids."""
_TEXT_MAX: Final = 200

_Number = Annotated[int, msgspec.Meta(ge=0, lt=2**53)]
_Sequence = Annotated[int, msgspec.Meta(ge=1, lt=2**53)]
_Text = Annotated[str, msgspec.Meta(min_length=1, max_length=_TEXT_MAX)]


class SentEvent(msgspec.Struct):
    """One event that was saved in a browser."""

    seq: _Sequence
    id: UUID
    type: _Text
    ms: _Number
    data: msgspec.Raw


class QueuedNumber(msgspec.Struct):
    """The sequence number and id of an event that is waiting in a browser's upload queue.

    ``isTried`` is true if the browser has already tried to upload the event.
    """

    seq: _Sequence
    id: UUID
    isTried: bool  # noqa: N815  # the name on the wire


class FromBrowser(msgspec.Struct):
    """The fields that a browser's request bodies share: the user, device and aggregate name."""

    user: str
    device: UUID
    name: _Text


class SentEvents(FromBrowser):
    """The body of a request in which a browser uploads its queued events for one aggregate."""

    tried: _Number
    """The highest sequence that the browser previously sent for this name."""
    events: Annotated[list[SentEvent], msgspec.Meta(min_length=1, max_length=EVENTS_MAX)]


class QueuedNumbers(FromBrowser):
    """A request body that lists the sequence numbers and ids of a browser's unsynced events.

    A browser sends this request after its local storage was copied or restored from a backup. The
    response lists the events that the server already has, and those that need new sequence numbers.
    """

    highest: _Number
    """The highest sequence that the log reported."""
    events: Annotated[list[QueuedNumber], msgspec.Meta(min_length=1, max_length=QUEUED_MAX)]


# --- Serves the JavaScript client next to its routes, so that their versions always match.

_KIND: Final = "text/javascript; charset=utf-8"
_COMMENTS: Final = re.compile(r"/\*\*.*?(?:\*/|\Z)|^ *//[^\n]*\n", re.DOTALL | re.MULTILINE)
"""Comments are stripped to reduce the download size."""


class _File(NamedTuple):
    text: bytes
    zipped: bytes
    etag: str


def serve_file(request: Request, name: str) -> Response:
    """Serve one JavaScript file of Landed's browser client.

    Respond with 304 if the browser's cached copy is current, or 404 if ``name`` is unknown.
    """
    file = _files().get(name)
    if file is None:
        return PlainTextResponse("File not found.", 404)
    headers = {
        "Cache-Control": "no-cache",
        "ETag": file.etag,
        "Vary": "Accept-Encoding",
        "Service-Worker-Allowed": "/",
    }
    if file.etag in request.headers.get("if-none-match", ""):
        return Response(status_code=304, headers=headers)
    if "gzip" not in request.headers.get("accept-encoding", ""):
        return Response(file.text, media_type=_KIND, headers=headers)
    headers["Content-Encoding"] = "gzip"
    return Response(file.zipped, media_type=_KIND, headers=headers)


@functools.cache
def _files() -> dict[str, _File]:
    found = {}
    for file in (resources.files(__package__) / "static").iterdir():
        if file.name.endswith(".js"):
            text = _COMMENTS.sub("", file.read_text("utf-8")).encode()
            etag = f'"{hashlib.sha256(text).hexdigest()[:16]}"'
            found[file.name] = _File(text, gzip.compress(text, mtime=0), etag)
    return found


# --- The ASGI application that serves the routes of the browser's queue.

# Annotations must not be deferred here, because FastAPI has to resolve a local dependency.


WRITE_S: Final = 12.0
"""Shorter than the browser's timeout, so that the browser receives the outcome."""

_CONFLICTS_MAX: Final = 5
_LOGGER: Final = logging.getLogger("landed")

AppendResult = Committed | RunRejected | Regressed | NotVisible
KeyOf = Callable[[Any, str], Any]
Check = Callable[[Any, str, str, Any], Any]
T = TypeVar("T", bound=FromBrowser)


class EventRejection(NamedTuple):
    """The sequence number of the first uploaded event that the server rejected, and the reason."""

    seq: int
    code: str
    detail: str


class ResolvedName(NamedTuple):
    """The aggregate that a browser's request refers to: its log key, and its address if it is typed.

    A browser sends only a name. The application's ``key`` function maps that name to an aggregate
    for the signed-in user.
    """

    key: AggregateKey
    address: Address | None


class Gateway:
    """An ASGI application that accepts the events that browsers have queued.

    Args:
        names: The application's keys in the log.
        log: The application's event log.
        locate: Returns the address of a reference, for the current tenant.
        caller: A FastAPI dependency that returns the current user, or ``"anonymous"``.
        key: Called with the user and the name that the browser asked for. Returns the aggregate or
            its key in the log, or None to deny access.
        check: Validates an uploaded event, and raises ``Rejected`` to reject it.
    """

    def __init__(
        self,
        names: Names,
        log: SharedLog,
        locate: Callable[[Ref[Any, Any]], Address],
        *,
        caller: Callable[..., Any] | str,
        key: KeyOf,
        check: Check | None,
    ) -> None:
        self._names = names
        self._locate = locate
        self._log = log
        self._run_on_log = log.run_on_log
        self._caller = caller
        self._key = key
        self._check = check
        self._app: FastAPI | None = None

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle an ASGI request."""
        scope = with_full_path(scope)
        if self._app is None:
            self._app = self._build_app(scope.get("app"))
        await self._app(scope, receive, send)

    def _build_app(self, parent: Any) -> FastAPI:
        """Build the FastAPI app that serves the routes of the browser's queue.

        It uses the exception handlers and dependency overrides of the ``parent`` app.
        """
        handlers = {**getattr(parent, "exception_handlers", {}), Problem: _render_rejection}
        app = FastAPI(openapi_url=None, exception_handlers=handlers)
        app.dependency_overrides = getattr(parent, "dependency_overrides", {})
        who = self._caller if callable(self._caller) else lambda: self._caller
        Caller = Annotated[Any, Depends(who)]  # noqa: N806  # a type

        @app.post("/events")
        async def write(request: Request, caller: Caller) -> Response:
            _identity(caller)  # before the body is read
            return await _translate_errors(self._write(caller, await _body(request, SentEvents)))

        @app.post("/recover")
        async def recover(request: Request, caller: Caller) -> Response:
            _identity(caller)
            return await _translate_errors(
                self._recover(caller, await _body(request, QueuedNumbers))
            )

        @app.get("/{name}")
        async def file(request: Request, name: str) -> Response:
            return serve_file(request, name)

        return app

    # --- writes ---

    async def _write(self, caller: Any, body: SentEvents) -> Response:
        named = await self._resolve_name(caller, body.user, body.name)
        if named is None:
            rejection = EventRejection(
                body.events[0].seq, "not_allowed", f"This user may not access {body.name!r}."
            )
            return _write_response(body, 0, rejection)
        user, client_id = _identity(caller), self._client_id(caller, body.device)
        entries, rejected = await self._allowed(caller, body, named, client_id)
        if not entries:
            return _write_response(body, 0, rejected)
        run = Run(0, named.key, entries, body.tried)

        async def append(executor: Executor) -> AppendResult | EventRejection:
            user_id = UserId(self._id("user", user))
            send = partial(
                append_run, executor.log, client_id=client_id, user_id=user_id, timeout_s=WRITE_S
            )
            if named.address is None:
                return await send(run)
            return await _append_applicable(executor, named.address, run, client_id, send)

        match await self._log.run(append):
            case EventRejection() as inapplicable:
                return _write_response(body, 0, inapplicable)
            case Committed(upto):
                return _write_response(body, upto, rejected if upto == run.last else None)
            case RunRejected(code, reason):
                return _write_response(body, 0, EventRejection(run.first, f"log-{code}", reason))
            case NotVisible():
                return _write_response(
                    body,
                    0,
                    EventRejection(run.first, "outcome_unknown", UNKNOWN_OUTCOME_REASON),
                )
            case Regressed(highest_seq):
                return _write_response(body, 0, None, regressed=highest_seq)

    async def _allowed(
        self, caller: Any, body: SentEvents, named: ResolvedName, client_id: ClientId
    ) -> tuple[tuple[QueuedEvent, ...], EventRejection | None]:
        """Validate the events that a browser uploaded, stopping at the first invalid one.

        Return the valid events, and the rejection or None. An event that an earlier upload already
        stored counts as valid.
        """
        entries: list[QueuedEvent] = []
        for sent in body.events:
            build = partial(_entry, sent, is_tried=sent.seq <= body.tried)
            entry = build(msgspec.json.encode({sent.type: sent.data}))
            try:
                data = _data(sent)
                if named.address is not None:
                    entry = build(_encode(named.address, sent.type, data, _identity(caller)))
                if self._check is not None:
                    _require_none(await _value(self._check(caller, body.name, sent.type, data)))
            except Rejected as error:
                if error.retryable:
                    raise
                if not (entry.is_attempted and await self._is_in_log(named.key, entry, client_id)):
                    return tuple(entries), EventRejection(sent.seq, error.code, error.detail)
            entries.append(entry)
        return tuple(entries), None

    async def _is_in_log(self, key: AggregateKey, entry: QueuedEvent, client_id: ClientId) -> bool:
        seq = entry.client_seq
        owners = await self._run_on_log(
            lambda log: owners_of(log, key, client_id=client_id, first=seq, last=seq)
        )
        return owners.get(seq) == entry.event_id

    async def _recover(self, caller: Any, body: QueuedNumbers) -> Response:
        """Tell a browser which of its queued events are already stored, and which to renumber.

        A browser asks for this after its local storage was copied or restored from a backup,
        because its events may then reuse sequence numbers.
        """
        named = await self._resolve_name(caller, body.user, body.name)
        if named is None:
            raise Rejected("not_allowed", f"This user may not access {body.name!r}.", status=404)
        key, client_id = named.key, self._client_id(caller, body.device)
        entries = tuple(
            QueuedEvent(one.seq, EventId(one.id), 0, EVENT, 0, b"", None, one.isTried)
            for one in body.events
        )

        async def plan(log: Log) -> AggregateRepair:
            first = entries[0].client_seq
            owners = await owners_of(log, key, client_id=client_id, first=first)
            return plan_repair(0, key, entries, owners=owners, reported=body.highest)

        repair = await self._run_on_log(plan)
        stuck = repair.stuck_at
        return _json(
            {
                "device": body.device,
                "highest": repair.highest_seq,
                "landed": repair.synced,
                "renumber": repair.renumber,
                "rejected": stuck
                and EventRejection(stuck, "outcome_unknown", UNKNOWN_OUTCOME_REASON)._asdict(),
            }
        )

    # --- identities and names ---

    async def _resolve_name(self, caller: Any, claimed: str, name: str) -> ResolvedName | None:
        user = _identity(caller)
        if claimed != user:
            raise _bad_request(
                f"You are signed in as {user!r}, but this queue belongs to {claimed!r}."
            )
        found = await _value(self._key(caller, name))
        if found is None or found is False:
            return None
        if isinstance(found, Ref):
            address = self._locate(found)
            return ResolvedName(address.key, address)
        if isinstance(found, AggregateKey):
            return ResolvedName(found, None)
        raise ConfigurationError(
            f"The key function of store.browser_sync() returned {found!r}. It must return "
            "an aggregate such as lists[name], an AggregateKey, or None to deny access."
        )

    def _client_id(self, caller: Any, device: UUID) -> ClientId:
        """Return the client id that identifies one user's browser as a writer in the event log.

        The id is derived from both the user and the device, so another user cannot impersonate that
        browser.
        """
        return ClientId(self._id("browser", f"{_identity(caller)}\n{device}"))

    def _id(self, what: str, text: str) -> UUID:
        return uuid5(self._names.client_id, f"{what}\n{text}")


async def _append_applicable(
    executor: Executor,
    address: Address,
    run: Run,
    client_id: ClientId,
    send: Callable[..., Awaitable[AppendResult]],
) -> AppendResult | EventRejection:
    """Append a browser's uploaded events to the log, stopping at the first one that fails.

    An event for which ``evolve`` raises is not stored, because the aggregate could then no longer be
    loaded.

    Return the result of the write, or an ``EventRejection`` if the first event fails.
    """
    if (held := await executor.locks.acquire([run.key], timeout_s=WRITE_S)) is None:
        raise unavailable("Other browsers are writing to the aggregate.")
    try:
        for _ in range(_CONFLICTS_MAX):
            latest = await executor.read_latest(run.key)
            applicable, error = _try_events(executor, latest.state, run)
            if applicable:
                with suppress(VersionConflictError):
                    return await send(
                        run._replace(entries=applicable), expected_version=latest.version
                    )
                continue
            seq, name = run.first, address.aggregate.name
            if await owners_of(executor.log, run.key, client_id=client_id, first=seq, last=seq):
                # The sequence is taken, so this write only determines which event holds it.
                return await send(run._replace(entries=run.entries[:1]))
            log_exception(
                _LOGGER, error, "Rejected a browser's event of %s", name, level=logging.WARNING
            )
            detail = f"The event cannot be applied to the current state of the {name}."
            return EventRejection(seq, "event_not_applicable", detail)
    except Rejected as rejection:  # the aggregate was erased
        return EventRejection(run.first, rejection.code, rejection.detail)
    finally:
        executor.locks.release(held)
    raise unavailable("The aggregate is being modified concurrently.")


def _try_events(
    executor: Executor, state: Folded, run: Run
) -> tuple[tuple[QueuedEvent, ...], Exception | None]:
    for index, entry in enumerate(run.entries):
        try:
            state = executor.folder.fold(state, entry.event(), run.key)
        except (ConfigurationError, UndecodableEventError) as error:
            return run.entries[:index], error
    return run.entries, None


def _identity(caller: Any) -> str:
    if is_anonymous(caller):
        raise HTTPException(401, "Authentication is required.")
    return name_of(caller)


def _entry(sent: SentEvent, value: bytes, *, is_tried: bool) -> QueuedEvent:
    return QueuedEvent(sent.seq, EventId(sent.id), sent.ms, EVENT, 0, value, None, is_tried)


def _encode(address: Address, name: str, data: Any, user: str) -> bytes:
    """Return the bytes that a command would store for a browser's event."""
    aggregate = address.aggregate
    if (kind := aggregate._events.get(name)) is None:
        raise Rejected("unknown_event", f"A {aggregate.name} has no event {name!r}.")
    try:
        return aggregate._encode(load_value(kind, data), address.id, address.tenant, user)
    except (TypeError, ValueError, OverflowError) as error:
        raise Rejected("invalid_event", str(error)) from None


def _data(sent: SentEvent) -> Any:
    """Parse an event's data strictly. It is stored as it is, and every later reader must accept it."""
    try:
        return parse_json(bytes(sent.data))
    except NotExactError as e:
        raise Rejected("invalid_event", str(e)) from None


def _require_none(result: object) -> None:
    """Raise if ``check`` returned a value. Even ``True`` raises, since a predicate may deny with ``None``."""
    if result is not None:
        raise ConfigurationError(
            f"The check function of store.browser_sync() returned {type(result).__name__}, so the event "
            "was not stored. Return None to accept an event, and raise Rejected to reject it."
        )


async def _value(found: Any) -> Any:
    return await found if inspect.isawaitable(found) else found


async def _body(request: Request, kind: type[T]) -> T:
    # Requiring this content type forces a CORS preflight for cross-site requests.
    if not request.headers.get("content-type", "").startswith("application/json"):
        raise Rejected(
            "unsupported_media_type", "The Content-Type must be application/json.", status=415
        )
    data = bytearray()
    try:
        async for chunk in request.stream():
            data += chunk
            if len(data) > BODY_BYTES_MAX:
                raise Rejected(
                    "too_large",
                    f"The request body must not exceed {BODY_BYTES_MAX} bytes.",
                    status=413,
                )
    except ClientDisconnect:
        raise _bad_request(
            "The client disconnected before the request body was complete."
        ) from None
    try:
        return msgspec.json.decode(data, type=kind)
    except (msgspec.DecodeError, RecursionError) as e:
        raise _bad_request(str(e)) from None


def _bad_request(detail: str) -> Rejected:
    return Rejected("bad_request", detail, status=400)


async def _translate_errors(pending_response: Awaitable[Response]) -> Response:
    try:
        return await pending_response
    except (ConfigurationError, Problem):
        raise
    except LandedError as e:
        raise unavailable(str(e)) from e


async def _render_rejection(_request: Request, error: Exception) -> Response:
    assert isinstance(error, Problem)
    status = 503 if error.retryable else error.status
    return Response(error.document(), status, error.headers, PROBLEM_TYPE)


def _write_response(
    body: SentEvents,
    landed: int,
    rejection: EventRejection | None,
    *,
    regressed: int | None = None,
) -> Response:
    document: dict[str, Any] = {"device": body.device, "landed": landed}
    if rejection is not None:
        document["rejected"] = rejection._asdict()
    if regressed is not None:
        document["regressed"] = regressed
    return _json(document)


def _json(document: object) -> Response:
    return Response(
        msgspec.json.encode(document),
        media_type="application/json",
        headers={"Cache-Control": "no-store"},
    )
