"""``landed.inbox``: a source whose events are messages from a broker.

A broker cannot be sent an error response, so every message becomes a receipt. The message's own id, type
and key are stored as pseudo-headers. A quarantined message can thus be parsed again after the options change.
"""

from __future__ import annotations

import hmac
import inspect
import json
import logging
import re
import secrets
import socket
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import nullcontext, suppress
from contextvars import ContextVar
from dataclasses import replace
from datetime import datetime
from functools import partial
from types import EllipsisType
from typing import Any, Final, TypedDict, is_typeddict
from uuid import UUID

from landed.base.annotations import is_instance_of
from landed.base.causes import iter_causes
from landed.base.errors import ConfigurationError
from landed.base.fingerprint import digest_parts
from landed.base.instrumentation import read_traceparent
from landed.base.redaction import prepare_error
from landed.base.settings import ENVIRON, unwrap_setting
from landed.base.task_errors import InvalidOptionError
from landed.base.text import decode_text, first_character
from landed.base.times import EPOCH, to_unix_us
from landed.db.schema.types import is_storable, to_storable
from landed.effects.call.sdk_errors import status_of_error
from landed.inbox.classification import (
    DecodeOutageError,
    IgnoredEvent,
    Invalid,
    SchemaCheck,
    SourceConfig,
    is_ignored,
)
from landed.inbox.cloudevents import (
    BATCH,
    STRUCTURED,
    from_attributes,
    is_json_type,
    media_type_of,
    parse_cloudevents,
)
from landed.inbox.delivery_parts import Headers
from landed.inbox.event_models import check_sync_function
from landed.inbox.events import EMPTY, DeliveredEvent, IdentityRule, RejectedDelivery, Verified
from landed.inbox.new_receipts import NewReceipt, new_receipt
from landed.inbox.order_keys import OrderBy, value_at
from landed.inbox.provider import Provider
from landed.inbox.reader import TOMBSTONE, Message, Reader
from landed.inbox.reader_loop import ReaderLoop
from landed.inbox.registry import routes_of, sources_of
from landed.inbox.source import Intake, Source
from landed.incidents.broker_status import inbox_queue
from landed.runtime.functions.registry import ReceivedEvent, Registry

FromMessage = str | Callable[[Message], str | int | UUID | None]
"""A template over the message's JSON, such as ``"{event_id}"``, or a function of the message."""

_ID = ":id"
_TYPE = ":type"
_KEY = ":key"
_POSITION = ":position"
_OUTAGE_ERRORS: Final = (ConnectionError, TimeoutError, socket.gaierror)
_DECODE_OUTAGES: Final[ContextVar[list[Invalid]]] = ContextVar("landed_decode_outages")
"""The outages that ``decode=`` has met for the current message. Its callers hide their errors."""
_NOT_JSON: Final = "The message is not JSON. For another format, pass decode= to landed.inbox()."
_EXAMPLES: Final = {
    "id": 'id="{event_id}", or id=lambda message: message.id if the sender never reuses an id',
    "type": 'type="order.placed"',
    "key": 'key="{order_id}" to handle the messages of each order in sequence, or key=None for any order',
}
_TOKEN: Final = "landed-stand-in"  # noqa: S105  # a header's name
_LOG: Final = logging.getLogger("landed")
_FIELD: Final = re.compile(r"\{([^{}]+)\}")
_ATTRIBUTE: Final = re.compile(r"^(?:ce_|cloudevents[_:])")
"""The prefixes of CloudEvents attributes on Kafka and AMQP. Other bindings use ``ce-``."""
_CREDENTIAL: Final = re.compile(r"authorization|cookie|password|secret|token|api[-_]?key")
_ATTRIBUTE_BYTES_MAX: Final = 2048
"""PostgreSQL rejects an index entry of more than about 2,700 bytes."""


