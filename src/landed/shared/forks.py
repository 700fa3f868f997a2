"""What a process has open stays its own when it forks.

A child inherits every descriptor and every object, but no thread. A connection used there talks
into the parent's, a lock outlives the parent, and even closing one changes files that the parent is
writing.
"""

from __future__ import annotations

import ctypes
import os
from typing import Final
from weakref import WeakSet

from landed.shared.errors import ConfigurationError


class OwnedByProcess:
    """Base of what has files, sockets or threads open. Call ``own`` when they are opened."""

    __slots__ = ("__weakref__", "_process")

    _process: int

    def own(self) -> None:
        """From now on it belongs to this process."""
        self._process = os.getpid()
        _OWNED.add(self)

    @property
    def is_inherited(self) -> bool:
        """It belongs to the parent: use nothing of it, and close nothing."""
        return self._process != os.getpid()

    def raise_if_inherited(self, what: str) -> None:
        """Say what to do instead of using it in a forked child.

        Raises:
            ConfigurationError: this is one.
        """
        if self.is_inherited:
            raise ConfigurationError(
                f"{what} belongs to the parent process: open one after the fork"
            )

    def leave_to_parent(self) -> None:
        """In a new child: close descriptors that would hold a lock for as long as the child lives."""


_OWNED: Final[WeakSet[OwnedByProcess]] = WeakSet()


def _leave_all() -> None:
    for owned in list(_OWNED):
        owned.leave_to_parent()
        keep_open(owned)


def keep_open(owner: object) -> None:
    """Never finalise an object, so that nothing it refers to is closed, not even when Python ends."""
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(owner))


os.register_at_fork(after_in_child=_leave_all)
