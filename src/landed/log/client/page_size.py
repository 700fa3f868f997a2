"""The size of the pages that a reader of the log asks for, which adapts to timeouts."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager


class PageSize:
    """A page size that is halved after a timeout, and then returns to its maximum.

    Args:
        maximum: The initial and largest size.
        timeouts: The errors that may mean that a page was too large.
    """

    def __init__(self, maximum: int, *timeouts: type[Exception]) -> None:
        self.current = maximum
        self._maximum = maximum
        self._timeouts = timeouts

    @contextmanager
    def adapting(self) -> Iterator[None]:
        """Adapt the size to the outcome of the block, which processes one page."""
        try:
            yield
        except self._timeouts:
            self.current = max(1, self.current // 2)
            raise
        # Slowly, because the next timeout wastes much more time than a small page.
        self.current = min(self._maximum, self.current + 1 + self.current // 16)
