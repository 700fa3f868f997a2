"""What handling events again would do: found by doing it, and keeping nothing."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import partial
from typing import Any, NamedTuple
from uuid import UUID

from sqlalchemy import Connection, select
from sqlalchemy.orm import Session

from landed.effects.database.session import read, transact
from landed.effects.database.tables import effects as effect_rows
from landed.effects.declaring.events import ReceivedEvent
from landed.effects.records import effects
from landed.effects.transactions.kept_open import KeptOpen
from landed.effects.transactions.tx import Tx
from landed.webhooks.declaring.registry import Handler
from landed.webhooks.handling.events import StoredEvent, event_of, stored_rows
from landed.webhooks.handling.in_session import InSession, try_in_session
from landed.webhooks.records import runs
from landed.webhooks.replays.again import HandledEvents, chosen_handlers
from landed.webhooks.replays.backfill import RunContext


class Foreseen(NamedTuple):
    """What handling events again would do."""

    events: int
    effects: tuple[str, ...]
    """Those that would be new, as ``refund/77``."""
    failures: tuple[str, ...]
    """What functions raise, with the event's id."""


class _TakenBackError(Exception):
    """Ends the transaction of an event that was only tried."""


class DryRun:
    """Calls the functions for each event, up to the end of their transaction, and keeps nothing.

    Args:
        run_context: what runs need.
        plan: of the run.
    """

    def __init__(self, run_context: RunContext, plan: runs.RunPlan) -> None:
        self._run_context = run_context
        self._plan = plan
        self._effects: dict[str, None] = {}
        self._failures: list[str] = []

    async def run(self, source: HandledEvents) -> Foreseen:
        """Try all events."""
        engine, registry = self._run_context.engine, self._run_context.registry
        name = self._plan.selection.get("handler")
        for receipt_id in source.read(0, source.total):
            row = (await asyncio.to_thread(read, engine, partial(_stored, receipt_id)))[receipt_id]
            for handler in chosen_handlers(
                registry, self._plan.namespace, row.type, row.schema_version, name
            ):
                try:
                    await self._try(handler, event_of(row, registry, handler))
                except _TakenBackError:
                    continue
                except Exception as e:  # noqa: BLE001  # of the program: what it raises is the finding
                    text = f"{row.event_id}: {handler.name}: {type(e).__name__}: {e}"
                    self._failures.append(text[:500])
        return Foreseen(source.total, tuple(self._effects), tuple(self._failures))

    async def _try(self, handler: Handler, event: ReceivedEvent[Any]) -> None:
        context = self._run_context.ledger_context
        since = UUID(int=context.new_id().int >> 80 << 80)

        def begin(conn: Connection, session: Session | None = None) -> Tx:
            cause = effects.Cause(kind="receipt", id=str(event.receipt_id), handler=handler.name)
            registry = self._run_context.registry
            return Tx(context.on(conn), registry, cause=cause, event=event, session=session)

        def work(conn: Connection) -> None:
            tx = begin(conn)
            with KeptOpen(conn):
                handler.function(tx, event)
                tx.flush()
            self._note_effects(conn, since)
            raise _TakenBackError

        if isinstance(handler.function, InSession):
            look = partial(self._note_effects, since=since)
            await try_in_session(handler.function, begin, event, look)
        else:
            await asyncio.to_thread(transact, self._run_context.engine, work, is_durable=False)

    def _note_effects(self, conn: Connection, since: UUID) -> None:
        new = select(effect_rows.c.effect_type, effect_rows.c.effect_key).where(
            effect_rows.c.effect_id >= since
        )
        self._effects.update(
            {f"{row.effect_type}/{row.effect_key}": None for row in conn.execute(new)}
        )


def _stored(receipt_id: UUID, conn: Connection) -> Mapping[UUID, StoredEvent]:
    return stored_rows(conn, [receipt_id])
