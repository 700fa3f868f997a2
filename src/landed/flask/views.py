"""``@landed.once`` on a Flask view. Flask handles the request as usual, while Landed holds back the commit.

The view's return value passes through its outer decorators, and its exceptions reach the error handlers.
The resulting response is stored before the application's ``after_request`` functions run, because those
also run for a retry. If the session has uncommitted writes by then, the commit waits for the teardown.
"""

from __future__ import annotations

import copy
import functools
import inspect
import logging
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from typing import Any, Final

import flask
from jinja2 import TemplateNotFound
from sqlalchemy import Connection, event
from sqlalchemy.orm import Session
from werkzeug.exceptions import HTTPException
from werkzeug.local import LocalProxy
from werkzeug.routing import BuildError

from landed._internal.errors import (
    PROBLEM_TYPE,
    ConfigurationError,
    Problem,
    Rejected,
    StorageError,
)
from landed._internal.sql import is_write
from landed.db.sessions import Begun, recording_sessions
from landed.flask.contexts import sharing
from landed.flask.keys import Caller, find_form, fingerprint_request, resolve_caller
from landed.flask.sessions import discard_session, find_session, guard_sessions
from landed.idempotency import views
from landed.idempotency.checks import stream_error
from landed.idempotency.guard import StoredResponse
from landed.idempotency.models import (
    SAFE_METHODS,
    database_busy,
)
from landed.idempotency.once import OnceFunction, require_caller
from landed.idempotency.transaction import IdempotentRequest, IdempotentTransaction, is_transient

_EXTENSION: Final = "landed.once"
_EXCHANGE: Final = "landed_exchange"
_WAITING: Final = "landed.waiting"
_OF_ONE_RESPONSE: Final = frozenset(
    {
        "content-encoding",
        "content-length",
        "content-type",
        "etag",
        "idempotent-replayed",
        "set-cookie",
    }
)
_VIEW_METHODS: Final = ("dispatch_request", "get", "post", "put", "patch", "delete")
_LOGGER: Final = logging.getLogger("landed")


def install(app: flask.Flask) -> None:
    """Add the request hooks for ``@landed.once`` views to a Flask app, unless already added."""
    if _EXTENSION in app.extensions:
        return
    app.extensions[_EXTENSION] = True
    app.wsgi_app = _TeardownMiddleware(app)
    guard_sessions(app)
    flask.request_started.connect(_start_exchange, app)
    flask.before_render_template.connect(_observe_forms, app)
    flask.got_request_exception.connect(_roll_back_unhandled, app)
    flask.request_tearing_down.connect(_end_exchange, app)
    app.register_error_handler(_SkipView, _SkipView.get_response)
    if Problem not in app.error_handler_spec[None][None]:
        app.register_error_handler(Problem, _problem)


def find_exchange(once: OnceFunction) -> Exchange | None:
    """Return the current Flask request's idempotency state if ``once`` is running as the view.

    Return ``None`` otherwise, for example outside a request.

    Raises:
        ConfigurationError: ``landed.init_app(app)`` was not called, or the view has another
            decorator below ``@landed.once``, which a retry would skip.
    """
    if not flask.has_request_context():
        return None
    app, request = flask.current_app, flask.request
    view = app.view_functions.get(request.endpoint)
    is_view = _leads_to(view, getattr(once.function, "__func__", once.function))
    if callable(once.key) and not is_view:
        return None  # for example, a task that the view runs eagerly
    if _EXTENSION not in app.extensions:
        raise ConfigurationError(
            f"{once.function.__name__} is an idempotent view, but Landed is not installed in its "
            "application. Call landed.init_app(app)."
        )
    exchange: Exchange | None = getattr(request, _EXCHANGE, None)
    if exchange is None:
        return None
    if exchange.once is not None:
        if not is_view:
            return None
        views.check_nesting(exchange.once, once)  # an override calls super()
        return exchange
    check_innermost(once.function)
    if view_class := getattr(view, "view_class", None):
        name = once.function.__name__
        handlers = [] if name == "dispatch_request" else [request.method.lower()]
        views.check_callers(view_class, handlers, name)
    if once.function.__qualname__.endswith(".as_view.<locals>.view"):  # `decorators = [once]`
        for name in ("dispatch_request", request.method.lower()):
            check_innermost(getattr(view.view_class, name, None))
    return exchange


