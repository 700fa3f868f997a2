"""A write commits but its response is lost. The retry finds the committed write.

    python examples/event_log/lost_response.py

A seat can be booked once. A naive retry would get a version conflict, mistake it for a failure, and
write the booking again under a new sequence number.
"""

import asyncio
from typing import NoReturn
from uuid import UUID, uuid4

from landed.log import (
    AggregateKey,
    Command,
    Done,
    Event,
    NewEvent,
    OutcomeUnknownError,
    Reject,
    SafeLoop,
    ServiceIdentity,
    connect,
    fingerprint,
)

SEAT = AggregateKey(org=UUID(int=1), type=UUID(int=4), id=UUID(int=12))
IDENTITY = ServiceIdentity.from_config("c0013700-0000-4000-8000-000000000002")


class Theatre:
    """The domain. A seat's state is the name of its holder, or None."""

    def initial(self, key: AggregateKey) -> str | None:
        return None

    def fold(self, _: str | None, event: Event, key: AggregateKey) -> str | None:
        return event.value.decode()

    def fingerprint_of(self, event: Event, key: AggregateKey) -> bytes:
        return fingerprint("book", ("seat", key.id), ("for", event.value.decode()))


def book(person: str, event_id: UUID) -> Command[str | None, str]:
    """Build a booking command. ``decide`` runs on each attempt, after the check for a retry."""

    def decide(holder: str | None) -> NewEvent | Reject:
        return Reject("taken", f"{holder} has it") if holder else NewEvent(1, person.encode())

    return Command.on(
        SEAT,
        event_id=event_id,
        fingerprint=fingerprint("book", ("seat", SEAT.id), ("for", person)),
        decide=decide,
        respond=lambda holder, version: f"booked for {holder} at version {version}",
    )


async def main() -> None:
    log = await connect("memory:")
    write = log.write

    async def write_and_lose_response(*args: object, **options: object) -> NoReturn:
        log.write = write  # type: ignore[method-assign]  # only the first response is lost
        await write(*args, **options)  # type: ignore[arg-type]
        raise OutcomeUnknownError("timeout")

    log.write = write_and_lose_response  # type: ignore[method-assign]
    loop = SafeLoop(log, identity=IDENTITY, domain=Theatre())
    outcome = await loop.execute(book("Ann", uuid4()))
    assert isinstance(outcome, Done), outcome
    print(outcome.result, "-", outcome.source)  # booked for Ann at version 1 - original
    print(await loop.execute(book("Bob", uuid4())))  # CommandRejected: Ann has it
    print(await log.details(SEAT))  # one version: nothing was written twice
    await log.close()


if __name__ == "__main__":
    asyncio.run(main())
