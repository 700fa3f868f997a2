"""``landed.outbox``: messages that are stored in your transaction and published after its commit."""

from __future__ import annotations

import inspect
import re
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from typing import Any, Literal, NamedTuple, Unpack, cast, overload
from uuid import UUID

import msgspec
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, scoped_session

from landed.base.errors import ConfigurationError
from landed.base.fingerprint import Json, NotExactError, canonical_json
from landed.base.instrumentation import current_traceparent
from landed.base.json_values import dump_model, is_model
from landed.base.limits import (
    KEY_BYTES_MAX,
    TOO_DEEP,
    TYPE_BYTES_MAX,
    LimitError,
    check_payload,
    check_text,
)
from landed.base.settings import ENVIRON, unwrap_setting
from landed.base.task_errors import InvalidOptionError
from landed.base.tenants import scoped_order_key
from landed.http.signing_keys import SigningKey
from landed.incidents.held_calls import HeldCall
from landed.outbox.http_sink import HttpSink
from landed.outbox.publisher import PublishingSettings
from landed.outbox.sinks import AsyncSink, CustomSink, LogSink, OutgoingMessage, SendResult, Sink
from landed.queue.store import sequences, tasks
from landed.runtime.enqueuing import reject_iterator
from landed.runtime.functions.batches import ItemCause
from landed.runtime.functions.options import FunctionLimits, LimitOptions, check_options
from landed.runtime.functions.registry import OutboxDestination, Registry
from landed.runtime.functions.signatures import calling_module
from landed.runtime.functions.tenants import resolve_tenant
from landed.runtime.runtime import Runtime
from landed.runtime.transactions.causes import LIVE, Tx, with_item_cause
from landed.runtime.transactions.uncommitted_calls import Enqueuers

Messages = Collection[
    tuple[str, object] | tuple[str, object, str | int | UUID | None] | dict[str, Any]
]


class OutboxOptions(LimitOptions, total=False):
    """The options of ``Landed.outbox``.

    The defaults of the limits are 39 ``retries``, a ``backoff`` of about 1 second and a ``timeout`` of 20
    seconds. Without ``concurrency``, each worker sends 16 messages at once, or 1 to a synchronous sink.

    Attributes:
        secret: The ``whsec_…`` signing secret for HTTP, or several during a rotation. By default,
            the environment variables ``NAME_SECRET`` and ``NAME_SECRET_OLD``, such as ``STOCK_SECRET`` for the
            outbox ``stock``.
        on_failure: What a message that cannot be delivered does to later messages with its key.
            ``"block"``, the default, holds them until an operator resolves the incident. ``"skip"`` discards the
            message, opens an incident, and continues.
        options: Keyword arguments for the broker's client, such as ``ssl_context``. For HTTP,
            ``verify``, ``proxy``, ``trust_env``, ``transport`` and ``http``, as for :class:`landed.Api`.
    """

    secret: str | Sequence[str] | None
    on_failure: Literal["block", "skip"]
    options: Mapping[str, Any] | None


class _Message(NamedTuple):
    """The encoded arguments of ``publish``. ``key`` includes the tenant."""

    type: str
    body: bytes
    key: str | None
    tenant: str | None
    traceparent: str | None