def check_innermost(function: Any) -> None:
    """Raise ``ConfigurationError`` if another decorator is written below ``@landed.once``.

    A retry skips the wrapped function, so it would also skip that decorator's access checks.
    """
    if hasattr(function, "__wrapped__"):
        raise ConfigurationError(
            f"{function.__name__} has a decorator below @landed.once. A retry would skip it, so it could "
            "bypass a login or permission check. Write @landed.once directly above `def`."
        )


def is_routed(function: Callable[..., Any], places: Iterable[Any]) -> bool:
    """Return whether any Flask app or blueprint in ``places`` has ``function`` as a view.

    Only ``function`` itself counts, not a wrapper that a decorator put around it.
    """
    for place in places:
        if issubclass(type(place), flask.Flask) and function in place.view_functions.values():
            return True
        if issubclass(type(place), flask.Blueprint) and any(
            value is function for later in place.deferred_functions for value in _closure(later)
        ):
            return True
    return False


class _SkipView(HTTPException):  # type: ignore[misc]
    """An exception that makes Flask send a given response, such as a stored one.

    It is raised rather than returned, because the view's decorators expect its own return value. They
    or an error handler may catch it, so ``Exchange.restore_skip`` has the last word.
    """


class Exchange:
    """The idempotency state of one Flask request: its transaction and its response."""

    def __init__(self) -> None:
        self.once: OnceFunction | None = None
        """The idempotent view, once it has been called."""
        self.is_invalid = False
        """A form has failed validation."""
        self._session: Session | None = None
        self._waiting: list[Exchange] | None = flask.request.environ.pop(_WAITING, None)
        """The middleware's exchanges. ``None`` if the application dispatches the request itself."""
        self._cleanup = ExitStack()
        self._transaction: IdempotentTransaction | None = None
        self._error: Exception | None = None
        self._response = StoredResponse(500)
        self._skip: Any = None
        """The response that is sent instead of the view's."""
        self._has_key = self._is_running = False
        self._calls = 0
        self._count_replay: Callable[[], None] = lambda: None
        self._restore_cookie: Callable[[], None] = lambda: None
        self.outer_sessions: set[Session] = set()
        """Sessions whose transaction began before the request, such as a test's."""

    # --- The view ---------------------------------------------------------------------------------

    @contextmanager
    def calling(
        self, once: OnceFunction, caller: Caller, arguments: dict[str, Any]
    ) -> Iterator[dict[str, Any]]:
        """Lock the idempotency key, and run the block (the view's call) in one transaction.

        Yield extra keyword arguments for the view: ``{"db": session}`` if it has such a parameter.
        For a retry or a rejected request, raise ``_SkipView`` with the response instead.
        """
        if self._skip is not None:  # a decorator calls the view again
            raise _SkipView(response=self._skip)
        if self._is_running:
            yield {} if once.session is None else {once.session: self._session}
            return
        self.once, self._is_running = once, True
        is_safe = flask.request.method in SAFE_METHODS
        block = self._without_key(once) if is_safe else self._with_key(once, caller, arguments)
        try:
            with block as given:
                yield given
        except _SkipView as skip:
            self._skip = copy.deepcopy(skip.response)  # whoever catches it may change it
            raise
        finally:
            self._is_running = False

    @contextmanager
    def _with_key(
        self, once: OnceFunction, caller: Caller, arguments: dict[str, Any]
    ) -> Iterator[dict[str, Any]]:
        if self._waiting is not None:
            self._waiting.append(self)
        if self._transaction is not None:  # a decorator calls the view again
            self._transaction.check_repeatable(once.function.__name__)
        transaction, self._error = self._transaction or self._begin(once, caller, arguments), None
        try:
            with transaction.running(once.function.__name__), sharing(transaction.session):
                yield {} if once.session is None else {once.session: transaction.session}
            if once.session is not None:
                transaction.commit_session(is_borrowed=False)
        except Exception as e:
            self._error = e
            if (replacement := self._replacement_for(e)) is not None:
                self.close()
                raise _SkipView(response=replacement) from e
            if once.session is not None and _is_redirect(e):
                transaction.commit_session(is_borrowed=False)
            elif once.session is not None:
                transaction.session.rollback()
            raise
        finally:
            self._calls += 1
            flask.after_this_request(functools.partial(self._after_view, once, self._calls))

    @contextmanager
    def _without_key(self, once: OnceFunction) -> Iterator[dict[str, Any]]:
        expects_key = views.expects_key(once) or _has_only_safe_methods()
        if once.session is None and not expects_key:
            yield {}
            return
        with self._cleanup:
            self._session = session = self._open_session(once)
            with _refusing_writes(once, session) if expects_key else nullcontext():
                yield {} if once.session is None else {once.session: session}
            if once.session is not None and session.in_transaction():
                session.commit()

    def _open_session(self, once: OnceFunction) -> Session:
        if once.store.scoped is not None:
            return once.store.scoped()
        if once.store.is_async:
            raise ConfigurationError(
                f"{once.function.__name__} is a Flask view, which cannot use an AsyncSession. Give Landed "
                "a synchronous sessionmaker, or Flask-SQLAlchemy's db."
            )
        once.reject_own_session()
        session: Session = once.store.open_session(once.opens_session)
        return self._cleanup.enter_context(session)

    def _begin(
        self, once: OnceFunction, caller: Caller, arguments: dict[str, Any]
    ) -> IdempotentTransaction:
        try:
            request = self._identify(once, caller, arguments)
            if (runtime := once.store.unprepared()) is not None:
                with suppress(
                    StorageError
                ):  # if this database matters, later() reports the failure
                    runtime.prepare()
            session, wait = self._open_session(once), once.wait
            self._session = session
            # A request that is already in a transaction may hold a lock that its duplicate needs.
            if self._has_key and not session.in_transaction():
                began = time.monotonic()
                self._cleanup.enter_context(once.queue_for(request))
                wait = max(0, wait - (time.monotonic() - began))
            self._count_replay = once.count_replay
            self._transaction = transaction = IdempotentTransaction(
                session,
                auto_migrate=once.store.auto_migrate,
                is_fresh=session not in self.outer_sessions,
            )
            if transaction.begin(request, wait=wait):
                self._restore_cookie = _snapshot_cookie_session()
                return transaction
            response = self._replay()
        except Exception as e:
            if getattr(e, "code", None) in views.DUPLICATE_CODES:
                discard_session()
            response = _problem(e) if isinstance(e, Rejected) else self._replacement_for(e)
            if response is None:
                self.close()
                raise
        self.close()
        raise _SkipView(response=response)

    def _identify(
        self, once: OnceFunction, caller: Caller, arguments: dict[str, Any] | None
    ) -> IdempotentRequest:
        request, user = flask.request, resolve_caller(caller)
        if user is None and arguments is not None and "Authorization" in request.headers:
            _LOGGER.warning(
                "%s responds with 401, because caller= returned no user for a request with an "
                "Authorization header. If the view has its own authentication, pass its user: "
                "@landed.once(caller=token_auth.current_user).",
                request.endpoint,
            )
        require_caller(user)
        identity = once.http_request(
            user,
            request.headers.items(),
            fingerprint_request(request),
            None if arguments is None else {"request": request, **arguments},
            form=find_form(request),
        )
        self._has_key = identity.key is not None
        return identity

    # --- Instead of the view ----------------------------------------------------------------------

    def restore_skip(self, response: Any) -> Any:
        """Return the response of ``_SkipView`` if it was raised, whatever the application made of it."""
        return response if self._skip is None else self._skip

    def expect(self, once: OnceFunction, caller: Caller) -> None:
        """Prepare for a check before the view that a retry fails, such as "the basket is empty"."""
        restore = _snapshot_cookie_session()

        def replace(response: Any) -> Any:
            if self.once is not None or not 300 <= response.status_code < 500:
                return response
            head = StoredResponse.of_headers(response.status_code, b"", response.headers)
            if views.is_denial(head, flask.request.path, _login_urls()):
                return response
            if (replacement := self._look_up(once, caller)) is None:
                return response
            restore()  # such as the check's flash()
            return replacement

        flask.after_this_request(replace)

    def _look_up(self, once: OnceFunction, caller: Caller) -> Any:
        """Return the response to a retry, or ``None`` if the request is not one."""
        try:
            request = self._identify(once, caller, None)
        except Exception as e:  # noqa: BLE001  # `caller` may fail if the authentication has not run
            return _problem(database_busy()) if is_transient(e) else None
        if request.key is None:
            return None
        with self._cleanup:
            session = self._open_session(once)
            if not session.is_active:
                return None
            had_transaction = session.in_transaction()
            transaction = IdempotentTransaction(session, auto_migrate=once.store.auto_migrate)
            try:
                transaction.begin(request, wait=once.wait)
            except Exception as e:
                if isinstance(e, Rejected):
                    return _problem(e) if e.retryable else None
                if (replacement := self._replacement_for(e)) is None:
                    raise
                return replacement
            finally:
                if had_transaction and transaction.stored is None:
                    transaction.held.release()  # the check's own writes are not Landed's to undo
                transaction.close()
        if transaction.stored is None:
            return None
        once.count_replay()
        return _from_stored(transaction.stored)

    # --- After the view ---------------------------------------------------------------------------

    def _after_view(self, once: OnceFunction, call: int, response: Any) -> Any:
        """Store the response and commit it with the view's writes. Return the response to send.

        If the session still has uncommitted writes, the commit waits until after Flask's teardown.
        If a decorator called the view several times, only the last ``call`` counts.
        """
        if self._transaction is None or call != self._calls:
            return response
        if response.status_code >= 500 and isinstance(self._error, Rejected):
            response = _problem(self._error)  # a catch-all took it for a crash, as in Flask-RESTful
        if response.status_code >= 500:
            self.close()
            return response
        try:
            self._response = _to_stored(once, response)
        except Exception:
            self.close()
            raise
        replacement = self.finish(can_wait=self._waiting is not None)
        if replacement is None:
            response.headers["Idempotent-Replayed"] = "false"
        return response if replacement is None else replacement

    @property
    def is_open(self) -> bool:
        """Whether the request's transaction has yet to be committed or rolled back."""
        return self._transaction is not None

    def finish(self, *, can_wait: bool) -> Any:
        """Store the view's response and commit it with the view's writes, unless the view failed.

        Return ``None`` to send the view's response. Otherwise return a replacement: a 503 after a
        temporary database error, or the response of a duplicate request that finished first.
        """
        transaction = self._transaction
        assert transaction is not None
        try:
            if isinstance(self._error, Rejected) and transaction.held.has_commit:
                self._restore_cookie()
            is_stored = transaction.finish(
                self._response, self._error, can_wait=can_wait, is_invalid=self.is_invalid
            )
        except Exception as e:
            replacement = self._replacement_for(e)
            self.close()
            if replacement is None:
                raise
            return replacement
        if is_stored is None:
            return None
        replacement = None if transaction.stored is None else self._replay()
        self.close()
        return replacement

    def is_overruled_by(self, status: int) -> bool:
        """Return whether the application finally responds with a failure that the view did not.

        For example, the commit in an ``after_request`` function failed.
        """
        return status >= 500 or status >= 400 > self._response.status

    def added_headers(self, sent: Iterable[tuple[str, str]]) -> list[tuple[str, str]]:
        """Return the headers in ``sent`` that ``after_request`` functions added, such as CORS.

        They are copied to a response that replaces the view's. Cookies and headers that describe
        the body are left out.
        """
        own = {name for name, _ in self._response.headers} | _OF_ONE_RESPONSE
        return [(name, value) for name, value in sent if name.lower() not in own]

    def close(self) -> None:
        """Release the session and idempotency key, rolling back if no response was stored."""
        transaction, self._transaction = self._transaction, None
        with self._cleanup:
            if transaction is not None and not transaction.held.is_released:
                if transaction.held.has_commit or transaction.stored is not None:
                    self._restore_cookie()
                transaction.close()

    def end_request(self) -> None:
        """Roll back a transaction that is still open when Flask tears the request down.

        Does nothing if Landed's WSGI middleware handles the request, because that finishes it
        later.
        """
        if self._waiting is None:
            self.close()

    def _replacement_for(self, error: Exception) -> Any:
        if self._transaction is not None and self._transaction.stored is not None:
            return self._replay()
        if not is_transient(error, has_key=self._has_key):
            return None
        _LOGGER.warning("The transaction failed, and the client is asked to retry: %s", error)
        return _problem(database_busy())

    def _replay(self) -> Any:
        assert self._transaction is not None
        assert self._transaction.stored is not None
        self._count_replay()
        return _from_stored(self._transaction.stored)


