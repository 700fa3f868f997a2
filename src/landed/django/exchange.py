"""One request to an idempotent Django view: its ``atomic()`` block, its key and its outcome.

The block surrounds the decorated function. The key is locked at the handler, such as ``post``. If that is
inside a decorated ``dispatch``, a retry runs the checks before it, and is then unwound and rolled back.
"""

from __future__ import annotations

import copy
import functools
import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any, Final, NamedTuple

from django.apps import apps
from django.conf import settings
from django.contrib.sessions.backends.base import SessionBase, UpdateError
from django.core.exceptions import BadRequest, ObjectDoesNotExist
from django.db import connections, router
from django.db.models import Model
from django.forms import BaseForm
from django.http import Http404
from django.shortcuts import get_object_or_404, resolve_url
from django.urls import NoReverseMatch

from landed._internal.errors import ConfigurationError, Rejected
from landed.django.once import (
    DjangoFunction,
    HeldAtomic,
    WriteRefusal,
    restart_block,
    unrecoverable,
)
from landed.django.requests import find_form, fingerprint_request, unwrap_request
from landed.django.responses import (
    CHECKED,
    CLIENT_ERRORS,
    OPERATION,
    find_responder,
)
from landed.idempotency.guard import StoredResponse
from landed.idempotency.key_store import is_anonymous
from landed.idempotency.models import SAFE_METHODS, IdempotencyError, RejectionReason, database_busy
from landed.idempotency.once import OnceFunction, require_caller
from landed.idempotency.transaction import IdempotentRequest, has_transient_cause, is_transient
from landed.idempotency.views import (
    DUPLICATE_CODES,
    expects_key,
    is_denial,
    replaces_preconditions,
    safe_write_error,
)

Caller = Callable[..., Any] | str

ACTIVE: Final = "_landed_exchange"
"""On a request: the ``Exchange`` that is handling it."""
ROLLED_BACK: Final = "_landed_rolled_back"
"""On a request: the name of a view whose writes were rolled back, and the exception that it raised."""
_USED_KEY: Final = "_landed_used_key"
"""On a request: the scope and key under which a view has responded to it."""
_GET_OBJECT: Final = "get_object"
_MISSING: Final = (ObjectDoesNotExist, LookupError, AttributeError, TypeError)
"""What a retry's code raises if the original request has used up its row or its entry in the session."""
_CURRENT: Final[ContextVar[Exchange | None]] = ContextVar("landed_exchange", default=None)


class Call(NamedTuple):
    """A request's call of a decorated function."""

    once: OnceFunction
    caller: Caller
    request: Any
    """Django's request, or DRF's."""
    view: Any
    """The instance of a class-based view, or ``None``."""
    given: dict[str, Any]
    """The keyword arguments."""
    arguments: dict[str, Any]
    """All arguments by name, for a ``key=`` or ``fence=`` function."""

    def find_caller(self) -> object:
        """Return the user who sent the request.

        Raises:
            Rejected: The request has no user.
        """
        raw = unwrap_request(self.request)
        caller = self.caller(self.request) if callable(self.caller) else self.caller
        if OPERATION in vars(raw) and vars(raw).get("auth") and is_anonymous(caller):
            raise ConfigurationError(
                f"django-ninja authenticated the request to {raw.path}, but caller= returned no "
                "user. Write caller=lambda request: request.auth."
            )
        require_caller(caller)
        return caller

    def identify(self) -> IdempotentRequest:
        """Return the request's caller, key and fingerprint."""
        if self.request.method in SAFE_METHODS:  # the view still needs its session
            error = safe_write_error(self.once, self.request.method)
            return IdempotentRequest(
                "", None, b"", write_error=error if expects_key(self.once) else None
            )
        raw, caller = unwrap_request(self.request), self.find_caller()
        fingerprint, form = fingerprint_request(raw, self.request), find_form(self.request)
        return self.once.http_request(
            caller, raw.headers.items(), fingerprint, self.arguments, form=form
        )


class _Stop(BaseException):
    """Unwinds the view without running any more of it. ``except Exception`` does not catch it."""