class Topic:
    """One destination of the transactional outbox. Create it with :meth:`Landed.outbox`."""

    def __init__(
        self,
        runtime: Runtime,
        name: str,
        url_or_sink: str | Sink | None,
        *,
        connect: Callable[[str, Mapping[str, Any] | None, str, float], AsyncSink],
        secret: str | Sequence[str] | None = None,
        on_failure: Literal["block", "skip"] = "block",
        options: Mapping[str, Any] | None = None,
        **limits: Unpack[LimitOptions],
    ) -> None:
        url_or_sink = unwrap_setting(url_or_sink)
        secret = unwrap_setting(secret)
        if not re.fullmatch(r"[A-Za-z][\w.-]*", name, re.ASCII):
            raise ConfigurationError(
                f"Outbox name {name!r} is invalid. Start with a letter, and use letters, digits, "
                "'.', '-' and '_'. The URL is the second argument."
            )
        if on_failure not in ("block", "skip"):
            raise ConfigurationError(
                f'Outbox {name}: on_failure={on_failure!r} is invalid. Pass "block" or "skip".'
            )
        if options is not None and not isinstance(url_or_sink, str | None):
            raise ConfigurationError(
                f"Outbox {name}: options= does not apply to a sink object, only to a "
                "URL. Remove options=."
            )
        self.name = name
        self._options = options
        self._module = calling_module()
        self._connect = partial(connect, f"Outbox {name}", options)
        self._runtime = runtime
        self._on_failure = on_failure
        self._secrets = [secret] if isinstance(secret, str) else secret
        self._url = url_or_sink if isinstance(url_or_sink, str) else None
        check_options(f"Outbox {name}", limits, OutboxOptions)
        self._limits = FunctionLimits.parse(f"Outbox {name}", limits)
        self.lane_of: Callable[[bytes], str] | None = None
        """Returns a message's lane. Lanes get equal shares of a worker, so a backlog delays only its own.

        :meta private:
        """
        self.sink: AsyncSink | None = None
        """Where messages go. For a URL, ``load`` sets it. Tests and development mode replace it.

        :meta private:
        """
        if url_or_sink is not None and not isinstance(url_or_sink, str):
            self._check_sink(url_or_sink)
            threads = self._limits.concurrency or 1  # few synchronous clients are thread-safe
            if not inspect.iscoroutinefunction(url_or_sink.send):
                self._limits = replace(self._limits, concurrency=threads)
            self.sink = CustomSink(
                url_or_sink,
                threads=threads,
                call=partial(runtime.framework.call_in_context, type(url_or_sink).__name__),
                finish=partial(runtime.framework.await_in_context, type(url_or_sink).__name__),
            )

    @overload
    def publish(
        self,
        db: AsyncSession | async_scoped_session[Any],
        /,
        type: str,
        data: object,
        key: str | int | UUID | None = None,
    ) -> Awaitable[UUID]: ...
    @overload
    def publish(
        self,
        db: Session | scoped_session[Any],
        /,
        type: str,
        data: object,
        key: str | int | UUID | None = None,
    ) -> UUID: ...
    @overload
    def publish(self, /, type: str, data: object, key: str | int | UUID | None = None) -> UUID: ...
    def publish(self, /, *args: Any, **kwargs: Any) -> Any:
        """Store a message in the session's transaction, and return its id. Await it with an ``AsyncSession``.

        A worker sends the message after the commit, at least once, always with the same id and body.
        If an event is replayed, its handler does not publish the same message again.

        Args:
            db: Any session of the application. A rollback discards the message. With Django, omit it.
            type: The event type, such as ``"order.placed"``.
            data: JSON, a dataclass, a msgspec struct or a Pydantic model. A model is published by alias,
                and must be able to read its own JSON back.
            key: Messages with the same key are sent one at a time, in commit order.

        Raises:
            TypeError: ``data`` cannot be stored as JSON, or ``type`` or ``key`` has the wrong type.
        """
        db, args = self._runtime.enqueuer.split_session(f"{self.name}.publish", args)
        message = self._encode(f"{self.name}.publish", db, *args, **kwargs)
        return self._runtime.enqueuer.run_within(
            db, partial(self._store, message, None), partial(self._describe_calls, [message])
        )

    @overload
    def publish_many(
        self, db: AsyncSession | async_scoped_session[Any], messages: Messages, /
    ) -> Awaitable[list[UUID]]: ...
    @overload
    def publish_many(
        self, db: Session | scoped_session[Any], messages: Messages, /
    ) -> list[UUID]: ...
    @overload
    def publish_many(self, messages: Messages, /) -> list[UUID]: ...
    def publish_many(self, /, *args: Any) -> Any:
        """Store messages like a loop over :meth:`publish`, and return their ids in order.

        With an ``AsyncSession``, await the call. It writes up to 1,000 messages per statement, except in
        a replay.

        Args:
            args: Your session (omit it with Django), then a list of messages. Each has the arguments of
                ``publish``, as a tuple such as ``(type, data, key)`` or as a dict. In a function with
                ``batch=``, give each dict ``"cause": batch.cause(item)``.

        Raises:
            TypeError: A message is invalid, or the messages are an iterator. The error names the
                message's index, and no message is stored.
        """
        name = f"{self.name}.publish_many"
        db, args = self._runtime.enqueuer.split_session(name, args)
        if len(args) != 1 or not isinstance(args[0], Iterable):
            raise TypeError(f"{name} takes one list of messages, such as [(type, data, key)].")
        reject_iterator(name, args[0])
        pending: list[tasks.NewTask] = []
        writes: list[Callable[[Tx], UUID]] = []
        messages: list[_Message] = []
        for index, item in enumerate(args[0]):
            subject = f"{name}, message {index}"
            arguments = _name_arguments(subject, item)
            with arguments.pop("cause", nullcontext()):
                message = self._encode(subject, db, **arguments)
                messages.append(message)
                writes.append(with_item_cause(partial(self._store, message, pending)))

        def store_all(tx: Tx) -> list[UUID]:
            ids = [write(tx) for write in writes]
            tx.run(partial(_insert_pending, tx, pending))
            return ids

        return self._runtime.enqueuer.run_within_transaction(
            db, store_all, partial(self._describe_calls, messages)
        )

    def publish_alone(self, type: str, data: object) -> None:
        """Store a message in a transaction of Landed's own, and block until it has committed.

        :meta private:
        """
        runtime = self._runtime
        message = self._encode(f"{self.name}.publish", None, type, data)
        runtime.database.transact_sync(
            lambda db: self._store(message, None, runtime.enqueuer.create_tx(db, "local"))
        )
        runtime.notify()

    def _describe_calls(self, messages: Sequence[_Message]) -> list[HeldCall]:
        return [
            HeldCall(
                kind="message",
                function=self.name,
                body=body.decode(),
                key=key,
                type=type,
                tenant=tenant,
            )
            for type, body, key, tenant, _ in messages
        ]

    def _enqueue_held(self, tx: Tx, call: HeldCall) -> None:
        message = _Message(call.type or "", call.body.encode(), call.key, call.tenant, None)
        self._store(message, None, tx)

    def _encode(
        self, subject: str, db: Any, /, type: str, data: object, key: object = None
    ) -> _Message:
        """Check and encode the arguments of ``publish``. Errors begin with ``subject``."""
        if not (type and isinstance(type, str)):
            raise TypeError(
                f'{subject}: type must be a string such as "order.placed". Got {type!r}.'
            )
        if not isinstance(key, str | int | UUID | None):
            raise TypeError(
                f"{subject}: key must be a string, an integer or a UUID. Got {key.__class__.__name__}."
            )
        check_text(f"{subject}: type", type, TYPE_BYTES_MAX)
        check_text(f"{subject}: key", str(key), KEY_BYTES_MAX)
        try:
            check_payload(document := _to_json(data))
            # The caller may change data before the commit. The list stands for the CloudEvent's level.
            body = canonical_json([document])[1:-1]
        except (NotExactError, LimitError, RecursionError) as e:
            reason = TOO_DEEP if isinstance(e, RecursionError) else e
            raise TypeError(f"{subject}: data cannot be stored as JSON ({reason})") from None
        tenant = resolve_tenant(self._runtime.tenants, subject, db)
        order_key = None if key is None else scoped_order_key(str(key), tenant)
        return _Message(type, body, order_key, tenant, current_traceparent())

    def _store(self, message: _Message, pending: list[tasks.NewTask] | None, tx: Tx) -> UUID:
        """Store a message, or append it to ``pending`` for the caller to store, and return its id."""
        db = tx.db
        ids = tx.cause.ids
        key = message.key
        digest = None if ids is None else db.context.content_digest(message.body)
        domain = None if key is None else f"outbox:{self.name}"
        function = f"{self.name}/{self.lane_of(message.body)}" if self.lane_of else self.name

        def find(id: UUID) -> tasks.TaskRow | None:
            return tasks.find(db, "message", function, str(id))

        def add(id: UUID) -> bool:
            order_seq = None
            if (
                domain is not None
                and key is not None
                and not self._runtime.enqueuer.numbers_at_commit(tx)
            ):
                if ids is not None and find(id) is not None:
                    return False  # before it takes a sequence number
                order_seq = sequences.next_seq(db, domain=domain, key=key)
            task = tasks.NewTask(
                kind="message",
                function=function,
                key=str(id),
                type=message.type,
                body=message.body,
                arguments_digest=digest,
                cause_id=None if tx.event is None else tx.event.receipt_id,
                cause_digest=tx.cause.digest if tx.event is None else None,
                order_domain=domain,
                order_key=key,
                order_seq=order_seq,
                origin=tx.cause.origin,
                tenant=message.tenant,
                traceparent=message.traceparent,
            )
            # Only a handler that runs again needs to know whether each of its messages is new.
            if pending is not None and (ids is None or tx.cause.origin == LIVE):
                pending.append(task)
                return True
            _insert_pending(tx, pending or [])  # earlier messages are stored first
            return tasks.add_once(db, task)

        def store() -> UUID:
            if ids is None or digest is None:
                id = db.new_id()
                add(id)
                return id
            label = f"message {message.type} to {self.name}"
            series = message.tenant or "", key or ""
            return ids.enqueue(db, label, series, digest, find=find, add=add)[0]

        return tx.run(store)

    def load(self, environ: Mapping[str, str]) -> None:
        """Configure the outbox's destination from its arguments or environment variables.

        Raises:
            ConfigurationError: The URL or a signing secret is missing or invalid.

        :meta private:
        """
        if self.sink is not None:
            return
        prefix = re.sub(r"\W", "_", self.name).upper()
        url = self._url or environ.get(f"{prefix}_URL")
        if not url:
            raise ConfigurationError(
                f"Outbox {self.name} has no destination. Set {prefix}_URL, or pass a URL or a sink."
            )
        timeout_s = self._limits.timeout_s or PublishingSettings().timeout_s
        if not url.startswith(("http:", "https:")):
            if self._secrets is not None:
                raise InvalidOptionError(
                    f"Outbox {self.name}: secret= signs HTTP requests and does not apply to a broker. Remove it."
                )
            self.sink = self._connect(url, timeout_s)
            return
        secrets = self._secrets or [
            environ[name]
            for name in (f"{prefix}_SECRET", f"{prefix}_SECRET_OLD")
            if environ.get(name)
        ]
        # Without the prefix, verifiers disagree on whether the secret is base64.
        is_valid = bool(secrets) and all(secret.startswith("whsec_") for secret in secrets)
        if not is_valid:
            raise ConfigurationError(
                f"Outbox {self.name} needs a signing secret that starts with whsec_. Set {prefix}_SECRET "
                "or pass secret=. To create one: echo whsec_$(openssl rand -base64 32)"
            )
        keys = tuple(SigningKey(id=self.name, secret=secret.encode()) for secret in secrets)
        self.sink = HttpSink(url, keys=keys, timeout_s=timeout_s, options=self._options)

    def use_fake(self) -> None:
        """Make this outbox log its messages instead of sending them, for development mode.

        :meta private:
        """
        self.sink = LogSink()

    def declare(self, registry: Registry) -> None:
        """Register this outbox as a destination, so that workers deliver its messages.

        :meta private:
        """
        registry.section(Enqueuers)["message", self.name] = self._enqueue_held
        registry.destinations[self.name] = OutboxDestination(
            name=self.name,
            sink=_CurrentSink(self),
            blocks_on_failure=self._on_failure == "block",
            limits=self._limits,
            module=self._module,
        )

    def _check_sink(self, sink: object) -> None:
        if inspect.isclass(sink) or not callable(getattr(sink, "send", None)):
            raise ConfigurationError(
                f"Outbox {self.name} has an invalid destination: pass a URL, or an instance with a send(message) method."
            )
        if self._secrets is not None:
            raise ConfigurationError(
                f"Outbox {self.name}: secret= signs HTTP requests and does not apply to a sink. Remove it."
            )


