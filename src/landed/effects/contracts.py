"""Contracts: what a provider guarantees, and what its responses mean.

A contract is a value, versioned by its own digest and never changed. What it does not declare is
taken as the worst case: unsafe same key, no look-up, absence never final, success not
durable, every error ambiguous.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from functools import lru_cache
from itertools import combinations
from types import MappingProxyType
from typing import Any, Final, NamedTuple
from urllib.parse import quote, unquote
from uuid import UUID

from landed._internal.errors import ConfigurationError
from landed._internal.fingerprint import Json, canonical_json, digest_parts, parse_json
from landed.effects.models import (
    Accepted,
    Ambiguous,
    AttemptOutcome,
    Fenced,
    Finality,
    InFlight,
    KeyConflict,
    NotExecuted,
    RejectedByRecipient,
    Success,
)

# --- What a recipient promises, declared; and what its answers mean under that promise.


class SameKey(StrEnum):
    """What happens to a second request under one key."""

    UNSAFE = "unsafe"
    DEDUPLICATES = "deduplicates_without_result"
    REPLAYS = "replays_first_result"


class PayloadEquality(StrEnum):
    """How a provider treats a known idempotency key with a different payload."""

    NOT_CHECKED = "not_checked"
    IGNORED = "ignores_difference"
    REJECTED = "rejects_difference"


class StoredErrors(StrEnum):
    """The error responses that a provider stores under an idempotency key and replays."""

    NONE = "none"
    AFTER_EXECUTION = "after_execution_began"
    ALL = "all"


class Ambiguity(StrEnum):
    """What to do when nothing can settle a doubt."""

    MANUAL = "manual"
    DUPLICATES_TOLERATED = "duplicates_tolerated"


@dataclass(frozen=True, slots=True, kw_only=True)
class Key:
    """The provider's handling of idempotency keys.

    Attributes:
        header: The request header that carries the key.
        scope: Within what a key is unique, such as ``"account"``. Documentation that ``landed doctor``
            shows. Landed's keys are UUIDs, which are unique in any scope.
        same_key: The provider's response to a second request with the same key.
        payload_equality: Documentation that ``landed doctor`` shows. Whatever the provider does, Landed
            rejects changed arguments when the effect is enqueued.
        retention_s: Seconds for which the provider remembers a key after its first request, or ``None``
            if that is not known.
        length_max: The longest key that the provider accepts. Landed's keys have 36 characters, and
            startup fails if they do not fit.
    """

    header: str = "Idempotency-Key"
    scope: str = ""
    same_key: SameKey = SameKey.UNSAFE
    payload_equality: PayloadEquality | None = None
    retention_s: float | None = None
    length_max: int = 255


@dataclass(frozen=True, slots=True, kw_only=True)
class Lookup:
    """A question by key, correlation or query."""

    lag_s: float | None = 0.0
    """How long after the last possible send an absence means nothing; 0 for a strong look-up,
    None for an eventual one whose lag nobody states."""
    absence: Finality = Finality.NONE
    """What makes "not found" final, if anything does (EXPIRY, FENCE or QUIESCENCE)."""
    quiescence_s: float | None = None
    """For QUIESCENCE: how long after the last possible send nothing can arrive any more."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Fence:
    """A check at the recipient that refuses a version older than the newest it has taken."""

    header: str = "Landed-Fence"
    rejected_by: tuple[int, ...] = (412,)
    is_key_consulted_first: bool = False
    retention_s: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Tombstone:
    """A call after which an identity can never act there."""

    retention_s: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Expiry:
    """A deadline that travels with the request and that the recipient enforces."""

    header: str = "Landed-Expires"
    tolerance_s: float = 5.0


