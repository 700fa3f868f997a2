"""Routing of requests to nodes, with redirects and retries.

A write is sent to another node only if it was not sent or was definitely rejected, never after an
unknown outcome (rules P2, P3). A read can also be retried after a lost connection.
"""

from __future__ import annotations

import asyncio
from typing import Final

from landed.log.client.options import Address, Consistency, parse_address
from landed.log.client.pool.call import PoolCall
from landed.log.client.pool.cluster import Cluster
from landed.log.client.pool.exchange import RequestEnd, RequestNotSent, ResponseLost, Sharing
from landed.log.client.pool.node_order import LeaderSearch
from landed.log.errors import (
    BusyError,
    ConnectionLostError,
    LeaderNotFoundError,
    NotLeaderError,
    PoolClosedError,
    PoolExhaustedError,
    PoolUnavailableError,
    ReadTimeoutError,
    RemoteProtocolError,
)
from landed.log.protocol.codes import error_of
from landed.log.protocol.connection import ResponseReceived
from landed.log.protocol.messages import (
    EXTENSIONS,
    ListAggregates,
    ListedAggregates,
    NotUnderstood,
    Probe,
    ProbedLog,
    operation_of,
)
from landed.log.rules import (
    Appended,
    Deleted,
    Details,
    FeedPage,
    GetDetails,
    Mutation,
    Page,
    Read,
    Trimmed,
)
from landed.log.rules.reads import FeedRead
from landed.shared.errors import ConfigurationError, LandedError, NotSentError, OutcomeUnknownError

BUSY_FIRST_S: Final = 0.025
BUSY_LAST_S: Final = 0.5
"""Initial and maximum backoff for a busy node. Exponential, with full jitter."""
SEARCH_FIRST_S: Final = 0.05
SEARCH_LAST_S: Final = 1.0
"""Initial and maximum backoff between leader searches. Exponential, with 50% jitter."""

_CHANGE: Final = Sharing.CHANGE  # enum member lookup is slow
_NO_USE_ELSEWHERE: Final = (PoolClosedError, PoolExhaustedError)
"""Errors caused by the pool's own limits, which another node would not fix."""

MutationResponse = Appended | Trimmed | Deleted
_LEADERLESS: Final = (NotLeaderError, NotSentError, ConnectionLostError)
"""Errors that can indicate that there is currently no leader."""
_DONE: Final = (Appended, Trimmed, Deleted)
ReadResponse = Page | Details | FeedPage | ProbedLog | ListedAggregates
_SEEN: Final = (Page, Details, FeedPage, ProbedLog, ListedAggregates)
ReadRequest = Read | GetDetails | FeedRead | Probe | ListAggregates


# --- Writes ---


async def send_mutation(cluster: Cluster, request: Mutation, call: PoolCall) -> MutationResponse:
    """Send a write, trim or delete to the leader, so that it is applied at most once.

    Raises:
        NotSentError: No node received the request, or none was the leader.
        OutcomeUnknownError: The request was sent but got no reliable response. It is not resent.
        LogRejectedError: A node rejected the request.
    """
    first = cluster.book.leader
    ended = await cluster.exchange(first, request, _CHANGE, call)
    if type(ended) is ResponseReceived and isinstance(ended.response, _DONE):
        return ended.response  # fast path
    search = LeaderSearch(cluster.book, first)
    search_until = min(cluster.now() + cluster.options.leader_search_timeout_s, call.ends_at)
    wait_s = SEARCH_FIRST_S
    done = await _try_nodes(cluster, search, ended, request, call)
    while done is None:
        left_s = search_until - cluster.now()
        if left_s > 0:
            await asyncio.sleep(min(left_s, wait_s * (0.5 + 0.5 * cluster.jitter.random())))
        if left_s <= 0 or cluster.now() >= call.ends_at:
            raise _no_leader_error(call)
        wait_s = min(2 * wait_s, SEARCH_LAST_S)
        call.tried.clear()
        search = LeaderSearch(cluster.book, cluster.book.leader)
        ended = await cluster.exchange(search.first, request, Sharing.CHANGE, call)
        done = await _try_nodes(cluster, search, ended, request, call)
    return done


