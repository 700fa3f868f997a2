"""Who may use a served log, and as whom: keys, certificates, and what each caller may do."""

from __future__ import annotations

import asyncio
import base64
import errno
import socket
import ssl
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager, nullcontext
from pathlib import Path
from uuid import UUID

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

import landed.log
from landed._internal.errors import ConfigurationError
from landed._internal.sockets import client_context, load_certificate, server_context
from landed.cli import app as door
from landed.log.errors import ConnectFailedError, IdentityRejectedError, NotAllowedError
from landed.log.ids import AggregateKey, ClientId
from landed.log.limits import Limits
from landed.log.model import (
    Delete,
    DeletePart,
    Event,
    FeedPage,
    FeedRead,
    GetDetails,
    Read,
    Trim,
    Write,
)
from landed.log.protocol.key_pair import WRONG_SIGNATURE, KeyPair
from landed.log.protocol.messages import ErrorResponse, Identified, Identify
from landed.log.server.access import KEY_UNKNOWN, Access, hash_key, now_ms
from landed.log.server.session import network_of
from tests.log.server.harness import Scene, running, until
from tests.log.server.peer import CLIENT, dial, key, write
from tests.support.certificates import Authority

pytestmark = pytest.mark.real_loop

SECRET = bytes(range(32))
KEY = base64.b64encode(SECRET).decode()
OTHER = UUID(int=99)


def callers(folder: Path, **lines: str) -> Path:
    """A file with one caller, who has a key and by default may write as ``CLIENT``."""
    entry = {"key": hash_key(SECRET), "client_id": str(CLIENT), **lines}
    text = "".join(f"{name} = '{value}'\n" for name, value in entry.items() if value)
    path = folder / "callers.toml"
    path.write_text(f"[till]\n{text}")
    return path


@contextmanager
def rejected(words: str) -> Iterator[None]:
    with pytest.raises(NotAllowedError, match=words):
        yield


async def test_a_caller_can_write_only_under_its_own_client_id(tmp_path):
    async with running(host=str(tmp_path / "log"), access=Access(callers(tmp_path))) as scene:
        url = f"landed+unix://{scene.server.host}"
        async with await landed.log.connect(url, api_key=KEY) as log:
            assert (await log.write(write(1, 1))).versions == (1,)
            with rejected("till must use client ID"):
                await log.write(write(1, 1, client=OTHER))
            with rejected("till must use client ID"):
                await log.trim(Trim(key(1), 2, ClientId(OTHER)))
            with rejected("till must use client ID"):
                part = DeletePart(key(1), None, allow_recreate=False, allow_continuation=False)
                await log.delete(Delete(ClientId(OTHER), (part,)))


async def test_a_key_pair_caller_is_authenticated_only_with_the_matching_private_key(
    tmp_path, capsys
):
    mine, other = (new_key_pair(tmp_path / name) for name in ("mine.pem", "other.pem"))
    pair = KeyPair(mine.read_bytes())
    assert door.run(["log", "keygen", "till", "--public-key", str(mine)]) == 0
    (tmp_path / "callers.toml").write_text(capsys.readouterr().out)
    access = Access(tmp_path / "callers.toml")
    async with running(host=str(tmp_path / "log"), access=access) as scene:
        url = f"landed+unix://{scene.server.host}"
        async with await landed.log.connect(url, identity_key=str(mine)) as log:
            await log.write(write(1, 1, client=pair.client_id))
            with rejected("till must use client ID"):
                await log.write(write(1, 1, client=OTHER))
        public = base64.b64encode(pair.public).decode()
        for proof in ({"identity_key": str(other)}, {"api_key": public[:256]}):
            async with await landed.log.connect(url, **proof) as log:
                with pytest.raises(IdentityRejectedError):
                    await log.write(write(1, 2, client=pair.client_id))
        assert access.by_key(Identify(api_key=public)) == ErrorResponse(KEY_UNKNOWN)


