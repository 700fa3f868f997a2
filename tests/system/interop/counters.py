"""The Celeriant binary under test, and aggregates for it that count their events."""

from __future__ import annotations

import os
from uuid import UUID, uuid4

from landed.log import fingerprint
from landed.log.ids import AggregateKey, ClientId
from landed.log.model import Event

BINARY = os.environ.get("CELERIANT")
ME = ClientId(UUID(int=7))


def new_key() -> AggregateKey:
    return AggregateKey(UUID(int=1), UUID(int=2), uuid4())


def event(seq: int, value: bytes = b"x") -> Event:
    return Event.new(1, value, client_seq=seq, event_id=uuid4())


class Counter:
    """A domain whose state is the number of events."""

    def __init__(self) -> None:
        self.folded = 0

    def initial(self, key: AggregateKey) -> int:
        return 0

    def fold(self, count: int, event: Event, key: AggregateKey) -> int:
        self.folded += 1
        return count + 1

    def fingerprint_of(self, event: Event, key: AggregateKey) -> bytes:
        return fingerprint("add")
