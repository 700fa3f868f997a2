"""The final response of a view of Django, Django REST framework (DRF) or django-ninja.

It is built with the framework's own code, but earlier than usual, because it must be stored before the commit.
"""

from __future__ import annotations

import json
import sys
from types import MethodType
from typing import Any, Final

from asgiref.sync import async_to_sync, iscoroutinefunction
from django.core import exceptions
from django.core.handlers.exception import response_for_exception
from django.http import Http404, HttpResponse, HttpResponseBase, JsonResponse
from django.http.multipartparser import MultiPartParserError

from landed._internal.errors import ConfigurationError, Rejected
from landed.django.once import DjangoFunction
from landed.django.rejections import rejection_response
from landed.django.requests import unwrap_request
from landed.idempotency.checks import stream_error
from landed.idempotency.guard import StoredResponse
from landed.idempotency.once import OnceFunction

OPERATION: Final = "_landed_operation"
"""On a request: the django-ninja operation that handles it."""
HANDLER: Final = "_landed_handler"
"""On a request: Django's handler, which has the middleware."""
_RENDERED: Final = "_landed_rendered"
"""On a response that middleware must not prepare for rendering again: its template's inputs."""
_IS_REST: Final = "landed-rest-response"
"""Stored with the response and never sent: it was DRF's ``Response``."""
CHECKED: Final = "landed-checked-object"
"""Stored with the response and never sent: an object whose permissions the original request checked."""
_NONCE: Final = "landed-csp-nonce"
"""Stored with the response and never sent: the nonce that the page's scripts have."""
CLIENT_ERRORS: Final = (
    Http404,
    MultiPartParserError,
    exceptions.PermissionDenied,
    exceptions.BadRequest,
    exceptions.SuspiciousOperation,
)
"""The exceptions that Django itself converts to a 4xx response."""


def find_responder(once: OnceFunction, request: Any, view: Any, given: dict[str, Any]) -> Responder:
    """Return the responder of the framework that called a view with ``request`` and ``given``."""
    raw = unwrap_request(request)
    if raw is not request:
        return _RestResponder(once, request, view, given)
    return (_NinjaResponder if OPERATION in vars(raw) else Responder)(once, request, view, given)


class Responder:
    """The steps that Django takes between a view's return or exception, and its response."""

    def __init__(self, once: OnceFunction, request: Any, view: Any, given: dict[str, Any]) -> None:
        self._once, self._request, self._view, self._given = once, request, view, given
        self._raw = unwrap_request(request)

    def finalize(self, returned: Any) -> Any:
        """Convert the view's return value to a response."""
        if isinstance(returned, HttpResponseBase):
            return returned
        if isinstance(self._once, DjangoFunction):
            raise ValueError(  # noqa: TRY004  # as Django does
                f"The view {self._once.stable_name} returned {type(returned).__name__}, not an HttpResponse. "
                "If it is not a view, do not pass it the request, and derive its key from its arguments."
            )
        return JsonResponse(returned, safe=False)

    def reject(self, rejection: Rejected) -> Any:
        """Return the response for a rejection."""
        return rejection_response(self._raw, rejection)

    def handle_in_view(self, error: Exception) -> Any:  # noqa: ARG002
        """Return the response that DRF or django-ninja makes of an exception, or ``None``."""
        return None

    def handle_outside(self, error: Exception) -> Any:
        """Return the response that middleware or Django makes of an exception, or ``None`` for a crash."""
        is_client_error = isinstance(error, CLIENT_ERRORS)
        for hook in self._middleware("_exception_middleware"):
            if response := hook(self._raw, error):
                return response if is_client_error or response.status_code < 500 else None
        return response_for_exception(self._raw, error) if is_client_error else None

    def render(self, response: Any) -> Any:
        """Return the response with its content."""
        if response.streaming:
            raise stream_error(self._once.function)
        if not callable(getattr(response, "render", None)):
            return response
        if _RENDERED not in vars(response):
            for hook in self._middleware("_template_response_middleware"):
                response = hook(self._raw, response)
        return self._mark_rendered(response.render())

    def to_stored(self, response: Any, checked: list[str]) -> StoredResponse:
        """Convert a rendered response for storage, with the objects whose permissions were checked."""
        headers = [*response.items(), *((CHECKED, each) for each in dict.fromkeys(checked))]
        if nonce := getattr(self._raw, "_csp_nonce", None):
            headers.append((_NONCE, str(nonce)))
        if isinstance(
            response, getattr(sys.modules.get("rest_framework.response"), "Response", ())
        ):
            headers.append((_IS_REST, "true"))
        return StoredResponse.of_headers(response.status_code, response.content, headers)

    def replay(self, stored: StoredResponse) -> Any:
        """Build the response to a retry."""
        response = HttpResponse(stored.body, stored.content_type or None, stored.status)
        if not stored.content_type:
            del response["Content-Type"]
        for name, value in stored.headers:
            if name == _NONCE:
                self._raw._csp_nonce = value
            elif name not in (CHECKED, _IS_REST):
                response[name] = value
        response["Idempotent-Replayed"] = "true"
        if "Location" in response:
            response.url = response["Location"]  # as on a redirect, which tests read
        return self._to_rest(response) if _IS_REST in dict(stored.headers) else response

    def send(self, response: Any) -> Any:
        """Return a final response to the framework."""
        return response

    def _middleware(self, name: str) -> list[Any]:
        hooks = getattr(vars(self._raw).get(HANDLER), name, [])  # a test may call a view directly
        return [async_to_sync(hook) if iscoroutinefunction(hook) else hook for hook in hooks]

    def _mark_rendered(self, response: Any) -> Any:
        """Keep Django from calling ``process_template_response`` with a response that is final."""
        vars(response)[_RENDERED] = _template_inputs(response)
        response.rendering_attrs = [
            *getattr(response, "rendering_attrs", ()),
            _RENDERED,
        ]  # no pickling
        handler = vars(self._raw).get(HANDLER)
        hooks = getattr(handler, "_template_response_middleware", [])
        if not all(hasattr(hook, _RENDERED) for hook in hooks):
            handler._template_response_middleware = [*map(_unless_rendered, hooks)]
        return response

    def _to_rest(self, plain: Any) -> Any:
        """Return JSON as DRF's ``Response``, whose ``data`` middleware may change and render again."""
        from rest_framework.renderers import JSONRenderer  # noqa: PLC0415  # optional dependency
        from rest_framework.response import Response  # noqa: PLC0415

        try:
            data = json.loads(plain.content or b"null")
        except ValueError:
            return plain
        response = Response(data, plain.status_code, content_type=plain.get("Content-Type"))
        response.headers, response.content = plain.headers, plain.content
        response.accepted_renderer = JSONRenderer()
        response.renderer_context = {
            "view": self._view,
            "args": getattr(self._view, "args", ()),
            "kwargs": getattr(self._view, "kwargs", {}),
            "request": getattr(self._view, "request", self._request),
            "response": response,
        }
        response.accepted_media_type = JSONRenderer.media_type
        return self._mark_rendered(response)


