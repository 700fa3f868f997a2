"""A Celery application that sends its tasks through Landed's outbox."""

from __future__ import annotations

import json
import logging
import os
import sys
import threading
import traceback
from collections.abc import Awaitable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from importlib import import_module
from inspect import isawaitable
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from weakref import WeakKeyDictionary

import celery
from celery import signals
from celery.backends.rpc import RPCBackend
from celery.utils.imports import symbol_by_name

from landed.app import Landed
from landed.base.errors import ConfigurationError, StorageError
from landed.base.redaction import prepare_error
from landed.celery import copies, messages
from landed.celery.consumer import DropRepeats
from landed.celery.locks import may_hold_lock
from landed.celery.results import send_before_waits, unsubscribe_only_if_subscribed
from landed.celery.sink import CelerySink
from landed.outbox.topic import Topic

if TYPE_CHECKING:
    from landed.celery.django_calls import UncommittedCall

_LOG: Final = logging.getLogger("landed")
_IS_AT_ONCE: Final = ContextVar("landed_celery_at_once", default=False)
_COLLECTED: Final[ContextVar[list[tuple[str, object]] | None]] = ContextVar(
    "landed_celery_collected", default=None
)
"""The messages of the signature that ``later`` is applying."""
_OWN_SENDERS: Final = frozenset(
    method.__code__ for method in (celery.Task.retry, celery.Task.replace, celery.Task.add_to_chord)
)
"""Their exception would roll their message back, or the result backend already counts it."""
_IS_CELERY_PROCESS: Final = threading.Event()
_WAITING_FOR_DJANGO: Final[list[Celery]] = []
_TOPICS: Final[WeakKeyDictionary[Landed, dict[tuple[str, str], Topic]]] = WeakKeyDictionary()
"""Celery creates its application again when it unpickles it, so two of them can share an outbox."""


@contextmanager
def at_once() -> Iterator[None]:
    """Send the tasks that are called within the block at once, as plain Celery does.

    Use it for a task that must survive a rollback, such as one that reports a failure.
    """
    token = _IS_AT_ONCE.set(True)
    try:
        yield
    finally:
        _IS_AT_ONCE.reset(token)


class _Attachment(NamedTuple):
    landed: Landed
    topic: Topic
    alias: str | None
    """The name of Django's database, or ``None`` without Django."""


