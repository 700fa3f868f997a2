"""From a delivery to arrivals: authentication, identity, disposition, fingerprint.

The one way in, for live traffic and runs alike (rule H28). Does no I/O; may take as long as a user's
own check takes, so it never runs on the event loop.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from landed.effects.declaring.registry import Registry
from landed.effects.records.origins import LIVE
from landed.webhooks.deliveries.classify import (
    TYPE_IGNORED,
    QuarantinedEvent,
    QuarantineReason,
    is_beyond_floor,
)
from landed.webhooks.deliveries.events import QUERY, DeliveredEvent, RejectedDelivery, Verified
from landed.webhooks.deliveries.producers import Paths, Producer
from landed.webhooks.receiving.parsing import Headers
from landed.webhooks.records.receipts import NewReceipt, new_receipt

KEPT_HEADERS: Final = frozenset({"content-type", "webhook-id", "webhook-timestamp", "user-agent"})
"""And ``ce-*``. Everything else, signatures and tokens above all, is forgotten (rule H7)."""
OTHERS_MAX: Final = 8
"""Producers of other endpoints that are tried, only to tell 403 from 401."""
_HEADER_CHARS_MAX: Final = 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class Delivery:
    """What arrived, before anything of it was read."""

    headers: Headers
    body: bytes
    transport: str = "http"
    transport_ref: str | None = None
    """Where the transport has it: evidence, and never an identity."""
    origin: str = LIVE
    is_stale_approved: bool = False
    """An approved run lets an old signed time pass, and never a false signature (rule H5)."""


class AdmittedDelivery(NamedTuple):
    """An authentic delivery. A member of a batch may be refused while others are taken."""

    producer: Producer
    verified: Verified
    arrivals: tuple[NewReceipt | RejectedDelivery, ...]


class RefusedDelivery(NamedTuple):
    """A delivery that was rejected before it was stored, and its source if that is known."""

    rejected: RejectedDelivery
    namespace: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryVerifier:
    """Judges deliveries by what is declared."""

    registry: Registry
    now_us: Callable[[], int]
    """By the host's clock as it is: signed times are made by other hosts, and Landed's own time may be
    ahead, since it never goes back."""
    forms: Mapping[str, Paths] = field(default_factory=dict)
    """Paths left out of a fingerprint, by the form's name: of earlier declarations too."""

    def admit(self, delivery: Delivery, namespace: str) -> AdmittedDelivery | RefusedDelivery:
        """Verify a delivery that arrived at one source's endpoint, and classify its events (rule H2)."""
        proof = self._authenticate(delivery, namespace)
        if isinstance(proof, RefusedDelivery):
            return proof
        producer, verified = proof
        if len(delivery.body) > producer.body_bytes_max:
            return RefusedDelivery(
                RejectedDelivery(status=413, reason="too_large", detail=_limit(producer)),
                producer.namespace,
            )
        assert producer.parse is not None, "set for every source that authenticates"
        events = producer.parse(delivery.headers, delivery.body)
        arrivals = tuple(self.arrive(event, producer, verified, delivery) for event in events)
        if len(arrivals) == 1 and isinstance(arrivals[0], RejectedDelivery):
            return RefusedDelivery(arrivals[0], producer.namespace)
        return AdmittedDelivery(producer, verified, arrivals)

    def arrive(
        self, event: DeliveredEvent, producer: Producer, verified: Verified, delivery: Delivery
    ) -> NewReceipt | RejectedDelivery:
        """Judge one event of an authentic delivery.

        Used as it is where the transport itself is the proof, as for a log that is followed.
        """
        if is_beyond_floor(event, producer.age_floor_us(self.now_us())):
            return beyond_retention(producer.namespace)
        event = replace(event, headers=kept_headers(delivery.headers, producer))
        routes = self.registry.routes(producer.namespace)
        arrival = new_receipt(event, producer, verified, routes, self.forms)
        disposition = arrival.disposition
        if isinstance(disposition, QuarantinedEvent):
            is_unhandled = disposition.reason is QuarantineReason.UNSUPPORTED_TYPE
            if is_unhandled and self._is_evidence(event, producer):
                disposition = TYPE_IGNORED  # reconciliation reads it, so it needs no handler
        return replace(
            arrival,
            disposition=disposition,
            transport=delivery.transport,
            transport_ref=delivery.transport_ref,
            origin=delivery.origin,
        )

    def _authenticate(
        self, delivery: Delivery, namespace: str
    ) -> tuple[Producer, Verified] | RefusedDelivery:
        verified = self._verify(delivery, namespace)
        if isinstance(verified, Verified):
            return self.registry.producers[namespace], verified
        if verified.reason == "timestamp_out_of_range":
            return RefusedDelivery(verified, namespace)
        for other in sorted(self.registry.producers.keys() - {namespace})[:OTHERS_MAX]:
            if isinstance(self._verify(delivery, other), Verified):
                return RefusedDelivery(
                    RejectedDelivery(
                        status=403, reason="not_allowed", detail="not this producer's endpoint"
                    ),
                    other,
                )
        return RefusedDelivery(verified, namespace)

    def _verify(self, delivery: Delivery, namespace: str) -> Verified | RejectedDelivery:
        authentication = self.registry.producers[namespace].authentication
        if authentication is None:
            return RejectedDelivery(
                status=403, reason="no_endpoint", detail="This source accepts no HTTP requests."
            )
        return authentication.verify(
            delivery.headers,
            delivery.body,
            self.now_us(),
            is_stale_approved=delivery.is_stale_approved,
        )

    def _is_evidence(self, event: DeliveredEvent, producer: Producer) -> bool:
        """Whether a recipient of the producer's name has declared that such events prove effects."""
        contract = self.registry.recipients.get(producer.namespace)
        proving = () if contract is None else contract.evidence_events
        return any(event.type == one.type for one in proving)


def beyond_retention(namespace: str) -> RejectedDelivery:
    """The refusal of an event that is older than its producer's replay floor."""
    return RejectedDelivery(
        status=400,
        reason="beyond_retention",
        detail=f"the event is older than the retention boundary of {namespace}",
    )


def kept_headers(headers: Headers, producer: Producer) -> dict[str, str]:
    """Return the headers that are stored with an event, and its query string."""
    allowed = KEPT_HEADERS | producer.stored_headers
    return {
        name: lines[0] if name == QUERY else lines[0][:_HEADER_CHARS_MAX]
        for name, lines in sorted(headers.items())
        if lines and (name in allowed or name == QUERY or name.startswith("ce-"))
    }


def _limit(producer: Producer) -> str:
    return f"a body has at most {producer.body_bytes_max} bytes"
