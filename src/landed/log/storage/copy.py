"""Copying a log between engines, with record-by-record verification.

The copy preserves everything that clients can observe: batches, trims, deletes, heads, client
sequences and feed positions. Batches that are no longer readable are skipped. No engine opens an
incomplete copy, and an interrupted copy can be resumed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from hashlib import blake2b
from itertools import islice
from typing import Any, Final, NamedTuple, Protocol, TypeVar

import msgspec

from landed._internal.errors import ConfigurationError
from landed.log.model import Head
from landed.log.storage.interface import LogIdentity

RECORDS: Final = 2_000
"""Records per transaction. An interrupted transaction is repeated when the copy resumes."""
DIFFERENCES_MAX: Final = 20
"""Maximum number of differences that are reported."""

_T = TypeVar("_T")
_Record = tuple[Any, ...]


class CopiedEntry(NamedTuple):
    """One log record (appended events, a trim or a delete) in a form that any engine can store."""

    position: int
    """Position in the feed, starting at 1."""
    number: int
    """The aggregate's number."""
    kind: int
    """A ``FeedKind``."""
    flags: int
    """Bit flags: 2 is allow_recreate, 4 is allow_continuation."""
    generation: int
    version: int
    """The batch's version, the first version that a trim retains, or a delete's last version."""
    event_seq: int
    """The aggregate's latest event sequence after this entry."""
    event_count: int
    server_ms: int
    min_seq: int
    max_seq: int
    """Highest client_seq in the batch. Like ``min_seq``, it is 0 for a trim or delete."""
    client: bytes
    user: bytes | None
    body: bytes | None
    """The encoded events, or None for a trim or delete."""
    previous: int
    """Position of the aggregate's previous batch, or 0 if none is readable. Not compared."""


class CopiedHead(NamedTuple):
    """One aggregate's current version and status, in a form that any engine can store."""

    number: int
    key: bytes
    """The packed aggregate key."""
    head: Head
    last_position: int
    """Position of the aggregate's latest batch, in any generation. Not compared."""


class CopiedSequence(NamedTuple):
    """The highest sequence number that one client has used in its writes to one aggregate.

    Clients number their events so that the log can detect duplicates. A copy of the log needs these
    numbers to keep detecting them. ``highest_seq`` is never 0.
    """

    number: int
    client: bytes
    highest_seq: int


class ShardingSettings(NamedTuple):
    """A log's number of shards and its rule for assigning aggregates to them.

    Neither can change.
    """

    num_shards: int
    routing_rule: str


class ReadableLog(Protocol):
    """Ordered access to the records of a log that is not being written to.

    All methods raise ``StorageDamagedError`` for corrupt data and ``StorageError`` if the read
    fails.
    """

    @property
    def name(self) -> str:
        """The log's name for use in messages. Contains no credentials."""

    def entries(self, after: int) -> Iterator[CopiedEntry]:
        """Yield the log's appends, trims and deletes after position ``after``, in order.

        Appends whose events have since been trimmed or deleted are skipped.
        """

    def heads(self) -> Iterator[CopiedHead]:
        """Yield each aggregate's current version and status, ordered by aggregate number."""

    def sequences(self) -> Iterator[CopiedSequence]:
        """Yield the highest sequence number that each client has used on each aggregate.

        The log uses these to detect duplicate writes. They are ordered by aggregate and client.
        """


class CopySource(ReadableLog, Protocol):
    """The log to copy from. It must not be written to while it is open."""

    @property
    def identity(self) -> LogIdentity:
        """The log's UUID and its restore epoch, which counts restores from a backup."""

    @property
    def frozen(self) -> ShardingSettings:
        """The log's shard count and its rule for assigning aggregates to shards.

        Neither can change.
        """

    def count(self) -> int:
        """Return the approximate number of records, for progress reporting."""


class CopyTarget(ReadableLog, Protocol):
    """The destination of a copy."""

    def begin(self, identity: LogIdentity, frozen: ShardingSettings) -> int:
        """Create the destination, or resume an incomplete copy of the same log.

        Returns:
            The last position already copied, or 0 for a new copy.

        Raises:
            ConfigurationError: The destination holds a log, or an incomplete copy of a different
                log.
            StorageError: The destination could not be created.
        """

    def add_entries(self, entries: list[CopiedEntry]) -> None:
        """Store the copied log records in one transaction."""

    def clear_heads(self) -> None:
        """Delete the aggregate versions and client sequence numbers stored by an interrupted copy.

        They must be copied again, because the source log may have changed since then.
        """

    def add_heads(self, heads: list[CopiedHead]) -> None:
        """Store the current version and status of these aggregates in one transaction."""

    def add_sequences(self, sequences: list[CopiedSequence]) -> None:
        """Store each client's highest sequence number, which is used to detect duplicate writes.

        All records are written in one transaction.
        """

    def remove_unreadable(self) -> None:
        """Delete events that an interrupted copy stored and the source log has since removed."""

    def publish(self) -> LogIdentity:
        """Atomically mark the copy as complete, so that it can be opened as a log.

        Return the copy's identity. It has the source log's id and a higher ``restore_epoch``, so
        clients treat the copy like a log that was restored from a backup.
        """


class CopyResult(NamedTuple):
    """The result of copying and verifying a log."""

    entries: int
    aggregates: int
    sequences: int
    resumed_after: int
    """The position that an earlier attempt had reached, or 0."""
    position: int
    """Position of the latest entry, or 0 for an empty log."""
    digest: str
    """A hash of all records in order. Logs with equal contents have equal digests."""
    differences: tuple[str, ...]
    """Descriptions of the records that differ. Empty if the copy matches the source."""
    identity: LogIdentity | None
    """The copy's identity, or None if differences prevented it from being published."""


