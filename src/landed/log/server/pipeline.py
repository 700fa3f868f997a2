"""Decoding, execution and response ordering for the requests of one connection.

The pipeline does not use the socket, so it can finish fully received requests after the client
disconnects (rule W20).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial
from math import ceil
from typing import Final

from msgspec import Struct

from landed.log.ids import ClientId
from landed.log.limits import ROUTING_RULES, Limits
from landed.log.model import (
    Busy,
    Delete,
    FeedPage,
    FeedRead,
    Misrouted,
    Request,
    Trim,
    Unknown,
    Write,
)
from landed.log.model.validation import check_routing
from landed.log.protocol.connection import (
    NEED_DATA,
    ProtocolViolation,
    Received,
    ReceivedPlain,
    ServerConnection,
)
from landed.log.protocol.key_pair import client_id_of, verify_proof
from landed.log.protocol.messages import (
    MUTATIONS,
    Changes,
    ErrorResponse,
    Identified,
    Identify,
    ListRequest,
    Operation,
    Probe,
    ProbedLog,
    WatchChanges,
    WireRequest,
    WireResponse,
)
from landed.log.server.access import (
    UNKNOWN_CALLER,
    WRONG_CLIENT,
    Access,
    Caller,
    now_ms,
    record_audit_event,
)
from landed.log.server.state import LATENCY_MAX_MS, Share, Shared, Watcher
from landed.log.storage.interface import Engine
from landed.log.storage.listing import list_page

# --- Dispatch of requests to the storage engine or the server's own handlers.


def _identify(identify: Identify) -> Identified | ErrorResponse:
    """Return the response to a client's handshake on a server without access control.

    If the client sent an RSA signature, it is still verified. The response then holds the client ID
    derived from the public key, or is an error.
    """
    if None in (identify.public_key, identify.nonce, identify.signature):
        return Identified()
    public = verify_proof(identify, now_ms())
    return public if isinstance(public, ErrorResponse) else Identified(client_id_of(public))


def _check_watch_routing(watch: WatchChanges, limits: Limits) -> Misrouted | None:
    """Return the rejection of a watch that does not select exactly one shard, or ``None``."""
    count = limits.num_shards
    if watch.shard is not None:
        return None if watch.shard < count else Misrouted(True, count, "there is no such shard")
    if count == 1:
        return None
    ids = (watch.orgs, watch.types, watch.ids)[ROUTING_RULES.index(limits.routing_rule)]
    if not ids:
        return Misrouted(True, count, f"set shard_id, or filter by {limits.routing_rule}")
    if len({id_.int % count for id_ in ids}) > 1:
        return Misrouted(False, count, "the ids are on different shards")
    return None


def dispatch(
    request: Request | Identify | Probe | ListRequest,
    engine: Engine,
    done: Callable[[WireResponse | ErrorResponse], None],
    num_shards: int,
) -> None:
    """Start executing a request.

    The callback ``done`` receives the response, immediately or later.
    """
    if isinstance(request, Identify):
        done(_identify(request))
    elif isinstance(request, Probe):
        identity = engine.identity
        done(ProbedLog(identity.log_id, identity.restore_epoch, engine.position))
    elif isinstance(request, ListRequest):
        list_page(request, engine, done, num_shards)
    else:
        engine.submit(request, done)


# --- The pipeline

_WRITE: Final = Operation.WRITE
UNAUTHENTICATED_BYTES_MAX: Final = 16 * 1024
"""Maximum request body before authentication. Large enough to get a clear rejection."""
LATENCY_TOO_HIGH: Final = 8001
WEIGHED_BYTES: Final = 1024
"""The cost of smaller requests is not estimated. A hundred tiny events exceed this size."""
LIGHT_S: Final = 0.0005
"""Cheaper requests are not charged on a server without access control."""
EVENT_S: Final = 4e-6
PART_S: Final = 40e-6
BYTE_S: Final = 12e-9
"""Estimated processing time per event, aggregate and byte of a large request."""
REQUEST_S: Final = 150e-6
"""Estimated cost of a small request, including its share of a commit.

