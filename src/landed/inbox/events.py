"""An event as a webhook or a broker has delivered it, before it is stored."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final
from urllib.parse import parse_qsl

QUERY: Final = ":query"
"""The pseudo-header that carries a request's raw query string. No HTTP header can have this name."""


class IdentityRule(StrEnum):
    """The ways to determine an event's unique id, in order of preference."""

    CLOUDEVENTS = "cloudevents"
    WEBHOOK_ID = "webhook-id"
    FIELD = "field"
    DERIVED = "derived"
    """A digest of the signed bytes, for a source without event ids.

    Identical events count as duplicates.
    """


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveredEvent:
    """An event parsed from a webhook or broker message, before it is validated and stored.

    ``event_source`` and ``id`` identify it for duplicate detection. They are used exactly as received,
    without trimming, case folding or Unicode normalization.
    """

    event_source: str
    id: str
    identity_rule: IdentityRule
    type: str
    schema_version: str | None = None
    subject: str | None = None
    occurred_us: int | None = None
    """The sender's time of the event in microseconds since 1970, if there is one."""
    sequence: str | None = None
    content_type: str | None = None
    data: bytes = b""
    """The payload as received. In structured mode, it is the document's ``data`` member."""
    extensions: dict[str, str] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)
    """The request headers that are stored with the event, including ``QUERY``."""
    parse_error: str | None = None
    """Why the bytes are not an event. The type is then empty, and the id is a digest of the bytes."""

    @property
    def is_empty(self) -> bool:
        """Whether this stands for a delivery that contains no event."""
        return self.event_source == EMPTY and not self.type


EMPTY: Final = "empty deliveries"
"""The ``event_source`` of the receipt of a delivery without events."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Verified:
    """The result of a successful webhook signature check.

    It names the webhook source and the signing key that matched, and has the signed timestamp if
    there is one.
    """

    source: str
    key_id: str
    method: str
    """The signature scheme, such as ``standard-webhooks`` or ``hmac``."""
    signed_us: int | None = None
    """The signed timestamp of this delivery attempt, or a broker's timestamp, in microseconds since 1970."""
    result: str = "verified"
    """``verified``, or ``verified-stale-approved`` if an approved backfill accepted an old timestamp."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RejectedDelivery:
    """The HTTP status and error code with which a webhook request is rejected.

    Rejections are counted, but their events are not stored.
    """

    status: int
    reason: str
    """A fixed error code, such as ``unauthenticated``, ``bad_syntax`` or ``too_large``."""
    detail: str = ""
    retry_after_s: int | None = None


def split_query(stored_headers: Mapping[str, str]) -> tuple[dict[str, str], dict[str, str]]:
    """Return a stored webhook's HTTP headers and its query parameters as two dicts.

    In ``stored_headers``, the request's query string is kept as an extra header.
    """
    headers = dict(stored_headers)
    query = headers.pop(QUERY, "")
    return headers, dict(parse_qsl(query, keep_blank_values=True))
