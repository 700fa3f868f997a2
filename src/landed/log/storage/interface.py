"""What an engine is, and the few verbs that its store must have."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple, Protocol
from uuid import UUID

from msgspec import Struct

from landed.log.protocol.codec import decode_events, encode_events
from landed.log.rules import (
    AggregateMissing,
    Batch,
    BelowFirstVersion,
    Event,
    FeedKind,
    FeedPage,
    FeedRead,
    Head,
    LogResponse,
    NotLeader,
    Page,
    Read,
    Request,
)
from landed.log.rules.writes import PlainWrite
from landed.log.storage.aggregate_state import AggregateState
from landed.shared.ids import AggregateKey, ClientId

OnAnswer = Callable[[LogResponse], None]


class LogIdentity(NamedTuple):
    """Which log this is, so that a projection notices when it was swapped or restored."""

    log_id: UUID
    restore_epoch: int
    """Raised whenever the log is restored from a backup; history may have forked there."""


class Engine(Protocol):
    """A durable log. Every request goes through ``submit``, in the order of arrival."""

    @property
    def identity(self) -> LogIdentity: ...

    @property
    def position(self) -> int:
        """Of the newest durable feed entry; 0 of an empty log."""

    @property
    def is_stopped(self) -> bool:
        """A commit's outcome is unknown, so no further change is taken. Final.

        Every change that was on its way is then answered with ``Unknown``; a server drops its
        connections instead of passing such answers on (rule C7).
        """

    @property
    def not_leader(self) -> NotLeader | None:
        """What to answer while another node writes this log; None where this one may answer."""

    def submit(self, request: Request, done: OnAnswer, /) -> None:
        """Take a request; call ``done`` exactly once, on the event loop, with its answer.

        Never raises and never blocks. Mutations are judged in the order in which they are
        submitted, against the uncommitted state; ``done`` may be called before ``submit`` returns
        (a refusal), or after the flush that made the change durable. What was submitted is carried
        to its end even if nobody waits for it any more (rule W20).
        """

    def submit_plain(self, write: PlainWrite, done: OnAnswer, /) -> None:
        """Do what ``submit(write.as_write(), done)`` does; an engine may know a shorter way."""

    async def close(self) -> None:
        """Finish what was submitted, then let go of the file. Idempotent."""


class Staged(Struct, frozen=True, gc=False):
    """One aggregate's part of an admitted change, numbered and ready to be stored."""

    key: AggregateKey
    kind: FeedKind
    position: int
    """Position in the feed, rising within a group and over groups, never reused."""
    head: Head
    """The head after the change."""
    appended: tuple[Event, ...] | bytes | None
    """Events, numbered; or a single one, encoded already; None for trims and deletes."""
    highest_seq: int
    """The highest client_seq of the batch; 0 where the change does not touch the pair's highest
    sequence.

    A store keeps the higher of this and what it has: a highest sequence is never lowered (rule I5),
    and a write that does not enforce its sequence is staged without looking the highest sequence up
    (I18).
    """
    state: AggregateState
    """Of the aggregate, the same in all that is in flight; a store may use its ``row``."""

    @property
    def client_id(self) -> ClientId:
        """Who made the change."""
        return self.head.last_client

    @property
    def events(self) -> tuple[Event, ...] | None:
        """What is appended, as it is read."""
        return decode_events(self.appended) if isinstance(self.appended, bytes) else self.appended

    @property
    def body(self) -> bytes | None:
        """What is appended, as it is stored."""
        return encode_events(self.appended) if isinstance(self.appended, tuple) else self.appended

    @property
    def batch(self) -> Batch | None:
        """The batch as it will be read; None for trims and deletes. Made anew each time."""
        if (events := self.events) is None:
            return None
        head = self.head
        return Batch(head.version, head.last_client, head.last_user, head.last_ms, events)


class Stored(NamedTuple):
    """What a store knows durably of one key and one pair, in answer to ``load``."""

    heads: dict[AggregateKey, Head]
    sequences: dict[tuple[AggregateKey, ClientId], int]
    rows: Mapping[bytes, object] = MappingProxyType({})
    """By packed key, what becomes ``AggregateState.row``: the commit need not look it up again."""


class LogStore(Protocol):
    """Where a writer keeps what it admitted. Synchronous; called on the writer's executor threads.

    ``commit`` is called by one thread at a time. ``load``, ``read`` and ``feed`` see durable state
    only, and may be called by several threads while a commit is running.
    """

    @property
    def identity(self) -> LogIdentity: ...

    def open(self) -> tuple[int, int]:
        """Open or create it. Returns the highest position ever used and the last server time."""

    def load(
        self, keys: Sequence[AggregateKey], pairs: Sequence[tuple[AggregateKey, ClientId]]
    ) -> Stored:
        """Look up heads and highest sequences. What is not there was never written: NEVER and 0."""

    def prepare(self, group: Sequence[Staged], /) -> bool:
        """Do ahead what a commit needs the processor for, if anything. Nothing is durable or visible.

        It may be left out. If it returns, ``commit`` of this group is next, on whatever thread.

        Returns:
            False if it would have had to wait for a lock, which it never does: ``commit`` will.

        Raises:
            StorageError: as for ``commit``, which does not follow then.
        """

    def commit(self, group: Sequence[Staged]) -> None:
        """Make a group durable, all of it or nothing of it. One flush.

        Transaction: every batch, head, highest sequence, first version and tombstone of the group,
        or none.

        Raises:
            StorageError: nothing of it is stored and nothing of it will surface
                (``is_outcome_known``), or nobody can say, and the engine must stop.
        """

    def read(
        self, read: Read, head: Head, budget: int
    ) -> Page | BelowFirstVersion | AggregateMissing:
        """One page of the life that ``head`` describes; ``budget`` in encoded bytes (R8).

        ``head`` is live and is what readers may see: nothing above its version or below its first
        version is returned, even if the store holds it already or still. Where a trim or delete
        made since
        ``head`` was taken has let the space go, the refusal of that later moment is the answer.
        """

    def feed(self, read: FeedRead, budget: int) -> FeedPage:
        """Entries after a position: batches still readable, every trim and every delete."""

    def reclaim(self) -> int:
        """Free space of dead batches, a bounded slice. Returns how many it dropped (C13)."""

    def close(self) -> None: ...