class InboxOptions(TypedDict, total=False):
    """The options of ``Landed.inbox``.

    Attributes:
        decode: For Avro, Protobuf or another format: a function of the :class:`Message`
            that returns its data. The other options and the handlers see the result. It is called
            several times for a message, and not for one whose content type is JSON. If it raises,
            the message is quarantined. If a connection has failed, the call is repeated instead.
        id: The id of a message that is not a CloudEvent: a template over its JSON, such as ``"{event_id}"``,
            or a function of the :class:`Message`. Such a message is quarantined without it.
        type: The type of such a message: a constant, a template or a function. Defaults to the AMQP type or
            routing key, or to the NATS subject.
        key: The ordering key, given like ``order_by`` of ``webhooks``, or ``None`` for any order. Defaults to the
            Kafka key, and then to the CloudEvents ``partitionkey``. A message that is not a CloudEvent and has
            no Kafka key needs it.
        tenant: The message's tenant, given like ``key``. Required if the application has tenants.
        ignore: Types that need no handler, or patterns such as ``"invoice.*"``.
        owner: The team or person named in the incidents about this inbox's messages.
        max_body_bytes: A larger message is quarantined. Defaults to 1 MiB.
        volatile: Dotted paths in the JSON that may differ between repeats of one message.
        options: Keyword arguments for the broker's client, such as ``ssl_context``.
    """

    decode: Callable[[Message], Any] | None
    id: FromMessage | None
    type: FromMessage | None
    key: OrderBy | None
    tenant: OrderBy | None
    ignore: Iterable[str]
    owner: str | None
    max_body_bytes: int | None
    volatile: Iterable[str]
    options: Mapping[str, Any] | None


