"""Assertions for tests: consistency of Landed's records, and absence of network access."""

from __future__ import annotations

import asyncio
import inspect
import socket
import ssl
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any
from unittest.mock import patch

from sqlalchemy import URL

from landed.app import Landed
from landed.ops.monitoring.invariants import check


def invariants(landed: Landed) -> None:
    """Check that Landed's records in the database are consistent, without changing them.

    Raises:
        AssertionError: With one line for each violation.
    """
    violations = landed.runtime.database.read_sync(check)
    if violations:
        lines = "\n".join(
            f"  {violation.rule}: {violation.detail} ({violation.subject})"
            for violation in violations
        )
        raise AssertionError(f"Broken invariants of {landed.name!r}:\n{lines}")


# --- Detection of network access

Check = Callable[[str, int, bool], None]
"""Called with the host, the port, and whether the connection is already open. It raises to block access."""


def is_database_port(url: URL, port: int) -> bool:
    """Return whether ``url`` is a PostgreSQL URL with this port, which is 5432 if it names none."""
    return url.get_backend_name() == "postgresql" and port == (url.port or 5432)


@contextmanager
def watch_network(check: Check) -> Iterator[None]:
    """Call ``check`` before each DNS lookup, socket connect and socket send within the block.

    This applies to all threads. Unix sockets are ignored.
    """

    def before(original: Callable[..., Any], peer: Callable[..., Any], *, is_open: bool) -> Any:
        def checked(*args: Any, **kwargs: Any) -> Any:
            address = peer(*args, **kwargs)
            if sys.platform == "win32":  # an event loop wakes itself through TCP sockets there
                frame: Any = inspect.currentframe()
                if frame.f_back.f_code is socket.socketpair.__code__ or args[1:] == (b"\0",):
                    address = None
                del frame  # it refers to itself
            if isinstance(address, tuple) and address[0]:  # not a Unix socket
                host = address[0].decode() if isinstance(address[0], bytes) else address[0]
                check(host, int(address[1]) if str(address[1]).isdigit() else 0, is_open)
            return original(*args, **kwargs)

        return checked

    # A pooled connection that was opened earlier only sends. uvloop connects without Python's sockets.
    targets: list[tuple[Any, str, Callable[..., Any], bool]] = [
        (socket, "getaddrinfo", _host_and_port, False),
        *(
            (socket.socket, name, _last_argument, False)
            for name in ("connect", "connect_ex", "sendto")
        ),
        *((socket.socket, name, _peer, True) for name in ("send", "sendall", "sendmsg")),
        (ssl.SSLSocket, "send", _peer, True),
        (asyncio.get_running_loop(), "create_connection", _loop_target, False),
    ]
    with ExitStack() as stack:
        for owner, name, peer, is_open in targets:
            if not hasattr(owner, name):  # Windows has no sendmsg
                continue
            checked = before(getattr(owner, name), peer, is_open=is_open)
            stack.enter_context(patch.object(owner, name, checked))
        yield


def _host_and_port(host: Any = None, port: Any = None, *_: Any, **__: Any) -> Any:
    return host, port


def _loop_target(_factory: Any, *args: Any, **kwargs: Any) -> Any:
    return _host_and_port(*args, **kwargs)


def _last_argument(*args: Any) -> Any:
    return args[-1]


def _peer(sock: socket.socket, *_: Any, **__: Any) -> Any:
    with suppress(OSError):
        return sock.getpeername()
    return None
