"""Each queued event is committed once, in order, with the client sequence that it was saved with."""

import asyncio
from datetime import timedelta

import pytest

from landed.base.errors import OutcomeUnknownError
from landed.log.errors import (
    ConnectFailedError,
    IdentityRejectedError,
    InvalidWriteError,
    NotAllowedError,
    SequenceInFlightError,
    SequenceTakenError,
    VersionConflictError,
)
from landed.log.model import ANY, Delete, DeletePart
from landed.log.offline.models import Blocked, QueueLimits, SendingFaultError
from tests.log.commands.scenarios.faulty_log import (
    DelayApply,
    LoseRequest,
    LoseResponse,
    Pass,
    Respond,
)
from tests.log.offline.devices import CLIENT, NOTES, OTHERS, device_and_log, stored_events
from tests.support.simulated import sim_loop


async def test_three_events_queued_offline_commit_in_order_with_consecutive_sequences():
    async with device_and_log() as (device, log):
        log.is_down = True
        assert await device.enqueue("a", "b", "c") == [1, 2, 3]
        synced = await device.queue.sync(log, timeout=timedelta(seconds=5))
        assert (synced.landed, synced.left, synced.is_in_time) == (0, 3, False)
        log.is_down = False
        synced = await device.queue.sync(log)
        assert (synced.landed, synced.left, synced.is_in_time) == (3, 0, True)
        assert await stored_events(log) == [(1, "a"), (2, "b"), (3, "c")]
        assert len(log.writes) == 1, "all three events share one request"


async def test_sync_writes_with_sequence_enforcement_and_without_an_expected_version():
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        await device.queue.sync(log)
        (write,) = log.writes
        assert write.client_id == CLIENT
        assert write.parts[0].expected_version is ANY
        assert write.parts[0].enforce_sequence
        assert write.parts[0].allow_create


async def test_a_resent_batch_with_added_events_skips_the_committed_events_and_sends_the_rest():
    async with device_and_log() as (device, log):
        await device.enqueue("1", "2", "3")
        log.on_write(LoseResponse())
        await device.queue.sync(log, timeout=0.2)
        device.start()
        await device.enqueue("4", "5")
        log.writes.clear()
        await device.queue.sync(log)
        sent = [[event.client_seq for event in write.parts[0].events] for write in log.writes]
        assert sent == [[1, 2, 3, 4, 5], [4, 5]]
        assert await stored_events(log) == [(n, str(n)) for n in range(1, 6)]


async def test_a_delayed_write_that_overlaps_a_larger_resent_batch_duplicates_no_event():
    async with device_and_log() as (device, log):
        await device.enqueue("1", "2")
        log.on_write(DelayApply(3.0), LoseRequest(), LoseRequest())
        syncing = asyncio.create_task(device.queue.sync(log))
        await asyncio.sleep(0.1)
        await device.enqueue("3")
        await syncing
        await log.wait_for_delayed_writes()
        await device.queue.sync(log)
        assert await stored_events(log) == [(1, "1"), (2, "2"), (3, "3")]


async def test_in_flight_and_unknown_writes_are_resent_with_the_same_sequences():
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        in_flight = SequenceInFlightError(highest_seq=1, attempted_seq=1)
        log.on_write(Respond(in_flight), *[LoseRequest()] * 10)
        await device.queue.sync(log)
        assert {write.parts for write in log.writes} == {log.writes[0].parts}
        assert len(log.writes) == 12
        assert await stored_events(log) == [(1, "a")]


async def test_backoff_grows_to_a_cap_and_resets_when_the_network_returns():
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        log.is_down = True
        syncing = asyncio.create_task(device.queue.sync(log))
        await asyncio.sleep(600)
        pauses = [fields["pause_s"] for fields in device.fields_of("offline.held")]
        assert 0.25 <= pauses[0] <= 0.5
        assert pauses == sorted(pauses[:7]) + pauses[7:], "each longer than the one before"
        assert all(30 <= pause <= 60 for pause in pauses[8:])
        log.is_down = False
        before = sim_loop().time()
        device.queue.connected()
        await syncing
        assert sim_loop().time() - before < 0.1
        assert await stored_events(log) == [(1, "a")]


