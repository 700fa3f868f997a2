"""Whether an uploaded event is allowed, valid, or newer than this code. Nothing here does I/O."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any, Final, NamedTuple
from uuid import UUID

import msgspec

from landed.aggregates.events import SAVED_MS_MAX
from landed.aggregates.model import Aggregate, AggregateAddress, Envelope
from landed.aggregates.values import IS_UPLOAD, Event, TooManyMembersError, UnknownMemberError
from landed.base.errors import Rejected, is_final
from landed.base.fingerprint import NotExactError, parse_json
from landed.base.redaction import log_exception
from landed.log.errors import UndecodableEventError
from landed.log.offline.protocol import (
    COMMIT_EVENTS_MAX,
    DATA_BYTES_MAX,
    NEWER,
    NOT_APPLICABLE,
    SentEvent,
    Verdict,
)

STEP_S: Final = 0.05
"""The time after which one step of a request, such as the upcasts, begins no further event."""
CHECK_STEPS: Final = 5
"""The number of steps that the checks may take. They often wait for a query, and hold no lock."""
_DETAIL_CHARS_MAX: Final = 500
_LOG: Final = logging.getLogger("landed")


class Admitted(NamedTuple):
    """An event that the client may append."""

    id: UUID
    saved_ms: int
    event: Event
    """The event after any upcasts."""
    value: bytes
    """The bytes that a command would store for it."""


def take_prefix[T](events: Sequence[T], steps: int = 1) -> Iterator[T]:
    """Yield the first event, and further ones while the loop over them has time left."""
    ends_s = time.monotonic() + steps * STEP_S
    for event in events[:COMMIT_EVENTS_MAX]:
        yield event
        if time.monotonic() >= ends_s:
            return


def admit(
    sent_event: SentEvent, address: AggregateAddress, allowed_classes: Collection[type], user: str
) -> Admitted:
    """Return an uploaded event as this code stores it.

    Raises:
        Rejected: The event is not listed or is invalid. With one of ``DEFERRED_CODES``, other code
            may accept it.
    """
    aggregate = address.aggregate
    _check_form(sent_event)
    kind = aggregate._events.get(sent_event.type)
    if kind is None or kind not in allowed_classes:
        detail = f"The server accepts no event {sent_event.type!r} for a {aggregate.name}."
        # A client that states a version has this type in its code, so it is not a typo.
        if sent_event.version is not None:
            raise _defer_as_newer(detail)
        raise Rejected("event_not_allowed", detail)
    current_version = len(kind.__landed_upcasts__)
    if sent_event.version is None and current_version:
        detail = (
            f"The event {sent_event.type!r} has changed, and the client did not state its version."
        )
        raise Rejected("version_missing", detail)
    version = sent_event.version or 0
    if version > current_version:
        raise _defer_as_newer(
            f"The event {sent_event.type!r} has version {version}, and the server {current_version}."
        )
    data = _upcast(sent_event, aggregate, kind.__landed_upcasts__[version:])
    token = IS_UPLOAD.set(True)
    try:
        event = aggregate._decode(
            Envelope(sent_event.type, address.id, data, upcasts=current_version), 0
        )
    except UndecodableEventError as error:
        raise _explain_decode_error(
            error, sent_event.type, is_upcast=version < current_version
        ) from None
    finally:
        IS_UPLOAD.reset(token)
    try:
        value = aggregate._encode(event, address.id, address.tenant, user)
    except (ValueError, OverflowError) as error:
        raise Rejected("invalid_event", str(error)) from None
    return Admitted(sent_event.id, sent_event.ms, event, value)


def _upcast(
    sent_event: SentEvent, aggregate: Aggregate[Any, Any], upcasts: Sequence[Callable[[Any], Any]]
) -> msgspec.Raw:
    """Return an event's data after the upcasts that its client lacks."""
    data = sent_event.data
    for upcast in upcasts:
        try:
            converted = _encode_bounded(aggregate._upcast(upcast, msgspec.json.decode(data)))
        except Exception as error:  # the mistake may be the application's
            raise _defer_unconverted(error, sent_event.type) from error
        if converted is None:
            raise _reject_as_too_large()
        data = converted
    return data


