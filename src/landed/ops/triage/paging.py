"""Delivers pages to the application's ``on_incident`` functions. ``incidents/alerts.py`` decides when."""

from __future__ import annotations

import asyncio
import copy
import inspect
import logging
import sys
from collections.abc import Callable
from functools import partial
from typing import Any, Final, cast

import msgspec

from landed.base.redaction import prepare_error
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.incidents import alerts
from landed.incidents.kinds import IncidentKind
from landed.ops.error_texts import hiding_messages
from landed.ops.triage.listing import IncidentList, Json
from landed.outbox.publisher import Publisher
from landed.outbox.sinks import Delivered, NotDelivered, OutgoingMessage, SendResult
from landed.queue.dispatch.overdue import OverdueThreads
from landed.runtime.functions.options import FunctionLimits
from landed.runtime.runtime import Runtime
from landed.runtime.worker_context import WorkerContext

_LOG: Final = logging.getLogger("landed.alerts")


def create_alert_publisher(context: WorkerContext) -> Publisher:
    """Build the worker loop of the queue ``alert``. It retries a page for as long as its group is open."""
    hooks = cast("list[IncidentHook]", context.registry.incident_hooks)
    return Publisher(
        context.database,
        queue=alerts.QUEUE,
        sink=_PageSink(context.database, hooks),
        owner=context.worker,
        rng=context.rng,
        on_event=context.on_event,
        limits=FunctionLimits(retries=sys.maxsize),
    )


class IncidentHook:
    """One ``on_incident`` function."""

    def __init__(self, runtime: Runtime, function: Callable[[Json], Any]) -> None:
        self.name = getattr(function, "__name__", "")
        self.module: str = getattr(function, "__module__", None) or ""
        self._runtime = runtime
        self._function = function
        self._threads = OverdueThreads()

    async def call(self, incident: Json, page_id: int) -> None:
        """Call the function, on a thread if it is a ``def``."""
        if inspect.iscoroutinefunction(self._function):
            returned = self._function(incident)
        else:
            call = partial(
                self._runtime.framework.call_in_context, "on_incident", self._function, incident
            )
            returned = await self._threads.call("on_incident", page_id, call)
        if inspect.isawaitable(returned):  # also an `async def` under a synchronous decorator
            await self._runtime.framework.await_in_context("on_incident", returned)


class _PageSink:
    def __init__(self, database: Database, hooks: list[IncidentHook]) -> None:
        self._database = database
        self._hooks = {f"{index}.{hook.name}": hook for index, hook in enumerate(hooks)}

    async def send(self, message: OutgoingMessage) -> SendResult:
        alert = msgspec.json.decode(message.data, type=alerts.Alert)
        began_us = await self._database.transact(partial(alerts.begin_examination, alert=alert))
        members = await self._find_open(alert.group)
        page = await self._database.transact(
            lambda db: alerts.start_page(db, alert, message.message_id, began_us, members)
        )
        if page is None:
            return Delivered({})
        if not self._hooks:
            fields = {name: getattr(alert, name) for name in ("kind", "severity", "owner")}
            fields |= {"cause": page.incident_ids[0], "others": len(page.incident_ids) - 1}
            _LOG.warning("%s %s", alert.kind, msgspec.json.encode(fields).decode())
            await self._database.transact(partial(alerts.record_accepted, page=page, hook="log"))
            return Delivered({"log": _LOG.name})
        incident = await self._database.read(partial(_describe, page=page))
        if incident is None:
            return NotDelivered("its newest incident has just closed")
        names = [name for name in self._hooks if name not in page.accepted_by]
        results = await asyncio.gather(*(self._call(name, page, incident) for name in names))
        return next(filter(None, results), Delivered({}))

    async def _find_open(self, group: str) -> list[alerts.Member]:
        """Remove a group's closed incidents in short transactions, and return the others."""
        while True:
            members = await self._database.read(partial(alerts.list_members, group=group))
            closed = [member.incident_id for member in members if not member.is_open]
            for start in range(0, len(closed), alerts.REMOVED_MAX):
                ids = closed[start : start + alerts.REMOVED_MAX]
                remove = partial(alerts.remove_closed, group=group, incident_ids=ids)
                await self._database.transact(remove)
            if not closed or len(members) < alerts.EXAMINED_MAX:
                return [member for member in members if member.is_open]

    async def _call(self, name: str, page: alerts.Page, incident: Json) -> NotDelivered | None:
        try:
            await self._hooks[name].call(copy.deepcopy(incident), page.id)
            await self._database.transact(partial(alerts.record_accepted, page=page, hook=name))
        except Exception as e:  # noqa: BLE001  # it must not affect the other hooks
            error = prepare_error(e)
            _LOG.warning(
                "An alert has failed, and will be retried: %s", error
            )  # it opens no incident
            return NotDelivered(error)
        return None

    async def close(self) -> None:
        pass


@hiding_messages()
def _describe(db: AppConnection, page: alerts.Page) -> Json | None:
    """Return a page's newest incident as a hook receives it, or ``None`` if that has closed."""
    newest, *others = page.incident_ids
    incident_list = IncidentList(db)
    entry = incident_list.get_open(newest)
    if entry is None:
        return None
    if entry["kind"] == IncidentKind.UNKNOWN_REQUEST:  # a caller may be personal data
        entry["details"] = []
    elif entry["count"] > 1:
        entry = incident_list.with_details(entry)
    # A pager shows no card.
    status = entry["status_code"] and f"status {entry['status_code']}"
    if names := [name for name in (entry["function"], entry["provider"], status) if name]:
        entry["summary"] += f" ({', '.join(names)})"
    if others:
        noun = "incident is" if len(others) == 1 else "incidents are"
        entry["summary"] += f", and {len(others):,} related {noun} open"
    # A timeline's tracebacks may quote a payload, so viewing it is audited.
    return {**entry, "timeline": None, "others": len(others)}
