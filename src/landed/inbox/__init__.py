"""The inbox: events are verified, stored once, acknowledged, and handled in one transaction.

Start with ``Source`` in source.py.
"""

from landed.inbox.provider import Provider, ProviderEvent
from landed.inbox.reader import Message, MessageBatch

__all__ = ["Message", "MessageBatch", "Provider", "ProviderEvent"]
