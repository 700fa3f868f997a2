"""No caller can monopolize the server's time or connections, however many connections it opens."""

from __future__ import annotations

import asyncio
import base64
from contextlib import AsyncExitStack
from hashlib import sha256
from pathlib import Path
from uuid import UUID

from landed._internal.event_lines import PROVOKED
from landed.log.limits import Limits
from landed.log.model import Delete, DeletePart, Trim, Write
from landed.log.protocol.messages import Identify, ListAggregates, Probe
from landed.log.server.access import Access, hash_key
from landed.log.server.pipeline import EVENT_S, REQUEST_S
from tests.log.server.harness import Scene, running, until
from tests.log.server.peer import CLIENT, Peer, dial, event, key, write

EVENTS = 1_500
TIMES, AT_ONCE = 6, 250


def secret(name: str) -> bytes:
    return sha256(name.encode()).digest()


def access(folder: Path, **organisations: int) -> Access:
    """Callers by name, and the organisation of each."""
    path = folder / "callers.toml"
    path.write_text(
        "".join(
            f"[{name}]\nkey = '{hash_key(secret(name))}'\nclient_id = 'any'\nmay = 'delete'\n"
            + (f"organisation = '{UUID(int=number)}'\n" if number else "")
            for name, number in organisations.items()
        )
    )
    return Access(path)


async def known(stack: AsyncExitStack, scene: Scene, name: str) -> Peer:
    peer = await stack.enter_async_context(dial(scene.port))
    await peer.ask(Identify(api_key=base64.b64encode(secret(name)).decode()))
    return peer


def large(number: int) -> Write:
    few = [event(0, b"") for _ in range(EVENTS)]
    return Write.to(
        key(number), few, client_id=CLIENT, expected_version=None, enforce_sequence=False
    )


async def time_taken(greedy: list[Peer], modest: Peer | None) -> float:
    """How long it takes until each greedy connection has four large writes."""
    now = asyncio.get_running_loop().time
    began = now()

    async def four(number: int, peer: Peer) -> None:
        for _ in range(4):
            await peer.ask(large(number))

    writing = asyncio.gather(*[four(number, peer) for number, peer in enumerate(greedy, 10)])
    while modest is not None and not writing.done():
        requested_at = now()
        await modest.ask(write(1))
        assert now() - requested_at < 0.01
        await asyncio.sleep(0.001)
    await writing
    return now() - began


async def test_a_caller_with_many_connections_is_throttled_only_while_another_caller_is_active(
    tmp_path,
):
    async with (
        running(access=access(tmp_path, greedy=0, modest=0)) as scene,
        AsyncExitStack() as stack,
    ):
        greedy = [await known(stack, scene, "greedy") for _ in range(6)]
        cost_s = 6 * 4 * EVENTS * EVENT_S
        assert await time_taken(greedy, None) < cost_s / 10, "alone it may have everything"
        modest = await known(stack, scene, "modest")
        assert await time_taken(greedy, modest) > 0.9 * cost_s


async def test_callers_of_one_organisation_are_throttled_together_while_another_organisation_is_active(
    tmp_path,
):
    names = {f"key{number}": 1 for number in range(8)}
    async with (
        running(access=access(tmp_path, **names, modest=2)) as scene,
        AsyncExitStack() as stack,
    ):
        greedy = [await known(stack, scene, name) for name in names]
        modest = await known(stack, scene, "modest")

        now = asyncio.get_running_loop().time
        began = now()
        flooding = asyncio.gather(*map(flood, greedy))
        while not flooding.done():
            await modest.ask(Probe())
            await asyncio.sleep(0.001)
        assert now() - began > 0.8 * len(greedy) * TIMES * AT_ONCE * REQUEST_S


async def flood(peer: Peer) -> None:
    """Small requests, as many at once as one connection may have."""
    for _ in range(TIMES):
        await peer.send(*[Probe()] * AT_ONCE)
        await peer.responses(AT_ONCE)


async def test_at_the_connection_limit_the_caller_with_the_most_connections_loses_one(tmp_path):
    limits = Limits(connections_max=8)
    async with (
        running(limits, access=access(tmp_path, greedy=0, modest=0)) as scene,
        AsyncExitStack() as stack,
    ):
        first = await known(stack, scene, "modest")
        for _ in range(7):
            await known(stack, scene, "greedy")
        late = await known(stack, scene, "modest")
        for peer in (first, late):
            await peer.ask(write(1))
        await until(lambda: scene.server.connections == 8)


async def test_rejections_deletes_and_trims_are_logged_with_caller_and_target(tmp_path):
    async with (
        running(access=access(tmp_path, till=1)) as scene,
        AsyncExitStack() as stack,
        dial(scene.port) as stranger,
    ):
        await stranger.ask(write(1))
        till = await known(stack, scene, "till")
        await till.send(write(1), write(1), Trim(key(1), 2, CLIENT))
        await till.responses(3)
        await till.ask(Delete(CLIENT, (DeletePart(key(1), None, True, False),)))
        await till.ask(ListAggregates())
        reported = [
            (name, fields["who"]) for name, fields in scene.facts if name.startswith("audit.")
        ]
        assert [name for name, _ in reported] == [
            *("audit.rejected", "audit.trimmed", "audit.deleted", "audit.rejected")
        ]
        assert [who for _, who in reported[1:]] == ["till"] * 3
        assert str(key(1)) in dict(scene.facts)["audit.deleted"]["aggregates"]
    assert {"audit.rejected", "audit.trimmed"} <= PROVOKED
    assert "audit.deleted" not in PROVOKED, "one delete would hide another"
