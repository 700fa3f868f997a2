"""Trimming of typed aggregates, which is allowed only if the remaining events give the same state.

A snapshot cannot replace trimmed events, because it is ignored after a change to the class. Each
checked trim is recorded, so that an aggregate that was trimmed in any other way fails to load.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from landed._internal.errors import ConfigurationError, Rejected
from landed.log.aggregates.base import attributes_of, build_empty, replay
from landed.log.aggregates.records import Address, Names, event_of, read_remaining
from landed.log.aggregates.values import find_difference
from landed.log.client.base import Log
from landed.log.ids import AggregateKey
from landed.log.model import Batch, Event, Part, Trim, Write

_TIMEOUT_S: Final = 10.0
_EVENTS_MAX: Final = 1_000
"""Events per write."""


async def trim_history(
    log: Log, names: Names, address: Address, history: Sequence[Batch], keep_from: int
) -> None:
    """Remove the versions before ``keep_from``. ``history`` is all that the aggregate has up to it.

    Raises:
        Rejected: The aggregate has no such version.
        ConfigurationError: The events of version ``keep_from`` do not restore the whole state.
        LandedError: The log failed. Retry the call.
    """
    if not history or history[-1].version != keep_from:
        detail = f"The {address.kind._name} has no version {keep_from}."
        raise Rejected("not_found", detail, status=404)
    _check_restores_state(address, history)
    key = names.key_of(address)

    async def append(to: AggregateKey, events: Sequence[Event]) -> None:
        part = Part(to, tuple(events), None, True, False)
        await log.write(Write(names.client_id, (part,)), timeout_s=_TIMEOUT_S)

    # Erasure finds stored responses through the events, so it needs another way to those of these.
    ids = (one.event_id for batch in history[:-1] for one in batch.events if one.event_id)
    requests = {AggregateKey(key.org, key.type, id) for id in ids}
    mentions = [event_of(request, b"") for request in sorted(requests)]
    for at in range(0, len(mentions), _EVENTS_MAX):
        await append(names.mentions(key), mentions[at : at + _EVENTS_MAX])
    await append(names.trims(key), [event_of(key, b"%d" % keep_from)])
    await log.trim(Trim(key, keep_from, names.client_id), timeout_s=_TIMEOUT_S)


async def is_checked_trim(log: Log, names: Names, key: AggregateKey, first_version: int) -> bool:
    """Return whether ``trim_history`` has found that a replay may start at ``first_version``."""
    batches = await read_remaining(log, names.trims(key))
    return any(int(batch.events[0].value) == first_version for batch in batches)


def _check_restores_state(address: Address, history: Sequence[Batch]) -> None:
    def rebuild(batches: Sequence[Batch]) -> dict[str, object]:
        state = build_empty(address.kind, address.id)
        replay(state, batches)
        return attributes_of(state)

    whole, cause = rebuild(history), None
    try:
        difference = find_difference(whole, rebuild(history[-1:]))
    except Exception as e:  # noqa: BLE001  # the application's method needs earlier events
        difference, cause = "its state", e
    if difference is not None:
        raise ConfigurationError(
            f"{address.kind._name} {address.id!r} would lose {difference} without the events before "
            f"version {history[-1].version}, so nothing was trimmed. Record an event that sets the whole "
            "state, such as carried_forward(balance), and keep the history from its version."
        ) from cause
