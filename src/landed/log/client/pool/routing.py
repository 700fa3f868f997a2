"""Which node a request goes to, and when it may go to another one.

A change is sent to another node only after "not sent" or a definite "not applied"; after
"nobody knows" never, and there is no switch for it (rules P2, P3). A read changes
nothing, so it may try the next node after a lost connection.
"""

from __future__ import annotations

import asyncio
from typing import Final

from landed.log.client.options import Address, Consistency, parse_address
from landed.log.client.pool.call import PoolCall
from landed.log.client.pool.cluster import Cluster
from landed.log.client.pool.exchange import AnswerLost, RequestEnd, RequestNotSent, Sharing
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
from landed.log.protocol.connection import AnswerReceived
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
"""Waits before a busy node is asked again: doubling, drawn between 0 and that."""
SEARCH_FIRST_S: Final = 0.05
SEARCH_LAST_S: Final = 1.0
"""Waits between two searches for a leader: doubling, half of it drawn."""

_CHANGE: Final = Sharing.CHANGE  # an enumeration's members are looked up slowly
_NO_USE_ELSEWHERE: Final = (PoolClosedError, PoolExhaustedError)
"""The leader is there and we are at our own bounds; another node would not help."""

ChangeAnswer = Appended | Trimmed | Deleted
_LEADERLESS: Final = (NotLeaderError, NotSentError, ConnectionLostError)
"""How it shows that there is no leader at the moment."""
_DONE: Final = (Appended, Trimmed, Deleted)
ReadAnswer = Page | Details | FeedPage | ProbedLog | ListedAggregates
_SEEN: Final = (Page, Details, FeedPage, ProbedLog, ListedAggregates)
Question = Read | GetDetails | FeedRead | Probe | ListAggregates


# --- changes ------------------------------------------------------------------------------------


async def change(cluster: Cluster, request: Mutation, call: PoolCall) -> ChangeAnswer:
    """Bring a change to the node that accepts it, handing it over for good at most once.

    Raises:
        NotSentError: no node took a byte of it, or each said that it is not the leader.
        OutcomeUnknownError: handed over, and nobody knows. Never sent again.
        RefusedError: a node's definite no.
    """
    first = cluster.book.leader
    ended = await cluster.exchange(first, request, _CHANGE, call)
    if type(ended) is AnswerReceived and isinstance(ended.answer, _DONE):
        return ended.answer  # nearly always, so nothing else is done before it is looked at
    search = LeaderSearch(cluster.book, first)
    search_until = min(cluster.now() + cluster.options.leader_search_timeout_s, call.ends_at)
    wait_s = SEARCH_FIRST_S
    done = await _go_on(cluster, search, ended, request, call)
    while done is None:
        left_s = search_until - cluster.now()
        if left_s > 0:
            await asyncio.sleep(min(left_s, wait_s * (0.5 + 0.5 * cluster.jitter.random())))
        if left_s <= 0 or cluster.now() >= call.ends_at:
            raise _nobody_took_it(call)
        wait_s = min(2 * wait_s, SEARCH_LAST_S)
        call.tried.clear()
        search = LeaderSearch(cluster.book, cluster.book.leader)
        ended = await cluster.exchange(search.first, request, Sharing.CHANGE, call)
        done = await _go_on(cluster, search, ended, request, call)
    return done


async def _go_on(
    cluster: Cluster, search: LeaderSearch, ended: RequestEnd, request: Mutation, call: PoolCall
) -> ChangeAnswer | None:
    """Go on from the first node's answer to the next nodes (rule P18). None if nobody took it."""
    address: Address | None = search.first
    while address is not None:
        outcome = await _waited_out(cluster, address, ended, request, call)
        if not isinstance(outcome, LandedError):
            cluster.book.confirmed(address, guess=call.guess)
            return outcome
        if isinstance(outcome, NotLeaderError):
            _redirected(cluster, search, address, outcome)
        elif isinstance(outcome, NotSentError) and not isinstance(outcome, _NO_USE_ELSEWHERE):
            cluster.book.doubted(address)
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
    cluster: Cluster, search: LeaderSearch, address: Address, told: NotLeaderError
) -> bool:
    """Go where a node that is not the leader points to; False if it names none that can be reached."""
    leader = _reachable(cluster, told.leader_address)
    cluster.on_event("pool.redirected", {"from": str(address), "to": str(leader)})
    if leader is None:
        cluster.book.doubted(address)
        return False
    search.redirected(leader)
    return True


async def _waited_out(
    cluster: Cluster, address: Address, ended: RequestEnd, request: Mutation, call: PoolCall
) -> ChangeAnswer | LandedError:
    """What one node says of a change; a busy one is asked again.

    It did not accept the change, and another node would only redirect to it (rule P21).
    """
    wait_s = BUSY_FIRST_S
    retries = call.policy.busy_retries
    while True:
        outcome = _judged(ended, request)
        if not isinstance(outcome, LandedError):
            return outcome
        call.blame(outcome)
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