class Exchange:
    """The handling of one request to an idempotent view."""

    def __init__(self, call: Call) -> None:
        self.call = call
        """The outermost decorated function's call, and after ``claim`` the handler's."""
        self._raw = unwrap_request(call.request)
        self._responder = find_responder(call.once, call.request, call.view, call.given)
        self.identity: IdempotentRequest | None = None
        self.is_invalid = False
        """A form has failed validation."""
        self._is_dispatch = self._is_denied = self._is_retry = self._is_rolled_back = False
        self._stopped_by: Exception | None = None
        self._error: Exception | None = None
        self._checked: list[str] = []

    # --- A view with a SQLAlchemy session ---------------------------------------------------------

    def serve_without_orm(self) -> Any:
        """Run the view in its own kind of transaction, and return its new or stored response."""
        once, responder, responses = self.call.once, self._responder, []
        session = _SessionState(self._raw, None)

        def record(response: Any) -> StoredResponse:
            responses.append(responder.render(response))
            return responder.to_stored(responses[-1], self._checked)

        def render_error(error: Exception) -> StoredResponse | None:
            if isinstance(error, IdempotencyError) or is_transient(error):
                return None
            if isinstance(error, Rejected):
                self._roll_back_request()
                return record(responder.reject(error))
            response = responder.handle_in_view(error)
            if response is None and isinstance(error, CLIENT_ERRORS):
                self._roll_back_request()
                response = responder.handle_outside(error)
            return None if response is None else record(response)

        try:
            self.identity = self.call.identify()
            self._observe_object_checks()
            vars(self._raw)[ACTIVE] = self
            stored, is_replayed = once.run(
                self.identity,
                self.call.given,
                lambda r: record(responder.finalize(r)),
                render_error,
            )
        except Rejected as rejection:
            self._roll_back_request()
            return responder.send(responder.reject(rejection))
        finally:
            vars(self._raw).pop(ACTIVE, None)
        self._check_first_use(is_replayed=is_replayed)
        if is_replayed:
            self._repeat_object_checks(stored)
            session.restore(is_duplicate=True)
            once.count_replay()
            return responder.send(responder.replay(stored))
        responses[-1]["Idempotent-Replayed"] = "false"
        return responder.send(responses[-1])

    # --- A view that uses the ORM -----------------------------------------------------------------

    def serve(self, function: Callable[[], Any], *, is_dispatch: bool) -> Any:
        """Run the decorated function in ``atomic()``, and return its new or stored response."""
        once = self.call.once
        assert isinstance(once, DjangoFunction)
        _observe_forms()
        vars(self._raw).pop(ROLLED_BACK, None)  # a decorator may call the view again
        self._is_dispatch, self._session = is_dispatch, _SessionState(self._raw, once.alias)
        self._held = HeldAtomic(once)
        vars(self._raw)[ACTIVE], token = self, _CURRENT.set(self)
        try:
            with self._held:
                response = self._run(function)
        except Exception as e:
            has_key = bool(self.identity and self.identity.key)
            is_rejection = isinstance(e, Rejected) or is_transient(e, has_key=has_key)
            if not is_rejection or self._held.is_durable:  # then an on_commit function has failed
                raise
            if not isinstance(e, Rejected) and self._is_in_atomic_request:
                restart_block(self._held.db)
            self._roll_back_request()
            self._session.restore(is_duplicate=getattr(e, "code", None) in DUPLICATE_CODES)
            rejection = e if isinstance(e, Rejected) else database_busy()
            return self._responder.send(self._responder.reject(rejection))
        finally:
            del vars(self._raw)[ACTIVE]
            _CURRENT.reset(token)
        self._check_first_use(is_replayed=response is None)
        if response is None:
            assert self._held.keyed.stored is not None
            self._session.restore(is_duplicate=True)
            self.call.once.count_replay()
            response = self._responder.replay(self._held.keyed.stored)
        elif isinstance(response, Exception):
            raise response
        return self._responder.send(response)

    def claim(self, call: Call) -> None:
        """Lock the request's key where its handler begins, and unwind the view if it is a retry."""
        held = self._held
        self.call = call
        with self.stopping():
            self.identity = call.identify()
            if not held.is_open:
                # A duplicate that holds a transaction must not wait where the database cannot see it.
                if self.identity.key is not None and not held.db.in_atomic_block:
                    held.after_commit.enter_context(call.once.queue_for(self.identity))
                held.begin()
            if not held.claim(self.identity, call.once.wait):
                assert held.keyed.stored is not None
                self._is_retry = True
                self._repeat_object_checks(held.keyed.stored)
                self._stopped_by = _Replay()
                raise _Stop
        held.is_restarted = held.is_external  # a rollback of dispatch's block would unlock the key
        self._observe_object_checks()

    @contextmanager
    def stopping(self) -> Iterator[None]:
        """Unwind the view after a rejection or a temporary database error, which it must not convert."""
        try:
            yield
        except Exception as e:
            self._error = e
            if isinstance(e, Rejected) or is_transient(e):
                self._stopped_by = e
                raise _Stop from e
            raise

    def _run(self, function: Callable[[], Any]) -> Any:
        """Return the response, ``None`` to replay, or an exception to raise after the block."""
        self._prepare_view()
        response, error = None, None
        try:
            if not self._is_dispatch:
                self.claim(self.call)
            with self._held.running():
                response = function()
            if self._stopped_by is None:
                response = self._responder.finalize(response)
        except _Stop:
            pass
        except Exception as e:  # noqa: BLE001  # converted or raised below
            error = e
        error = self._stopped_by or error
        if isinstance(error, _Replay):
            return None
        if self._is_retry or not self._held.is_open:  # it was denied, or has no valid key
            if error is not None:
                raise error
            return response
        if error is not None:
            if (response := self._convert(error)) is None:
                return None
        elif self._held.is_broken:
            self._undo()
        response = self._finish(response, error or self._error)
        # Only the exception can tell a block of the application's whether to roll back. The stored
        # response shares the fate of the view's writes.
        is_due = self._held.outer_blocks > 0 and not self._is_in_atomic_request
        if is_due and response is not None and error and not isinstance(error, Rejected):
            return error
        return response

    def _convert(self, error: Exception) -> Any:
        """Return the response for the view's exception, or ``None`` to replay.

        Raise the exception if nothing may be committed.
        """
        held, responder, call = self._held, self._responder, self.call
        if isinstance(error, IdempotencyError) or is_transient(error):
            raise error
        has_rows = held.has_writes()
        has_writes = held.is_broken or has_rows
        if isinstance(error, Rejected) or held.is_broken:
            self._undo()
        if isinstance(error, Rejected):
            self._roll_back_request()
            self._session.restore()
            return responder.reject(error)
        # An error handler of the application's must not commit a shape that Landed has refused.
        is_refused = isinstance(error, ConfigurationError)
        response = None if is_refused else responder.handle_in_view(error)
        may_replace = self.identity is None and replaces_preconditions(call.once, call.caller)
        needs_response = has_writes or may_replace or self._session.is_changed
        if (
            response is None
            and not is_refused
            and (needs_response or isinstance(error, CLIENT_ERRORS))
        ):
            if self._is_in_atomic_request:
                is_session_only = not has_writes and self._session.is_changed
                self._undo()
                self._is_rolled_back = not is_session_only  # Django keeps that change
            if (response := responder.handle_outside(error)) is not None:
                self._roll_back_request()
        if response is None:
            if isinstance(error, _MISSING) and self._finds_stored():
                return None
            if has_rows:
                vars(self._raw)[ROLLED_BACK] = self.call.once.stable_name, error
            raise error
        if held.is_broken:  # by DRF, under ATOMIC_REQUESTS
            self._undo()
        return response

    def _finds_stored(self) -> bool:
        """Return whether a request that raised before its handler receives a stored response."""
        call = self.call
        if (
            self.identity is not None
            or self._is_denied
            or not replaces_preconditions(call.once, call.caller)
        ):
            return False
        try:
            return not self._held.claim(call.identify(), call.once.wait)
        except (Rejected, AttributeError, KeyError) as e:
            if getattr(e, "retryable", False):
                raise
            return False

    def _finish(self, response: Any, error: Exception | None) -> Any:
        held, status = self._held, response.status_code
        shows_errors = self.is_invalid and status == 200
        if self._is_rolled_back and status < 400 and not shows_errors:
            if not held.outer_blocks:
                raise unrecoverable()
            if not self._denies(response) and self._finds_stored():
                return None
            return response  # the application's own block would have rolled back too
        if self.identity is None and not self._claim_late(response, error):
            return None if held.keyed.stored else response
        response = self._responder.render(response)
        if held.is_broken:
            raise unrecoverable()
        stored = self._responder.to_stored(response, self._checked)
        if held.keyed.finish(stored, error, is_invalid=self.is_invalid):
            self._session.save()
        elif held.keyed.stored is not None:
            return None
        else:
            self._session.restore_if_replaced()
        response["Idempotent-Replayed"] = "false"
        return response

    def _claim_late(self, response: Any, error: Exception | None) -> bool:
        """Handle a response from a ``dispatch`` that skipped its handler. Return whether to store it.

        A failed precondition, such as "the basket is empty", gives way to the stored response.
        """
        held, call, status = self._held, self.call, response.status_code
        if status >= 500 or has_transient_cause(error):
            return False
        if not self._is_denied and not self._denies(response):
            is_work = status < 400 and held.has_writes()
            may_replace = replaces_preconditions(call.once, call.caller)
            if is_work and status < 300 and not may_replace:
                raise _work_without_handler(call.once)
            if may_replace or is_work:
                try:
                    identity = call.identify() if may_replace else self._identify_redirect()
                    if not held.claim(identity, call.once.wait):
                        if not may_replace:
                            self._check_same_redirect(_head_of(response))
                        return False
                    if is_work:
                        self.identity = identity
                        return True
                # The caller may be unknown, if dispatch responded before it had authenticated.
                except (Rejected, AttributeError, KeyError) as e:
                    if is_work or getattr(e, "retryable", False):
                        raise
        held.commit()
        return False

    def _denies(self, response: Any) -> bool:
        return is_denial(_head_of(response), self._raw.path, _login_urls())

    def _identify_redirect(self) -> IdempotentRequest:
        """Return the key for a ``dispatch`` that wrote and redirected, perhaps to turn a stranger away.

        A stranger can guess a derived key, so the request must not use that up, or advance a fence.
        """
        identity = self.call.identify()._replace(fence=None)
        if not callable(self.call.once.key):
            return identity
        user = getattr(self._raw, "user", None)
        key = f"{identity.key}\n{getattr(user, 'pk', None)}"
        return identity._replace(key=key, is_form=False).only_identical()

    def _check_same_redirect(self, head: StoredResponse) -> None:
        """Raise an error unless the stored response shows no more than ``dispatch`` has shown anyway."""
        stored, once = self._held.keyed.stored, self.call.once
        assert stored is not None
        target = dict(stored.headers).get("location")  # retention erases it
        if stored.status == head.status and target in (None, dict(head.headers).get("location")):
            return
        if callable(once.key):
            raise _work_without_handler(once)
        raise IdempotencyError(
            RejectionReason.KEY_REUSED, "A request with this idempotency key has been completed."
        )

    def _undo(self) -> None:
        self._held.undo(with_outer=self._is_in_atomic_request)
        self._is_rolled_back = True
        self._session.restore_if_replaced()

    @property
    def _is_in_atomic_request(self) -> bool:
        """Whether the only block around the view is that of ``ATOMIC_REQUESTS``."""
        return self._held.outer_blocks == 1 and self._is_atomic(self._held.db.alias)

    def _is_atomic(self, alias: str) -> bool:
        match = getattr(self._raw, "resolver_match", None)
        if match is None or not settings.DATABASES[alias].get("ATOMIC_REQUESTS"):
            return False
        return alias not in getattr(match.func, "_non_atomic_requests", ())

    def _roll_back_request(self) -> None:
        """Roll back the blocks of ``ATOMIC_REQUESTS`` on the databases that Landed does not manage.

        Landed has caught the view's exception, so Django would otherwise commit them.
        """
        once = self.call.once
        own = once.alias if isinstance(once, DjangoFunction) else None
        for db in connections.all(initialized_only=True):
            if db.alias != own and db.in_atomic_block and self._is_atomic(db.alias):
                db.set_rollback(True)

    def _check_first_use(self, *, is_replayed: bool) -> None:
        """Raise an error if one request makes two idempotent calls with the same idempotency key.

        The second call would look like a retry of the first, and would be skipped.
        """
        once, identity = self.call.once, self.identity
        # A test may pass one request object to a view twice, to simulate a retry.
        if identity is None or callable(once.key) or not getattr(self._raw, "resolver_match", None):
            return
        used = (identity.scope, identity.key)
        if is_replayed and vars(self._raw).get(_USED_KEY) == used:
            raise ConfigurationError(
                f"{once.stable_name} did not run, because the same request has already used its "
                "key for another idempotent call. Add @landed.once to the view that makes both calls."
            )
        vars(self._raw)[_USED_KEY] = used

    # --- Class-based views ------------------------------------------------------------------------

    def _prepare_view(self) -> None:
        view, held = self.call.view, self._held
        is_rest = hasattr(view, "perform_authentication")
        if is_rest:
            view.handle_exception = functools.partial(self._handle_in_rest, view.handle_exception)
        if not self._is_dispatch:
            return
        if is_rest:  # the block opens at the handler, after authentication and throttling
            self._refuse_writes_before(view)
            return
        with suppress(Rejected, AttributeError, KeyError):  # a slow upload must not hold the block
            self.call.find_caller()
            fingerprint_request(self._raw, self._raw)
        held.begin(may_read_first=True)
        if handle := getattr(view, "handle_no_permission", None):  # it may redirect anywhere

            def deny(*args: Any, **given: Any) -> Any:
                self._is_denied = True
                return handle(*args, **given)

            view.handle_no_permission = deny

    def _handle_in_rest(self, handle: Callable[[Exception], Any], error: Exception) -> Any:
        """Call DRF's ``handle_exception``, which takes any open block for that of ``ATOMIC_REQUESTS``."""
        held = self._held
        if not held.is_open or held.is_external:
            return handle(error)
        if held.is_broken:
            self._undo()
        response = handle(error)
        if not held.outer_blocks and held.db.settings_dict["ATOMIC_REQUESTS"]:
            held.db.set_rollback(False)
        return response

    def _refuse_writes_before(self, view: Any) -> None:
        """Reject the writes of a DRF view's ``dispatch`` before its handler, except in DRF's own checks."""
        initial = view.initial
        refusal = WriteRefusal(
            ConfigurationError(
                f"{type(view).__name__} writes in dispatch() or initial() before its handler, so a retry "
                "would repeat the write. Move the write into the handler, such as post(). If it should "
                "repeat, as a request log does, move @landed.once to the handler instead."
            )
        )

        def check(request: Any, *args: Any, **given: Any) -> Any:
            request._authenticate = refusal.paused()(request._authenticate)  # request.user calls it
            try:
                return initial(request, *args, **given)
            finally:
                refusal.stop()

        view.initial = check
        for name in ("perform_authentication", "check_permissions", "check_throttles"):
            setattr(view, name, refusal.paused()(getattr(view, name)))
        self._held.enter_context(self._held.db.execute_wrapper(refusal))

    def _observe_object_checks(self) -> None:
        """Record the objects whose permissions a view checks, so that a retry repeats those checks."""
        view = self.call.view
        get_object = getattr(view, "get_object", None)
        check = getattr(view, "check_object_permissions", None)

        def observe_get_object(*args: Any, **given: Any) -> Any:
            before, found = len(self._checked), get_object(*args, **given)  # type: ignore[misc]
            if not args and not given:
                self._checked[before:] = [
                    _GET_OBJECT + row for row in self._checked[before:] or [""]
                ]
            return found

        def observe_check(request: Any, obj: Any) -> None:
            check(request, obj)  # type: ignore[misc]
            # The browsable API also checks other methods, to decide which forms to show.
            if isinstance(obj, Model) and obj.pk is not None and request is self.call.request:
                self._checked.append(
                    json.dumps([obj._meta.label, obj._state.db, obj.pk], default=str)
                )

        if get_object is not None:
            view.get_object = observe_get_object
        if check is not None:
            view.check_object_permissions = observe_check

    def _repeat_object_checks(self, stored: StoredResponse) -> None:
        call, crashes = self.call, []
        for checked in (value for name, value in stored.headers if name == CHECKED):
            row, crash = checked.removeprefix(_GET_OBJECT), None
            if row != checked and (crash := self._repeat(call.view.get_object)):
                crashes.append(crash)
            # A get_object() that needs an attribute from the handler crashes before it checks its row.
            is_due = row and (crash or row == checked)
            if is_due and (crash := self._repeat(functools.partial(self._check_row, row))):
                crashes.append(crash)
        # Only the handler's call has DRF's request. That of a decorated dispatch has Django's.
        responder = find_responder(call.once, call.request, call.view, call.given)
        for crash in crashes:  # last, because an error handler may mark the block for rollback
            handled = responder.handle_in_view(crash) or responder.handle_outside(crash)
            if handled is not None and handled.status_code < 500 and self._denies(handled):
                raise crash

    def _check_row(self, row: str) -> None:
        label, alias, pk = json.loads(row)
        found = get_object_or_404(apps.get_model(label)._base_manager.using(alias), pk=pk)
        self.call.view.check_object_permissions(self.call.request, found)

    def _repeat(self, check: Callable[[], object]) -> Exception | None:
        """Run a check for a retry, and return its error if it crashed on missing state."""
        once, caller, request, *_ = self.call
        try:
            check()
        except Exception as e:
            has_status = isinstance(e, (Rejected, *CLIENT_ERRORS)) or hasattr(e, "status_code")
            is_crash = isinstance(e, _MISSING) and not has_status
            # Without callers, a 404 may be how the view hides the object from a stranger.
            is_deleted = request.method == "DELETE" and isinstance(e, ObjectDoesNotExist)
            is_known = callable(caller) or is_deleted or (request.method == "DELETE" and has_status)
            if not (is_known and once.replays_despite(404 if is_crash else _status_of(e))):
                raise
            return e if is_crash else None
        return None