class Inbox(Source):
    """The messages of one topic, queue or subject. Create it with ``Landed.inbox``."""

    _order_option = "key"

    def __init__(
        self,
        intake: Intake,
        name: str,
        url_or_reader: str | Reader | None,
        *,
        connect: Callable[[str, Mapping[str, Any] | None, str], Reader],
        id: FromMessage | None = None,
        type: FromMessage | None = None,
        key: OrderBy | EllipsisType | None = ...,
        tenant: OrderBy | None = None,
        ignore: Iterable[str] = (),
        owner: str | None = None,
        max_body_bytes: int | None = None,
        decode: Callable[[Message], Any] | None = None,
        volatile: Iterable[str] = (),
        options: Mapping[str, Any] | None = None,
    ) -> None:
        if options is not None and not isinstance(url_or_reader, str | None):
            raise ConfigurationError(
                f"Inbox {name}: options= does not apply to a reader object, only to a broker "
                "URL. Remove options=."
            )
        stand_in = _StandInProvider(name=name)
        stand_in.id_template = id if isinstance(id, str) else None
        super().__init__(
            intake,
            stand_in,
            ignore=ignore,
            order_by=None if isinstance(key, EllipsisType) else key,
            tenant=tenant,
            owner=owner,
            max_body_bytes=max_body_bytes,
            volatile=volatile,
        )
        if decode is not None:
            check_sync_function(name, "decode", decode)
            if self._volatile:
                raise ConfigurationError(
                    f"{name}: volatile= applies to JSON, but with decode= repeats are compared as "
                    "bytes. Remove one of them."
                )
        self._decoder = decode
        self._template_options = [
            option for option, value in (("key", key), ("tenant", tenant)) if isinstance(value, str)
        ]
        if isinstance(id, str) and not _FIELD.search(id):
            raise ConfigurationError(
                f'{name}: id={id!r} would give every message the same id. Write id="{{{id}}}".'
            )
        for option, value in (("id", id), ("type", type)):
            if not isinstance(value, str | None):
                check_sync_function(name, option, value)
        self._id = id
        self._type = type
        self._has_key = key is not ...
        self._has_warned = False
        self._connect = partial(connect, f"Inbox {name}", options)
        self._url: str | None = None
        self._reader: Reader | None = None
        self._is_fake = False
        url_or_reader = unwrap_setting(url_or_reader)
        if isinstance(url_or_reader, str | None):
            self._url = url_or_reader
        elif not _is_reader(url_or_reader):
            raise ConfigurationError(
                f"Inbox {name} has an invalid source: pass a URL, or an instance with a read(group) method."
            )
        else:
            self._reader = url_or_reader

    def load(self, environ: Mapping[str, str]) -> None:
        """Create the object that reads this inbox's messages from the broker, without connecting.

        The broker's URL is the one passed to ``landed.inbox()``, or else an environment variable
        named after the inbox, such as ``ORDERS_URL`` for the inbox ``orders``.

        Raises:
            ConfigurationError: The URL is missing or invalid, or the broker's client is not
                installed.

        :meta private:
        """
        if self._reader is None:
            variable = re.sub(r"\W", "_", self.name).upper() + "_URL"
            url = self._url or environ.get(variable)
            if not url:
                raise ConfigurationError(
                    f"Inbox {self.name} has no broker. Set {variable}, or pass a URL or a reader "
                    "to landed.inbox()."
                )
            reader = self._connect(url)
            # Every message would be quarantined, and newer ones could overtake them after the fix.
            if self._id is not None and not self._has_key and not url.startswith("kafka"):
                raise InvalidOptionError(
                    f"Inbox {self.name} has id=, and its broker's messages have no key. Pass {_EXAMPLES['key']}."
                )
            self._reader = reader

    def use_fake(self) -> None:
        """Turn off reading from the broker, for development mode.

        Events then come only from the dashboard and ``landed dev --send``.

        :meta private:
        """
        self._is_fake = True
        _LOG.warning("Inbox %s has no usable URL, so development mode reads no broker.", self.name)

    def declare(self, registry: Registry) -> None:
        """Register this inbox, its handlers, and the background loop that reads from its broker.

        :meta private:
        """
        if self._template_options and TOMBSTONE in self.types:
            raise ConfigurationError(
                f"{self.name}: {self._template_options[0]}= is a template over the data, which a tombstone "
                'lacks. Pass a function of the event. The Kafka key is event.headers[":key"].'
            )
        super().declare(registry)
        sources = sources_of(registry)
        config = replace(
            sources[self.name],
            parse=self._parse_again,
            order_by=self._key_of,
            id_template=self._id if isinstance(self._id, str) else "",
        )
        sources[self.name] = config
        to_receipts = partial(
            registry.thread_resources.call, self.name, self._to_receipts, registry, config
        )
        registry.inbox_queues.add(inbox_queue(self.name))
        registry.loop_factories.append(
            partial(
                ReaderLoop, self.name, self._get_reader, to_receipts, self._intake.runtime.notify
            )
        )

    def _get_reader(self) -> Reader | None:
        if self._is_fake or self._intake.runtime.is_in_harness:
            return None
        self.load(ENVIRON)
        return self._reader

    def _to_receipts(
        self, registry: Registry, config: SourceConfig, message: Message
    ) -> list[NewReceipt]:
        """Classify a message, or raise if ``decode=`` met an outage, so that the call is repeated."""
        outages: list[Invalid] = []
        token = _DECODE_OUTAGES.set(outages)
        try:
            receipts = self._classify(registry, config, message)
        finally:
            _DECODE_OUTAGES.reset(token)
        if outages and not all(
            isinstance(receipt.disposition, IgnoredEvent) for receipt in receipts
        ):
            raise outages[0]
        return receipts

    def _classify(
        self, registry: Registry, config: SourceConfig, message: Message
    ) -> list[NewReceipt]:
        sent_us = _sent_us(message)
        verified = Verified(source=self.name, key_id="", method="broker", signed_us=sent_us)
        receipts = []
        for event in self._parse(message):
            if event.identity_rule is IdentityRule.CLOUDEVENTS:
                self._warn_of_unused_id()
            receipt = new_receipt(event, config, verified, routes_of(registry, self.name))
            if event.parse_error is not None:
                with suppress(Exception):  # an unreadable message holds its key, if it has one
                    salvaged = _salvage(message, event)
                    key = self._key_of(salvaged)
                    tenant = config.tenant and config.tenant(salvaged)
                    receipt = replace(receipt, order_key=key, tenant=tenant)
            position = message.position and to_storable(message.position)
            trace = read_traceparent(event.headers)
            receipts.append(
                replace(receipt, transport="broker", transport_ref=position, traceparent=trace)
            )
        return receipts

    def _warn_of_unused_id(self) -> None:
        """Warn once that the ``id=`` option is ignored for CloudEvents, which have their own id.

        It is not an error, because a topic may carry both CloudEvents and other messages.
        """
        if self._id is not None and not self._has_warned:
            self._has_warned = True
            _LOG.warning(
                "Inbox %s received a CloudEvent, to which id= does not apply. Duplicates are recognized by "
                "its source and id, so the sender must reuse those in a retry.",
                self.name,
            )

    def _parse_again(self, lines: Headers, body: bytes) -> Sequence[DeliveredEvent]:
        headers = {name: values[0] for name, values in lines.items() if name != _TOKEN}
        return self._parse(_stored_message(body, headers))

    def _parse(self, message: Message) -> list[DeliveredEvent]:
        """Parse a broker message into events.

        An invalid message gives a single event with ``parse_error`` set.
        """
        headers = {
            name: value for name, value in message.headers.items() if not _CREDENTIAL.search(name)
        }
        pseudo_headers = {
            _ID: message.id,
            _TYPE: message.type,
            _KEY: message.key,
            _POSITION: message.position,
        }
        headers |= {name: value for name, value in pseudo_headers.items() if value}
        try:
            if len(message.body) > self._max_body_bytes:
                raise Invalid(  # noqa: TRY301
                    f"The body is larger than max_body_bytes={self._max_body_bytes}. "
                    "Raise that limit in landed.inbox(), or send smaller messages."
                )
            events = _read_cloudevents(message)
            if events is None:
                events = [self._read_plain(message)]
            elif not events:
                events = [replace(self._identify_by_content(message, type=""), event_source=EMPTY)]
            header_chars = sum(len(name) + len(value) for name, value in headers.items())
            if (len(events) - 1) * header_chars > self._max_body_bytes:
                raise Invalid(  # noqa: TRY301
                    "Each event of a batch stores the message's headers, and these copies exceed "
                    f"max_body_bytes={self._max_body_bytes}. Raise that limit, or send smaller batches."
                )
            return [_with_headers(_check_storable(event), headers) for event in events]
        except Exception as e:  # noqa: BLE001  # includes the application's id= and type= functions
            error = prepare_error(str(e) if isinstance(e, Invalid) else e)
        unreadable = self._identify_by_content(message, type="")
        return [replace(unreadable, headers=headers, parse_error=error[:500])]

    def _read_plain(self, message: Message) -> DeliveredEvent:
        if _is_tombstone(message):
            return self._read_tombstone(message)
        is_decoded = self._is_encoded(message)
        if is_decoded:
            try:
                message = replace(message, data=self._call_decoder(message))
            except Invalid:  # on a shared topic, an ignored type can have another format
                with suppress(Exception):
                    type = _evaluate("type", self._type, message, message.type)
                    if type and self._is_ignored(type):
                        return self._identify_by_content(message, type=type)
                raise
        evaluate = partial(_evaluate, is_decoded=is_decoded)
        type = evaluate("type", self._type, message, message.type)
        needs_id = not type or not self._is_ignored(type)
        id = None
        with nullcontext() if needs_id else suppress(Exception):
            id = evaluate("id", self._id, message, None)
        if not id and not needs_id:
            return self._identify_by_content(message, type=str(type))
        values_by_option = {
            "id": id,
            "type": type,
            "key": self._has_key or message.key or not needs_id,
        }
        if missing := [option for option, value in values_by_option.items() if not value]:
            raise Invalid(
                f"The message is not a CloudEvent and has no {' and no '.join(missing)}. In "
                f'landed.inbox("{self.name}", …), pass {". Pass ".join(map(_EXAMPLES.__getitem__, missing))}.'
            )
        return DeliveredEvent(
            event_source=self.name,
            id=str(id),
            identity_rule=IdentityRule.FIELD,
            type=str(type),
            content_type=message.headers.get("content-type"),
            data=message.body,
        )

    def _is_ignored(self, type: str) -> bool:
        return type not in self.types and is_ignored(type, self._ignore)

    def _read_tombstone(self, message: Message) -> DeliveredEvent:
        """Return the event of a record without a value, in which no option could find an id."""
        # The time tells two records apart that have the same position in a recreated topic.
        position = None if message.id else f"{message.position} {_sent_us(message)}"
        return self._identify_by_content(replace(message, position=position), type=TOMBSTONE)

    def _is_encoded(self, message: Message) -> bool:
        """Return whether ``decode=`` applies: the message has a value that is not declared as JSON."""
        is_json = is_json_type(message.headers.get("content-type") or "")
        is_plain = is_json and "content-encoding" not in message.headers
        return self._decoder is not None and not is_plain and not _is_tombstone(message)

    def _call_decoder(self, message: Message) -> Any:
        assert self._decoder is not None, "checked by _is_encoded"
        try:
            return self._decoder(message)
        except Exception as e:  # noqa: BLE001  # the application's function
            error = f"decode= failed: {prepare_error(e)}"
            if not any(map(_is_outage, iter_causes(e))):
                raise Invalid(error) from None
            outage = DecodeOutageError(error)
            _DECODE_OUTAGES.get([]).append(outage)
            raise outage from None

    def _document(self, event: ReceivedEvent[Any]) -> Any:
        if self._decoder is not None:
            message = _stored_message(event.data, event.headers)
            if self._is_encoded(message):
                return self._call_decoder(message)
        return super()._document(event)

    def _check_of(self, model: Any) -> SchemaCheck:
        """Accept an instance of the model from ``decode=``, even if JSON cannot be converted to it."""
        if self._decoder is None or not inspect.isclass(model) or is_typeddict(model):
            return super()._check_of(model)
        convert = None
        with suppress(ConfigurationError):
            convert = super()._check_of(model)

        def check(value: Any) -> object:
            with suppress(TypeError):  # some classes do not support isinstance
                if isinstance(value, model):
                    return value
            if convert is None:
                raise Invalid(f"The data is a {type(value).__name__}, not a {model.__name__}.")
            return convert(value)

        return check

    def _identify_by_content(self, message: Message, *, type: str) -> DeliveredEvent:
        """Return an event whose id is a digest of the message, so that a redelivery has the same id.

        Most headers are left out of the digest, because brokers add headers to a redelivery.
        """
        attributes = sorted(_attributes(message).items())
        origin = ascii((message.id, message.type, message.key, message.position, attributes))
        return DeliveredEvent(
            event_source=f"{self.name}/digest",
            id=digest_parts(origin.encode(), message.body).hex(),
            identity_rule=IdentityRule.DERIVED,
            type=type,
            data=message.body,
        )

    def _key_of(self, event: DeliveredEvent) -> str | None:
        if self._has_key:
            return self._order_key(event)
        return event.headers.get(_KEY) or event.headers.get("ce-partitionkey")

    def _validate(self, event: DeliveredEvent) -> None:
        super()._validate(event)
        # Malformed JSON is quarantined even if no handler has a model.
        self._decode(None, self._to_received_event(event))

    def _decode(self, check: SchemaCheck | None, event: ReceivedEvent[Any]) -> ReceivedEvent[Any]:
        is_json = is_json_type(event.headers.get("content-type") or "application/json")
        if is_json or check is not None or self._decoder is not None:
            return super()._decode(check, event)
        if first_character(event.data) in (b"{", b"["):
            with suppress(Invalid):  # many clients label JSON as text/plain or as an octet stream
                return super()._decode(None, event)
        return replace(event, body=event.data, object=event.data)


