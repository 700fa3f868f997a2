"""Blocking clients for the NATS streams that store the log and its snapshots."""

from __future__ import annotations

import asyncio
import json
import os
import threading
import time
from base64 import b64decode
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import TimeoutError as FutureTimeoutError
from contextlib import suppress
from hashlib import blake2b
from pathlib import Path
from typing import Any, Final, NamedTuple, TypeVar

import msgspec
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import Error as NatsError

from landed._internal.errors import ConfigurationError, StorageDamagedError, StorageError
from landed._internal.process import OwnedByProcess
from landed._internal.sockets import client_context
from landed._internal.sqlite_files import create_private
from landed.log.limits import MIB
from landed.log.storage.jetstream.address import StreamAddress
from landed.log.storage.jetstream.rules import (
    OTHER_SEQUENCE,
    REJECTION_CODES,
    STREAM,
    PublishResult,
    find_config_problems,
)

# --- A blocking, thread-safe NATS client with a timeout on every request.

VERSION_MIN: Final = (2, 15)
"""The oldest nats-server version that has been tested."""
CONNECT_S: Final = 10.0
_LATE_S: Final = 0.5
"""Extra time that a calling thread waits, so that the event loop's timeout fires first."""
_T = TypeVar("_T")


class Reply(NamedTuple):
    """The headers and body of a reply to a NATS request."""

    headers: dict[str, str]
    data: bytes


class Servers(OwnedByProcess):
    """A NATS connection with failover between servers. It runs an event loop on its own thread."""

    def __init__(self, address: StreamAddress) -> None:
        """Connect to the first reachable server.

        Raises:
            StorageError: No server is reachable.
            ConfigurationError: A credentials file cannot be read, or the server is too old.
        """
        self.address = address
        options = _options(address)
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(
            target=self._loop.run_forever, name="landed-nats", daemon=True
        )
        self._thread.start()
        self.own()
        self._client = Client()
        try:
            self._do(self._client.connect(**options), CONNECT_S)
            _check_version(self._client)
        except (NatsError, OSError, TimeoutError, FutureTimeoutError) as error:
            self.close()
            raise StorageError(
                f"No server of {address} can be reached: {str(error) or type(error).__name__}"
            ) from None
        except BaseException:
            self.close()
            raise

    @property
    def payload_max(self) -> int:
        """The size in bytes of the largest message that the NATS server accepts."""
        return int(self._client.max_payload)

    def request(
        self,
        subject: str,
        data: bytes = b"",
        *,
        within_s: float,
        headers: dict[str, str] | None = None,
    ) -> Reply | None:
        """Send a NATS request and return the reply, or None on a timeout or error."""
        try:
            response = self._do(
                self._client.request(subject, data, timeout=within_s, headers=headers), within_s
            )
        except (NatsError, OSError, TimeoutError, FutureTimeoutError):
            return None
        return _reply(response)

    def request_many(
        self, subject: str, data: bytes, is_last: Callable[[Reply], bool], *, within_s: float
    ) -> list[Reply]:
        """Send one NATS request and return a list of its replies.

        Collection stops after ``within_s`` seconds, or at the first reply for which ``is_last``
        returns True. That reply is not included.
        """
        with suppress(NatsError, OSError, TimeoutError, FutureTimeoutError):
            return self._do(self._gather(subject, data, is_last, within_s), 2 * within_s)
        return []

    async def _gather(
        self, subject: str, data: bytes, is_last: Callable[[Reply], bool], within_s: float
    ) -> list[Reply]:
        inbox = self._client.new_inbox()
        subscription = await self._client.subscribe(inbox)
        found: list[Reply] = []
        try:
            await self._client.publish(subject, data, reply=inbox)
            async with asyncio.timeout(within_s):
                while not is_last(reply := _reply(await subscription.next_msg(timeout=within_s))):
                    found.append(reply)
        except (NatsError, TimeoutError):
            pass
        finally:
            with suppress(NatsError):
                await subscription.unsubscribe()
        return found

    def serve(self, subject: str, build_reply: Callable[[], bytes]) -> None:
        """Subscribe to a subject and reply to each request with the result of ``build_reply``."""

        async def on_request(message: Msg) -> None:
            if message.reply:
                await message.respond(build_reply())

        with suppress(NatsError, OSError, TimeoutError, FutureTimeoutError):
            self._do(self._client.subscribe(subject, cb=on_request), CONNECT_S)

    def close(self) -> None:
        """Close the NATS connection and stop its background thread. Safe to call twice."""
        if self._loop.is_closed():
            return
        with suppress(Exception):  # errors while closing are not actionable
            self._do(self._client.close(), 2.0)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(5.0)
        if not self._loop.is_running():
            self._loop.close()

    def _do(self, work: Coroutine[Any, Any, _T], within_s: float) -> _T:
        future = asyncio.run_coroutine_threadsafe(work, self._loop)
        try:
            return future.result(within_s + _LATE_S)
        except FutureTimeoutError:
            future.cancel()
            raise


