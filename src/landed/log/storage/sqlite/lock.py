"""The lock file that gives one process exclusive use of a log."""

from __future__ import annotations

import errno
import fcntl
import os
from pathlib import Path

from landed.shared.errors import ConfigurationError, StorageInUseError
from landed.shared.forks import OwnedByProcess


class FileLock(OwnedByProcess):
    """An exclusive lock on a log, held from ``acquire`` to ``release``.

    The kernel releases it when the process exits, so a leftover lock file is harmless. The lock
    belongs to the open file, so a second open in the same process also fails.
    """

    __slots__ = ("_advice", "_descriptor", "_path")

    def __init__(self, log: Path, *, advice: str = "use landed log serve to share it") -> None:
        self._path = log.with_name(log.name + ".lock")
        self._advice = advice
        self._descriptor: int | None = None

    def acquire(self) -> None:
        """Acquire the lock without waiting.

        Raises:
            StorageInUseError: Another process holds the lock.
            ConfigurationError: The lock file cannot be created or locked.
        """
        try:
            descriptor = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            raise ConfigurationError(
                f"Cannot create the lock file {self._path}: {error.strerror}. Put the log in "
                "a directory that this user can write to."
            ) from None
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            owner = os.pread(descriptor, 32, 0).decode("ascii", "replace").strip()
            os.close(descriptor)
            if error.errno not in {errno.EAGAIN, errno.EACCES}:
                raise ConfigurationError(
                    f"Cannot lock {self._path}: {error.strerror}. Put the log on a local "
                    "file system that supports file locks."
                ) from None
            whose = f"in use by pid {owner}" if owner else "in use by another process"
            raise StorageInUseError(
                f"{self._path.with_suffix('')} is {whose}: {self._advice}"
            ) from None
        os.ftruncate(descriptor, 0)
        os.pwrite(descriptor, f"{os.getpid()}\n".encode(), 0)
        self._descriptor = descriptor
        self.own()

    def release(self) -> None:
        """Release the lock.

        Idempotent. The file remains, as another process may already lock it.
        """
        descriptor, self._descriptor = self._descriptor, None
        if descriptor is not None:
            os.ftruncate(descriptor, 0)
            os.close(descriptor)

    def leave_to_parent(self) -> None:
        """Close the descriptor in a forked child, without unlocking the parent's lock."""
        descriptor, self._descriptor = self._descriptor, None
        if descriptor is not None:
            os.close(descriptor)
