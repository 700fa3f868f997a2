"""The guarantees that a service publishes, and the contract that a sender builds from them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from landed._internal.idempotency_key import KEY_LENGTH_MAX
from landed.effects.contracts import (
    Contract,
    Expiry,
    Fence,
    KeySupport,
    Lookup,
    PayloadEquality,
    SameKey,
    StatusMap,
    StoredErrors,
    Tombstone,
)
from landed.effects.models import Finality
from landed.idempotency.problems import STATUS_OF, Code

WELL_KNOWN: Final = "/.well-known/landed-api"
_VERSION: Final = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Capabilities:
    """The idempotency guarantees that a service publishes, such as how long it stores responses.

    Clients read them to decide when a retry is safe. Times are in seconds.
    """

    key_retention_s: float
    """How long a retry receives the full stored response.

    After that, it is still not executed again.
    """
    success: tuple[int, ...] = (200, 201)
    """The statuses that indicate success. They are sent only after the commit."""
    rejections: tuple[int, ...] = ()
    """The stored statuses that prove that the request had no effect and never will."""
    has_fence: bool = True
    """Whether the routes enforce ``Landed-Fence``. ``landed.run`` does, and ``@landed.once`` cannot."""
    has_tombstone: bool = True
    has_lookup: bool = True
    expiry_tolerance_s: float | None = 5.0
    """The maximum error of the service's clock, or ``None`` if deadlines are not enforced."""
    timeout_s: float = 30.0


def describe(capabilities: Capabilities) -> dict[str, Any]:
    """Convert a service's idempotency guarantees to the JSON document that its clients fetch.

    The document is served at ``/.well-known/landed-api``.
    """
    return {
        "version": _VERSION,
        "key": {"header": "Idempotency-Key", "retention_s": capabilities.key_retention_s},
        "success": list(capabilities.success),
        "rejections": list(capabilities.rejections),
        "lookup": {"consistency": "strong"} if capabilities.has_lookup else None,
        "fence": {"header": "Landed-Fence", "key_first": True} if capabilities.has_fence else None,
        "tombstone": {"retention_s": None} if capabilities.has_tombstone else None,
        "expiry": (
            None
            if capabilities.expiry_tolerance_s is None
            else {"header": "Landed-Expires", "tolerance_s": capabilities.expiry_tolerance_s}
        ),
        "statuses": {code.value: status for code, status in STATUS_OF.items()},
        "timeout_s": capabilities.timeout_s,
    }


def contract_from(document: Mapping[str, Any], *, source: str) -> Contract:
    """Convert the document that ``landed.fastapi.key_router`` publishes to a ``Contract`` for calling that service.

    A contract tells the client how the service handles idempotency keys and what its status codes
    mean. See rule K14 in docs/development/rules.

    Args:
        document: The parsed response of ``/.well-known/landed-api``.
        source: Where and when the document was fetched. It is recorded in the contract.

    Raises:
        ValueError: The document's version is missing or unsupported.
    """
    if document.get("version") != _VERSION:
        raise ValueError(
            f"The document has version {document.get('version')!r}, but only version {_VERSION} "
            "is supported."
        )
    statuses = document["statuses"]
    expiry, fence, lookup = document["expiry"], document["fence"], document["lookup"]
    return Contract(
        source=source,
        key=KeySupport(
            header=document["key"]["header"],
            same_key=SameKey.REPLAYS,
            payload_equality=PayloadEquality.REJECTED,
            retention_s=document["key"]["retention_s"],
            length_max=KEY_LENGTH_MAX,
        ),
        statuses=StatusMap(
            success=tuple(map(str, document["success"])),
            is_success_durable=True,
            rejections=tuple(map(str, document["rejections"])),
            not_executed=(str(statuses[Code.EXPIRED]),),
            in_flight=(
                str(statuses[Code.KEY_IN_USE]),
                str(statuses[Code.TEMPORARILY_UNAVAILABLE]),
            ),
            key_conflict=(str(statuses[Code.KEY_REUSED]),),
            gone=(str(statuses[Code.TOMBSTONED]),),
        ),
        # Under `run`, a resend recovers. Under `once`, it is harmless and gets a 500 again.
        stores_errors=StoredErrors.NONE,
        lookup=None
        if lookup is None
        else Lookup(lag_s=0.0, absence=Finality.EXPIRY if expiry else Finality.NONE),
        fence=None
        if fence is None
        else Fence(
            header=fence["header"],
            rejected_by=(int(statuses[Code.FENCED]),),
            is_key_consulted_first=bool(fence["key_first"]),
        ),
        tombstone=None if document["tombstone"] is None else Tombstone(),
        expiry=None
        if expiry is None
        else Expiry(header=expiry["header"], tolerance_s=expiry["tolerance_s"]),
        timeout_s=document["timeout_s"],
        retry_window_s=document["key"]["retention_s"] / 2,
    )
