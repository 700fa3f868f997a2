"""The order in which nodes are tried."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from landed.log.client.options import Address

DISCOVERED_MAX: Final = 16
"""Maximum addresses learned from redirects, in addition to the configured ones."""
VISITS_MAX: Final = 2
"""Maximum attempts per node in one search, which ends redirect loops (rule P19)."""


class AddressBook:
    """The known node addresses and the presumed leader.

    Concurrent calls can report conflicting information. A report changes the presumed leader only
    if that has not changed in the meantime (rule P20).
    """

    def __init__(self, configured: Sequence[Address]) -> None:
        self._configured = tuple(configured)
        self._discovered: list[Address] = []
        self.leader = self._configured[0]

    @property
    def known(self) -> tuple[Address, ...]:
        """The configured addresses, followed by the discovered ones from oldest to newest."""
        return (*self._configured, *self._discovered)

    def redirected(self, to: Address) -> None:
        """Record a redirect to a new leader."""
        if to not in self.known:
            if len(self._discovered) == DISCOVERED_MAX:
                self._discovered.pop(0)
            self._discovered.append(to)
        self.leader = to

    def confirmed(self, address: Address, *, guess: Address) -> None:
        """Record that a node accepted a write. ``guess`` is the leader presumed by the call."""
        if self.leader == guess:
            self.leader = address

    def demote(self, address: Address) -> None:
        """Presume the next node to be the leader, because this one is unreachable or is not."""
        if self.leader == address:
            known = self.known
            self.leader = known[(known.index(address) + 1) % len(known)]

    def in_order(self) -> tuple[Address, ...]:
        """Return the presumed leader, followed by the other addresses."""
        return (self.leader, *(address for address in self.known if address != self.leader))


class LeaderSearch:
    """One search for the leader. Try ``first``, then each result of ``next``."""

    __slots__ = ("_book", "_count", "_named", "_visits", "first")

    def __init__(self, book: AddressBook, first: Address) -> None:
        self._book = book
        self.first = first
        """The presumed leader."""
        self._visits: dict[Address, int] | None = None
        self._count = 1
        self._named: Address | None = None

    def next(self) -> Address | None:
        """Return the next node to try, or ``None`` if all were tried."""
        if self._visits is None:
            self._visits = {self.first: 1}
        visits = self._visits
        known = self._book.known
        address, self._named = self._named, None
        if self._count > VISITS_MAX * len(known):
            return None
        if address is None or visits.get(address, 0) == VISITS_MAX:
            address = next((other for other in known if other not in visits), None)
        if address is not None:
            visits[address] = visits.get(address, 0) + 1
            self._count += 1
        return address

    def redirected(self, to: Address) -> None:
        """Record that the last node redirected to this address."""
        self._named = to
        self._book.redirected(to)
