"""Scheduling of the snapshot subprocess."""

from __future__ import annotations

import subprocess
import sys
import threading

import msgspec

from landed.log.storage.jetstream.address import StreamAddress
from landed.log.storage.jetstream.rules import is_snapshot_due
from landed.log.storage.jetstream.store import JetStreamStore, boot_time_s
from landed.shared.instrumentation import EventCallback


class SnapshotProcess:
    """The leader's snapshot subprocess. At most one runs at a time, and killing it is safe."""

    def __init__(
        self, store: JetStreamStore, address: StreamAddress, on_event: EventCallback
    ) -> None:
        self._store = store
        self._address = address
        self._on_event = on_event
        self._since_s = boot_time_s()
        self._running: subprocess.Popen[bytes] | None = None
        self._thread: threading.Thread | None = None

    def start_if_due(self) -> None:
        """Start a snapshot if none is running and enough data has changed."""
        changed = self._store.changed_bytes
        if changed and not self._is_running():
            size = self._address.file.stat().st_size
            if is_snapshot_due(changed, size, boot_time_s() - self._since_s):
                self.start()

    def start(self) -> None:
        """Start a snapshot now."""
        self._since_s = boot_time_s()
        command = [sys.executable, "-m", "landed.log.storage.jetstream.making"]
        self._running = subprocess.Popen(  # noqa: S603  # fixed command
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        self._thread = threading.Thread(
            target=self._wait, args=(self._running, self._store.changed_bytes), daemon=True
        )
        self._thread.start()

    def _wait(self, process: subprocess.Popen[bytes], changed: int) -> None:
        output, _ = process.communicate(msgspec.json.encode(self._address, enc_hook=str))
        if process.returncode == 0:
            self._store.changed_bytes -= changed
            self._on_event("jetstream.snapshot", {"position": int(output)})
        else:
            self._on_event("jetstream.snapshot_failed", {"error": output.decode(errors="replace")})

    def _is_running(self) -> bool:
        return self._thread is not None and self._thread.is_alive()

    def close(self) -> None:
        """Kill the running snapshot process, if any."""
        if self._running is not None and self._thread is not None:
            self._running.kill()
            self._thread.join()
