"""``landed.asgi()``: where vendors deliver, and the page of what needs a person. Start with app.py."""

from landed.dashboard.app import Dashboard

__all__ = ["Dashboard"]
