"""The Django integration. See docs/guides/django.md."""

from landed.frameworks.django.middleware import AsgiMiddleware, Middleware

__all__ = ["AsgiMiddleware", "Middleware"]
