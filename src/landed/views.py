"""Dispatch of an idempotent function to the framework that calls it. Each is imported only if it is in use."""

# ruff: noqa: PLC0415

from __future__ import annotations

import functools
import inspect
import logging
import sys
from collections.abc import Callable, Collection, Iterable
from typing import Any, Final

from landed._internal.errors import ConfigurationError
from landed.idempotency.checks import is_route_already
from landed.idempotency.once import OnceFunction
from landed.idempotency.views import PROTECTED

_LOGGER: Final = logging.getLogger("landed")


def view(once: OnceFunction, caller: Callable[..., Any] | str) -> Any:
    """Build the wrapper that ``@landed.once`` returns in place of the decorated function."""
    if "django" in sys.modules:
        from landed.django import views

        if views.is_view(once):
            return views.make_view(once, caller, call_directly)
    function = once.function
    if once.store.has_implicit_session and not callable(once.key):  # it can only be a Flask view
        from landed.flask.views import check_innermost

        check_innermost(function)

    @functools.wraps(function)
    def call(*args: Any, **given: Any) -> Any:
        if (exchange := _flask_exchange(once, args, given)) is None:
            if "django" in sys.modules:
                from landed.django import views

                if views.find_request(args, given) is not None:
                    return views.respond(once, caller, function, args, given)
            return call_directly(once, args, given)
        arguments = once.bind(args, given)
        with exchange.calling(once, caller, arguments) as session:
            return function(**arguments, **session)

    @functools.wraps(function)
    async def call_async(*args: Any, **given: Any) -> Any:
        if (exchange := _flask_exchange(once, args, given)) is None:
            return await call_directly(once, args, given)
        arguments = once.bind(args, given)
        with exchange.calling(once, caller, arguments) as session:
            return await function(**arguments, **session)

    wrapper: Any = call_async if inspect.iscoroutinefunction(function) else call
    if "fastapi" not in sys.modules or once.store.has_implicit_session:
        wrapper.__signature__ = once.signature
    else:
        from landed.fastapi.once import make_endpoint

        wrapper = make_endpoint(once, caller, wrapper)
    setattr(wrapper, PROTECTED, (once, caller))
    return wrapper


def call_directly(once: OnceFunction, args: tuple[Any, ...], given: dict[str, Any]) -> Any:
    """Call a ``@landed.once`` function outside an HTTP request, for example from a task queue.

    The call is idempotent only if the decorator was given a callable as ``key=``.
    """
    if not callable(once.key):  # there is no key outside a request
        return once.function(*args, **given)
    is_async = inspect.iscoroutinefunction(once.function)
    return (once.call_async if is_async else once.call)(None, once.bind(args, given))


def _flask_exchange(once: OnceFunction, args: tuple[Any, ...], given: dict[str, Any]) -> Any:
    if "flask" not in sys.modules or once.is_given_session(args, given):
        return None
    from landed.flask.views import find_exchange

    return find_exchange(once)


def find_key(request: object, caller: Callable[..., Any] | str) -> Any:
    """Return the ``Key`` of a Django request or of the current Flask request, or a FastAPI dependency."""
    if request is not None and "django" in sys.modules:
        from landed.django import requests

        return requests.find_key(request, caller)
    if request is None and "flask" in sys.modules and sys.modules["flask"].has_request_context():
        from landed.flask.keys import current_key

        return current_key(caller)
    if request is None and "fastapi" in sys.modules:
        from landed.fastapi.keys import key_dependency

        return key_dependency(caller)
    raise ConfigurationError(
        "idempotency_key found no request. In FastAPI, add the parameter `key: Key = "
        "landed.idempotency_key()`. In Flask, call it in a view. In Django, pass the request."
    )


def check_not_routed(function: Callable[..., Any], places: Iterable[object]) -> None:
    """Raise an error if a route calls the function directly, bypassing ``@landed.once``.

    This happens if ``@landed.once`` is written above ``@app.post`` instead of below it.

    Args:
        function: The undecorated function.
        places: The apps and routers to search for routes. Other objects are ignored.

    Raises:
        ConfigurationError: A route bypasses ``@landed.once``, so a retried request would
            run the function again.
    """
    places, is_routed = list(places), is_route_already(function)
    if sys.modules.get("fastapi") is not None:
        from landed.fastapi import setup

        is_routed = is_routed or setup.is_routed(function, places)
    if "flask" in sys.modules:
        from landed.flask import views

        is_routed = is_routed or views.is_routed(function, places)
    if is_routed:
        raise ConfigurationError(
            f"{function.__name__} is registered as a route without Landed's protection. Write @landed.once "
            "below the route's own decorator, not above it."
        )


def check_routes(declared: Collection[OnceFunction], app: object) -> None:
    """Validate an application's idempotent routes at startup.

    Raises:
        ConfigurationError: a route would not be idempotent.
    """
    for once in declared:
        check_not_routed(once.function, [app])
    if sys.modules.get("fastapi") is not None:
        from landed.fastapi.setup import check_app

        check_app(app)
    derived = [once for once in declared if callable(once.key) and once.store.digest_key is None]
    if derived:
        _LOGGER.warning(
            "%s derives its idempotency key, and LANDED_DIGEST_KEY is not set. Anyone with a copy of the "
            "database can test guesses of its requests, including any password in them.",
            derived[0].stable_name,
        )
