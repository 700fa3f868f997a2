"""Sockets that listen: how they are bound, how many connections wait, and how many are accepted at a time."""

from __future__ import annotations

import errno
import ipaddress
import os
import socket
from collections.abc import Iterable
from pathlib import Path
from typing import Final, Protocol

ACCEPTED_AT_ONCE: Final = 16
"""For ``create_server(backlog=)``. asyncio accepts so many in a row, and tries as often when the
process has no file descriptor left, with a report each: with thousands of them nothing else runs
for many seconds."""
MISDIRECTED: Final = "this server asks nobody who he is, so it answers only to its address or to localhost, not to other names"
"""For who is refused by ``is_direct_host``."""
WAITING_MAX: Final = 4096
"""Connections the kernel completes before we accept them. A short queue drops the dials of a
connection storm, and each of those waits a second before it tries again."""


def is_direct_host(host: str) -> bool:
    """Say whether a request was sent to this machine by its address, or as ``localhost``.

    A name of any other kind may have been made to lead here by a web page, whose script would then speak as
    a program of this machine does. Servers that ask nobody who he is refuse those.

    Args:
        host: the ``Host`` header; empty where there is none, which no browser sends.
    """
    name = host.rpartition(":")[0] if host.rpartition(":")[2].isdecimal() else host
    if name.lower() in ("", "localhost"):
        return True
    try:
        ipaddress.ip_address(name.removeprefix("[").removesuffix("]"))
    except ValueError:
        return False
    return True


class Listening(Protocol):
    """A socket, or what asyncio shows of one."""

    def fileno(self) -> int: ...


def bind(host: str, port: int) -> socket.socket:
    """Bind a socket to an address, and listen. Port 0 picks one.

    Raises:
        OSError: the address is in use, or not one of this machine.
    """
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    listening = socket.socket(family, socket.SOCK_STREAM)
    try:
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listening.bind((host, port))
        listening.listen(WAITING_MAX)
    except OSError:
        listening.close()
        raise
    return listening


def bind_unix(path: str) -> socket.socket:
    """Bind a Unix socket that only its user and group can connect to (mode 0660).

    One that nobody listens on any more is replaced.

    Raises:
        OSError: another program listens there, or the folder cannot be written.
    """
    listening = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        if Path(path).is_socket():
            with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as other:
                other.setblocking(False)  # its queue may be full
                is_left_over = other.connect_ex(path) == errno.ECONNREFUSED
            if is_left_over:  # else binding says that it is used
                Path(path).unlink()
        before = os.umask(0o117)
        try:
            listening.bind(path)
        finally:
            os.umask(before)
    except OSError:
        listening.close()
        raise
    return listening


def raise_backlog(sockets: Iterable[Listening]) -> None:
    """Let the kernel queue more connections than are accepted at once. After the server has started."""
    for listening in sockets:
        if listening.fileno() < 0:
            continue  # of a simulated loop
        with socket.socket(fileno=os.dup(listening.fileno())) as same:
            same.listen(WAITING_MAX)
