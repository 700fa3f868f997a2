"""Start the process that makes a snapshot, when enough has changed."""

from __future__ import annotations

import subprocess
import sys
import threading

import msgspec

from landed.log.storage.jetstream.address import StreamAddress
from landed.log.storage.jetstream.rules import is_snapshot_due
from landed.log.storage.jetstream.store import JetStreamStore, awake_s
from landed.shared.instrumentation import EventCallback


class SnapshotProcess:
    """At most one at a time, for as long as this node writes. Ending it does no harm."""

    def __init__(
        self, store: JetStreamStore, address: StreamAddress, on_event: EventCallback
    ) -> None:
        self._store = store
        self._address = address
        self._on_event = on_event
        self._since_s = awake_s()
        self._running: subprocess.Popen[bytes] | None = None
        self._thread: threading.Thread | None = None

    def start_if_due(self) -> None:
        """Begin one, if none is being made and enough has changed."""
        changed = self._store.changed_bytes
        if changed and not self._is_running():
            size = self._address.file.stat().st_size
            if is_snapshot_due(changed, size, awake_s() - self._since_s):
                self.start()

    def start(self) -> None:
        """Begin one now."""
        self._since_s = awake_s()
        command = [sys.executable, "-m", "landed.log.storage.jetstream.making"]
        self._running = subprocess.Popen(  # noqa: S603  # ours
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        self._thread = threading.Thread(
            target=self._wait, args=(self._running, self._store.changed_bytes), daemon=True
        )
        self._thread.start()

    def _wait(self, process: subprocess.Popen[bytes], changed: int) -> None:
        told, _ = process.communicate(msgspec.json.encode(self._address, enc_hook=str))
        if process.returncode == 0:
            self._store.changed_bytes -= changed
            self._on_event("jetstream.snapshot", {"position": int(told)})
        else:
            self._on_event("jetstream.snapshot_failed", {"error": told.decode(errors="replace")})

    def _is_running(self) -> bool:
        return self._thread is not None and self._thread.is_alive()

    def close(self) -> None:
        """End the one that is being made."""
        if self._running is not None and self._thread is not None:
            self._running.kill()
            self._thread.join()