async def test_a_permanently_rejected_event_blocks_only_its_own_aggregate():
    async with device_and_log() as (device, log):
        await device.enqueue("1", "2", "3")
        await device.enqueue("x", key=OTHERS)
        rejection = InvalidWriteError("no such kind of note", code=2020)

        class RejectingLog:
            def __getattr__(self, name):
                return getattr(log, name)

            async def write(self, write, *, timeout_s=None):
                if any(event.value == b"2" for event in write.parts[0].events):
                    raise rejection
                return await log.write(write, timeout_s=timeout_s)

        synced = await device.queue.sync(RejectingLog())
        assert await stored_events(log) == [(1, "1")]
        assert await stored_events(log, OTHERS) == [(4, "x")]
        (blocked,) = synced.blocked
        assert blocked == Blocked(NOTES, 2, 2020, "no such kind of note", 2, False)
        assert synced.left == 2
        await device.enqueue("4")
        assert (await device.queue.sync(RejectingLog())).landed == 0
        device.start()
        assert (await device.queue.status()).blocked[0].client_seq == 2, (
            "the block survives a restart"
        )
        await device.queue.abandon(2, "the user said so")
        await device.queue.sync(RejectingLog())
        assert await stored_events(log) == [(1, "1"), (3, "3"), (5, "4")]
        assert (await device.queue.status()).abandoned == 1


async def test_sync_resends_an_aggregates_events_after_the_aggregate_is_unblocked():
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        log.on_write(Respond(NotAllowedError("", code=10007)))
        assert len((await device.queue.sync(log)).blocked) == 1
        assert await device.queue.unblock(NOTES)
        assert not await device.queue.unblock(NOTES)
        await device.queue.sync(log)
        assert await stored_events(log) == [(1, "a")]


@pytest.mark.parametrize(
    "rejection", [NotAllowedError("", code=10003), IdentityRejectedError("unknown")]
)
async def test_sync_retries_instead_of_blocking_when_the_server_does_not_recognize_the_device(
    rejection,
):
    """A mistake in the server's configuration must not need an operator at every device."""
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        log.on_write(Respond(rejection))
        assert (await device.queue.sync(log)).blocked == ()
        assert await stored_events(log) == [(1, "a")]


async def test_sync_blocks_the_queued_events_of_an_aggregate_that_was_deleted_from_the_log():
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        await device.queue.sync(log)
        await log.delete(Delete(CLIENT, (DeletePart(NOTES, ANY, False, False),)))
        await device.enqueue("b")
        (blocked,) = (await device.queue.sync(log)).blocked
        assert (blocked.client_seq, blocked.code) == (2, 2006)


@pytest.mark.parametrize("may_read", [True, False])
async def test_sync_looks_up_an_event_with_a_lost_response_before_it_reports_a_rejection(may_read):
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        log.on_write(LoseResponse())
        await device.queue.sync(log, timeout=0.2)
        await device.enqueue("b")

        class RevokedLog:
            def read_all(self, read):
                if not may_read:
                    raise NotAllowedError("not yours", code=10007)
                return log.read_all(read)

            async def write(self, _write, *, timeout_s=None):
                raise NotAllowedError("not yours", code=10007)

        (blocked,) = (await device.queue.sync(RevokedLog())).blocked
        assert (blocked.client_seq, blocked.is_outcome_unknown) == (
            (2, False) if may_read else (1, True)
        )


async def test_sync_raises_on_a_version_conflict_and_keeps_the_event_queued():
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        log.on_write(Respond(VersionConflictError(expected=1, actual=2)))
        with pytest.raises(SendingFaultError):
            await device.queue.sync(log)
        assert (await device.queue.status()).queued == 1


async def test_sync_raises_if_the_log_rejects_a_sequence_as_taken_but_reports_a_lower_highest_sequence():
    async with device_and_log() as (device, log):
        await device.enqueue("a", "b")
        await device.queue.sync(log)
        await device.enqueue("c")
        log.on_write(Respond(SequenceTakenError(highest_seq=2, attempted_seq=3)))
        with pytest.raises(SendingFaultError):
            await device.queue.sync(log)
        assert (await device.queue.status()).queued == 1


async def test_sync_resends_events_one_by_one_if_a_rejection_omits_the_highest_sequence():
    async with device_and_log() as (device, log):
        await device.enqueue("1", "2")
        log.on_write(LoseResponse())
        await device.queue.sync(log, timeout=0.2)
        await device.enqueue("3")

        class LogWithoutHighestSequence:
            def __getattr__(self, name):
                return getattr(log, name)

            async def write(self, write, *, timeout_s=None):
                try:
                    return await log.write(write, timeout_s=timeout_s)
                except SequenceTakenError as taken:
                    raise SequenceTakenError(highest_seq=None, attempted_seq=None) from taken

        log.writes.clear()
        await device.queue.sync(LogWithoutHighestSequence())
        sent = [[event.client_seq for event in write.parts[0].events] for write in log.writes]
        assert sent == [[1, 2, 3], [1], [2, 3], [2], [3]]
        assert await stored_events(log) == [(1, "1"), (2, "2"), (3, "3")]


