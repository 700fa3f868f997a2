"""Responses that a client written for Celeriant relies on."""

from __future__ import annotations

from uuid import UUID

import pytest

import landed.log
from landed.log import AggregateKey, Delete, DeletePart, Trim
from landed.log.errors import IdentityRejectedError
from landed.log.ids import ClientId
from landed.log.limits import Limits
from landed.log.protocol.key_pair import KeyPair
from landed.log.protocol.messages import (
    Identify,
    ListAggregates,
    WatchChanges,
)
from landed.log.server.access import Access, now_ms
from tests.log.server.harness import running
from tests.log.server.peer import CLIENT, dial, key, write
from tests.log.server.test_access import KEY, OTHER, callers, new_key_pair
from tests.log.server.test_watches import frame, heard

TWO_SHARDS = Limits(num_shards=2)


def delete(*keys: AggregateKey, client: UUID = CLIENT) -> Delete:
    return Delete(ClientId(client), tuple(DeletePart(one, None, False, False) for one in keys))


async def test_without_a_callers_file_a_connection_can_write_only_as_the_client_id_it_proved(
    tmp_path,
):
    pair = KeyPair(new_key_pair(tmp_path / "mine.pem").read_bytes())
    async with running() as scene, dial(scene.port) as proven, dial(scene.port) as unproven:
        await proven.ask(pair.proof(now_ms()))
        assert (await proven.ask(write(1, 1, client=pair.client_id))).versions == (1,)
        for request in (write(1, 1), write(1), Trim(key(1), 1, ClientId(CLIENT)), delete(key(1))):
            assert (await proven.ask(request)).code == 10003
        await unproven.ask(Identify())
        assert (await unproven.ask(write(1, 1))).versions == (2,)


@pytest.mark.parametrize(
    ("wanted", "code"),
    [
        (WatchChanges(), 9002),
        (WatchChanges(ids=frozenset()), 9002),
        (WatchChanges(orgs=frozenset({key(1).org})), 9002),
        (WatchChanges(shard=2), 9002),
        (WatchChanges(ids=frozenset({key(1).id, key(2).id})), 9001),
    ],
    ids=["no filter", "empty filter", "not the routing key", "no such shard", "two shards"],
)
async def test_a_watch_that_selects_no_single_shard_is_rejected_with_the_shard_count(wanted, code):
    async with running(TWO_SHARDS) as scene, dial(scene.port) as peer:
        await peer.send(wanted)
        response = await heard(peer)
        assert code.to_bytes(2) in response
        assert b'"num_shards":2' in response
        await peer.send(WatchChanges(ids=frozenset({key(1).id, key(3).id})))
        assert await heard(peer) == frame()


@pytest.mark.real_loop
async def test_landeds_client_watches_and_lists_aggregates_on_every_shard():
    async with (
        running(TWO_SHARDS) as scene,
        await landed.log.connect(f"landed://127.0.0.1:{scene.port}") as log,
    ):
        for number in (1, 2):
            batches = log.watch(key(number))
            for seq in (1, 2):
                await log.write(write(number, seq))
                assert (await anext(batches)).version == seq
            await batches.aclose()
        assert [found async for found in log.aggregates()] == [(key(1), 2), (key(2), 2)]


async def test_a_listing_reveals_the_number_of_shards_that_a_client_must_watch():
    async with running(TWO_SHARDS) as scene, dial(scene.port) as peer:
        await peer.ask(write(1))
        assert await peer.ask(ListAggregates(shard=1)) == ((), None)
        await peer.send(ListAggregates(shard=2))
        assert b'"num_shards":2' in await heard(peer)


async def test_a_deleted_aggregate_is_listed_without_a_timestamp():
    async with running() as scene, dial(scene.port) as peer:
        for request in (write(1), write(2), delete(key(1))):
            await peer.ask(request)
        rows = (await peer.ask(ListAggregates())).rows
        assert {row.key: row.last_ms > 0 for row in rows} == {key(1): False, key(2): True}


@pytest.mark.parametrize(
    ("may", "client", "code"),
    [("read", CLIENT, 10007), ("read", OTHER, 10003), ("write", OTHER, 10003)],
)
async def test_a_request_is_routed_before_its_permission_is_checked(tmp_path, may, client, code):
    one, other = (write(number, client=client) for number in (1, 2))
    access = Access(callers(tmp_path, may=may))
    async with running(TWO_SHARDS, access=access) as scene, dial(scene.port) as peer:
        await peer.ask(Identify(api_key=KEY))
        for request, expected in (
            (one._replace(parts=one.parts + other.parts), 9001),
            (delete(key(1), key(2), client=client), 9001),
            (delete(client=client), 9002),
            (one, code),
        ):
            await peer.send(request)
            assert expected.to_bytes(2) in await heard(peer)
        assert scene.count("audit.rejected") == 4


@pytest.mark.real_loop
async def test_an_unregistered_key_pair_without_an_api_key_gets_the_code_for_a_missing_key(
    tmp_path,
):
    pem = new_key_pair(tmp_path / "mine.pem")
    async with running(host=str(tmp_path / "log"), access=Access(callers(tmp_path))) as scene:
        url = f"landed+unix://{scene.server.host}"
        async with await landed.log.connect(url, identity_key=str(pem)) as log:
            with pytest.raises(IdentityRejectedError, match=r"10005.*keygen"):
                await log.write(write(1, 1))
