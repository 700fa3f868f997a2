"""One event as its producer means it, whatever transport and mode brought it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final
from urllib.parse import parse_qsl

QUERY: Final = ":query"
"""The pseudo-header that carries a request's raw query string. No HTTP header can have this name."""


class IdentityRule(StrEnum):
    """Which rule produced an event's identity, in order of preference."""

    CLOUDEVENTS = "cloudevents"
    WEBHOOK_ID = "webhook-id"
    FIELD = "field"
    DERIVED = "derived"
    """Digest of the signed bytes, for a producer without any id; repeats of equal events merge."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveredEvent:
    """An event with an identity, before anything is known of its meaning.

    ``source`` and ``id`` are text exactly as received: no trimming, no case folding, no
    normalisation (rule H13).
    """

    source: str
    id: str
    identity_rule: IdentityRule
    type: str
    schema_version: str | None = None
    subject: str | None = None
    occurred_us: int | None = None
    """The producer's own time of the event, microseconds since 1970, if it states one."""
    sequence: str | None = None
    content_type: str | None = None
    data: bytes = b""
    """The payload alone, exactly as received (structured mode: as it stands in the document)."""
    extensions: dict[str, str] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)
    """The request headers that are stored with the event, including ``QUERY``."""
    parse_error: str | None = None
    """Why the bytes are not an event. The type is then empty, and the id is a digest of the bytes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Verified:
    """What authentication proved of a delivery. Everything else in it is a claim."""

    namespace: str
    key_id: str
    method: str
    """``standard-webhooks``, ``hmac``, ..."""
    signed_us: int | None = None
    """Time of the signed attempt, microseconds since 1970."""
    result: str = "verified"
    """``verified``, or ``verified-stale-approved`` in an approved run."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RejectedDelivery:
    """Rejected before receipt: no record but a count, no payload kept."""

    status: int
    reason: str
    """A fixed word, counted: unauthenticated, timestamp_out_of_range, bad_syntax, too_large, ..."""
    detail: str = ""
    retry_after_s: int | None = None


def split_query(stored: Mapping[str, str]) -> tuple[dict[str, str], dict[str, str]]:
    """Split stored headers into the real headers and the parameters of the query string."""
    headers = dict(stored)
    return headers, dict(parse_qsl(headers.pop(QUERY, ""), keep_blank_values=True))
