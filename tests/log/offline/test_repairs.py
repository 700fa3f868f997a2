"""A queue detects that it was restored from a backup or cloned, and loses no event."""

from uuid import UUID

import pytest

from landed.base.errors import OutcomeUnknownError
from landed.log.errors import TrimmedError
from landed.log.ids import AggregateKey, EventId
from landed.log.model import ANY, Event, Trim, Write
from landed.log.offline.models import ConfirmedRun, QueuedEvent, Recovered, Run
from landed.log.offline.sender import Contradiction, NotVisible, Regressed, classify_taken
from landed.log.offline.sequences import Sequence, SequencedWriter
from tests.log.commands.scenarios.faulty_log import LoseRequest, LoseResponse
from tests.log.offline.devices import CLIENT, NOTES, OTHERS, Device, device_and_log, stored_events


def entry(seq: int, *, is_attempted: bool = True, event_id: int | None = None) -> QueuedEvent:
    return QueuedEvent(seq, EventId(UUID(int=event_id or seq)), 0, 1, 0, b"", None, is_attempted)


def run(*seqs: int, attempted_seq: int) -> Run:
    return Run(1, NOTES, tuple(entry(seq) for seq in seqs), attempted_seq)


def test_sync_infers_a_restore_from_backup_if_the_log_holds_a_sequence_that_the_queue_never_sent():
    assert classify_taken(run(6, attempted_seq=5), 6, {}) == Regressed(6, "")
    assert classify_taken(run(6, attempted_seq=6), 8, {}) == Regressed(8, "")


def test_sync_infers_a_restore_from_backup_if_the_log_holds_a_different_event_at_a_sent_sequence():
    verdict = classify_taken(run(6, 7, attempted_seq=7), 7, {6: EventId(UUID(int=6)), 7: None})
    assert isinstance(verdict, Regressed)


def test_queued_events_count_as_committed_only_up_to_the_last_one_found_in_the_log():
    sent = run(1, 2, 3, attempted_seq=2)
    assert classify_taken(sent, 2, {}) == NotVisible()
    assert classify_taken(sent, 2, {1: EventId(UUID(int=1))}) == ConfirmedRun(sent, 1)
    assert classify_taken(sent, 2, {2: EventId(UUID(int=2))}) == ConfirmedRun(sent, 2)
    assert classify_taken(run(4, attempted_seq=9), 3, {}) == Contradiction(3)


async def restore_stale_backup(device: Device, log) -> None:
    """Sync four events, and restore a backup that was taken after the second."""
    await device.enqueue("1", "2")
    await device.queue.sync(log)
    backup = device.back_up()
    await device.enqueue("3", "4")
    await device.queue.sync(log)
    device.restore(backup)


async def test_a_queue_restored_from_backup_renumbers_new_events_whose_sequences_are_taken():
    async with device_and_log() as (device, log):
        await restore_stale_backup(device, log)
        assert await device.enqueue("new", "newer") == [3, 4], "the counter went back"
        synced = await device.queue.sync(log)
        assert synced.recovered == Recovered((), ((3, 5), (4, 6)), ())
        assert (synced.landed, synced.left) == (2, 0)
        assert await stored_events(log) == [
            (1, "1"),
            (2, "2"),
            (3, "3"),
            (4, "4"),
            (5, "new"),
            (6, "newer"),
        ]
        assert await device.enqueue("x") == [7]


async def test_a_restored_queue_renumbers_and_resends_an_event_whose_rejection_response_was_lost():
    """The second rejection must not be taken as proof that the first attempt committed."""
    async with device_and_log() as (device, log):
        await device.enqueue("1", "2")
        await device.queue.sync(log)
        backup = device.back_up()
        await device.enqueue("3")
        await device.queue.sync(log)
        device.restore(backup)
        await device.enqueue("new")
        log.on_write(LoseResponse())
        assert (await device.queue.sync(log)).recovered.renumbered == ((3, 4),)
        assert await stored_events(log) == [(1, "1"), (2, "2"), (3, "3"), (4, "new")]


async def test_a_restored_queue_does_not_duplicate_events_that_were_synced_after_its_backup():
    async with device_and_log() as (device, log):
        await device.enqueue("1", "2")
        await device.enqueue("other", key=OTHERS)
        backup = device.back_up()
        await device.enqueue("3")
        await device.queue.sync(log)
        device.restore(backup)
        await device.enqueue("new")
        synced = await device.queue.sync(log)
        assert synced.recovered == Recovered((1, 2, 3), ((4, 5),), ())
        assert await stored_events(log) == [(1, "1"), (2, "2"), (4, "3"), (5, "new")]
        assert await stored_events(log, OTHERS) == [(3, "other")], "it must not be sent again"


async def test_cloned_queues_end_up_with_different_client_ids_and_lose_no_event():
    async with device_and_log() as (device, log):
        await device.enqueue("1")
        await device.queue.sync(log)
        copy = Device()
        copy.restore(device.back_up())
        for n in range(3):
            for one, name in ((device, "a"), (copy, "b")):
                await one.enqueue(f"{name}{n}")
                await one.queue.sync(log)
        assert [value for _, value in await stored_events(log)] == [
            "1",
            "a0",
            "b0",
            "a1",
            "b1",
            "a2",
            "b2",
        ]
        assert device.queue.client_id != copy.queue.client_id
        repairs = len(device.fields_of("offline.regressed") + copy.fields_of("offline.regressed"))
        assert repairs == 2, "each queue detects the clone once"
        identity = copy.queue.client_id
        copy.start()
        assert copy.queue.client_id == identity
        copy.disk.close()


