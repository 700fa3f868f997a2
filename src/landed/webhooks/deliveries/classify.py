"""What becomes of an authentic event: accepted, ignored, or set aside with an immutable reason."""

from __future__ import annotations

import hashlib
from enum import StrEnum
from fnmatch import fnmatchcase
from typing import Final, NamedTuple

from landed.shared.fingerprint import (
    JCS,
    Fingerprint,
    Json,
    NotExactError,
    canonical_json,
    fingerprint_raw,
    parse_json,
)
from landed.webhooks.deliveries.events import DeliveredEvent
from landed.webhooks.deliveries.producers import (
    Invalid,
    Paths,
    Producer,
    UnsupportedVersionError,
)


class QuarantineReason(StrEnum):
    """Why an authentic event cannot be processed as it is. A closed list."""

    UNPARSEABLE = "unparseable"
    UNSUPPORTED_TYPE = "unsupported_type"
    UNSUPPORTED_SCHEMA_VERSION = "unsupported_schema_version"
    SCHEMA_INVALID = "schema_invalid"
    AMBIGUOUS_JSON = "ambiguous_json"
    HANDLER_POISON = "handler_poison"
    EFFECT_PAYLOAD_CONFLICT = "effect_payload_conflict"
    ORDER_CONFLICT = "order_conflict"
    POLICY_HOLD = "policy_hold"


class AcceptedEvent(NamedTuple):
    """Work may begin. ``data`` is what the handlers get."""

    data: object


class IgnoredEvent(NamedTuple):
    """Receipted and never handled."""

    reason: str


class QuarantinedEvent(NamedTuple):
    reason: QuarantineReason
    detail: str


Disposition = AcceptedEvent | IgnoredEvent | QuarantinedEvent

TYPE_IGNORED: Final = IgnoredEvent("its type is ignored")


def classify(event: DeliveredEvent, producer: Producer) -> Disposition:
    """Say what becomes of an authentic event, live or stored (rules H17, H28)."""
    if event.parse_error is not None:
        return QuarantinedEvent(QuarantineReason.UNPARSEABLE, event.parse_error)
    declared = producer.types.get(event.type)
    if declared is None or event.type in producer.ignore:
        if any(event.type == one or fnmatchcase(event.type, one) for one in producer.ignore):
            return TYPE_IGNORED
        return QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, event.type[:200])
    try:
        parse_json(event.data)
    except NotExactError as e:
        # Parsers disagree on which duplicate member counts. Other formats are left to the provider.
        if e.reason == "repeated_member":
            return QuarantinedEvent(QuarantineReason.AMBIGUOUS_JSON, str(e)[:500])
    try:
        if declared.validate is not None:
            declared.validate(event)
    except UnsupportedVersionError:
        version = str(event.schema_version)[:200]
        return QuarantinedEvent(QuarantineReason.UNSUPPORTED_SCHEMA_VERSION, version)
    except Invalid as e:
        return QuarantinedEvent(QuarantineReason.SCHEMA_INVALID, str(e)[:500])
    return AcceptedEvent(event.data)


def is_beyond_floor(event: DeliveredEvent, floor_us: int | None) -> bool:
    """Return whether an event's own time is before ``floor_us``, so that a duplicate may go undetected (rule H40)."""
    return floor_us is not None and event.occurred_us is not None and event.occurred_us < floor_us


def fingerprint_event(event: DeliveredEvent, excluded_paths: Paths = ()) -> Fingerprint:
    """Fingerprint an event's payload."""
    return fingerprint_data(event.data, excluded_paths)


def fingerprint_data(data: bytes, excluded_paths: Paths = ()) -> Fingerprint:
    """Fingerprint a payload: canonical JSON where it is exact, else the raw bytes.

    A declaration of excluded paths is part of the form's name, so that fingerprints made under
    different declarations are never compared.
    """
    try:
        document = parse_json(data)
        canonical = canonical_json(_without(document, excluded_paths))
    except NotExactError:
        return fingerprint_raw(data)
    return Fingerprint(form_name(excluded_paths), hashlib.sha256(canonical).digest())


def form_name(excluded_paths: Paths) -> str:
    """``jcs-1``, or that with the digest of the paths left out."""
    if not excluded_paths:
        return JCS
    declared: Json = sorted("/".join(path) for path in excluded_paths)
    return f"{JCS}-{hashlib.sha256(canonical_json(declared)).hexdigest()[:16]}"


def _without(document: Json, paths: Paths) -> Json:
    """A document without the members at some paths; a path goes through each item of a list."""
    if paths and isinstance(document, list):
        return [_without(item, paths) for item in document]
    if not paths or not isinstance(document, dict):
        return document
    here = {path[0] for path in paths if len(path) == 1}
    return {
        name: _without(
            value, tuple(path[1:] for path in paths if len(path) > 1 and path[0] == name)
        )
        for name, value in document.items()
        if name not in here
    }
