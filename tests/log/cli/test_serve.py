"""The options of ``landed log serve``, which are validated before it opens anything."""

import asyncio
import errno
import io
import json
import os
import socket
import sys

import pytest

import landed.log.cli.serve as cli_serve
from landed._internal.addresses import ListenAddress, parse_address
from landed._internal.clock import WallMs
from landed._internal.errors import ConfigurationError, StorageError
from landed._internal.event_lines import LogFormat, log_to
from landed.cli import app as door
from landed.log.limits import Limits
from landed.log.server.access import Access
from landed.log.storage.memory import open_memory
from tests.log.server.peer import dial, write
from tests.support.manual_clock import ManualClock


@pytest.mark.parametrize(
    "text",
    [
        "",
        "10000",
        ":10000",
        "host:",
        "host:x",
        "host:-1",
        "host:65536",
        "::1:80",
        "[::1]",
        "host:٣",
    ],
)
def test_an_invalid_listen_address_is_rejected(text):
    with pytest.raises(ConfigurationError, match="--listen"):
        parse_address(text, "--listen")


@pytest.mark.parametrize("flag", ["--listen", "--admin"])
@pytest.mark.parametrize("address", ["0.0.0.0:0", "[::]:0", "10.0.0.1:0", "example.org:0"])
def test_serving_on_a_non_loopback_address_requires_the_insecure_flag(capsys, flag, address):
    code = door.run(["log", "serve", "--engine", "memory:", flag, address])
    assert 2 == code
    err = capsys.readouterr().err
    assert "--insecure" in err
    assert 1 == err.count("\n")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--engine", "mysql://x"], "sqlite:///path"),
        (["--engine", "postgresql://a:b@x/y"], "must not contain a password"),
        (["--engine", "memory:?nonsense=1"], "idle_timeout_s"),
        (["--engine", "memory:x"], "sqlite:///path"),
        (["--engine", "sqlite:x.db"], "sqlite:///path"),
        (["--engine", "memory:", "--set", "nonsense=1"], "idle_timeout_s"),
        (["--engine", "memory:", "--set", "idle_timeout_s=soon"], "idle_timeout_s"),
        (["--engine", "memory:", "--set", "num_shards=0"], "shards"),
        (["--engine", "memory:", "--set", "readers_max=0"], "readers_max must be at least 1"),
        (
            ["--engine", "memory:", "--set", "connections_max=0"],
            "connections_max must be at least 1",
        ),
        (
            ["--engine", "memory:", "--set", "queued_writes_max=0"],
            "queued_writes_max must be at least 1",
        ),
        (["--engine", "memory:", "--loop", "gevent"], "uvloop"),
    ],
)
def test_log_serve_exits_with_2_and_prints_the_reason_for_invalid_options(
    capsys, arguments, message
):
    assert 2 == door.run(["log", "serve", "--listen", "127.0.0.1:0", *arguments])
    out, err = capsys.readouterr()
    assert "" == out
    assert message in err
    assert "Traceback" not in err


class NoonClock:
    def wall_ms(self) -> WallMs:
        return WallMs(1_700_000_000_123)

    def monotonic_ms(self) -> float:
        return 0.0


@pytest.mark.parametrize(
    ("form", "line"),
    [
        (
            LogFormat.TEXT,
            '2023-11-14T22:13:20.123+00:00 server.closed port=1 reason="a \\"b\\"\\nc" none=""',
        ),
        (
            LogFormat.JSON,
            r'{"at":"2023-11-14T22:13:20.123+00:00","event":"server.closed","port":1,"reason":"a \"b\"\nc","none":""}',
        ),
    ],
)
def test_a_server_diagnostic_is_logged_as_one_line_even_if_a_value_contains_a_newline(form, line):
    out = io.StringIO()
    log_to(form, NoonClock(), out=out)(
        "server.closed", {"port": 1, "reason": 'a "b"\nc', "none": ""}
    )
    assert line + "\n" == out.getvalue()
    if form is LogFormat.JSON:
        assert 1 == json.loads(out.getvalue())["port"]


def test_diagnostics_that_a_client_can_trigger_are_logged_at_most_once_per_second():
    """A client must not be able to fill the disk."""
    out, clock = io.StringIO(), ManualClock(0)
    on_event = log_to(LogFormat.TEXT, clock, out=out)
    for _ in range(100):
        on_event("server.protocol_violated", {"reason": "garbage"})
    clock.advance(1)
    on_event("server.protocol_violated", {"reason": "garbage"})
    first, second = out.getvalue().splitlines()
    assert first.endswith("reason=garbage")
    assert second.endswith("reason=garbage and_more=99")


