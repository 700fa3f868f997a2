"""Delivered events, and the CloudEvents 1.0 HTTP binding."""

from __future__ import annotations

import base64
import binascii
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from typing import Final
from urllib.parse import parse_qsl

from landed._internal.fingerprint import DEPTH_MAX, Json, NotExactError, parse_json

# --- One event as its producer means it, whatever transport and mode brought it.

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


# --- CloudEvents 1.0 over HTTP: binary, structured and batch mode to ``DeliveredEvent``; nothing else is read.
#
# Called only after authentication. What breaks the transport's syntax is refused before any receipt;
# what is well formed but unknown is not judged here (classification.py).

STRUCTURED: Final = "application/cloudevents+json"
BATCH: Final = "application/cloudevents-batch+json"
SPEC_VERSIONS: Final = frozenset({"1.0"})
BATCH_EVENTS_MAX: Final = 1000
"""Events of one batch delivery; a batch is one body and bounded by its size as well."""
TEXT_CHARS_MAX: Final = 2048
"""Length of one attribute. An identity longer than this is a payload."""

_EXTENSION: Final = re.compile(r"[a-z0-9]{1,64}\Z")
_QUOTED: Final = re.compile(r'"((?:[^"\\]|\\.)*)"?')
_ESCAPED: Final = re.compile(r"\\(.)")
_PERCENT: Final = re.compile(rb"%([0-9A-Fa-f]{2})")
_LEAP_SECOND: Final = re.compile(r"(?<=^.{11}\d\d:\d\d:)60")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_KNOWN: Final = frozenset(
    {"id", "source", "type", "specversion", "subject", "time", "datacontenttype", "dataschema"}
)
_DATA: Final = frozenset({"data", "data_base64"})


def is_binary(headers: Mapping[str, Sequence[str]]) -> bool:
    """Say whether a CloudEvent's attributes are headers, which a signature of the body leaves out."""
    return "ce-specversion" in headers and media_type(headers) not in (STRUCTURED, BATCH)


def media_type(headers: Mapping[str, Sequence[str]]) -> str:
    """The media type without parameters, lower case; empty where there is none."""
    lines = headers.get("content-type", ())
    return lines[0].partition(";")[0].strip().lower() if lines else ""


def read(
    headers: Mapping[str, Sequence[str]], body: bytes, *, depth_max: int = DEPTH_MAX
) -> tuple[DeliveredEvent, ...] | RejectedDelivery:
    """Read the events of one delivery: one in binary and structured mode, any number in a batch."""
    kind = media_type(headers)
    if kind == BATCH:
        return _batch(body, depth_max)
    if kind == STRUCTURED:
        event = _structured_body(body, depth_max)
        return event if isinstance(event, RejectedDelivery) else (event,)
    if "ce-specversion" in headers:
        event = _binary(headers, body)
        return event if isinstance(event, RejectedDelivery) else (event,)
    return _bad("not a CloudEvent: no ce-specversion, and not its media type")


def _binary(headers: Mapping[str, Sequence[str]], body: bytes) -> DeliveredEvent | RejectedDelivery:
    attributes: dict[str, str] = {}
    for name, lines in headers.items():
        if not name.startswith("ce-"):
            continue
        if len(lines) != 1:
            return _bad(f"{name} occurs more than once")
        value = header_value(lines[0])
        if value is None:
            return _bad(f"{name} is not ASCII with percent-encoded UTF-8")
        attributes[name[3:]] = value
    content_type = next(iter(headers.get("content-type", ())), None)
    return _event(attributes, body, content_type)


def _structured_body(body: bytes, depth_max: int) -> DeliveredEvent | RejectedDelivery:
    try:
        return _structured(parse_json(body, depth_max=depth_max))
    except NotExactError as e:
        if e.reason not in ("repeated_member", "number_out_of_domain"):
            return _bad(f"the body is not a JSON document ({e.reason})")
    # It parses, but its data mean two things at once. If the envelope itself is exact the event has
    # an identity and can be receipted and quarantined, with the whole document as its data.
    outermost: list[tuple[str, Json]] = []

    def keep_last(pairs: list[tuple[str, Json]]) -> dict[str, Json]:
        outermost[:] = pairs
        return dict(pairs)

    try:
        envelope: Json = json.loads(body, object_pairs_hook=keep_last)
    except (ValueError, RecursionError):
        # The reader above stopped at the first fault, and this one came after it.
        return _bad("the body is not a JSON document (syntax)")
    if not isinstance(envelope, dict) or len(envelope) != len(outermost):
        return _bad("an attribute occurs twice")
    event = _structured({name: v for name, v in envelope.items() if name not in _DATA})
    return event if isinstance(event, RejectedDelivery) else replace(event, data=body)


def _structured(document: Json) -> DeliveredEvent | RejectedDelivery:
    if not isinstance(document, dict):
        return _bad("a structured CloudEvent is a JSON object")
    attributes: dict[str, str] = {}
    for name, value in document.items():
        if name in _DATA or value is None:
            continue
        if isinstance(value, bool):
            attributes[name] = "true" if value else "false"
        elif isinstance(value, str | int):
            attributes[name] = str(value)
        else:
            return _bad(f"attribute {name[:64]!r} is not a text, an integer or a boolean")
        if isinstance(value, int) and name in _KNOWN:
            return _bad(f"attribute {name!r} is a text")
    if "data" in document and "data_base64" in document:
        return _bad("data and data_base64 exclude each other")
    content_type = attributes.get("datacontenttype")
    if "data_base64" in document:
        data = _from_base64(document["data_base64"])
        if data is None:
            return _bad("data_base64 is not base64")
    elif "data" not in document:
        data = b""
    else:
        try:
            data = _data_bytes(document["data"], content_type)
        except UnicodeEncodeError:
            return _not_unicode("data")
    return _event(attributes, data, content_type or "application/json")


