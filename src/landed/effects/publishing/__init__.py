"""Messages and alerts go out of the outbox, until their destination has stored them.

Start with sink.py, which says what a sink is; publisher.py does the work.
"""

from landed.effects.publishing.http_sink import HttpSink
from landed.effects.publishing.log_sink import LogSink
from landed.effects.publishing.publisher import Publisher, PublishingSettings, publishers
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
    "HttpSink",
    "LogSink",
    "NotDelivered",
    "OutgoingMessage",
    "Publisher",
    "PublishingSettings",
    "SendResult",
    "Sink",
    "Undeliverable",
    "publishers",
]
