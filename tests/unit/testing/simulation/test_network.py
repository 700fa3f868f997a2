"""What each fault does to a connection, and that there is none by default."""

import asyncio
from dataclasses import dataclass, field

import pytest

from tests.support import simulated

REQUEST = bytes(range(200))
RESPONSE = b"answer"


@dataclass
class Seen:
    """What one exchange came to, on both sides."""

    arrived: bytes = b""
    """What the listening side got."""
    server_end: str = "open"
    response: bytes = b""
    client_end: str = ""
    facts: list[str] = field(default_factory=list)


async def exchange(seen: Seen) -> None:
    """Send a request, and wait ten seconds for the response."""
    done = asyncio.Event()

    class Server(asyncio.Protocol):
        def connection_made(self, transport):
            self.transport = transport

        def data_received(self, data):
            seen.arrived += data
            if seen.arrived == REQUEST:
                self.transport.write(RESPONSE)

        def eof_received(self):
            seen.server_end = "eof"

        def connection_lost(self, exc):
            seen.server_end = type(exc).__name__ if exc else seen.server_end
            done.set()

    server = await asyncio.get_running_loop().create_server(Server, "127.0.0.1", 7)
    try:
        async with asyncio.timeout(10):
            reader, writer = await asyncio.open_connection("127.0.0.1", 7)
    except (OSError, TimeoutError) as error:
        seen.client_end = type(error).__name__
        server.close()
        return
    try:
        writer.write(REQUEST)
        async with asyncio.timeout(10):
            seen.response = await reader.readexactly(len(RESPONSE))
        seen.client_end = "answered"
    except (OSError, TimeoutError, asyncio.IncompleteReadError) as error:
        seen.client_end = type(error).__name__
    finally:
        writer.transport.abort()
        server.close()
    async with asyncio.timeout(60):
        await asyncio.wait([asyncio.ensure_future(done.wait())], timeout=30)
        done.set()


def outcomes(faults: simulated.FaultSettings, seeds: int = 100) -> list[Seen]:
    """What a hundred seeds make of one exchange."""
    every = []
    for seed in range(seeds):
        seen = Seen()
        simulated.run(
            exchange(seen),
            seed=seed,
            faults=faults,
            on_event=lambda name, _, seen=seen: seen.facts.append(name),
        )
        every.append(seen)
    return every


def test_the_simulated_network_delivers_every_request_and_response_when_no_fault_is_configured():
    for seen in outcomes(simulated.CALM):
        assert (seen.arrived, seen.response, seen.client_end) == (REQUEST, RESPONSE, "answered")
        assert set(seen.facts) == {"net.landed"}


def test_a_request_that_the_simulated_network_drops_before_delivery_never_reaches_the_server():
    every = outcomes(simulated.FaultSettings(lose_before=1.0))
    assert {seen.arrived for seen in every} == {b""}
    assert {seen.client_end for seen in every} == {"ConnectionResetError", "TimeoutError"}


def test_a_simulated_network_loss_after_delivery_lets_the_request_arrive_but_drops_the_response():
    every = outcomes(simulated.FaultSettings(lose_after=1.0))
    assert {seen.arrived for seen in every} == {REQUEST}
    assert {seen.response for seen in every} == {b""}
    assert {seen.client_end for seen in every} == {"ConnectionResetError", "TimeoutError"}


def test_the_simulated_network_turns_a_lost_request_into_a_timeout_or_a_reset_as_configured():
    loud = outcomes(simulated.FaultSettings(lose_after=1.0, silence=0.0))
    assert {seen.client_end for seen in loud} == {"ConnectionResetError"}
    silent = outcomes(simulated.FaultSettings(lose_before=1.0, silence=1.0))
    assert {seen.client_end for seen in silent} == {"TimeoutError"}


def test_the_simulated_network_can_reset_a_connection_at_varying_points_of_a_request_or_after_it():
    every = outcomes(simulated.FaultSettings(reset=0.5), seeds=400)
    cut = {len(seen.arrived) for seen in every}
    assert len(cut) > 50
    assert {0, len(REQUEST)} < cut
    assert all(seen.arrived == REQUEST[: len(seen.arrived)] for seen in every)
    assert any(seen.arrived == REQUEST and not seen.response for seen in every)
    assert {seen.client_end for seen in every} >= {"answered", "ConnectionResetError"}


def test_a_half_close_ends_only_one_direction_of_a_connection():
    every = outcomes(simulated.FaultSettings(half_close=1.0))
    assert {seen.server_end for seen in every} == {"eof"}
    assert {seen.client_end for seen in every} == {"IncompleteReadError"}


def test_the_simulated_network_refuses_a_connection_attempt_or_lets_it_time_out_as_configured():
    rejected = outcomes(simulated.FaultSettings(refuse=1.0))
    assert {seen.client_end for seen in rejected} == {"ConnectionRefusedError"}
    unanswered = outcomes(simulated.FaultSettings(unanswered=1.0))
    assert {seen.client_end for seen in unanswered} == {"TimeoutError"}


