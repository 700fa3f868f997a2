"""A writer against the naive model of the rules: held, failed and settled flushes, small caches."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from random import Random

import pytest

from landed._internal.errors import StorageError
from landed.log.ids import AggregateKey
from landed.log.limits import Limits
from landed.log.model import (
    AggregateClosed,
    AggregateMissing,
    Appended,
    BelowFirstVersion,
    Deleted,
    Details,
    GetDetails,
    LogResponse,
    Mutation,
    NoEvents,
    Page,
    Read,
    ReadFilters,
    TrimBeyondEnd,
    Trimmed,
    Unknown,
    Write,
)
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import submit_request
from tests.conformance.suite.trial import A, part
from tests.unit.log.rules.changes import KEYS, long_history
from tests.unit.log.rules.model import Model
from tests.unit.log.storage.scripted import ScriptedStore, open_scripted

JUMP_MAX = 6
LIMITS = replace(Limits(), client_seq_jump_max=JUMP_MAX)


async def assert_readers_see(writer: GroupCommitWriter, durable: Model, key: AggregateKey) -> None:
    lives = durable.lives(key)
    details = await submit_request(writer, GetDetails(key))
    read = await submit_request(writer, Read(key))
    if not lives:
        assert details == read == AggregateMissing(key)
        return
    last = lives[-1]
    assert isinstance(details, Details)
    assert (details.version, details.event_seq, details.is_deleted) == (
        last.batches[-1].version,
        last.batches[-1].event_seqs[-1],
        last.deleted is not None,
    )
    if last.deleted is not None:
        assert read == AggregateMissing(key)
        return
    if last.first_version > 1:
        assert read == BelowFirstVersion(1, last.first_version)
    page = await submit_request(writer, Read(key, ReadFilters(last.first_version)))
    assert isinstance(page, Page)
    read_back = [
        (b.version, b.client_id, [(e.client_seq, e.event_seq) for e in b.events])
        for b in page.batches
    ]
    expected = [
        (b.version, b.client, list(zip(b.seqs, b.event_seqs, strict=True)))
        for b in last.batches
        if b.version >= last.first_version
    ]
    assert read_back == expected


def rests_on_flight(result: object, change: Mutation, model: Model) -> bool:
    """Whether the writer may defer the response until the changes in flight have completed (W19)."""
    in_flight = [each.change for each in model.accepted if not each.is_durable]
    named = {
        part.key if hasattr(part, "key") else part
        for each in in_flight
        for part in (each.parts if hasattr(each, "parts") else (each,))
    }
    mine = {part.key for part in change.parts} if hasattr(change, "parts") else {change.key}
    is_soft = isinstance(result, (AggregateClosed, AggregateMissing, TrimBeyondEnd)) or result == ()
    return is_soft and not isinstance(result, Write) and bool(named & mine)


async def run(history: list[Mutation | int | None], limits: Limits) -> int:
    """Play a history; a number flushes all that is in flight, None makes that flush fail."""
    store = ScriptedStore(limits)
    writer, _ = await open_scripted(limits, store=store)
    model = Model(JUMP_MAX)
    pending: list[tuple[asyncio.Future[LogResponse], object]] = []
    checked = 0
    writer.gate.hold()
    for step in [*history, 1]:
        if isinstance(step, int) or step is None:
            assert await submit_request(writer, Write(A, (part(KEYS[0]),))) == NoEvents(KEYS[0]), (
                "all are validated"
            )
            if step is None and any(not each.is_durable for each in model.accepted):
                writer.gate.fails_next = StorageError("made to fail")
            writer.gate.release()
            results = [await result for result, _ in pending]
            for result, (_, expected) in zip(results, pending, strict=True):
                assert result == (expected if step is not None else Unknown(_detail(result)))
            if step is None:
                model.roll_back()
            else:
                model.settle(len(model.accepted))
            pending.clear()
            for key in KEYS:
                await assert_readers_see(writer, model.durable(), key)
            writer.gate.hold()
            continue
        before = list(model.accepted)
        expected = model.take(step)
        admitted = len(model.accepted) > len(before)
        if not admitted and rests_on_flight(expected, step, model):
            model.accepted = before
            continue  # deferred: its eventual response has requirements of its own
        result = submit_request(writer, step)
        if not admitted:
            assert await result == (Trimmed() if expected == () else expected)
            checked += 1
        elif isinstance(step, Write):
            pending.append((result, Appended(expected)))  # type: ignore[arg-type]
        else:
            pending.append((result, Trimmed() if hasattr(step, "keep_from") else Deleted()))
    writer.gate.release()
    await writer.close()
    return checked


def _detail(result: object) -> str:
    assert isinstance(result, Unknown), result
    return result.detail


@pytest.mark.parametrize(
    "limits",
    [LIMITS, replace(LIMITS, cached_heads_max=0, cached_sequences_max=0)],
    ids=["warm", "cold"],
)
async def test_the_log_writer_agrees_with_a_reference_model_over_random_histories(
    limits: Limits,
) -> None:
    checked = 0
    for seed in range(30):
        checked += await run(long_history(Random(seed).randrange(2**32), steps=50), limits)
    assert checked > 300, "most rejections are compared"
