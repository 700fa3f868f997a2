"""An application on a real port, in a thread, for as long as a block."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

import uvicorn


@contextmanager
def served(app: Any, port: int = 0) -> Iterator[str]:
    """Give its address, without a slash at the end. Port 0 picks one."""
    server = uvicorn.Server(uvicorn.Config(app, port=port, log_level="error"))
    thread = threading.Thread(target=lambda: asyncio.run(server.serve()), daemon=True)
    thread.start()
    while not server.started:
        assert thread.is_alive()
        thread.join(0.05)
    port = server.servers[0].sockets[0].getsockname()[1]
    # A server in a thread takes no signals, and its open streams look for them.
    with patch("landed.dashboard.app.is_server_stopping", lambda: server.should_exit):
        yield f"http://127.0.0.1:{port}"
        server.should_exit = True
        thread.join(60)
    assert not thread.is_alive()
