"""The registry: an application's sources, handlers, jobs, effects and outboxes, by name.

The features above this module add their entries. Their types are imported only for annotations.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, TypeVar

from landed.effects.declaring.cron import CronSchedule
from landed.effects.declaring.effect_type import EffectType, Ordering
from landed.effects.declaring.events import ReceivedEvent
from landed.effects.declaring.limits import Limits
from landed.effects.queue.subscriptions import Subscription
from landed.effects.rules.contract import Contract, check_contract
from landed.effects.rules.ordering import OrderPolicy
from landed.effects.rules.retention_periods import InstallationDelays, RetentionLimits
from landed.shared.errors import ConfigurationError

if TYPE_CHECKING:
    from landed.webhooks.deliveries.events import DeliveredEvent as Delivered
    from landed.webhooks.deliveries.producers import Producer

P = TypeVar("P")
_NO_LIMITS: Final = Limits()


@dataclass(frozen=True, slots=True, kw_only=True)
class Handler:
    """An event handler, job or ``done`` function. Its work is stored under ``name``."""

    name: str
    function: Callable[..., object]
    """The result of ``in_transaction``."""
    namespace: str | None = None
    event_type: str | None = None
    schema_version: str | None = None
    """The only version that it handles. ``None`` means all versions."""
    decode: Callable[[ReceivedEvent[Any]], ReceivedEvent[Any]] | None = None
    """Turns an event with raw bytes into the function's argument. Raises ``Invalid``."""
    mismatch: Callable[[bytes], str | None] | None = None
    """For a job: returns why this release cannot call it with stored arguments, or ``None``."""
    aliases: tuple[str, ...] = ()
    """Former names. Work that is stored under them is handled too."""

    @property
    def destinations(self) -> list[str]:
        """The destinations of the outbox rows that it handles."""
        return [f"handler:{name}" for name in (self.name, *self.aliases)]

    @property
    def limits(self) -> Limits:
        """The limits that ``in_transaction`` attached to the function."""
        return getattr(self.function, "limits", _NO_LIMITS)


@dataclass(frozen=True, slots=True, kw_only=True)
class Destination:
    """The registry entry of an outbox."""

    name: str
    sink: object
    """An ``AsyncSink``, which is defined in a higher layer."""
    blocks_on_failure: bool = True
    """Whether an undeliverable message blocks later ones with its key. Otherwise it is skipped."""
    limits: Limits = field(default_factory=Limits)


@dataclass(slots=True)
class Recipient:
    """A system that effects act on, with what it promises."""

    name: str
    contract: Contract
    registry: Registry

    def effect(
        self,
        name: str,
        payload: type[P],
        *,
        ordered: str | Ordering | None = None,
        commutative: str | None = None,
        one_to_one_with_event: bool = False,
    ) -> EffectType[P]:
        """Declare an effect type.

        Args:
            name: registered name, unique at this recipient.
            payload: what ``tx.request`` takes for it.
            ordered: the order domain, if order matters; the recipient must then be able to enforce it.
            commutative: why order does not matter although effects of one thing may cross.
            one_to_one_with_event: an event's id may serve as the effect key.

        Raises:
            ConfigurationError: the contract cannot keep what is declared.
        """
        ordering = Ordering(domain=ordered) if isinstance(ordered, str) else ordered
        warnings = check_contract(
            self.contract,
            recipient=self.name,
            is_ordered=ordering is not None,
            is_commutative=commutative is not None,
        )
        if (
            ordering is not None
            and ordering.policy is OrderPolicy.LATEST_WINS
            and self.contract.fence is None
        ):
            raise ConfigurationError(
                f"effect {self.name}.{name}: the latest can only win where the recipient refuses older "
                "versions; its contract has no fence, so the policy must be strict"
            )
        effect_type = EffectType(
            name=name,
            recipient=self.name,
            contract=self.contract,
            payload=payload,
            ordering=ordering,
            is_commutative=commutative is not None,
            is_one_to_one_with_event=one_to_one_with_event,
        )
        self.registry.add_effect_type(effect_type, warnings)
        return effect_type


