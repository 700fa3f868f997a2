"""An event as a handler sees it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, Generic
from uuid import UUID

if TYPE_CHECKING:  # whose default makes `event: ReceivedEvent` enough for type checkers
    from typing_extensions import TypeVar

    T = TypeVar("T", default=Any)
else:
    from typing import TypeVar

    T = TypeVar("T")


class TransportRef(str):
    """A broker's offset, tag or sequence: evidence, and never an identity.

    A type of its own, so that it can be refused as an effect key.
    """

    __slots__ = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceivedEvent(Generic[T]):
    """A verified and stored event, as its handler receives it. Times are microseconds since 1970.

    Annotate a handler's parameter as ``ReceivedEvent[Model]`` to have ``object`` validated into ``data``.

    Attributes:
        type: The sender's name for the event, such as ``checkout.session.completed``.
        id: The sender's id of the event. A redelivery has the same id.
        data: ``object`` as an instance of the handler's model. Without a model, the same as ``body``.
        object: The part of the body that the event is about, such as ``data.object`` for Stripe. It is the
            whole body if the provider has no such part.
        body: The whole parsed body. Of a batch, only this event's member.
        headers: The provider's own request headers by lower-case name, such as ``x-shopify-shop-domain``.
            Signatures and credentials are never included. Most providers do not sign their headers.
        query: The parameters of the request's query string. Only Twilio signs them.
        source: The scope in which ``id`` is unique, such as a CloudEvent's ``source``.
        namespace: The name of the source that received the event.
        schema_version: The sender's version of the payload, such as Stripe's ``api_version``, or ``None``.
        subject: The business key under which the event is shown and found, such as ``order/77``, or ``None``.
        receipt_id: Landed's id of the event, as shown in the dashboard and by ``landed explain``.
        received_us: The time at which the event was stored.
        occurred_us: The sender's time of the event, or ``None``.
        origin: ``live``, ``backfill:<run>`` or ``reprocess:<run>``.
        transport_ref: The event's position in a transport other than HTTP.
    """

    is_unique_occurrence: ClassVar[bool] = False
    """Whether ``id`` may be an effect's key. A provider can report one occurrence under several ids."""

    namespace: str
    source: str
    id: str
    type: str
    schema_version: str | None
    subject: str | None
    data: T
    receipt_id: UUID
    received_us: int
    occurred_us: int | None
    origin: str
    transport_ref: TransportRef | None = None
    object: Any = None
    body: Any = None
    headers: Mapping[str, str] = field(default_factory=dict)
    query: Mapping[str, str] = field(default_factory=dict)
