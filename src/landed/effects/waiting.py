"""Waiting for the result of an effect, without holding a database connection."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Coroutine
from contextlib import nullcontext
from functools import partial
from typing import Any, Final, NamedTuple
from uuid import UUID

from sqlalchemy import false, select, true

from landed.base import blocking
from landed.base.errors import ConfigurationError, StorageError
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import reporting_unavailability
from landed.db.connections.failures import is_outage
from landed.db.schema.tables import effects, tasks
from landed.effects.rules.states import TERMINAL, EffectState
from landed.effects.store.records import effect_queue
from landed.effects.store.views import EffectView, is_not_terminal, view_by_key
from landed.queue.store.tasks import HANDLE_QUEUE
from landed.runtime.functions.tenants import choose_tenant
from landed.runtime.runtime import Runtime
from landed.runtime.transactions.causes import is_in_managed_transaction

DEFAULT_WAIT_S: Final = 10.0
_IDLE_WAIT_S: Final = 2.0
"""The age of an effect after which a thread waits for it by default only while it is being sent."""
_IDLE_CHECK_S: Final = 0.5
_OUTAGE_PAUSE_S: Final = 0.25


class AwaitedEffect(NamedTuple):
    """What a caller waits for."""

    effect_id: UUID
    includes_done: bool


async def wait_for_effect(
    runtime: Runtime,
    identity: tuple[str, str, str, str | None],
    *,
    timeout_s: float | None,
    includes_done: bool,
) -> tuple[EffectView, bool]:
    """Wait for an effect. Return its last state, and whether it has finished.

    ``identity`` is its API, name, key and tenant. With ``includes_done``, the effect has finished
    only when its ``done`` functions have finished too.

    Without ``timeout_s``, a blocked thread stops early if the effect is queued or between attempts.
    During a provider's outage, full waits would take all of a server's threads.
    """
    frees_thread = timeout_s is None and blocking.is_blocking()
    age_s = 0.0

    def read(db: AppConnection) -> tuple[EffectView, bool]:
        nonlocal age_s
        effect = view_by_key(db, *identity, with_result=True)
        if effect is None:
            raise LookupError(
                f"{identity[1]} has no committed effect with the key {identity[2]!r}. Commit the "
                f"transaction that calls {identity[1]}.later before you wait."
            )
        if frees_thread:
            age_s = (db.now_us() - effect.created_at) / 1_000_000
        subject = AwaitedEffect(effect.effect_id, includes_done)
        return effect, effect.state in TERMINAL and not _select_unfinished([subject], db)

    async def find_unfinished(subjects: list[Any]) -> set[AwaitedEffect]:
        return await runtime.database.read(partial(_select_unfinished, subjects))

    async def wait_and_read() -> tuple[EffectView, bool]:
        subject = AwaitedEffect(effect.effect_id, includes_done)
        until = deadline
        if frees_thread:
            until = min(deadline, blocking.now_s() + max(_IDLE_WAIT_S - age_s, _IDLE_CHECK_S))
        await runtime.waiters.get().wait(subject, find_unfinished, deadline=until)
        return await runtime.database.read(read)

    deadline = blocking.now_s() + (DEFAULT_WAIT_S if timeout_s is None else timeout_s)
    with reporting_unavailability():
        effect, is_finished = await retry_during_outage(
            lambda: runtime.database.read(read), deadline
        )
    if not is_finished and runtime.run_queue is not None:  # a test without a worker
        await runtime.run_queue(effect_queue(effect.api))
        if includes_done:
            await runtime.run_queue(HANDLE_QUEUE)
        return await runtime.database.read(read)
    if not is_finished and not blocking.is_blocking():
        await runtime.framework.before_async_wait()
    try:
        while not is_finished and blocking.now_s() < deadline:
            is_idle = effect.state is not EffectState.SENDING and effect.state not in TERMINAL
            if frees_thread and is_idle and age_s >= _IDLE_WAIT_S:
                break
            effect, is_finished = await retry_during_outage(wait_and_read, deadline)
    except StorageError as e:
        if not is_outage(e):  # otherwise the effect was last seen in progress, as after any timeout
            raise
    return effect, is_finished


async def retry_during_outage[R](call: Callable[[], Awaitable[R]], deadline: float) -> R:
    """Return the result of ``call``, and repeat it until ``deadline`` while the database is unavailable."""
    while True:
        try:
            return await call()
        except StorageError as e:
            if not is_outage(e) or blocking.now_s() + _OUTAGE_PAUSE_S >= deadline:
                raise
        await blocking.sleep(_OUTAGE_PAUSE_S)


def _select_unfinished(subjects: list[AwaitedEffect], db: AppConnection) -> set[AwaitedEffect]:
    ids = {subject.effect_id for subject in subjects}
    running = select(effects.c.effect_id, false()).where(
        effects.c.effect_id.in_(ids), is_not_terminal(effects.c.state)
    )
    in_done = select(tasks.c.cause_id, true()).where(tasks.c.cause_id.in_(ids))
    unfinished: set[AwaitedEffect] = set()
    for effect_id, is_in_done in db.conn.execute(running.union_all(in_done)):
        unfinished.add(AwaitedEffect(effect_id, includes_done=True))
        if not is_in_done:
            unfinished.add(AwaitedEffect(effect_id, includes_done=False))
    return unfinished & set(subjects)


def check_no_transaction(name: str) -> None:
    """Raise ``ConfigurationError`` if the call ``name`` would hold a connection while it waits."""
    if is_in_managed_transaction():
        raise ConfigurationError(
            f"{name} waits for another system, but Landed's transaction is open here. Wait in the "
            "route, after `landed.run(...)` has returned."
        )


def block_on[R](
    runtime: Runtime, name: str, tenant: str | None, call: Callable[[], Coroutine[Any, Any, R]]
) -> R:
    """Run ``call``, the async method ``name`` of an effect, and block this thread until it returns."""
    blocking.reject_running_loop(name)
    if runtime.framework.has_implicit_transaction(include_tests=not runtime.is_in_harness):
        raise ConfigurationError(
            f"{name}_sync waits for another system, and a transaction is open. Call it after the "
            "commit, outside atomic(). With ATOMIC_REQUESTS, decorate the view with "
            "@transaction.non_atomic_requests. In a test, use harness_sync."
        )
    runtime.framework.before_wait()
    # Inside a test's event loop, Django's `connection` is another object, which has no tenant.
    with nullcontext() if runtime.tenants is None else choose_tenant(runtime.tenants, tenant):
        return runtime.block_on(call())
