"""Observes the mails that one call of a function hands to an SMTP server, through the audit event ``smtplib.send``.

An audit hook cannot be removed, and sees every event of its process. So only the first observed call installs it.
"""

from __future__ import annotations

import asyncio
import sys
import threading
from collections.abc import Iterable
from contextlib import suppress
from contextvars import ContextVar, Token
from functools import cache
from itertools import count
from typing import Any, Final
from weakref import WeakKeyDictionary, WeakSet

from landed._internal.causes import iter_causes
from landed.worker.definitions.thread_callers import (
    POOL,
    find_frame,
    is_waiting_for_me,
    iter_awaiting_contexts,
)

_END_OF_MAIL: Final = b"\r\n.\r\n"
_INSTALLS: Final = count()
_WATCHING: Final[ContextVar[SentMail | None]] = ContextVar("landed_sent_mail")
_EVENTS: Final = frozenset(
    {"smtplib.connect", "smtplib.send", "_thread.start_new_thread", "_thread.start_joinable_thread"}
)
_OPEN_WATCHES: Final[set[MailWatch]] = set()
_STARTERS: Final[WeakKeyDictionary[threading.Thread, SentMail]] = WeakKeyDictionary()
"""The record of the call that has started each thread. Python 3.11 has no audit event for that."""
_CONNECT_WAIT_S: Final = 1.0
_SEND_WAIT_S: Final = 10.0
_POLL_S: Final = 0.02


class SentMail:
    """The mails of one call, also from the tasks and threads that it starts or waits for.

    A mail counts from the moment that its text is sent, because the server's reply may be lost.
    """

    __slots__ = ("_count", "_has_connected", "_is_stopped", "_latest", "_lock", "_threads")

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._count = 0
        self._latest: object = None
        """The connection of the latest mail, until its next command or another mail begins."""
        self._is_stopped = False
        self._has_connected = False
        self._threads: WeakSet[threading.Thread] | None = None

    async def wait_for_threads(self) -> None:
        """Give the threads that a failed call has left running the time to send their mail."""
        waited_s = 0.0
        while waited_s < (_SEND_WAIT_S if self._has_connected else _CONNECT_WAIT_S):
            with self._lock:
                if self._count or not any(thread.is_alive() for thread in self._threads or ()):
                    return
            await asyncio.sleep(_POLL_S)
            waited_s += _POLL_S

    def add_thread(self, thread: threading.Thread) -> None:
        """Record a thread that the call starts, and that may outlast it."""
        with self._lock:
            self._threads = self._threads or WeakSet()
            self._threads.add(thread)

    def record_connection(self) -> None:
        """Record that smtplib connects to a server."""
        self._has_connected = True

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
        if is_mail and find_frame("logging", "handle"):
            return
        with self._lock:
            if is_mail and is_certain and self._is_stopped and not self._count:
                connection.close()  # the server would read a QUIT as the mail's text
                raise TimeoutError(
                    "The function exceeded its timeout or its worker has stopped, so its mail was not sent."
                )
            if is_mail:
                self._count += 1
                self._latest = connection
            elif connection is self._latest:
                self._latest = None
                if data.lower() == b"rset\r\n" and find_frame("smtplib", "sendmail"):
                    self._count -= 1  # the server has refused it
            elif data[:5].lower() == b"mail ":
                self._latest = None


class MailWatch:
    """A context manager that records the mails of its block in ``mail``. With ``None``, nobody records them."""

    __slots__ = ("_token", "mail", "thread_id")
    _token: Token[SentMail | None]

    def __init__(self, mail: SentMail | None) -> None:
        self.mail = mail
        self.thread_id = threading.get_ident()

    def __enter__(self) -> None:
        if self.mail is not None:
            _install_hook()
            _OPEN_WATCHES.add(self)
        self._token = _WATCHING.set(self.mail)

    def __exit__(self, *_error: object) -> None:
        _OPEN_WATCHES.discard(self)
        _WATCHING.reset(self._token)


@cache
def _install_hook() -> None:
    # Two threads can miss the cache, and two hooks would count each mail twice.
    if next(_INSTALLS) == 0:
        sys.addaudithook(_on_audit_event)


def _on_audit_event(event: str, arguments: tuple[Any, ...]) -> None:
    if event not in _EVENTS:
        return
    if event.startswith("_thread"):
        _record_thread(getattr(arguments[0], "__self__", None))
        return
    certain, possible = _find_senders()
    for mail in certain | possible:
        if event == "smtplib.connect":
            mail.record_connection()
        else:
            mail.record(arguments[0], bytes(arguments[1]), is_certain=mail in certain)


def _record_thread(thread: object) -> None:
    if isinstance(thread, threading.Thread) and (mail := _WATCHING.get(None)) is not None:
        _STARTERS[thread] = mail
        if find_frame(POOL, "submit") is None:  # a pool's thread stays alive without work
            mail.add_thread(thread)


def _find_senders() -> tuple[set[SentMail], set[SentMail]]:
    """Return the records of the calls for which this thread certainly works, and of those for which it may."""
    with suppress(LookupError):
        return _only_records([_WATCHING.get()]), set()
    work = find_frame(POOL, "run")
    if work is not None and (contexts := list(iter_awaiting_contexts(work))):
        return _only_records(context.get(_WATCHING) for context in contexts), set()
    waiting = [
        watch.mail
        for watch in list(_OPEN_WATCHES)
        if is_waiting_for_me(watch.thread_id, is_in_pool=work is not None)
    ]
    return set(), _only_records([*waiting, _STARTERS.get(threading.current_thread())])


def _only_records(records: Iterable[SentMail | None]) -> set[SentMail]:
    return {mail for mail in records if mail is not None}
