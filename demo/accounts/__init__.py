"""The demo's account service over HTTP: a complete small program on ``landed``.

Start with app.py.
"""

from demo.accounts.app import AccountService
from demo.accounts.settings import Settings

__all__ = ["AccountService", "Settings"]
