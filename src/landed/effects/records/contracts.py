"""Contracts as they were when effects were bound to them: by digest, never changed."""

from __future__ import annotations

from sqlalchemy import Connection, select

from landed.effects.database.session import AppConnection, insert_into
from landed.effects.database.tables import contracts
from landed.effects.declaring.registry import Registry
from landed.effects.rules.contract import Contract, contract_of
from landed.shared.errors import ConfigurationError


def register(db: AppConnection, recipient: str, contract: Contract) -> bytes:
    """Remember a contract, once; returns its digest."""
    digest = contract.digest()
    db.conn.execute(
        insert_into(db.conn, contracts)
        .values(
            digest=digest,
            recipient=recipient,
            declaration=contract.declaration(),
            registered_at=db.now,
        )
        .on_conflict_do_nothing()
    )
    return digest


def load(conn: Connection, digest: bytes) -> Contract | None:
    """The contract with a digest, if it was ever registered here."""
    declaration = conn.execute(
        select(contracts.c.declaration).where(contracts.c.digest == digest)
    ).scalar()
    return None if declaration is None else contract_of(declaration)


def load_all(conn: Connection) -> dict[bytes, Contract]:
    """Every contract that an effect may still be bound to, by digest."""
    rows = conn.execute(select(contracts.c.digest, contracts.c.declaration))
    return {row.digest: contract_of(row.declaration) for row in rows}


def register_all(db: AppConnection, registry: Registry) -> None:
    """Store the application's contracts, and load the earlier ones that open effects are bound to."""
    own = [(effect.recipient, effect.contract) for effect in registry.effect_types.values()]
    for recipient, contract in dict.fromkeys([*registry.recipients.items(), *own]):
        register(db, recipient, contract)
    try:
        registry.contracts.update(load_all(db.conn))
    except ValueError as e:
        raise ConfigurationError(
            f"A stored contract was written by a newer version of Landed ({e}). Upgrade Landed."
        ) from None
