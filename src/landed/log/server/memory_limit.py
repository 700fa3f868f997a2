"""Admission control for the memory used by requests."""

from __future__ import annotations

from typing import Protocol


class PausedReader(Protocol):
    """A connection that can be paused by the memory limit."""

    def make_room(self) -> None:
        """Resume reading."""


class Admission:
    """A limit on the bytes of incomplete and running requests across all connections.

    Above the limit, reading pauses until completed requests free memory. If no request is running,
    one connection at a time may finish reading its request. Memory is thus bounded by the limit
    plus one request, and a server full of partial requests cannot deadlock.
    """

    held: int
    """Request bytes in memory."""

    def __init__(self, bytes_max: int) -> None:
        self.held = 0
        self._bytes_max = bytes_max
        self._running = 0
        self._waiting: dict[PausedReader, None] = {}
        self._favoured: PausedReader | None = None

    @property
    def is_full(self) -> bool:
        """Whether the limit is exceeded."""
        return self.held > self._bytes_max

    @property
    def waiting(self) -> int:
        """The number of connections paused by the limit."""
        return len(self._waiting)

    def arrived(self, size: int) -> None:
        """Count bytes read from a socket."""
        self.held += size

    def started(self, size: int) -> None:
        """Record that ``size`` bytes now belong to a running request."""
        self._running += size

    def finished(self, size: int) -> None:
        """Release the bytes of completed requests, and resume paused readers if possible."""
        self._running -= size
        self.held -= size
        self._wake()

    def dropped(self, size: int) -> None:
        """Release bytes that were discarded without being decoded."""
        self.held -= size
        self._wake()

    def must_wait(self, reader: PausedReader) -> bool:
        """Return whether a reader must pause until its ``make_room`` is called."""
        if self.held <= self._bytes_max or reader is self._favoured:
            return False
        if self._favoured is None and not self._running:
            self._favoured = reader
            return False
        self._waiting[reader] = None
        return True

    def leave(self, reader: PausedReader) -> None:
        """Remove a reader that finished its request or closed, and favor the next one."""
        self._waiting.pop(reader, None)
        if reader is self._favoured:
            self._favoured = None
            self._wake()

    def _wake(self) -> None:
        if not self._waiting:
            return
        if self.held <= self._bytes_max:
            waiting, self._waiting = self._waiting, {}
            for reader in waiting:
                reader.make_room()
        elif self._favoured is None and not self._running:
            self._favoured = next(iter(self._waiting))
            del self._waiting[self._favoured]
            self._favoured.make_room()
