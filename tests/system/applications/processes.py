"""Starts the processes of an application for one test."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
from contextlib import ExitStack, suppress
from pathlib import Path

import httpx

from tests.system.deployment.servers import wait_for


class Processes(ExitStack):
    """Processes with one environment, which import from ``source``. They are killed when the block ends."""

    def __init__(self, source: Path, folder: Path, **environ: str) -> None:
        super().__init__()
        self._folder = folder
        self._environ = {**os.environ, **environ, "PYTHONPATH": str(source)}

    def start(self, *command: str, **environ: str) -> subprocess.Popen[bytes]:
        """Run ``python -m`` with these arguments."""
        process = self.enter_context(
            subprocess.Popen(
                [sys.executable, "-m", *command], cwd=self._folder, env=self._environ | environ
            )
        )
        self.callback(process.kill)
        return process

    def serve(self, app: str) -> tuple[subprocess.Popen[bytes], httpx.Client]:
        """Start a web process, and return it with a client once it responds."""
        with socket.create_server(("127.0.0.1", 0)) as unused:
            port = unused.getsockname()[1]
        process = self.start("uvicorn", app, "--port", str(port), "--no-access-log")
        client = self.enter_context(httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60))

        def responds() -> bool:
            assert process.poll() is None
            with suppress(httpx.ConnectError):
                return client.get("/landed/healthz").is_success
            return False

        wait_for("the web process", responds)
        return process, client
