"""The inbox: events are verified, stored once, acknowledged, and handled in one transaction.

Start with ``Source`` in source.py.
"""

from landed.inbox.broker import Inbox
from landed.inbox.provider import Provider, ProviderEvent
from landed.inbox.reader import Message, MessageBatch, Reader
from landed.inbox.source import Source, WebhookResponse
from landed.worker.registry import ReceivedEvent, TransportRef

__all__ = [
    "Inbox",
    "Message",
    "MessageBatch",
    "Provider",
    "ProviderEvent",
    "Reader",
    "ReceivedEvent",
    "Source",
    "TransportRef",
    "WebhookResponse",
]
