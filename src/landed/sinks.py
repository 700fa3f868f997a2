"""The types for writing your own sink for ``landed.outbox``."""

from landed.effects.publishing.sink import (
    Delivered,
    Gone,
    NotDelivered,
    OutgoingMessage,
    SendResult,
    Sink,
    Undeliverable,
)

__all__ = [
    "Delivered",
    "Gone",
    "NotDelivered",
    "OutgoingMessage",
    "SendResult",
    "Sink",
    "Undeliverable",
]
