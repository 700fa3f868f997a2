"""Routing requests to nodes: the leader search, redirects, busy nodes and failover."""

import asyncio
from random import Random

import pytest

from landed._internal.errors import LandedError, Outcome, OutcomeUnknownError
from landed.log.client.base import for_decisions
from landed.log.client.node import BreakerState
from landed.log.client.options import Consistency, parse_address
from landed.log.client.pool import DISCOVERED_MAX, VISITS_MAX, AddressBook, LeaderSearch
from landed.log.errors import (
    BusyError,
    ConnectFailedError,
    ConnectionLostError,
    LeaderNotFoundError,
    NoFeedError,
    PoolUnavailableError,
)
from landed.log.model import Appended, FeedRead
from landed.log.protocol.messages import Identified
from tests.log.client.node import (
    ScriptedNode,
    error,
    fin,
    half_close,
    not_understood,
    now,
    pool_of,
    pool_with_nodes,
    read,
    reply,
    rst,
    running,
    silence,
    stats,
    value_of,
    write,
)


def redirect(node, code=2011):
    return error(code, leader_address=node if isinstance(node, str) else node.address)


# --- leader search --------------------------------------------------------------------------------


async def test_the_pool_follows_a_redirect_to_the_leader_and_sends_later_writes_there():
    b = ScriptedNode("b")
    a = ScriptedNode("a", default=redirect(b))
    async with running(a, b), pool_of(a) as pool:
        assert await pool.write(write(1)) == Appended((1,))
        assert (a.writes, b.writes) == (1, 1)
        assert a.frames[0].correlation != b.frames[0].correlation
        assert a.frames[0].request == b.frames[0].request
        await pool.write(write(2))
        assert (a.writes, b.writes) == (1, 2)
        assert [(n.idle, n.discards) for n in pool.stats().values()] == [(1, {}), (1, {})]


async def test_the_leader_not_found_error_lists_every_node_when_all_are_unreachable():
    async with pool_of("a:1", "b:2") as pool:
        with pytest.raises(LeaderNotFoundError) as raised:
            await pool.write(write())
        assert [address for address, _error in raised.value.tried] == ["a:1", "b:2"]
        assert raised.value.__cause__ is raised.value.tried[1][1]
        assert isinstance(raised.value.__cause__, ConnectFailedError)
        assert (raised.value.outcome, raised.value.attempts) == (Outcome.NOT_SENT, 0)


async def test_a_write_is_not_resent_to_another_node_after_a_connection_reset():
    a, b = ScriptedNode("a", default=rst()), ScriptedNode("b")
    async with pool_with_nodes(a, b) as pool:
        with pytest.raises(OutcomeUnknownError):
            await pool.write(write())
        assert (a.writes, b.connections) == (1, [])


async def test_a_write_is_not_sent_to_another_node_after_a_redirect_and_a_timeout():
    b, c = ScriptedNode("b", default=silence()), ScriptedNode("c")
    a = ScriptedNode("a", default=redirect(b))
    async with pool_with_nodes(a, b, c, request_timeout_s=1.0) as pool:
        with pytest.raises(OutcomeUnknownError) as raised:
            await pool.write(write())
        assert (raised.value.reason, raised.value.served_by) == ("timeout", b.address)
        assert (a.writes, b.writes, c.connections) == (1, 1, [])


async def test_a_write_waits_for_a_cluster_leader_only_if_a_leader_search_timeout_is_set():
    def reject_until_leader(peer, received):
        is_leading = peer.node.name == "b" and now() >= peer.node.leads_at
        (reply() if is_leading else error(2011))(peer, received)

    a, b = (ScriptedNode(name, default=reject_until_leader) for name in "ab")
    b.leads_at = now() + 0.7
    async with running(a, b):
        async with pool_of(a, b) as without_search:
            with pytest.raises(LeaderNotFoundError):
                await without_search.write(write())
            assert (a.writes, b.writes) == (1, 1)
        async with pool_of(a, b, leader_search_timeout_s=2.0) as with_search:
            assert await with_search.write(write()) == Appended((1,))
        assert a.writes < 20


async def test_no_connection_is_attempted_when_every_node_failed_recently():
    async with pool_of("a:1", "b:2") as pool:
        with pytest.raises(LeaderNotFoundError):
            await pool.write(write())
        dials = [node.dials for node in pool.stats().values()]
        with pytest.raises(PoolUnavailableError) as raised:
            await pool.write(write())
        assert raised.value.outcome is Outcome.NOT_SENT
        assert [node.dials for node in pool.stats().values()] == dials == [1, 1]


async def test_refused_connections_open_the_circuit_breaker_which_later_allows_one_trial_connection():
    async with pool_of("a:10000", max_concurrent_dials=4, pipeline_depth=1) as pool:
        calls = [pool.write(write(n)) for n in range(50)]
        began = now()
        failures = await asyncio.gather(*calls, return_exceptions=True)
        assert {failure.outcome for failure in failures} == {Outcome.NOT_SENT}
        assert now() - began < 0.01
        assert stats(pool).dials <= 4
        assert stats(pool).breaker is BreakerState.OPEN
        await asyncio.sleep(2.0)
        assert stats(pool).breaker is BreakerState.TRIAL
        dials = stats(pool).dials
        await asyncio.gather(*(pool.write(write(n)) for n in range(50)), return_exceptions=True)
        assert stats(pool).dials == dials + 1
        await asyncio.sleep(2.0)
        node = ScriptedNode()
        async with running(node):
            assert await pool.write(write()) == Appended((1,))
            assert stats(pool).breaker is BreakerState.CLOSED