class Celery(celery.Celery):  # type: ignore[misc]
    """A Celery application whose tasks are sent only if your transaction commits, and then reach the broker.

    With Django, that applies to every call, such as ``delay``. With SQLAlchemy, it applies to :meth:`later`.

    A task whose class defines ``apply_async`` and one of ``after_return``, ``on_success`` and ``on_failure`` may
    take a lock that only its end frees. It is sent at once, and :meth:`later` raises ``TypeError``. If the class
    takes no lock, give it ``discard_on_rollback = True``.

    Args:
        args: As for ``celery.Celery``.
        landed: Your ``Landed`` object. With Django, leave it out, unless the project has several. Then
            pass its import path, such as ``"shop.effects:landed"``.
        outbox: The name under which the messages are stored. Each Celery application needs its own, and it
            must not change after deployment.
        options: As for ``celery.Celery``.
    """

    def __init__(
        self,
        *args: Any,
        landed: Landed | str | None = None,
        outbox: str = "celery",
        **options: Any,
    ) -> None:
        if os.environ.get("DJANGO_SETTINGS_MODULE") and self.task_cls == celery.Celery.task_cls:
            # Celery chooses this class, which has delay_on_commit, only for its own application class.
            options["task_cls"] = options.get("task_cls") or "celery.contrib.django.task:DjangoTask"
        super().__init__(*args, **options)
        self.steps["consumer"].add(DropRepeats)
        self._landed = landed
        self._outbox = outbox
        self._attachment: _Attachment | None = None
        if isinstance(landed, Landed) or _is_django_ready():
            self._attach()
        else:
            _WAITING_FOR_DJANGO.append(self)

    def later(self, db: Any, signature: celery.Signature, /, **options: Any) -> Any:
        """Store a task's message in the session's transaction, and return its result, as ``apply_async`` does.

        A worker of Landed sends it after the commit. With an ``AsyncSession``, await the call.

        Args:
            db: Any session of the application. A rollback discards the task.
            signature: A task's signature, such as ``ship.s(7)``, or a chain, a group or a chord.
            options: Those of ``apply_async``, such as ``countdown`` or ``queue``.
        """
        topic = self._require_attachment().topic
        collected: list[tuple[str, object]] = []
        token = _COLLECTED.set(collected)
        try:
            result = signature.apply_async(**options)
        finally:
            _COLLECTED.reset(token)
        stored = topic.publish_many(db, collected)
        return _return_after(stored, result) if isawaitable(stored) else result

    def send_task(self, name: str, *args: Any, **options: Any) -> Any:
        """Call a task by its name. Every other way to call one ends here.

        :meta private:
        """
        if not self._goes_through_outbox(options):
            return super().send_task(name, *args, **options)
        is_ignored = options.get("ignore_result", False)
        if not isinstance(self.backend, RPCBackend):
            # Redis would subscribe to the result now, although it may be down. A wait subscribes again.
            router = _KeepingResult(options.get("router") or self.amqp.router, is_ignored)
            options |= {"ignore_result": True, "router": router}
        with self.producer_or_acquire() as pooled:
            recorder = messages.Recorder(pooled.connection)
            result = super().send_task(name, *args, **options | {"producer": recorder})
        result.ignored = is_ignored
        self._store(name, recorder.publications)
        return result

    def _goes_through_outbox(self, options: dict[str, Any]) -> bool:
        task_class: type = type(options.get("task_type"))
        if _COLLECTED.get() is not None:
            return not may_hold_lock(task_class, is_refused=True)
        if _IS_AT_ONCE.get() or self._is_for_other_broker(options):
            return False
        if self._attachment is None and not _is_django_ready():
            return False  # as in `celery call`
        alias = self._require_attachment().alias
        if alias is None or self._is_in_test(alias):
            return False
        # Celery's own processes send the next steps of a chain, and the schedules.
        is_celery_process = _IS_CELERY_PROCESS.is_set()
        if not self._is_in_transaction():
            return not is_celery_process
        if is_celery_process and any(
            frame.f_code in _OWN_SENDERS for frame, _ in traceback.walk_stack(None)
        ):
            return False
        return not may_hold_lock(task_class, is_refused=False)

    def _is_in_test(self, alias: str) -> bool:
        """Return whether the broker or the database's rows exist only for this process."""
        is_in_memory = self.producer_pool.connections.connection.transport_cls == "memory"
        return bool(is_in_memory or _django_calls().is_unseen(alias))

    def _is_for_other_broker(self, options: dict[str, Any]) -> bool:
        producer = options.get("producer") or options.get("publisher")
        connection = options.get("connection") or getattr(producer, "connection", None)
        own = self.producer_pool.connections.connection
        return connection is not None and connection.as_uri() != own.as_uri()

    def _is_in_transaction(self) -> bool:
        return self._require_attachment().landed.runtime.framework.has_implicit_transaction()

    def _store(self, name: str, publications: messages.Publications) -> None:
        _, topic, alias = self._require_attachment()
        if (collected := _COLLECTED.get()) is not None:
            collected.append((name, publications))
        elif self._is_in_transaction():
            _django_calls().store(topic, alias, name, publications)
        else:
            try:
                topic.publish_alone(name, publications)
            except StorageError as e:
                if not e.is_outcome_known:
                    raise
                _LOG.warning("The task %s is sent at once: %s", name, prepare_error(e))
                self._send_now(publications)

    def _send_now(self, publications: messages.Publications) -> None:
        policy = self.conf.task_publish_retry_policy
        with self.producer_or_acquire() as producer:
            retry = self.conf.task_publish_retry
            messages.publish(producer, publications, retry=retry, retry_policy=policy)

    def _list_uncommitted(self) -> list[UncommittedCall]:
        """Return the calls that this thread's open Django transaction has stored."""
        if self._attachment is None or self._attachment.alias is None:
            return []
        return list(_django_calls().list_uncommitted(self._attachment.topic))

    def _send_uncommitted(self) -> None:
        """Send those calls now, because the transaction is about to wait for a result."""
        landed, topic, _ = self._require_attachment()
        for call in self._list_uncommitted():
            self._send_now(call.publications)
            call.is_open = False
            if call.message_id is not None:
                lane = messages.lane_of(json.dumps(call.publications).encode())
                copy = copies.Copy.create(lane, str(call.message_id))
                landed.runtime.enqueuer.run_within(None, partial(_finish_within, topic.name, copy))

    def may_run(self, copy: copies.Copy) -> bool:
        """Return whether a copy of a message that this worker has received is the one that runs.

        :meta private:
        """
        landed, topic, _ = self._require_attachment()
        runtime = landed.runtime
        return runtime.framework.call_in_context(
            "Celery", lambda: copies.may_run(runtime.database, topic.name, copy)
        )

    def check_attached(self) -> None:
        """Raise ``ConfigurationError`` if this application has no ``Landed`` object.

        :meta private:
        """
        self._require_attachment()

    def _require_attachment(self) -> _Attachment:
        if self._attachment is None:
            raise ConfigurationError(
                f"The Celery application {self.main} has no Landed object. With Django, add "
                '"landed.django" to INSTALLED_APPS. Otherwise, write Celery(..., landed=landed).'
            )
        return self._attachment

    def _attach(self) -> None:
        landed = symbol_by_name(self._landed) if self._landed else _find_django_application()
        if landed is None:
            return
        topics = _TOPICS.setdefault(landed, {})
        key = self._outbox, self.main
        if key not in topics:
            topics[key] = landed.outbox(self._outbox, CelerySink(self))
            topics[key].lane_of = messages.lane_of
        self._attachment = _Attachment(
            landed, topics[key], getattr(landed.runtime.framework, "alias", None)
        )

    def _get_backend(self) -> Any:
        backend = super()._get_backend()
        send_before_waits(backend, self._list_uncommitted, self._send_uncommitted)
        unsubscribe_only_if_subscribed(backend)
        return backend


