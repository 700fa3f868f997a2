"""An operator's decision about the calls that were never committed."""

from __future__ import annotations

from collections.abc import Sequence

from sqlalchemy import RowMapping

from landed.base.errors import ConfigurationError
from landed.base.task_errors import ActionRejectedError, HandlingError, RetryTransactionError
from landed.db.connections.connection import AppConnection
from landed.incidents import held_calls
from landed.ops.audit import Action
from landed.runtime.functions.registry import Registry
from landed.runtime.transactions.causes import Cause, Tx
from landed.runtime.transactions.uncommitted_calls import Enqueuers


def resolve(
    db: AppConnection,
    registry: Registry | None,
    action: Action,
    rows: Sequence[RowMapping],
    verb: str,
) -> list[str]:
    """Enqueue or discard the calls of locked rows, in their order. Return why any stay in their incident."""
    resolved, obstacles = [], []
    for row in sorted(rows, key=lambda row: row["subject_id"]):
        obstacle = None if verb == "discard" else _enqueue(db, registry, row)
        if obstacle is None:
            resolved.append(row["subject_id"])
        else:
            obstacles.append(obstacle)
    held_calls.close(db, resolved, by=action.actor, note=action.reason)
    return obstacles


def _enqueue(db: AppConnection, registry: Registry | None, row: RowMapping) -> str | None:
    if registry is None:
        raise ActionRejectedError("This resolution needs your application. Pass --app MODULE:APP.")
    if (call := held_calls.parse(row["description"])) is None:
        return "The call cannot be decrypted. Check LANDED_ENCRYPTION_KEYS."
    if (enqueue := registry.section(Enqueuers).get((call.kind, call.function))) is None:
        return f"This version does not have {call.function}. Deploy one that does, or discard the call."
    # A restore may have lost an earlier decision, and with it an effect that was then sent.
    cause = Cause(kind="local", id=row["subject_id"], since_us=row["opened_at"])
    try:
        with db.conn.begin_nested():
            enqueue(Tx(db, cause=cause), call)
    except RetryTransactionError:
        raise
    except ActionRejectedError as e:
        return str(e)
    except (ConfigurationError, HandlingError, KeyError, TypeError) as e:
        return f"{call.function} cannot be enqueued, because later raises {type(e).__name__}."
    return None
