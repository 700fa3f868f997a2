"""The demo's account service, a small HTTP application on Landed's event log.

Start with app.py.
"""

from demo.accounts.app import AccountService
from demo.accounts.settings import Settings

__all__ = ["AccountService", "Settings"]