@pytest.mark.real_loop
async def test_the_log_server_stops_with_an_error_after_a_commit_with_an_unknown_outcome(
    monkeypatch, capsys
):
    opened = []

    async def open_engine(_url, *, limits, clock, on_event):
        opened.append(await open_memory(limits=limits, clock=clock, on_event=on_event))
        return opened[0]

    monkeypatch.setattr(sys.modules["landed.log.factory"], "open_engine", open_engine)
    options = cli_serve.ServeOptions(
        listen=ListenAddress("127.0.0.1", 0),
        engine="memory:",
        extra={},
        admin=ListenAddress("127.0.0.1", 0),
        limits=Limits(),
        log_format=LogFormat.NONE,
        is_verbose=False,
    )
    serving = asyncio.ensure_future(cli_serve._serve(options))
    printed = ""
    while "metrics" not in printed:
        assert not serving.done(), serving.exception()
        await asyncio.sleep(0.01)
        printed += capsys.readouterr().out
    first, second = printed.splitlines()
    assert second.startswith("landed: metrics on http://127.0.0.1:")
    opened[0].gate.fails_next = StorageError("test", is_outcome_known=False)
    async with dial(int(first.removeprefix("landed: listening on 127.0.0.1:"))) as peer:
        with pytest.raises(EOFError):
            await peer.ask(write(1))
    with pytest.raises(StorageError, match="outcome of that commit is unknown"):
        await serving


def test_keygen_prints_a_valid_callers_file_entry_for_a_name_that_contains_quotes(tmp_path, capsys):
    assert door.run(["log", "keygen", 'the "new" till']) == 0
    path = tmp_path / "callers.toml"
    path.write_text(capsys.readouterr().out)
    Access(path)
    assert door.run(["log", "keygen", "till", "--client-id", "seven"]) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert "--client-id must be a UUID" in err


async def test_the_server_reloads_its_tls_certificate_even_if_the_callers_file_is_invalid(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(cli_serve, "FILES_EVERY_S", 0.01)
    callers, certificate = tmp_path / "callers.toml", tmp_path / "cert.pem"
    callers.write_text("[till]\ncertificate = 'till'\nclient_id = 'any'\n")
    certificate.touch()
    loaded = asyncio.Event()
    monkeypatch.setattr("landed._internal.sockets.load_certificate", lambda *_: loaded.set())
    notes = []
    guard = cli_serve.SecurityFiles(callers, certificate, certificate)
    following = asyncio.create_task(
        cli_serve._watch_files(
            guard, None, Access(callers), object(), lambda name, _: notes.append(name)
        )
    )
    await asyncio.sleep(0)
    callers.write_text("")
    os.utime(callers, ns=(1, 1))
    async with asyncio.timeout(60):
        await loaded.wait()
    following.cancel()
    assert notes[0] == "server.files_rejected"


def test_the_server_requires_tls_client_ca_at_startup_if_callers_use_client_certificates(
    tmp_path, capsys
):
    callers = tmp_path / "callers.toml"
    callers.write_text("[till]\ncertificate = 'till'\nclient_id = 'any'\n")
    listen = f"unix:{tmp_path}/log"
    flags = ["--engine", "memory:", "--listen", listen, "--callers", str(callers)]
    assert door.run(["log", "serve", *flags]) == 2
    assert "--tls-client-ca" in capsys.readouterr().err


def test_the_log_server_logs_one_line_for_a_burst_of_too_many_open_files_errors(monkeypatch):
    def accept(_self):
        attempts.append(None)
        if len(attempts) == 16:
            loop.stop()
        raise OSError(errno.EMFILE, "Too many open files")

    out, attempts, loop = io.StringIO(), [], asyncio.SelectorEventLoop()
    on_event = log_to(LogFormat.TEXT, ManualClock(0), out=out)
    loop.set_exception_handler(cli_serve._make_exception_handler(on_event))
    server = loop.run_until_complete(loop.create_server(asyncio.Protocol, "127.0.0.1", 0))
    with socket.create_connection(server.sockets[0].getsockname()):
        monkeypatch.setattr(socket.socket, "accept", accept)
        loop.run_forever()
    server.close()
    loop.close()
    (line,) = out.getvalue().splitlines()
    assert line.endswith('server.accept_failed error="[Errno 24] Too many open files"')
