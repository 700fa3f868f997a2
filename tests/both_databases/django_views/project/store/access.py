"""Who may call the views. Plain views know the user from a middleware, and APIs only from a token."""

from dataclasses import dataclass

from django.contrib.auth.models import AnonymousUser
from django.db import transaction
from django.http import Http404, HttpResponse
from django.utils.deprecation import MiddlewareMixin

denied = set()
"""The checks that currently fail: authentication, permission or throttle."""


@dataclass
class User:
    id: str
    is_authenticated = True


class OwnError(Exception):
    """An exception that only middleware converts. Its argument is the response's status."""


def find_user(name):
    return User(name) if name and "authentication" not in denied else None


def is_allowed(user):
    return user.is_authenticated and not denied


class Middleware(MiddlewareMixin):
    def process_request(self, request):
        request.user = find_user(request.headers.get("X-Session")) or AnonymousUser()

        async def auser():
            return request.user

        request.auser = auser

    def process_exception(self, request, error):
        if isinstance(error, OwnError):
            return HttpResponse(status=error.args[0], headers={"Location": "/elsewhere"})
        return HttpResponse("Try our search.", status=404) if isinstance(error, Http404) else None

    def process_template_response(self, request, response):
        if response.context_data is not None:
            response.context_data["banner"] = "Sale today"
        response.add_post_render_callback(_count_rendering)
        return response


def _count_rendering(response):
    response["X-Prepared"] = response.get("X-Prepared", "") + "x"


def envelope_middleware(get_response):
    """Change DRF's responses and render them again."""

    def wrap(request):
        response = get_response(request)
        if hasattr(response, "data"):
            path = response.renderer_context["view"].request.path
            response.data, response._is_rendered = {path: response.data}, False
            response._post_render_callbacks.clear()
            response.render()
        return response

    return wrap


def create_middleware(get_response):
    """A factory, whose hooks are known only once it has been called."""
    return Middleware(get_response)


def atomic_middleware(get_response):
    return transaction.atomic(get_response)


class Token:
    def authenticate(self, request):
        user = find_user(request.headers.get("X-Token"))
        return user and (user, user)

    def authenticate_header(self, request):
        return "Token"


class Permission:
    def has_permission(self, request, view):
        return request.user.is_authenticated and "permission" not in denied

    def has_object_permission(self, request, view, row):
        return row.owner == request.user.id


class Throttle:
    def allow_request(self, request, view=None):
        return "throttle" not in denied

    def wait(self):
        return 7