@dataclass(frozen=True, slots=True, kw_only=True)
class StatusMap:
    """Which answers, by HTTP status or the text code of another transport, mean what.

    An answer that is in none of the lists is ambiguous, whatever its number.
    """

    success: tuple[str, ...] = ()
    is_success_durable: bool = False
    """Success is durable on its own. If not, it only counts as accepted until looked up."""
    accepted: tuple[str, ...] = ()
    rejections: tuple[str, ...] = ()
    not_executed: tuple[str, ...] = ()
    in_flight: tuple[str, ...] = ()
    key_conflict: tuple[str, ...] = ()
    gone: tuple[str, ...] = ()
    """The identity is sealed there (a tombstone)."""

    def __post_init__(self) -> None:
        for name in _STATUS_LISTS:
            codes: Any = getattr(self, name)
            listed = [codes] if isinstance(codes, str | int) else codes
            object.__setattr__(self, name, tuple(map(str, listed)))


_STATUS_LISTS: Final = (
    "success",
    "accepted",
    "rejections",
    "not_executed",
    "in_flight",
    "key_conflict",
    "gone",
)


class EvidenceEvent(NamedTuple):
    """An event of the recipient that proves that one kind of effect acted."""

    type: str
    """Of the event, as the recipient sends it: ``charge.succeeded``."""
    proves: str
    """Name of the effect type. Events about others may carry the same correlation values."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Contract:
    """One recipient's promises. Times are seconds."""

    source: str = ""
    """Where the provider documents these guarantees. Documentation that ``landed doctor`` shows."""
    key: Key | None = None
    statuses: StatusMap = field(default_factory=StatusMap)
    stores_errors: StoredErrors | None = None
    """Documentation that ``landed doctor`` shows. An error after an unknown outcome is classified by the
    response itself, such as its ``Idempotent-Replayed`` header, and never by this field."""
    lookup: Lookup | None = None
    fence: Fence | None = None
    tombstone: Tombstone | None = None
    expiry: Expiry | None = None
    evidence_events: tuple[EvidenceEvent, ...] = ()
    """Events from that recipient that settle an effect."""
    timeout_s: float = 30.0
    """One attempt, from the first byte to the answer."""
    concurrency: int = 8
    rate_per_s: float | None = None
    retry_window_s: float = 24 * 3600.0
    """How long attempts and questions about one effect may go on before a person is asked."""
    failed_attempts_max: int = 20
    """Attempts proven not to have acted before the effect is parked."""
    sends_max: int | None = None
    """Attempts after which an unknown outcome is not resent, although the recipient deduplicates."""
    ambiguity: Ambiguity = Ambiguity.MANUAL
    ambiguity_reason: str = ""
    """Why ``ambiguity`` is acceptable. Documentation that ``landed doctor`` shows."""

    def declaration(self) -> bytes:
        """The contract as canonical bytes; its digest is its version."""
        return _declaration(self)

    def digest(self) -> bytes:
        """SHA-256 of the declaration, 32 bytes."""
        return hashlib.sha256(self.declaration()).digest()

    def describe(self) -> dict[str, str]:
        """Return the provider's guarantees as text, by name. Omitted ones are ``not recorded``."""
        key, lookup = self.key, self.lookup
        values = {
            "source": self.source,
            "key scope": key and key.scope,
            "same key": key.same_key if key else SameKey.UNSAFE,
            "payload equality": key and key.payload_equality,
            "key retention": key and key.retention_s and f"{key.retention_s:g} s",
            "stored errors": self.stores_errors,
            "lookup": f"absence is final by {lookup.absence}" if lookup else "none",
            "durable success": "yes" if self.statuses.is_success_durable else "no",
            "unresolved outcomes": f"{self.ambiguity} ({self.ambiguity_reason or 'default'})",
        }
        return {name: str(value or "not recorded") for name, value in values.items()}

    def evidence_of(self, effect_type: str) -> tuple[str, ...]:
        """The types of the events that prove that an effect of this type acted."""
        return tuple(event.type for event in self.evidence_events if event.proves == effect_type)

    @property
    def is_same_key_safe(self) -> bool:
        return self.key is not None and self.key.same_key is not SameKey.UNSAFE

    @property
    def is_response_final_for_all(self) -> bool:
        """A definite answer speaks for every earlier attempt under the key."""
        return self.key is not None and self.key.same_key is SameKey.REPLAYS

    def classify_status(
        self,
        code: str,
        *,
        result: bytes = b"",
        recipient_ref: str | None = None,
        retry_after_s: float | None = None,
    ) -> AttemptOutcome:
        """Say what an answer means: the contract decides, never the sender.

        Args:
            code: the HTTP status as text, or another transport's code, as the lists spell it.
            result: what to keep of the answer's body.
            recipient_ref: the recipient's own id of what it did.
            retry_after_s: what the answer asked for, seconds.
        """
        answers = self.statuses
        if code in answers.success:
            if answers.is_success_durable:
                return Success(result, recipient_ref, code)
            return Accepted(recipient_ref, code)
        if code in answers.accepted:
            return Accepted(recipient_ref, code)
        if code in answers.gone or (
            self.fence is not None and code in map(str, self.fence.rejected_by)
        ):
            return Fenced(code)
        if code in answers.rejections:
            return RejectedByRecipient(result, code)
        if code in answers.in_flight:
            return InFlight(retry_after_s, code)
        if code in answers.key_conflict:
            return KeyConflict(code)
        if code in answers.not_executed:
            return NotExecuted(retry_after_s, code)
        return Ambiguous(f"the contract does not say what {code} means", code, retry_after_s)


