"""A group as one message: the same again when it is read, and never too large for the servers."""

from __future__ import annotations

from collections.abc import Sequence
from operator import attrgetter
from uuid import UUID

import pytest

from landed._internal.clock import SystemClock
from landed.log.limits import MIB, Limits
from landed.log.model import NEVER, Appended, TooLarge, Write
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import AggregateState, Staged
from landed.log.storage.jetstream import fit_limits
from landed.log.storage.jetstream.store import (
    GroupMessage,
    decode,
    decode_group,
    encode,
    encode_rows,
)
from landed.log.storage.memory import MemoryStore
from tests.conformance.suite import EngineUnderTest
from tests.conformance.suite.trial import A, delete, key, part, write


class Measured(MemoryStore):
    """Keeps each group as the message that it would be."""

    def __init__(self, limits: Limits) -> None:
        super().__init__(limits, log_id=UUID(int=1))
        self.messages: list[bytes] = []
        self.groups: list[list[Staged]] = []

    def commit(self, group: Sequence[Staged]) -> None:
        first = group[0].position
        message = GroupMessage(bytes(16), "a:10000", first - 1, first, encode_rows(group))
        self.messages.append(encode(message))
        self.groups.append(list(group))
        super().commit(group)


async def measured(limits: Limits) -> tuple[EngineUnderTest, Measured]:
    store = Measured(limits)

    async def opened(limits: Limits) -> GroupCommitWriter:
        writer = GroupCommitWriter(store, limits=limits, clock=SystemClock())
        await writer.open()
        return writer

    trial = EngineUnderTest(opened, limits)
    await trial.start()
    return trial, store


def largest(limits: Limits, kind: str) -> Write:
    """About the largest write of a kind that is taken."""
    room = limits.max_request_size
    if kind == "value":
        return write(key(1), 1, value=b"v" * (room - 300))
    if kind == "events":
        return write(key(1), *range(1, min(16_000, room // 50)), value=b"")
    return Write(A, tuple(part(key(n), 1, value=b"") for n in range(1, min(4_000, room // 130))))


@pytest.mark.parametrize("kind", ["value", "events", "parts"])
async def test_the_largest_group_of_writes_committed_together_fits_one_jetstream_message(
    kind: str,
) -> None:
    """Guards against writes that are taken, and then cannot be committed."""
    limits = fit_limits(Limits(), MIB)
    trial, store = await measured(limits)
    small = [write(key(10_000 + n), 1, value=b"") for n in range(limits.group_writes_max - 1)]
    results = await trial.submit_all([*small, largest(limits, kind)])
    assert {type(result) for result in results} == {Appended}
    assert len(store.messages) == 1, "all of it is one group"
    assert len(store.messages[0]) < MIB - 1024
    too_large = write(key(2), 1, value=b"v" * limits.max_request_size)
    assert isinstance(await trial.ask(too_large), TooLarge)
    await trial.close()


async def test_writes_trims_and_deletes_are_decoded_unchanged_from_their_jetstream_message() -> (
    None
):
    """Guards against nodes whose files differ from the writer's."""
    trial, store = await measured(Limits())
    await trial.land(write(key(1), 1, 2, 7))
    await trial.land(write(key(1), 0, enforce=False))
    await trial.trim(key(1), 2)
    await trial.ask(delete(key(1), recreate=True, go_on=True))
    await trial.land(write(key(1), 9))
    for data, group in zip(store.messages, store.groups, strict=True):
        read = decode_group(decode(data), lambda _key: AggregateState(key(1), NEVER))
        reported = attrgetter("key", "kind", "position", "head", "events", "highest_seq")
        assert list(map(reported, read)) == list(map(reported, group))
    await trial.close()