async def test_sync_batches_are_limited_by_event_count_and_by_bytes():
    limits = QueueLimits(run_events_max=3, run_bytes_max=10)
    async with device_and_log(limits=limits) as (device, log):
        await device.enqueue("1", "2", "3", "4")
        await device.enqueue("a" * 6, "b" * 6, "c" * 40, "d", key=OTHERS)
        await device.queue.sync(log)
        sizes = [(w.parts[0].key, len(w.parts[0].events)) for w in log.writes]
        assert [n for key, n in sizes if key == NOTES] == [3, 1]
        assert [n for key, n in sizes if key == OTHERS] == [1, 1, 1, 1]


async def test_sync_commits_earlier_events_even_if_sending_a_later_event_always_breaks_the_connection():
    async with device_and_log() as (device, log):
        await device.enqueue("1", "2", "large", "4")
        for _ in range(2):
            log.on_write(Respond(OutcomeUnknownError("eof")))
        log.on_write(Pass(), Pass(), *[Respond(OutcomeUnknownError("eof"))] * 20)
        synced = await device.queue.sync(log, timeout=10)
        assert await stored_events(log) == [(1, "1"), (2, "2")]
        assert (synced.landed, synced.left) == (2, 2)
        assert f"event 3 of {NOTES}, sent alone with 5 bytes" in synced.last_error


async def test_sync_retries_a_failed_log_read_when_confirming_an_unacknowledged_write():
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        log.on_write(LoseResponse())
        log.on_read(Respond(ConnectFailedError("")), Respond(ConnectFailedError("")))
        synced = await device.queue.sync(log)
        assert (synced.landed, synced.left) == (1, 0)
        assert len(log.reads) == 3


async def test_sync_forever_sends_events_that_are_saved_while_it_runs():
    async with device_and_log() as (device, log):
        syncing = asyncio.create_task(device.queue.sync_forever(log))
        for value in "abc":
            await device.enqueue(value)
            await asyncio.sleep(1)
            assert (await device.queue.status()).queued == 0
        syncing.cancel()
        await asyncio.wait([syncing])
        assert await stored_events(log) == [(1, "a"), (2, "b"), (3, "c")]


def test_a_sync_policy_whose_first_backoff_exceeds_its_maximum_backoff_raises_value_error():
    with pytest.raises(ValueError, match="backoff_max"):
        QueueLimits(backoff_first=2, backoff_max=1)


async def test_two_syncs_of_one_queue_send_each_event_once_and_in_order():
    async with device_and_log() as (device, log):
        await device.enqueue("1", "2", "3", "4", "5")
        log.on_write(*[Respond(ConnectFailedError("no"))] * 3)
        first = asyncio.create_task(device.queue.sync(log))
        second = asyncio.create_task(device.queue.sync(log))
        await asyncio.sleep(0.1)
        assert await device.enqueue("6") == [6]
        synced = [await first, await second]
        assert sum(one.landed for one in synced) == 6
        assert await stored_events(log) == [(n, str(n)) for n in range(1, 7)]
        lowest = [write.parts[0].events[0].client_seq for write in log.writes]
        assert lowest[:4] == [1, 1, 1, 1], "event 1 must not be overtaken"


@pytest.mark.parametrize("dies_at", [1, 2, 3, 4, 5])
async def test_an_event_sent_but_not_marked_synced_before_a_crash_is_resent_and_commits_once(
    dies_at,
):
    async with device_and_log(limits=QueueLimits(run_events_max=1)) as (device, log):
        await device.enqueue("1", "2", "3", "4", "5")
        pauses = [log.pause("after_send") for _ in range(dies_at)]
        syncing = asyncio.create_task(device.queue.sync(log))
        for pause in pauses[:-1]:
            await pause.reached.wait()
            pause.resume()
        await pauses[-1].reached.wait()
        syncing.cancel()
        await asyncio.wait([syncing])
        device.start()
        assert [entry.client_seq for _, entry in await device.queue.pending()] == list(
            range(dies_at, 6)
        )
        await device.enqueue("6")
        await device.queue.sync(log)
        assert await stored_events(log) == [(n, str(n)) for n in range(1, 7)]
        assert device.fields_of("offline.landed")[dies_at - 1]["how"] == "taken"


async def test_an_event_whose_write_has_an_unknown_outcome_stays_queued():
    async with device_and_log() as (device, log):
        await device.enqueue("a")
        log.on_write(*[Respond(OutcomeUnknownError(reason)) for reason in ("server", "closing")])
        synced = await device.queue.sync(log, timeout=0.2)
        assert (synced.landed, synced.left) == (0, 1)
        assert (await device.queue.status()).attempted == 1