class _TeardownMiddleware:
    """WSGI middleware that delays the commit until Flask's teardown functions have committed or rolled back."""

    def __init__(self, app: flask.Flask) -> None:
        self._app, self._wsgi_app = app, app.wsgi_app

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Any:
        exchanges: list[Exchange] = []
        deferred: list[tuple[Any, ...]] = []
        environ[_WAITING] = exchanges

        def start_or_defer(*args: Any) -> Any:
            if exchanges and exchanges[0].is_open:
                return deferred.append(args)
            return start_response(*args)

        try:
            with recording_sessions(Begun()):
                body = self._wsgi_app(environ, start_or_defer)
            if not deferred:
                return body
            if not exchanges[0].is_overruled_by(int(deferred[-1][0][:3])):
                with self._app_context():
                    replacement = exchanges[0].finish(can_wait=False)
                if replacement is not None:
                    getattr(body, "close", list)()
                    replacement.headers.extend(exchanges[0].added_headers(deferred[-1][1]))
                    return replacement(environ, start_response)
            start_response(*deferred[-1])
            return body
        finally:
            environ.pop(_WAITING, None)  # an inner generator would dispatch the request only later
            if exchanges and exchanges[0].is_open:
                with self._app_context():
                    exchanges[0].close()

    def _app_context(self) -> AbstractContextManager[Any]:
        """Return a new Flask application context, or a no-op context if one is already active.

        Flask-SQLAlchemy needs an application context to find its engine.
        """
        return nullcontext() if flask.has_app_context() else self._app.app_context()


