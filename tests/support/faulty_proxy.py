"""A TCP proxy for PostgreSQL whose connections can go silent.

A silent connection still acknowledges packets, and neither end sees the other close. TCP therefore never
notices, which is the worst form of a lost machine, a failover by DNS name or a stuck load balancer.
"""

from __future__ import annotations

import re
import socket
import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field

_WRITE = re.compile(rb'(?:INSERT INTO|(?<!FOR )(?<!DO )UPDATE|DELETE FROM) (?:landed\.|")?(\w+)')
_END = re.compile(rb"\b(COMMIT|ROLLBACK)(?:;|\x00)")

_PARSE = re.compile(rb"P\x00\x00..(\w*)\x00([^\x00]+)\x00", re.DOTALL)
_BIND = re.compile(rb"B\x00...\x00(\w*)\x00", re.DOTALL)
_READY = b"Z\0\0\0\5"


@dataclass(eq=False)
class Link:
    """One proxied connection."""

    is_silent: bool = False
    drops_responses: bool = False
    """The server still receives, but its responses are dropped."""
    written: set[str] = field(default_factory=set)
    """The tables that the open transaction has written, as far as statements were sent as text."""
    is_in_transaction: bool = False
    prepared: dict[bytes, bytes] = field(default_factory=dict)
    """The text of each prepared statement, by its name."""


class FaultyProxy(ExitStack):
    """Forwards to ``target``, which is a port on this machine or the path of a Unix socket."""

    def __init__(self, target: int | str) -> None:
        super().__init__()
        self.target = target
        self.is_stalled = False
        """New connections are accepted, and are silent from the start."""
        self.before_commit: Callable[[Link], None] = lambda _: None
        """Called before a COMMIT is forwarded, or a ``WITH`` that commits by itself. It may make the link silent."""
        self.before_flush: Callable[[Link], None] = lambda _: None
        """Called before a request to prepare a statement, without executing it, is forwarded."""
        self._links: list[Link] = []
        self._listener = self._own(socket.create_server(("127.0.0.1", 0)))
        self.port = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def silence(self) -> None:
        """Make all open connections silent. New ones work, unless ``is_stalled`` is set."""
        for link in self._links.copy():
            link.is_silent = True

    def _own(self, sock: socket.socket) -> socket.socket:
        self.callback(_close, sock)
        return sock

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client = self._own(self._listener.accept()[0])
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if not self.is_stalled:
                    self._connect(client)

    def _connect(self, client: socket.socket) -> None:
        is_tcp = isinstance(self.target, int)
        server = self._own(socket.socket(socket.AF_INET if is_tcp else socket.AF_UNIX))
        if server.connect_ex(("127.0.0.1", self.target) if is_tcp else self.target):
            _close(client)
            return
        self._links.append(link := Link())
        for arguments in ((link, client, server, True), (link, server, client, False)):
            threading.Thread(target=self._pump, args=arguments, daemon=True).start()

    def _pump(self, link: Link, source: socket.socket, sink: socket.socket, is_up: bool) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                if is_up and not link.is_silent:
                    self._inspect(link, data)
                elif not is_up and data[-6:-1] == _READY:
                    link.is_in_transaction = not data.endswith(b"I")
                if not (link.is_silent or (link.drops_responses and not is_up)):
                    sink.sendall(data)
        if not (link.is_silent or link.drops_responses):
            _close(sink)
            _close(source)

    def _inspect(self, link: Link, data: bytes) -> None:
        if b"BEGIN" in data:
            link.written.clear()
        link.written.update(name.decode() for name in _WRITE.findall(data))
        if data.endswith(b"H\0\0\0\4"):
            self.before_flush(link)
        link.prepared.update(_PARSE.findall(data))
        bound = b"".join(link.prepared.get(name, b"") for name in _BIND.findall(data))
        if bound.startswith(b"WITH") and not link.is_in_transaction:
            link.written = {name.decode() for name in _WRITE.findall(bound)}
            self.before_commit(link)
            link.written = set()
        if end := _END.search(data):
            if end[1] == b"COMMIT":
                self.before_commit(link)
            link.written = set()


def _close(sock: socket.socket) -> None:
    with suppress(OSError):
        sock.shutdown(socket.SHUT_RDWR)
    sock.close()
