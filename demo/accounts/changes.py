"""The account list and the live streams of changes, both built from the log's feed.

Each replica follows the feed independently. A slow listener skips intermediate changes, but never
an account's last change.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Final, NamedTuple
from uuid import UUID

from demo.banking.domain import is_account
from landed import LandedError
from landed.log import FeedKind, FeedRead, Log, NoFeedError

logger: Final = logging.getLogger(__name__)

WAIT_S: Final = 2.0
"""The long-poll timeout."""
TIMEOUT_S: Final = WAIT_S + 5.0
"""The timeout of a whole feed request, including the long poll."""
GATHERED_S: Final = 0.05
"""The pause between pages, so that a busy replica does not read the feed once per write."""
PAUSE_S: Final = 0.5
"""The pause after a failure."""
NO_FEED_PAUSE_S: Final = 30.0
"""The pause if the log has no feed, as on Celeriant."""
LISTENERS_MAX: Final = 256
"""The limit of live streams per replica."""
WAITING_ACCOUNTS_MAX: Final = 4096
"""The limit of pending changes per listener. Beyond it, the listener gets a resync instead."""
ACCOUNTS_MAX: Final = 100_000
"""The limit of the account list, which bounds memory. Later accounts are not listed."""

_OPERATIONS: Final = {
    FeedKind.WRITTEN: "write",
    FeedKind.TRIMMED: "trim",
    FeedKind.DELETED: "delete",
}


class Change(NamedTuple):
    """An account's latest change that has not been sent to a listener."""

    account: UUID
    operation: str
    """write, trim or delete."""
    version: int


class Listener:
    """One live stream. It buffers at most one change per account."""

    def __init__(self) -> None:
        self.is_closed = False
        self._waiting: dict[UUID, Change] = {}
        self._must_resync = True
        self._something = asyncio.Event()
        self._something.set()

    def add(self, change: Change) -> None:
        """Add a change; it replaces an older one of the same account."""
        self._waiting[change.account] = change
        if len(self._waiting) > WAITING_ACCOUNTS_MAX:
            self.resync()
        self._something.set()

    def resync(self) -> None:
        """Signal that changes may have been missed, so the client must fetch everything again."""
        self._waiting.clear()
        self._must_resync = True
        self._something.set()

    def close(self) -> None:
        """End the stream."""
        self.is_closed = True
        self._something.set()

    async def take(self) -> tuple[bool, list[Change]]:
        """Wait for changes. Return whether to resync, and the changes that follow the resync."""
        await self._something.wait()
        self._something.clear()
        must_resync, self._must_resync = self._must_resync, False
        changes = list(self._waiting.values())
        self._waiting.clear()
        return must_resync, changes


class Changes:
    """Follows the feed of one log.

    Args:
        log: The log, which must stay open while this object is in use.
        names: The names of accounts that are listed even before they have events.
    """

    def __init__(self, log: Log, *, names: Mapping[UUID, str]) -> None:
        self._log = log
        self._names = names
        self._after = 0
        self._log_id: tuple[UUID, int] | None = None
        self._accounts: dict[UUID, None] = dict.fromkeys(names)
        self._listeners: set[Listener] = set()

    async def follow(self) -> None:
        """Follow the feed until cancelled. Failures are logged and retried."""
        while True:
            try:
                await self._meet()
                while True:
                    await self._advance(wait_s=WAIT_S)
                    await asyncio.sleep(GATHERED_S)
            except LandedError as e:
                logger.warning("The log's feed cannot be read: %s", e)
                await asyncio.sleep(NO_FEED_PAUSE_S if isinstance(e, NoFeedError) else PAUSE_S)

    async def accounts(self) -> list[tuple[UUID, str]]:
        """Return each account with its name: first those in the names file, then the rest.

        If the log has no feed, only the names file's accounts are returned.

        Raises:
            LandedError: The feed cannot be read.
        """
        with suppress(NoFeedError):
            while not await self._advance(wait_s=0.0):
                pass
        return [(account, self._names.get(account, "")) for account in self._accounts]

    @property
    def is_full(self) -> bool:
        """Whether the replica has reached its limit of live streams."""
        return len(self._listeners) >= LISTENERS_MAX

    @contextmanager
    def listening(self) -> Iterator[Listener]:
        """Register a listener for the duration of the block. Its first message is a resync."""
        listener = Listener()
        self._listeners.add(listener)
        try:
            yield listener
        finally:
            self._listeners.discard(listener)

    def close(self) -> None:
        """End every live stream, so that the server can stop."""
        for listener in self._listeners:
            listener.close()

    async def _meet(self) -> None:
        """Start over if the log was replaced or restored."""
        info = await self._log.info()
        log_id = (info.log_id, info.restore_epoch)
        if self._log_id not in (None, log_id) or info.position < self._after:
            self._after = 0
            self._accounts = dict.fromkeys(self._names)
        self._log_id = log_id
        for listener in self._listeners:
            listener.resync()

    async def _advance(self, *, wait_s: float) -> bool:
        """Process one page, and return whether it reached the end of the feed."""
        read = FeedRead(self._after, wait_ms=int(wait_s * 1000))
        page = await self._log.feed(read, timeout_s=TIMEOUT_S)
        if self._after < read.after:
            return False  # the page belongs to the previous log
        for entry in page.entries:
            # Two readers may hold the same page: the follower, and a request for the list.
            if entry.position > self._after and is_account(entry.key):
                self._take(entry.key.id, entry.kind, entry.version)
        self._after = max(self._after, page.next_after)
        return page.is_at_end

    def _take(self, account: UUID, kind: FeedKind, version: int) -> None:
        if kind is FeedKind.DELETED:
            self._accounts.pop(account, None)
        elif len(self._accounts) < ACCOUNTS_MAX:
            self._accounts.setdefault(account)
        change = Change(account, _OPERATIONS[kind], version)
        for listener in self._listeners:
            listener.add(change)