def test_a_stalled_request_can_reach_the_server_after_the_client_timed_out():
    every = outcomes(simulated.FaultSettings(stall=0.5, stall_s=(15, 20)))
    late = [seen for seen in every if seen.client_end == "TimeoutError" and seen.arrived]
    assert late
    assert {seen.arrived for seen in late} == {REQUEST}


async def segments(seen: list[bytes]) -> None:
    """Two writes, one after the other."""
    ended = asyncio.Event()

    class Server(asyncio.Protocol):
        def data_received(self, data):
            seen.append(data)

        def connection_lost(self, exc):
            ended.set()

    server = await asyncio.get_running_loop().create_server(Server, "127.0.0.1", 7)
    _, writer = await asyncio.open_connection("127.0.0.1", 7)
    writer.write(b"one")
    writer.write(b"two")
    writer.close()
    await ended.wait()
    server.close()


@pytest.mark.parametrize(
    "faults", [simulated.FaultSettings(split=0.5), simulated.FaultSettings(merge=0.5)]
)
def test_the_simulated_network_splits_and_merges_segments_but_keeps_the_byte_order(faults):
    cuts = set()
    for seed in range(100):
        seen: list[bytes] = []
        simulated.run(segments(seen), seed=seed, faults=faults)
        assert b"".join(seen) == b"onetwo"
        cuts.add(tuple(seen))
    assert len(cuts) > 1
    assert ((b"onetwo",) in cuts) is bool(faults.merge)


async def test_a_simulated_host_is_reachable_from_another_host_by_name_but_not_as_localhost():
    loop = asyncio.get_running_loop()
    peers: list[object] = []

    class Server(asyncio.Protocol):
        def connection_made(self, transport):
            peers.append(transport.get_extra_info("peername"))
            transport.close()

    with simulated.on_host("server"):
        server = await loop.create_server(Server, "127.0.0.1", 10_000)
    with simulated.on_host("replica"), pytest.raises(ConnectionRefusedError):
        await loop.create_connection(asyncio.Protocol, "localhost", 10_000)
    with simulated.on_host("replica"):
        transport, _ = await loop.create_connection(asyncio.Protocol, "server", 10_000)
    assert transport.get_extra_info("peername") == ("server", 10_000)
    await server_gone(server)
    assert [host for host, _port in peers] == ["replica"]


async def server_gone(server):
    server.close()
    await server.wait_closed()


async def test_a_cancelled_connection_attempt_leaves_no_connection_open():
    loop = asyncio.get_running_loop()
    ends: list[object] = []

    class Server(asyncio.Protocol):
        def connection_lost(self, exc):
            ends.append(exc)

    server = await loop.create_server(Server, "127.0.0.1", 7)
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0.0006):  # the other side has it, the caller not yet
            await loop.create_connection(asyncio.Protocol, "127.0.0.1", 7)
    await server_gone(server)
    assert ends == [None]


async def test_closing_a_simulated_server_cancels_serve_forever():
    server = await asyncio.get_running_loop().create_server(asyncio.Protocol, "127.0.0.1", 7)
    assert server.is_serving()
    task = asyncio.create_task(server.serve_forever())
    await asyncio.sleep(1)
    server.close()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert not server.is_serving()


async def test_waiting_for_a_simulated_server_to_close_returns_only_after_its_clients_disconnect():
    loop = asyncio.get_running_loop()
    async with await loop.create_server(asyncio.Protocol, "127.0.0.1", 7) as server:
        transport, _ = await loop.create_connection(asyncio.Protocol, "127.0.0.1", 7)
        loop.call_later(5, transport.close)
        before = loop.time()
        await server_gone(server)
        assert loop.time() >= before + 5


async def test_close_clients_and_abort_clients_end_all_connections_of_a_simulated_server():
    loop = asyncio.get_running_loop()
    for verb in ("close_clients", "abort_clients"):
        server = await loop.create_server(asyncio.Protocol, "127.0.0.1", 7)
        for _ in range(3):
            await loop.create_connection(asyncio.Protocol, "127.0.0.1", 7)
        getattr(server, verb)()
        await server_gone(server)


async def test_the_simulated_network_rejects_tls_and_connections_without_host_and_port():
    loop = asyncio.get_running_loop()
    with pytest.raises(NotImplementedError, match="ssl= and sock="):
        await loop.create_connection(asyncio.Protocol, "127.0.0.1", 7, ssl=True)
    with pytest.raises(ValueError, match="host and port"):
        await loop.create_connection(asyncio.Protocol)


def test_an_exception_in_data_received_closes_the_connection_and_fails_the_simulation():
    class Fails(asyncio.Protocol):
        def data_received(self, data):
            raise ValueError("cannot read this")

    async def main() -> None:
        loop = asyncio.get_running_loop()
        server = await loop.create_server(Fails, "127.0.0.1", 7)
        reader, writer = await asyncio.open_connection("127.0.0.1", 7)
        writer.write(b"?")
        assert await reader.read() == b""
        writer.close()
        await server_gone(server)

    with pytest.raises(simulated.RunFailedError, match="cannot read this"):
        simulated.run(main())
