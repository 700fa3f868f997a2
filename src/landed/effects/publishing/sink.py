"""The interface between the publisher and a destination."""

from __future__ import annotations

from collections.abc import Awaitable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple, Protocol

from landed.shared.fingerprint import Json, canonical_json, parse_json

CLOUDEVENT: Final = "application/cloudevents+json"
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


@dataclass(frozen=True, slots=True, kw_only=True)
class OutgoingMessage:
    """One message. Every attempt gets the same values.

    Attributes:
        message_id: Unique. Consumers use it to discard duplicates.
        type: As passed to ``publish``.
        source: The CloudEvents source, ``APPLICATION/events``.
        data: The data, as UTF-8 JSON.
        created_us: The time of ``publish``, in microseconds since 1970.
        order_key: The ``key`` passed to ``publish``, as a string.
        order_seq: The position within that key, from 1 and without gaps.
    """

    message_id: str
    type: str
    source: str
    data: bytes
    created_us: int
    order_key: str | None = None
    order_seq: int | None = None

    def cloudevent(self) -> bytes:
        """The message as a structured CloudEvent, so that its id and type are signed with it.

        ``sequence`` lets the next consumer measure gaps.
        """
        envelope: dict[str, Json] = {
            "specversion": "1.0",
            "id": self.message_id,
            "source": self.source,
            "type": self.type,
            "time": (_EPOCH + timedelta(microseconds=self.created_us)).isoformat(),
            "datacontenttype": "application/json",
            "data": parse_json(self.data),
        }
        if self.order_key is not None:
            envelope["partitionkey"] = self.order_key
            envelope["sequence"] = str(self.order_seq)
            envelope["sequencetype"] = "Integer"
        return canonical_json(envelope)


class Delivered(NamedTuple):
    """The destination has durably stored the message.

    Attributes:
        proof: JSON that is stored with the message, such as a broker's offset.
    """

    proof: dict[str, Json] | None = None


class NotDelivered(NamedTuple):
    """Delivery failed, or its outcome is unknown. The same message is sent again later.

    Attributes:
        error: Shown to operators.
        retry_after_s: The worker sends nothing to this destination for this many seconds.
    """

    error: str
    retry_after_s: float | None = None


class Undeliverable(NamedTuple):
    """The destination will never accept this message. Landed opens an incident instead of retrying."""

    error: str


class Gone(NamedTuple):
    """The destination will never accept any message. Landed pauses the outbox and opens an incident."""

    error: str


SendResult = Delivered | NotDelivered | Undeliverable | Gone


class Sink(Protocol):
    """A destination of your own, such as a message broker.

    It may also define ``close()``, which is called when the worker stops, and ``dedup_window_s``, the
    seconds for which the destination recognizes a duplicate. A later retry is then logged.
    """

    def send(self, message: OutgoingMessage, /) -> SendResult | Awaitable[SendResult]:
        """Send one message, as ``def`` or ``async def``. An exception counts as ``NotDelivered``."""
        ...


class AsyncSink(Protocol):
    """A sink as the publisher calls it."""

    async def send(self, message: OutgoingMessage, /) -> SendResult: ...

    async def close(self) -> None: ...
