"""Runs an application and kills it repeatedly. Arguments: MODULE:APP, socket, number of kills.

Each replacement is a new fork that inherits the listening socket.
"""

from __future__ import annotations

import os
import random
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib import import_module
from pathlib import Path
from typing import Any

import httpx
import uvicorn
from uvicorn.importer import import_from_string

from tests.support import forked

LIBRARIES = [
    "aiosqlite",
    "landed.app",
    "landed.dashboard",
    "landed.fastapi",
    "sqlalchemy.dialects.sqlite.aiosqlite",
    "uvicorn.loops.auto",
    "uvicorn.protocols.http.auto",
]
"""Imported before the first fork, so that each restart is fast."""
ROOT = Path(__file__).parents[3]


@contextmanager
def dying(app: str, kills: int, environ: Mapping[str, str]) -> Iterator[str]:
    """Run an application during the block, and kill it ``kills`` times. Yield its address."""
    listening = socket.create_server(("127.0.0.1", 0))
    program = [sys.executable, "-m", "tests.system.applications.dying_app"]
    path = os.pathsep.join([str(ROOT / "examples/webhooks"), os.environ.get("PYTHONPATH", "")])
    running = forked.Popen(
        [*program, app, str(listening.fileno()), str(kills)],
        stdin=subprocess.PIPE,
        pass_fds=[listening.fileno()],
        start_new_session=True,
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": path, **environ},
    )
    try:
        yield f"http://127.0.0.1:{listening.getsockname()[1]}"
    finally:
        running.communicate(timeout=120)
        listening.close()


@contextmanager
def outside(response: Any) -> Iterator[str]:
    """A fake provider: ``response(path, headers, body)`` returns its JSON, or None to lose the response."""

    class Outside(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            length = int(self.headers.get("content-length", 0))
            body = self.rfile.read(length)
            if len(body) < length:  # killed while it was sending: half a request does not count
                return
            found = response(self.path, self.headers, body.decode())
            if found is None:
                return
            self.send_response(200)
            self.send_header("content-length", str(len(found)))
            self.end_headers()
            self.wfile.write(found.encode())

        def log_message(self, *_: object) -> None: ...

    server = ThreadingHTTPServer(("127.0.0.1", 0), Outside)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"http://127.0.0.1:{server.server_port}"
    finally:
        server.shutdown()
        server.server_close()


def client(address: str) -> httpx.AsyncClient:
    """Create a client without keep-alive, because its pool miscounts connections after kills."""
    limits = httpx.Limits(max_connections=None, max_keepalive_connections=0)
    return httpx.AsyncClient(base_url=address, timeout=20, limits=limits)


class Mortal:
    """An application that is killed soon after it has served some requests, however slow the machine is."""

    def __init__(self, app: Any, life: int) -> None:
        self._app, self._dice = app, random.Random(life)
        self._left = self._dice.randint(3, 15)

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        await self._app(scope, receive, send)
        self._left -= scope["type"] == "http"
        if self._left == 0:
            threading.Timer(self._dice.random() / 2, os.kill, (os.getpid(), signal.SIGKILL)).start()


def _end_with_the_test() -> None:
    os.read(sys.stdin.fileno(), 1)  # which returns only when the test has ended
    os.killpg(0, signal.SIGKILL)


def main() -> None:
    app, number, kills = sys.argv[1:]
    listening = socket.socket(fileno=int(number))
    for library in LIBRARIES:
        import_module(library)
    for life in range(int(kills) + 1):
        if (child := os.fork()) == 0:
            threading.Thread(target=_end_with_the_test, daemon=True).start()
            found = import_from_string(app)
            served = found if life == int(kills) else Mortal(found, life)
            uvicorn.Server(uvicorn.Config(served, log_level="error")).run(sockets=[listening])
            os._exit(0)
        os.waitpid(child, 0)


if __name__ == "__main__":
    main()
