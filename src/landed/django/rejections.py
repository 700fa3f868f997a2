"""The HTTP response for a ``Problem``."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.template import TemplateDoesNotExist, loader
from django.utils.deprecation import MiddlewareMixin

from landed._internal.errors import PROBLEM_TYPE, Problem
from landed.idempotency import views


class RejectedMiddleware(MiddlewareMixin):  # type: ignore[misc]
    """Middleware that converts a view's ``Rejected``, or another ``Problem``, to its response."""

    def process_exception(self, request: Any, error: Exception) -> Any:
        """Return the response for a ``Problem``, and ``None`` for any other exception."""
        return rejection_response(request, error) if isinstance(error, Problem) else None


def rejection_response(request: Any, rejection: Problem) -> Any:
    """Return a rejection as an HTML page for a browser, and as a problem document otherwise."""
    status, headers = rejection.status, rejection.headers
    if "text/html" not in request.headers.get("Accept", ""):
        return HttpResponse(rejection.document(), PROBLEM_TYPE, status, headers=headers)
    try:
        context = {"rejection": rejection, "message": views.format_message(rejection)}
        page = loader.render_to_string(views.TEMPLATE, context, request)
    except TemplateDoesNotExist:
        page = views.render_page(rejection)
    return HttpResponse(page, status=status, headers=headers)