def _start_exchange(app: flask.Flask, **_: object) -> None:
    exchange = Exchange()
    setattr(flask.request, _EXCHANGE, exchange)
    registry = getattr(getattr(app.extensions.get("sqlalchemy"), "session", None), "registry", None)
    if registry is not None and registry.has() and registry().in_transaction():
        exchange.outer_sessions.add(registry())
    if flask.request.method in SAFE_METHODS:
        return
    flask.after_this_request(exchange.restore_skip)
    view, name = app.view_functions.get(flask.request.endpoint), flask.request.method.lower()
    view_class = getattr(view, "view_class", None)
    places = (view, getattr(view_class, "dispatch_request", None), getattr(view_class, name, None))
    found = [getattr(each, views.PROTECTED) for each in places if hasattr(each, views.PROTECTED)]
    if found:
        once, caller = found[0]
        if views.replaces_preconditions(once, caller):
            exchange.expect(once, caller)
    elif view_class is not None:
        views.check_callers(view_class, (), "dispatch_request")
        views.check_handlers(view_class, (name,))


def _has_only_safe_methods() -> bool:
    """Return whether the current view is a function that no request with a key can reach."""
    app, endpoint = flask.current_app, flask.request.endpoint
    if endpoint is None or hasattr(app.view_functions.get(endpoint), "view_class"):
        return False  # its decorator may come from a base class
    methods = [rule.methods for rule in app.url_map.iter_rules(endpoint)]
    return all(each is not None and each.issubset(SAFE_METHODS) for each in methods)


