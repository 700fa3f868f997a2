"""A recipient on a real port that counts what it did, and misbehaves exactly as told.

``POST /effects`` acts once per key; ``GET /effects/KEY`` looks up; ``POST /effects/KEY/tombstone``
seals. It records what it did in a SQLite file, so that its count survives restarts.
"""

from __future__ import annotations

import socket
import struct
import tempfile
import threading
from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, NamedTuple, Self, TypeVar
from urllib.parse import unquote

from sqlalchemy import (
    Column,
    Connection,
    Integer,
    LargeBinary,
    MetaData,
    Table,
    Text,
    delete,
    func,
    insert,
    select,
)

from landed.db.connection import open_engine
from landed.effects.contracts import Contract
from landed.idempotency import (
    Capabilities,
    IdempotencyError,
    KeyState,
    KeyStatus,
    StoredResponse,
    contract_from,
    create_tables,
    describe,
    guard,
    key_status,
    tombstone,
)
from landed.idempotency.models import KeyedRequest, asked_key, keyed_request, keys

T = TypeVar("T")

SCOPE = "faulty"
_own = MetaData()
_effects = Table(
    "effects",
    _own,
    Column("id", Integer, primary_key=True),
    Column("key", Text, nullable=False),
    Column("order_key", Text),
    Column("version", Integer),
    Column("body", LargeBinary, nullable=False),
)


class RecipientFault(StrEnum):
    """The faults of one request to act."""

    DROP = "drop"
    """Read whole, then the connection is reset; it does not act."""
    LOSE = "lose"
    """It acts, and the connection is reset before any answer."""
    CUT = "cut"
    """It acts, and the connection is reset after ``n`` bytes of the answer."""
    HANG = "hang"
    """It waits until ``release``, then acts and answers."""
    EXECUTE_AND_HANG = "execute-and-hang"
    """It acts, and waits until ``release`` before it answers."""
    STATUS = "status"
    """It does not act, and answers the status ``n``."""
    EXECUTE_AND_STATUS = "execute-and-status"
    """It acts, and answers the status ``n`` all the same."""
    TWICE = "twice"
    """The request arrives a second time right after, as a network may repeat it."""
    FORGET = "forget"
    """Every key it knows is forgotten first."""


class RecordedRequest(NamedTuple):
    """One request to act, as it arrived."""

    key: str
    fence: str
    body: bytes


@dataclass(frozen=True, slots=True)
class _Told:
    fault: RecipientFault
    n: int


class FaultyRecipient:
    """Use it as a context manager: it listens within the block.

    Args:
        path: of its database; None: a temporary one.
        has_keys: a repeat under a key does not act again. False: every request acts.
        has_fence: it refuses older versions of an order key.
        has_tombstone: keys can be sealed.
        has_lookup: it can be asked what became of a key.
    """

    def __init__(
        self,
        path: Path | None = None,
        *,
        has_keys: bool = True,
        has_fence: bool = True,
        has_tombstone: bool = True,
        has_lookup: bool = True,
    ) -> None:
        self.has_keys = has_keys
        self.capabilities = Capabilities(
            key_retention_s=86_400.0,
            success=(200,),
            has_fence=has_fence,
            has_tombstone=has_tombstone,
            has_lookup=has_lookup,
        )
        self.requests: list[RecordedRequest] = []
        """Every request to act, in order of arrival."""
        self.port = 0
        self._told: deque[_Told] = deque()
        self._released = threading.Event()
        self._lock = threading.Lock()
        self._path = path

    # --- What it did ----------------------------------------------------------------------------

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    @property
    def executions(self) -> Counter[str]:
        """Effects by key: the numbers that must be what was intended."""
        with self._engine.connect() as conn:
            counted = conn.execute(select(_effects.c.key, func.count()).group_by(_effects.c.key))
            return Counter({row[0]: row[1] for row in counted})

    @property
    def effects(self) -> int:
        """How many effects there were, all told."""
        return sum(self.executions.values())

    def newest(self, order_key: str) -> tuple[int, bytes] | None:
        """Version and body of what acted last within an order key: where its state stands now."""
        with self._engine.connect() as conn:
            row = conn.execute(
                select(_effects.c.version, _effects.c.body)
                .where(_effects.c.order_key == order_key)
                .order_by(_effects.c.id.desc())
                .limit(1)
            ).one_or_none()
        return None if row is None else (row.version, bytes(row.body))

    def contract(self) -> Contract:
        """What it promises, as a sender's contract made of its own document."""
        return contract_from(describe(self.capabilities), source="landed.testing.FaultyRecipient")

    # --- What befalls it ------------------------------------------------------------------------

    def next(self, fault: RecipientFault | str, *, n: int = 0, times: int = 1) -> None:
        """Let the next request to act have this fault; calls queue up, later requests are sound."""
        with self._lock:
            self._told.extend([_Told(RecipientFault(fault), n)] * times)

    def release(self) -> None:
        """Let go of everything that hangs."""
        self._released.set()

    def forget(self) -> None:
        """Forget every key, as a recipient does after its retention; what it did stays done."""
        self._transact(lambda conn: conn.execute(delete(keys)))

    # --- Lifecycle -----------------------------------------------------------------------------------

    def __enter__(self) -> Self:
        self._folder = tempfile.TemporaryDirectory(prefix="landed-faulty-")
        path = self._path or Path(self._folder.name) / "recipient.db"
        self._engine = open_engine(f"sqlite:///{path}", pool_size=20)
        self._transact(create_tables)
        self._transact(_own.create_all)
        self._server = _Server(("127.0.0.1", 0), type("Handler", (_Handler,), {"far": self}))
        self.port = self._server.server_address[1]
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.02,))
        self._thread.start()
        return self

    def __exit__(self, *_exc: object) -> None:
        self.release()
        self._server.shutdown()
        self._thread.join()
        self._server.server_close()
        self._engine.dispose()
        self._folder.cleanup()

    # --- Inside ---------------------------------------------------------------------------------

    def _take(self, seen: RecordedRequest) -> _Told | None:
        with self._lock:
            self.requests.append(seen)
            return self._told.popleft() if self._told else None

    def _act(self, asked: KeyedRequest) -> StoredResponse:
        """One request, guarded as its promises say."""

        def _work(conn: Connection) -> StoredResponse:
            if not self.has_keys:
                return self._do(conn, asked)
            with guard(
                conn,
                scope=SCOPE,
                key=asked.key,
                fingerprint=asked.fingerprint,
                fence=asked.fence if self.capabilities.has_fence else None,
                expires_us=asked.expires_us,
            ) as op:
                if not op.replayed:
                    op.response = self._do(conn, asked)
            assert op.response is not None, "the guard saw to it"
            return op.response

        return self._transact(_work)

    @staticmethod
    def _do(conn: Connection, asked: KeyedRequest) -> StoredResponse:
        conn.execute(
            insert(_effects).values(
                key=asked.key,
                order_key=None if asked.fence is None else asked.fence.key,
                version=None if asked.fence is None else asked.fence.version,
                body=asked.body,
            )
        )
        return StoredResponse(200, b'{"acted":"%b"}' % asked.key.encode())

    def _ask(self, key: str) -> KeyStatus:
        def _work(conn: Connection) -> KeyStatus:
            if self.has_keys:
                return key_status(conn, scope=SCOPE, key=key)
            # Without keys it still keeps the sender's reference, and can be asked by it.
            acted = conn.execute(select(_effects.c.id).where(_effects.c.key == key)).first()
            return KeyStatus(KeyState.ABSENT if acted is None else KeyState.COMPLETED)

        return self._transact(_work)

    def _seal(self, key: str) -> KeyStatus:
        return self._transact(lambda conn: tombstone(conn, scope=SCOPE, key=key))

    def _transact(self, work: Callable[[Connection], T]) -> T:
        with self._engine.begin() as conn:
            return work(conn)