A lower value would let one client fill every commit and delay the others.
"""
TURN_S: Final = 0.005
"""Processing time after which a connection yields to the others."""


class PipelinedRequest(Struct, eq=False):
    """A request in a connection's response queue, with its response once that is available."""

    pipeline: RequestPipeline
    received: Received | ReceivedPlain
    response: WireResponse | ErrorResponse | None = None

    def done(self, response: WireResponse | ErrorResponse) -> None:
        """Set this request's response, to be sent after the responses to all earlier requests.

        Does nothing if the request already has a response.
        """
        if self.response is None:
            self.response = response
            pipeline = self.pipeline
            pipeline.running -= 1
            pipeline.is_alone = False
            if type(response) is Unknown:
                pipeline.on_unknown_outcome()
            if pipeline.exchanges[0] is self:
                pipeline.on_ready()


class RequestPipeline:
    """The requests of one connection, executed and responded to in order.

    Consecutive writes run concurrently, so that they can be committed together. Any other request
    waits for the earlier ones to finish, and therefore sees their changes.
    """

    __slots__ = (
        "_held",
        "_is_ending",
        "_proven_id",
        "_requests_max",
        "_shared",
        "_wire",
        "address",
        "caller",
        "exchanges",
        "is_alone",
        "is_detached",
        "on_ready",
        "owed_s",
        "running",
        "share",
        "undecoded",
        "violation",
        "watched",
        "watcher",
    )

    violation: ProtocolViolation | None
    """The client's protocol violation, if any. No requests are accepted after it."""
    address: str
    """The client's address, for logging."""
    exchanges: deque[PipelinedRequest]
    """Started requests whose response has not been sent, oldest first."""
    running: int
    """Number of started requests without a response."""
    is_alone: bool
    """Whether the last started request must run alone."""
    caller: Caller | None
    """The authenticated caller, if the server has access control."""
    owed_s: float
    """Estimated processing time not yet charged to ``share``."""
    share: Share | None
    """The caller's time budget. ``None`` until it authenticates or sends a large request."""
    undecoded: int
    """Bytes received but not yet decoded."""
    watcher: Watcher | None
    """The subscription created by the ``watched`` request.

    The client must send nothing after it.
    """
    watched: Received | ReceivedPlain
    is_detached: bool
    """Whether responses are discarded. Only writes, trims and deletes are still executed."""

    def __init__(self, shared: Shared, on_ready: Callable[[], None]) -> None:
        self._shared = shared
        self._requests_max = shared.limits.connection_requests_max
        self.on_ready = on_ready
        self._wire = ServerConnection(shared.limits)
        if shared.access is not None:
            self._wire.request_max = min(UNAUTHENTICATED_BYTES_MAX, shared.limits.max_request_size)
        self.address = ""
        self.exchanges = deque()
        self._held: Received | None = None  # waits for earlier requests
        self.running = 0
        self.is_alone = False
        self._is_ending = False
        self.violation = None
        self.caller = None
        self._proven_id: ClientId | None = None  # only without access control
        self.owed_s = 0.0
        self.share = None
        self.undecoded = 0
        self.is_detached = False
        self.watcher = None

    @property
    def is_blocked(self) -> bool:
        """Whether the next request must wait for a response to an earlier one."""
        return self.is_alone or self._held is not None or len(self.exchanges) >= self._requests_max

    @property
    def is_settled(self) -> bool:
        """Whether the connection has no unfinished requests and no responses left to send."""
        return not self.exchanges and self._held is None

    @property
    def may_advance(self) -> bool:
        """Whether the client has sent data that has not been processed as requests yet."""
        return self.undecoded > 0 or self._held is not None

    def set_caller(self, caller: Caller) -> None:
        """Record who the client authenticated as, and allow it to send full-size requests.

        Until a client has authenticated, its requests are limited to 16 KiB.
        """
        self.caller = caller
        if self._shared.shares is not None:
            self.share = self._shared.shares.of(caller)
        self._wire.request_max = self._shared.limits.max_request_size

    def receive(self, data: memoryview) -> None:
        """Buffer a copy of received bytes."""
        self.undecoded += len(data)
        self._shared.admission.record_arrival(len(data))
        self._wire.receive(data)

    def advance(self) -> int:
        """Decode and start as many buffered requests as possible. Return the number decoded."""
        decoded = 0
        if self.watcher is not None:
            if self.undecoded:
                self._record_violation(
                    ProtocolViolation("a watching client must not send requests", None, 0)
                )
            return 0
        while not self.is_alone and self.violation is None and self.owed_s < TURN_S:
            if self._held is not None:
                if self.running:
                    break
                received = self._held
                self._held = None
                self._start(received)
                continue
            room = self._requests_max - len(self.exchanges)
            if room <= 0 or not self.undecoded:
                break
            count = self._take_plain_writes(room) or self._take_one()
            if not count:
                break
            decoded += count
        return decoded

    def _take_plain_writes(self, room: int) -> int:
        """Start the consecutive single-event write requests in the input buffer, and return their number."""
        shared = self._shared
        caller = self.caller
        if caller is not None:
            room = min(room, ceil((TURN_S - self.owed_s) / REQUEST_S))
        elif shared.access is not None or self._proven_id is not None:
            return 0
        writes = self._wire.plain_writes(room, WEIGHED_BYTES)
        shared.counters.requests[_WRITE] += len(writes)
        for received in writes:
            self.undecoded -= received.size
            shared.admission.record_start(received.size)
            exchange = self._begin(received)
            if caller is not None:
                self.owed_s += REQUEST_S
                if (rejection := caller.check_permission(received.request)) is not None:
                    record_audit_event(
                        shared.on_event, caller.name, received.request.as_write(), rejection
                    )
                    exchange.done(rejection)
                    continue
            shared.engine.submit_plain(received.request, exchange.done)
        return len(writes)

    def _take_one(self) -> int:
        """Start the next buffered request, and return the number of requests decoded (0 or 1).

        A request that must not run concurrently with others waits until they finish.
        """
        shared = self._shared
        received = self._wire.next_request()
        if received is NEED_DATA:
            return 0
        if isinstance(received, ProtocolViolation):
            self._record_violation(received)
            return 0
        self.undecoded -= received.size
        shared.admission.record_start(received.size)
        shared.counters.requests[received.operation] += 1
        cost_s = _cost_s(received) if received.size > WEIGHED_BYTES else 0.0
        if self.caller is not None:
            self.owed_s += REQUEST_S + cost_s
        elif cost_s > LIGHT_S:
            self.owed_s += cost_s
        early_response = self._admit(received.request)
        if early_response:
            self._begin(received).done(early_response)
        elif isinstance(received.request, Write):
            exchange = self._begin(received)
            done = exchange.done if cost_s < TURN_S else self._metered_callback(exchange, cost_s)
            shared.engine.submit(received.request, done)
        elif self.running:
            self._held = received
        else:
            self._start(received)
        return 1

    def _begin(self, received: Received | ReceivedPlain) -> PipelinedRequest:
        """Add a request to the response queue, so that responses are sent in request order."""
        exchange = PipelinedRequest(self, received)
        self.exchanges.append(exchange)
        self.running += 1
        return exchange

    def on_unknown_outcome(self) -> None:
        """Notify the server if the storage engine has stopped.

        Called when the engine cannot tell whether a request was committed.
        """
        if self._shared.engine.is_stopped:
            self._shared.on_engine_stopped()

    def take_responses(self) -> list[bytes]:
        """Return the response frames that are ready to send, in order."""
        exchanges = self.exchanges
        is_detached = self.is_detached
        frame_of = self._wire.response
        frames: list[bytes] = []
        size = 0
        while exchanges and (response := exchanges[0].response) is not None:
            received = exchanges.popleft().received
            size += received.size
            if not is_detached:
                frames.append(frame_of(received, response))
        if size:
            self._shared.admission.record_finish(size)
        if self.watcher is not None and (changes := self.watcher.take()) is not None:
            frames.append(frame_of(self.watched, changes))
        return frames

    def end(self) -> None:
        """Prepare to close the connection by ending any long poll for new log entries."""
        self._is_ending = True
        self._end_long_poll()

    def detach(self) -> None:
        """Discard all further responses, because the client has disconnected.

        Writes, trims and deletes that were fully received are still executed.
        """
        self.is_detached = True
        self._end_long_poll()

    def discard(self) -> None:
        """Discard input that is not yet decoded, and end the client's change subscription, if any."""
        if self.watcher is not None:
            self._shared.watches.end(self.watcher)
            self.watcher = None
            self.is_alone = False
        self._wire.discard()  # free the memory now instead of waiting for the garbage collector
        undecoded = self.undecoded
        self.undecoded = 0
        if undecoded:
            self._shared.admission.record_discard(undecoded)

    def _admit(self, request: WireRequest) -> Identified | ErrorResponse | Misrouted | None:
        """Return the response to a request that must not be executed, or ``None``."""
        shared = self._shared
        if shared.access is not None and (self.caller is None or isinstance(request, Identify)):
            return self._authenticate(shared.access, request)
        rejection = self._check_permission(request)
        if rejection is None:
            return None
        who = self.address if self.caller is None else self.caller.name
        record_audit_event(shared.on_event, who, request, rejection)
        # The protocol reports a routing error before a missing permission.
        if isinstance(request, Write | Delete):
            return check_routing(request, shared.limits) or rejection
        if isinstance(request, WatchChanges):
            return _check_watch_routing(request, shared.limits) or rejection
        return rejection

    def _check_permission(self, request: WireRequest) -> ErrorResponse | None:
        if self.caller is not None:
            return self.caller.check_permission(request)
        proven = self._proven_id
        if (
            proven is not None
            and isinstance(request, Write | Trim | Delete)
            and request.client_id != proven
        ):
            detail = f"this connection must use client ID {proven}, not {request.client_id}"
            return ErrorResponse(WRONG_CLIENT, {"detail": detail})
        return None

    def _authenticate(self, access: Access, request: WireRequest) -> Identified | ErrorResponse:
        """Check a client's credentials, and return the result of the handshake.

        An unauthenticated client gets an error response and is then disconnected.
        """
        if isinstance(request, Identify):
            result = self.caller or access.by_key(request)
            if isinstance(result, Caller):
                self.set_caller(result)
                return result.identified
        else:
            detail = "set LANDED_API_KEY, or use a client certificate listed in the callers file"
            result = ErrorResponse(UNKNOWN_CALLER, {"detail": detail})
        record_audit_event(self._shared.on_event, self.address, request, result)
        self._record_violation(
            ProtocolViolation(f"the client is not authenticated ({result.code})", None, 0)
        )
        return result

    def _start(self, received: Received) -> None:
        """Start a request that must not run concurrently with others on this connection."""
        request, _correlation, operation, size, _version = received
        shared = self._shared
        if self.is_detached and operation not in MUTATIONS:
            shared.admission.record_finish(size)
            return
        exchange = self._begin(received)
        self.is_alone = True
        if isinstance(request, WatchChanges):
            self._watch(exchange, request)
            return
        done: Callable[[WireResponse | ErrorResponse], None] = exchange.done
        if operation in MUTATIONS:
            done = partial(self._respond_to_removal, exchange)
        elif isinstance(request, FeedRead):
            done = partial(self._respond_with_feed, exchange)
        else:
            done = self._metered_callback(exchange, 0.0)
        if self._is_ending and isinstance(request, FeedRead):
            request = request._replace(wait_ms=0)
        dispatch(request, shared.engine, done, shared.limits.num_shards)
        if isinstance(exchange.response, Identified):
            self._proven_id = exchange.response.client_id
        elif isinstance(request, Identify):
            self._record_violation(
                ProtocolViolation("the client's proof of identity is invalid", None, 0)
            )

    def _watch(self, exchange: PipelinedRequest, watch: WatchChanges) -> None:
        """Subscribe the client to change notifications, or reject its request to watch."""
        latency_ms = watch.latency_ms or 0
        owner = self.address if self.caller is None else self.caller.proof
        if (misrouted := _check_watch_routing(watch, self._shared.limits)) is not None:
            exchange.done(misrouted)
        elif latency_ms > LATENCY_MAX_MS:
            details = {"requested_ms": latency_ms, "max_ms": LATENCY_MAX_MS}
            exchange.done(ErrorResponse(LATENCY_TOO_HIGH, details))
            self._record_violation(
                ProtocolViolation("the watch's latency is above the maximum", None, 0)
            )
        elif not self._shared.watches.has_room(watch, owner):
            exchange.done(Busy())
        else:
            self.watched = exchange.received
            share = None if self.caller is None else self.share
            self.watcher = self._shared.watches.begin(watch, self.on_ready, owner, share)
            exchange.done(Changes(()))
            self.is_alone = True

    def _metered_callback(
        self, exchange: PipelinedRequest, owed_s: float
    ) -> Callable[[WireResponse | ErrorResponse], None]:
        """Return a callback that sets a request's response and records how long the request took.

        The time is used to throttle clients that keep the server busy, and is recorded only for
        authenticated clients. ``owed_s`` is an estimate in seconds that was already recorded, so
        only the time beyond it is added.
        """
        if self.caller is None:
            return exchange.done
        time = self._shared.time
        paid_until = time() + owed_s

        def done(response: WireResponse | ErrorResponse) -> None:
            self.owed_s += max(0.0, time() - paid_until)
            exchange.done(response)

        return done

    def _respond_with_feed(
        self, exchange: PipelinedRequest, response: WireResponse | ErrorResponse
    ) -> None:
        """Respond with the caller's part of a page of the feed."""
        if self.caller is not None and isinstance(response, FeedPage):
            # A feed request mostly waits, so it is charged for its entries and not for its time.
            self.owed_s += len(response.entries) * EVENT_S
            response = self.caller.restrict_feed(response)
        exchange.done(response)

    def _respond_to_removal(
        self, exchange: PipelinedRequest, response: WireResponse | ErrorResponse
    ) -> None:
        who = self.address if self.caller is None else self.caller.name
        record_audit_event(self._shared.on_event, who, exchange.received.request, response)
        exchange.done(response)

    def _end_long_poll(self) -> None:
        """End the client's wait for new log entries, if any, by responding with an empty page.

        No entries are lost, because the client polls again from the same log position.
        """
        if self.is_alone and self.watcher is None:
            exchange = self.exchanges[-1]
            request = exchange.received.request
            if isinstance(request, FeedRead) and request.wait_ms:
                exchange.done(FeedPage((), request.after, False))

    def _record_violation(self, violation: ProtocolViolation) -> None:
        self.violation = violation
        self.discard()
        shared = self._shared
        shared.counters.violations += 1
        shared.on_event("server.protocol_violated", {"reason": violation.reason})


def _cost_s(received: Received) -> float:
    """Estimate a request's processing time in seconds from its size and its event and aggregate counts."""
    request = received.request
    size = received.size
    parts = request.parts if isinstance(request, Write) else ()
    events = sum(len(part.events) for part in parts)
    return events * EVENT_S + len(parts) * PART_S + size * BYTE_S
