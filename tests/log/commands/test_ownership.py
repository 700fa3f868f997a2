"""Searching the log for the event that has used a client sequence."""

from __future__ import annotations

from uuid import UUID

import pytest

from demo.banking.domain import Accounts
from landed.log.commands.catch_up import ForeignEvent, OwnEvent, Unwritten, find_owner, find_request
from landed.log.errors import ReadFailedError, TrimmedError
from landed.log.ids import AggregateKey, ClientId, EventId
from landed.log.model import Batch, Event, Page, Read

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
SERVICE, OTHER_CLIENT = ClientId(UUID(int=10)), ClientId(UUID(int=11))
OWN_ID, OTHER_ID = EventId(UUID(int=20)), EventId(UUID(int=21))


def _batch(
    version: int, client_seq: int, event_id: EventId | None, *, by: ClientId = SERVICE
) -> Batch:
    event = Event.new(1, b'{"AmountCents":5}', client_seq=client_seq, event_id=event_id)
    return Batch(version, by, None, 1_000 * version, (event,))


class Script:
    """Responds to each read with the next item."""

    def __init__(self, *responses: Page | Exception) -> None:
        self._responses = list(responses)
        self.reads: list[Read] = []

    async def page(self, read: Read) -> Page:
        self.reads.append(read)
        response = self._responses.pop(0)
        if isinstance(response, Exception):
            raise response
        return response

    async def owner(self, client_seq: int = 7) -> object:
        return await find_owner(
            self.page,
            KEY,
            client_seq=client_seq,
            client_id=SERVICE,
            event_id=OWN_ID,
            domain=Accounts(),
        )

    def from_versions(self) -> list[int]:
        return [read.filters.from_version for read in self.reads]


def _page(*batches: Batch, then: int | None = None) -> Page:
    return Page(batches, then)


async def test_finding_an_event_by_client_sequence_filters_the_read_by_client_id_and_that_sequence():
    script = Script(_page())
    assert await script.owner() == Unwritten()
    filters = script.reads[0].filters
    assert (filters.include_client, filters.min_client_seq, filters.max_client_seq) == (
        SERVICE,
        7,
        7,
    )
    assert filters.from_version == 1


@pytest.mark.parametrize("event_id", [OTHER_ID, None])
async def test_finding_an_event_by_client_sequence_attributes_a_different_event_id_to_another_request(
    event_id: EventId | None,
) -> None:
    assert await Script(_page(_batch(4, 7, event_id))).owner() == ForeignEvent()


async def test_finding_an_event_by_client_sequence_skips_other_events_if_the_server_ignores_filters():
    noise = [_batch(1, 7, OTHER_ID, by=OTHER_CLIENT), _batch(2, 6, OWN_ID), _batch(3, 8, OTHER_ID)]
    assert await Script(_page(*noise)).owner() == Unwritten()


async def test_finding_an_event_by_client_sequence_continues_past_empty_pages() -> None:
    script = Script(_page(then=10), _page(then=20), _page(_batch(25, 7, OWN_ID)))
    assert isinstance(await script.owner(), OwnEvent)
    assert script.from_versions() == [1, 10, 20]


async def test_finding_an_event_by_client_sequence_raises_if_pagination_does_not_advance() -> None:
    with pytest.raises(ReadFailedError):
        await Script(_page(then=10), _page(then=10)).owner()


async def test_finding_an_event_by_client_sequence_restarts_at_the_first_remaining_version_after_a_trim():
    script = Script(TrimmedError(requested=1, first_version=5), _page(_batch(7, 7, OWN_ID)))
    assert isinstance(await script.owner(), OwnEvent)
    assert script.from_versions() == [1, 5]


async def test_finding_an_event_by_client_sequence_reports_no_event_after_a_second_trim() -> None:
    script = Script(
        TrimmedError(requested=1, first_version=6), TrimmedError(requested=6, first_version=8)
    )
    assert await script.owner() == Unwritten()
    assert script.from_versions() == [1, 6]


async def test_looking_up_a_client_sequences_event_finds_none_if_a_trimmed_error_has_no_first_version():
    script = Script(TrimmedError(requested=1, first_version=None))
    assert await script.owner() == Unwritten()


async def test_searching_the_log_for_a_commands_event_starts_one_second_before_the_given_server_time():
    script = Script(_page(_batch(3, 2, OTHER_ID), _batch(4, 3, OWN_ID)))
    found = await find_request(
        script.page,
        KEY,
        client_ids=frozenset({SERVICE}),
        event_id=OWN_ID,
        since_ms=50_000,
        domain=Accounts(),
    )
    assert found is not None
    assert found.version == 4
    filters = script.reads[0].filters
    assert (filters.min_server_ms, filters.include_client) == (49_000, SERVICE)
