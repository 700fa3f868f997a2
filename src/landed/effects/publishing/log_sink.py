"""A sink that writes to the process's log. It receives alerts if no incident hook is registered."""

from __future__ import annotations

import logging
from typing import Final

from landed.effects.publishing.sink import Delivered, OutgoingMessage, SendResult

_LOG: Final = logging.getLogger("landed.alerts")


class LogSink:
    """Writes each message to the logger ``landed.alerts``."""

    async def send(self, message: OutgoingMessage) -> SendResult:
        _LOG.warning("%s %s", message.type, message.data.decode())
        return Delivered({"log": _LOG.name})

    async def close(self) -> None:
        return
