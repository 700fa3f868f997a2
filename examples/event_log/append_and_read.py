"""Write to the event log, and see it reject a duplicate and a stale write.

python examples/event_log/append_and_read.py
"""

import asyncio
from uuid import UUID, uuid4

from landed.log import (
    AggregateKey,
    Event,
    Read,
    SequenceTakenError,
    VersionConflictError,
    Write,
    connect,
)

ACCOUNT = AggregateKey(org=UUID(int=1), type=UUID(int=2), id=UUID(int=3))
SERVICE = UUID("c0013700-0000-4000-8000-000000000001")  # the same after every restart
DEPOSITED = 1


def deposit(cents: int, *, client_seq: int, expected_version: int) -> Write:
    event = Event.new(DEPOSITED, str(cents).encode(), client_seq=client_seq, event_id=uuid4())
    return Write.to(ACCOUNT, [event], client_id=SERVICE, expected_version=expected_version)


async def main() -> None:
    async with await connect("memory:") as log:
        await log.write(deposit(500, client_seq=1, expected_version=0))
        try:
            await log.write(deposit(500, client_seq=1, expected_version=1))
        except SequenceTakenError:
            print("sequence 1 is taken")
        try:
            await log.write(deposit(200, client_seq=2, expected_version=0))
        except VersionConflictError:
            print("version 0 is out of date")
        async for batch in log.read_all(Read(ACCOUNT)):
            print(batch.version, [event.value for event in batch.events])


if __name__ == "__main__":
    asyncio.run(main())