async def _try_nodes(
    cluster: Cluster, search: LeaderSearch, ended: RequestEnd, request: Mutation, call: PoolCall
) -> MutationResponse | None:
    """Handle the first node's result and try further nodes (rule P18).

    Return ``None`` if no node accepted the request.
    """
    address: Address | None = search.first
    while address is not None:
        outcome = await _retry_while_busy(cluster, address, ended, request, call)
        if not isinstance(outcome, LandedError):
            cluster.book.confirmed(address, guess=call.guess)
            return outcome
        if isinstance(outcome, NotLeaderError):
            _redirected(cluster, search, address, outcome)
        elif isinstance(outcome, NotSentError) and not isinstance(outcome, _NO_USE_ELSEWHERE):
            cluster.book.demote(address)
        else:
            raise outcome
        call.tried.append((str(address), outcome))
        if cluster.now() >= call.ends_at:
            return None
        address = search.next()
        if address is not None:
            ended = await cluster.exchange(address, request, Sharing.CHANGE, call)
    return None


def _redirected(
    cluster: Cluster, search: LeaderSearch, address: Address, error: NotLeaderError
) -> bool:
    """Follow a redirect. Return ``False`` if it has no valid leader address."""
    leader = _reachable(cluster, error.leader_address)
    cluster.on_event("pool.redirected", {"from": str(address), "to": str(leader)})
    if leader is None:
        cluster.book.demote(address)
        return False
    search.redirected(leader)
    return True


async def _retry_while_busy(
    cluster: Cluster, address: Address, ended: RequestEnd, request: Mutation, call: PoolCall
) -> MutationResponse | LandedError:
    """Return one node's response or error, retrying while the node is busy.

    Another node would only redirect to this one (rule P21).
    """
    wait_s = BUSY_FIRST_S
    retries = call.policy.busy_retries
    while True:
        outcome = _classify_result(ended, request)
        if not isinstance(outcome, LandedError):
            return outcome
        call.annotate(outcome)
        if isinstance(outcome, OutcomeUnknownError):
            cluster.on_event("pool.unknown", {"node": str(address), "reason": outcome.reason})
        if not isinstance(outcome, BusyError):
            return outcome
        delay_s = wait_s * cluster.jitter.random()
        if not retries or cluster.now() + delay_s >= call.ends_at:
            outcome.retry_after_s = wait_s
            return outcome
        retries -= 1
        wait_s = min(2 * wait_s, BUSY_LAST_S)
        await asyncio.sleep(delay_s)
        ended = await cluster.exchange(address, request, Sharing.CHANGE, call)


def _classify_result(ended: RequestEnd, request: Mutation) -> MutationResponse | LandedError:
    """Convert the result of an attempt to a successful response or an error."""
    if isinstance(ended, RequestNotSent):
        return ended.error
    if isinstance(ended, ResponseLost):
        error = OutcomeUnknownError(ended.reason, detail=ended.detail)
        if ended.is_malformed:
            error.__cause__ = RemoteProtocolError(ended.detail)
        return error
    if isinstance(ended.response, _DONE):
        return ended.response
    return error_of(operation_of(request), ended.response)


def _no_leader_error(call: PoolCall) -> NotSentError:
    """Return the error for a search that found no leader."""
    last = call.tried[-1][1]
    error: NotSentError
    if len(call.tried) == 1 and isinstance(last, NotSentError):
        return last
    if all(isinstance(why, PoolUnavailableError) for _address, why in call.tried):
        names = ", ".join(address for address, _why in call.tried)
        error = PoolUnavailableError(f"Recent connection attempts to all nodes failed: {names}")
    else:
        error = LeaderNotFoundError(call.tried)
    error.__cause__ = last
    return call.annotate(error)


def _reachable(cluster: Cluster, advertised: str | None) -> Address | None:
    """Translate and parse an advertised address. Return ``None`` if it is invalid."""
    if not advertised:
        return None
    translate = cluster.options.address_translator
    try:
        return parse_address(advertised if translate is None else translate(advertised))
    except ConfigurationError:
        return None


