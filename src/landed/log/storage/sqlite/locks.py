"""The lock files beside a log. The kernel releases a lock when its process ends, even by a kill.

Each lock belongs to an open file, so it also excludes other users in the same process. The files are
never deleted, because another process may already have opened them.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from landed._internal.errors import ConfigurationError, StorageError, StorageInUseError
from landed._internal.process import OwnedByProcess, require_posix

_POLL_S: Final = 0.001
"""``flock`` has no timeout, so a bounded wait must poll."""


class FileLock(OwnedByProcess):
    """The lock that a process holds for as long as it has a log or device queue open.

    Args:
        log: The database file.
        advice: The end of the error message if the lock is not available.
        is_shared: Whether to admit other holders that also share the lock.
    """

    __slots__ = ("_advice", "_descriptor", "_is_shared", "_log")

    def __init__(self, log: Path, *, advice: str, is_shared: bool = False) -> None:
        self._log = log
        self._advice = advice
        self._is_shared = is_shared
        self._descriptor: int | None = None

    def acquire(self) -> None:
        """Acquire the lock without waiting.

        Raises:
            StorageInUseError: Another process holds the lock.
            ConfigurationError: The lock file cannot be created or locked.
        """
        require_posix("An event log or device queue in a SQLite file")
        path = Path(f"{self._log}.lock")
        descriptor = _lock(str(path), is_shared=self._is_shared)
        if descriptor is None:
            pid = path.read_text("ascii", "replace").strip()
            owner = f"pid {pid}" if pid else "another process"
            raise StorageInUseError(f"{self._log} is in use by {owner}: {self._advice}")
        os.ftruncate(descriptor, 0)
        if not self._is_shared:
            os.pwrite(descriptor, f"{os.getpid()}\n".encode(), 0)
        self._descriptor = descriptor
        self.own()

    def release(self) -> None:
        """Release the lock. Calling this again does nothing."""
        descriptor, self._descriptor = self._descriptor, None
        if descriptor is not None:
            os.ftruncate(descriptor, 0)
            os.close(descriptor)

    def leave_to_parent(self) -> None:
        """Close a forked child's copy of the lock file descriptor. The parent keeps the lock."""
        descriptor, self._descriptor = self._descriptor, None
        if descriptor is not None:
            os.close(descriptor)


@contextmanager
def lock_for_writing(log: Path, wait_s: float) -> Iterator[None]:
    """Exclude everything else that creates, writes or checkpoints the log (rule C17).

    SQLite's own lock is not enough. Before 3.51.3, it can lose a commit that races with another
    connection's checkpoint (https://sqlite.org/wal.html, "The WAL-Reset Bug").

    Raises:
        StorageError: The lock was not available within ``wait_s`` seconds.
        ConfigurationError: A lock file cannot be created or locked.
    """
    deadline_s = time.monotonic() + wait_s
    # The next writer holds `.next` while it waits. Otherwise, a busy process would nearly always
    # take the lock again between two polls of the others (rule C22).
    place = _lock(f"{log}.next", deadline_s=deadline_s)
    try:
        descriptor = _lock(f"{log}.writer", deadline_s=deadline_s)
    finally:
        if place is not None:
            _unlock(place)
    if descriptor is None:
        raise StorageError(
            f"Another process has been writing to {log} for {wait_s:g} s. Nothing was written. "
            "Retry, and check whether that process is suspended."
        )
    try:
        yield
    finally:
        _unlock(descriptor)


def _lock(path: str, *, is_shared: bool = False, deadline_s: float = 0.0) -> int | None:
    """Lock a file and return its descriptor, or ``None`` if it is locked until the monotonic deadline."""
    import fcntl  # noqa: PLC0415  # not on Windows

    try:
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    except (PermissionError, FileNotFoundError) as error:
        raise ConfigurationError(
            f"Cannot create the lock file {path}: {error.strerror}. Put the log in a directory "
            "that this user can write to, and run all of its processes as the same user."
        ) from None
    except OSError as error:  # such as a lack of descriptors, which may pass
        raise StorageError(f"Cannot open the lock file {path}: {error.strerror}.") from None
    while True:
        try:
            fcntl.flock(descriptor, (fcntl.LOCK_SH if is_shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)
        except (BlockingIOError, PermissionError):
            if time.monotonic() >= deadline_s:
                os.close(descriptor)
                return None
            time.sleep(_POLL_S)
        except OSError as error:
            os.close(descriptor)
            raise ConfigurationError(
                f"Cannot lock {path}: {error.strerror}. Put the log on a local file system that "
                "supports file locks."
            ) from None
        else:
            return descriptor


def _unlock(descriptor: int) -> None:
    import fcntl  # noqa: PLC0415  # not on Windows

    fcntl.flock(descriptor, fcntl.LOCK_UN)  # a child process may have a copy of the descriptor
    os.close(descriptor)
