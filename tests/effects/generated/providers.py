"""Fake HTTP and SMTP providers on real sockets, one per case. Their records are the oracle.

Mailpit cannot replace the SMTP server here. Its faults apply to all connections, and it has none for
the greeting, the message or QUIT. ``tests/system/providers`` tests the faults that it has.
"""

from __future__ import annotations

import asyncio
import json
import socket
from collections import Counter
from collections.abc import Callable
from contextlib import suppress

from tests.effects.generated.grammar import KILLS, MAIL, Case

Reader, Writer = asyncio.StreamReader, asyncio.StreamWriter
_EXECUTING = ("", "lost", "truncated", "502 executed", "hang", "303 executed", "kill executed")
_EXECUTING += ("409 executed",)


class Provider:
    """One case's provider. Each write consumes the next fault of the case. Keys are scoped by path."""

    def __init__(self, case: Case, kill: Callable[[], None]) -> None:
        self.case = case
        self.executed = 0
        self.second_executed = 0
        self.calls = 0
        """Calls of the effect's function."""
        self.history: list[str] = []
        """The faults that were injected, and ``ok`` for each write without one."""
        self._faults = list(case.faults)
        self._kill = kill
        self._stored: dict[str, tuple[int, object]] = {}
        self._seen: Counter[str] = Counter()
        self._server: asyncio.Server | None = None
        self._connections: set[Writer] = set()
        # Bound but never listening: it reserves the port while connections are refused.
        self._reservation = socket.socket()
        self._reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        self._reservation.bind(("127.0.0.1", 0))
        self.port: int = self._reservation.getsockname()[1]

    async def begin_call(self) -> None:
        """Start or stop listening. The function reports each of its calls before it connects."""
        self.calls += 1
        if self._faults[:1] == ["refused"]:
            self.history.append(self._faults.pop(0))
            self._stop()
        elif self._server is None:
            self._server = await asyncio.start_server(
                self._serve, "127.0.0.1", self.port, reuse_port=True
            )

    def close(self) -> None:
        self._stop()
        self._reservation.close()

    def _stop(self) -> None:
        if self._server is not None:
            self._server.close()
            self._server = None
        for writer in self._connections:
            writer.close()

    async def _serve(self, reader: Reader, writer: Writer) -> None:
        self._connections.add(writer)
        try:
            with suppress(ConnectionError, asyncio.IncompleteReadError):
                if self.case.client in MAIL:
                    await self._serve_smtp(reader, writer)
                else:
                    while await self._serve_http(reader, writer):
                        pass
        finally:
            self._connections.discard(writer)
            writer.close()

    def _next_fault(self) -> str:
        fault = self._faults.pop(0) if self._faults else ""
        if fault == "refused":  # too late: the connection has been accepted
            fault = "429"
        self.history.append(fault or "ok")
        return fault

    async def _withholds_response(self, fault: str, reader: Reader) -> bool:
        if fault in KILLS:
            self._kill()
        if fault in ("hang", *KILLS):
            await reader.read()
        return fault in ("lost", "dropped", "hang", *KILLS)

    # --- HTTP -----------------------------------------------------------------------------------

    async def _serve_http(self, reader: Reader, writer: Writer) -> bool:
        request, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().strip().split("\r\n")
        headers = {name.lower(): value for name, _, value in (one.partition(": ") for one in lines)}
        await reader.readexactly(int(headers.get("content-length", 0)))
        path = request.split()[1].partition("?")[0]
        self._seen[path] += 1
        if path in ("/token", "/login", "/status", "/moved", "/second"):
            has_outage = path in ("/status", "/second") or self.case.before == "token outage"
            if has_outage and self._seen[path] == 1 and path != "/moved":
                writer.write(_response(429, {}))
            else:
                self.second_executed += path == "/second"
                writer.write(_response(200, {"token": "t"}))
            return True

        fault = self._next_fault()
        key = headers.get("idempotency-key") if self.case.deduplicates else None
        status, body, extra = self._handle_write(fault, key and f"{path} {key}")
        if await self._withholds_response(fault, reader):
            return False
        if fault == "truncated":
            writer.write(_response(status, body, extra)[:-3])
            return False
        if fault in ("502 executed", "303 executed", "301"):
            status, body, extra = int(fault[:3]), _error("moved"), "Location: /moved\r\n"
        if fault == "409 executed":  # a proxy has repeated the request, which is still in progress
            status, body, extra = 409, _error("in_use"), "Retry-After: 0\r\n"
        writer.write(_response(status, body, extra))
        return True

    def _handle_write(self, fault: str, key: str | None) -> tuple[int, object, str]:
        if fault == "409":  # only a repeat can find its key in use
            return 409 if key in self._stored else 503, _error("in_use"), ""
        if fault == "429" and "boto3" in self.case.client:
            return 400, {"__type": "ThrottlingException"}, ""
        if fault not in (*_EXECUTING, "402", "error in 200"):  # fails before the key is looked up
            return int(fault) if fault.isdigit() else 500, _error("failed"), ""
        if key in self._stored:
            is_marked = "stripe" in self.case.client
            return *self._stored[key], "Idempotent-Replayed: true\r\n" * is_marked
        if fault in _EXECUTING:
            self.executed += 1
            result: tuple[int, object] = 200, {"id": "re_1", "object": "refund"}
        else:
            result = 402 if fault == "402" else 200, _error("card_declined")
        if key is not None:
            self._stored[key] = result
        return *result, ""

    # --- SMTP -----------------------------------------------------------------------------------

    async def _serve_smtp(self, reader: Reader, writer: Writer) -> None:
        fault = self._next_fault()
        if fault == "401":
            writer.write(b"421 too busy\r\n")
            return
        writer.write(b"220 hello\r\n")
        replies = {
            (b"RCPT", "429"): b"451 try later",
            (b"RCPT", "402"): b"550 no such user",
            (b"DATA", "400"): b"554 spam",
            (b"DATA", "500"): b"452 disk full",
            (b"DATA", "409"): b"452 disk full",
            (b"QUIT", "502 executed"): b"421 shutting down",
        }
        while command := (await reader.readline())[:4].upper():
            if command == b"DATA":
                writer.write(b"354 go on\r\n")
                await reader.readuntil(b"\r\n.\r\n")
                self.executed += fault in _EXECUTING
                if fault == "truncated" or await self._withholds_response(fault, reader):
                    return
            default = b"221 bye" if command == b"QUIT" else b"250 ok"
            writer.write(replies.get((command, fault), default) + b"\r\n")


def _error(code: str) -> object:
    return {"error": {"code": code, "message": code}, "__type": "Failed"}


def _response(status: int, body: object, extra: str = "") -> bytes:
    data = json.dumps(body)
    head = f"HTTP/1.1 {status} X\r\nContent-Type: application/json\r\n{extra}"
    return f"{head}Content-Length: {len(data)}\r\n\r\n{data}".encode()
