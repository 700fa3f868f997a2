"""The last writes of requests under ``once`` that a database outage has delayed.

Only this process knows how such a request ended. If it forgot that, the key would need an operator.
"""

from __future__ import annotations

import atexit
import logging
import math
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Final, NamedTuple
from weakref import WeakSet

from sqlalchemy import Connection

from landed.base.forks import detect_fork, on_fork
from landed.db.connections.failures import is_outage, is_retryable
from landed.idempotency.records import CallOutcome, KeyReservation

BYTES_MAX: Final = 64 * 1024 * 1024
"""The memory for an application's pending writes in one process."""
CLOSE_S: Final = 5.0
"""How long a process that stops keeps trying."""
_OVERHEAD_BYTES: Final = 8 * 1024
"""More than a write needs besides its response."""
_PAUSE_S: Final = 0.25
_LOG: Final = logging.getLogger("landed")


class FinalWrite(NamedTuple):
    """The statements that complete or delete the row of a request's key. They are safe to repeat."""

    reservation: KeyReservation
    work: Callable[[Connection], None]
    has_started: bool = False
    """The request's function has started, so ``work`` stores its outcome."""
    response_bytes: int = 0
    outcome: CallOutcome | None = None
    """The outcome, if storing it in the request's own row can take the place of ``work``."""

    @property
    def size(self) -> int:
        """The bytes of memory that it is taken to need."""
        return _OVERHEAD_BYTES + self.response_bytes

    def log_failure(self, error: Exception) -> None:
        """Log that the write is given up, so that its key may need an operator."""
        # The text of a database error would contain the response.
        message = "The key %s of %s could not be completed: %s"
        route = self.reservation.operation.route
        _LOG.error(message, self.reservation.digest.hex(), route, type(error).__name__)


class _Pending(NamedTuple):
    write: FinalWrite
    until_s: float


class PendingWrites:
    """The writes that wait for the database, and the thread that retries them.

    The thread exists only while there are writes. It needs no event loop, so it also works under WSGI.

    Args:
        commit: Runs and commits a write's statements on a connection of Landed's own.
    """

    def __init__(self, commit: Callable[[FinalWrite], None]) -> None:
        self._commit = commit
        self._reset()
        _INSTANCES.add(self)

    def _reset(self) -> None:
        self._lock = threading.Lock()
        self._queue: deque[_Pending] = deque()
        self._size = 0
        self._thread: threading.Thread | None = None
        self._closing_s = math.inf

    def add(self, write: FinalWrite, error: Exception, *, for_s: float) -> None:
        """Retry a write that has failed with ``error`` for ``for_s`` seconds, or log that it is lost."""
        detect_fork()
        if not (_is_temporary(error) and self._enqueue(_Pending(write, time.monotonic() + for_s))):
            write.log_failure(error)

    def _enqueue(self, pending: _Pending) -> bool:
        # Each request during an outage may leave a key to delete. Those must not displace responses.
        size_max = BYTES_MAX if pending.write.has_started else BYTES_MAX // 4
        with self._lock:
            if self._size + pending.write.size > size_max:
                return False
            if self._thread is None and not self._start_thread():
                return False
            self._queue.append(pending)
            self._size += pending.write.size
        return True

    def _start_thread(self) -> bool:
        thread = threading.Thread(target=self._run, name="landed keys", daemon=True)
        with suppress(RuntimeError):  # the interpreter is shutting down
            thread.start()
            self._thread = thread
            self._closing_s = math.inf
            _LOG.warning("The end of a request could not be stored yet. Landed keeps trying.")
        return self._thread is not None

    def close(self) -> None:
        """Wait ``CLOSE_S`` at most for the remaining writes, and then give them up."""
        detect_fork()
        with self._lock:
            thread = self._thread
            self._closing_s = min(self._closing_s, time.monotonic() + CLOSE_S - 2 * _PAUSE_S)
            timeout_s = self._closing_s + 2 * _PAUSE_S - time.monotonic()
        if thread is not None:
            thread.join(max(timeout_s, 0))

    def _run(self) -> None:
        while (pending := self._take_next()) is not None:
            try:
                self._commit(pending.write)
            except Exception as e:  # noqa: BLE001  # the other writes must still be tried
                if _is_temporary(e):
                    self._retry_later(pending, e)
                    continue
                pending.write.log_failure(e)
            with self._lock:
                self._size -= pending.write.size

    def _take_next(self) -> _Pending | None:
        with self._lock:
            if self._queue:
                return self._queue.popleft()
            self._thread = None
            return None

    def _retry_later(self, pending: _Pending, error: Exception) -> None:
        """Give up the writes whose time is over, and pause."""
        now_s = time.monotonic()
        with self._lock:
            # At the end of the queue, so that one locked row does not hold up the others.
            self._queue.append(pending)
            is_closed = self._closing_s <= now_s
            expired = [other.write for other in self._queue if is_closed or other.until_s <= now_s]
            self._queue = deque(
                other for other in self._queue if not is_closed and other.until_s > now_s
            )
            self._size -= sum(write.size for write in expired)
        for write in expired:
            write.log_failure(error)
        time.sleep(_PAUSE_S)


def _is_temporary(error: Exception) -> bool:
    return is_outage(error) or is_retryable(error.__cause__)


_INSTANCES: Final[WeakSet[PendingWrites]] = WeakSet()


@atexit.register
def _close_all() -> None:
    for writes in list(_INSTANCES):
        writes.close()


def _leave_to_parent() -> None:
    for writes in list(_INSTANCES):
        writes._reset()


on_fork(_leave_to_parent)
