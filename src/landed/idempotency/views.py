"""The rules and error pages that idempotent views of Django and Flask share."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Iterable
from html import escape
from types import FunctionType
from typing import Final
from urllib.parse import unquote, urlsplit

from landed._internal.errors import ConfigurationError, Problem
from landed.idempotency.checks import called_methods
from landed.idempotency.guard import StoredResponse
from landed.idempotency.models import RejectionReason
from landed.idempotency.once import OnceFunction

PROTECTED: Final = "_landed_protected"
"""An attribute of a decorated view. ``functools.wraps`` copies it to the decorators above."""
DUPLICATE_CODES: Final = (RejectionReason.KEY_IN_USE, RejectionReason.KEY_REUSED)
"""The rejections of a request whose key belongs to another one."""
_FRAMEWORKS: Final = ("django", "rest_framework", "flask")
TEMPLATE: Final = "landed/rejected.html"
"""The application's template that replaces the default page."""
_PAGE: Final = (
    '<!doctype html><html lang="en"><meta charset="utf-8">'
    '<meta name="viewport" content="width=device-width"><title>{0}</title><main><h1>{0}</h1><p>{1}</p></main>'
)
_MESSAGES: Final[dict[str, str]] = {
    RejectionReason.KEY_REUSED: "This form was already submitted. To submit it again, go back and reload it.",
    RejectionReason.KEY_IN_USE: "Your submission is still being processed. Reload this page in a moment.",
    RejectionReason.TEMPORARILY_UNAVAILABLE: "The server is busy. Reload this page in a moment.",
}


def format_message(rejection: Problem) -> str:
    """Return the explanation of a rejection for a browser's user, as plain text."""
    return _MESSAGES.get(rejection.code) or rejection.detail or rejection.code


def render_page(rejection: Problem) -> str:
    """Return the default HTML page for a rejection."""
    return _PAGE.format(f"Error {rejection.status}", escape(format_message(rejection)))


def replaces_preconditions(once: OnceFunction, caller: object) -> bool:
    """Return whether a stored response may replace that of a failed check before the view.

    Without callers, or with a key that can be guessed, the retry may be a stranger's.
    """
    return not isinstance(caller, str) and not callable(once.key)


def is_denial(response: StoredResponse, path: str, login_urls: Iterable[str]) -> bool:
    """Return whether a response denies access to ``path``, or asks the client to come back later.

    A stored response never replaces such a response.
    """
    target = urlsplit(dict(response.headers).get("location", ""))
    is_login = any(target.path == urlsplit(url).path != "" for url in login_urls)
    return response.invites_retry or is_login or _returns_to(path, unquote(target.query))


def _returns_to(path: str, query: str) -> bool:
    """Return whether a query has a value such as ``next=PATH`` or ``next=https://HOST/PATH``.

    A stranger chooses both strings, so this must not backtrack as a regular expression would.
    """
    path = re.split("[?&]", path)[0]
    for field in re.split("[?&]", query):
        if field.endswith(path):
            before = field.removesuffix(path)
            name, _, host = before.rpartition("//")
            if before.endswith("=") or ("=" in name and "/" not in host):
                return True
    return False


def check_callers(view_class: type, names: Iterable[str], protected: str) -> None:
    """Raise an error if a retry would repeat code that calls the idempotent method ``protected``.

    Args:
        view_class: The class that handles the request.
        names: The methods through which the request reaches ``protected``, outermost first.
        protected: The name of the decorated method.
    """
    if not any(hasattr(vars(base).get(protected), PROTECTED) for base in view_class.__mro__):
        return  # it is not a method of this class
    names = [*names, protected]
    for name in names:
        for base in view_class.__mro__:
            if (method := vars(base).get(name)) is None:
                continue
            if hasattr(method, PROTECTED):
                return
            method = inspect.unwrap(method)
            if getattr(method, "__name__", None) != name:  # a decorator without functools.wraps
                return
            if base.__module__.partition(".")[0] in _FRAMEWORKS:
                if name == protected:  # such as an access mixin, which calls super()
                    continue
                break
            used = set(method.__code__.co_names) - {"super", *(b.__name__ for b in base.__mro__)}
            if not used <= set(names):  # otherwise it does nothing but pass the request on
                fix = f"Add the same @landed.once to {method.__qualname__}"
                if name == "dispatch":  # the method may be that of a mixin, which other views share
                    decorator = '@method_decorator(landed.once, name="dispatch")'
                    fix = f"Add the same {decorator} to {view_class.__name__}"
                raise ConfigurationError(
                    f"{method.__qualname__} calls the idempotent method {protected}, but its own code "
                    f"would run again on every retry. {fix}."
                )
            if name not in used:
                break


@functools.lru_cache(1024)
def check_handlers(view_class: type, names: tuple[str, ...]) -> None:
    """Apply ``check_callers`` to each method that the source of the handlers ``names`` calls.

    This reports the mistake before a handler has written anything.
    """
    members = (member for base in view_class.__mro__ for member in vars(base).values())
    if any(type(member) is FunctionType and hasattr(member, PROTECTED) for member in members):
        for handler in filter(None, (getattr(view_class, name, None) for name in names)):
            for name in called_methods(handler, view_class):
                check_callers(view_class, names, name)


def check_nesting(outer: OnceFunction, inner: OnceFunction, *, has_own_key: bool = False) -> None:
    """Raise an error if one idempotent view calls another that has conflicting options.

    Only the outer view's options apply, so the inner ``key=`` or ``fence=`` would be ignored.
    With ``has_own_key``, the outer view provides only the transaction.
    """
    if inner.store is not outer.store:
        option = "Landed object"
    elif inner.isolation not in (None, outer.isolation):
        option = "isolation="
    elif has_own_key:
        return
    elif inner.key not in ("optional", outer.key) and (
        callable(inner.key) or outer.key == "optional"
    ):
        option = "key="
    elif inner.fence not in (None, outer.fence):
        option = "fence="
    else:
        return
    raise ConfigurationError(
        f"{inner.stable_name} runs inside {outer.stable_name}, which is idempotent too, so its own "
        f"{option} cannot apply. Remove @landed.once from one of them, or give both the same {option}."
    )


def expects_key(once: OnceFunction) -> bool:
    """Return whether a view's author expects protection even in a GET, which is never stored."""
    return callable(once.key) or once.function.__name__ == "get"


def safe_write_error(once: OnceFunction, method: str) -> ConfigurationError:
    """Build the error for a view that writes in a request, such as a GET, that is never stored."""
    return ConfigurationError(
        f"{once.stable_name} writes during a {method} request, which @landed.once does not protect, "
        "so a reload would repeat the write. Move the write into a function that takes no request, "
        "and move @landed.once(key=...) to that function."
    )
