"""The ASGI application that a program mounts: where vendors deliver, and the page of what needs a person."""

from __future__ import annotations

import asyncio
import inspect
import json
import logging
import secrets
import signal
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, MutableMapping, Sequence
from ipaddress import ip_address
from pathlib import Path
from typing import Any, Final, Literal, TypeVar
from urllib.parse import urlsplit
from uuid import UUID, uuid4, uuid5

from sqlalchemy import Connection
from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, PlainTextResponse, Response, StreamingResponse

from landed._internal.keys import get_encryption_keys
from landed._internal.static_files import PAGE_HEADERS, shared_files, static_file
from landed._internal.task_errors import ActionRejectedError
from landed.dashboard.events import Events
from landed.db.connection import transact
from landed.inbox.source import Intake
from landed.ops.audit import Action, audit_timelines
from landed.ops.dry_run import again, foresee
from landed.ops.incidents import IncidentList, metrics
from landed.ops.replay import RunContext
from landed.ops.resolution import ReasonMissingError, ResolutionRequest, decide
from landed.ops.timeline import load_timelines, subjects_named, subjects_of

# --- What changes while a person looks: server-sent events, read from the records every other second.

Json = dict[str, Any]
_BY_ITSELF: Final = {"at": None, "by": "It", "resolution": "has ended by itself", "reason": ""}
Read = Callable[[Callable[[IncidentList], Any]], Awaitable[Any]]
"""Reads from the records, in a transaction of its own."""

_PAUSE_S: Final = 2.0
_DEVELOPERS_PAUSE_S: Final = 0.5
_TICK_S: Final = 0.25
"""How soon the stream ends when the server stops."""
_LENGTH_S: Final = 15.0
"""How long one answer goes on; then the page asks again. A server that does not say that it stops waits for it."""


class Live:
    """One open page.

    Args:
        read: from the records.
        events: what arrives, in development; None elsewhere.
    """

    def __init__(self, read: Read, events: Events | None) -> None:
        self._read = read
        self._events = events
        self._open: dict[str, Json] = {}
        """What needs a person, as it was a moment ago, by its id."""
        self._arrived: dict[str, Json] = {}

    async def lines(self) -> AsyncIterator[str]:
        """The stream. The page has read everything a moment ago, so the first round tells nothing."""
        yield "retry: 1000\n\n"
        pause_s = _PAUSE_S if self._events is None else _DEVELOPERS_PAUSE_S
        for round_ in range(int(_LENGTH_S / pause_s)):
            entries = await self._read(self._entries)
            events = await self._events.read() if self._events else []
            told = [("incident", one) for one in _news(self._open, entries)]
            told += [("event", one) for one in _news(self._arrived, events)]
            for kind, document in told if round_ else ():
                yield f"event: {kind}\ndata: {json.dumps(document)}\n\n"
            yield ": still here\n\n"
            for _ in range(int(pause_s / _TICK_S)):
                if server_stops():
                    return
                await asyncio.sleep(_TICK_S)

    def _entries(self, todo: IncidentList) -> list[Json]:
        """What needs a person now, and how that ended which did a moment ago."""
        entries, _ = todo.page()
        there = {entry["id"] for entry in entries}
        gone = [self._open.pop(id) for id in list(self._open) if id not in there]
        return entries + [
            todo.after_all(one["id"]) or {**one, "version": todo.now_us, "ended": _BY_ITSELF}
            for one in gone
        ]


def _news(known: dict[str, Json], found: list[Json]) -> list[Json]:
    """What is another than it was; what has ended is told once."""
    news = [one for one in found if _plain(known.get(one["id"], {})) != _plain(one)]
    known.update({one["id"]: one for one in found if not one.get("ended")})
    return news


def _plain(document: Json) -> Json:
    return {**document, "version": 0}


def server_stops() -> bool:
    """Whether the web server was told to stop. It waits for open answers, and tells nobody.

    uvicorn takes the signal by a method of the server, which has the answer.
    """
    server = getattr(signal.getsignal(signal.SIGTERM), "__self__", None)
    return bool(getattr(server, "should_exit", False))


# --- The ASGI application that a program mounts: where vendors deliver, and the page of what needs a person.

R = TypeVar("R")
Scope = MutableMapping[str, Any]

_LOG: Final = logging.getLogger("landed")
_CLOSED: Final = "For staff only: landed.asgi(auth=…) says who that is."
_PAGES: Final = {"": "index.html"}
_DEVELOPERS_PAGES: Final = {**_PAGES, "dev": "dev.html"}


