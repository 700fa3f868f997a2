"""What effects need to know of a program's declarations: recipients, effect types, destinations."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, TypeVar

from landed.effects.declaring.effect_type import EffectType, Ordering
from landed.effects.declaring.limits import Limits
from landed.effects.rules.contract import Contract, check_contract
from landed.effects.rules.ordering import OrderPolicy
from landed.shared.errors import ConfigurationError

P = TypeVar("P")


@dataclass(frozen=True, slots=True, kw_only=True)
class Destination:
    """Where publications go; the sink says what proves its hand-off."""

    name: str
    sink: object
    """A ``landed.effects.publishing`` sink; declared here as an object, since this package is below that one."""
    blocks_on_failure: bool = True
    """A parked head blocks its group; False records the skip and goes on."""
    body_bytes_max: int | None = None
    limits: Limits = field(default_factory=Limits)


@dataclass(slots=True)
class Recipient:
    """A system that effects act on, with what it promises."""

    name: str
    contract: Contract
    registry: EffectRegistry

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
class EffectRegistry:
    """Everything declared that concerns effects."""

    recipients: dict[str, Recipient] = field(default_factory=dict)
    effect_types: dict[tuple[str, str], EffectType[Any]] = field(default_factory=dict)
    """By (recipient, name)."""
    destinations: dict[str, Destination] = field(default_factory=dict)
    alert_sinks: list[object] = field(default_factory=list)
    """Where alerts go, ``landed.effects.publishing`` sinks; none: the log."""
    warnings: list[str] = field(default_factory=list)
    contracts: dict[bytes, Contract] = field(default_factory=dict)
    """By digest, also the older ones that open effects are bound to; filled at the start."""
    is_frozen: bool = False

    def add_recipient(self, name: str, contract: Contract) -> Recipient:
        self._check_open()
        if name in self.recipients:
            raise ConfigurationError(f"recipient {name} is declared twice")
        recipient = self.recipients[name] = Recipient(name, contract, self)
        return recipient

    def add_effect_type(self, effect_type: EffectType[Any], warnings: tuple[str, ...]) -> None:
        self._check_open()
        name = (effect_type.recipient, effect_type.name)
        if name in self.effect_types:
            raise ConfigurationError(f"effect {'.'.join(name)} is declared twice")
        self.effect_types[name] = effect_type
        self.warnings += [f"{effect_type.recipient}: {warning}" for warning in warnings]

    def effect_types_of(self, recipient: str) -> list[EffectType[Any]]:
        """Return the effect types of one recipient."""
        return [kind for kind in self.effect_types.values() if kind.recipient == recipient]

    def add_destination(self, destination: Destination) -> None:
        self._check_open()
        _check_sink(destination.name, destination.sink)
        if destination.name in self.destinations:
            raise ConfigurationError(f"destination {destination.name} is declared twice")
        self.destinations[destination.name] = destination

    def add_alert_sink(self, sink: object) -> None:
        self._check_open()
        _check_sink("alerts", sink)
        self.alert_sinks.append(sink)

    def freeze_effects(self) -> None:
        """Refuse later declarations."""
        self.is_frozen = True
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

    def _check_open(self) -> None:
        if self.is_frozen:
            raise ConfigurationError("declare everything before the ledger starts")


def _check_sink(name: str, sink: object) -> None:
    if not callable(getattr(sink, "send", None)):
        raise ConfigurationError(f"{name}: {sink!r} is no sink; landed.effects.publishing has some")