@lru_cache(maxsize=256)
def _declaration(contract: Contract) -> bytes:
    # Cached: the default contract lists 200 status codes, and effects of one provider share it.
    return canonical_json(_plain(asdict(contract)))


def contract_of(declaration: bytes) -> Contract:
    """Read a contract back from its declaration; the digest is the same.

    Raises:
        ValueError: it declares something this version does not know, so its meaning is not known.
    """
    document = parse_json(declaration)
    if not isinstance(document, dict):
        raise ValueError("a contract is declared as a JSON object")  # noqa: TRY004  # bytes are bad
    fields = dict(document)
    for name, part in _PARTS.items():
        if fields.get(name) is not None:
            fields[name] = _rebuilt(part, fields[name])
    events = fields.get("evidence_events", [])
    fields["evidence_events"] = tuple(EvidenceEvent(*event) for event in events)
    contract: Contract = _rebuilt(Contract, fields)
    return contract


_PARTS: Final[Mapping[str, type]] = MappingProxyType(
    {
        "key": Key,
        "statuses": StatusMap,
        "lookup": Lookup,
        "fence": Fence,
        "tombstone": Tombstone,
        "expiry": Expiry,
    }
)
_WORDS: Final[Mapping[str, type[StrEnum]]] = MappingProxyType(
    {
        "same_key": SameKey,
        "payload_equality": PayloadEquality,
        "stores_errors": StoredErrors,
        "ambiguity": Ambiguity,
        "absence": Finality,
    }
)


def _rebuilt(part: type, fields: Any) -> Any:
    values = {
        name: tuple(value)
        if isinstance(value, list)
        else _WORDS[name](value)
        if name in _WORDS and value is not None
        else value
        for name, value in fields.items()
    }
    try:
        return part(**values)
    except TypeError as e:
        raise ValueError(f"this version does not know all of the contract: {e}") from None


_KEY_LENGTH: Final = 36
RESEND_MARGIN_S: Final = 60.0
"""Clock difference between us and a recipient, on top of one whole attempt."""


def resend_margin_s(contract: Contract) -> float:
    """How long before the end of the recipient's memory the last resend must begin."""
    return RESEND_MARGIN_S + contract.timeout_s


def check_contract(contract: Contract, *, recipient: str) -> tuple[str, ...]:
    """Refuse a contract that cannot be kept; return warnings about what is weak.

    Raises:
        ConfigurationError: with the sentence to show to a person.
    """
    for sentence in _faults(contract):
        raise ConfigurationError(f"recipient {recipient}: {sentence}")
    return tuple(_warnings(contract))


