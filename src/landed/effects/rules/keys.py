"""The idempotency keys that an effect sends to its API."""

from __future__ import annotations

from typing import Final
from uuid import UUID

from landed.base.fingerprint import digest_parts

EFFECT_KEY_CHARS_MAX: Final = 512
"""The longest key of an effect. Longer values belong in its other arguments."""


def idempotency_key(
    installation: str, api: str, function: str, effect_key: str, tenant: str | None = None
) -> UUID:
    """Return the idempotency key that is sent with an effect, as a hash of the arguments.

    The same arguments always give the same key. After a restore, see ``key_in_epoch``.

    Args:
        installation: The id of this Landed installation. It keeps apart applications that share a
            API account.
        api: The API's name.
        function: The effect's name. It keeps a charge apart from a refund of the same order.
        effect_key: The application's own key for the effect, such as an order id.
        tenant: The effect's tenant, if the application has tenants.
    """
    parts = [installation, api, function, effect_key]
    if tenant:
        parts.append(tenant)
    return _uuid_from_digest(digest_parts(b"landed-effect-1", *(part.encode() for part in parts)))


def key_after(rejected: UUID) -> UUID:
    """Derive a new idempotency key from that of a rejected effect, so that it can be retried.

    With the old key, the API might only replay its rejection.
    """
    return _uuid_from_digest(digest_parts(b"landed-effect-again-1", rejected.bytes))


def key_in_epoch(key: UUID, epoch: str) -> UUID:
    """Derive the idempotency key to send for an effect that was enqueued after a restore."""
    return _uuid_from_digest(digest_parts(b"landed-effect-restored-1", key.bytes, epoch.encode()))


def _uuid_from_digest(digest: bytes) -> UUID:
    number = int.from_bytes(digest[:16], "big")
    # Set the RFC 9562 version (8, custom) and variant. UUID() accepts version 8 only from 3.14.
    number = number & ~(0xF << 76) | 8 << 76
    number = number & ~(0x3 << 62) | 2 << 62
    return UUID(int=number)
