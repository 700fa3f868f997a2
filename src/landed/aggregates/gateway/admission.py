"""Whether an uploaded event is allowed, valid, or newer than this release. Nothing here does I/O."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Sequence
from typing import Any, Final, NamedTuple
from uuid import UUID

import msgspec

from landed._internal.config import log_exception
from landed._internal.errors import Rejected, is_final
from landed._internal.fingerprint import NotExactError, parse_json
from landed.aggregates.events import SAVED_MS_MAX
from landed.aggregates.model import Aggregate, AggregateAddress, Envelope
from landed.aggregates.values import Event, UnknownMemberError
from landed.log.errors import UndecodableEventError
from landed.log.offline.protocol import DATA_BYTES_MAX, NEWER, NOT_APPLICABLE, SentEvent, Verdict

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


def admit(
    sent_event: SentEvent, address: AggregateAddress, allowed_classes: Collection[type], user: str
) -> Admitted:
    """Return an uploaded event as this release stores it.

    Raises:
        Rejected: The event is not listed or is invalid. With one of ``DEFERRED_CODES``, another release
            may accept it.
    """
    aggregate = address.aggregate
    _check_form(sent_event)
    kind = aggregate._events.get(sent_event.type)
    # A client that states a version has this type in its code, so it is not a typo.
    if kind is None and sent_event.version is not None:
        raise _defer_as_newer(
            f"The server has no event {sent_event.type!r} for a {aggregate.name}."
        )
    if kind is None or kind not in allowed_classes:
        detail = f"A client may not send the event {sent_event.type!r} for a {aggregate.name}."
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
    try:
        event = aggregate._decode(
            Envelope(sent_event.type, address.id, data, upcasts=current_version), 0
        )
    except UndecodableEventError as error:
        raise _explain_decode_error(
            error, sent_event.type, is_upcast=version < current_version
        ) from None
    try:
        value = aggregate._encode(event, address.id, address.tenant, user)
    except (ValueError, OverflowError) as error:
        raise Rejected("invalid_event", str(error)) from None
    return Admitted(sent_event.id, sent_event.ms, event, value)


def _upcast(
    sent_event: SentEvent, aggregate: Aggregate[Any, Any], upcasts: Sequence[Callable[[Any], Any]]
) -> msgspec.Raw:
    """Return an event's data after the upcasts that its client lacks."""
    if not upcasts:
        return sent_event.data
    try:
        data = msgspec.json.decode(sent_event.data)
        for upcast in upcasts:
            data = aggregate._upcast(upcast, data)
    except Exception as error:  # the mistake may be the application's, so this is no verdict
        log_exception(
            _LOG, error, "Deferred a queued event %s, whose upcast failed", sent_event.type
        )
        detail = f"The server cannot convert the event {sent_event.type!r} from its stated version."
        raise Rejected(NOT_APPLICABLE, detail) from error
    return msgspec.Raw(msgspec.json.encode(data))


def _check_form(sent_event: SentEvent) -> None:
    if type(sent_event.type) is not str:
        raise Rejected("invalid_event", "The type must be a string.")
    if not (sent_event.version is None or _is_natural(sent_event.version)):
        raise Rejected("invalid_event", "The version must be an integer of 0 or more.")
    if not (_is_natural(sent_event.ms) and sent_event.ms <= SAVED_MS_MAX):
        raise Rejected("invalid_event", "ms must be a Unix time in milliseconds.")
    if len(sent_event.data) > DATA_BYTES_MAX:
        raise Rejected("too_large", f"An event's data must not exceed {DATA_BYTES_MAX} bytes.")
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
    if is_upcast:  # the mistake may be the application's
        log_exception(_LOG, error, "Rejected a queued event %s", name, level=logging.WARNING)
        return Rejected("invalid_event", f"The event {name!r} does not fit its stated version.")
    if isinstance(cause, UnknownMemberError):
        return _defer_as_newer(str(cause))
    return Rejected("invalid_event", str(cause))


def _defer_as_newer(reason: str) -> Rejected:
    return Rejected(NEWER, f"{reason} The event waits for the server's next release.")


def to_verdict(id: UUID, rejection: Rejected) -> Verdict:
    """Return the verdict for an event. Raise ``rejection`` if a retry or a login may overcome it."""
    if rejection.retryable or not (is_final(rejection.status) or rejection.status == 403):
        raise rejection
    detail = str(rejection.detail)[:_DETAIL_CHARS_MAX]
    return Verdict(id, str(rejection.code), detail.encode(errors="replace").decode())
