"""A TCP proxy for PostgreSQL that records completed statements, and can fail over to another server."""

from __future__ import annotations

import socket
import threading
from contextlib import suppress
from typing import Self

from sqlalchemy import make_url

from tests.support.pooler import message, read, read_message

_ENCRYPTION_REQUESTS = (80877103, 80877104)


class CountingProxy:
    """Forwards connections to ``target``. ``url`` connects through it."""

    def __init__(self, target: str) -> None:
        self.target: str | None = target
        """``None`` refuses connections."""
        self.completed: list[str] = []
        """The command tags of each round trip, such as ``BEGIN`` or ``SELECT SAVEPOINT SELECT``."""
        self._server = socket.create_server(("127.0.0.1", 0))
        self._sockets: list[socket.socket] = []
        port = self._server.getsockname()[1]
        self.url = make_url(target).set(host="127.0.0.1", port=port, query={}).render_as_string()

    def __enter__(self) -> Self:
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._sockets.append(self._server)
        self.switch_to(None)

    def switch_to(self, target: str | None) -> None:
        """Break all connections, and send new ones to another server."""
        self.target = target
        while self._sockets:
            with self._sockets.pop() as one, suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._server.accept()
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with client:
            with suppress(OSError):
                self._relay(client)
            with suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)  # close() does not interrupt the other thread

    def _relay(self, client: socket.socket) -> None:
        if self.target is None:
            return
        with _connect(self.target) as server:
            self._sockets += client, server
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                size = read(client, 4)
                startup = read(client, int.from_bytes(size) - 4)
                if int.from_bytes(startup[:4]) not in _ENCRYPTION_REQUESTS:
                    break
                client.sendall(b"N")
            server.sendall(size + startup)
            threading.Thread(target=_forward, args=(client, server), daemon=True).start()
            tags: list[str] = []
            while True:
                kind, body = read_message(server)
                if kind == b"C":
                    tags.append(body.rstrip(b"\0").decode().split()[0])
                elif kind == b"Z" and tags:
                    self.completed.append(" ".join(tags))
                    tags = []
                client.sendall(message(kind, body))


def _connect(target: str) -> socket.socket:
    url = make_url(target)
    host, port = url.host or str(url.query["host"]), url.port or url.query.get("port", 5432)
    if not host.startswith("/"):
        server = socket.create_connection((host, int(str(port))))
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return server
    server = socket.socket(socket.AF_UNIX)
    server.connect(f"{host}/.s.PGSQL.{port}")
    return server


def _forward(client: socket.socket, server: socket.socket) -> None:
    with suppress(OSError):
        while data := client.recv(65536):
            server.sendall(data)
        server.shutdown(socket.SHUT_RDWR)