def _is_outage(error: BaseException) -> bool:
    """Return whether a service, such as a schema registry, is unreachable, failing or busy."""
    status = status_of_error(error) or getattr(error, "http_status_code", None)  # Confluent's name
    is_down = isinstance(error, _OUTAGE_ERRORS) or is_instance_of(error, "httpx", "TransportError")
    return is_down or status in (429, 500, 502, 503, 504)


def _sent_us(message: Message) -> int | None:
    """Return when a message was published. Brokers report a missing time as 0 or -1."""
    if message.sent_at is None or message.sent_at <= EPOCH:
        return None
    return to_unix_us(message.sent_at)


def _is_tombstone(message: Message) -> bool:
    return not message.body and message.type == TOMBSTONE


def _stored_message(body: bytes, stored_headers: Mapping[str, str]) -> Message:
    headers = dict(stored_headers)
    id = headers.pop(_ID, None)
    type = headers.pop(_TYPE, None)
    key = headers.pop(_KEY, None)
    position = headers.pop(_POSITION, None)
    return Message(body, headers, id, type, key, position)


def _is_reader(value: object) -> bool:
    return not inspect.isclass(value) and callable(getattr(value, "read", None))


def _evaluate(
    option: str,
    setting: FromMessage | None,
    message: Message,
    default: str | None,
    *,
    is_decoded: bool = False,
) -> str | None:
    """Compute a message's id or type from the inbox option ``id=`` or ``type=``.

    ``setting`` is the option's value: a function of the message, a constant, or a template over the
    JSON body such as ``"{event_id}"``. Returns ``default`` if it is ``None``.
    """
    if setting is None:
        return default
    if not isinstance(setting, str):
        value: object = setting(message)
        if value is not None and type(value) not in (str, int, UUID):
            raise Invalid(f"{option}= returned {type(value).__name__}. Return a str, int or UUID.")
        return None if value is None else str(value)
    if not _FIELD.search(setting):
        return setting
    try:
        document = message.data if is_decoded else json.loads(decode_text(message.body))
    except ValueError as e:
        raise Invalid(f"{option}={setting!r}: {_NOT_JSON} ({e})") from None

    def substitute(field: re.Match[str]) -> str:
        with suppress(Invalid):
            field_value = value_at(document, field[1])
            if type(field_value) in (str, int, UUID) and field_value != "":
                return str(field_value)
        raise Invalid(
            f"{option}={setting!r}: the message has no string or integer at {field[1]!r}."
        )

    return _FIELD.sub(substitute, setting)