CopyProgress = Callable[[str, int, int], None]
"""Progress callback. Receives the phase, the records processed and the approximate total."""


def copy_log(source: CopySource, target: CopyTarget, *, progress: CopyProgress) -> CopyResult:
    """Copy a log, compare both sides in full, and publish the copy if they match.

    Calling it again after a crash or error resumes the copy.

    The copy has the same log id and a higher restore epoch. Clients treat it as a restored log, and
    projections are rebuilt. This prevents the two logs from being confused if both receive writes
    later.

    Raises:
        ConfigurationError, StorageError: See ``CopyTarget.begin`` and ``ReadableLog``.
    """
    total = source.count()
    after = target.begin(source.identity, source.frozen)
    done = _Steps(progress, "copying", total)
    for entries in _chunks(source.entries(after)):
        target.add_entries(entries)
        done.add(len(entries))
    target.clear_heads()
    for heads in _chunks(source.heads()):
        target.add_heads(heads)
        done.add(len(heads))
    for sequences in _chunks(source.sequences()):
        target.add_sequences(sequences)
        done.add(len(sequences))
    if after:
        target.remove_unreadable()
    found = _compare(source, target, _Steps(progress, "comparing", total))
    identity = None if found.differences else target.publish()
    return found._replace(resumed_after=after, identity=identity)


def check_same_log(found: LogIdentity, wanted: LogIdentity, name: str) -> None:
    """Check that an incomplete copy belongs to the log that is being copied.

    Raises:
        ConfigurationError: It belongs to a different log.
    """
    if found != wanted:
        raise ConfigurationError(
            f"{name} contains an incomplete copy of another log ({found.log_id}, restore "
            f"epoch {found.restore_epoch}). Finish that copy or remove it."
        )


class _Steps:
    """A counter of processed records that reports each increase to a progress callback."""

    def __init__(self, progress: CopyProgress, what: str, total: int) -> None:
        self._progress = progress
        self._what = what
        self._total = total
        self._done = 0

    def add(self, count: int) -> None:
        self._done += count
        self._progress(self._what, self._done, max(self._total, self._done))


def _chunks(records: Iterator[_T]) -> Iterator[list[_T]]:
    while some := list(islice(records, RECORDS)):
        yield some


def _compare(source: CopySource, target: CopyTarget, steps: _Steps) -> CopyResult:
    """Read the source and the copy in full, and return the record counts and any differences."""
    both = _Comparison(steps)
    both.compare("the entry at position {}", source.entries(0), target.entries(0), 1, 14)
    position = both.last_position
    both.compare("the head of aggregate number {}", source.heads(), target.heads(), 1, 3)
    both.compare(
        "a highest sequence of aggregate number {}", source.sequences(), target.sequences(), 2, 3
    )
    entries, aggregates, sequences = both.counts
    return CopyResult(
        entries,
        aggregates,
        sequences,
        resumed_after=0,
        position=position,
        digest=both.digest.hexdigest(),
        differences=tuple(both.differences),
        identity=None,
    )


class _Comparison:
    """A collector of the differences between the records of two logs."""

    def __init__(self, steps: _Steps) -> None:
        self._steps = steps
        self.digest = blake2b(digest_size=16)
        self.counts: list[int] = []
        self.last_position = 0
        self.differences: list[str] = []

    def compare(
        self, what: str, ours: Iterator[_Record], theirs: Iterator[_Record], key: int, compared: int
    ) -> None:
        """Compare two sorted streams of record tuples, and add mismatches to ``differences``.

        Args:
            what: The kind of record, for messages.
            ours: The records of the source log.
            theirs: The records of the copy.
            key: The number of leading fields that identify a record.
            compared: The number of leading fields that must be equal.
        """
        count = self.last_position = 0
        for one, other in _side_by_side(ours, theirs, key):
            if one is not None:
                count += 1
                self.last_position = one[0]
                self.digest.update(msgspec.msgpack.encode(one[:compared]))
                if count % RECORDS == 0:
                    self._steps.add(RECORDS)
            if one is None or other is None or one[:compared] != other[:compared]:
                self._differ(what, one, other)
        self._steps.add(count % RECORDS)
        self.counts.append(count)

    def _differ(self, what: str, one: _Record | None, other: _Record | None) -> None:
        if len(self.differences) == DIFFERENCES_MAX:
            return
        found = other if one is None else one
        assert found is not None, "at least one side has the record"
        how = (
            "exists only in the copy"
            if one is None
            else "is missing in the copy"
            if other is None
            else "differs in the copy"
        )
        self.differences.append(f"{what.format(found[0])} {how}")


def _side_by_side(
    ours: Iterator[_Record], theirs: Iterator[_Record], key: int
) -> Iterator[tuple[_Record | None, _Record | None]]:
    """Yield pairs of records with equal keys from two sorted streams, with None for a missing one."""
    one, other = next(ours, None), next(theirs, None)
    while one is not None or other is not None:
        if other is None or (one is not None and one[:key] < other[:key]):
            yield one, None
            one = next(ours, None)
        elif one is None or other[:key] < one[:key]:
            yield None, other
            other = next(theirs, None)
        else:
            yield one, other
            one, other = next(ours, None), next(theirs, None)
