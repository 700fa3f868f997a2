"""``fold_page`` returns the new state and cursor together with the responses to store."""

from __future__ import annotations

from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st

from demo.banking.domain import Accounts, account_key
from landed.log.errors import UndecodableEventError
from landed.log.ids import ClientId, EventId
from landed.log.model import Batch, Event
from landed.log.projections.base import (
    FoldedPage,
    OwnWrites,
    VersionGap,
    View,
    fold_page,
    from_snapshot,
)
from tests.log.commands.scenarios.snapshots import SNAPSHOT, SnapshotAccounts

ACCOUNT = UUID(int=3)
KEY = account_key(ACCOUNT)
SERVICE, OLD, OTHER_CLIENT = (ClientId(UUID(int=n)) for n in (10, 11, 12))
OWN_WRITES = OwnWrites(SERVICE, frozenset({SERVICE, OLD}), life_ms=100_000)
FRESH = View(KEY, 0, 0, 0, 0, 0, None)


def _id(number: int) -> EventId:
    return EventId(UUID(int=100 + number))


def _batch(
    version: int, *, by: ClientId = SERVICE, seq: int | None = None, ms: int = 0, cents: int = 5
) -> Batch:
    event = Event.new(
        1,
        b'{"AmountCents":%d}' % cents,
        client_seq=version if seq is None else seq,
        event_id=_id(version),
    )
    return Batch(version, by, None, ms, (event,))


def _fold(
    batches: list[Batch], view: View[int] = FRESH, event_id: EventId | None = None
) -> FoldedPage[int]:
    folded = fold_page(view, batches, domain=Accounts(), own_writes=OWN_WRITES, event_id=event_id)
    assert isinstance(folded, FoldedPage)
    return folded


def test_only_events_with_the_current_client_id_advance_the_projections_client_sequence() -> None:
    batches = [_batch(1, seq=3), _batch(2, by=OTHER_CLIENT, seq=900), _batch(3, by=OLD, seq=800)]
    assert _fold(batches).step.client_seq == 3


def test_a_stored_command_results_lifetime_is_measured_by_the_logs_event_timestamps() -> None:
    batches = [_batch(1, ms=0), _batch(2, ms=60_000), _batch(3, ms=99_999), _batch(4, ms=100_000)]
    lifetimes = {e.event_id: e.life_ms for e in _fold(batches).step.entries}
    assert lifetimes == {_id(2): 60_000, _id(3): 99_999, _id(4): 100_000}


def test_a_stored_command_results_expiry_uses_the_newest_log_timestamp_the_projection_has_seen():
    view = FRESH._replace(newest_ms=70_000)
    (entry,) = _fold([_batch(1, ms=10_000)], view).step.entries
    assert entry.life_ms == 40_000


def test_out_of_order_server_timestamps_do_not_extend_a_stored_results_lifetime() -> None:
    batches = [_batch(1, ms=100_400), _batch(2, ms=100_000)]
    lifetimes = [entry.life_ms for entry in _fold(batches).step.entries]
    assert lifetimes == [100_000, 99_600]
    alone = _fold([_batch(1, ms=400)], FRESH._replace(newest_ms=0)).step.entries[0]
    assert alone.life_ms == 100_000


def test_folding_returns_the_result_of_the_requested_event_id_even_if_it_has_expired() -> None:
    batches = [_batch(1, ms=0), _batch(2, ms=10**9)]
    folded = _fold(batches, event_id=_id(1))
    assert folded.view.recorded is not None
    assert folded.view.recorded.state == 5
    assert [entry.event_id for entry in folded.step.entries] == [_id(2)]


@pytest.mark.parametrize("versions", [[2], [1, 3], [1, 1], [1, 2, 4]])
def test_folding_events_with_a_missing_version_returns_a_version_gap_instead_of_a_state(
    versions: list[int],
) -> None:
    batches = [_batch(version) for version in versions]
    assert isinstance(
        fold_page(FRESH, batches, domain=Accounts(), own_writes=OWN_WRITES, event_id=None),
        VersionGap,
    )


@pytest.mark.parametrize("value", [b"", b"{}", b'{"AmountCents":0}', b'{"AmountCents":"5"}'])
def test_folding_an_undecodable_event_raises(value: bytes) -> None:
    event = Event.new(1, value, client_seq=1, event_id=None)
    with pytest.raises(UndecodableEventError):
        _fold([Batch(1, SERVICE, None, 0, (event,))])


@pytest.mark.slow
@given(st.lists(st.integers(0, 300_000), min_size=1, max_size=30), st.data())
def test_projecting_events_in_two_steps_gives_the_same_state_as_in_one(
    stamps: list[int], data: st.DataObject
) -> None:
    batches = [_batch(n, ms=ms, cents=n) for n, ms in enumerate(stamps, 1)]
    cut = data.draw(st.integers(0, len(batches)))
    whole = _fold(batches)
    first = _fold(batches[:cut])
    second = _fold(batches[cut:], first.view)
    assert second.view._replace(recorded=None) == whole.view._replace(recorded=None)
    # Folding in several pages may extend a response's lifetime, but never shortens it.
    longest = {e.event_id: e for e in (*first.step.entries, *second.step.entries)}
    for entry in whole.step.entries:
        assert longest[entry.event_id].life_ms >= entry.life_ms
        assert longest[entry.event_id].recorded == entry.recorded


def _snapshot(version: int, balance: int) -> Batch:
    event = Event.new(SNAPSHOT, b"%d" % balance, client_seq=1, event_id=None)
    return Batch(version, OTHER_CLIENT, None, 0, (event,))


def test_a_projection_resumes_after_a_trim_only_if_the_first_remaining_event_is_a_snapshot():
    view = FRESH._replace(version=2, state=99, client_seq=2)
    start = from_snapshot(view, [_snapshot(7, 50)], domain=SnapshotAccounts())
    assert start == view._replace(version=6, state=0)
    assert from_snapshot(view, [_batch(7)], domain=SnapshotAccounts()) is None
    assert from_snapshot(view, [_snapshot(7, 50)], domain=Accounts()) is None
    assert from_snapshot(view, [], domain=SnapshotAccounts()) is None
