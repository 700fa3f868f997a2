"""The Django integration. See docs/frameworks/django.md."""

from landed.frameworks.django.middleware import AsgiMiddleware, Middleware

__all__ = ["AsgiMiddleware", "Middleware"]