def _attributes(message: Message) -> dict[str, str]:
    """Extract the CloudEvents attributes from a broker message's headers."""
    headers = {_ATTRIBUTE.sub("ce-", name): value for name, value in message.headers.items()}
    return {name[3:]: value for name, value in headers.items() if name.startswith("ce-")}


def _read_cloudevents(message: Message) -> Sequence[DeliveredEvent] | None:
    """Return the CloudEvents in a broker message, or ``None`` if it has another format.

    The attributes may be in the headers (binary mode) or in the JSON body (structured and batch
    mode). Raises ``Invalid`` for a malformed CloudEvent.
    """
    content_type = message.headers.get("content-type")
    attributes = _attributes(message)
    media_type = media_type_of({"content-type": [content_type or ""]})
    if media_type not in (STRUCTURED, BATCH):
        if "specversion" in attributes:
            event = from_attributes(attributes, message.body, content_type)
            if isinstance(event, RejectedDelivery):
                raise Invalid(f"The CloudEvent is invalid: {event.detail}")
            return [event]
        if not _is_envelope(message.body):
            return None
        media_type = STRUCTURED
    events = parse_cloudevents({"content-type": [media_type]}, message.body)
    if isinstance(events, RejectedDelivery):
        raise Invalid(f"The CloudEvent is invalid: {events.detail}")
    if any(event.data is message.body for event in events):
        raise Invalid("The JSON data has a duplicate member or an invalid number.")
    return events


