"""Pure functions that fold batches into a state, shared by all projections."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Generic, NamedTuple, TypeVar

from landed.aggregates.projections.answer_lifetime import choose_result, life_left_ms
from landed.aggregates.projections.interface import (
    Advance,
    Domain,
    RecordedResult,
    ResultEntry,
    SnapshotDomain,
    View,
)
from landed.log.rules import Batch, Event
from landed.shared.ids import AggregateKey, ClientId, EventId

S = TypeVar("S")


class OwnWrites(NamedTuple):
    """The client ids of this service, and the lifetime of its stored results."""

    client_id: ClientId
    """The current client id. Only its batches advance the client sequence."""
    all_ids: frozenset[ClientId]
    """The current, previous and upcoming ids. Only their batches yield own results (rule S3)."""
    life_ms: float
    """The retry window plus its margin, in milliseconds."""


class Folded(NamedTuple, Generic[S]):
    """The result of folding one page."""

    step: Advance[S]
    """The update to store in the projection."""
    view: View[S]
    """The resulting view.

    It includes the request's result if that was found, regardless of its age.
    """


class VersionGap(NamedTuple):
    """A page that does not continue from the cursor, which indicates a different history."""

    expected: int
    found: int


def fold_page(
    view: View[S],
    batches: Sequence[Batch],
    *,
    domain: Domain[S],
    own_writes: OwnWrites,
    event_id: EventId | None,
) -> Folded[S] | VersionGap:
    """Fold consecutive batches into a view, or return the version gap that prevents it.

    Args:
        view: The starting state.
        batches: The batches from ``view.version + 1`` onwards.
        domain: Applies the events.
        own_writes: This service's client ids.
        event_id: A request to search for, or None.

    Raises:
        UndecodableEventError: The domain cannot decode an event.
    """
    state, version, client_seq = view.state, view.version, view.client_seq
    newest_ms = max([view.newest_ms, *(batch.server_ms for batch in batches)])
    entries: dict[EventId, ResultEntry[S]] = {}
    found: RecordedResult[S] | None = None
    for batch in batches:
        if batch.version != version + 1:
            return VersionGap(version + 1, batch.version)
        version = batch.version
        life_ms = life_left_ms(
            batch_ms=batch.server_ms, newest_ms=newest_ms, life_ms=own_writes.life_ms
        )
        is_own = batch.client_id in own_writes.all_ids
        has_result = life_ms > 0 or (is_own and _has(batch, event_id))
        states: dict[EventId, S] = {}
        for event in batch.events:
            state = domain.fold(state, event, view.key)
            if has_result and event.event_id is not None:
                states[event.event_id] = state
        if batch.client_id == own_writes.client_id:
            client_seq = max(client_seq, *(event.client_seq for event in batch.events))
        for request_id, after in states.items():
            derived = fingerprint_in(batch.events, request_id, view.key, domain)
            recorded = RecordedResult(
                after,
                version,
                derived and bytes(derived),
                other_writer=None if is_own else batch.client_id,
            )
            if request_id in entries:
                recorded = choose_result(entries[request_id].recorded, recorded)
            if life_ms > 0:
                entries[request_id] = ResultEntry(request_id, recorded, life_ms)
            if request_id == event_id:
                found = recorded if found is None else choose_result(found, recorded)
    step = Advance(
        view.key, view.version, state, version, client_seq, newest_ms, tuple(entries.values())
    )
    if found is None:
        found = view.recorded
    elif view.recorded is not None:
        found = choose_result(view.recorded, found)
    after_page = View(view.key, state, version, client_seq, view.client_seq_floor, newest_ms, found)
    return Folded(step, after_page)


def from_snapshot(view: View[S], batches: Sequence[Batch], *, domain: Domain[S]) -> View[S] | None:
    """Return the view from which to fold a trimmed aggregate.

    Returns None if the first remaining batch does not start with a snapshot event. A snapshot does
    not record earlier requests, so never trim a request whose retry window is still open.
    """
    if not batches or not batches[0].events or not isinstance(domain, SnapshotDomain):
        return None
    if not domain.is_snapshot(batches[0].events[0]):
        return None
    return view._replace(state=domain.initial(view.key), version=batches[0].version - 1)


def fingerprint_in(
    events: Iterable[Event], event_id: EventId, key: AggregateKey, domain: Domain[S]
) -> bytes | None:
    """Return a request's fingerprint from the first of its events that provides one."""
    for event in events:
        if event.event_id == event_id:
            fingerprint = domain.fingerprint_of(event, key)
            if fingerprint is not None:
                return fingerprint
    return None


def _has(batch: Batch, event_id: EventId | None) -> bool:
    return event_id is not None and any(event.event_id == event_id for event in batch.events)
