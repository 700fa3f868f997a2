"""The record of the mails that one call of a function hands to an SMTP server. mail_watch.py fills it."""

from __future__ import annotations

import asyncio
import threading
from typing import Any, Final
from weakref import WeakKeyDictionary, WeakSet, ref

from landed.base.causes import iter_causes
from landed.base.thread_callers import find_frame

_END_OF_MAIL: Final = b"\r\n.\r\n"
_IDLE_WAIT_S: Final = 1.0
_SEND_WAIT_S: Final = 10.0
_POLL_S: Final = 0.02


class SentMail:
    """The mails of one call, also from the tasks and threads that work for it.

    A mail counts from the moment that its text is sent, because the server's reply may be lost. It does not count
    if the server rejects it, or if a logging handler, an ``around`` hook or a receiver of ``task_finished`` sends it.
    """

    __slots__ = (
        "_connections",
        "_count",
        "_is_stopped",
        "_latest",
        "_lock",
        "_threads",
        "thread_id",
    )

    def __init__(self) -> None:
        self.thread_id = 0
        """The thread that runs the call."""
        self._lock = threading.Lock()
        self._count = 0
        self._latest: ref[Any] | None = None
        """The connection of the latest mail, until its next command or another mail begins."""
        self._is_stopped = False
        self._threads: WeakSet[threading.Thread] | None = None
        self._connections: WeakKeyDictionary[Any, int] | None = None
        """Those that other threads use, with the id of each one's thread."""

    def add_thread(self, thread: threading.Thread) -> None:
        """Record a thread that the call starts, and that may outlast it."""
        with self._lock:
            self._threads = self._threads or WeakSet()
            self._threads.add(thread)

    async def wait_for_delivery(
        self, error: BaseException | None, wait_s: float = _SEND_WAIT_S
    ) -> bool:
        """Return ``is_delivered``, once the threads that a failed call has left running have had their time.

        A mail that is still on its way after ``wait_s`` may be accepted, so it counts.
        """
        waited_s = idle_s = 0.0
        while not self.is_delivered(error):
            if error is None:
                return False
            is_sending, may_send = self._inspect_threads()
            if waited_s >= min(wait_s, _SEND_WAIT_S):
                with self._lock:
                    self._count += is_sending
                return is_sending
            if not is_sending and (not may_send or idle_s >= _IDLE_WAIT_S):
                return self.is_delivered(error)
            await asyncio.sleep(_POLL_S)
            waited_s, idle_s = waited_s + _POLL_S, 0 if is_sending else idle_s + _POLL_S
        return True

    def _inspect_threads(self) -> tuple[bool, bool]:
        """Return whether another thread is talking to a server for the call, and whether one may begin to."""
        with self._lock:
            connections = list((self._connections or {}).items())
            has_thread = any(thread.is_alive() for thread in self._threads or ())
        is_sending = any(
            frame.f_locals.get("self") is connection
            for connection, thread_id in connections
            if (frame := find_frame("smtplib", thread_id=thread_id))
        )
        return is_sending, has_thread or any(connection.sock for connection, _ in connections)

    def is_delivered(self, error: BaseException | None = None) -> bool:
        """Return whether a server may have accepted a mail. ``error`` is the exception that has ended the call."""
        if self._count != 1 or self._latest is None:
            return self._count > 0
        # After a 421, smtplib closes the connection without the command that shows other refusals.
        from smtplib import SMTPDataError  # noqa: PLC0415  # the call has imported it

        return not any(
            isinstance(e, SMTPDataError) and e.smtp_code == 421 for e in iter_causes(error)
        )

    def stop(self) -> None:
        """Make the first mail fail if it is yet to come, because the call's thread may continue beside its retry."""
        with self._lock:
            self._is_stopped = True

    def record(self, connection: Any, data: bytes, *, is_certain: bool) -> None:
        """Record what a connection of smtplib is about to send. Unless ``is_certain``, it may be another call's."""
        is_mail = data.endswith(_END_OF_MAIL)
        with self._lock:
            if threading.get_ident() != self.thread_id:
                self._connections = self._connections or WeakKeyDictionary()
                self._connections[connection] = threading.get_ident()
            if is_mail and is_certain and self._is_stopped and not self._count:
                connection.close()  # the server would read a QUIT as the mail's text
                raise TimeoutError(
                    "The function exceeded its timeout or its worker has stopped, so its mail was not sent."
                )
            if is_mail:
                self._count += 1
                self._latest = ref(connection)
            elif ref(connection) == self._latest:
                self._latest = None
                if data.lower() == b"rset\r\n" and find_frame("smtplib", "sendmail"):
                    self._count -= 1  # the server has refused it
            elif data[:5].lower() == b"mail ":
                self._latest = None