# --- Reads ---


async def send_read(
    cluster: Cluster, request: ReadRequest, kind: Sharing, call: PoolCall, *, wait_s: float = 0.0
) -> ReadResponse:
    """Send a read to the leader, or to other nodes if the policy allows (rules P22, P23).

    Follows redirects, and waits up to ``leader_search_timeout_s`` for a leader.

    Raises:
        ReadTimeoutError: The response timed out. The read is not tried on another node.
        ConnectionLostError: The connection to the last node tried was lost.
        RemoteProtocolError: The response was invalid.
        NotSentError: No node could be reached.
        LogRejectedError: A node rejected the request.
    """
    search_until = min(cluster.now() + cluster.options.leader_search_timeout_s, call.ends_at)
    pause_s = SEARCH_FIRST_S
    while True:
        found = await _try_read_nodes(cluster, request, kind, call, wait_s=wait_s)
        if not isinstance(found, LandedError):
            return found
        left_s = search_until - cluster.now()
        if (
            left_s <= 0
            or not isinstance(found, _LEADERLESS)
            or isinstance(found, _NO_USE_ELSEWHERE)
        ):
            raise found
        await asyncio.sleep(min(left_s, pause_s * (0.5 + 0.5 * cluster.jitter.random())))
        pause_s = min(2 * pause_s, SEARCH_LAST_S)


async def _try_read_nodes(
    cluster: Cluster, request: ReadRequest, kind: Sharing, call: PoolCall, *, wait_s: float
) -> ReadResponse | LandedError:
    """Try each permitted node. Return the first response, or the last error."""
    search = LeaderSearch(cluster.book, cluster.book.leader)
    address: Address | None = search.first
    last: LandedError | None = None
    while address is not None and (last is None or cluster.now() < call.ends_at):
        ended = await _send_read(cluster, address, request, kind, call, wait_s=wait_s)
        is_named = False
        if isinstance(ended, ResponseReceived):
            if isinstance(ended.response, _SEEN):
                return ended.response
            last = call.annotate(error_of(operation_of(request), ended.response))
            if not isinstance(last, NotLeaderError):
                return last
            is_named = _redirected(cluster, search, address, last)
        elif isinstance(ended, RequestNotSent):
            last = call.annotate(ended.error)
            if isinstance(last, _NO_USE_ELSEWHERE):
                return last
            cluster.book.demote(address)
        else:
            last = call.annotate(_read_error(ended))
            if not isinstance(last, ConnectionLostError):
                return last
        if call.policy.consistency is Consistency.LEADER_STRICT and not is_named:
            break
        address = search.next()
    assert last is not None
    return last


async def _send_read(
    cluster: Cluster,
    address: Address,
    request: ReadRequest,
    kind: Sharing,
    call: PoolCall,
    *,
    wait_s: float,
) -> RequestEnd:
    """Send a read to one node.

    A node without extensions may disconnect instead of returning an error. Two consecutive
    disconnects count as "not understood" if the node has never handled an extension request.
    """
    ended = await cluster.exchange(address, request, kind, call, wait_s=wait_s)
    if operation_of(request) not in EXTENSIONS:
        return ended
    node = cluster.node(address)
    if _is_hung_up(ended) and not node.has_extensions:
        ended = await cluster.exchange(address, request, kind, call, wait_s=wait_s)
        if _is_hung_up(ended):
            return ResponseReceived(NotUnderstood(), None)
    if isinstance(ended, ResponseReceived) and isinstance(ended.response, FeedPage | ProbedLog):
        node.has_extensions = True
    return ended


def _is_hung_up(ended: RequestEnd) -> bool:
    # Closing a socket with unread input sends a reset instead of EOF.
    return isinstance(ended, ResponseLost) and ended.reason in ("eof", "reset")


def _read_error(broken: ResponseLost) -> LandedError:
    if broken.reason == "timeout":
        return ReadTimeoutError(broken.detail)
    if broken.is_malformed:
        return RemoteProtocolError(broken.detail)
    return ConnectionLostError(f"{broken.reason}: {broken.detail}")