def _judged(ended: RequestEnd, request: Mutation) -> ChangeAnswer | LandedError:
    """What the end of an exchange says of a change: yes, no, not sent, or nobody knows."""
    if isinstance(ended, RequestNotSent):
        return ended.error
    if isinstance(ended, AnswerLost):
        error = OutcomeUnknownError(ended.reason, detail=ended.detail)
        if ended.is_culprit:
            error.__cause__ = RemoteProtocolError(ended.detail)
        return error
    if isinstance(ended.answer, _DONE):
        return ended.answer
    return error_of(operation_of(request), ended.answer)


def _nobody_took_it(call: PoolCall) -> NotSentError:
    """The error of a search that found no leader."""
    last = call.tried[-1][1]
    error: NotSentError
    if len(call.tried) == 1 and isinstance(last, NotSentError):
        return last
    if all(isinstance(why, PoolUnavailableError) for _address, why in call.tried):
        names = ", ".join(address for address, _why in call.tried)
        error = PoolUnavailableError(f"every node failed a moment ago: {names}")
    else:
        error = LeaderNotFoundError(call.tried)
    error.__cause__ = last
    return call.blame(error)


def _reachable(cluster: Cluster, advertised: str | None) -> Address | None:
    """The address to dial for one that a node advertises; None if it cannot be one."""
    if not advertised:
        return None
    translate = cluster.options.address_translator
    try:
        return parse_address(advertised if translate is None else translate(advertised))
    except ConfigurationError:
        return None


# --- reads --------------------------------------------------------------------------------------


async def look(
    cluster: Cluster, request: Question, kind: Sharing, call: PoolCall, *, wait_s: float = 0.0
) -> ReadAnswer:
    """Ask the leader, and others only if it cannot be reached and the policy allows (rules P22, P23).

    Where a node names another one as the leader, that one is asked. While there is none, it is looked for
    as long as for a change (``leader_search_timeout_s``).

    Raises:
        ReadTimeoutError: no whole answer in time; not asked elsewhere.
        ConnectionLostError: the last node asked broke the connection.
        RemoteProtocolError: an answer that cannot be trusted.
        NotSentError: no node could be asked.
        RefusedError: a node's answer.
    """
    search_until = min(cluster.now() + cluster.options.leader_search_timeout_s, call.ends_at)
    pause_s = SEARCH_FIRST_S
    while True:
        found = await _look_around(cluster, request, kind, call, wait_s=wait_s)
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


async def _look_around(
    cluster: Cluster, request: Question, kind: Sharing, call: PoolCall, *, wait_s: float
) -> ReadAnswer | LandedError:
    """Ask each node that may be asked, until one answers; else return what the last one said."""
    search = LeaderSearch(cluster.book, cluster.book.leader)
    address: Address | None = search.first
    last: LandedError | None = None
    while address is not None and (last is None or cluster.now() < call.ends_at):
        ended = await _asked(cluster, address, request, kind, call, wait_s=wait_s)
        is_named = False
        if isinstance(ended, AnswerReceived):
            if isinstance(ended.answer, _SEEN):
                return ended.answer
            last = call.blame(error_of(operation_of(request), ended.answer))
            if not isinstance(last, NotLeaderError):
                return last
            is_named = _redirected(cluster, search, address, last)
        elif isinstance(ended, RequestNotSent):
            last = call.blame(ended.error)
            if isinstance(last, _NO_USE_ELSEWHERE):
                return last
            cluster.book.doubted(address)
        else:
            last = call.blame(_read_error(ended))
            if not isinstance(last, ConnectionLostError):
                return last
        if call.policy.consistency is Consistency.LEADER_STRICT and not is_named:
            break
        address = search.next()
    assert last is not None
    return last


async def _asked(
    cluster: Cluster,
    address: Address,
    request: Question,
    kind: Sharing,
    call: PoolCall,
    *,
    wait_s: float,
) -> RequestEnd:
    """One question to one node. A node without extensions may hang up instead of saying so.

    Hanging up twice in a row on an extension that it never answered counts as saying so.
    """
    ended = await cluster.exchange(address, request, kind, call, wait_s=wait_s)
    if operation_of(request) not in EXTENSIONS:
        return ended
    node = cluster.node(address)
    if _is_hung_up(ended) and not node.has_extensions:
        ended = await cluster.exchange(address, request, kind, call, wait_s=wait_s)
        if _is_hung_up(ended):
            return AnswerReceived(NotUnderstood(), None)
    if isinstance(ended, AnswerReceived) and isinstance(ended.answer, FeedPage | ProbedLog):
        node.has_extensions = True
    return ended


def _is_hung_up(ended: RequestEnd) -> bool:
    # A socket that is closed before all its input was read sends a reset instead of an end.
    return isinstance(ended, AnswerLost) and ended.reason in ("eof", "reset")


def _read_error(broken: AnswerLost) -> LandedError:
    if broken.reason == "timeout":
        return ReadTimeoutError(broken.detail)
    if broken.is_culprit:
        return RemoteProtocolError(broken.detail)
    return ConnectionLostError(f"{broken.reason}: {broken.detail}")
