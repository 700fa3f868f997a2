"""Accounts that can be trimmed, because a snapshot event replaces all earlier events."""

from __future__ import annotations

from demo.banking.domain import Accounts, account_key
from landed.log.ids import AggregateKey
from landed.log.model import ANY, Event, Write
from tests.log.commands.scenarios.fleet import OTHER_CLIENT, Fleet

SNAPSHOT = 9


class SnapshotAccounts(Accounts):
    def fold(self, state: int, event: Event, key: AggregateKey, /) -> int:
        return int(event.value) if self.is_snapshot(event) else super().fold(state, event, key)

    def is_snapshot(self, event: Event, /) -> bool:
        return event.type_major == SNAPSHOT


async def take_snapshot(fleet: Fleet, account: object, balance: int) -> None:
    """Write a snapshot of the balance with another client id, as an operator's tool would."""
    event = Event.new(SNAPSHOT, b"%d" % balance, client_seq=1, event_id=None)
    await fleet.log.write(
        Write.to(account_key(account), [event], client_id=OTHER_CLIENT, expected_version=ANY)
    )