def _observe_forms(_app: flask.Flask, context: dict[str, Any], **_: object) -> None:
    """Note that a template shows a WTForms form with errors, which usually has the status 200."""
    kind = getattr(sys.modules.get("wtforms.form"), "BaseForm", None)
    exchange = getattr(flask.request, _EXCHANGE, None) if flask.has_request_context() else None
    if kind is not None and exchange is not None and exchange.is_open:
        forms = (each for each in context.values() if issubclass(type(each), kind))
        exchange.is_invalid |= any(form.errors for form in forms)


@contextmanager
def _refusing_writes(once: OnceFunction, session: Session) -> Iterator[None]:
    """Reject the block's writes through ``session``, in a request that is never stored."""
    watched: set[Connection] = set()
    is_refused = False  # the view may catch the error

    def check(_conn: Connection, _cursor: Any, statement: str, *_rest: Any) -> None:
        nonlocal is_refused
        if is_write(statement):
            is_refused = True
            raise views.safe_write_error(once, flask.request.method)

    def watch(_session: Session, _transaction: object, conn: Connection) -> None:
        if conn not in watched:  # later() and bulk writes bypass the session's own events
            watched.add(conn)
            event.listen(conn, "before_cursor_execute", check)

    session.flush()  # the changes of before_request are not the view's
    if session.in_transaction():
        watch(session, None, session.connection())
    event.listen(session, "after_begin", watch)
    try:
        yield
        is_changed = session.new or session.deleted or any(map(session.is_modified, session.dirty))
        if is_refused or is_changed:
            raise views.safe_write_error(once, flask.request.method)
    except ConfigurationError:
        session.rollback()  # or a teardown function could commit the changes
        raise
    finally:
        event.remove(session, "after_begin", watch)
        for conn in watched:
            event.remove(conn, "before_cursor_execute", check)


