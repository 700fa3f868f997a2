"""``FlowStatus``: what an application reads of a flow, and the wait for its end."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import Any, Literal, NamedTuple, cast
from uuid import UUID

from landed.base import blocking
from landed.base.errors import Rejected
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import reporting_unavailability
from landed.effects.waiting import retry_during_outage
from landed.flows import store
from landed.flows.enqueuing import FlowKey
from landed.flows.results import ValueType, decode_results
from landed.runtime.runtime import Runtime

FlowState = Literal["running", "stalled", "succeeded", "rejected", "cancelled", "abandoned"]


@dataclass(frozen=True, slots=True, kw_only=True)
class FlowStatus[R]:
    """The state of one flow, as ``get`` and ``wait`` return it.

    Attributes:
        key: The flow's key as a string.
        state: ``running``, ``stalled`` (it is failing, and continues after a fix),
            ``succeeded``, ``rejected``, ``cancelled``, or ``abandoned`` (an operator has stopped it, so it
            may be half done).
        steps: The names of its steps so far. That of a ``wait_for`` is its signal's.
        value: The function's return value, if the flow has succeeded.
        error: The exception that has ended it, if it was rejected or cancelled.

    After an erasure or the retention period, ``value`` and ``error`` are ``None``.
    """

    key: str
    state: FlowState
    steps: list[str]
    value: R | None = None
    error: Rejected | None = None


class _AwaitedFlow(NamedTuple):
    flow_id: UUID


def read_status(key: FlowKey, value_type: ValueType, db: AppConnection) -> FlowStatus[Any] | None:
    """Return a flow's status, or ``None`` if it does not exist."""
    if (flow := store.find(db.conn, key.to_id(db))) is None:
        return None
    names, is_failing = store.read_progress(db.conn, flow.flow_id)
    state = "stalled" if flow.state == store.RUNNING and is_failing else flow.state
    status = partial(FlowStatus[Any], key=key.key, state=cast("FlowState", state), steps=names)
    match decode_results(flow.outcome):
        case [result] if result.rejection is not None:
            return status(error=result.rejection.rebuild())
        case [result]:
            return status(value=value_type.decode(result))
        case _:
            return status()


async def wait_for_flow(
    runtime: Runtime, key: FlowKey, value_type: ValueType, timeout_s: float
) -> FlowStatus[Any]:
    """Return a flow's status once it has ended, or after the timeout."""

    def read(db: AppConnection) -> tuple[FlowStatus[Any], _AwaitedFlow]:
        if (status := read_status(key, value_type, db)) is None:
            raise key.missing()
        return status, _AwaitedFlow(key.to_id(db))

    async def find_unfinished(subjects: list[Any]) -> set[_AwaitedFlow]:
        ids = [subject.flow_id for subject in subjects]
        running_ids = await runtime.database.read(lambda db: store.find_running(db.conn, ids))
        return set(map(_AwaitedFlow, running_ids))

    async def wait_and_read() -> FlowStatus[Any]:
        if runtime.run_queue is not None:  # a test without a worker
            await runtime.run_queue(None)
        else:
            await runtime.waiters.get().wait(subject, find_unfinished, deadline=deadline)
        status, _ = await runtime.database.read(read)
        return status

    deadline = blocking.now_s() + timeout_s
    with reporting_unavailability():
        status, subject = await retry_during_outage(lambda: runtime.database.read(read), deadline)
        if status.state not in ("running", "stalled") or not timeout_s:
            return status
        if runtime.run_queue is None and not blocking.is_blocking():
            await runtime.framework.before_async_wait()
        return await retry_during_outage(wait_and_read, deadline)