def _faults(contract: Contract) -> list[str]:
    faults = []
    can_settle = contract.lookup or contract.tombstone or contract.evidence_events
    states_ambiguity = contract.ambiguity is not Ambiguity.MANUAL or contract.ambiguity_reason
    if not contract.is_same_key_safe and not can_settle and not states_ambiguity:
        faults.append(
            "the same key is not safe and nothing can settle a doubt (no look-up, seal or evidence "
            "event); state what to do then: ambiguity with a reason"
        )
    if contract.ambiguity is Ambiguity.DUPLICATES_TOLERATED and not contract.ambiguity_reason:
        faults.append("duplicates are tolerated, but without a reason: give ambiguity_reason")
    if (
        contract.statuses.success
        and not contract.statuses.is_success_durable
        and not contract.lookup
        and not contract.evidence_events
    ):
        faults.append(
            "success is not durable and there is neither a look-up nor an evidence event to "
            "confirm it later"
        )
    retention = contract.key.retention_s if contract.key is not None else None
    if (
        contract.is_same_key_safe
        and retention is not None
        and contract.retry_window_s > retention - resend_margin_s(contract)
        and not contract.lookup
        and not contract.tombstone
    ):
        faults.append(
            f"attempts may go on for {contract.retry_window_s:g} s, but the recipient forgets the key "
            f"after {retention:g} s (less {resend_margin_s(contract):g} s of margin) and no look-up "
            "or seal takes over; shorten retry_window_s"
        )
    if (
        contract.lookup is not None
        and contract.lookup.lag_s is None
        and contract.lookup.absence is not Finality.NONE
    ):
        faults.append("an eventual look-up without a lag bound cannot make an absence final")
    if (
        contract.lookup is not None
        and contract.lookup.absence is Finality.QUIESCENCE
        and contract.lookup.quiescence_s is None
    ):
        faults.append("absence by quiescence needs quiescence_s, the bound it rests on")
    return [*faults, *_unusable_fields(contract)]


def _unusable_fields(contract: Contract) -> Iterator[str]:
    """Yield a message for each field that is out of range, or that nothing would apply."""
    key, lookup, answers = contract.key, contract.lookup, contract.statuses
    for name, value, is_zero_allowed in (
        ("timeout_s", contract.timeout_s, False),
        ("concurrency", contract.concurrency, False),
        ("rate_per_s", contract.rate_per_s, False),
        ("retry_window_s", contract.retry_window_s, False),
        ("failed_attempts_max", contract.failed_attempts_max, False),
        ("sends_max", contract.sends_max, False),
        ("key.retention_s", key.retention_s if key else None, False),
        ("lookup.lag_s", lookup.lag_s if lookup else None, True),
        ("lookup.quiescence_s", lookup.quiescence_s if lookup else None, True),
        ("expiry.tolerance_s", contract.expiry.tolerance_s if contract.expiry else None, True),
    ):
        if value is not None and not (value >= 0 if is_zero_allowed else value > 0):
            yield f"{name}={value!r} is invalid. Pass {'0 or more' if is_zero_allowed else 'more than 0'}"
    if key is not None and key.length_max < _KEY_LENGTH:
        yield f"key.length_max={key.length_max} is too short. Idempotency keys have {_KEY_LENGTH} characters"
    meanings = {name: set(getattr(answers, name)) for name in _STATUS_LISTS}
    for first, second in combinations(_STATUS_LISTS, 2):
        for code in sorted(meanings[first] & meanings[second]):
            yield f"status {code} is in both statuses.{first} and statuses.{second}. Remove it from one"
    if lookup is None:
        return
    if lookup.absence is Finality.TOMBSTONE:
        yield "lookup.absence cannot rely on a tombstone, whose own response is the proof. Remove it"
    control = {Finality.EXPIRY: "expiry", Finality.FENCE: "fence"}.get(lookup.absence)
    if control is not None and getattr(contract, control) is None:
        yield f"lookup.absence relies on {control}=, which the contract does not set"
    if lookup.quiescence_s is not None and lookup.absence is not Finality.QUIESCENCE:
        yield "lookup.quiescence_s has no effect without absence=Finality.QUIESCENCE"