async def test_a_redirect_to_an_invalid_address_falls_back_to_the_next_known_node():
    b = ScriptedNode("b")
    a = ScriptedNode("a", default=redirect("no address at all"))
    async with pool_with_nodes(a, b) as pool:
        assert await pool.write(write()) == Appended((1,))


def test_following_redirects_always_terminates():
    addresses = [parse_address(f"{name}:1") for name in "abc"]
    for seed in range(500):
        rng = Random(seed)
        book = AddressBook(addresses[: rng.randint(1, 3)])
        search = LeaderSearch(book, book.leader)
        visits = []
        address = search.first
        while address is not None:
            visits.append(address)
            if rng.random() < 0.7:
                search.record_redirect(parse_address(f"n{rng.randint(0, 5)}:1"))
            else:
                book.demote(address)
            address = search.next()
        assert max(visits.count(address) for address in visits) <= VISITS_MAX
        assert len(visits) <= 2 * len(book.known) + 1
        assert set(book.known) >= set(visits)


async def test_redirects_to_new_addresses_do_not_grow_memory():
    ports = iter(range(1, 10_000))

    def redirect_to_new_address(peer, received):
        redirect(f"nowhere:{next(ports)}")(peer, received)

    a = ScriptedNode("a", default=redirect_to_new_address)
    async with pool_with_nodes(a, breaker_cooldown_s=0.01) as pool:
        for _ in range(50):
            with pytest.raises(LeaderNotFoundError):
                await pool.write(write())
            await asyncio.sleep(0.02)
        assert next(ports) > 50
        assert len(pool.stats()) <= 1 + DISCOVERED_MAX + 1


def test_a_late_success_from_the_old_leader_does_not_override_a_newer_redirect():
    a, b = parse_address("a:1"), parse_address("b:1")
    book = AddressBook([a, b])
    book.record_redirect(b)
    book.confirm_leader(a, guess=a)
    assert book.leader == b
    book.demote(a)
    assert book.leader == b
    book.demote(b)
    assert book.leader == a


# --- busy -----------------------------------------------------------------------------------------


@pytest.mark.parametrize("code", [2012, 11000])
async def test_the_pool_retries_a_write_on_a_busy_node_instead_of_trying_another_node(code):
    a = ScriptedNode("a", script=[[error(code), error(code)]])
    b = ScriptedNode("b")
    async with pool_with_nodes(a, b) as pool:
        assert await pool.write(write()) == Appended((1,))
        assert (a.writes, b.connections, len(a.connections)) == (3, [], 1)
        assert len({frame.at for frame in a.frames}) == 3


async def test_the_leader_only_client_raises_on_a_busy_response_while_the_ordinary_pool_retries():
    node = ScriptedNode(default=error(11000))
    async with pool_with_nodes(node) as pool:
        with pytest.raises(BusyError) as raised:
            await for_decisions(pool).write(write())
        assert (node.writes, raised.value.attempts) == (1, 1)
        assert (raised.value.outcome, raised.value.retry_after_s) == (Outcome.REJECTED, 0.025)
        with pytest.raises(BusyError) as raised:
            await pool.write(write())
        assert (node.writes, raised.value.attempts) == (4, 3)
        assert raised.value.retry_after_s == 0.1


# --- reads ----------------------------------------------------------------------------------------


async def test_a_read_fails_over_to_another_node_when_the_leader_is_unreachable():
    a, b = ScriptedNode("a", default=rst()), ScriptedNode("b")
    async with pool_with_nodes(a, b) as pool:
        assert value_of(await pool.read(read(5))) == b"5"
        a.stop_listening()
        assert value_of(await pool.read(read(6))) == b"6"


@pytest.mark.parametrize("is_gone", [True, False])
async def test_a_leader_only_read_raises_instead_of_failing_over_when_the_leaders_connection_fails(
    is_gone,
):
    a, b = ScriptedNode("a", default=rst()), ScriptedNode("b")
    async with pool_with_nodes(a, b) as pool:
        if is_gone:
            a.stop_listening()
        strict = for_decisions(pool)
        with pytest.raises(ConnectFailedError if is_gone else ConnectionLostError):
            await strict.read(read())
        assert b.connections == []
    async with pool_with_nodes(a, b, consistency=Consistency.LEADER_STRICT) as pool:
        with pytest.raises(ConnectionLostError):
            await pool.details(read().key)
        assert b.connections == []


# --- versions -------------------------------------------------------------------------------------


async def test_feed_and_info_raise_no_feed_error_without_connecting():
    node = ScriptedNode()
    async with pool_with_nodes(node) as pool:
        for call in (pool.info, lambda: pool.feed(FeedRead(0))):
            with pytest.raises(NoFeedError, match="PostgreSQL"):
                await call()
        assert not node.connections


@pytest.mark.parametrize("rejection", [not_understood(), fin(), rst(), half_close()])
async def test_the_pool_falls_back_to_protocol_version_3_for_an_older_node(rejection):
    def only_version_3(peer, received):
        (reply(Identified()) if received.version == 3 else rejection)(peer, received)

    node = ScriptedNode(on_identify=only_version_3)
    async with pool_with_nodes(node, max_connections=1) as pool:
        assert await pool.write(write()) == Appended((1,))
        assert value_of(await pool.read(read(5))) == b"5"
        assert (len(node.connections), len(node.frames)) == (2, 2)


# --- error details --------------------------------------------------------------------------------


async def test_errors_name_the_node_that_responded_and_the_number_of_tries():
    b = ScriptedNode("b", default=error(2005))
    a = ScriptedNode("a", default=redirect(b))
    async with pool_with_nodes(a, b) as pool:
        with pytest.raises(LandedError) as raised:
            await pool.write(write())
        assert (raised.value.served_by, raised.value.attempts) == (b.address, 2)