class Dashboard:
    """``POST /VENDOR`` takes deliveries; everything else is the page's.

    Args:
        intake: The application's webhook sources and runtime.
        auth: who may see the page.
        only: serve one of the two.
        queues: files of devices' queues on this machine, whose refused events are listed as well.
    """

    def __init__(
        self,
        intake: Intake,
        *,
        auth: Callable[[Request], object] | None,
        only: Literal["webhooks", "dashboard"] | None,
        queues: Sequence[str | Path] = (),
    ) -> None:
        self._devices = None
        if queues:
            from landed.log.integration.devices import DeviceQueues  # noqa: PLC0415  # loads the log

            self._devices = DeviceQueues(queues)
        self._name = intake.runtime.name
        self._intake = intake
        self._runtime = intake.runtime
        self._auth = auth
        self._only = only
        self._pages = _DEVELOPERS_PAGES if intake.runtime.is_dev else _PAGES

    async def __call__(
        self,
        scope: Scope,
        receive: Callable[[], Awaitable[Scope]],
        send: Callable[[Scope], Awaitable[None]],
    ) -> None:
        if scope["type"] != "http":
            return
        path = scope["path"].removeprefix(scope.get("root_path", "")).strip("/")
        if path in self._intake.sources and self._only != "dashboard":
            receiving = await self._intake.app()
            await receiving(scope, receive, send)
        elif self._only == "webhooks":
            await PlainTextResponse("nobody delivers here", 404)(scope, receive, send)
        else:
            try:
                response = await self._page(Request(scope, receive), path)
            except ClientDisconnect:
                return  # in the middle of its request: there is nobody to answer
            response.headers.update(PAGE_HEADERS)
            await response(scope, receive, send)

    async def _page(self, request: Request, path: str) -> Response:
        who = await self._who(request)
        if who is None:
            return PlainTextResponse(_CLOSED, 403)
        if request.method == "POST":
            return await self._pressed(request, path.split("/"), who)
        asked = request.query_params
        match path.split("/"):
            case ["metrics"]:
                total = await self._read(lambda t: t.total())
                return PlainTextResponse(metrics(total), media_type="text/plain; version=0.0.4")
            case ["api", "incidents"]:
                after = asked.get("after", "")
                return JSONResponse(await self._read(lambda t: t.document(self._name, who, after)))
            case ["api", "incidents", id, "items"]:
                await self._looked(who, lambda conn: subjects_of(conn, id))
                return JSONResponse(await self._read(lambda t: t.items(id, asked.get("after", ""))))
            case ["api", "find"]:
                text = asked.get("q", "").strip()
                await self._looked(who, lambda conn: subjects_named(conn, text))
                return JSONResponse({"found": await self._read(lambda t: t.find(text))})
            case ["api", "events"] if self._runtime.is_dev:
                told = {"app": self._name, "total": await self._read(lambda t: t.total())}
                return JSONResponse({**await Events(self._intake).all(), **told})
            case ["api", "live"]:
                live = Live(self._read, Events(self._intake) if self._runtime.is_dev else None)
                return StreamingResponse(live.lines(), media_type="text/event-stream")
            case _:
                name = self._pages.get(path) or path.removeprefix("static/")
                found = static_file(name, shared_files())
        if found is None:
            return PlainTextResponse("there is no such page", 404)
        return Response(found.data, media_type=found.kind)

    async def _pressed(self, request: Request, path: list[str], who: str) -> Response:
        """A button, or in development an event to be made."""
        if not _is_from_here(request):
            return JSONResponse({"title": "Only this page may press its buttons"}, 403)
        key = request.headers.get("idempotency-key") or secrets.token_hex(8)
        try:
            wish = await request.json()
            match path:
                case ["api", "incidents", id]:
                    resolution = ResolutionRequest(
                        action=wish["action"],
                        reason=wish.get("reason", "").strip(),
                        actor=who,
                        key=key,
                        seen_us=int(wish["version"]),
                        approver=wish.get("approver", "").strip() or None,
                        no_approver=wish.get("no_approver") is True,
                    )
                    status, told = await self._decided(id, resolution)
                case ["api", "handled", id]:
                    why = wish.get("reason", "").strip()
                    status, told = await self._handled(UUID(id), who, why, key)
                case ["api", "events"] if self._runtime.is_dev:
                    status, told = await Events(self._intake).send(wish, key)
                case ["api", "events", id, "again"] if self._runtime.is_dev:
                    status, told = await Events(self._intake).again(id)
                case _:
                    status, told = 404, {"title": "there is no such button"}
        except (ValueError, KeyError, TypeError, AttributeError):
            status, told = 400, {"title": "this is not what a button of this page sends"}
        return JSONResponse(told, status)

    async def _decided(self, id: str, resolution: ResolutionRequest) -> tuple[int, Json]:
        await asyncio.to_thread(self._runtime.prepare)
        runtime = self._runtime

        def work(conn: Connection) -> Json:
            db = runtime.app_context.on(conn)
            return decide(db, runtime.registry, id, resolution, self._devices)

        try:
            entry = await asyncio.to_thread(transact, runtime.engine, work)
        except ReasonMissingError as e:
            return 422, {"title": str(e)}
        except ActionRejectedError as e:
            return 409, {"title": str(e), "incident": await self._read(lambda t: t.after_all(id))}
        runtime.notify()
        return 200, {"incident": entry}

    async def _handled(self, id: UUID, who: str, why: str, key: str) -> tuple[int, Json]:
        """An event that was handled, to be handled again; without a reason only what that would do."""
        await asyncio.to_thread(self._runtime.prepare)
        runtime = self._runtime
        context = RunContext(
            engine=runtime.engine, app_context=runtime.app_context, registry=runtime.registry
        )
        action = Action(action_id=uuid5(id, f"{who}/{key}"), actor=who, reason=why)
        try:
            if not why:
                return 200, (await foresee(context, id)).to_json()
            await again(context, action, id)
        except ActionRejectedError as e:
            return 409, {"title": str(e)}
        runtime.notify()
        return 200, {"by": who, "reason": why}

    async def _looked(self, who: str, at: Callable[[Connection], Collection[UUID]]) -> None:
        """Write down who reads which stories, where contents are encrypted: errors may quote them."""
        if get_encryption_keys().newest is None:
            return
        await asyncio.to_thread(self._runtime.prepare)
        runtime = self._runtime
        action = Action(action_id=uuid4(), actor=who, reason="on the page")

        def note(conn: Connection) -> None:
            db = runtime.app_context.on(conn)
            told = load_timelines(db, at(conn))
            audit_timelines(db, action, {story.id: story.kind for story in told.values()})

        await asyncio.to_thread(transact, runtime.engine, note)

    async def _read(self, work: Callable[[IncidentList], R]) -> R:
        return await self._runtime.query(lambda db: work(IncidentList(db, self._devices)))

    async def _who(self, request: Request) -> str | None:
        if self._runtime.is_dev and is_local(request):
            return "you"
        found = None if self._auth is None else self._auth(request)
        return _operator_name(await found if inspect.isawaitable(found) else found)


