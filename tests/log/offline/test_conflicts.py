"""Two devices edit an aggregate offline, and every reader resolves the conflict in the same way."""

import asyncio
import importlib.util
import json
from functools import reduce
from itertools import permutations
from pathlib import Path
from uuid import UUID

from landed.log.model import Event
from tests.log.commands.scenarios.faulty_log import LoseResponse
from tests.log.offline.devices import Device, device_and_log, stored_events

SPEC = importlib.util.spec_from_file_location(
    "two_devices", Path(__file__).parents[3] / "examples/offline/two_devices.py"
)
example = importlib.util.module_from_spec(SPEC)
SPEC.loader.exec_module(example)

ANN, BEN = UUID(int=1), UUID(int=2)


def event(number, kind, at_ms=0, **output) -> Event:
    value = json.dumps(output).encode()
    return Event.new(kind, value, client_seq=number, event_id=UUID(int=number), event_ms=at_ms)


def folded(events) -> example.Trip:
    return reduce(lambda trip, one: example.fold(trip, one[1], one[0]), events, example.Trip())


def test_the_latest_title_edit_wins_regardless_of_the_order_in_which_devices_sync():
    edits = [
        (ANN, event(1, example.RENAMED, 10, title="a")),
        (BEN, event(2, example.RENAMED, 30, title="b")),
        (ANN, event(3, example.RENAMED, 20, title="c")),
    ]
    assert {folded(order).title for order in permutations(edits)} == {"b"}


async def test_two_devices_show_their_own_changes_and_converge_after_syncing():
    for orders in permutations((0, 1)):
        async with device_and_log() as (ann, log):
            ben = Device(client_id=BEN)
            devices = [ann, ben]
            await example.edit(ann.queue, example.RENAMED, 20, title="mine")
            await example.edit(ann.queue, example.PACKED, 20, item="rope")
            await example.edit(ben.queue, example.RENAMED, 10, title="theirs")
            await example.edit(ben.queue, example.PACKED, 10, item="tent")
            seen = [await example.read(log, device.queue) for device in devices]
            assert [trip.title for trip in seen] == ["mine", "theirs"]
            log.on_write(LoseResponse())
            for number in orders:
                await devices[number].queue.sync(log)
            seen = [await example.read(log, device.queue) for device in devices]
            assert [(trip.title, trip.packing_list) for trip in seen] == [
                ("mine", ["rope", "tent"])
            ] * 2
            assert len(await stored_events(log, example.TRIP)) == 4
            ben.disk.close()


async def test_an_event_both_in_the_log_and_still_queued_is_applied_once_to_the_local_view():
    async with device_and_log() as (device, log):
        await example.edit(device.queue, example.PACKED, 1, item="rope")
        pause = log.pause("after_send")
        syncing = asyncio.create_task(device.queue.sync(log))
        await pause.reached.wait()
        trip = await example.read(log, device.queue)
        assert [len(adds) for adds in trip.items.values()] == [1]
        assert (await device.queue.status()).queued == 1
        pause.resume()
        await syncing
        assert len(await stored_events(log, example.TRIP)) == 1
