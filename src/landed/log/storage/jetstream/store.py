"""A store whose commits are messages of a replicated stream; the log itself is in a file of each node.

The stream decides what was committed, and in which order. Each node takes it over into a SQLite file, from
which everything is read.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Final
from uuid import UUID, uuid4

from landed.log.limits import Limits
from landed.log.rules import (
    NEVER,
    AggregateMissing,
    BelowFirstVersion,
    FeedPage,
    FeedRead,
    Head,
    Page,
    Read,
)
from landed.log.storage.aggregate_state import AggregateState
from landed.log.storage.interface import LogIdentity, Staged, Stored
from landed.log.storage.jetstream.address import StreamAddress
from landed.log.storage.jetstream.finding import AheadOfStreamError, sequence_of
from landed.log.storage.jetstream.messages import GroupMessage, decode, encode, group_of, rows_of
from landed.log.storage.jetstream.rules import Found, Outcome, Published, outcome_of
from landed.log.storage.jetstream.servers import Servers
from landed.log.storage.jetstream.snapshots import Snapshots
from landed.log.storage.jetstream.stream import StoredMessage, Stream, StreamState
from landed.log.storage.sqlite import SqliteStore
from landed.shared.errors import IncompatibleStorageError, StorageError
from landed.shared.ids import AggregateKey, ClientId

PATIENCE_S: Final = 15.0
"""How long a group is published again: longer than JetStream takes to elect another leader (4 to 10 s)."""
TRY_S: Final = 1.5
WAIT_MAX_S: Final = 0.2
READS_MAX: Final = 20
"""Times that missing messages are asked for: any replica may answer, and a damaged one leaves out what the
others have."""
STATES_MAX: Final = 100_000

_CLOCK: Final = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)


def awake_s() -> float:
    """Seconds on a clock that goes on while the machine is suspended: a lease runs out meanwhile."""
    return time.clock_gettime(_CLOCK)


def metadata_of(log_id: UUID, limits: Limits, position: int = 0) -> dict[str, str]:
    """What a stream says of its log.

    Args:
        log_id: which log it is.
        limits: how its keys are placed.
        position: of the newest entry before the first message.
    """
    return {
        "landed_log_id": str(log_id),
        "landed_position": str(position),
        "num_shards": str(limits.num_shards),
        "routing_rule": limits.routing_rule,
    }


class DeposedError(StorageError):
    """Another node writes: its message has the sequence that ours was to have, and ours landed nowhere."""


class MissingError(StorageError):
    """No server has messages that the file still needs."""


class JetStreamStore:
    """One node's copy of a log, and the way to change it. See ``LogStore``.

    ``follow`` and ``claim`` are for a node that does not write yet. What changes the file holds the lock.
    """

    def __init__(self, servers: Servers, address: StreamAddress, *, limits: Limits) -> None:
        """Nothing is opened yet."""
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
        """The file was made by this process: it cannot tell whether the stream lost anything."""
        self.is_vacant = False
        """The node that committed last has stepped down by itself."""
        self.sequence = 0
        """Of the newest message that the file holds."""
        self.position = 0
        """Of the newest entry that the file holds."""
        self.writer = ""
        """The address of the node that committed last."""
        self.committed_s = float("-inf")
        """When the last commit of this node began, by ``awake_s``."""
        self.changed_bytes = 0
        """Published since the last snapshot, as far as this node knows."""
        self.ended: StorageError | None = None
        """Why this node writes no more; None while it does."""

    @property
    def identity(self) -> LogIdentity:
        assert self._identity is not None, "open it first"
        return self._identity

    @property
    def file(self) -> SqliteStore:
        """The node's own copy."""
        assert self._file is not None, "open it first"
        return self._file

    # --- following

    def follow(self) -> bool:
        """Take over what the stream has and the file lacks. Returns whether there was something new.

        Raises:
            ConfigurationError: the stream's settings would lose data.
            StorageForeignError: the file belongs to another log, or holds what the stream lacks.
            MissingError: no server has what comes next.
            StorageError: the stream has no leader now, or cannot be reached.
        """
        with self._lock:
            is_new = self._file is None
            if is_new:
                self._open_file()
            state = self._stream.state()
            if state is None:
                raise StorageError(f"the stream {self._stream.name} has no leader now")
            if state.last < self.sequence:
                raise AheadOfStreamError(
                    f"{self._address.file} holds message {self.sequence}, and the stream ends at {state.last}"
                )
            is_new |= self.sequence < state.last
            self._catch_up(state.last)
            return is_new

    def _open_file(self) -> None:
        if self._address.file.exists() and not self._stream.exists():
            raise self._ahead("there is no such stream")  # before another one is made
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
            self.sequence = sequence_of(self._stream, state, position, self._last_ms)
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
            f"the stream {self._stream.name} lost changes that {self._address.file} has ({why}): "
            "stop every node, then make the stream anew from the file that has most: "
            f"landed copy sqlite:///{self._address.file} 'nats://…/NEW_NAME?file=NEW_FILE'"
        )

    def _check_log(self, identity: LogIdentity, log_id: UUID) -> None:
        if identity.log_id != log_id:
            raise IncompatibleStorageError(
                f"{self._address.file} belongs to another log than the stream {self._stream.name}: name "
                "another file, or remove this one if its log is not needed any more"
            )

    def _find_stream(self) -> StreamState:
        limits = self._limits
        wanted = metadata_of(uuid4(), limits)
        state = self._stream.open(wanted)
        for name in ("num_shards", "routing_rule"):
            value = wanted[name]
            if (found := state.metadata.get(name)) != value:
                raise IncompatibleStorageError(
                    f"the stream {self._stream.name} was made with {name}={found}, not {value}; that is "
                    f"frozen: start with --set {name}={found}"
                )
        return state

    def _catch_up(self, last: int) -> None:
        """Apply every message up to one. None is ever skipped (rule J5)."""
        reads = 0
        while self.sequence < last:
            before = self.sequence
            for stored in self._stream.read(before + 1):
                if not self._apply(stored):
                    break
            reads = 0 if self.sequence > before else reads + 1
            if reads == READS_MAX // 4 and self._begin_anew():
                reads = 0
            if reads == READS_MAX:
                raise MissingError(
                    f"no server has message {before + 1} of the stream {self._stream.name}, which ends at "
                    f"{last}; the next snapshot closes the gap"
                )
            if reads:
                time.sleep(0.01 * reads)

    def _begin_anew(self) -> bool:
        """Take the newest snapshot in place of the file, if it has more: the rest may have been purged."""
        snapshot = self._snapshots.newest()
        if snapshot is None or snapshot.position <= self.position:
            return False
        self._close_file()
        self._snapshots.fetch(snapshot, self._address.file)
        self._open_file()
        return True

    def _apply(self, stored: StoredMessage) -> bool:
        """Take over one message, if nothing is missing before it."""
        message = decode(stored.data)
        # One that the file ends with comes again if a server lacked it when the file was opened.
        if message.position > self.position:
            if message.after != self.position:
                return False
            try:
                self.file.commit(group_of(message, self._state_of))
            except StorageError:
                self._close_file()  # opened again, it is what the disk has
                raise
        self._took(message, stored.sequence)
        return True

    def _took(self, message: GroupMessage, sequence: int) -> None:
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
        """Try to become the writer, right behind the newest message known. False: another one wrote.

        Raises:
            StorageError: nobody knows; the stream will tell.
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
        """Commit an empty message if nothing was committed for so long, so that no other node claims."""
        with self._lock:
            if self.ended is None and awake_s() - self.committed_s >= after_s:
                self._commit(())

    def open(self) -> tuple[int, int]:
        """Become the writer if this node is not. See ``LogStore.open``."""
        while not self._is_writer:
            self.follow()
            self.claim()
        return self.position, self._last_ms

    def prepare(self, _group: Sequence[Staged], /) -> bool:
        """Nothing is done ahead: the stream has a group before the file does."""
        return True

    def commit(self, group: Sequence[Staged]) -> None:
        """Make a group durable on most servers, then take it into the file. See ``LogStore.commit``."""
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
            # It landed, whatever the file says: opened again, the file takes it from the stream.
            self.ended = StorageError(
                f"committed, but not in the file: {error}", is_outcome_known=False
            )
            raise self.ended from error

    def _publish(
        self, group: Sequence[Staged], *, is_last: bool = False, patience_s: float = PATIENCE_S
    ) -> None:
        """Publish one message until it is known what became of it (rule J1).

        Raises:
            DeposedError: another node writes; nothing of it landed.
            StorageError: nothing of it is stored, or nobody can say.
        """
        first = group[0].position if group else 0
        message = GroupMessage(
            uuid4().bytes, self._address.advertise, self.position, first, rows_of(group), is_last
        )
        data = encode(message)
        if len(data) > self._servers.payload_max:
            raise StorageError(f"{len(data)} bytes do not fit a message of the stream")
        until, tries, was_in_doubt = awake_s() + patience_s, 0, False
        while True:
            began_s = awake_s()
            said = self._stream.publish(data, expected_last=self.sequence, within_s=TRY_S)
            found = self._whose(message) if said is Published.OTHER_SEQUENCE else Found.NONE
            outcome = outcome_of(said, found, was_in_doubt=was_in_doubt)
            if outcome is Outcome.LANDED:
                if said is Published.ACKNOWLEDGED:
                    self.committed_s = began_s
                self._took(message, self.sequence + 1)
                self.changed_bytes += len(data) if group else 0
                return
            if outcome is Outcome.DEPOSED:
                raise DeposedError("another node writes to this log now", is_outcome_known=False)
            if outcome is Outcome.NOT_STORED:
                raise StorageError("the servers have no room for it: make some")
            if awake_s() >= until:
                raise StorageError(
                    "the servers did not say what became of it", is_outcome_known=False
                )
            was_in_doubt = True
            tries += 1
            time.sleep(min(0.02 * tries, WAIT_MAX_S))

    def _whose(self, message: GroupMessage) -> Found:
        """Whose message has the sequence that this one was to have."""
        sequence = self.sequence + 1
        stored = self._stream.read(sequence, 1)
        if not stored or stored[0].sequence != sequence:
            return Found.NONE
        found = decode(stored[0].data)
        if found.token == message.token:
            return Found.OURS
        self.writer = found.writer
        return Found.ANOTHERS

    # --- reading, from the file

    def load(
        self, keys: Sequence[AggregateKey], pairs: Sequence[tuple[AggregateKey, ClientId]]
    ) -> Stored:
        """See ``LogStore.load``."""
        return self.file.load(keys, pairs)

    def read(
        self, read: Read, head: Head, budget: int
    ) -> Page | BelowFirstVersion | AggregateMissing:
        """See ``LogStore.read``."""
        return self.file.read(read, head, budget)

    def feed(self, read: FeedRead, budget: int) -> FeedPage:
        """See ``LogStore.feed``."""
        return self.file.feed(read, budget)

    def reclaim(self) -> int:
        """Free space in this node's file; each node does so by itself."""
        with self._lock:
            return self.file.reclaim()

    def close(self) -> None:
        """Step down, and let go of the file; ``follow`` opens it again. Idempotent."""
        with self._lock:
            if self._is_writer and self.ended is None:
                with suppress(StorageError):  # then the others wait for a lease
                    self._publish((), is_last=True, patience_s=TRY_S)
            self._is_writer = False
            self._close_file()

    def _close_file(self) -> None:
        file, self._file = self._file, None
        if file is not None:
            file.close()
