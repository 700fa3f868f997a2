"""A replica's configuration. All settings except ``replica`` must be the same on every replica."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final
from uuid import UUID

import msgspec

from demo.banking.domain import ACCOUNT, ORG
from landed.log import RetryPolicy, ServiceIdentity

FINGERPRINT_VERSION: Final = 1
"""Raise it when the fingerprint of a request changes, so that replicas notice the difference."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """One replica's configuration."""

    identity: ServiceIdentity
    policy: RetryPolicy = field(default_factory=RetryPolicy)
    replica: str = "accounts"
    names: Mapping[UUID, str] = field(default_factory=dict)
    """Account names. These accounts are listed even before they have events."""
    caller_header: str | None = None
    """The header in which an authenticating proxy names the caller."""
    is_key_required: bool = False
    projection: str | None = None
    """The URL of the PostgreSQL database for a shared projection, or ``None`` for an in-memory one.
    """
    overwrite_config: bool = False
    """Whether to overwrite different settings that are stored in that database."""

    @property
    def backend(self) -> str:
        """``memory`` or ``postgres``."""
        return "memory" if self.projection is None else "postgres"

    @property
    def shared(self) -> dict[str, object]:
        """The settings that replicas on one database must share.

        Otherwise stored results could be missed.
        """
        return {
            "clientId": str(self.identity.client_id),
            "windowSeconds": self.policy.window_s,
            "marginSeconds": self.policy.window_margin_s,
            "fingerprintVersion": FINGERPRINT_VERSION,
        }

    @property
    def digest(self) -> str:
        """A digest that is equal on two replicas only if they treat requests identically."""
        alike = {
            **self.shared,
            "backend": self.backend,
            "otherClientIds": sorted(str(one) for one in self.identity.other_client_ids),
            "callerHeader": (self.caller_header or "").lower(),
            "accounts": f"{ORG}/{ACCOUNT}",
        }
        return hashlib.sha256(msgspec.json.encode(alike)).hexdigest()[:16]

    def info(self) -> dict[str, object]:
        """The response body of ``GET /api/info``."""
        return {
            "backend": self.backend,
            "clientId": self.identity.client_id,
            "windowSeconds": self.policy.window_s,
            "replica": self.replica,
            "fingerprintVersion": FINGERPRINT_VERSION,
            "configDigest": self.digest,
        }


def parse_names(data: bytes) -> dict[UUID, str]:
    """Parse a names file, a JSON object that maps account ids to names.

    Raises:
        ValueError: The file has another format.
    """
    return msgspec.json.decode(data, type=dict[UUID, str])
