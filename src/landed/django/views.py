"""``@landed.once`` on a Django view, in Django's own transaction unless Landed was given a database."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from typing import Any

from django.core.handlers.exception import response_for_exception
from django.db import connection, transaction
from django.http import Http404, HttpRequest, HttpResponse, HttpResponseBase, JsonResponse
from django.http.request import RawPostDataException
from sqlalchemy import URL, Engine, create_engine, event
from sqlalchemy.orm import Session
from sqlalchemy.pool import NullPool

from landed._internal.errors import PROBLEM_TYPE, ConfigurationError, Rejected
from landed._internal.fingerprint import join_parts
from landed.idempotency.checks import no_stream
from landed.idempotency.guard import StoredResponse
from landed.idempotency.models import create_tables, request_fingerprint
from landed.idempotency.once import OnceFunction
from landed.idempotency.transaction import remember_tables


class _RolledBackError(Exception):
    """The view returned an error response from a transaction that Django marked for rollback."""

    def __init__(self, response: StoredResponse) -> None:
        super().__init__(response.status)
        self.response = response


def answer(
    once: OnceFunction,
    caller: Callable[..., Any] | str,
    args: tuple[Any, ...],
    given: dict[str, Any],
) -> Any:
    """Answer a request of Django; the view's arguments are as Django gives them."""
    request: HttpRequest = args[0]
    names = [parameter.name for parameter in once.parameters]
    given = {**dict(zip(names, args, strict=False)), **given}
    made: list[Any] = []

    def answer_of(returned: Any) -> StoredResponse:
        is_response = isinstance(returned, HttpResponseBase)
        response = returned if is_response else JsonResponse(returned, safe=False)
        if response.streaming:
            raise no_stream(once.function)
        if hasattr(response, "render"):  # a template's, which is rendered late
            response.render()
        made.append(response)
        return StoredResponse.of_headers(response.status_code, response.content, response.items())

    def answer_of_returned(returned: Any) -> StoredResponse:
        stored = answer_of(returned)
        if once.is_djangos and transaction.get_rollback():
            # Django would undo rows and key without a word, and send this answer all the same.
            if stored.status >= 400:
                raise _RolledBackError(stored)
            raise ConfigurationError(
                f"{once.function.__name__} answers {stored.status}, but Django will roll its changes "
                "back: catch a database error around `with transaction.atomic():`, and call "
                "set_rollback(True) within such a block, so that only the block is undone"
            )
        return stored

    def refusal_of(error: Exception) -> StoredResponse | None:
        if isinstance(error, _RolledBackError):
            return error.response
        if isinstance(error, Http404):
            return answer_of(response_for_exception(request, error))
        return answer_of(_problem(error)) if isinstance(error, Rejected) else None

    try:
        fingerprint = request_fingerprint(
            request.method or "",
            request.path,
            request.META.get("QUERY_STRING", ""),
            request.headers.get("content-type", ""),
            _body(request),
            host=request.headers.get("host", ""),
        )
        who = caller(request) if callable(caller) else caller
        asked = once.http_request(who, request.headers.items(), fingerprint, given)
        with _session() if once.is_djangos else nullcontext() as session:
            result = once.run(asked, given, answer_of_returned, refusal_of, session=session)
    except Rejected as refused:
        return _problem(refused)
    kept = result.response
    if result.is_replayed:
        response = HttpResponse(kept.body, kept.content_type or None, kept.status)
        for name, value in kept.headers:
            response[name] = value
    else:
        response = made[-1]
    response["Idempotent-Replayed"] = "true" if result.is_replayed else "false"
    return response


def is_request(once: OnceFunction, args: tuple[Any, ...]) -> bool:
    """Say whether Django calls, and not the program itself.

    Raises:
        ConfigurationError: Django REST framework does, which answers its requests by itself.
    """
    if args and isinstance(getattr(args[0], "_request", None), HttpRequest):
        raise ConfigurationError(
            f"{once.function.__name__} gets a request of Django REST framework: write @landed.once above "
            "@api_view"
        )
    return bool(args) and isinstance(args[0], HttpRequest)


def _body(request: HttpRequest) -> bytes:
    """The raw body; of a form that a middleware has read, its fields."""
    try:
        return bytes(request.body)
    except RawPostDataException:
        parts = [part.encode() for name, values in request.POST.lists() for part in [name, *values]]
        for name, files in request.FILES.lists():
            for file in files:
                parts += [name.encode(), (file.name or "").encode(), file.read()]
                file.seek(0)
        return join_parts(parts)


def _problem(refused: Rejected) -> HttpResponse:
    return HttpResponse(refused.document(), PROBLEM_TYPE, refused.status, headers=refused.headers)


def database_url() -> URL:
    """Where the project's rows are. Ask late: while tests run, they have a database of their own."""
    told = connection.settings_dict
    port = told.get("PORT")
    return URL.create(
        {"postgresql": "postgresql+psycopg"}.get(connection.provider, connection.provider),
        told.get("USER") or None,
        told.get("PASSWORD") or None,
        told.get("HOST") or None,
        int(port) if port else None,
        str(told["NAME"]),
        {n: v for n, v in told.get("OPTIONS", {}).items() if isinstance(v, str)},
    )


# --- Django's own transaction ---------------------------------------------------------------------


@contextmanager
def _session() -> Iterator[Session]:
    """A session within ``transaction.atomic()``: what it commits is a savepoint there."""
    engine = _engine(connection.provider)
    if not connection.in_atomic_block:  # a test's block would take the tables away again
        _prepare(engine)
    with (
        transaction.atomic(),
        engine.connect() as conn,
        conn.begin(),
        Session(conn) as session,
    ):
        before = len(connection.run_on_commit)

        @event.listens_for(conn, "rollback_savepoint")
        def _undone(*_: object) -> None:
            """Tell Django, which knows nothing of this savepoint."""
            del connection.run_on_commit[before:]
            transaction.set_rollback(False)

        yield session


@functools.cache
def _engine(provider: str) -> Engine:
    """SQLAlchemy on the connection that Django has open in this thread."""
    is_sqlite = provider == "sqlite"
    return create_engine(
        "sqlite://" if is_sqlite else "postgresql+psycopg://",
        creator=lambda: _Borrowed(connection.connection),
        poolclass=NullPool,
        **({} if is_sqlite else {"use_native_hstore": False}),
    )


@functools.cache
def _prepare(engine: Engine) -> None:
    with transaction.atomic(), engine.connect() as conn:
        create_tables(conn)
    remember_tables(engine)


class _Borrowed:
    """A driver's connection whose transaction is Django's to end."""

    def __init__(self, real: Any) -> None:
        object.__setattr__(self, "_real", real)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._real, name, value)

    def commit(self) -> None:
        """Django does, when the view has ended."""

    def rollback(self) -> None:
        """Django does, if the view raises."""

    def close(self) -> None:
        """Django keeps it open."""
