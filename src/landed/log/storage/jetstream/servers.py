"""A blocking, thread-safe NATS client with a timeout on every request."""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import TimeoutError as FutureTimeoutError
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NamedTuple, TypeVar

from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import Error as NatsError

from landed.log.storage.jetstream.address import StreamAddress
from landed.shared.errors import ConfigurationError, StorageError
from landed.shared.forks import OwnedByProcess
from landed.shared.tls import client_context

VERSION_MIN: Final = (2, 15)
"""The oldest nats-server version that has been tested."""
CONNECT_S: Final = 10.0
_LATE_S: Final = 0.5
"""Extra time that a calling thread waits, so that the event loop's timeout fires first."""
_T = TypeVar("_T")


class Reply(NamedTuple):
    """A reply from a server or node."""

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
        """Maximum message size in bytes."""
        return int(self._client.max_payload)

    def request(
        self,
        subject: str,
        data: bytes = b"",
        *,
        within_s: float,
        headers: dict[str, str] | None = None,
    ) -> Reply | None:
        """Send a request and return the reply, or None on a timeout or error."""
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
        """Send a request and return the replies received before ``is_last`` or the timeout."""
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
        """Close the connection and stop its thread. Idempotent."""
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
            options["password"] = Path(address.password_file).read_text().strip()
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
