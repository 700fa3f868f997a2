"""``landed.asgi()``: where vendors deliver, and the page of what needs a person. Start with console.py."""

from landed.console.console import Console

__all__ = ["Console"]
