"""``@landed.once`` on a Flask view: Flask's request in, its answer out."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

import flask
from werkzeug.exceptions import HTTPException

from landed._internal.errors import PROBLEM_TYPE, Rejected, is_final
from landed._internal.fingerprint import join_parts
from landed.idempotency.checks import no_stream
from landed.idempotency.guard import StoredResponse
from landed.idempotency.models import request_fingerprint
from landed.idempotency.once import OnceFunction


def answer(once: OnceFunction, caller: Callable[..., Any] | str, given: dict[str, Any]) -> Any:
    """Answer the request that Flask is at; ``given`` are the view's arguments."""
    request, app = flask.request, flask.current_app
    made: list[Any] = []

    def answer_of(returned: Any) -> StoredResponse:
        response = app.make_response(returned)
        if response.is_streamed:
            raise no_stream(once.function)
        made.append(response)
        return StoredResponse.of_headers(
            response.status_code, response.get_data(), response.headers
        )

    def refusal_of(error: Exception) -> StoredResponse | None:
        is_no = isinstance(error, HTTPException) and is_final(error.code or 500)
        if not is_no and not isinstance(error, Rejected):
            return None
        try:
            told = app.handle_user_exception(error)
            return answer_of(told.get_response() if isinstance(told, HTTPException) else told)
        except Rejected as refused:  # the application has no handler of its own
            return answer_of(_problem(refused))

    try:
        fingerprint = request_fingerprint(
            request.method,
            request.path,
            request.query_string.decode("latin-1"),
            request.content_type or "",
            _body(),
            host=request.host,
        )
        who = caller() if callable(caller) else caller
        asked = once.http_request(who, request.headers, fingerprint, given)
        result = once.run(asked, given, answer_of, refusal_of)
    except Rejected as refused:
        return _problem(refused)
    kept = result.response
    if result.is_replayed:
        headers = [*kept.headers, ("Content-Type", kept.content_type)]
        response = flask.Response(kept.body, kept.status, headers)
    else:
        response = made[-1]
    response.headers["Idempotent-Replayed"] = "true" if result.is_replayed else "false"
    return response


def is_asked() -> bool:
    """Say whether this thread answers a request of Flask."""
    return bool(flask.has_request_context())


def is_routed(function: Callable[..., Any], places: Iterable[Any]) -> bool:
    """Say whether one of these is an application or blueprint that calls the function by itself."""
    for place in places:
        if issubclass(type(place), flask.Flask) and function in place.view_functions.values():
            return True
        if issubclass(type(place), flask.Blueprint):
            cells = [cell for later in place.deferred_functions for cell in later.__closure__ or ()]
            if any(cell.cell_contents is function for cell in cells):
                return True
    return False


def _body() -> bytes:
    """The raw body; of a form that was read before, its fields."""
    request = flask.request
    if raw := request.get_data():
        return bytes(raw)
    parts = [part.encode() for field in request.form.items(multi=True) for part in field]
    for name, file in request.files.items(multi=True):
        parts += [name.encode(), (file.filename or "").encode(), file.read()]
        file.seek(0)
    return join_parts(parts) if parts else b""


def _problem(refused: Rejected) -> Any:
    headers = {**refused.headers, "Content-Type": PROBLEM_TYPE}
    return flask.Response(refused.document(), refused.status, headers)