def _warnings(contract: Contract) -> list[str]:
    warnings = []
    if contract.key is not None and contract.key.retention_s is None:
        warnings.append("the retention period of idempotency keys is not known")
    if contract.lookup is not None and contract.lookup.absence is Finality.QUIESCENCE:
        warnings.append("absence rests on quiescence: shown as contractual, not proven")
    return warnings


def _plain(value: object) -> Json:
    if isinstance(value, dict):
        return {str(name): _plain(item) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    if value is None or isinstance(value, bool | int | float | str):
        return str(value) if isinstance(value, StrEnum) else value
    raise TypeError(f"a contract holds no {type(value).__name__}")


# --- How a version and a deadline travel with a request, as text.
#
# ``Landed-Fence: DOMAIN/KEY/VERSION``, domain and key percent-encoded; ``Landed-Expires`` is in
# milliseconds since 1970. Sender and recipient both read and write them here.


class FenceText(NamedTuple):
    """What a fence compares: a version, within a key of a domain."""

    domain: str
    key: str
    version: int


def fence_text(fence: FenceText) -> str:
    """Write a fence as a header's value."""
    return f"{quote(fence.domain, safe='')}/{quote(fence.key, safe='')}/{fence.version}"


def parse_fence(text: str) -> FenceText:
    """Read a fence from a header's value.

    Raises:
        ValueError: it is none.
    """
    parts = text.split("/")
    if len(parts) != 3 or not parts[2].isascii() or not parts[2].isdecimal():
        raise ValueError(f"a fence is DOMAIN/KEY/VERSION, not {text[:100]!r}")
    return FenceText(unquote(parts[0]), unquote(parts[1]), int(parts[2]))


def expires_text(expires_us: int) -> str:
    """Write a deadline (microseconds since 1970) as a header's value; never later than it is."""
    return str(expires_us // 1000)


def parse_expires(text: str) -> int:
    """Read a deadline, microseconds since 1970.

    Raises:
        ValueError: it is none.
    """
    if not text.isascii() or not text.isdecimal():
        raise ValueError(f"a deadline is milliseconds since 1970, not {text[:100]!r}")
    return int(text) * 1000


# --- What makes two requests one effect: recipient, type and key, told to the recipient as one value.
#
# The idempotency key is derived from them and from what the database was given when it was made, so that a
# restored one derives the same for the same effect, and two programs that both begin at order 1
# never get each other's answers from a recipient they share. It is also what the rows are unique by.

EFFECT_KEY_CHARS_MAX: Final = 512
"""Longer texts are payload, not identity."""


def idempotency_key(installation: str, recipient: str, effect_type: str, effect_key: str) -> UUID:
    """Derive the identity of an effect: 128 bits, written as a UUID. Never depends on chance.

    The type is part of it: a refund and a charge of one order may have one key, and both happen.
    """
    parts = (installation, recipient, effect_type, effect_key)
    return _made_of(digest_parts(b"landed-effect-1", *(part.encode() for part in parts)))


def key_after(refused: UUID) -> UUID:
    """The key of an effect that is done again after it was refused: its recipient may have kept that answer."""
    return _made_of(digest_parts(b"landed-effect-again-1", refused.bytes))


def _made_of(digest: bytes) -> UUID:
    number = int.from_bytes(digest[:16], "big")
    # RFC 9562 version 8 (a scheme of one's own) and its variant; UUID() takes no 8 before 3.14.
    number = number & ~(0xF << 76) | 8 << 76
    number = number & ~(0x3 << 62) | 2 << 62
    return UUID(int=number)


def resend_until_us(key_known_since_us: int, key_retention_us: int, margin_us: int) -> int:
    """The last moment at which a same-key resend may begin while in doubt.

    The margin covers clock difference and the whole attempt: it must be over before the recipient
    may have forgotten the key. All in microseconds.
    """
    return key_known_since_us + key_retention_us - margin_us
