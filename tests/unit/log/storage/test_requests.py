"""Asking an engine: one request, or many behind one future."""

from __future__ import annotations

from landed.log.model import AggregateMissing, Appended, GetDetails
from landed.log.storage.interface import submit_all, submit_request
from tests.conformance.suite.trial import key, write
from tests.unit.log.storage.scripted import open_scripted


async def test_submitting_a_list_of_log_requests_returns_their_responses_in_request_order() -> None:
    writer, _ = await open_scripted()
    results = await submit_all(writer, [write(key(1), 1), GetDetails(key(2)), write(key(1), 2)])
    assert results == [Appended((1,)), AggregateMissing(key(2)), Appended((2,))]
    await writer.close()


async def test_submitting_an_empty_list_of_log_requests_returns_an_empty_list() -> None:
    writer, _ = await open_scripted()
    assert await submit_all(writer, []) == []
    await writer.close()


async def test_cancelling_the_future_of_a_submitted_write_does_not_cancel_the_write() -> None:
    writer, _ = await open_scripted()
    submit_request(writer, write(key(1), 1)).cancel()
    submit_all(writer, [write(key(1), 2)]).cancel()
    assert await submit_request(writer, write(key(1), 3)) == Appended((3,))
    await writer.close()
