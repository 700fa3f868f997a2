"""No entry point prints a password, whatever the scheme of the URL that it rejects."""

from __future__ import annotations

import asyncio
import traceback
from collections.abc import Callable
from uuid import UUID

import pytest

import landed.log
from landed.base.errors import LandedError
from landed.base.redaction import format_without_source, redacted
from landed.cli import app as commands
from landed.db.connections.engines import open_engine
from landed.log import PostgresProjection
from landed.log.ids import ClientId
from landed.log.postgres.dsn import parse_dsn
from landed.outbox.http_sink import HttpSink

ADDRESSES = [
    "postgresql+psycopg://me:hunter2@db/x",
    "Postgresql://me:hunter2@db/x",
    "POSTGRES://me:hunter2@db/x",
    "mysql://me:hunter2@db/x",
    "celeriant://me:hunter2@db:10000",
    "sqlite://me:hunter2@db/x",
    "memory://me:hunter2@db",
    "redis://me:p@ss:/?hunter2@db",
    "mysql://db/x?user=me&password=hunter2",
    "mysql://db/x?passw%6Frd=hunter2&a=b",
    "foo:me:hunter2@db/x",
    "host=db user=me password=hunter2 dbname=x",
    "host=db password = 'the \\' hunter2' dbname=x",
]


@pytest.mark.parametrize("address", ADDRESSES)
def test_redaction_removes_the_password_and_keeps_the_host(address: str) -> None:
    assert "hunter2" not in redacted(address)
    assert "db" in redacted(address)


@pytest.mark.parametrize(
    "address",
    [
        "postgresql://db:5432/x?sslmode=require",
        "host=db dbname=x passfile=/etc/pass",
        "sqlite:///a",
    ],
)
def test_a_url_without_a_secret_is_shown_unchanged(address: str) -> None:
    assert redacted(address) == address


def _projection(address: str) -> object:
    return PostgresProjection(address, name="p", client_id=ClientId(UUID(int=1)), state_type=int)


OPENERS: dict[str, Callable[[str], object]] = {
    "connect": lambda address: asyncio.run(landed.log.connect(address)),
    "parse_dsn": parse_dsn,
    "records": lambda address: open_engine(address).dispose(),
    "projection": _projection,
    "sink": lambda address: HttpSink(address, keys=[]),
}


@pytest.mark.real_loop
@pytest.mark.parametrize("address", ADDRESSES)
@pytest.mark.parametrize("opener", OPENERS)
def test_a_rejected_url_is_reported_without_its_password(opener: str, address: str) -> None:
    """An error may quote a URL whose scheme is not expected to have a password."""
    reported = "it was taken"
    try:
        OPENERS[opener](address)
    except LandedError as rejected:
        reported = str(rejected)
    assert "hunter2" not in reported


@pytest.mark.parametrize("address", ADDRESSES)
@pytest.mark.parametrize(
    "command",
    [
        ("log", "copy", "{}", "sqlite:///nowhere"),
        ("log", "list", "memory:", "{}"),
        ("log", "read", "--from", "{}"),
        ("log", "read", "--from={}"),
        ("migrate", "--database", "{}x:"),
        ("worker", "--port", "{}"),
    ],
)
def test_cli_errors_never_print_the_password_of_a_url(
    command: tuple[str, ...], address: str, capfd: pytest.CaptureFixture[str]
) -> None:
    """The option parser quotes a misplaced argument in its error."""
    assert commands.run([word.format(address) for word in command]) != 0
    out, err = capfd.readouterr()
    assert "hunter2" not in out + err
    assert err


def test_a_traceback_without_source_keeps_the_frames_and_messages_of_all_its_errors() -> None:
    def fail(error: Exception, cause: Exception | None = None) -> Exception:
        with pytest.raises(type(error)) as raised:
            raise error from cause
        return raised.value

    def fail_twice() -> None:
        try:
            raise KeyError("context")
        finally:
            raise ExceptionGroup("group", [fail(ValueError("member"), fail(OSError("cause")))])

    with pytest.raises(ExceptionGroup) as raised:
        fail_twice()
    complete = "".join(traceback.format_exception(raised.value)).splitlines()
    source = ("raise ", "fail_twice()", "~~")
    expected = [line for line in complete if not line.lstrip(" |").startswith(source)]
    assert "".join(format_without_source(raised.value, raised.tb)).splitlines() == expected
