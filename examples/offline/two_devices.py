"""Two devices edit the same trip offline, and the projection resolves the conflicts.

    python examples/offline/two_devices.py

No edit is rejected or lost. The log gives all edits one order, and the state is a pure function of
that order. The title is last-writer-wins, and the packing list is an observed-remove set.
"""

import asyncio
import json
from dataclasses import dataclass, field, replace
from pathlib import Path
from uuid import UUID

from landed.log import AggregateKey, AggregateMissingError, AsyncQueue, Event, Log, Read, connect

TRIP = AggregateKey(org=UUID(int=1), type=UUID(int=7), id=UUID(int=1))
RENAMED, PACKED, UNPACKED = 1, 2, 3


@dataclass(frozen=True)
class Trip:
    title: str = ""
    titled_at: tuple[int, str] = (0, "")
    items: dict[str, frozenset[str]] = field(default_factory=dict)

    @property
    def packing_list(self) -> list[str]:
        return sorted(item for item, adds in self.items.items() if adds)


def fold(trip: Trip, event: Event, client_id: UUID) -> Trip:
    """Return the trip's state after one event."""
    data = json.loads(event.value)
    match event.type_major:
        case 1:
            # Last writer wins, by the devices' clocks. They may be wrong, which is acceptable for a
            # title. The client id breaks ties, so that all readers agree.
            when = (event.event_ms, str(client_id))
            if when < trip.titled_at:
                return trip
            return replace(trip, title=data["title"], titled_at=when)
        case 2:
            # Each addition is tracked by its event id.
            adds = trip.items.get(data["item"], frozenset()) | {str(event.event_id)}
            return replace(trip, items={**trip.items, data["item"]: adds})
        case 3:
            # A removal cancels only the additions that its device had seen.
            adds = trip.items.get(data["item"], frozenset()) - set(data["seen"])
            return replace(trip, items={**trip.items, data["item"]: adds})
        case unknown:
            raise ValueError(f"no such event: {unknown}")


async def read(log: Log, queue: AsyncQueue) -> Trip:
    """Return the state from the log, with this device's unsynced events applied on top."""
    trip = Trip()
    seen: set[UUID | None] = set()
    try:
        async for batch in log.read_all(Read(TRIP)):
            for event in batch.events:
                seen.add(event.event_id)
                trip = fold(trip, event, batch.client_id)
    except AggregateMissingError:
        pass
    for _, entry in await queue.pending(TRIP):
        if entry.event_id not in seen:  # skip events that are committed but still queued
            trip = fold(trip, entry.event(), queue.client_id)
    return trip


async def edit(queue: AsyncQueue, kind: int, at_ms: int, **data: object) -> str:
    saved = await queue.enqueue(TRIP, kind, json.dumps(data).encode(), event_ms=at_ms)
    return str(saved.event_id)


async def main() -> None:
    folder = Path()
    ann = await AsyncQueue.open(folder / "ann.db")
    ben = await AsyncQueue.open(folder / "ben.db")
    async with await connect("memory:") as log, ann, ben:
        rope = await edit(ann, PACKED, 1, item="rope")
        await ann.sync(log)  # both devices now go offline
        await edit(ann, RENAMED, 10, title="To the glacier")
        await edit(ann, PACKED, 11, item="tent")
        await edit(ben, RENAMED, 20, title="To the lake")
        await edit(ben, UNPACKED, 21, item="rope", seen=[rope])
        await edit(ann, PACKED, 30, item="rope")  # Ben cannot have seen this one
        print("Ann sees ", (await read(log, ann)).title)
        print("Ben sees ", (await read(log, ben)).title)
        await ben.sync(log)  # the order of syncing does not matter
        await ann.sync(log)
        for trip in (await read(log, ann), await read(log, ben)):
            print("both see ", trip.title, trip.packing_list)


if __name__ == "__main__":
    asyncio.run(main())