async def test_the_queue_loses_no_event_when_another_writer_uses_its_client_id():
    async with device_and_log() as (device, log):
        await device.enqueue("mine", "mine too")
        foreign_event = Event.new(1, b"not mine", client_seq=2, event_id=UUID(int=9))
        await log.write(Write.to(NOTES, [foreign_event], client_id=CLIENT, expected_version=ANY))
        assert (await device.queue.sync(log)).left == 0
        assert [value for _, value in await stored_events(log)] == ["not mine", "mine", "mine too"]
        assert device.queue.client_id != CLIENT, "a new client id prevents further collisions"


async def test_a_restored_queue_stops_syncing_an_aggregate_if_a_log_trim_hides_a_sent_events_outcome():
    """The event got no response, and the versions that would show its outcome are trimmed."""
    async with device_and_log() as (device, log):
        await restore_stale_backup(device, log)
        await device.enqueue("new")
        log.on_write(LoseRequest())
        await device.queue.sync(log, timeout=0.2)
        await replace_history(log)
        assert (await device.queue.sync(log)).recovered == Recovered((), (), (3,))
        status = await device.queue.status()
        assert [(one.client_seq, one.queued) for one in status.blocked] == [(3, 1)]
        assert await device.enqueue("x", key=OTHERS) == [5], "above everything the log has seen"
        assert (await device.queue.sync(log)).landed == 1


async def test_a_restored_queue_keeps_its_client_id_until_an_event_with_unknown_outcome_is_abandoned():
    """Under a new client id, the log would accept that event again."""
    async with device_and_log() as (device, log):
        await restore_stale_backup(device, log)
        await device.enqueue("may be there")
        log.on_write(LoseRequest())
        await device.queue.sync(log, timeout=0.2)
        await replace_history(log)
        (stuck,) = (await device.queue.sync(log)).recovered.stuck
        await device.queue.sync(log)
        assert device.queue.client_id == CLIENT
        device.store.abandon(stuck, "decided by the user")
        await device.queue.sync(log)
        assert device.queue.client_id != CLIENT


async def test_a_restored_queue_marks_no_event_synced_that_it_cannot_find_in_the_log():
    async with device_and_log() as (device, log):
        backup = device.back_up()
        await device.enqueue("1", "2")
        await device.queue.sync(log)
        device.restore(backup)
        await device.enqueue("new 1", "new 2")
        log.on_write(LoseRequest())
        await device.queue.sync(log, timeout=0.2)
        await replace_history(log)
        synced = await device.queue.sync(log)
        assert (synced.landed, synced.left) == (0, 2)
        (blocked,) = synced.blocked
        assert "the log does not show whether it was committed" in blocked.reason


async def test_resending_an_event_that_was_trimmed_from_the_log_raises_outcome_unknown():
    async with device_and_log() as (_, log):
        writer = SequencedWriter(log, client_id=CLIENT)
        sent = {"sequence": Sequence.from_upstream(1), "event_id": UUID(int=1)}
        await writer.write(NOTES, 1, b"one", **sent)
        await writer.write(
            NOTES, 1, b"two", sequence=Sequence.from_upstream(2), event_id=UUID(int=2)
        )
        await replace_history(log)
        with pytest.raises(OutcomeUnknownError):
            await writer.write(NOTES, 1, b"one", **sent)
        with pytest.raises(TrimmedError):
            await Sequence.from_stream(log, NOTES, client_id=CLIENT, event_id=UUID(int=1))


async def replace_history(log) -> None:
    """Write a snapshot as another client, and trim all earlier events."""
    snapshot = Event.new(9, b"all", client_seq=0, event_id=None)
    write = Write.to(
        NOTES, [snapshot], client_id=UUID(int=5), expected_version=ANY, enforce_sequence=False
    )
    (version,) = (await log.write(write)).versions
    await log.trim(Trim(NOTES, version, CLIENT))


async def test_a_restored_queue_that_first_tries_offline_recovers_for_every_aggregate():
    keys = [AggregateKey(UUID(int=1), UUID(int=2), UUID(int=number)) for number in range(10, 15)]
    async with device_and_log() as (device, log):
        backup = device.back_up()
        for key in keys:
            await device.enqueue("old", key=key)
        await device.queue.sync(log)
        device.restore(backup)
        for key in reversed(keys):
            await device.enqueue("new", key=key)
        log.on_write(*[LoseRequest() for _ in keys])
        synced = await device.queue.sync(log)
        assert (synced.left, synced.blocked) == (0, ())
        for key in keys:
            assert [value for _, value in await stored_events(log, key)] == ["old", "new"]


async def test_a_restored_queue_does_not_resend_an_event_that_was_synced_and_trimmed_after_its_backup():
    """The backup marks the event as unsent, although it was sent later."""
    async with device_and_log() as (device, log):
        await device.enqueue("1")
        backup = device.back_up()
        await device.queue.sync(log)
        await replace_history(log)
        device.restore(backup)
        (blocked,) = (await device.queue.sync(log)).blocked
        assert blocked.is_outcome_unknown
        assert await stored_events(log) == [(0, "all")]


async def test_restoring_the_same_queue_backup_twice_duplicates_no_event():
    async with device_and_log() as (device, log):
        await device.enqueue("1")
        backup = device.back_up()
        await device.enqueue("lost")
        device.store.abandon(1, "so that 2 goes first")
        await device.queue.sync(log)
        for _ in range(2):
            device.restore(backup)
            await device.queue.sync(log)
        assert [value for _, value in await stored_events(log)] == ["lost", "1"]