def _batch(body: bytes, depth_max: int) -> tuple[DeliveredEvent, ...] | RejectedDelivery:
    document = _document(body, depth_max)
    if isinstance(document, RejectedDelivery):
        return document
    if not isinstance(document, list):
        return _bad("a batch is a JSON array")
    if len(document) > BATCH_EVENTS_MAX:
        return RejectedDelivery(
            status=413, reason="too_large", detail=f"more than {BATCH_EVENTS_MAX} events"
        )
    events = []
    for item in document:
        event = _structured(item)
        if isinstance(event, RejectedDelivery):
            # One member that is no event makes the delivery's syntax broken; none is kept.
            return event
        events.append(event)
    return tuple(events)


def _event(
    attributes: Mapping[str, str], data: bytes, content_type: str | None
) -> DeliveredEvent | RejectedDelivery:
    for name, value in attributes.items():
        if name not in _KNOWN and not _EXTENSION.match(name):
            return _bad(
                f"attribute name {name[:64]!r} has other than lower-case letters and digits"
            )
        if len(value) > TEXT_CHARS_MAX:
            return _bad(f"attribute {name!r} is longer than {TEXT_CHARS_MAX} characters")
        if not _is_unicode(value):
            return _not_unicode(f"attribute {name!r}")
    version = attributes.get("specversion", "")
    if version not in SPEC_VERSIONS:
        return _bad(f"specversion {version[:16]!r} is not supported")
    for name in ("id", "source", "type"):
        if not attributes.get(name):
            return _bad(f"{name} is missing or empty")
    occurred = attributes.get("time")
    occurred_us = None
    if occurred is not None:
        occurred_us = timestamp_us(occurred)
        if occurred_us is None:
            return _bad("time is not an RFC 3339 timestamp")
    return DeliveredEvent(
        source=attributes["source"],
        id=attributes["id"],
        identity_rule=IdentityRule.CLOUDEVENTS,
        type=attributes["type"],
        schema_version=attributes.get("dataschema"),
        subject=attributes.get("subject"),
        occurred_us=occurred_us,
        sequence=attributes.get("sequence"),
        content_type=content_type,
        data=data,
        extensions={name: text for name, text in attributes.items() if name not in _KNOWN},
    )


def timestamp_us(text: str) -> int | None:
    """Convert an RFC 3339 timestamp to microseconds since 1970. Return ``None`` if it is invalid.

    A leap second counts as the first second of the next minute, as in POSIX time.
    """
    normal, leap_seconds = _LEAP_SECOND.subn("59", text.upper())
    try:
        moment = datetime.fromisoformat(normal)
    except ValueError:
        return None
    if moment.tzinfo is None or len(text) < len("2026-01-01T00:00:00Z"):
        return None
    return (moment - _EPOCH) // timedelta(microseconds=1) + leap_seconds * 1_000_000


def _document(body: bytes, depth_max: int) -> Json | RejectedDelivery:
    try:
        return parse_json(body, depth_max=depth_max)
    except NotExactError as e:
        # The envelope itself must be exact: an identity that can be read in two ways is none.
        return _bad(f"the body is not an exact JSON document ({e.reason})")


def _data_bytes(data: Json, content_type: str | None) -> bytes:
    if isinstance(data, str) and content_type is not None and not is_json(content_type):
        return data.encode()
    return json.dumps(data, ensure_ascii=False, separators=(",", ":")).encode()


def is_json(content_type: str) -> bool:
    kind = content_type.partition(";")[0].strip().lower()
    return kind.endswith(("/json", "+json"))


def _from_base64(value: Json) -> bytes | None:
    if not isinstance(value, str):
        return None
    try:
        return base64.b64decode(value, validate=True)
    except (binascii.Error, ValueError):
        return None


def header_value(text: str) -> str | None:
    """An attribute's value by the HTTP binding: without its quotes, then percent-decoded.

    None where the result is no UTF-8, which the binding says to reject.
    """
    plain = _QUOTED.sub(lambda quoted: _ESCAPED.sub(r"\1", quoted[1]), text.strip(" \t"))
    try:
        raw = plain.encode("ascii")
        return _PERCENT.sub(lambda byte: bytes.fromhex(byte[1].decode()), raw).decode()
    except UnicodeError:
        return None


def _is_unicode(text: str) -> bool:
    """Whether a text can be written at all: JSON's escapes can spell half of a character."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True


def _not_unicode(what: str) -> RejectedDelivery:
    """JSON allows half of a surrogate pair; nothing can store it, and nothing means it."""
    return RejectedDelivery(
        status=400, reason="not_unicode", detail=f"{what} holds half of a surrogate pair"
    )


def _bad(detail: str) -> RejectedDelivery:
    return RejectedDelivery(status=400, reason="bad_syntax", detail=detail)
