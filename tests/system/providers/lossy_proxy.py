"""A TCP proxy for HTTP and SMTP that loses one response, or withholds one request."""

from __future__ import annotations

import re
import socket
from contextlib import suppress
from http.client import HTTPResponse

from tests.support.faulty_proxy import FaultyProxy, Link


class LossyProxy(FaultyProxy):
    """Each fault closes the client's connection, so that no test waits for a timeout.

    A fault applies once, to the next data from a client that contains its marker.
    """

    def __init__(self, target: int) -> None:
        super().__init__(target)
        self.url = f"http://127.0.0.1:{self.port}"
        self.faults = 0
        """How many responses were lost, and requests withheld."""
        self._to_lose: bytes | None = None
        self._to_withhold: bytes | None = None
        self._withheld = b""

    def lose_response(self, marker: bytes) -> None:
        """Let the server execute a request, and discard its response."""
        self._to_lose = marker

    def withhold_request(self, marker: bytes) -> None:
        """Keep an HTTP request from the server, until ``deliver_withheld`` is called."""
        self._to_withhold = marker

    def deliver_withheld(self) -> int:
        """Send the withheld request, and return the status of its response."""
        with socket.create_connection(("127.0.0.1", int(self.target)), timeout=60) as server:
            server.sendall(self._withheld)
            with HTTPResponse(server) as response:
                response.begin()
                return response.status

    def _pump(self, link: Link, source: socket.socket, sink: socket.socket, is_up: bool) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                if is_up and self._to_withhold and self._to_withhold in data:
                    self._to_withhold, self._withheld = None, _read_request(source, data)
                    self.faults += 1
                    break
                if is_up and self._to_lose and self._to_lose in data:
                    self._to_lose, link.drops_responses = None, True
                if not is_up and link.drops_responses and not data.startswith(b"HTTP/1.1 100 "):
                    self.faults += 1
                    break
                sink.sendall(data)
        for end in (source, sink):
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


def _read_request(client: socket.socket, start: bytes) -> bytes:
    """Return the whole HTTP request. ``start`` has at least its headers."""
    head, separator, body = start.partition(b"\r\n\r\n")
    (length,) = re.findall(rb"(?im)^content-length: (\d+)", head)
    with client.makefile("rb") as rest:
        return head + separator + body + rest.read(int(length) - len(body))