def _check_version(client: Client) -> None:
    version = client.connected_server_version
    if (version.major, version.minor) < VERSION_MIN:
        raise ConfigurationError(
            f"nats-server {version.major}.{version.minor} is too old. Install 2.15 or newer."
        )


def _reply(message: Msg) -> Reply:
    return Reply(dict(message.headers or {}), message.data)


async def _ignore(_error: Exception) -> None:
    """Ignore a connection error. The client reconnects, and callers see their requests fail."""


def _options(address: StreamAddress) -> dict[str, Any]:
    options: dict[str, Any] = {
        "servers": [f"nats://{host}" for host in address.hosts],
        "error_cb": _ignore,
        "connect_timeout": 1,
        "max_reconnect_attempts": -1,
        "reconnect_time_wait": 0.1,
        "ping_interval": 2,
        "max_outstanding_pings": 2,
        "name": f"landed {address.advertise}".strip(),
    }
    try:
        if address.credentials:
            Path(address.credentials).read_bytes()
            options["user_credentials"] = address.credentials
        if address.user:
            options["user"] = address.user
            options["password"] = Path(address.password_file).read_text(encoding="utf-8").strip()
        if address.uses_tls:
            files = (address.tls_ca, address.tls_cert, address.tls_key)
            ca, certificate, key = (Path(file) if file else None for file in files)
            options["tls"] = client_context(ca=ca, certificate=certificate, key=key)
    except OSError as error:
        raise ConfigurationError(
            f"Cannot read the credentials or TLS files for {address}: {error.filename or ''} "
            f"{error.strerror}"
        ) from None
    return options


def from_json(reply: Reply | None) -> dict[str, Any] | None:
    """Return the JSON object in a JetStream API reply, or None if there is none."""
    if reply is None:
        return None
    try:
        found = json.loads(reply.data)
    except ValueError:
        return None
    return found if isinstance(found, dict) else None


# --- A client for one JetStream stream.

ASK_S: Final = 2.0
CREATE_S: Final = 15.0
"""Timeout for creating a stream. It exceeds an election of the cluster's metadata leader."""
PAGE_MESSAGES: Final = 256
PAGE_BYTES: Final = 8 * 1024 * 1024
_NOT_FOUND: Final = 10059


class StreamState(NamedTuple):
    """A JetStream stream's first and last sequence numbers, message count and configuration."""

    first: int
    """Sequence of the oldest retained message."""
    last: int
    """Sequence of the last message ever stored."""
    messages: int
    config: dict[str, Any]

    @property
    def metadata(self) -> dict[str, str]:
        """The metadata that Landed stored on the stream, such as the log id and shard count."""
        return dict(self.config.get("metadata") or {})


class StoredMessage(NamedTuple):
    """The body of a JetStream message and its sequence number in the stream."""

    sequence: int
    data: bytes


