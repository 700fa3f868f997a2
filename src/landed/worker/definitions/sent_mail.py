"""Observes the mails that one call of a function hands to an SMTP server, through the audit event ``smtplib.send``.

An audit hook cannot be removed, and sees every event of its process. So only the first observed call installs it.
"""

from __future__ import annotations

import inspect
import sys
import threading
from contextvars import ContextVar, Token
from functools import cache
from itertools import count
from types import FrameType
from typing import Any, Final

from landed._internal.causes import iter_causes

_END_OF_MAIL: Final = b"\r\n.\r\n"
_INSTALLS: Final = count()
_WATCHING: Final[ContextVar[SentMail | None]] = ContextVar("landed_sent_mail", default=None)


class SentMail:
    """The mails of one call, also from the tasks and threads that have a copy of its context.

    A mail counts from the moment that its text is sent, because the server's reply may be lost.
    """

    __slots__ = ("_count", "_is_stopped", "_latest", "_lock")

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._count = 0
        self._latest: object = None
        """The connection of the latest mail, until its next command or another mail begins."""
        self._is_stopped = False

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

    def record(self, connection: Any, data: bytes) -> None:
        """Record what a connection of smtplib is about to send."""
        is_mail = data.endswith(_END_OF_MAIL)
        if is_mail and _is_called_by("logging", "handle"):
            return
        with self._lock:
            if is_mail and self._is_stopped and not self._count:
                connection.close()  # the server would read a QUIT as the mail's text
                raise TimeoutError(
                    "The function exceeded its timeout or its worker has stopped, so its mail was not sent."
                )
            if is_mail:
                self._count += 1
                self._latest = connection
            elif connection is self._latest:
                self._latest = None
                if data.lower() == b"rset\r\n" and _is_called_by("smtplib", "sendmail"):
                    self._count -= 1  # the server has refused it
            elif data[:5].lower() == b"mail ":
                self._latest = None


class MailWatch:
    """A context manager that records the mails of its block in ``mail``. With ``None``, nobody records them."""

    __slots__ = ("_mail", "_token")
    _token: Token[SentMail | None]

    def __init__(self, mail: SentMail | None) -> None:
        self._mail = mail

    def __enter__(self) -> None:
        if self._mail is not None:
            _install_hook()
        self._token = _WATCHING.set(self._mail)

    def __exit__(self, *_error: object) -> None:
        _WATCHING.reset(self._token)


@cache
def _install_hook() -> None:
    # Two threads can miss the cache, and two hooks would count each mail twice.
    if next(_INSTALLS) == 0:
        sys.addaudithook(_on_audit_event)


def _on_audit_event(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "smtplib.send" and (mail := _WATCHING.get()) is not None:
        connection, data = arguments
        mail.record(connection, bytes(data))


def _is_called_by(module: str, function: str) -> bool:
    frame: FrameType | None = inspect.currentframe()
    while frame is not None:
        if frame.f_globals.get("__name__") == module and frame.f_code.co_name == function:
            return True
        frame = frame.f_back
    return False
