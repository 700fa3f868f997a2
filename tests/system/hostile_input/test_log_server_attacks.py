"""What strangers and broken clients send to a log server that other machines reach: each attack ends in bounded
time, everybody else is served meanwhile, and the log reports it without growing."""

from __future__ import annotations

import asyncio
import base64
import resource
import ssl
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import pytest

import landed.log
from landed._internal.sockets import client_context
from landed.log.limits import MIB, Limits
from landed.log.model import Appended, Read
from landed.log.protocol.connection import ClientConnection
from landed.log.protocol.messages import Identify
from landed.log.server.access import hash_key
from tests.log.server.peer import CLIENT, Peer, key, write
from tests.log.server.test_bounds import header
from tests.support.certificates import Authority
from tests.support.log_server import Serving

SECRET = bytes(range(32))
KEY = base64.b64encode(SECRET).decode()
HELLO = bytes.fromhex("16030100c8010000c40303")
"""How a TLS handshake begins."""
TOGETHER_S = 20.0
"""Within it, an attack by a few must be over, on a busy machine too: the longest time limit is 5 s."""


class Door(NamedTuple):
    """A server, as clients see it."""

    serving: Serving
    context: ssl.SSLContext
    ca: Path
    turns: asyncio.Semaphore | None = None

    async def dial(self, *, is_greeted: bool = True) -> Peer:
        """Connect, without a handshake if it is not to be greeted."""
        options = {"ssl": self.context, "server_hostname": "log.example"} if is_greeted else {}
        assert self.turns is not None
        async with self.turns:  # so that this process has time for the neighbour as well
            streams = await asyncio.open_connection("127.0.0.1", self.serving.port, **options)
        return Peer(*streams, Limits())


@pytest.fixture(scope="module")
def door(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Door]:
    folder = tmp_path_factory.mktemp("door")
    authority = Authority(folder)
    certificate, callers = authority.issue("log.example"), folder / "callers.toml"
    callers.write_text(f"[till]\nkey = '{hash_key(SECRET)}'\nclient_id = '{CLIENT}'\n")
    flags = ["--callers", callers, "--tls-cert", certificate, "--tls-key", certificate]
    for limit in ("handshake_timeout_s=3", "drain_timeout_s=1", "idle_timeout_s=5"):
        flags += ["--set", limit]
    began = time.monotonic()
    with Serving("memory:", *map(str, flags)) as serving:
        yield Door(serving, client_context(ca=authority.ca), authority.ca)
        code, output = serving.stop()
        lines = Counter(line.split(" ")[1] for line in output.splitlines())
        assert code == 0
        assert "Traceback" not in output
        assert max(lines.values()) <= time.monotonic() - began + 2, "one line a second of a kind"


async def ends(peer: Peer) -> bytes:
    """Wait until the server closes, and return what it sent before."""
    try:
        return await peer.rest()
    except (ConnectionError, ssl.SSLError):
        return b""
    finally:
        peer.abort()


async def another_version(door: Door) -> None:
    peer = await door.dial()
    await peer.send_bytes(header(version=9))
    assert await ends(peer) == b""


async def a_wrong_key(door: Door) -> None:
    peer = await door.dial()
    assert (await peer.ask(Identify(api_key=base64.b64encode(bytes(32)).decode()))).code == 10006
    assert await ends(peer) == b""


async def no_encryption(door: Door) -> None:
    peer = await door.dial(is_greeted=False)
    await peer.send_bytes(ClientConnection(Limits()).request(Identify(api_key=KEY), None))
    assert (await ends(peer))[:1] in (b"", b"\x15"), "nothing but an alert of TLS"


async def a_torn_handshake(door: Door) -> None:
    peer = await door.dial(is_greeted=False)
    await peer.send_bytes(HELLO)
    assert await ends(peer) == b""


async def silence(door: Door) -> None:
    assert await ends(await door.dial(is_greeted=False)) == b""


async def a_byte_now_and_then(door: Door) -> None:
    peer = await door.dial()
    await peer.ask(Identify(api_key=KEY))
    ended = asyncio.ensure_future(ends(peer))
    for byte in peer.frames([write(9, value=bytes(1_000))]):
        with suppress(ConnectionError):
            await peer.send_bytes(bytes([byte]))
        if ended.done():
            break
        await asyncio.sleep(0.25)
    assert await ended == b""


ATTACKS = (
    another_version,
    a_wrong_key,
    no_encryption,
    a_torn_handshake,
    silence,
    a_byte_now_and_then,
)


@pytest.mark.parametrize(
    "count", [8, pytest.param(4_096, marks=pytest.mark.long)], ids=["few", "many"]
)
@pytest.mark.parametrize("attack", ATTACKS)
async def test_the_log_server_disconnects_attackers_and_keeps_serving_other_clients(
    door: Door, attack: Callable[[Door], Awaitable[None]], count: int
) -> None:
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    url = f"landed+tls://127.0.0.1:{door.serving.port}"
    async with await landed.log.connect(url, tls_ca=str(door.ca), api_key=KEY) as log:
        await log.write(write(1))
        began = time.monotonic()
        door = door._replace(turns=asyncio.Semaphore(32))
        attacking = asyncio.gather(*[attack(door) for _ in range(count)])
        while not attacking.done():
            async with asyncio.timeout(TOGETHER_S):
                await log.write(write(1))
            await asyncio.sleep(0.05)
        await attacking
        assert time.monotonic() - began < max(TOGETHER_S, count / 20)
        await log.write(write(1))


def peak_kib(pid: int) -> int:
    """The most memory that a process had so far."""
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0])


@pytest.mark.long
async def test_log_server_memory_is_bounded_with_unfinished_requests_and_unread_responses(
    tmp_path: Path,
) -> None:
    large = write(1, value=bytes(15 * MIB))
    with Serving(f"sqlite:///{tmp_path}/log.db") as serving:
        peers = []
        initial_kib = peak_kib(serving.process.pid)

        async def connected() -> Peer:
            streams = await asyncio.open_connection("127.0.0.1", serving.port)
            peers.append(Peer(*streams, Limits()))
            return peers[-1]

        async def half() -> None:
            peer = await connected()
            with suppress(TimeoutError):
                async with asyncio.timeout(3):
                    await peer.send_bytes(peer.frames([large])[: 14 * MIB])

        async def deaf() -> None:
            peer = await connected()
            peer.writer.transport.pause_reading()
            await peer.send(Read(key(1)), Read(key(1)))

        honest = await connected()
        await honest.ask(large)
        await asyncio.gather(*[half() for _ in range(40)])
        for peer in peers[1:]:
            peer.abort()
        await asyncio.gather(*[deaf() for _ in range(160)])
        assert isinstance(await honest.ask(write(2)), Appended)
        await honest.ask(Read(key(2)))  # it waits behind the other reads
        growth_kib = peak_kib(serving.process.pid) - initial_kib
        for peer in peers:
            peer.abort()
        assert growth_kib < 350 * 1024