class Stream:
    """A blocking client that creates, reads and publishes to one JetStream stream."""

    def __init__(self, servers: Servers, name: str, subjects: list[str]) -> None:
        self._servers = servers
        self.name = name
        self._subjects = subjects

    # --- the stream itself

    def state(self) -> StreamState | None:
        """Return the stream's state, or None if it is missing, unreachable or has no leader."""
        found = self._api("STREAM.INFO")
        return None if found is None or "error" in found else _state(found)

    def exists(self) -> bool:
        """Return False only if the servers confirm that the stream does not exist."""
        found = self._api("STREAM.INFO")
        return found is None or found.get("error", {}).get("err_code") != _NOT_FOUND

    def open(self, metadata: dict[str, str]) -> StreamState:
        """Return the stream's state, first creating it with ``metadata`` if it does not exist.

        Raises:
            ConfigurationError: The stream's settings could lose data.
            StorageError: The servers did not respond.
        """
        until = time.monotonic() + CREATE_S
        why = "no response"
        while time.monotonic() < until:
            found = self._api("STREAM.INFO")
            if found is not None and found.get("error", {}).get("err_code") == _NOT_FOUND:
                found = self._api("STREAM.CREATE", self._config(metadata))
            if found is not None and "error" not in found:
                self._check(found["config"])
                return _state(found)
            if found is not None:
                why = str(found["error"].get("description"))
            time.sleep(0.05)
        raise StorageError(f"Stream {self.name} cannot be opened: {why}")

    def _config(self, metadata: dict[str, str]) -> dict[str, Any]:
        return {
            **STREAM,
            "name": self.name,
            "subjects": self._subjects,
            "deny_delete": True,
            "metadata": metadata,
        }

    def _check(self, config: dict[str, Any]) -> None:
        if faults := find_config_problems(config, self._subjects):
            raise ConfigurationError(
                f"Stream {self.name} could lose data: {'; '.join(faults)}. Change it with "
                f"`nats stream edit {self.name}`, or specify another stream."
            )

    # --- its messages

    def publish(
        self, data: bytes, *, expected_last: int, within_s: float, subject: str = ""
    ) -> PublishResult:
        """Append a message to the stream, provided that its last sequence number is unchanged.

        JetStream rejects the message unless that number is ``expected_last``, so two nodes cannot
        both append after the same message. Return the server's response as a ``PublishResult``.
        """
        reply = self._servers.request(
            subject or self._subjects[0],
            data,
            within_s=within_s,
            headers={
                "Nats-Expected-Last-Sequence": str(expected_last),
                "Nats-Expected-Stream": self.name,
            },
        )
        found = from_json(reply)
        if found is None:
            return PublishResult.NO_RESPONSE
        code = found.get("error", {}).get("err_code")
        if code == OTHER_SEQUENCE:
            return PublishResult.OTHER_SEQUENCE
        if code in REJECTION_CODES:
            return PublishResult.REJECTED
        if code is not None or found.get("seq") != expected_last + 1:
            return PublishResult.NO_RESPONSE
        return PublishResult.ACKNOWLEDGED

    def read(self, sequence: int, count: int = PAGE_MESSAGES) -> list[StoredMessage]:
        """Return up to ``count`` messages, starting at a stream sequence number.

        Any replica may serve the read, so messages may be missing from the result.
        """
        request = {"seq": max(sequence, 1), "batch": count, "max_bytes": PAGE_BYTES}
        replies = self._servers.request_many(
            f"$JS.API.DIRECT.GET.{self.name}",
            json.dumps(request).encode(),
            lambda reply: "Nats-Sequence" not in reply.headers,
            within_s=ASK_S,
        )
        return [_stored(reply) for reply in replies]

    def newest(self, subject: str) -> StoredMessage | None:
        """Return the latest message on a NATS subject, or None if none was found.

        The stream's leader and one of its replicas are both queried, and the newer message wins.
        """
        request = {"last_by_subj": subject}
        message = (self._api("STREAM.MSG.GET", request) or {}).get("message")
        reply = self._servers.request(
            f"$JS.API.DIRECT.GET.{self.name}", json.dumps(request).encode(), within_s=ASK_S
        )
        found = (
            [] if message is None else [StoredMessage(message["seq"], b64decode(message["data"]))]
        )
        if reply is not None and "Nats-Sequence" in reply.headers:
            found.append(_stored(reply))
        return max(found, default=None)

    def purge(self, below: int) -> bool:
        """Delete the stream's messages whose sequence number is less than ``below``.

        Return True on success.
        """
        if below <= 1:
            return True
        found = self._api("STREAM.PURGE", {"seq": below})
        return found is not None and "error" not in found

    def _api(self, verb: str, request: dict[str, Any] | None = None) -> dict[str, Any] | None:
        data = b"" if request is None else json.dumps(request).encode()
        return from_json(self._servers.request(f"$JS.API.{verb}.{self.name}", data, within_s=ASK_S))


def _state(found: dict[str, Any]) -> StreamState:
    state = found["state"]
    return StreamState(state["first_seq"], state["last_seq"], state["messages"], found["config"])


def _stored(reply: Reply) -> StoredMessage:
    return StoredMessage(int(reply.headers["Nats-Sequence"]), reply.data)


# --- Snapshots of the whole log, stored in a second stream.
#
# The main stream holds only recent commits. Snapshots are taken from a node's file, so they also
# cover gaps in the main stream.

PART_BYTES: Final = 4 * MIB
HEADERS_BYTES: Final = 64 * 1024
PART_S: Final = 20.0
_READS_MAX: Final = 20
_PARTS_READ: Final = 4
_DIGEST_BYTES: Final = 16


