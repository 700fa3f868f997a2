"""The transactional outbox: topics, the publisher and sinks.

Start with topic.py. The exported types are for writing your own sink.
"""

from landed.outbox.sinks import Delivered, NotDelivered, OutgoingMessage

__all__ = ["Delivered", "NotDelivered", "OutgoingMessage"]
