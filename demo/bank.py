"""The bank that charges cards. It keeps its own books, and the first answer to each charge gets lost."""

from __future__ import annotations

import json
import sqlite3
from pathlib import Path
from typing import Final
from urllib.parse import parse_qs

from demo.http import RequestHead, answer, whole_answer

PREFIX: Final = "/bank/"
REMEMBERS: Final = "acme"
"""The one bank that knows a repeat by its key. To any other a repeat is one more charge."""


class Bank:
    """Answer requests below ``/bank/``.

    Args:
        books: the file that outlives the demo.
    """

    def __init__(self, books: Path) -> None:
        self._books = sqlite3.connect(books, isolation_level=None)
        self._books.execute(
            "CREATE TABLE IF NOT EXISTS requests "
            "(number INTEGER PRIMARY KEY, ordered INTEGER, key TEXT, is_charge INTEGER, is_lost INTEGER)"
        )

    async def __call__(self, head: RequestHead, body: bytes) -> bytes | None:
        """Answer a request for the bank, or return None. An empty answer is one that got lost."""
        path, _, query = head.target.partition("?")
        if not path.startswith(PREFIX):
            return None
        try:
            if head.method == "GET" and path == f"{PREFIX}books":
                return whole_answer(200, self._asked(int(parse_qs(query)["order"][0])))
            if head.method == "POST" and path.endswith("/charges"):
                order = int(json.loads(body)["order"])
                name = path.removeprefix(PREFIX).partition("/")[0]
                return self._charge(name, order, head.headers.get("idempotency-key", ""))
        except (ValueError, KeyError, TypeError):
            return answer(400, title="the body is not what the bank takes")
        return answer(404, title="the bank has /bank/NAME/charges and /bank/books?order=NUMBER")

    def close(self) -> None:
        """Close the books."""
        self._books.close()

    def _charge(self, name: str, order: int, key: str) -> bytes:
        before = self._asked(order)
        is_known = name == REMEMBERS and any(one["key"] == key for one in before)
        is_lost = not before
        self._books.execute(
            "INSERT INTO requests (ordered, key, is_charge, is_lost) VALUES (?, ?, ?, ?)",
            (order, key, not is_known, is_lost),
        )
        return b"" if is_lost else whole_answer(200, {"order": order, "charged": True})

    def _asked(self, order: int) -> list[dict[str, object]]:
        """Every request about an order, the eldest first."""
        found = self._books.execute(
            "SELECT key, is_charge, is_lost FROM requests WHERE ordered = ? ORDER BY number",
            (order,),
        )
        return [
            {"key": key, "isCharge": bool(charge), "isLost": bool(lost)}
            for key, charge, lost in found
        ]
