"""The connection and the transaction in which an application's session writes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from sqlalchemy import Connection, Engine, RootTransaction, delete, table
from sqlalchemy.orm import Session, SessionTransaction

TASK_TX: Final = "landed.tx"
"""The key in ``session.info`` of a task's transaction, which Landed commits."""
COMMITTED: Final = "landed.committed"
"""The key in ``session.info`` once that transaction is committed."""


_A_WRITE: Final = delete(table("landed_meta"))
"""Not an INSERT, which the routing session in SQLAlchemy's manual sends to the replica."""


def write_bind(
    session: Session, mapper: Any = None, get_bind: Callable[..., Engine | Connection] | None = None
) -> Engine | Connection:
    """Return where a session sends its writes. It may send its reads to a replica."""
    was_flushing = session._flushing
    session._flushing = True  # a routing session checks this flag to choose the primary
    try:
        choose_bind = get_bind or session.get_bind
        return choose_bind(mapper=mapper, clause=_A_WRITE)
    finally:
        session._flushing = was_flushing


def is_flushing(session: Session) -> bool:
    """Return whether a session is in the middle of a flush."""
    return session._flushing


def write_connection(session: Session) -> Connection:
    """Return the connection for a session's writes, and begin its transaction if necessary."""
    return session.connection(bind_arguments={"bind": write_bind(session)})


def is_joined(session: Session) -> bool:
    """Return whether the session may have joined a connection's transaction, which outlives ``close()``."""
    can_outlive = session.join_transaction_mode in ("conditional_savepoint", "rollback_only")
    if not can_outlive or not isinstance(bind := write_bind(session), Connection):
        return False
    outer = session.get_transaction()
    _, transaction, is_owner, _ = (outer and outer._connections.get(bind)) or (None,) * 4
    return not (is_owner and isinstance(transaction, RootTransaction) and transaction.is_active)


def innermost_transaction(session: Session) -> SessionTransaction | None:
    """Return a session's current savepoint, or else its transaction."""
    return session.get_nested_transaction() or session.get_transaction()


def is_within(candidate: SessionTransaction | None, transaction: SessionTransaction) -> bool:
    """Return whether ``candidate`` is ``transaction`` or one of its savepoints."""
    while candidate is not None and candidate is not transaction:
        candidate = candidate.parent
    return candidate is not None
