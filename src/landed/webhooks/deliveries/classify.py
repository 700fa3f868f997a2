"""What becomes of an authentic event: accepted, ignored, or set aside with an immutable reason."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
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
    EventType,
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
    NUMBER_OUT_OF_DOMAIN = "number_out_of_domain"
    PAYLOAD_ENCODING = "payload_encoding"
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

_REASONS = {
    "repeated_member": QuarantineReason.AMBIGUOUS_JSON,
    "number_out_of_domain": QuarantineReason.NUMBER_OUT_OF_DOMAIN,
    "encoding": QuarantineReason.PAYLOAD_ENCODING,
    "syntax": QuarantineReason.SCHEMA_INVALID,
    "too_deep": QuarantineReason.SCHEMA_INVALID,
}


def classify(event: DeliveredEvent, producer: Producer) -> Disposition:
    """Say what becomes of an authentic event, live or stored (rules H17, H28)."""
    if event.parse_error is not None:
        return QuarantinedEvent(QuarantineReason.UNPARSEABLE, event.parse_error)
    declared = producer.types.get(event.type)
    if declared is None or event.type in producer.ignore:
        if any(event.type == one or fnmatchcase(event.type, one) for one in producer.ignore):
            return TYPE_IGNORED
        return QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, event.type[:200])
    if declared.validate is not None:
        return _validate(event, declared.validate)
    return _check_declared(event, declared, producer)


def _validate(event: DeliveredEvent, validate: Callable[[DeliveredEvent], None]) -> Disposition:
    try:
        parse_json(event.data)
    except NotExactError as e:
        # Parsers disagree on which duplicate member counts. Other formats are left to the provider.
        if e.reason == "repeated_member":
            return QuarantinedEvent(QuarantineReason.AMBIGUOUS_JSON, str(e)[:500])
    try:
        validate(event)
    except UnsupportedVersionError:
        version = str(event.schema_version)[:200]
        return QuarantinedEvent(QuarantineReason.UNSUPPORTED_SCHEMA_VERSION, version)
    except Invalid as e:
        return QuarantinedEvent(QuarantineReason.SCHEMA_INVALID, str(e)[:500])
    return AcceptedEvent(event.data)


def _check_declared(event: DeliveredEvent, declared: EventType, producer: Producer) -> Disposition:
    if event.schema_version not in declared.versions:
        return QuarantinedEvent(
            QuarantineReason.UNSUPPORTED_SCHEMA_VERSION, str(event.schema_version)[:200]
        )
    read = read_data(event.data, event.schema_version, declared, producer)
    if isinstance(read, QuarantinedEvent):
        return read
    if declared.when is not None:
        try:
            holds = declared.when(read.data)
        except Exception as e:  # noqa: BLE001  # a user's own function; its failure is a verdict
            return QuarantinedEvent(
                QuarantineReason.POLICY_HOLD, f"its business condition failed: {type(e).__name__}"
            )
        if not holds:
            return IgnoredEvent(declared.when_reason)
    return read


def is_beyond_floor(
    event: DeliveredEvent, producer: Producer, *, floor_us: int | None = None
) -> bool:
    """Say whether an event is too old to tell apart from a repeat (rule H40).

    Args:
        event: with its own time, if its producer states one.
        producer: with the floor that is declared.
        floor_us: the floor the records know, microseconds since 1970; the higher of both holds.
    """
    floors = [floor for floor in (producer.replay_floor_us, floor_us) if floor is not None]
    return bool(floors) and event.occurred_us is not None and event.occurred_us < max(floors)


def read_data(
    data: bytes, schema_version: str | None, declared: EventType, producer: Producer
) -> AcceptedEvent | QuarantinedEvent:
    """Turn a payload into the handlers' data, by its schema version's check, or say why not."""
    if declared.is_opaque:
        return AcceptedEvent(data)
    try:
        document = parse_json(data, depth_max=producer.depth_max)
    except NotExactError as e:
        return QuarantinedEvent(_REASONS[e.reason], str(e)[:500])
    check = declared.versions[schema_version]
    if check is None:
        return AcceptedEvent(document)
    try:
        return AcceptedEvent(check(document))
    except Exception as e:  # noqa: BLE001  # a user's own schema; whatever it raises is a no
        return QuarantinedEvent(QuarantineReason.SCHEMA_INVALID, f"{type(e).__name__}: {e}"[:500])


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
