"""A JetStream log as the source or target of ``copy_log``, through a node's SQLite file."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from landed._internal.errors import ConfigurationError
from landed.log.limits import Limits
from landed.log.storage.interface import LogIdentity
from landed.log.storage.jetstream.address import StreamAddress, check_flushing
from landed.log.storage.jetstream.engine import query_nodes
from landed.log.storage.jetstream.store import JetStreamStore, build_metadata
from landed.log.storage.jetstream.stream import Servers, Snapshots, Stream
from landed.log.storage.sqlite import SqliteStore
from landed.log.storage.sqlite.copy import FileSource, FileTarget


@contextmanager
def stream_source(address: StreamAddress) -> Iterator[FileSource]:
    """Open a JetStream log as the source of a copy. This is a context manager.

    It brings this node's SQLite replica up to date with the stream, and yields a reader for that
    file.

    Raises:
        ConfigurationError: A leader is active, or the stream does not exist.
        StorageError: As for ``open_jetstream``.
    """
    servers = Servers(address)
    try:
        if writer := next(
            (node["address"] for node in query_nodes(servers, address) if node["writes"]), ""
        ):
            raise ConfigurationError(
                f"Node {writer} is writing to this log. Stop `landed log serve` on every "
                "node first."
            )
        found = Stream(servers, address.name, []).state()
        if found is None:
            raise ConfigurationError(
                f"Stream {address.name} does not exist or currently has no leader. "
                "Check the stream name in the URL, and that the NATS servers are running."
            )
        frozen = Limits(
            num_shards=int(found.metadata["num_shards"]),
            routing_rule=found.metadata["routing_rule"],
        )
        store = JetStreamStore(servers, address, limits=frozen)
        try:
            store.follow()
        finally:
            store.close()
    finally:
        servers.close()
    source = FileSource(address.file)
    try:
        yield source
    finally:
        source.close()


@contextmanager
def stream_target(address: StreamAddress) -> Iterator[FileTarget]:
    """Open a new JetStream log as the destination of a copy. This is a context manager.

    The yielded object writes to a local SQLite file. Its ``publish`` method uploads that file and
    creates the stream.

    Raises:
        ConfigurationError: The stream already exists, or the servers can lose acknowledged writes.
    """
    check_flushing(address)
    servers = Servers(address)
    try:
        if Stream(servers, address.name, []).exists():
            raise ConfigurationError(
                f"Stream {address.name} already exists, and a copy never overwrites a log. "
                "Specify another stream."
            )
        target = _StreamTarget(servers, address)
        try:
            yield target
        finally:
            target.close()
    finally:
        servers.close()


class _StreamTarget(FileTarget):
    def __init__(self, servers: Servers, address: StreamAddress) -> None:
        super().__init__(address.file)
        self._servers = servers
        self._address = address

    def publish(self) -> LogIdentity:
        """Finish the copy by uploading the SQLite file as a snapshot and creating the stream."""
        frozen = self._frozen
        identity = super().publish()
        self.close()
        limits = Limits(num_shards=frozen.num_shards, routing_rule=frozen.routing_rule)
        file = SqliteStore(self._address.file, limits=limits, replica_of=identity.log_id)
        position, _ = file.open()
        file.close()
        name = self._address.name
        Snapshots(self._servers, name).add(self._address.file, position=position, sequence=0)
        metadata = build_metadata(identity.log_id, limits, position)
        Stream(self._servers, name, [f"landed.{name}"]).open(metadata)
        return identity
