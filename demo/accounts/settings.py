"""How one replica of the account service is set up. All replicas but for ``replica`` alike."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from uuid import UUID

import msgspec

from landed.log.aggregates import FINGERPRINT_VERSION, RetryPolicy, ServiceIdentity
from tests.simulation.fleet.bank.domain import ACCOUNT, ORG


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """One replica's configuration."""

    identity: ServiceIdentity
    policy: RetryPolicy = field(default_factory=RetryPolicy)
    replica: str = "accounts"
    names: Mapping[UUID, str] = field(default_factory=dict)
    """What accounts are called; also listed before anything is written to them."""
    caller_header: str | None = None
    """The header in which an authenticating proxy names the caller."""
    is_key_required: bool = False
    projection: str | None = None
    """The URL of the PostgreSQL database in which replicas share states and answers; None: each
    keeps its own, in memory."""
    overwrite_config: bool = False
    """Write these settings into that database although it holds others."""

    @property
    def backend(self) -> str:
        """``memory`` or ``postgres``."""
        return "memory" if self.projection is None else "postgres"

    @property
    def shared(self) -> dict[str, object]:
        """What replicas on one database must agree on, or answers are lost between them."""
        return {
            "clientId": str(self.identity.client_id),
            "windowSeconds": self.policy.window_s,
            "marginSeconds": self.policy.window_margin_s,
            "fingerprintVersion": FINGERPRINT_VERSION,
        }

    @property
    def digest(self) -> str:
        """Equal on two replicas exactly if they treat requests alike."""
        alike = {
            **self.shared,
            "backend": self.backend,
            "otherClientIds": sorted(str(one) for one in self.identity.other_client_ids),
            "callerHeader": (self.caller_header or "").lower(),
            "accounts": f"{ORG}/{ACCOUNT}",
        }
        return hashlib.sha256(msgspec.json.encode(alike)).hexdigest()[:16]

    def info(self) -> dict[str, object]:
        """What ``GET /api/info`` says."""
        return {
            "backend": self.backend,
            "clientId": self.identity.client_id,
            "windowSeconds": self.policy.window_s,
            "replica": self.replica,
            "fingerprintVersion": FINGERPRINT_VERSION,
            "configDigest": self.digest,
        }


def parse_names(data: bytes) -> dict[UUID, str]:
    """Read a names file: a JSON object from account id to name.

    Raises:
        ValueError: it is something else.
    """
    return msgspec.json.decode(data, type=dict[UUID, str])