class _KeepingResult(NamedTuple):
    """A router that restores the header ``ignore_result``, whatever ``send_task`` was given."""

    router: Any
    is_ignored: bool

    def route(self, *args: Any) -> dict[str, Any]:
        options: dict[str, Any] = self.router.route(*args)
        headers = {**(options.get("headers") or {}), "ignore_result": self.is_ignored}
        return options | {"headers": headers}


def attach_waiting_apps() -> None:
    """Give each application that was created before Django's startup its outbox."""
    while _WAITING_FOR_DJANGO:
        _WAITING_FOR_DJANGO.pop()._attach()


def _is_django_ready() -> bool:
    return "django.apps" in sys.modules and sys.modules["django.apps"].apps.ready


def _find_django_application() -> Any:
    config = sys.modules.get("landed.django.apps")
    return None if config is None else config.default_application()


def _django_calls() -> Any:
    return import_module("landed.celery.django_calls")  # it imports Django


def _finish_within(outbox: str, copy: copies.Copy, tx: Any) -> None:
    tx.run(partial(copies.finish, tx.db, outbox, copy))


async def _return_after(stored: Awaitable[object], result: Any) -> Any:
    await stored
    return result


def _mark_celery_process(**_: object) -> None:
    _IS_CELERY_PROCESS.set()


for _signal in signals.worker_init, signals.worker_process_init, signals.beat_init:
    _signal.connect(_mark_celery_process)
