"""The Django integration. See docs/guides/django.md."""

from landed.django.rejections import RejectedMiddleware

__all__ = ["RejectedMiddleware"]
