"""The identity of a writing service, and the mapping from idempotency keys to event ids."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final
from uuid import UUID, uuid5

from landed.shared.errors import ConfigurationError
from landed.shared.ids import ClientId, EventId, dashed_uuid

_EVENT_IDS: Final = UUID("0b3d9c1e-5a57-4f0e-9c35-6d8f2b7a41c8")
"""The UUIDv5 namespace for string keys.

It must never change or depend on configuration, because retries of old requests would then execute
again.
"""


@dataclass(frozen=True, slots=True)
class ServiceIdentity:
    """The client id of a service, shared by all replicas and stable across restarts (rule S4).

    Generate the id once and put it in your configuration. An id that changes on restart causes
    duplicate writes.
    """

    client_id: ClientId
    other_client_ids: frozenset[ClientId] = frozenset()
    """Previous or upcoming client ids of this service.

    Requests written under them are recognized, but their sequences are ignored. To change the
    client id, add the new id here on every replica before any replica writes under it.
    """

    @classmethod
    def from_config(
        cls, client_id: str | UUID, *, other_client_ids: Iterable[str | UUID] = ()
    ) -> ServiceIdentity:
        """Create an identity from UUIDs or their string forms.

        Raises:
            ConfigurationError: An id is not a UUID, or is the nil UUID.
        """
        current = _client_id(client_id)
        others = frozenset(_client_id(one) for one in other_client_ids)
        return cls(current, others - {current})

    @property
    def own(self) -> frozenset[ClientId]:
        """All client ids of this service."""
        return self.other_client_ids | {self.client_id}

    def event_id_of(self, key: str, *, scope: str = "") -> EventId:
        """Return the event id for an idempotency key. It is the same on every replica.

        Without a scope, a key that is a hyphenated UUID is used directly. Any other key is hashed
        to a UUIDv5, independently of the client id. Pass the authenticated caller as ``scope`` so
        that callers cannot read each other's results.

        Raises:
            ValueError: The key is empty or the nil UUID.
        """
        if not key:
            raise ValueError("The idempotency key must not be empty.")
        named = dashed_uuid(key)
        if named is not None:
            if not named.int:
                raise ValueError("The idempotency key must not be the nil UUID.")
            if not scope:
                return EventId(named)
            key = str(named)
        return EventId(uuid5(_EVENT_IDS, f"{scope}\0{key}"))


def _client_id(text: str | UUID) -> ClientId:
    try:
        parsed = text if isinstance(text, UUID) else UUID(text)
    except ValueError:
        raise ConfigurationError(f"The client id must be a UUID, not {text!r}.") from None
    if not parsed.int:
        raise ConfigurationError(
            "The client id must not be the nil UUID. Generate one with `uuidgen`."
        )
    return ClientId(parsed)
