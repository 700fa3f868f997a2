"""What must hold after anything: Landed's invariants, and that a piece of code sends nothing."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

from landed.app import Landed
from landed.webhooks.operations.invariants import check


def invariants(landed: Landed) -> None:
    """Check that Landed's records are consistent. This only reads.

    Raises:
        AssertionError: With one line for each violation.
    """
    broken = landed.runtime.query_sync(check)
    if broken:
        lines = "\n".join(f"  {found.rule}: {found.detail} ({found.subject})" for found in broken)
        raise AssertionError(f"Broken invariants of {landed.name!r}:\n{lines}")


@contextmanager
def no_sockets() -> Iterator[None]:
    """Within the block, connecting anywhere but to a local socket file raises ``AssertionError``.

    A handler that calls the network from its transaction is found by it.
    """
    connect, connect_ex = socket.socket.connect, socket.socket.connect_ex

    def _connect(self: socket.socket, address: Any) -> None:
        _check(self, address)
        connect(self, address)

    def _connect_ex(self: socket.socket, address: Any) -> int:
        _check(self, address)
        return connect_ex(self, address)

    with (
        patch.object(socket.socket, "connect", _connect),
        patch.object(socket.socket, "connect_ex", _connect_ex),
    ):
        yield


def _check(opened: socket.socket, address: object) -> None:
    if opened.family in (socket.AF_INET, socket.AF_INET6):
        raise AssertionError(f"a connection to {address} was opened where none may be")