class _Handler(BaseHTTPRequestHandler):
    far: FaultyRecipient
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:  # the standard library calls it so
        length = int(self.headers.get("content-length", 0))
        body = self.rfile.read(length)
        if len(body) < length:  # the sender died within its request
            self._reset()
        elif self.path.endswith("/tombstone"):
            self._seal()
        else:
            self._effect(body)

    def do_GET(self) -> None:  # the standard library calls it so
        if not self.far.capabilities.has_lookup:
            self._answer(501)
            return
        found = self.far._ask(self._key())
        self._answer(404 if found.state is KeyState.ABSENT else 200, found)

    def _seal(self) -> None:
        if not self.far.capabilities.has_tombstone:
            self._answer(501)
            return
        found = self.far._seal(self._key())
        self._answer(200 if found.state is KeyState.TOMBSTONED else 409, found)

    def _key(self) -> str:
        return asked_key(unquote(self.path.removeprefix("/effects/").removesuffix("/tombstone")))

    def _effect(self, body: bytes) -> None:
        far, fence = self.far, self.headers.get("landed-fence", "")
        told = far._take(RecordedRequest(self.headers.get("idempotency-key", ""), fence, body))
        fault = None if told is None else told.fault
        if fault is RecipientFault.DROP:
            self._reset()
            return
        if told is not None and fault is RecipientFault.STATUS:
            self._answer(told.n)
            return
        if fault is RecipientFault.HANG:
            far._released.wait(60)
        if fault is RecipientFault.FORGET:
            far.forget()
        try:
            asked = keyed_request("POST", self.path, "", self.headers.items(), body)
            answer = far._act(asked)
            if fault is RecipientFault.TWICE:
                far._act(asked)
        except IdempotencyError as refused:
            answer = StoredResponse(refused.status, refused.reason.encode())
        if fault is RecipientFault.EXECUTE_AND_HANG:
            far._released.wait(60)
        if fault is RecipientFault.LOSE:
            self._reset()
        elif told is not None and fault is RecipientFault.CUT:
            self.wfile.write(self._head(answer.status, answer.body)[: told.n])
            self._reset()
        elif told is not None and fault is RecipientFault.EXECUTE_AND_STATUS:
            self._answer(told.n)
        else:
            self._answer(answer.status, None, answer.body)

    def _answer(self, status_code: int, found: KeyStatus | None = None, body: bytes = b"") -> None:
        if found is not None:
            body = found.state.encode() if found.response is None else found.response.body
        self.close_connection = True
        state = "" if found is None else found.state.value
        self.wfile.write(self._head(status_code, body, state))

    @staticmethod
    def _head(status_code: int, body: bytes, state: str = "") -> bytes:
        lines = [
            f"HTTP/1.1 {status_code} -",
            f"Content-Length: {len(body)}",
            "Connection: close",
            *([f"Landed-Key-State: {state}"] if state else []),
        ]
        return "\r\n".join(lines).encode() + b"\r\n\r\n" + body

    def _reset(self) -> None:
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close_connection = True
        self.connection.close()

    def log_message(self, *_args: Any) -> None:
        """Facts are not printed."""


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = 128

    def handle_error(self, *_args: Any) -> None:
        """A connection that broke is what this is about."""
