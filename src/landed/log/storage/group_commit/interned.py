"""Interning of client ids."""

from __future__ import annotations

from typing import Final

from landed.log.rules import Write
from landed.shared.ids import ClientId

WRITERS_MAX: Final = 1024
"""Maximum number of interned ids. Exceeding it only increases memory use."""

_new_tuple = tuple.__new__  # bypasses the constructor on the hot path


class ClientIdCache:
    """A cache that lets all writes of one client share a client id object.

    Each decoded request has its own id object, and each cached head references the id of its last
    write. Without interning, that costs about 100 bytes per aggregate.
    """

    def __init__(self) -> None:
        # Keyed by integer, because UUID.__hash__ is implemented in Python.
        self._known: dict[int, ClientId] = {}

    def shared(self, write: Write) -> Write:
        """Return the write with its client id replaced by the interned object."""
        client_id = write.client_id
        known = self._known.setdefault(client_id.int, client_id)
        if known is client_id:
            if len(self._known) > WRITERS_MAX:
                self._known.clear()
            return write
        return _new_tuple(Write, (known, write.parts, write.user_id))
