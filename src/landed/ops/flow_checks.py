"""The replay of all running flows, by which ``landed doctor`` finds those that a release would stall."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final
from uuid import UUID

from sqlalchemy import select
from sqlalchemy.exc import SQLAlchemyError

from landed.base.redaction import prepare_error
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.db.schema.tables import flows, tasks
from landed.db.statements import select_page
from landed.flows import store
from landed.flows.definition import FlowFunction
from landed.flows.turn import Flows, check_flow
from landed.ops.flow_queries import IS_RUNNING
from landed.runtime.functions.registry import Registry

PAGE: Final = 200
"""The flows of one transaction."""
_VALUES: Final = re.compile(r"""(?<=[ (])'(?:[^'\\]|\\.)*'|\d+""")
"""The keys and numbers in which the messages of one mistake differ."""


@dataclass(slots=True)
class StallingFlows:
    """The running flows of one function whose replays raise the same error."""

    function: str
    error: str
    """That of the oldest one."""
    is_known: bool
    """Whether this error already stalls them, so that the release makes nothing worse."""
    count: int = 0

    def describe(self) -> str:
        """Return the sentences for an operator."""
        noun = "flow" if self.count == 1 else "flows"
        verb = "does not repair" if self.is_known else "would stall"
        state = "stalled" if self.is_known else "running"
        return f"This version {verb} {self.count:,} {state} {noun} of {self.function}. {self.error}"


def check_running(database: Database, registry: Registry) -> list[StallingFlows]:
    """Replay every running flow with this release's functions. This blocks, and writes nothing."""
    groups: dict[tuple[str, str, bool], StallingFlows] = {}
    for name, definition in sorted(registry.section(Flows).items()):
        after: Sequence[Any] | None = None
        while True:
            after, errors = database.read_sync(partial(_check_page, definition, after))
            for error, is_known in errors:
                group = StallingFlows(name, error, is_known)
                groups.setdefault((name, _VALUES.sub("", error), is_known), group).count += 1
            if after is None:
                break
    return list(groups.values())


def _check_page(
    definition: FlowFunction[..., Any], after: Sequence[Any] | None, db: AppConnection
) -> tuple[Sequence[Any] | None, list[tuple[str, bool]]]:
    """Return the start of the next page, and each error with whether it already stalls its flow."""
    running = select(*flows.c["created_at", "flow_id"]).where(
        flows.c.function == definition.name, IS_RUNNING
    )
    page = db.conn.execute(select_page(running, after, PAGE, key_length=2)).all()
    rows = store.read_rows(db.conn, [row.flow_id for row in page])
    errors: dict[UUID, str] = {}
    for flow in filter(None, (rows.get(row.flow_id) for row in page)):
        try:
            check_flow(definition, db, flow)
        except SQLAlchemyError:
            raise
        except Exception as e:  # noqa: BLE001  # any exception of the function would fail its turn
            errors[flow.flow_id] = prepare_error(e)
    turns = select(*tasks.c["cause_id", "last_error"]).where(
        tasks.c.cause_id.in_(errors), store.IS_STALLING
    )
    known = {(id, error) for id, error in db.conn.execute(turns)}
    running_ids = store.find_running(db.conn, errors)  # a flow may have ended during its replay
    found = [(error, (id, error) in known) for id, error in errors.items() if id in running_ids]
    return page[-1] if len(page) == PAGE else None, found
