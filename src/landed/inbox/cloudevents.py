"""The CloudEvents 1.0 HTTP binding."""

from __future__ import annotations

import base64
import binascii
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final

from landed.base.fingerprint import DEPTH_MAX, Json, NotExactError, parse_json
from landed.base.times import to_unix_us
from landed.inbox.events import DeliveredEvent, IdentityRule, RejectedDelivery

#
# Parsing happens after authentication. A syntax error rejects the delivery without a receipt.
# classification.py handles events that are well-formed but unknown.

STRUCTURED: Final = "application/cloudevents+json"
BATCH: Final = "application/cloudevents-batch+json"
SPEC_VERSIONS: Final = frozenset({"1.0"})
BATCH_EVENTS_MAX: Final = 1000
"""The maximum number of events in a batch. The body size limit applies as well."""
TEXT_CHARS_MAX: Final = 2048
"""The maximum length of one attribute."""

_EXTENSION: Final = re.compile(r"[a-z0-9]{1,64}\Z")
_QUOTED: Final = re.compile(r'"((?:[^"\\]|\\.)*)"?')
_ESCAPED: Final = re.compile(r"\\(.)")
_PERCENT: Final = re.compile(rb"%([0-9A-Fa-f]{2})")
_LEAP_SECOND: Final = re.compile(r"(?<=^.{11}\d\d:\d\d:)60")
_STANDARD_ATTRIBUTES: Final = frozenset(
    {"id", "source", "type", "specversion", "subject", "time", "datacontenttype", "dataschema"}
)
_DATA_MEMBERS: Final = frozenset({"data", "data_base64"})


def is_binary(headers: Mapping[str, Sequence[str]]) -> bool:
    """Return whether a request is a binary-mode CloudEvent, with attributes in ``ce-*`` headers.

    A signature over the body does not cover those attributes.
    """
    return "ce-specversion" in headers and media_type_of(headers) not in (STRUCTURED, BATCH)


def media_type_of(headers: Mapping[str, Sequence[str]]) -> str:
    """Return the lower-case media type without parameters, or an empty string."""
    lines = headers.get("content-type", ())
    return lines[0].partition(";")[0].strip().lower() if lines else ""


def parse_cloudevents(
    headers: Mapping[str, Sequence[str]], body: bytes, *, depth_max: int = DEPTH_MAX
) -> tuple[DeliveredEvent, ...] | RejectedDelivery:
    """Parse an HTTP request into CloudEvents. Return a rejection if the request is malformed."""
    media_type = media_type_of(headers)
    if media_type == BATCH:
        return _parse_batch(body, depth_max)
    if media_type == STRUCTURED:
        event = _parse_structured_body(body, depth_max)
        return event if isinstance(event, RejectedDelivery) else (event,)
    if "ce-specversion" in headers:
        event = _parse_binary(headers, body)
        return event if isinstance(event, RejectedDelivery) else (event,)
    return _bad_syntax(
        "not a CloudEvent: it has neither a ce-specversion header nor a CloudEvents media type"
    )


def _parse_binary(
    headers: Mapping[str, Sequence[str]], body: bytes
) -> DeliveredEvent | RejectedDelivery:
    attributes: dict[str, str] = {}
    for name, lines in headers.items():
        if not name.startswith("ce-"):
            continue
        if len(lines) != 1:
            return _bad_syntax(f"{name} occurs more than once")
        value = header_value(lines[0])
        if value is None:
            return _bad_syntax(f"{name} is not ASCII with percent-encoded UTF-8")
        attributes[name[3:]] = value
    content_type = next(iter(headers.get("content-type", ())), None)
    return from_attributes(attributes, body, content_type)


def _parse_structured_body(body: bytes, depth_max: int) -> DeliveredEvent | RejectedDelivery:
    try:
        return _parse_structured(parse_json(body, depth_max=depth_max))
    except NotExactError as e:
        if e.reason not in ("repeated_member", "number_out_of_domain"):
            return _bad_syntax(f"the body is not a JSON document ({e.reason})")
    # The JSON is valid but ambiguous. If the envelope is unambiguous, the event has an identity and
    # can be stored and quarantined, with the whole document as its data.
    outermost: list[tuple[str, Json]] = []

    def keep_last(pairs: list[tuple[str, Json]]) -> dict[str, Json]:
        outermost[:] = pairs
        return dict(pairs)

    try:
        envelope: Json = json.loads(body, object_pairs_hook=keep_last)
    except ValueError, RecursionError:
        # The strict parser stopped at the first problem, before this syntax error.
        return _bad_syntax("the body is not a JSON document (syntax)")
    if not isinstance(envelope, dict) or len(envelope) != len(outermost):
        return _bad_syntax("an attribute occurs twice")
    event = _parse_structured(
        {name: value for name, value in envelope.items() if name not in _DATA_MEMBERS}
    )
    return event if isinstance(event, RejectedDelivery) else replace(event, data=body)


def _parse_structured(document: Json) -> DeliveredEvent | RejectedDelivery:
    if not isinstance(document, dict):
        return _bad_syntax("a structured CloudEvent must be a JSON object")
    attributes: dict[str, str] = {}
    for name, value in document.items():
        if name in _DATA_MEMBERS or value is None:
            continue
        if isinstance(value, bool):
            attributes[name] = "true" if value else "false"
        elif isinstance(value, str | int):
            attributes[name] = str(value)
        else:
            return _bad_syntax(f"attribute {name[:64]!r} is not a string, an integer or a boolean")
        if isinstance(value, int) and name in _STANDARD_ATTRIBUTES:
            return _bad_syntax(f"attribute {name!r} must be a string")
    if "data" in document and "data_base64" in document:
        return _bad_syntax("data and data_base64 are mutually exclusive")
    content_type = attributes.get("datacontenttype")
    if "data_base64" in document:
        data = _from_base64(document["data_base64"])
        if data is None:
            return _bad_syntax("data_base64 is not base64")
    elif "data" not in document:
        data = b""
    else:
        try:
            data = _data_bytes(document["data"], content_type)
        except UnicodeEncodeError:
            return _not_unicode("data")
    return from_attributes(attributes, data, content_type or "application/json")