def _salvage(message: Message, unreadable: DeliveredEvent) -> DeliveredEvent:
    """Return an event with the CloudEvents attributes that an invalid broker message still has.

    The attributes identify related messages, such as those of one customer, so that these are still
    handled in order.
    """
    with suppress(Invalid):
        if events := _read_cloudevents(message):
            return _with_headers(events[0], unreadable.headers)
    return _with_headers(replace(unreadable, extensions=_attributes(message)), unreadable.headers)


def _is_envelope(body: bytes) -> bool:
    """Return whether a message body is a whole CloudEvent: a JSON object with ``specversion``.

    The body must be inspected because NATS sends such events without a content type.
    """
    if b'"specversion"' in body:
        with suppress(ValueError):
            document = json.loads(body)
            return isinstance(document, dict) and "specversion" in document
    return False


def _check_storable(event: DeliveredEvent) -> DeliveredEvent:
    """Return the event, or raise ``Invalid`` if the database cannot store one of its attributes.

    One such value, such as an id with a NUL character, would otherwise fail the whole batch.
    """
    for name in (
        "event_source",
        "id",
        "type",
        "schema_version",
        "subject",
        "sequence",
        "content_type",
    ):
        value = getattr(event, name) or ""
        if not is_storable(value):
            raise Invalid(
                f"The event's {name} contains a NUL or an unpaired surrogate, which cannot be "
                "stored."
            )
        if len(value.encode()) > _ATTRIBUTE_BYTES_MAX:
            raise Invalid(
                f"The event's {name} is longer than {_ATTRIBUTE_BYTES_MAX} bytes, so it cannot "
                "be stored."
            )
    return event