@dataclass(slots=True)
class Registry:
    """Everything that one application has registered."""

    producers: dict[str, Producer] = field(default_factory=dict)
    handlers: dict[str, Handler] = field(default_factory=dict)
    jobs: dict[str, Handler] = field(default_factory=dict)
    """By job name."""
    schedules: dict[str, CronSchedule] = field(default_factory=dict)
    """The schedules of cron jobs, by job name."""
    agent_factories: list[Callable[[Any], Any]] = field(default_factory=list)
    """Each builds a further worker loop from a ``WorkerContext``."""
    installation: InstallationDelays = field(default_factory=InstallationDelays)
    """The longest delays of this installation, from which retention periods are computed."""
    limits: RetentionLimits = field(default_factory=RetentionLimits)
    """Explicit retention periods. A worker does not start if one is too short."""
    subscriptions: list[Subscription] = field(default_factory=list)
    """The handlers, in the form in which other releases learn of them."""
    abouts: dict[str, str] = field(default_factory=dict)
    """The subject of each effect's and job's key, such as ``order``, by function name."""
    recipients: dict[str, Recipient] = field(default_factory=dict)
    effect_types: dict[tuple[str, str], EffectType[Any]] = field(default_factory=dict)
    """By (recipient, name)."""
    destinations: dict[str, Destination] = field(default_factory=dict)
    alert_sinks: list[object] = field(default_factory=list)
    """The sinks that receive alerts. Without any, alerts are logged."""
    warnings: list[str] = field(default_factory=list)
    contracts: dict[bytes, Contract] = field(default_factory=dict)
    """By digest, including earlier contracts that open effects are bound to. Filled at startup."""

    def add_producer(self, producer: Producer) -> None:
        """Add a source."""
        if producer.namespace in self.producers:
            raise ConfigurationError(
                f"Source {producer.namespace} is declared twice. Rename one of them."
            )
        self.producers[producer.namespace] = producer

    def add_handler(self, handler: Handler) -> None:
        """Add an event handler."""
        for name in (handler.name, *handler.aliases):
            if self.handler_named(name) is not None:
                raise ConfigurationError(
                    f"Handler {name} is declared twice. Give one of them another name=."
                )
        self.handlers[handler.name] = handler

    def handlers_of(self, namespace: str, event_type: str) -> tuple[Handler, ...]:
        """Return the handlers of one source's event type, in order of registration."""
        return tuple(
            handler
            for handler in self.handlers.values()
            if handler.namespace == namespace and handler.event_type == event_type
        )

    def handler_named(self, name: str) -> Handler | None:
        """Return the handler with this name or alias (rule H23)."""
        found = self.handlers.get(name)
        if found is not None:
            return found
        return next((h for h in self.handlers.values() if name in h.aliases), None)

    def handlers_for(self, namespace: str, event_type: str, version: str | None) -> list[Handler]:
        """Return the handlers of an event type that accept a schema version."""
        handlers = self.handlers_of(namespace, event_type)
        return [handler for handler in handlers if handler.schema_version in (None, version)]

    def routes(self, namespace: str) -> Callable[[Delivered], tuple[str, ...]]:
        """Return a function that names this process's handlers for an event of one source."""

        def _routes(event: Delivered) -> tuple[str, ...]:
            handlers = self.handlers_for(namespace, event.type, event.schema_version)
            return tuple(handler.name for handler in handlers)

        return _routes

    def all_handlers(self) -> list[Handler]:
        """Return the event handlers, jobs and ``done`` functions."""
        return [*self.handlers.values(), *self.jobs.values(), *self.settled_handlers().values()]

    def settled_handlers(self) -> Mapping[str, Handler]:
        """Return the ``done`` functions of all effects, by name."""
        return {
            name: Handler(name=name, function=function)
            for effect_type in self.effect_types.values()
            for name, function in effect_type.settled_handlers.items()
        }

    def add_recipient(self, name: str, contract: Contract) -> Recipient:
        if name in self.recipients:
            raise ConfigurationError(f"recipient {name} is declared twice")
        recipient = self.recipients[name] = Recipient(name, contract, self)
        return recipient

    def add_effect_type(self, effect_type: EffectType[Any], warnings: tuple[str, ...]) -> None:
        name = (effect_type.recipient, effect_type.name)
        if name in self.effect_types:
            raise ConfigurationError(f"effect {'.'.join(name)} is declared twice")
        self.effect_types[name] = effect_type
        self.warnings += [f"{effect_type.recipient}: {warning}" for warning in warnings]

    def effect_types_of(self, recipient: str) -> list[EffectType[Any]]:
        """Return the effect types of one recipient."""
        return [kind for kind in self.effect_types.values() if kind.recipient == recipient]

    def freeze(self) -> None:
        """Validate the entries, and index the contracts by digest."""
        for recipient in self.recipients.values():
            for event in recipient.contract.evidence_events:
                if (recipient.name, event.proves) not in self.effect_types:
                    raise ConfigurationError(
                        f"recipient {recipient.name}: its event {event.type} proves {event.proves!r}, "
                        "which is no effect type of it; write proves= with the name of one"
                    )
        for effect_type in self.effect_types.values():
            effect_type.freeze()
            self.contracts[effect_type.contract.digest()] = effect_type.contract
