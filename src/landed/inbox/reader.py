"""The interface between an inbox and a message broker."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final, Protocol

from landed.base.times import check_aware

TOMBSTONE: Final = "tombstone"
"""The type of a Kafka record without a value."""


@dataclass(frozen=True, slots=True)
class Message:
    """One message, as a broker delivered it.

    Attributes:
        body: The bytes that the sender published.
        headers: By lower-case name, including ``content-type``.
        id: The id that the sender assigned, for an ``id=`` function. Never an offset, a tag, or an id that the broker generated.
        type: The event type for a message that is not a CloudEvent, such as its routing key or subject.
        key: The broker's ordering key.
        position: Where the broker stores the message, such as ``orders/3@1042``. It must be the same in a
            redelivery. Handlers receive it as ``event.transport_ref``.
        sent_at: When the message was published, with a time zone. After a database
            restore, it shows whether the message may have been handled before.
        data: The result of the inbox's ``decode=``, for its ``id=`` and ``type=``. A reader leaves it out.
    """

    body: bytes
    headers: Mapping[str, str] = field(default_factory=dict)
    id: str | None = None
    type: str | None = None
    key: str | None = None
    position: str | None = None
    sent_at: datetime | None = None
    data: Any = None

    def __post_init__(self) -> None:
        if self.sent_at is not None:
            check_aware("sent_at", self.sent_at)


@dataclass(frozen=True, slots=True)
class MessageBatch:
    """Messages that are acknowledged together.

    Attributes:
        messages: In the broker's order. May be empty.
        lag: The number of messages that wait at the broker, or ``None`` if it is unknown.
    """

    messages: Sequence[Message]
    lag: int | None = None


class Reader(Protocol):
    """A source of messages, such as a queue. ``landed.testing.check_broker`` tests an implementation.

    It may set ``exclusive = True`` if two concurrent readers would break the order of a key. Only one worker
    then reads at a time.
    """

    def read(self, group: str, /) -> AsyncGenerator[MessageBatch]:
        """Connect, and yield batches until the generator is closed.

        Acknowledge a batch in the statement after its ``yield``, and never in a ``finally`` block. Landed resumes
        the generator only after the batch is committed. Yield an empty batch at least every 30 seconds while the
        broker is reachable, and raise when it is not. Landed then calls ``read`` again.

        Args:
            group: ``APPLICATION.INBOX``, for brokers that track a position for each consumer group.
        """
        ...