async def test_an_organisation_scoped_caller_gets_only_its_own_part_of_the_feed(tmp_path):
    path = callers(tmp_path, organisation=str(key(1).org))
    admin = bytes(32)
    path.write_text(f"{path.read_text()}[admin]\nkey = '{hash_key(admin)}'\nclient_id = 'any'\n")
    foreign = AggregateKey(OTHER, key(1).type, key(1).id)
    async with running(host=str(tmp_path / "log"), access=Access(path)) as scene:
        url = f"landed+unix://{scene.server.host}"
        async with (
            await landed.log.connect(url, api_key=KEY) as log,
            await landed.log.connect(url, api_key=base64.b64encode(admin).decode()) as whole,
        ):
            batches = log.watch(key(1))
            for seq in range(1, 4):
                event = Event.new(1, b"secret", client_seq=seq, event_id=None)
                await whole.write(
                    Write.to(foreign, [event], client_id=OTHER, expected_version=None)
                )
                await log.write(write(1, seq))
                assert (await anext(batches)).version == seq
            await batches.aclose()
            everything = (await whole.feed(FeedRead(0))).entries
            assert [entry.key for entry in everything] == [foreign, key(1)] * 3
            assert (await log.feed(FeedRead(0))).entries == everything[1::2]
            hidden = await log.feed(FeedRead(0, limit=1))
            assert hidden == FeedPage((), everything[0].position, False)


@pytest.mark.parametrize("options", [[], ["--allow-delete"]])
async def test_trimming_and_deleting_need_a_right_that_a_key_lacks_by_default(
    tmp_path, capsys, options
):
    assert door.run(["log", "keygen", "till", *options]) == 0
    entry, variable = capsys.readouterr()
    (path := tmp_path / "callers.toml").write_text(entry)
    part = DeletePart(key(1), None, allow_recreate=False, allow_continuation=False)
    async with running(host=str(tmp_path / "log"), access=Access(path)) as scene:
        url, api_key = f"landed+unix://{scene.server.host}", variable.strip().partition("=")[2]
        async with await landed.log.connect(url, api_key=api_key) as log:
            for seq in 1, 2:
                await log.write(write(1, seq))
            for removal in log.trim(Trim(key(1), 2, CLIENT)), log.delete(Delete(CLIENT, (part,))):
                with nullcontext() if options else rejected('set may = "delete"'):
                    await removal
            details = await log.details(key(1))
    assert details.is_deleted == bool(options)
    assert options or details.first_version == 1


def test_an_unregistered_public_key_is_rejected_without_checking_its_signature(
    tmp_path, monkeypatch
):
    access = Access(callers(tmp_path))
    monkeypatch.setattr("landed.log.server.access.verify_proof", None)
    stranger = base64.b64encode(b"a public key").decode()
    assert access.by_key(Identify(stranger, "1", stranger)).code == 10005


def new_key_pair(path: Path) -> Path:
    key = rsa.generate_private_key(65_537, 2_048)
    form = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8)
    path.write_bytes(key.private_bytes(*form, serialization.NoEncryption()))
    return path


async def test_a_read_only_caller_cannot_write(tmp_path):
    async with running(
        host=str(tmp_path / "log"), access=Access(callers(tmp_path, may="read"))
    ) as scene:
        url = f"landed+unix://{scene.server.host}"
        async with await landed.log.connect(url, api_key=KEY) as log:
            with rejected("till has read-only access"):
                await log.write(write(1, 1))
            assert (await log.feed(FeedRead(0))).entries == ()


async def test_a_caller_cannot_access_another_organisations_aggregates(tmp_path):
    elsewhere = Access(callers(tmp_path, organisation=str(OTHER), may="delete"))
    async with running(host=str(tmp_path / "log"), access=elsewhere) as scene:
        url = f"landed+unix://{scene.server.host}"
        async with await landed.log.connect(url, api_key=KEY) as log:
            for requested in (
                log.write(write(1, 1)),
                log.read(Read(key(1))),
                log.details(key(1)),
                log.trim(Trim(key(1), 1, ClientId(CLIENT))),
                anext(log.aggregates()),
            ):
                with rejected(f"till is restricted to organization {OTHER}"):
                    await requested
            assert [found async for found in log.aggregates(org=OTHER)] == []