def _roll_back_unhandled(_app: flask.Flask, exception: Exception, **_: object) -> None:
    """Roll back the request's transaction when a view raises an unhandled exception.

    This runs before Flask's 500 error handler, so the rollback happens even if that handler returns
    a success status.
    """
    # Flask-RESTful also sends this signal for the errors that it handles.
    is_client_error = isinstance(exception, HTTPException) and (exception.code or 0) < 500
    is_handled = is_client_error or isinstance(exception, Rejected)
    if not is_handled and (exchange := getattr(flask.request, _EXCHANGE, None)) is not None:
        exchange.close()


def _end_exchange(_app: flask.Flask, **_: object) -> None:
    if (exchange := getattr(flask.request, _EXCHANGE, None)) is not None:
        exchange.end_request()


# --- Requests and responses -----------------------------------------------------------------------


def _login_urls() -> Iterator[str]:
    """Yield the pages to which Flask-Login redirects a user who must log in."""
    manager = getattr(flask.current_app, "login_manager", None)
    if manager is not None:
        own = manager.blueprint_login_views.get(flask.request.blueprint)
        for view in filter(None, (manager.login_view, manager.refresh_view, own)):
            with suppress(BuildError):
                yield view if "/" in view else flask.url_for(view)


def _snapshot_cookie_session() -> Callable[[], None]:
    """Save a copy of ``flask.session``, and return a function that restores it.

    After a rollback, the session must not refer to rows that no longer exist. For example, it could
    stay logged in under a user id that is later given to someone else.
    """
    # Reading flask.session would add `Vary: Cookie` to the response.
    state, name = find_session()
    session = state[name]
    before = copy.deepcopy(dict(dict.items(session))) if isinstance(session, dict) else None

    def restore() -> None:
        if before is not None and dict(dict.items(session)) != before:
            session.clear()
            session.update(copy.deepcopy(before))

    return restore


def _is_redirect(error: Exception) -> bool:
    if not isinstance(error, HTTPException):
        return False
    return bool((error.code or getattr(error.response, "status_code", 500)) < 400)


def _to_stored(once: OnceFunction, response: Any) -> StoredResponse:
    # Flask wraps an HTTPException's body in an iterator too, but with a known length.
    if response.direct_passthrough or (response.is_streamed and response.content_length is None):
        response.close()
        raise stream_error(once.function)
    return StoredResponse.of_headers(response.status_code, response.get_data(), response.headers)


def _from_stored(stored: StoredResponse) -> Any:
    discard_session()
    response = flask.current_app.response_class(stored.body, stored.status, list(stored.headers))
    del response.headers["Content-Type"]
    if stored.content_type:
        response.headers["Content-Type"] = stored.content_type
    response.headers["Idempotent-Replayed"] = "true"
    return response


def _problem(rejected: Problem) -> Any:
    """Return a rejection as an HTML page for a browser, and as a problem document otherwise."""
    respond, status, headers = flask.current_app.response_class, rejected.status, rejected.headers
    if not flask.has_request_context() or "text/html" not in flask.request.headers.get(
        "Accept", ""
    ):
        return respond(rejected.document(), status, headers, content_type=PROBLEM_TYPE)
    try:
        template = flask.current_app.jinja_env.get_template(views.TEMPLATE)
    except TemplateNotFound:
        page = views.render_page(rejected)
    else:
        page = flask.render_template(
            template, rejection=rejected, message=views.format_message(rejected)
        )
    return respond(page, status, headers, mimetype="text/html")


@functools.lru_cache(1024)
def _leads_to(view: object, function: Callable[..., Any]) -> bool:
    """Return whether a registered view is ``function``, or wraps it in decorators or a view class."""
    waiting, seen = [view], set()
    while waiting:
        found = waiting.pop()
        if found is function:
            return True
        if issubclass(type(found), LocalProxy) or not callable(found) or id(found) in seen:
            continue
        seen.add(id(found))
        if (inner := getattr(found, "__wrapped__", None)) is not None:
            waiting.append(inner)
        if (view_class := getattr(found, "view_class", None)) is not None:
            waiting += [vars(base).get(n) for base in view_class.__mro__ for n in _VIEW_METHODS]
        elif inner is None and _is_wrapper(found):  # a decorator without functools.wraps
            waiting += _closure(found)
    return False


def _is_wrapper(function: object) -> bool:
    code = getattr(function, "__code__", None)
    return code is not None and bool(code.co_flags & (inspect.CO_VARARGS | inspect.CO_VARKEYWORDS))


def _closure(function: Any) -> list[object]:
    values = []
    for cell in function.__closure__ or ():
        with suppress(ValueError):  # not assigned yet
            values.append(cell.cell_contents)
    return values