def _parse_batch(body: bytes, depth_max: int) -> tuple[DeliveredEvent, ...] | RejectedDelivery:
    document = _parse_document(body, depth_max)
    if isinstance(document, RejectedDelivery):
        return document
    if not isinstance(document, list):
        return _bad_syntax("a batch must be a JSON array")
    if len(document) > BATCH_EVENTS_MAX:
        return RejectedDelivery(
            status=413, reason="too_large", detail=f"more than {BATCH_EVENTS_MAX} events"
        )
    events = []
    for item in document:
        event = _parse_structured(item)
        if isinstance(event, RejectedDelivery):
            # One invalid member rejects the whole batch.
            return event
        events.append(event)
    return tuple(events)


def from_attributes(
    attributes: Mapping[str, str], data: bytes, content_type: str | None
) -> DeliveredEvent | RejectedDelivery:
    """Build an event from CloudEvents attributes, such as ``id`` and ``type``, and its payload.

    Returns a 400 rejection if an attribute is invalid or a required one is missing.
    """
    for name, value in attributes.items():
        if name not in _STANDARD_ATTRIBUTES and not _EXTENSION.match(name):
            return _bad_syntax(
                f"attribute name {name[:64]!r} may contain only lower-case letters and digits"
            )
        if len(value) > TEXT_CHARS_MAX:
            return _bad_syntax(f"attribute {name!r} is longer than {TEXT_CHARS_MAX} characters")
        if not _is_unicode(value):
            return _not_unicode(f"attribute {name!r}")
    version = attributes.get("specversion", "")
    if version not in SPEC_VERSIONS:
        return _bad_syntax(f"specversion {version[:16]!r} is not supported")
    for name in ("id", "source", "type"):
        if not attributes.get(name):
            return _bad_syntax(f"{name} is missing or empty")
    time_text = attributes.get("time")
    occurred_us = None
    if time_text is not None:
        occurred_us = timestamp_us(time_text)
        if occurred_us is None:
            return _bad_syntax("time is not an RFC 3339 timestamp")
    return DeliveredEvent(
        event_source=attributes["source"],
        id=attributes["id"],
        identity_rule=IdentityRule.CLOUDEVENTS,
        type=attributes["type"],
        schema_version=attributes.get("dataschema"),
        subject=attributes.get("subject"),
        occurred_us=occurred_us,
        sequence=attributes.get("sequence"),
        content_type=content_type,
        data=data,
        extensions={
            name: text for name, text in attributes.items() if name not in _STANDARD_ATTRIBUTES
        },
    )


def timestamp_us(text: str) -> int | None:
    """Convert an RFC 3339 timestamp to microseconds since 1970. Return ``None`` if it is invalid.

    A leap second counts as the first second of the next minute, as in POSIX time.
    """
    normalized, leap_seconds = _LEAP_SECOND.subn("59", text.upper())
    try:
        moment = datetime.fromisoformat(normalized)
    except ValueError:
        return None
    if moment.tzinfo is None or len(text) < len("2026-01-01T00:00:00Z"):
        return None
    return to_unix_us(moment) + leap_seconds * 1_000_000


def _parse_document(body: bytes, depth_max: int) -> Json | RejectedDelivery:
    try:
        return parse_json(body, depth_max=depth_max)
    except NotExactError as e:
        # An ambiguous envelope has no reliable identity.
        return _bad_syntax(f"the body is not an exact JSON document ({e.reason})")


def _data_bytes(data: Json, content_type: str | None) -> bytes:
    if isinstance(data, str) and content_type is not None and not is_json_type(content_type):
        return data.encode()
    return json.dumps(data, ensure_ascii=False, separators=(",", ":")).encode()


def is_json_type(content_type: str) -> bool:
    """Return whether a content type is JSON."""
    media_type_of = content_type.partition(";")[0].strip().lower()
    return media_type_of.endswith(("/json", "+json"))


def _from_base64(value: Json) -> bytes | None:
    if not isinstance(value, str):
        return None
    try:
        return base64.b64decode(value, validate=True)
    except binascii.Error, ValueError:
        return None


def header_value(text: str) -> str | None:
    """Decode the value of a CloudEvents ``ce-*`` HTTP header, by unquoting and percent-decoding it.

    Return ``None`` if the result is not valid UTF-8.
    """
    unquoted = _QUOTED.sub(lambda quoted: _ESCAPED.sub(r"\1", quoted[1]), text.strip(" \t"))
    try:
        raw = unquoted.encode("ascii")
        return _PERCENT.sub(lambda byte: bytes.fromhex(byte[1].decode()), raw).decode()
    except UnicodeError:
        return None


def _is_unicode(text: str) -> bool:
    """Return whether a string can be encoded as UTF-8, that is, has no unpaired surrogates."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True


def _not_unicode(part: str) -> RejectedDelivery:
    return RejectedDelivery(
        status=400, reason="not_unicode", detail=f"{part} contains an unpaired surrogate"
    )


def _bad_syntax(detail: str) -> RejectedDelivery:
    return RejectedDelivery(status=400, reason="bad_syntax", detail=detail)
