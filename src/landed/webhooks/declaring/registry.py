"""What is declared to a ledger before its start. Frozen afterwards; nothing is global."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from landed.effects.declaring.cron import CronSchedule
from landed.effects.declaring.events import ReceivedEvent
from landed.effects.declaring.limits import Limits
from landed.effects.declaring.registry import EffectRegistry
from landed.effects.rules.retention_periods import InstallationDelays, RetentionLimits
from landed.shared.errors import ConfigurationError
from landed.webhooks.deliveries.events import DeliveredEvent as Delivered
from landed.webhooks.deliveries.producers import Producer, When
from landed.webhooks.records.receipts import Routes

_NO_LIMITS: Final = Limits()


@dataclass(frozen=True, slots=True, kw_only=True)
class Handler:
    """A user's function of (tx, event). ``name`` is stable text, never an import path."""

    name: str
    function: Callable[..., object]
    namespace: str | None = None
    event_type: str | None = None
    schema_version: str | None = None
    """The only version that it handles. ``None`` means all versions."""
    decode: Callable[[ReceivedEvent[Any]], ReceivedEvent[Any]] | None = None
    """Turns an event with raw bytes into the function's argument. Raises ``Invalid``."""
    mismatch: Callable[[bytes], str | None] | None = None
    """For a job: returns why this release cannot call it with stored arguments, or ``None``."""
    aliases: tuple[str, ...] = ()
    """Names it had before: work that was stored under them is still its own."""

    @property
    def destinations(self) -> list[str]:
        """The destinations of the outbox rows that it handles."""
        return [f"handler:{name}" for name in (self.name, *self.aliases)]

    @property
    def limits(self) -> Limits:
        """The limits that ``in_transaction`` attached to the function."""
        return getattr(self.function, "limits", _NO_LIMITS)


@dataclass(slots=True)
class Registry(EffectRegistry):
    """Everything declared to one ledger."""

    producers: dict[str, Producer] = field(default_factory=dict)
    handlers: dict[str, Handler] = field(default_factory=dict)
    jobs: dict[str, Handler] = field(default_factory=dict)
    """What the program asks itself to do later, by name."""
    schedules: dict[str, CronSchedule] = field(default_factory=dict)
    """The schedules of cron jobs, by job name."""
    agent_factories: list[Callable[[Any], Any]] = field(default_factory=list)
    """Each builds a further worker loop from a ``WorkerContext``."""
    installation: InstallationDelays = field(default_factory=InstallationDelays)
    """What the installation knows of late arrivals."""
    limits: RetentionLimits = field(default_factory=RetentionLimits)
    """How early it wants things forgotten; a worker refuses what is too early."""

    def add_producer(self, producer: Producer) -> None:
        self._check_open()
        if producer.namespace in self.producers:
            raise ConfigurationError(f"producer {producer.namespace} is declared twice")
        self.producers[producer.namespace] = producer

    def add_handler(self, handler: Handler) -> None:
        self._check_open()
        for name in (handler.name, *handler.aliases):
            if self.handler_named(name) is not None:
                raise ConfigurationError(
                    f"handler {name} is declared twice; give one of them another name="
                )
        self.handlers[handler.name] = handler

    def add_condition(self, namespace: str, event_type: str, when: When, why: str) -> None:
        """Set the business condition of an event type; one type has one ."""
        self._check_open()
        producer = self.producers[namespace]
        declared = producer.types[event_type]
        if declared.when is not None:
            raise ConfigurationError(
                f"{namespace}: {event_type} has a business condition already; a type has one"
            )
        types = {**producer.types, event_type: replace(declared, when=when, when_reason=why)}
        self.producers[namespace] = replace(producer, types=types)

    def set_retention(self, installation: InstallationDelays, limits: RetentionLimits) -> None:
        self._check_open()
        self.installation, self.limits = installation, limits

    def freeze(self) -> None:
        """Refuse later declarations, and what cannot work (rule H16)."""
        self.freeze_effects()
        for producer in self.producers.values():
            for event_type in producer.types:
                if not self.handlers_of(producer.namespace, event_type):
                    raise ConfigurationError(
                        f"{producer.namespace} may send {event_type}, but nothing handles it; add a "
                        "handler, or list it in ignore="
                    )

    def handlers_of(self, namespace: str, event_type: str) -> tuple[Handler, ...]:
        """The handlers of one producer's event type, in the order of their declaration."""
        return tuple(
            handler
            for handler in self.handlers.values()
            if handler.namespace == namespace and handler.event_type == event_type
        )

    def handler_named(self, name: str) -> Handler | None:
        """The handler that has a name, or had it before (rule H23)."""
        found = self.handlers.get(name)
        if found is not None:
            return found
        return next((h for h in self.handlers.values() if name in h.aliases), None)

    def handlers_for(self, namespace: str, event_type: str, version: str | None) -> list[Handler]:
        """Return the handlers of an event type that accept a schema version."""
        handlers = self.handlers_of(namespace, event_type)
        return [handler for handler in handlers if handler.schema_version in (None, version)]

    def routes(self, namespace: str) -> Routes:
        """Return a function that names this process's handlers for an event of one source."""

        def _routes(event: Delivered) -> tuple[str, ...]:
            handlers = self.handlers_for(namespace, event.type, event.schema_version)
            return tuple(handler.name for handler in handlers)

        return _routes

    def all_handlers(self) -> list[Handler]:
        """Return the event handlers, jobs and ``done`` functions."""
        return [*self.handlers.values(), *self.jobs.values(), *self.settled_handlers().values()]

    def settled_handlers(self) -> Mapping[str, Handler]:
        """The settlement handlers of all effect types, by name."""
        return {
            name: Handler(name=name, function=function)
            for effect_type in self.effect_types.values()
            for name, function in effect_type.settled_handlers.items()
        }
