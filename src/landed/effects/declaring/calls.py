"""What a sender, a look-up and a seal are given, and how they say what came back.

The contract decides what an answer means; a sender only passes it on. There is no way here to change
the key or the bytes.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC
from email.utils import parsedate_to_datetime
from typing import Protocol
from uuid import UUID

from landed.effects.rules.answers import (
    Absent,
    AlreadyActed,
    AttemptAnswer,
    Inconclusive,
    InProgress,
    LookupAnswer,
    Present,
    SealAnswer,
    Sealed,
)
from landed.effects.rules.contract import Contract
from landed.shared.clock import SystemClock

RESULT_BYTES_MAX = 64 * 1024
"""How much of an answer's body is kept as the result; the digest covers what is kept."""


class HttpResponse(Protocol):
    """What is needed of an HTTP client's response; httpx's and requests' have it."""

    @property
    def status_code(self) -> int: ...

    @property
    def headers(self) -> Mapping[str, str]: ...

    @property
    def content(self) -> bytes: ...


class HostSlot(Protocol):
    """An attempt's access to the concurrency limit and circuit breaker of each host."""

    async def enter(self, host: str) -> bool:
        """Reserve a call at ``host``. On ``False``, send nothing; the attempt is repeated later."""

    def enter_sync(self, host: str) -> bool:
        """Call ``enter`` from another thread."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Call:
    """One attempt. Send ``body`` with ``headers``, within ``timeout_s``, and pass the answer on."""

    effect_id: UUID
    effect_key: str
    idempotency_key: UUID
    attempt_no: int
    body: bytes
    headers: Mapping[str, str]
    """Content type, the key, and the fence and expiry if the contract has them."""
    timeout_s: float
    """On the monotonic clock; ends before the attempt counts as abandoned."""
    version: int | None
    contract: Contract
    slot: HostSlot | None = None
    follows_unknown: bool = False
    """An earlier attempt may have been executed."""

    def http(self, response: HttpResponse, *, recipient_ref: str | None = None) -> AttemptAnswer:
        """Say what an HTTP answer means, under the contract."""
        return self.answer(
            str(response.status_code),
            result=bytes(response.content[:RESULT_BYTES_MAX]),
            recipient_ref=recipient_ref,
            retry_after_s=parse_retry_after(response.headers),
        )

    def answer(
        self,
        code: str,
        *,
        result: bytes = b"",
        recipient_ref: str | None = None,
        retry_after_s: float | None = None,
    ) -> AttemptAnswer:
        """Say what an answer of any transport means, under the contract."""
        return self.contract.meaning_of(
            code, result=result, recipient_ref=recipient_ref, retry_after_s=retry_after_s
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Ask:
    """One question about an effect in doubt."""

    effect_id: UUID
    effect_key: str | None
    idempotency_key: UUID
    recipient_ref: str | None
    correlation: Mapping[str, str]
    """Values recorded at the request for this purpose."""
    version: int | None
    timeout_s: float
    contract: Contract
    body: bytes | None = None
    """The stored payload, if it can be read."""

    def present(self, result: bytes = b"", *, recipient_ref: str | None = None) -> LookupAnswer:
        """It acted; ``result`` is what was found."""
        return Present(result[:RESULT_BYTES_MAX], recipient_ref)

    def absent(self) -> LookupAnswer:
        """It has no trace of it. Whether that is final is decided by the contract, not here."""
        return Absent()

    def in_progress(self) -> LookupAnswer:
        """It is still working on it."""
        return InProgress()

    def inconclusive(self, detail: str = "") -> LookupAnswer:
        """The question got no usable answer."""
        return Inconclusive(detail)


@dataclass(frozen=True, slots=True, kw_only=True)
class SealAsk:
    """One request to seal an effect's identity at the recipient."""

    effect_id: UUID
    effect_key: str | None
    idempotency_key: UUID
    timeout_s: float
    contract: Contract
    body: bytes | None = None
    """The stored payload, if it can be read."""

    def sealed(self) -> SealAnswer:
        """It never acted and never will."""
        return Sealed()

    def already_acted(self, result: bytes = b"", *, recipient_ref: str | None = None) -> SealAnswer:
        """It acted before the seal."""
        return AlreadyActed(result[:RESULT_BYTES_MAX], recipient_ref)

    def inconclusive(self, detail: str = "") -> SealAnswer:
        """The seal got no usable answer; it is asked for again."""
        return Inconclusive(detail)


def parse_retry_after(headers: Mapping[str, str]) -> float | None:
    """Return the seconds that a ``Retry-After`` header asks for, as a number or as an HTTP date.

    A date is compared with the response's ``Date`` header, so that clock skew does not matter.
    """
    text = headers.get("retry-after", "")
    if re.fullmatch(r"\s*[0-9]{1,18}\s*", text):
        return float(text)
    until_s = _parse_http_date(text)
    if until_s is None:
        return None
    now_s = _parse_http_date(headers.get("date", "")) or SystemClock().wall_ms() / 1000
    return max(0.0, until_s - now_s)


def _parse_http_date(text: str) -> float | None:
    try:
        parsed = parsedate_to_datetime(text)
        return parsed.replace(tzinfo=parsed.tzinfo or UTC).timestamp()
    except (ValueError, OverflowError):
        return None
