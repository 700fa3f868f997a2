"""Keeps a duplicate request from saving ``flask.session``.

A duplicate read the session before the original request saved it. Flask-Session saves on every request, and
so does Flask for a permanent session, which would bring back a basket that the original has emptied.
"""

from __future__ import annotations

from typing import Any, Final

import flask

_IS_DUPLICATE: Final = "landed_is_duplicate"
_HIDDEN: Final = "landed_hidden_session"


def guard_sessions(app: flask.Flask) -> None:
    """Add the hooks that ``discard_session`` needs."""
    app.after_request_funcs[None].insert(0, _hide_session)  # the first one runs last
    flask.request_finished.connect(_show_session, app)


def discard_session() -> None:
    """Do not save the current request's session, unless the request has begun it."""
    if flask.has_request_context():
        setattr(flask.request, _IS_DUPLICATE, True)


def _hide_session(response: Any) -> Any:
    """Replace a duplicate's session with the null session, which Flask does not save."""
    app, request = flask.current_app, flask.request
    if not hasattr(request, _IS_DUPLICATE):
        return response
    cookie = request.cookies.get(app.session_interface.get_cookie_name(app))
    state, name = find_session()
    if cookie is not None and str(getattr(state[name], "sid", "")) in cookie:
        if getattr(state[name], "accessed", False):
            response.vary.add("Cookie")
        setattr(request, _HIDDEN, state[name])
        state[name] = app.session_interface.make_null_session(app)
    return response


def _show_session(_app: flask.Flask, **_: object) -> None:
    """Put the session back for the teardown functions."""
    if hasattr(flask.request, _HIDDEN):
        state, name = find_session()
        state[name] = getattr(flask.request, _HIDDEN)


def find_session() -> tuple[dict[str, Any], str]:
    """Return the attributes of the request's context, and the name of the session among them."""
    state = vars(flask.globals.request_ctx._get_current_object())
    return state, "_session" if "_session" in state else "session"
