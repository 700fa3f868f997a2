"""A ``LogStore`` that commits to a replicated stream and reads from a local SQLite file.

The stream determines which changes are committed and in what order. Each node applies them to its
file.
"""

from __future__ import annotations

import threading
import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache
from typing import Final
from uuid import UUID, uuid4

import msgspec

from landed._internal.errors import IncompatibleStorageError, StorageDamagedError, StorageError
from landed.log.ids import AggregateKey, ClientId, UserId
from landed.log.limits import Limits
from landed.log.model import (
    NEVER,
    AggregateMissing,
    BelowFirstVersion,
    FeedKind,
    FeedPage,
    FeedRead,
    Head,
    Lifecycle,
    Page,
    Read,
)
from landed.log.protocol.codec import decode_events
from landed.log.storage.interface import AggregateState, LogIdentity, Staged, Stored
from landed.log.storage.jetstream.address import StreamAddress
from landed.log.storage.jetstream.rules import (
    Outcome,
    PublishResult,
    SequenceOwner,
    classify_publish,
)
from landed.log.storage.jetstream.stream import (
    Servers,
    Snapshots,
    StoredMessage,
    Stream,
    StreamState,
)
from landed.log.storage.sqlite import SqliteStore

# --- Encoding of a group of changes as one stream message.

_RECREATE: Final = 1
_CONTINUATION: Final = 2


class ChangeRow(msgspec.Struct, array_like=True, frozen=True):
    """One append, trim or delete of an aggregate, as encoded in a JetStream message.

    A row does not store its log position. The rows of a message take consecutive positions.
    """

    key: bytes
    kind: int
    lifecycle: int
    generation: int
    version: int
    event_seq: int
    first_version: int
    flags: int
    server_ms: int
    client: bytes
    user: bytes | None
    highest_seq: int
    events: bytes | None


class GroupMessage(msgspec.Struct, array_like=True, frozen=True):
    """A JetStream message that holds the changes of one commit.

    A message without changes only claims, renews or releases leadership.
    """

    token: bytes
    """A random id that is unique to this message."""
    writer: str
    """The advertised address of the publishing node. May be empty."""
    after: int
    """The log's position before this group."""
    first: int
    """Position of the first row. The positions of a failed group are not reused."""
    rows: tuple[ChangeRow, ...]
    is_last: bool = False
    """Whether the node is stepping down, so that another can take over immediately."""

    @property
    def position(self) -> int:
        """The position of the log's newest entry, once this message has been applied."""
        return self.first + len(self.rows) - 1 if self.rows else self.after


encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder(GroupMessage).decode


def decode(data: bytes) -> GroupMessage:
    """Decode a stream message.

    Raises:
        StorageDamagedError: Landed did not publish the message.
    """
    try:
        return _decode(data)
    except msgspec.DecodeError as error:
        raise StorageDamagedError(
            f"The stream contains a message that is not Landed's ({error}). Give Landed its "
            "own NATS account, so that nothing else can publish to the stream."
        ) from None


def encode_rows(group: Sequence[Staged]) -> tuple[ChangeRow, ...]:
    """Encode the changes of one commit as the rows of a JetStream message."""
    return tuple([_row(staged) for staged in group])


def _row(staged: Staged) -> ChangeRow:
    head = staged.head
    return ChangeRow(
        staged.key.packed,
        int(staged.kind),
        int(head.lifecycle),
        head.generation,
        head.version,
        head.event_seq,
        head.first_version,
        (_RECREATE if head.allow_recreate else 0)
        | (_CONTINUATION if head.allow_continuation else 0),
        head.last_ms,
        head.last_client.bytes,
        None if head.last_user is None else head.last_user.bytes,
        staged.highest_seq,
        staged.body,
    )


def decode_group(
    message: GroupMessage, state_of: Callable[[bytes], AggregateState]
) -> list[Staged]:
    """Decode a JetStream message into the changes of one commit."""
    return [
        Staged(
            AggregateKey.from_packed(row.key),
            FeedKind(row.kind),
            position,
            Head(
                Lifecycle(row.lifecycle),
                row.generation,
                row.version,
                row.event_seq,
                row.first_version,
                bool(row.flags & _RECREATE),
                bool(row.flags & _CONTINUATION),
                row.server_ms,
                ClientId(UUID(bytes=row.client)),
                None if row.user is None else UserId(UUID(bytes=row.user)),
            ),
            None if row.events is None else decode_events(row.events),
            row.highest_seq,
            state_of(row.key),
        )
        for position, row in enumerate(message.rows, message.first)
    ]


