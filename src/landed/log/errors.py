"""Errors raised by the event log's clients."""

from __future__ import annotations

from typing import TYPE_CHECKING

from landed.shared.errors import LandedError, NotSentError, Outcome, RetryAction

if TYPE_CHECKING:
    from landed.shared.ids import AggregateKey


# --- The answer is no; this attempt changed nothing -------------------------------------------


class LogRejectedError(LandedError):
    """The log's no. This attempt appended nothing. ``code`` is the protocol's number."""

    outcome = Outcome.REJECTED
    code: int = 0

    def __init__(self, message: str = "", *, code: int = 0) -> None:
        super().__init__(message)
        if code:
            self.code = code


class VersionConflictError(LogRejectedError):
    """The aggregate is not at the version the request insisted on (2003; a delete's 4002).

    ``expected`` and ``actual`` are versions; None where the node did not say. ``others`` has key,
    expected and actual version of every other aggregate of the request that was not as expected.
    """

    move = RetryAction.REDERIVE
    code = 2003

    def __init__(
        self,
        *,
        expected: int | None,
        actual: int | None,
        key: AggregateKey | None = None,
        code: int = 2003,
    ) -> None:
        super().__init__(f"expected version {expected}, but it is at {actual}", code=code)
        self.expected = expected
        self.actual = actual
        self.key = key
        self.others: tuple[tuple[AggregateKey, int, int], ...] = ()


class SequenceTakenError(LogRejectedError):
    """The sequence was consumed, by someone (2002). Never success by itself: ask whose it is.

    ``highest_seq`` is what it was compared with; None where the node did not say.
    """

    move = RetryAction.ASK_OWNER
    code = 2002

    def __init__(
        self,
        *,
        highest_seq: int | None,
        attempted_seq: int | None,
        key: AggregateKey | None = None,
    ) -> None:
        super().__init__(f"sequence {attempted_seq} is taken; the highest seen is {highest_seq}")
        self.highest_seq = highest_seq
        self.attempted_seq = attempted_seq
        self.key = key


class SequenceInFlightError(LogRejectedError):
    """A write with this sequence or a higher one is accepted but not yet durable (2013)."""

    move = RetryAction.HOLD
    code = 2013

    def __init__(
        self,
        *,
        highest_seq: int | None,
        attempted_seq: int | None,
        key: AggregateKey | None = None,
    ) -> None:
        super().__init__(f"sequence {attempted_seq} is in flight; the highest is {highest_seq}")
        self.highest_seq = highest_seq
        self.attempted_seq = attempted_seq
        self.key = key


class TrimmedError(LogRejectedError):
    """The version asked for is gone (1000). ``first_version`` is the lowest one left."""

    move = RetryAction.REREAD
    code = 1000

    def __init__(self, *, requested: int | None, first_version: int | None) -> None:
        super().__init__(f"version {requested} is gone; the first one left is {first_version}")
        self.requested = requested
        self.first_version = first_version


class AggregateMissingError(LogRejectedError):
    """There is no such aggregate, or it is deleted (1001, 2005, 3000, 4000, 7001)."""


class AggregateClosedError(LogRejectedError):
    """The aggregate was deleted for good; it can never be written again (2006)."""

    code = 2006


class InvalidWriteError(LogRejectedError):
    """The request is malformed or not allowed by a rule; it would be refused again.

    2000 no events, 2001 event type 0, 2004, 2900 sequence jump, 3004 trim beyond the end, 9001 and
    9002 routing. ``fields`` holds what the node said, by the protocol's field names.
    """

    def __init__(self, message: str, *, code: int, fields: dict[str, object] | None = None) -> None:
        super().__init__(message, code=code)
        self.fields = fields or {}


class MalformedWriteError(InvalidWriteError):
    """This process refused it before anything was sent: no aggregate, or no event for one."""

    outcome = Outcome.NOT_SENT


class NotAllowedError(LogRejectedError):
    """The caller's identity or access level forbids it (10001 to 10007)."""