def _head_of(response: Any) -> StoredResponse:
    return StoredResponse.of_headers(response.status_code, b"", response.items())


def _status_of(error: Exception) -> int:
    if isinstance(error, Http404):
        return 404
    if isinstance(error, BadRequest):
        return 400
    return error.status if isinstance(error, Rejected) else getattr(error, "status_code", 500)


class _Replay(Exception):  # noqa: N818  # never raised
    """The reason for unwinding a view whose request is a retry."""


class _SessionState:
    """A request's session and messages, as they were before the view."""

    def __init__(self, request: Any, alias: str | None) -> None:
        self._request, self._alias = request, alias
        session = self._session
        self._key = getattr(session, "session_key", None)
        is_modified = getattr(session, "modified", False) is True
        self._data = copy.deepcopy(dict(session.items())) if is_modified else None
        self._messages = getattr(getattr(request, "_messages", None), "_queued_messages", [])
        self._count = len(self._messages)

    @property
    def _session(self) -> Any:
        return getattr(self._request, "session", None)

    @property
    def _is_in_block(self) -> bool:
        """Whether the session is only a row in the view's database, without a copy in a cache."""
        session = self._session
        if not hasattr(type(session), "get_model_class") or hasattr(type(session), "cache_key"):
            return False
        return bool(router.db_for_write(session.model) == self._alias)

    @property
    def is_changed(self) -> bool:
        """Whether the view has changed the session."""
        is_modified = getattr(self._session, "modified", False) is True
        return is_modified and dict(self._session.items()) != self._data

    def save(self) -> None:
        """Save the session with the response, so that a retry's redirect finds what it needs."""
        if self._is_in_block and self._session.modified and self._session.session_key:
            with suppress(UpdateError):  # the session middleware reports it
                self._session.save()

    def restore(self, *, is_duplicate: bool = False) -> None:
        """Discard the view's changes after a rollback.

        A duplicate read the session before the original request saved it. It must not save that old
        copy, even if middleware changes it. The original has made the same changes.
        """
        if is_duplicate:
            del self._messages[self._count :]
        session = self._session
        if not isinstance(session, SessionBase) or not (is_duplicate or self._is_in_block):
            return
        session._session_key, session.modified = self._key, False
        vars(session).pop("_session_cache", None)
        cookie = self._request.COOKIES.get(settings.SESSION_COOKIE_NAME)
        is_shared = is_duplicate and cookie is not None and cookie == self._key
        if self._data is not None and not is_shared:
            session.clear()
            session.update(self._data)

    def restore_if_replaced(self) -> None:
        """Return to the old session if a rollback removed the row that ``login()`` created."""
        if getattr(self._session, "session_key", None) != self._key:
            self.restore()


@functools.cache
def _observe_forms() -> None:
    """Note each form that fails validation. Django sends no signal, and shows the errors with a 200."""
    add_error = BaseForm.add_error

    @functools.wraps(add_error)
    def add_observed_error(*args: Any, **given: Any) -> None:
        if (exchange := _CURRENT.get()) is not None:
            exchange.is_invalid = True
        add_error(*args, **given)

    BaseForm.add_error = add_observed_error


def _work_without_handler(once: OnceFunction) -> ConfigurationError:
    return ConfigurationError(
        f"{once.stable_name} wrote and responded without calling its handler, so a retry would repeat "
        "the write. Nothing was saved. Move that work into the handler, such as post()."
    )


def _login_urls() -> list[str]:
    try:
        return [resolve_url(settings.LOGIN_URL)]
    except NoReverseMatch:
        return []