class _CurrentSink:
    """A proxy that forwards each call to an outbox's current destination, ``Topic.sink``.

    The proxy can be registered before the destination is configured.
    """

    def __init__(self, topic: Topic) -> None:
        self._topic = topic

    @property
    def dedup_window_s(self) -> float | None:
        return getattr(self._topic.sink, "dedup_window_s", None)

    @property
    def overdue_s(self) -> float:
        return getattr(self._topic.sink, "overdue_s", 0.0)

    async def send(self, message: OutgoingMessage) -> SendResult:
        self._topic.load(ENVIRON)
        assert self._topic.sink is not None
        return await self._topic.sink.send(message)

    async def close(self) -> None:
        if self._topic.sink is not None:
            await self._topic.sink.close()


def _name_arguments(subject: str, item: Any) -> dict[str, Any]:
    """Return one message of ``publish_many`` as a new dict."""
    names = ("type", "data", "key")
    if type(item) is tuple and len(item) <= len(names):
        arguments = dict(zip(names, item, strict=False))
    elif type(item) is dict:
        arguments = dict(item)
    else:
        raise TypeError(f"{subject}: pass a tuple such as (type, data, key), or a dict.")
    if not {"type", "data"} <= arguments.keys() <= {*names, "cause"}:
        raise TypeError(f"{subject}: pass type and data, and optionally key and cause.")
    if "cause" in arguments and not isinstance(arguments["cause"], ItemCause):
        raise TypeError(f"{subject}: cause must be the result of batch.cause(item).")
    return arguments


def _insert_pending(tx: Tx, pending: list[tasks.NewTask]) -> None:
    """Store the messages in their order, and empty the list."""
    tasks.add_each_once(tx.db, pending)
    pending.clear()


def _to_json(value: object) -> Json:
    """Convert a dataclass, attrs class, msgspec struct, Pydantic model or plain value to JSON."""
    try:
        return cast("Json", msgspec.to_builtins(value, str_keys=True, enc_hook=_dump_model))
    except TypeError as e:
        raise NotExactError("syntax", str(e)) from None


def _dump_model(value: Any) -> Any:
    name = type(value).__name__
    if not is_model(value):
        raise TypeError(f"A value of type {name} is not supported")
    document, is_restored = dump_model(value)
    if not is_restored:
        raise TypeError(
            f"A handler that takes {name} would not get these values back, as with a serialization_alias "
            'that differs from the alias. To publish them anyway, pass data.model_dump(mode="json", by_alias=True)'
        )
    return document