# --- Finding the stream sequence that corresponds to a local file.
#
# Each message contains its log position, so a binary search finds the sequence. The sequence is not
# stored, and so cannot become inconsistent with the file.

TRIES: Final = 20
TRY_AGAIN_S: Final = 0.1


class AheadOfStreamError(IncompatibleStorageError):
    """The local file has changes that the stream lacks, so the servers lost acknowledged data."""


def find_sequence(stream: Stream, state: StreamState, position: int, last_ms: int) -> int:
    """Return the sequence number of the last JetStream message applied to a node's SQLite file.

    The node resumes replication after that message. See rule J7 in docs/development/rules.

    Args:
        stream: The log's stream.
        state: The stream's current state.
        position: The log position of the file's newest entry.
        last_ms: That entry's timestamp, in milliseconds since the Unix epoch.

    Raises:
        AheadOfStreamError: The file has entries that the stream lacks.
        StorageError: The servers did not respond.
    """

    @cache
    def message(sequence: int) -> GroupMessage:
        return next_message(stream, sequence)

    if not state.messages and position == int(state.metadata.get("landed_position", "0")):
        return state.last
    all_left = range(state.first, state.last + 1) if state.messages else range(0)
    following = bisect_right(all_left, position, key=lambda each: message(each).position)
    if following == len(all_left) and (not all_left or message(state.last).position < position):
        raise AheadOfStreamError(
            f"the local log file ends at position {position}, after the end of the stream"
        )
    newest = bisect_left(all_left, position, key=lambda each: message(each).position)
    if newest < following:
        found = message(all_left[newest])
        if found.rows and found.rows[-1].server_ms != last_ms:
            raise AheadOfStreamError(
                "the local log file and JetStream disagree: the stream has a different change "
                f"at position {position}"
            )
    return state.first + following - 1


def next_message(stream: Stream, sequence: int) -> GroupMessage:
    """Return the first available JetStream message numbered ``sequence`` or higher.

    Raises:
        StorageError: No server returned such a message.
    """
    for _ in range(TRIES):
        if found := stream.read(sequence, 1):
            return decode(found[0].data)
        time.sleep(TRY_AGAIN_S)
    raise StorageError(f"No NATS server has message {sequence} of the stream {stream.name}.")


# --- A ``LogStore`` that commits to a replicated stream and reads from a local SQLite file.

PUBLISH_TIMEOUT_S: Final = 15.0
"""Time for which a publish is retried. It exceeds a JetStream leader election (4 to 10 s)."""
TRY_S: Final = 1.5
WAIT_MAX_S: Final = 0.2
READS_MAX: Final = 20
"""Attempts to read a missing message. Any replica may respond, and a damaged one omits messages."""
STATES_MAX: Final = 100_000

_CLOCK: Final = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)


def boot_time_s() -> float:
    """Return a monotonic time in seconds that, on Linux, also advances during suspend.

    A leader that wakes from suspend then knows that its leadership may have expired.
    """
    return time.clock_gettime(_CLOCK)


def build_metadata(log_id: UUID, limits: Limits, position: int = 0) -> dict[str, str]:
    """Return the metadata to store on a new JetStream stream, which says what log it holds.

    Args:
        log_id: The log's id.
        limits: The source of the shard count and of the rule that maps aggregates to shards.
        position: The last log position before the stream's first message.
    """
    return {
        "landed_log_id": str(log_id),
        "landed_position": str(position),
        "num_shards": str(limits.num_shards),
        "routing_rule": limits.routing_rule,
    }


class DeposedError(StorageError):
    """A write was not stored in JetStream, because another node is now the log's leader."""


class MissingMessagesError(StorageError):
    """This node cannot update its copy of the log, because no NATS server has the next message."""


