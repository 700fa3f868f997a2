"""The processes that run demo/shop.py."""

from __future__ import annotations

import secrets
from pathlib import Path

from demo.processes import Child, module


class Shops:
    """The application that all pages share, and a factory for further ones.

    Args:
        folder: The demo's directory.
        url: The URL of the demo's main process, which plays the recipients.
    """

    def __init__(self, folder: Path, url: str) -> None:
        self.folder = folder
        self.secret = secrets.token_hex()
        """The secret with which webhooks are signed."""
        self._url = url
        self.shared = self.create(folder)

    def create(self, folder: Path, *, has_worker: bool = True) -> Child:
        """Return a process, not yet started, whose database is in ``folder``."""
        return Child(
            "shop",
            lambda port: module("demo.shop_server", str(port)),
            ready="demo shop: listening on",
            folder=self.folder,
            environment={**self.environment(folder), "LANDED_DEMO_WORKER": str(int(has_worker))},
        )

    def environment(self, folder: Path) -> dict[str, str]:
        """Return the variables for a process that imports the application, with its database in ``folder``."""
        return {
            "PYTHONPATH": str(Path(__file__).parents[1]),
            "LANDED_DEMO_URL": self._url,
            "LANDED_DEMO_SECRET": self.secret,
            "LANDED_DEMO_DATABASE": self.database_url(folder),
        }

    def database_url(self, folder: Path) -> str:
        """Return the URL of the application's database in a folder."""
        return f"sqlite:///{(folder / 'shop.sqlite').resolve()}"