class Snapshot(msgspec.Struct, array_like=True, frozen=True):
    """The metadata of an uploaded copy of the log's SQLite file: location, hash and position.

    It is published only after all parts of the file have been uploaded and read back.
    """

    first: int
    """Sequence of the first part in the snapshot stream."""
    parts: int
    digest: bytes
    position: int
    """The last log position in the snapshot."""
    sequence: int
    """Sequence of the last message of the main stream that the snapshot covers."""
    first_before: int = 0
    """``first`` of the previous snapshot, or 0 if there is none."""
    sequence_before: int = 0
    """``sequence`` of the previous snapshot."""


_decode: Final = msgspec.msgpack.Decoder(Snapshot).decode


class Snapshots:
    """The JetStream stream that stores a log's two most recent snapshots."""

    def __init__(self, servers: Servers, name: str) -> None:
        self._part = f"landed.{name}.part"
        self._whole = f"landed.{name}.snapshot"
        self._stream = Stream(servers, f"{name}_snapshot", [self._whole, self._part])
        self._part_bytes = min(PART_BYTES, servers.payload_max - HEADERS_BYTES)

    def newest(self) -> Snapshot | None:
        """Return the latest complete snapshot, or None if there is none or no server responded."""
        found = self._stream.newest(self._whole)
        return None if found is None else _decode(found.data)

    def add(self, file: Path, *, position: int, sequence: int) -> Snapshot:
        """Upload a SQLite file as a new snapshot, and return the snapshot's metadata.

        The file is sent in several messages, which are read back and verified before the metadata
        is published. Messages from interrupted attempts are ignored and purged later.

        Raises:
            StorageError: The snapshot failed. The previous snapshot is unaffected.
        """
        # Read first, so that this attempt fails if another node publishes after this point.
        last = self._stream.open({}).last
        before = self.newest()
        if before is not None and before.position >= position:
            if before.position == position:
                return before
            raise StorageError(
                "Another node has already published a newer snapshot, at log position "
                f"{before.position}. This one, at position {position}, is not needed."
            )
        digest = blake2b(digest_size=_DIGEST_BYTES)
        count = 0
        for part in _parts(file, self._part_bytes):
            digest.update(part)
            self._publish(part, last + count, self._part)
            count += 1
        snapshot = Snapshot(
            last + 1,
            count,
            digest.digest(),
            position,
            sequence,
            before.first if before else 0,
            min(before.sequence, sequence) if before else 0,
        )
        for _part in self._read(snapshot):
            pass
        self._publish(msgspec.msgpack.encode(snapshot), last + count, self._whole)
        return snapshot

    def fetch(self, snapshot: Snapshot, file: Path) -> None:
        """Download a snapshot and atomically replace ``file``, which must not be open.

        Raises:
            StorageError: The download failed. The file is unchanged.
        """
        draft = file.with_name(file.name + ".fetching")
        draft.unlink(missing_ok=True)
        create_private(draft)
        try:
            with draft.open("wb") as out:
                for part in self._read(snapshot):
                    out.write(part)
                out.flush()
                os.fsync(out.fileno())
            for end in ("-wal", "-shm"):
                file.with_name(file.name + end).unlink(missing_ok=True)
            draft.replace(file)
        except OSError as error:
            raise StorageError(f"Cannot write {file}: {error.strerror}") from error
        finally:
            draft.unlink(missing_ok=True)

    def purge_before(self, snapshot: Snapshot) -> None:
        """Delete old snapshots, retaining ``snapshot`` and the one before it."""
        self._stream.purge(snapshot.first_before)

    def _publish(self, data: bytes, expected_last: int, subject: str) -> None:
        result = self._stream.publish(
            data, expected_last=expected_last, within_s=PART_S, subject=subject
        )
        if result is not PublishResult.ACKNOWLEDGED:
            raise StorageError(
                f"Publishing the snapshot failed at part {expected_last}: {result.name.lower()}"
            )

    def _read(self, snapshot: Snapshot) -> Iterator[bytes]:
        """Download a snapshot's file and yield it in chunks. Verify its hash after the last one."""
        digest = blake2b(digest_size=_DIGEST_BYTES)
        following, end = snapshot.first, snapshot.first + snapshot.parts
        reads = 0
        while following < end:
            before = following
            for stored in self._stream.read(following, min(_PARTS_READ, end - following)):
                if stored.sequence != following:
                    break
                digest.update(stored.data)
                yield stored.data
                following += 1
            reads = 0 if following > before else reads + 1
            if reads == _READS_MAX:
                raise StorageError(f"No NATS server has part {following} of the snapshot.")
        if digest.digest() != snapshot.digest:
            raise StorageDamagedError(
                "The downloaded snapshot is corrupt: its content does not match its digest."
            )


def _parts(file: Path, size: int) -> Iterator[bytes]:
    with file.open("rb") as data:
        while part := data.read(size):
            yield part
