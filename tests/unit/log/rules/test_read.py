"""What filters select (rules R5, R6)."""

from __future__ import annotations

from uuid import UUID

import pytest

from landed.log.ids import ClientId, UserId
from landed.log.model import Batch, Event, ReadFilters
from landed.log.model.requests import has_event_conditions, select, selects_batch, selects_event

A, B = ClientId(UUID(int=1)), ClientId(UUID(int=2))
USER, STRANGER = UserId(UUID(int=3)), UserId(UUID(int=4))

EVENT = Event(20, 30, None, 40, 5, 6, b"")
BATCH = Batch(2, A, USER, 10, (EVENT, Event(21, 31, None, 41, 7, 6, b"")))


@pytest.mark.parametrize(
    ("filters", "is_selected"),
    [
        (ReadFilters(), True),
        (ReadFilters(include_client=A), True),
        (ReadFilters(include_client=B), False),
        (ReadFilters(exclude_client=A), False),
        (ReadFilters(exclude_client=B), True),
        (ReadFilters(include_user=USER), True),
        (ReadFilters(include_user=STRANGER), False),
        (ReadFilters(exclude_user=USER), False),
        (ReadFilters(exclude_user=STRANGER), True),
        (ReadFilters(min_server_ms=10, max_server_ms=10), True),
        (ReadFilters(min_server_ms=11), False),
        (ReadFilters(max_server_ms=9), False),
    ],
)
def test_batch_level_read_filters_select_or_omit_a_whole_batch(
    filters: ReadFilters, is_selected: bool
) -> None:
    assert selects_batch(filters, BATCH) is is_selected
    assert select(filters, BATCH) == (BATCH if is_selected else None)
    assert has_event_conditions(filters) is False


def test_a_batch_without_a_user_fails_the_include_user_filter_and_passes_the_exclude_user_filter() -> (
    None
):
    without = BATCH._replace(user_id=None)
    assert selects_batch(ReadFilters(include_user=USER), without) is False
    assert selects_batch(ReadFilters(exclude_user=USER), without) is True


@pytest.mark.parametrize("name", ["client_seq", "event_seq", "event_ms"])
def test_minimum_and_maximum_event_filters_are_inclusive(name: str) -> None:
    value = getattr(EVENT, name)
    for low, high, is_selected in (
        (value, value, True),
        (value + 1, None, False),
        (None, value - 1, False),
        (None, value, True),
        (value, None, True),
        (value - 1, value + 1, True),
    ):
        filters = ReadFilters()._replace(**{f"min_{name}": low, f"max_{name}": high})
        assert selects_event(filters, EVENT) is is_selected
        assert has_event_conditions(filters) is True


def test_an_event_type_filter_selects_only_the_listed_types_and_an_empty_list_selects_all() -> None:
    assert selects_event(ReadFilters(include_types=(5, 9)), EVENT) is True
    assert selects_event(ReadFilters(include_types=(6,)), EVENT) is False
    assert selects_event(ReadFilters(include_types=()), EVENT) is True
    assert has_event_conditions(ReadFilters(include_types=())) is False
    assert has_event_conditions(ReadFilters(include_types=(5,))) is True


def test_event_filters_remove_non_matching_events_and_omit_a_batch_left_empty() -> None:
    assert select(ReadFilters(include_types=(5,)), BATCH) == BATCH._replace(events=(EVENT,))
    assert select(ReadFilters(include_types=(5,), min_client_seq=21), BATCH) is None
    assert select(ReadFilters(include_client=B, include_types=(5,)), BATCH) is None
