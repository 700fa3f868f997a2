"""One connection to a node: frames out, answers in, in order, and what a break means for whom.

A connection never decides what to send. It keeps the requests that were handed to it in the order
in which it wrote them, gives each answer to the oldest, and checks that the answer echoes its
correlation id. Whatever makes the order doubtful ends the connection, and with it everything that
is still unanswered: better "nobody knows" than another request's answer.
"""

from __future__ import annotations

import asyncio
import math
from collections import deque
from collections.abc import Callable, Sequence
from enum import Enum
from typing import Final, cast

from landed.log.client.pool.exchange import AnswerLost, PendingRequest, Sharing
from landed.log.errors import RemoteProtocolError
from landed.log.limits import Limits
from landed.log.protocol.connection import NEED_DATA, ClientConnection
from landed.log.protocol.frames import CLIENT_VERSIONS, in_version
from landed.log.protocol.messages import NotUnderstood

READ_BUFFER_BYTES: Final = 64 * 1024
"""What one read takes at most; a larger answer takes several."""


class PoolConnectionState(Enum):
    """There is no way back up."""

    OPEN = "open"
    """It takes requests."""
    RETIRING = "retiring"
    """It takes none, and goes as soon as nobody waits for an answer on it."""
    CLOSED = "closed"


class PoolConnection(asyncio.BufferedProtocol):
    """A connection as the pass in assign.py and its node see it.

    Args:
        loop: the loop it lives on.
        limits: sizes that the wire keeps.
        version: of the protocol, one of ``CLIENT_VERSIONS``.
        on_settled: called when it has more room than before.
        on_gone: called once, when its socket is gone.
    """

    kind: Sharing | None
    is_open: bool
    is_writable: bool

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        limits: Limits,
        *,
        version: int,
        on_settled: Callable[[PoolConnection], None],
        on_gone: Callable[[PoolConnection], None],
    ) -> None:
        self._loop = loop
        self._wire = ClientConnection(limits, version)
        self._older = None if version == CLIENT_VERSIONS[0] else version
        self._on_settled = on_settled
        self._on_gone = on_gone
        self._buffer = bytearray(READ_BUFFER_BYTES)
        self._view = memoryview(self._buffer)
        self._transport: asyncio.Transport | None = None
        self._queue: deque[PendingRequest] = deque()
        self._outgoing: list[bytes] = []
        self.state = PoolConnectionState.OPEN
        self.reason = ""
        """Why it is on its way out; empty while it is open."""
        self.is_open = True
        self.is_writable = True
        self.kind = None
        self.unanswered = 0
        self.unanswered_bytes = 0
        self.idle_since = loop.time()
        self.ends_at = math.inf
        self.carried = 0
        """Requests sent over it so far."""

    # --- out ----------------------------------------------------------------------------------

    def send(self, exchange: PendingRequest, now: float) -> None:
        """Take a request. From here on it counts as handed over, come what may (rule P1)."""
        assert self.is_open
        exchange.sent_over = self
        exchange.due = min(now + exchange.answer_s, exchange.give_up_at)
        self._queue.append(exchange)
        frame = exchange.frame
        self._outgoing.append(frame if self._older is None else in_version(frame, self._older))
        self.kind = exchange.kind
        self.unanswered += 1
        self.unanswered_bytes += exchange.size
        self.carried += 1

    def flush(self) -> None:
        """Write everything taken in this turn of the loop, in one call."""
        assert self._transport is not None
        frames, self._outgoing = self._outgoing, []
        self._transport.write(frames[0] if len(frames) == 1 else b"".join(frames))

    # --- ends ---------------------------------------------------------------------------------

    def notice_end(self) -> None:
        """Leave the open state if the transport died this turn and has yet to say so (rule P11)."""
        if self._transport is not None and self._transport.is_closing():
            self._break("reset", "the connection died")

    def forsake(self, exchange: PendingRequest, reason: str) -> None:
        """The caller stopped waiting for the answer to this request.

        If it has come already, all is well. If not, it will come later, so nothing more is sent
        over this connection. Neighbours get their answers, in order and checked; if there are none
        the socket is closed at once (rule P10).
        """
        if exchange in self._queue:
            self._retire(reason)

    def expire(self, now: float) -> float:
        """End what was not answered in time; returns when to look again."""
        next_due = math.inf
        is_late = False
        for exchange in self._queue:
            if exchange.is_awaited:
                if exchange.due <= now:
                    exchange.end(AnswerLost("timeout", "no whole answer in time"))
                    is_late = True
                else:
                    next_due = min(next_due, exchange.due)
        if is_late:
            self._retire("timeout")
        return next_due

    def close(self, reason: str) -> None:
        assert not self.unanswered
        self.abort(reason)

    def abort(self, reason: str) -> None:
        """Close the socket now; whatever is unanswered stays so."""
        self._break(reason, "the connection was closed here")

    # --- what the transport says ----------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """The connection stands. The dial says so too: a loop may call it a turn later."""
        self._transport = cast("asyncio.Transport", transport)

    def get_buffer(self, _sizehint: int) -> memoryview:
        """Lend the one buffer; the wire copies out of it before the next read."""
        return self._view

    def buffer_updated(self, count: int) -> None:
        if self.state is PoolConnectionState.CLOSED:
            return
        self._wire.receive(self._view[:count])
        try:
            self._take_answers()
        except RemoteProtocolError as error:
            self._break("protocol", str(error), culprit=True)
        if self.state is PoolConnectionState.RETIRING:
            self._retire(self.reason)
        self._on_settled(self)

    def eof_received(self) -> bool:
        """The peer sends nothing more, so no answer either: the connection is of no use."""
        self._break("eof", "the node closed the connection before a whole answer")
        return False

    def connection_lost(self, error: Exception | None) -> None:
        if error is None:
            self._break("eof", "the connection was closed before a whole answer")
        else:
            self._break("reset", str(error) or type(error).__name__)
        self._on_gone(self)

    def pause_writing(self) -> None:
        """The peer takes bytes more slowly than they are sent: give it nothing more."""
        self.is_writable = False

    def resume_writing(self) -> None:
        """The peer has caught up."""
        self.is_writable = True
        self._on_settled(self)

    # --- in -----------------------------------------------------------------------------------

    def _take_answers(self) -> None:
        queue, next_answer = self._queue, self._wire.next_answer
        while queue:
            exchange = queue[0]
            answered = next_answer(exchange.operation)
            if answered is NEED_DATA:
                return
            is_farewell = type(answered.answer) is NotUnderstood
            if answered.correlation != exchange.correlation and not is_farewell:
                raise RemoteProtocolError("the answer echoes another request's correlation id")
            queue.popleft()
            self.unanswered -= 1
            self.unanswered_bytes -= exchange.size
            exchange.end(answered)
            if is_farewell:
                self._break("protocol", "the node could not read a request sent before this one")
                return
        self.kind = None
        self.idle_since = self._loop.time()
        if self._wire.has_unread:
            self._break("unsolicited", "bytes that nobody asked for")

    def _retire(self, reason: str) -> None:
        if self.state is PoolConnectionState.OPEN:
            self._leave_open(PoolConnectionState.RETIRING, reason)
        if not any(exchange.is_awaited for exchange in self._queue):
            self.abort(reason)

    def _break(self, reason: str, detail: str, *, culprit: bool = False) -> None:
        """Close; what is unanswered has an unknown outcome."""
        if self.state is PoolConnectionState.CLOSED:
            return
        self._leave_open(PoolConnectionState.CLOSED, reason)
        broken, self._queue = self._queue, deque()
        for exchange in broken:
            exchange.end(AnswerLost(reason, detail, is_culprit=culprit))
            culprit = False
        if self._transport is not None:
            self._transport.abort()

    def _leave_open(self, state: PoolConnectionState, reason: str) -> None:
        self.state = state
        self.is_open = False
        self.reason = self.reason or reason

    def __repr__(self) -> str:
        return f"<Connection {self.state.value} {self.reason} {self.unanswered} unanswered>"


def flush_all(connections: Sequence[PoolConnection]) -> None:
    """Write what each of these connections was given, once a connection."""
    for connection in dict.fromkeys(connections):
        connection.flush()