class JetStreamStore:
    """Log storage that commits to a JetStream stream and serves reads from a local SQLite file.

    Each node has one. A follower calls ``follow`` to update its file, and ``claim`` to become the
    leader. All changes to the file are made under one lock.
    """

    def __init__(self, servers: Servers, address: StreamAddress, *, limits: Limits) -> None:
        """Create the store without opening the file or stream."""
        self._servers = servers
        self._address = address
        self._limits = limits
        self._stream = Stream(servers, address.name, [f"landed.{address.name}"])
        self._snapshots = Snapshots(servers, address.name)
        self._lock = threading.RLock()
        self._file: SqliteStore | None = None
        self._identity: LogIdentity | None = None
        self._states: dict[bytes, AggregateState] = {}
        self._is_writer = False
        self._last_ms = 0
        self.is_new = False
        """Whether this process created the file, which then cannot reveal data loss in the stream.
        """
        self.is_vacant = False
        """Whether the last leader stepped down voluntarily."""
        self.sequence = 0
        """Sequence of the last message applied to the file."""
        self.position = 0
        """Position of the last entry in the file."""
        self.writer = ""
        """The address of the node that committed last."""
        self.committed_s = float("-inf")
        """When this node's last commit started, according to ``boot_time_s``."""
        self.changed_bytes = 0
        """Bytes that this node has published since the last snapshot."""
        self.ended: StorageError | None = None
        """The error that ended this node's leadership, if any."""

    @property
    def identity(self) -> LogIdentity:
        """The log's UUID, and the number of times that the log was restored from a backup."""
        assert self._identity is not None, "call open() first"
        return self._identity

    @property
    def file(self) -> SqliteStore:
        """The node's local copy of the log."""
        assert self._file is not None, "call open() first"
        return self._file

    # --- following

    def follow(self) -> bool:
        """Apply new messages from the stream to the file. Return whether there were any.

        Raises:
            ConfigurationError: The stream's settings could lose data.
            IncompatibleStorageError: The file belongs to another log or is ahead of the stream.
            MissingMessagesError: No server has the next message.
            StorageError: The stream has no leader or is unreachable.
        """
        with self._lock:
            is_new = self._file is None
            if is_new:
                self._open_file()
            state = self._stream.state()
            if state is None:
                raise StorageError(
                    f"JetStream stream {self._stream.name} currently has no leader. Check that "
                    "a majority of the NATS servers are reachable."
                )
            if state.last < self.sequence:
                raise AheadOfStreamError(
                    f"{self._address.file} contains message {self.sequence}, but the stream "
                    f"ends at {state.last}. The NATS servers have lost acknowledged messages."
                )
            is_new |= self.sequence < state.last
            self._catch_up(state.last)
            return is_new

    def _open_file(self) -> None:
        if self._address.file.exists() and not self._stream.exists():
            raise self._ahead("there is no such stream")  # before a new one is created
        state = self._find_stream()
        log_id = UUID(state.metadata["landed_log_id"])
        if not self._address.file.exists():
            self.is_new = True
            if (snapshot := self._snapshots.newest()) is not None:
                self._snapshots.fetch(snapshot, self._address.file)
        file = SqliteStore(self._address.file, limits=self._limits, replica_of=log_id)
        position, self._last_ms = file.open()
        try:
            self._check_log(file.identity, log_id)
            self.sequence = find_sequence(self._stream, state, position, self._last_ms)
        except AheadOfStreamError as error:
            file.close()
            raise self._ahead(str(error)) from None
        except BaseException:
            file.close()
            raise
        self.position = position
        self._identity = file.identity
        self._file = file
        self._states = {}
        self.ended = None

    def _ahead(self, why: str) -> AheadOfStreamError:
        return AheadOfStreamError(
            f"Stream {self._stream.name} lost changes that {self._address.file} has ({why}). "
            "Stop every node, then recreate the stream from the most complete file: landed "
            f"log copy sqlite:///{self._address.file} 'nats://…/NEW_NAME?file=NEW_FILE'"
        )

    def _check_log(self, identity: LogIdentity, log_id: UUID) -> None:
        if identity.log_id != log_id:
            raise IncompatibleStorageError(
                f"{self._address.file} belongs to another log than stream "
                f"{self._stream.name}: the file has log id {identity.log_id} and the stream "
                f"has {log_id}. Specify another file, or remove this one if you no "
                "longer need its log."
            )

    def _find_stream(self) -> StreamState:
        limits = self._limits
        wanted = build_metadata(uuid4(), limits)
        state = self._stream.open(wanted)
        for name in ("num_shards", "routing_rule"):
            value = wanted[name]
            if (found := state.metadata.get(name)) != value:
                raise IncompatibleStorageError(
                    f"Stream {self._stream.name} was created with {name}={found}, not "
                    f"{value}, and this setting cannot change. Start with --set "
                    f"{name}={found}"
                )
        return state

    def _catch_up(self, last: int) -> None:
        """Apply JetStream messages to this node's SQLite file, up to sequence number ``last``.

        If a message is unavailable, the file is replaced with a newer snapshot of the log.

        Raises:
            MissingMessagesError: A message is unavailable, and no snapshot covers it.
        """
        reads = 0
        while self.sequence < last:
            before = self.sequence
            for stored in self._stream.read(before + 1):
                if not self._apply(stored):
                    break
            reads = 0 if self.sequence > before else reads + 1
            if reads == READS_MAX // 4 and self._restore_snapshot():
                reads = 0
            if reads == READS_MAX:
                raise MissingMessagesError(
                    f"no server has message {before + 1} of the stream {self._stream.name}, "
                    f"which ends at {last}. This node can catch up once another node "
                    "publishes a newer snapshot."
                )
            if reads:
                time.sleep(0.01 * reads)

    def _restore_snapshot(self) -> bool:
        """Replace the local file with the latest snapshot, if the snapshot is newer.

        Return whether the file was replaced.
        """
        snapshot = self._snapshots.newest()
        if snapshot is None or snapshot.position <= self.position:
            return False
        self._close_file()
        self._snapshots.fetch(snapshot, self._address.file)
        self._open_file()
        return True

    def _apply(self, stored: StoredMessage) -> bool:
        """Write the changes in one stream message to the local file.

        Return False, changing nothing, if the file lacks an earlier message.
        """
        message = decode(stored.data)
        # A message may already be in the file if a server lacked it when the file was opened.
        if message.position > self.position:
            if message.after != self.position:
                return False
            try:
                self.file.commit(decode_group(message, self._state_of))
            except StorageError:
                self._close_file()  # reopening reads the actual state from disk
                raise
        self._record_applied(message, stored.sequence)
        return True

    def _record_applied(self, message: GroupMessage, sequence: int) -> None:
        self.sequence = sequence
        self.writer = message.writer
        self.is_vacant = message.is_last
        if message.position > self.position:
            self.position = message.position
            self._last_ms = message.rows[-1].server_ms

    def _state_of(self, key: bytes) -> AggregateState:
        states = self._states
        if len(states) >= STATES_MAX:
            states.clear()
        state = states.get(key)
        if state is None:
            state = states[key] = AggregateState(AggregateKey.from_packed(key), NEVER)
        return state

    # --- writing

    def claim(self) -> bool:
        """Try to make this node the log's leader, by publishing an empty message.

        Return True on success, or False if another node published a message first.

        Raises:
            StorageError: The publish failed or its outcome is unknown.
        """
        with self._lock:
            try:
                self._publish(())
            except DeposedError:
                return False
            self._states = {}
            self._is_writer = True
            return True

    def renew(self, after_s: float) -> None:
        """Publish an empty message as a heartbeat, so that this node remains the leader.

        Nothing is published if this node committed within the last ``after_s`` seconds.
        """
        with self._lock:
            if self.ended is None and boot_time_s() - self.committed_s >= after_s:
                self._commit(())

    def open(self) -> tuple[int, int]:
        """Make this node the leader, and return the last log entry's position and timestamp."""
        while not self._is_writer:
            self.follow()
            self.claim()
        return self.position, self._last_ms

    def prepare(self, _group: Sequence[Staged], /) -> bool:
        """Do nothing and return True. A JetStream commit needs no preparation.

        Changes are written to the local SQLite file only after JetStream has stored them.
        """
        return True

    def commit(self, group: Sequence[Staged]) -> None:
        """Store the changes on a majority of the NATS servers, then in the local file."""
        with self._lock:
            self._commit(group)

    def _commit(self, group: Sequence[Staged]) -> None:
        if self.ended is not None:
            raise self.ended
        try:
            self._publish(group)
        except StorageError as error:
            if not error.is_outcome_known:
                self.ended = error
            raise
        if not group:
            return
        try:
            self.file.commit(group)
        except StorageError as error:
            # The group is committed. The file catches up from the stream when it is reopened.
            self.ended = StorageError(
                (
                    "The changes were committed to the stream, but writing the local file "
                    f"failed: {error}"
                ),
                is_outcome_known=False,
            )
            raise self.ended from error

    def _publish(
        self,
        group: Sequence[Staged],
        *,
        is_last: bool = False,
        timeout_s: float = PUBLISH_TIMEOUT_S,
    ) -> None:
        """Publish one message, retrying until its outcome is known.

        See rule J1 in docs/development/rules.

        Raises:
            DeposedError: Another node is the leader. The message was not stored.
            StorageError: The message was rejected, or its outcome is still unknown after
                ``timeout_s``.
        """
        first = group[0].position if group else 0
        message = GroupMessage(
            uuid4().bytes,
            self._address.advertise,
            self.position,
            first,
            encode_rows(group),
            is_last,
        )
        data = encode(message)
        if len(data) > self._servers.payload_max:
            raise StorageError(
                f"A commit of {len(data)} bytes exceeds the stream's maximum message size."
            )
        until, tries, was_unknown = boot_time_s() + timeout_s, 0, False
        while True:
            began_s = boot_time_s()
            result = self._stream.publish(data, expected_last=self.sequence, within_s=TRY_S)
            found = (
                self._find_owner(message)
                if result is PublishResult.OTHER_SEQUENCE
                else SequenceOwner.NONE
            )
            outcome = classify_publish(result, found, was_unknown=was_unknown)
            if outcome is Outcome.LANDED:
                if result is PublishResult.ACKNOWLEDGED:
                    self.committed_s = began_s
                self._record_applied(message, self.sequence + 1)
                self.changed_bytes += len(data) if group else 0
                return
            if outcome is Outcome.DEPOSED:
                raise DeposedError(
                    "Another node is now the leader of this log.", is_outcome_known=False
                )
            if outcome is Outcome.NOT_STORED:
                raise StorageError(
                    "The NATS servers have no room for the message. Free some space or raise "
                    "their limits."
                )
            if boot_time_s() >= until:
                raise StorageError(
                    "The NATS servers did not confirm the commit, so its outcome is unknown.",
                    is_outcome_known=False,
                )
            was_unknown = True
            tries += 1
            time.sleep(min(0.02 * tries, WAIT_MAX_S))

    def _find_owner(self, message: GroupMessage) -> SequenceOwner:
        """Check whether JetStream stored ``message``, after a publish that was not confirmed.

        Look at the stream's next message after the last one that this node applied. Return ``OURS``
        if it is ``message``, ``OTHER_NODE`` if it is a different one, and ``NONE`` if there is
        none.
        """
        sequence = self.sequence + 1
        stored = self._stream.read(sequence, 1)
        if not stored or stored[0].sequence != sequence:
            return SequenceOwner.NONE
        found = decode(stored[0].data)
        if found.token == message.token:
            return SequenceOwner.OURS
        self.writer = found.writer
        return SequenceOwner.OTHER_NODE

    # --- reading, from the file

    def load(
        self, keys: Sequence[AggregateKey], pairs: Sequence[tuple[AggregateKey, ClientId]]
    ) -> Stored:
        """Read the state needed to validate writes from this node's SQLite file.

        Return the aggregates' versions and the highest sequence number that each client has used.
        """
        return self.file.load(keys, pairs)

    def read(
        self, read: Read, head: Head, budget: int
    ) -> Page | BelowFirstVersion | AggregateMissing:
        """Return one page of an aggregate's events from this node's SQLite file."""
        return self.file.read(read, head, budget)

    def feed(self, read: FeedRead, budget: int) -> FeedPage:
        """Return a page of the changes to all aggregates, in log order, from the local file."""
        return self.file.feed(read, budget)

    def reclaim(self) -> int:
        """Remove trimmed or deleted event batches from the local file, and return how many."""
        with self._lock:
            return self.file.reclaim()

    def close(self) -> None:
        """Give up leadership and close the local file. Idempotent. ``follow`` reopens the file."""
        with self._lock:
            if self._is_writer and self.ended is None:
                with suppress(StorageError):  # the other nodes then wait for the lease to expire
                    self._publish((), is_last=True, timeout_s=TRY_S)
            self._is_writer = False
            self._close_file()

    def _close_file(self) -> None:
        file, self._file = self._file, None
        if file is not None:
            file.close()