class BusyError(LogRejectedError):
    """The node is shedding load and did not accept it (11000, 2012, 3006, 4007)."""

    move = RetryAction.HOLD
    code = 11000

    def __init__(self, *, retry_after_s: float | None = None, code: int = 11000) -> None:
        super().__init__("the node is busy; back off and send again", code=code)
        self.retry_after_s = retry_after_s


class NotLeaderError(LogRejectedError):
    """This node does not accept changes now (2011, 2027, 3005, 4006)."""

    move = RetryAction.SEND_AGAIN
    code = 2011

    def __init__(self, *, leader_address: str | None, code: int = 2011) -> None:
        super().__init__(f"not the leader; it is {leader_address or 'not known'}", code=code)
        self.leader_address = leader_address


class NoFeedError(LogRejectedError):
    """The node has no feed: it does not know the extension. Read aggregate by aggregate instead."""


class NodeFailedError(LogRejectedError):
    """The node could not do it and says that it did nothing (1002 to 1005, 2009, 2010, ...)."""

    move = RetryAction.HOLD


# --- Not sent


class PoolUnavailableError(NotSentError):
    """This process's own pool refused before dialling anything."""


class PoolClosedError(PoolUnavailableError):
    """The pool is closed."""

    move = RetryAction.GIVE_UP


class PoolExhaustedError(PoolUnavailableError):
    """No connection became free in time."""


class CircuitOpenError(PoolUnavailableError):
    """The node failed a moment ago and is not dialled again yet."""


class ConnectFailedError(NotSentError):
    """No connection could be made: refused, unreachable, or the handshake failed."""


class ConnectTimeoutError(ConnectFailedError, TimeoutError):
    """Dialling and handshake did not finish in time."""


class IdentityRejectedError(ConnectFailedError):
    """The server does not know this caller: give the key or the certificate that it was told of."""

    move = RetryAction.GIVE_UP


class LeaderNotFoundError(ConnectFailedError):
    """No node known to the pool accepts changes. ``tried`` lists (address, error)."""

    def __init__(self, tried: list[tuple[str, LandedError]]) -> None:
        super().__init__("no node accepts changes: " + ", ".join(a for a, _ in tried))
        self.tried = tried


class RequestTooLargeError(NotSentError):
    """The request is larger than the protocol, this client or the log allows. Split it."""

    move = RetryAction.GIVE_UP

    def __init__(self, message: str, *, code: int | None = None) -> None:
        super().__init__(message)
        self.code = code


# --- Reads that got no answer -------------------------------------------------------------------


class ReadFailedError(LandedError):
    """A read got no usable answer. Nothing was changed; read again."""

    move = RetryAction.SEND_AGAIN
    outcome = Outcome.REJECTED


class ReadTimeoutError(ReadFailedError, TimeoutError):
    """A read was not answered in time."""


class ConnectionLostError(ReadFailedError):
    """The connection broke while a read was under way."""


class UndecodableEventError(LandedError):
    """The domain does not understand a stored event. A fold stops here: it never skips one.

    ``version`` is the batch's, ``type_major`` the event's; 0 where the domain did not say.
    """

    def __init__(self, message: str = "", *, version: int = 0, type_major: int = 0) -> None:
        super().__init__(message)
        self.version = version
        self.type_major = type_major


# --- Broken protocol ----------------------------------------------------------------------------


class ProtocolError(LandedError):
    """The bytes break the protocol. Cannot be raised itself: its subclasses say which side broke it."""

    def __init__(self, message: str = "") -> None:
        if type(self) is ProtocolError:
            raise TypeError("raise LocalProtocolError or RemoteProtocolError")
        super().__init__(message)


class LocalProtocolError(ProtocolError):
    """We tried to send something that the protocol cannot say. Nothing was sent."""


class RemoteProtocolError(ProtocolError):
    """The peer sent something that the protocol does not allow. Close the connection."""

    outcome = Outcome.UNKNOWN
