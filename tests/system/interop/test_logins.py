"""The Celeriant client's logins: TLS, API keys and key pairs."""

import base64
import ssl
from hashlib import sha256
from pathlib import Path
from unittest.mock import AsyncMock
from uuid import UUID

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from landed import ConfigurationError
from landed.base.clock import SystemClock
from landed.log import ConnectFailedError, IdentityRejectedError, connect
from landed.log.model import Appended
from tests.log.client.node import write
from tests.log.protocol.vectors import named
from tests.support.certificates import Authority
from tests.support.log_server import serving

pytestmark = pytest.mark.real_loop
KEY = base64.b64encode(bytes(range(32))).decode()


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path)


@pytest.fixture
def tls(authority: Authority) -> ssl.SSLContext:
    """Return a server's context that requires a client certificate, as Celeriant does by default."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.ca)
    context.load_cert_chain(authority.issue("server"))
    context.verify_mode = ssl.CERT_REQUIRED
    return context


@pytest.fixture
def trusted(authority: Authority) -> dict[str, str]:
    return {"tls_ca": str(authority.ca), "tls_cert": str(authority.issue("client"))}


async def write_to(url: str, **options: str) -> Appended:
    async with await connect(url, **options) as log:
        return await log.write(write())


async def test_the_pool_logs_in_with_an_api_key_over_mutual_tls(tls, trusted, monkeypatch):
    async with serving(tls=tls, api_key=KEY) as server:
        with pytest.raises(IdentityRejectedError, match=r"requires a key.*LANDED_API_KEY"):
            await write_to(server.url, **trusted)
        with pytest.raises(IdentityRejectedError, match=r"rejected the key.*celeriant keys"):
            await write_to(server.url, **trusted, api_key="wrong")
        monkeypatch.setenv("LANDED_API_KEY", KEY)
        assert await write_to(server.url, **trusted) == Appended((1,))


@pytest.mark.parametrize("missing", ["tls_ca", "tls_cert"])
async def test_tls_fails_unless_both_sides_trust_the_other(tls, trusted, missing):
    del trusted[missing]
    async with serving(tls=tls) as server:
        with pytest.raises(ConnectFailedError):
            await write_to(server.url, **trusted)


async def test_a_login_with_a_key_pair_signs_the_current_time(tls, trusted, tmp_path):
    key = rsa.generate_private_key(65_537, 2048)
    path = tmp_path / "identity.pem"
    form = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8)
    path.write_bytes(key.private_bytes(*form, serialization.NoEncryption()))
    async with serving(tls=tls) as server:
        server.respond = AsyncMock(wraps=server.respond)
        await write_to(server.url, **trusted, identity_key=str(path))
    (login,) = server.respond.call_args_list[0].args
    assert int(login.nonce) == pytest.approx(SystemClock().wall_ms(), abs=60_000)
    for proof in (named("req_identify_rsa").value, login):  # the recorded login is a control
        public = serialization.load_der_public_key(base64.b64decode(proof.public_key))
        signature = base64.b64decode(proof.signature)
        public.verify(signature, proof.nonce.encode(), padding.PKCS1v15(), hashes.SHA256())
    assert public == key.public_key()


def test_the_documented_client_id_of_a_key_pair_matches_a_recorded_login():
    der = base64.b64decode(named("req_identify_rsa").value.public_key)
    assert UUID(bytes=sha256(der).digest()[15::-1]) == named("res_identify_no_dict").value.client_id


@pytest.mark.parametrize("file", ["tls_ca", "tls_cert"], ids=["no key", "not RSA"])
async def test_an_unusable_identity_key_is_rejected_with_the_command_for_a_new_one(trusted, file):
    with pytest.raises(ConfigurationError, match="openssl genrsa"):
        await write_to("celeriant+tls://127.0.0.1:1", identity_key=trusted[file])