@pytest.mark.parametrize(
    "shown", [None, "AAAA", "not base64", base64.b64encode(bytes(32)).decode()]
)
async def test_a_caller_with_an_unknown_key_is_rejected_and_disconnected(tmp_path, shown):
    async with running(host=str(tmp_path / "log"), access=Access(callers(tmp_path))) as scene:
        url = f"landed+unix://{scene.server.host}"
        async with await landed.log.connect(url, api_key=shown) as log:
            with pytest.raises(
                (NotAllowedError, IdentityRejectedError), match="set LANDED_API_KEY"
            ):
                await log.write(write(1, 1))
        await until(lambda: not scene.server.connections)
        assert scene.server.log_position == 0


async def test_a_request_before_authentication_is_not_executed(tmp_path):
    async with (
        running(access=Access(callers(tmp_path))) as scene,
        dial(scene.port) as peer,
    ):
        await peer.send(write(1, 1), GetDetails(key(1)))
        assert (await peer.response()).code == 10004
        assert await peer.rest() == b"", "nothing behind it gets a response"
        assert scene.server.log_position == 0


async def test_revoking_an_api_key_closes_the_connections_that_use_it(tmp_path):
    path = callers(tmp_path)
    access = Access(path)
    async with running(host=str(tmp_path / "log"), access=access) as scene:
        url = f"landed+unix://{scene.server.host}"
        async with await landed.log.connect(url, api_key=KEY) as log:
            await log.write(write(1, 1))
            callers(tmp_path, key=hash_key(b"another"))
            access.reload()
            scene.server.close_revoked()
            await until(lambda: not scene.server.connections)
            with pytest.raises(IdentityRejectedError):
                await log.write(write(1, 2))


async def test_mutual_tls_identifies_the_caller_and_verifies_both_sides(tmp_path):
    authority, stranger = Authority(tmp_path), Authority(tmp_path, "stranger")
    server = authority.issue("log.example")
    tls = server_context(server, server, client_ca=authority.ca)
    access = Access(callers(tmp_path, key="", certificate="till.example"))
    async with running(access=access, tls=tls) as scene:
        url = f"landed+tls://127.0.0.1:{scene.port}"
        till, thief = authority.issue("till.example"), stranger.issue("till.example.org")
        async with await landed.log.connect(
            url, tls_ca=str(authority.ca), tls_cert=str(till)
        ) as log:
            await log.write(write(1, 1))
            with rejected("till must use client ID"):
                await log.write(write(1, 1, client=OTHER))
        async with await landed.log.connect(
            url, tls_ca=str(stranger.ca), tls_cert=str(till)
        ) as log:
            with pytest.raises(ConnectFailedError, match="CERTIFICATE_VERIFY_FAILED"):
                await log.write(write(1, 2))
        async with await landed.log.connect(
            url, tls_ca=str(authority.ca), tls_cert=str(thief)
        ) as log:
            with pytest.raises(landed.LandedError):
                await log.write(write(1, 2))
        assert scene.server.log_position == 1


async def test_the_server_closes_connections_whose_tls_handshake_times_out(tmp_path):
    """The connection limit does not count them yet."""
    async with tls_running(tmp_path, handshake_timeout_s=0.2) as scene:
        with silent(scene.port, 50) as clients:
            for one in clients:
                assert await asyncio.to_thread(one.recv, 1) == b""


@pytest.mark.parametrize("limit", ["handshakes_max", "address_handshakes_max"])
async def test_the_server_closes_the_oldest_connections_when_too_many_tls_handshakes_are_pending(
    tmp_path, limit
):
    async with tls_running(tmp_path, handshake_timeout_s=600, **{limit: 20}) as scene:
        with silent(scene.port, 64) as clients:
            url = f"landed+tls://127.0.0.1:{scene.port}"
            async with await landed.log.connect(url, tls_ca=str(tmp_path / "authority.pem")) as log:
                await log.write(write(1, 1))
            for one in clients[:44]:
                assert await asyncio.to_thread(one.recv, 1) == b""
            assert len(scene.server._listening) <= 20
            assert scene.server.counters.connections_refused >= 44