class _RestResponder(Responder):
    def finalize(self, returned: Any) -> Any:
        view = self._view
        if not isinstance(self._once, DjangoFunction):
            returned = super().finalize(returned)
        headers = dict(view.headers)
        try:
            return view.finalize_response(self._request, returned, *view.args, **view.kwargs)
        finally:
            view.headers = headers | view.headers  # it removes Vary, and may be called again

    def reject(self, rejection: Rejected) -> Any:
        return self._to_rest(super().reject(rejection))

    def handle_in_view(self, error: Exception) -> Any:
        handle = self._view.handle_exception
        try:
            response = handle(error)
        except Exception as e:
            if e is not error:
                raise
            # Keep dispatch() from calling the application's exception handler a second time.
            self._view.handle_exception = lambda e: _reraise(e) if e is error else handle(e)
            return None
        return self.finalize(response)

    def send(self, response: Any) -> Any:
        """Return a response that DRF will send without finalizing it again."""
        view, finalize = self._view, self._view.finalize_response
        data = repr(getattr(response, "data", None))

        def finalize_others(request: Any, final: Any, *args: Any, **given: Any) -> Any:
            if final is not response:
                return finalize(request, final, *args, **given)
            if repr(getattr(response, "data", None)) != data:
                raise ConfigurationError(
                    f"{type(view).__name__} changes response.data after {self._once.function.__name__} has "
                    "stored the response. Write @landed.once above the decorator that makes this change."
                )
            return response

        view.finalize_response = finalize_others
        return response


class _NinjaResponder(Responder):
    def finalize(self, returned: Any) -> Any:
        operation = vars(self._raw)[OPERATION]
        if getattr(operation, "stream_format", None):
            raise stream_error(self._once.function)
        temporal = self._given.get(operation.signature.response_arg or "")
        if temporal is None:
            temporal = operation.api.create_temporal_response(self._raw)
        return operation._result_to_response(self._raw, returned, temporal)

    def handle_in_view(self, error: Exception) -> Any:
        try:
            return vars(self._raw)[OPERATION].api.on_exception(self._raw, error)
        except Exception as e:
            if e is not error:
                raise
            return None


def _reraise(error: Exception) -> None:
    raise error


def check_template_unchanged(response: Any) -> None:
    """Raise an error if code above a view has changed the template or context of its stored page."""
    before = getattr(response, _RENDERED, None)
    if isinstance(before, dict) and before.keys() != _template_inputs(response).keys():
        raise ConfigurationError(
            "Code around an idempotent view changes the template or context of a page that has been "
            "rendered and stored. Move that decorator below @landed.once, or write "
            '@method_decorator(landed.once, name="dispatch") on the class.'
        )


def _template_inputs(response: Any) -> dict[tuple[object, int], object]:
    """Return a response's template and context by identity, because a comparison may run queries."""
    context = getattr(response, "context_data", None)
    inputs = [(None, getattr(response, "template_name", None))]
    inputs += context.items() if isinstance(context, dict) else ()
    return {(name, id(value)): value for name, value in inputs}


def _unless_rendered(hook: Any) -> Any:
    def call(_middleware: Any, request: Any, response: Any) -> Any:
        return response if _RENDERED in vars(response) else hook(request, response)

    async def call_async(_middleware: Any, request: Any, response: Any) -> Any:
        return response if _RENDERED in vars(response) else await hook(request, response)

    chosen = call_async if iscoroutinefunction(hook) else call
    vars(chosen)[_RENDERED] = True
    return MethodType(chosen, hook.__self__)  # Django names the middleware in its errors
