"""A proxy that counts the statements that PostgreSQL executes, including BEGIN and COMMIT.

``pg_stat_statements`` is not used because it counts a prepared SAVEPOINT only once.
"""

import socket
import threading
from contextlib import suppress
from pathlib import Path

SOCKET = ".s.PGSQL.5432"
# Each statement ends with CommandComplete, PortalSuspended, EmptyQueryResponse or ErrorResponse.
STATEMENT_ENDS = b"CsIE"


class StatementCounter:
    """Listens on a Unix socket in ``folder`` and forwards to the one in ``server_folder``."""

    def __init__(self, folder: Path, server_folder: Path) -> None:
        self.count = 0
        self._lock = threading.Lock()
        self._server_path = str(server_folder / SOCKET)
        self._listener = socket.create_server(str(folder / SOCKET), family=socket.AF_UNIX)
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                threading.Thread(target=self._forward, args=(client,), daemon=True).start()

    def _forward(self, client: socket.socket) -> None:
        # Clients do not negotiate TLS on a Unix socket, so the server sends only regular messages.
        with client, socket.socket(socket.AF_UNIX) as server, suppress(OSError):
            server.connect(self._server_path)
            threading.Thread(target=_copy, args=(client, server), daemon=True).start()
            unparsed = b""
            while data := server.recv(65536):
                unparsed = self._count_messages(unparsed + data)
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)  # close() has no effect while _copy is reading

    def _count_messages(self, data: bytes) -> bytes:
        """Count the statements that end in ``data``, and return its incomplete last message."""
        start = 0
        while len(data) >= start + 5:
            end = start + 1 + int.from_bytes(data[start + 1 : start + 5], "big")
            if end > len(data):
                break
            with self._lock:
                self.count += data[start] in STATEMENT_ENDS
            start = end
        return data[start:]


def _copy(source: socket.socket, target: socket.socket) -> None:
    with suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)