def _with_headers(event: DeliveredEvent, headers: Mapping[str, str]) -> DeliveredEvent:
    """Return a copy of the event with ``headers`` attached.

    Each CloudEvents extension attribute is added as a ``ce-NAME`` header.
    """
    all_headers = {**headers, **{f"ce-{name}": value for name, value in event.extensions.items()}}
    if event.content_type is not None:
        all_headers["content-type"] = event.content_type
    return replace(event, headers=all_headers)


class _StandInProvider(Provider):
    """A fake webhook provider that lets tests and ``landed dev`` inject broker messages.

    It accepts only requests that carry a token known to this process, so outside requests are
    rejected.
    """

    _token = ""
    id_template: str | None = None

    def load(self, environ: Mapping[str, str]) -> None:
        """Do nothing. Unlike a real provider, this fake has no signing secret to load."""

    def verify(
        self, headers: Headers, body: bytes, now: datetime, *, is_stale_approved: bool = False
    ) -> Verified | RejectedDelivery:
        del body, now, is_stale_approved
        token = next(iter(headers.get(_TOKEN, ())), "").encode(errors="replace")
        if self._token and hmac.compare_digest(token, self._token.encode()):
            return Verified(source=self.name, key_id="", method="stand-in")
        return RejectedDelivery(
            status=403, reason="no_endpoint", detail="This source accepts no HTTP requests."
        )

    def without_unsigned(self, event: ReceivedEvent[Any]) -> ReceivedEvent[Any]:
        return event  # a broker's publishers are trusted

    def document(self, data: bytes) -> Any:
        try:
            return json.loads(decode_text(data)) if data else None
        except ValueError as e:
            raise Invalid(f"{_NOT_JSON} ({e})") from None

    def sign_document(
        self,
        type: str,
        document: Any,
        id: str,
        *,
        now: datetime | None = None,
        body: bytes | None = None,
    ) -> tuple[dict[str, str], bytes]:
        del now
        self._token = self._token or secrets.token_hex(16)
        is_json = not isinstance(document, bytes)
        if body is None:
            body = json.dumps(document).encode() if is_json else document
        with suppress(Invalid, ValueError):  # as with a broker, id= outranks the sender's id
            id = _evaluate("id", self.id_template, Message(body), id) or id
        attributes = {"specversion": "1.0", "source": self.name, "id": id, "type": type}
        headers = {f"ce-{name}": value for name, value in attributes.items()}
        content_type = "application/json" if is_json else "application/octet-stream"
        headers |= {"content-type": content_type, _TOKEN: self._token}
        return headers, body
