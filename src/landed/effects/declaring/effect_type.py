"""An effect type: one kind of operation at one recipient, and the code that carries it out."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Generic, TypeVar, cast

import msgspec

from landed.effects.declaring.calls import Ask, Call, SealAsk
from landed.effects.declaring.limits import Limits
from landed.effects.rules.answers import AttemptAnswer, LookupAnswer, SealAnswer
from landed.effects.rules.contract import Contract
from landed.effects.rules.ordering import OrderPolicy
from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import (
    Fingerprint,
    Json,
    NotExactError,
    canonical_json,
    fingerprint_canonical,
)

P = TypeVar("P")

Sender = Callable[[Call], Awaitable[AttemptAnswer]]
Looker = Callable[[Ask], Awaitable[LookupAnswer]]
Sealer = Callable[[SealAsk], Awaitable[SealAnswer]]
S = TypeVar("S", bound=Sender)
L = TypeVar("L", bound=Looker)
Z = TypeVar("Z", bound=Sealer)


@dataclass(frozen=True, slots=True, kw_only=True)
class Ordering:
    """Within what effects of a type are ordered."""

    domain: str
    policy: OrderPolicy = OrderPolicy.STRICT


@dataclass(slots=True, kw_only=True)
class EffectType(Generic[P]):
    """Declared by ``recipient.effect(...)``; its functions are set by decorators before the start."""

    name: str
    recipient: str
    contract: Contract
    payload: type[P]
    ordering: Ordering | None = None
    is_commutative: bool = False
    is_one_to_one_with_event: bool = False
    limits: Limits = field(default_factory=Limits)
    sender: Sender | None = None
    looker: Looker | None = None
    sealer: Sealer | None = None
    correlate: Callable[[P], Mapping[str, str]] | None = None
    """What of a payload tells its effect apart in an event that proves it, where the request does not say."""
    mismatch: Callable[[bytes], str | None] | None = None
    """Returns why this release cannot execute a stored payload, or ``None`` if it can."""
    settled_handlers: dict[str, Callable[..., object]] = field(default_factory=dict)
    _is_frozen: bool = False

    def send(self, function: S) -> S:
        """Set the async function that makes one attempt, outside any transaction."""
        self._set("sender", function)
        return function

    def lookup(self, function: L) -> L:
        """Set the async function that asks the recipient by its key."""
        self._set("looker", function)
        return function

    def seal(self, function: Z) -> Z:
        """Set the async function that asks the recipient for a tombstone."""
        self._set("sealer", function)
        return function

    def settled(self, function: Callable[..., object]) -> Callable[..., object]:
        """Add a handler ``(tx, settlement)`` that runs once per settlement, in a transaction."""
        name = f"{self.recipient}.{self.name}.{function.__name__}"
        if self._is_frozen or name in self.settled_handlers:
            raise ConfigurationError(
                f"settled handler {name} is declared twice, or after the start"
            )
        self.settled_handlers[name] = function
        return function

    def freeze(self) -> None:
        """Refuse later declarations, and what cannot work."""
        self._is_frozen = True
        if self.sender is None:
            raise ConfigurationError(f"effect {self.recipient}.{self.name} has no sender")
        if self.contract.lookup is not None and self.looker is None:
            raise ConfigurationError(
                f"effect {self.recipient}.{self.name}: its contract has a look-up. Add a function with "
                f"@{self.name}.lookup"
            )
        if self.contract.seal is not None and self.sealer is None:
            raise ConfigurationError(
                f"effect {self.recipient}.{self.name}: its contract has a seal. Add a function with "
                f"@{self.name}.tombstone"
            )

    def adjust(self, contract: Contract) -> Contract:
        """Apply this release's limits, lookup and tombstone to the contract an effect was enqueued under.

        They describe the application and not the provider, so they also apply to waiting effects.
        """
        limits, changes = self.limits, dict[str, Any]()
        if limits.timeout_s is not None:
            changes["timeout_s"] = limits.timeout_s
        if limits.retries is not None:
            changes["non_acts_max"] = changes["sends_max"] = limits.retries + 1
        if contract.lookup is None and self.contract.lookup is not None:
            changes["lookup"] = self.contract.lookup
        if contract.seal is None and self.contract.seal is not None:
            changes["seal"] = self.contract.seal
        return replace(contract, **changes) if changes else contract

    def encode(self, payload: P) -> tuple[bytes, Fingerprint]:
        """The exact bytes to send, for ever, and their fingerprint.

        Raises:
            ConfigurationError: the payload holds something that exact JSON cannot.
        """
        try:
            body = canonical_json(to_json(payload))
        except NotExactError as e:
            raise ConfigurationError(
                f"effect {self.recipient}.{self.name}: the payload is not exact JSON ({e})"
            ) from None
        return body, fingerprint_canonical(body)

    def _set(self, which: str, function: object) -> None:
        if self._is_frozen or getattr(self, which) is not None:
            raise ConfigurationError(
                f"effect {self.recipient}.{self.name}: its {which} is set twice, or after the start"
            )
        setattr(self, which, function)


def to_json(value: object) -> Json:
    """Turn a dataclass, TypedDict, attrs class, msgspec struct, pydantic model or plain value into JSON."""
    dump = getattr(value, "model_dump", None)
    if dump is not None:
        return cast("Json", dump(mode="json"))
    try:
        return cast("Json", msgspec.to_builtins(value, str_keys=True))
    except TypeError as e:
        raise NotExactError("syntax", str(e)) from None
