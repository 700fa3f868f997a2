"""A log server that other machines can reach: its requirements, and what changes while it runs."""

from __future__ import annotations

import asyncio
import ssl
from contextlib import suppress
from pathlib import Path

import pytest

import landed.log
from landed.log import Log
from landed.log.errors import ConnectionLostError, IdentityRejectedError
from tests.log.server.peer import write
from tests.support.certificates import Authority
from tests.support.log_server import Serving, run_to_end


def new_key(path: Path, name: str) -> str:
    """Run the guide's command, and return its output."""
    made = run_to_end("log", "keygen", name, "--client-id", "any")
    with path.open("a") as callers:
        callers.write(made.stdout)
    return made.stderr.strip().partition("=")[2]


@pytest.mark.parametrize(
    ("flags", "words"),
    [
        ([], "Add --callers"),
        (["--callers", "callers.toml"], "--callers needs --tls-cert and --tls-key"),
        (["--tls-cert", "cert.pem"], "must be used together"),
        (["--tls-client-ca", "ca.pem"], "needs --tls-cert"),
    ],
)
def test_a_log_server_on_a_public_address_does_not_start_without_access_control(
    flags: list[str], words: str
) -> None:
    left = run_to_end("log", "serve", "--engine", "memory:", "--listen", "0.0.0.0:0", *flags)
    assert left.returncode == 2
    assert words in left.stderr
    assert "Traceback" not in left.stderr


async def test_the_log_server_reloads_tls_certificates_and_api_keys_without_a_restart(
    tmp_path: Path,
) -> None:
    old, new = Authority(tmp_path, "old"), Authority(tmp_path, "new")
    callers, certificate = tmp_path / "callers.toml", tmp_path / "server.pem"
    certificate.write_bytes(old.issue("log.example").read_bytes())
    api_key = new_key(callers, "till")
    flags = [
        "--callers",
        str(callers),
        "--tls-cert",
        str(certificate),
        "--tls-key",
        str(certificate),
    ]
    with Serving("memory:", *flags) as serving:
        url = f"landed+tls://127.0.0.1:{serving.port}"
        async with await landed.log.connect(url, tls_ca=str(old.ca), api_key=api_key) as log:
            await log.write(write(1, 1))
            certificate.write_bytes(new.issue("renewed.example").read_bytes())
            context = ssl.create_default_context(cafile=str(new.ca))
            async with asyncio.timeout(60):
                while not await is_trusted(serving.port, context):
                    await asyncio.sleep(0.1)
            assert (await log.write(write(2, 1))).versions == (1,), "who is connected stays so"
        async with await landed.log.connect(url, tls_ca=str(new.ca), api_key=api_key) as log:
            await log.write(write(3, 1))
            callers.write_text("")
            new_key(callers, "another")
            with pytest.raises(IdentityRejectedError):
                await ask_on(log)


async def ask_on(log: Log) -> None:
    """Ask until there is an error, other than that a connection ended under a question."""
    async with asyncio.timeout(60):
        while True:
            with suppress(ConnectionLostError):
                await log.info()
            await asyncio.sleep(0.1)


async def is_trusted(port: int, context: ssl.SSLContext) -> bool:
    """Whether the server shows a certificate of this authority."""
    try:
        _reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context)
    except ssl.SSLError:
        return False
    writer.close()
    return True