def _encode_bounded(data: object) -> msgspec.Raw | None:
    """Return the JSON of an upcast's result, or ``None`` if it exceeds ``DATA_BYTES_MAX``.

    A lower bound of the size comes first. A list that repeats one object is small in memory, but its
    JSON can have gigabytes.
    """
    size = 0
    pending = [data]
    while pending:
        value = pending.pop()
        if isinstance(value, str | bytes | dict | list | tuple | set | frozenset):
            size += len(value)
        elif isinstance(value, int):
            size += value.bit_length() // 4
        if size > DATA_BYTES_MAX:
            return None
        if isinstance(value, dict):
            pending += *value, *value.values()
        elif isinstance(value, list | tuple | set | frozenset):
            pending += value
    encoded = msgspec.json.encode(data)
    return msgspec.Raw(encoded) if len(encoded) <= DATA_BYTES_MAX else None


def _check_form(sent_event: SentEvent) -> None:
    if type(sent_event.type) is not str:
        raise Rejected("invalid_event", "The type must be a string.")
    if not (sent_event.version is None or _is_natural(sent_event.version)):
        raise Rejected("invalid_event", "The version must be an integer of 0 or more.")
    if not (_is_natural(sent_event.ms) and sent_event.ms <= SAVED_MS_MAX):
        raise Rejected("invalid_event", "ms must be a Unix time in milliseconds.")
    if len(sent_event.data) > DATA_BYTES_MAX:
        raise _reject_as_too_large()
    try:
        data = parse_json(bytes(sent_event.data))
    except NotExactError as error:
        raise Rejected("invalid_event", str(error)) from None
    if type(data) is not dict:
        raise Rejected("invalid_event", "The data must be a JSON object.")


def _is_natural(number: Any) -> bool:
    return type(number) is int and number >= 0


def _explain_decode_error(error: UndecodableEventError, name: str, *, is_upcast: bool) -> Rejected:
    """Return the verdict for an event that does not fit its class, without the advice for developers."""
    cause = error.__cause__
    if isinstance(cause, TooManyMembersError):
        return Rejected("too_large", str(cause))
    if is_upcast:  # the mistake may be the application's
        return _defer_unconverted(error, name)
    if isinstance(cause, UnknownMemberError):
        return _defer_as_newer(str(cause))
    return Rejected("invalid_event", str(cause))


def _defer_as_newer(reason: str) -> Rejected:
    return Rejected(NEWER, f"{reason} The event waits for the server's next deploy.")


def _defer_unconverted(error: Exception, name: str) -> Rejected:
    detail = f"The server cannot convert the event {name!r} from its stated version."
    return defer_for_fault(error, detail)


def _reject_as_too_large() -> Rejected:
    return Rejected("too_large", f"An event's data must not exceed {DATA_BYTES_MAX} bytes.")


def defer_for_fault(error: Exception, detail: str) -> Rejected:
    """Log a fault of this code, and return the verdict that defers the event.

    The client sees only ``detail``, because the error may describe other users' data.
    """
    log_exception(_LOG, error, "Deferred a queued event. %s", detail)
    return Rejected(NOT_APPLICABLE, detail)


def to_verdict(id: UUID, rejection: Rejected) -> Verdict:
    """Return the verdict for an event. Raise ``rejection`` if a retry or a login may overcome it."""
    if rejection.retryable or not (is_final(rejection.status) or rejection.status == 403):
        raise rejection
    detail = str(rejection.detail)[:_DETAIL_CHARS_MAX]
    return Verdict(id, str(rejection.code), detail.encode(errors="replace").decode())
