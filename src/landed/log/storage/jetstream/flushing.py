"""A check, through the monitoring port, that NATS servers flush before acknowledging."""

from __future__ import annotations

import json
from collections.abc import Mapping
from http.client import HTTPConnection, HTTPException
from typing import Final

from landed.log.storage.jetstream.address import StreamAddress
from landed.shared.errors import ConfigurationError

ASK_S: Final = 2.0


def query_flushing(address: StreamAddress) -> dict[str, bool | None]:
    """Return whether each server flushes, by monitoring address. None means no valid response."""
    return {monitor: _flushes(monitor) for monitor in address.monitors}


def _flushes(monitor: str) -> bool | None:
    connection = HTTPConnection(monitor, timeout=ASK_S)
    try:
        connection.request("GET", "/jsz?config=true")
        config = json.loads(connection.getresponse().read())["config"]
        return bool(config.get("sync_always", False))
    except (OSError, HTTPException, ValueError, KeyError, TypeError):
        return None
    finally:
        connection.close()


def describe_data_loss(flushing: Mapping[str, bool | None]) -> str:
    """Return why acknowledged writes could be lost on power failure, or "" (rule J9).

    One responding server is enough, because the others may be restarting.
    """
    if lazy := [monitor for monitor, flushes in flushing.items() if flushes is False]:
        return (
            f"{', '.join(lazy)}: the server acknowledges writes before flushing them, so a power failure can lose data. Set `jetstream "
            "{ sync_interval: always }` in its configuration"
        )
    if not any(flushing.values()):
        return (
            f"No server at {', '.join(flushing)} reported whether it flushes writes. Set "
            "`http: 8222` in its configuration, or specify the port with ?monitor=PORT"
        )
    return ""


def check_flushing(address: StreamAddress) -> None:
    """Check that the servers flush before acknowledging, unless data loss is accepted.

    Raises:
        ConfigurationError: They do not, or none responded. The message includes the fix.
    """
    if not address.accepts_data_loss and (why := describe_data_loss(query_flushing(address))):
        raise ConfigurationError(f"{why}. To accept the risk, pass --accept-data-loss.")
