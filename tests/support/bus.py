"""A destination for an outbox that records its messages."""

from __future__ import annotations

from collections.abc import Callable

from landed.outbox import Delivered, OutgoingMessage
from landed.outbox.sinks import SendResult


class Bus:
    """A destination that records its messages, and returns the configured responses."""

    def __init__(
        self, response: Callable[[OutgoingMessage], SendResult | None] | None = None
    ) -> None:
        self.reached: list[OutgoingMessage] = []
        self._response = response

    async def send(self, message: OutgoingMessage) -> SendResult:
        self.reached.append(message)
        handed = None if self._response is None else self._response(message)
        return Delivered({"n": len(self.reached)}) if handed is None else handed

    async def close(self) -> None:
        return

    @property
    def types(self) -> list[str]:
        return [message.type for message in self.reached]
