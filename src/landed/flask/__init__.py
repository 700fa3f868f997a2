"""The Flask integration. See docs/frameworks/flask.md."""

from landed.flask.routes import init_app

__all__ = ["init_app"]