def _operator_name(user: object) -> str | None:
    """Return the name of an authenticated user, or ``None`` for any other result of ``auth``.

    Applications deny access in many ways: with an anonymous user, a redirect or an exception object.
    So only a non-empty string or an identifiable user that is not marked as unauthenticated is accepted.
    """
    if isinstance(user, str):
        return user.strip() or None
    if not user or isinstance(user, BaseException | Response | type):
        return None
    if not hasattr(user, "is_authenticated"):
        attributes: tuple[str, ...] = ("email", "username", "id")
    elif user.is_authenticated is True:  # not a method, which would always be truthy
        attributes = ("email", "username", "id", "display_name")
    else:
        return None
    for attribute in attributes:
        name = getattr(user, attribute, None)
        if isinstance(name, str | int | UUID) and not isinstance(name, bool) and name != "":
            return str(name)
    _LOG.warning(
        "The dashboard stays closed: auth returned a %s without an email, username or id. Return the "
        "user's name as a string.",
        type(user).__name__,
    )
    return None


def _is_from_here(request: Request) -> bool:
    """Whether the page itself sent it: another site can neither send JSON nor name our host as its own.

    A program that is no browser says nothing of where it comes from, and has logged in.
    """
    headers = request.headers
    is_json = headers.get("content-type", "").partition(";")[0].strip() == "application/json"
    origin = headers.get("origin")
    is_same_host = origin is None or urlsplit(origin).netloc == headers.get("host")
    return (
        is_json and is_same_host and headers.get("sec-fetch-site", "same-origin") == "same-origin"
    )


def is_local(request: Request) -> bool:
    """Whether it was sent on this machine, by a name that no other site can take."""
    ends = (request.client, request.scope.get("server"))
    if request.url.hostname not in ("127.0.0.1", "localhost", "::1") or None in ends:
        return False
    try:
        return all(ip_address(end[0]).is_loopback for end in ends if end)
    except ValueError:
        return False
