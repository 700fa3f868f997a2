"""A request body that is fingerprinted as it arrives, and that can be read again without filling memory."""

from __future__ import annotations

from tempfile import SpooledTemporaryFile
from typing import Final

from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.types import Message, Receive, Scope

from landed.idempotency.request import BodyDigest

_MEMORY_BYTES: Final = 1024 * 1024
_CHUNK_BYTES: Final = 256 * 1024


class RecordedBody:
    """A replacement for an ASGI ``receive`` that records the body."""

    def __init__(self, scope: Scope, receive: Receive) -> None:
        self._scope, self._receive = scope, receive
        self._headers = Headers(scope=scope)
        self._digest = BodyDigest(self._headers.get("content-type", ""))
        self._file = SpooledTemporaryFile(_MEMORY_BYTES)  # noqa: SIM115  # see close()
        self._size = self._position = 0
        self._is_complete = self._is_delivered = False

    async def receive(self) -> Message:
        """Return the next message, from the recording if the body was read ahead."""
        if self._is_delivered:
            return await self._receive()
        if self._position == self._size and not self._is_complete:
            message = await self._record()
            self._position, self._is_delivered = self._size, self._is_complete
            return message
        self._file.seek(self._position)
        chunk = self._file.read(_CHUNK_BYTES)
        self._position += len(chunk)
        self._is_delivered = self._is_complete and self._position == self._size
        return {"type": "http.request", "body": chunk, "more_body": not self._is_delivered}

    def rewind(self) -> None:
        """Deliver the body again from its start."""
        self._position, self._is_delivered = 0, False

    async def fingerprint(self) -> bytes:
        """Read the rest of the body, and return the request's fingerprint.

        Raises:
            HTTPException: the client disconnected.
        """
        while not self._is_complete:
            if (await self._record())["type"] != "http.request":
                raise HTTPException(400, "The request body is incomplete.")
        scope = self._scope
        return self._digest.fingerprint(
            scope["method"],
            scope["path"],
            scope["query_string"].decode("latin-1"),
            host=self._headers.get("host", ""),
        )

    def close(self) -> None:
        """Delete the recording."""
        self._file.close()
        self._is_delivered = True

    async def _record(self) -> Message:
        message = await self._receive()
        if message["type"] == "http.request":
            chunk = message.get("body", b"")
            self._digest.update(chunk)
            self._file.seek(self._size)
            self._size += self._file.write(chunk)
            self._is_complete = not message.get("more_body", False)
        return message
