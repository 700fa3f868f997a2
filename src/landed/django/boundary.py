"""The checks of a view that must run outside all of its decorators and overrides.

Django has no hook there without middleware, so this wraps the step that applies ``ATOMIC_REQUESTS``.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

from asgiref.sync import iscoroutinefunction
from django.core.handlers.base import BaseHandler

from landed._internal.errors import ConfigurationError
from landed.django.exchange import ROLLED_BACK
from landed.django.responses import HANDLER, check_template_unchanged
from landed.django.views import check_view_class


@functools.cache
def observe_views() -> None:
    """Check each view's class before it has written, and its response afterwards."""
    make_atomic = BaseHandler.make_view_atomic
    BaseHandler.make_view_atomic = lambda handler, view: make_atomic(
        handler, _checked(handler, view)
    )


def _checked(handler: Any, view: Callable[..., Any]) -> Callable[..., Any]:
    def call(request: Any, /, *args: Any, **given: Any) -> Any:
        vars(request)[HANDLER] = handler
        check_view_class(view, request.method)
        return _check_response(request, view(request, *args, **given))

    async def call_async(request: Any, /, *args: Any, **given: Any) -> Any:
        vars(request)[HANDLER] = handler
        check_view_class(view, request.method)
        return _check_response(request, await view(request, *args, **given))

    return functools.wraps(view)(call_async if iscoroutinefunction(view) else call)


def _check_response(request: Any, response: Any) -> Any:
    """Return the response, unless it reports success for writes that an exception rolled back."""
    check_template_unchanged(response)
    found = vars(request).pop(ROLLED_BACK, None)
    if found is None or getattr(response, "status_code", 500) >= 400:
        return response
    name, error = found
    raise ConfigurationError(
        f"{type(error).__name__} rolled back the writes of {name}, but code around it responded with "
        f"{response.status_code}. To keep the writes, move the decorator that catches the exception below "
        '@landed.once, or write @method_decorator(landed.once, name="dispatch") on the class. To '
        "discard them, put the writes and the `raise` in `with transaction.atomic():`."
    ) from error