async def test_a_server_out_of_file_descriptors_pauses_before_accepting_again(
    tmp_path, monkeypatch
):
    async with tls_running(tmp_path) as scene:
        loop = asyncio.get_running_loop()
        tried = []

        async def none_left(_listening: socket.socket) -> None:
            tried.append(loop.time())
            raise OSError(errno.EMFILE, "too many open files")

        monkeypatch.setattr(loop, "sock_accept", none_left)
        with silent(scene.port, 3):
            await asyncio.sleep(0.5)
        assert len(tried) == 1
        assert scene.count("server.accept_failed") == 1


@asynccontextmanager
async def tls_running(folder: Path, **limits: float) -> AsyncIterator[Scene]:
    certificate = Authority(folder).issue("log.example")
    async with running(Limits(**limits), tls=server_context(certificate, certificate)) as scene:
        yield scene


@contextmanager
def silent(port: int, count: int) -> Iterator[list[socket.socket]]:
    """Connections that never say anything."""
    with ExitStack() as stack:
        yield [
            stack.enter_context(socket.create_connection(("127.0.0.1", port), timeout=30))
            for _ in range(count)
        ]


@pytest.mark.parametrize(
    ("address", "network"),
    [
        (("192.0.2.7", 1), "192.0.2.7"),
        (("::ffff:192.0.2.7", 1, 0, 0), "192.0.2.7"),
        (("2001:db8:1:2:3:4:5:6", 1, 0, 0), "2001:db8:1:2::/64"),
        ("", "unix"),
    ],
)
def test_the_server_maps_a_client_ip_address_to_its_network_for_per_address_limits(
    address, network
):
    """One host can have more IPv6 addresses than the server allows connections."""
    assert network_of(address) == network


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        ({"key": ""}, "needs either key"),
        ({"certificate": "both"}, "needs either key"),
        ({"key": "the key itself"}, "needs either key"),
        ({"key": "sha256:cut off"}, "needs either key"),
        ({"key": "", "certificate": hash_key(SECRET)}, "needs either key"),
        ({"client_id": "seven"}, "must be a UUID"),
        ({"may": "everything"}, "may"),
        ({"rights": "all"}, "rights"),
    ],
)
def test_an_invalid_callers_file_is_rejected_at_startup(tmp_path, lines, words):
    with pytest.raises(ConfigurationError, match=words):
        Access(callers(tmp_path, **lines))


def test_a_callers_file_writable_by_other_users_is_rejected(tmp_path):
    path = callers(tmp_path)
    path.chmod(0o664)
    with pytest.raises(ConfigurationError, match="chmod go-w"):
        Access(path)


async def test_connecting_with_an_api_key_over_plain_tcp_is_rejected():
    with pytest.raises(ConfigurationError, match=r"landed\+tls://"):
        await landed.log.connect("landed://127.0.0.1:1", api_key=KEY)


def test_only_the_owner_and_group_can_connect_to_a_socket_file(tmp_path):
    from landed._internal.sockets import bind_unix

    with bind_unix(str(tmp_path / "log")):
        assert (tmp_path / "log").stat().st_mode & 0o777 == 0o660


def test_binding_a_unix_socket_path_that_is_in_use_raises(tmp_path):
    from landed._internal.sockets import bind_unix

    path = str(tmp_path / "log")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other:
        other.bind(path)
        with pytest.raises(OSError, match="in use"):
            bind_unix(path)
    bind_unix(path).close()


async def test_the_server_keeps_its_old_tls_certificate_if_the_new_one_fails_to_load(tmp_path):
    authority = Authority(tmp_path)
    old, new = authority.issue("log.example"), authority.issue("renewed.example")
    tls = server_context(old, old)
    with pytest.raises(ConfigurationError, match="as a PEM certificate and its key"):
        load_certificate(tls, new, old)
    async with running(tls=tls) as scene:
        url = f"landed+tls://127.0.0.1:{scene.port}"
        async with await landed.log.connect(url, tls_ca=str(authority.ca)) as log:
            await log.write(write(1, 1))


