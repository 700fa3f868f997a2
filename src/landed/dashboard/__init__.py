"""The webhook endpoints and the incident dashboard of ``landed.asgi()``. Start with app.py."""

from landed.dashboard.app import Dashboard

__all__ = ["Dashboard"]
