"""A client for one JetStream stream."""

from __future__ import annotations

import json
import time
from base64 import b64decode
from typing import Any, Final, NamedTuple

from landed.log.storage.jetstream.rules import (
    OTHER_SEQUENCE,
    REJECTION_CODES,
    STREAM,
    PublishResult,
    find_config_problems,
)
from landed.log.storage.jetstream.servers import Reply, Servers, from_json
from landed.shared.errors import ConfigurationError, StorageError

ASK_S: Final = 2.0
CREATE_S: Final = 15.0
"""Timeout for creating a stream. It exceeds an election of the cluster's metadata leader."""
PAGE_MESSAGES: Final = 256
PAGE_BYTES: Final = 8 * 1024 * 1024
_NOT_FOUND: Final = 10059


class StreamState(NamedTuple):
    """The state of a stream, as reported by its leader."""

    first: int
    """Sequence of the oldest retained message."""
    last: int
    """Sequence of the last message ever stored."""
    messages: int
    config: dict[str, Any]

    @property
    def metadata(self) -> dict[str, str]:
        """The log's id and sharding settings."""
        return dict(self.config.get("metadata") or {})


class StoredMessage(NamedTuple):
    """A message and its stream sequence."""

    sequence: int
    data: bytes


class Stream:
    """A named JetStream stream."""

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
        """Publish a message only if the stream's last sequence is ``expected_last``."""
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
        """Return messages starting at a sequence, from any replica. The result may have gaps."""
        request = {"seq": max(sequence, 1), "batch": count, "max_bytes": PAGE_BYTES}
        replies = self._servers.request_many(
            f"$JS.API.DIRECT.GET.{self.name}",
            json.dumps(request).encode(),
            lambda reply: "Nats-Sequence" not in reply.headers,
            within_s=ASK_S,
        )
        return [_stored(reply) for reply in replies]

    def newest(self, subject: str) -> StoredMessage | None:
        """Return a subject's latest message, or None if there is none or no server responded.

        Both the leader and a replica are queried, because the leader may be damaged and a replica
        may lag.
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
        """Delete the messages before a sequence, and return whether that succeeded."""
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