async def test_a_large_request_from_an_unauthenticated_caller_holds_no_server_memory(tmp_path):
    async with (
        running(access=Access(callers(tmp_path))) as scene,
        dial(scene.port) as stranger,
        dial(scene.port) as till,
    ):
        large = write(1, 1, value=bytes(100_000))
        await stranger.send_bytes(stranger.frames([large])[:50_000])
        await stranger.rest()
        assert scene.server.admission.held == 0
        await till.ask(Identify(api_key=KEY))
        assert (await till.ask(large)).versions == (1,)


async def test_callers_that_failed_authentication_do_not_keep_a_valid_caller_out_at_the_connection_limit(
    tmp_path,
):
    limits = Limits(connections_max=2, drain_timeout_s=60)
    async with (
        running(limits, access=Access(callers(tmp_path))) as scene,
        dial(scene.port) as first,
        dial(scene.port) as second,
    ):
        for stranger in (first, second):
            assert (await stranger.ask(Identify(api_key="AAAA"))).code == 10006
        async with dial(scene.port) as till:
            assert isinstance(await till.ask(Identify(api_key=KEY)), Identified)


async def test_an_unresponsive_idle_tls_client_is_dropped_once_and_idle_checks_continue(tmp_path):
    authority = Authority(tmp_path)
    server = authority.issue("log.example")
    limits = Limits(idle_timeout_s=0.1, drain_timeout_s=0.1)
    async with running(limits, tls=server_context(server, server)) as scene:
        context = client_context(ca=authority.ca)

        def greet() -> ssl.SSLSocket:
            plain = socket.create_connection(("127.0.0.1", scene.port))
            return context.wrap_socket(plain, server_hostname="log.example")

        with await asyncio.to_thread(greet):
            await until(lambda: scene.server.counters.dropped_idle)
            dropped_at = scene.server._shared.now
            await until(lambda: scene.server._shared.now > dropped_at + 0.3)
            assert scene.server.counters.dropped_idle == 1
            await scene.server.close(grace_s=20)
            assert not scene.server.connections


@pytest.mark.parametrize("key", ["", "A" * 2000, f"{KEY}\n"])
async def test_a_malformed_api_key_is_rejected_before_connecting(key):
    with pytest.raises(ConfigurationError, match="must be one line"):
        await landed.log.connect("landed+tls://127.0.0.1:1", api_key=key)


async def test_with_both_credentials_the_api_key_sets_permissions_and_the_key_pair_the_client_id(
    tmp_path,
):
    pem = new_key_pair(tmp_path / "mine.pem")
    pair = KeyPair(pem.read_bytes())
    access = Access(callers(tmp_path, client_id="any", organisation=str(key(1).org)))
    async with running(host=str(tmp_path / "log"), access=access) as scene:
        url = f"landed+unix://{scene.server.host}"
        async with await landed.log.connect(url, api_key=KEY, identity_key=str(pem)) as log:
            assert (await log.write(write(1, 1, client=pair.client_id))).versions == (1,)
            with pytest.raises(NotAllowedError, match=str(pair.client_id)):
                await log.write(write(1, 1, client=OTHER))
            with pytest.raises(NotAllowedError, match="organi"):
                await log.read(Read(AggregateKey(OTHER, OTHER, OTHER)))
    proof = pair.proof(now_ms())._replace(api_key=KEY)
    assert access.by_key(proof._replace(signature=KEY)) == ErrorResponse(WRONG_SIGNATURE)
    wrong_key = base64.b64encode(bytes(32)).decode()
    assert access.by_key(proof._replace(api_key=wrong_key)) == ErrorResponse(KEY_UNKNOWN)
    caller = access.by_key(proof)
    assert access.is_current(caller)
    callers(tmp_path, client_id="any", may="read")
    access.reload()
    assert not access.is_current(caller)
