"""Parsing of ``nats://`` log URLs."""

from __future__ import annotations

import json
from collections.abc import Mapping
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import parse_qsl

from landed._internal.config import redacted
from landed._internal.errors import ConfigurationError

# --- Parsing of ``nats://`` log URLs.

PORT: Final = 4222
MONITOR_PORT: Final = 8222
LEASE_S: Final = 3.0
_HOW: Final = "A JetStream URL must have the form nats://host[:port][,host…]/NAME?file=PATH"
_OPTIONS: Final = (
    "file",
    "monitor",
    "lease_s",
    "credentials",
    "user",
    "password_file",
    "tls",
    "tls_ca",
    "tls_cert",
    "tls_key",
    "accept_data_loss",
    "advertise",
)


class StreamAddress(NamedTuple):
    """The servers, stream name and options of a JetStream log."""

    hosts: tuple[str, ...]
    """``host:port`` of each server in the URL."""
    name: str
    """The stream name."""
    file: Path
    """Path of this node's copy of the log."""
    monitors: tuple[str, ...]
    """``host:port`` of each server's monitoring endpoint, in the order of ``hosts``."""
    lease_s: float = LEASE_S
    """Seconds without a commit from the leader before another node takes over."""
    advertise: str = ""
    """The address at which clients can reach this node while it is the leader."""
    accepts_data_loss: bool = False
    credentials: str = ""
    user: str = ""
    password_file: str = ""
    uses_tls: bool = False
    tls_ca: str = ""
    tls_cert: str = ""
    tls_key: str = ""

    def __str__(self) -> str:
        return f"nats://{','.join(self.hosts)}/{self.name}"


def parse_address(address: str, options: Mapping[str, object]) -> StreamAddress:
    """Parse the part of a URL between ``nats:`` and ``?``, together with its options.

    Raises:
        ConfigurationError: The address or an option is invalid.
    """
    hosts, _, name = address.removeprefix("//").partition("/")
    if "@" in hosts:
        raise ConfigurationError(
            "The URL must not contain a password, because process lists would show it. Use "
            "?credentials=FILE, or ?user=NAME&password_file=FILE."
        )
    if not address.startswith("//") or not hosts or not name:
        raise ConfigurationError(f"{_HOW}, not {redacted('nats:' + address)!r}")
    if not name.replace("_", "").replace("-", "").isalnum() or name.endswith("_snapshot"):
        raise ConfigurationError(
            f"Invalid stream name {name!r}. Use only letters, digits, - and _, and do not "
            "end it with _snapshot."
        )
    if unknown := [each for each in options if each not in _OPTIONS]:
        raise ConfigurationError(
            f"Unknown JetStream option {unknown[0]!r}. Valid options: {', '.join(_OPTIONS)}."
        )
    values = {each: str(value) for each, value in options.items()}
    if not values.get("file"):
        raise ConfigurationError(
            "The URL must specify a local file for this node's copy of the log, such as "
            "?file=orders.db"
        )
    named = tuple(_with_port(host, PORT) for host in hosts.split(","))
    return StreamAddress(
        named,
        name,
        Path(values["file"]),
        _monitors(named, values.get("monitor", str(MONITOR_PORT))),
        lease_s=_seconds(values.get("lease_s", str(LEASE_S))),
        advertise=values.get("advertise", ""),
        accepts_data_loss=_is_true(values, "accept_data_loss"),
        credentials=values.get("credentials", ""),
        user=values.get("user", ""),
        password_file=values.get("password_file", ""),
        uses_tls=_is_true(values, "tls") or bool(values.get("tls_ca") or values.get("tls_cert")),
        tls_ca=values.get("tls_ca", ""),
        tls_cert=values.get("tls_cert", ""),
        tls_key=values.get("tls_key", ""),
    )


def parse_url(url: str) -> StreamAddress:
    """Parse a complete ``nats://`` URL.

    Raises:
        ConfigurationError: The URL is invalid.
    """
    address, _, query = url.removeprefix("nats:").partition("?")
    return parse_address(address, dict(parse_qsl(query, keep_blank_values=True)))


def _with_port(host: str, port: int) -> str:
    name, colon, number = host.rpartition(":")
    if not host or (colon and not (name and number.isdigit())):
        raise ConfigurationError(f"Invalid server address {host!r}. Use host or host:port.")
    return host if colon else f"{host}:{port}"


def _monitors(hosts: tuple[str, ...], values: str) -> tuple[str, ...]:
    """Return the ``host:port`` of each NATS server's HTTP monitoring endpoint.

    ``values`` is the URL's ``monitor`` option. It is either a port that all servers use, or a
    comma-separated list with one address per server.
    """
    if values.isdigit():
        return tuple(f"{host.rpartition(':')[0]}:{values}" for host in hosts)
    monitors = tuple(_with_port(each, MONITOR_PORT) for each in values.split(","))
    if len(monitors) != len(hosts):
        raise ConfigurationError(
            f"The URL has {len(hosts)} servers, but its monitor option lists {len(monitors)}. "
            f"Specify one monitoring port for all servers, such as monitor={MONITOR_PORT}, "
            "or one host:port per server, in the order of the URL."
        )
    return monitors


def _seconds(text: str) -> float:
    try:
        seconds = float(text)
    except ValueError:
        seconds = 0.0
    if not 0.1 <= seconds <= 3600:
        raise ConfigurationError(
            f"Option lease_s must be a number of seconds from 0.1 to 3600, not {text!r}."
        )
    return seconds


def _is_true(values: Mapping[str, str], name: str) -> bool:
    value = values.get(name, "false").lower()
    if value not in ("true", "false"):
        raise ConfigurationError(f"Option {name} must be true or false, not {value!r}.")
    return value == "true"


# --- A check, through the monitoring port, that NATS servers flush before acknowledging.

ASK_S: Final = 2.0


def query_flushing(address: StreamAddress) -> dict[str, bool | None]:
    """Ask each NATS server whether it flushes writes to disk before acknowledging them.

    The result maps each monitoring address to True, False, or None for no valid response.
    """
    return {monitor: _flushes(monitor) for monitor in address.monitors}


def _flushes(monitor: str) -> bool | None:
    connection = HTTPConnection(monitor, timeout=ASK_S)
    try:
        connection.request("GET", "/jsz?config=true")
        config = json.loads(connection.getresponse().read())["config"]
        return bool(config.get("sync_always", False))
    except (OSError, HTTPException, ValueError, KeyError, TypeError):
        return None
    finally:
        connection.close()


def describe_data_loss(flushing: Mapping[str, bool | None]) -> str:
    """Return a warning if the NATS servers may lose writes on power failure, otherwise "".

    ``flushing`` says whether each server flushes a write to disk before acknowledging it, with None
    for a server that did not respond. A warning is returned if any server does not flush, or if no
    server responded.
    """
    if lazy := [monitor for monitor, flushes in flushing.items() if flushes is False]:
        return (
            f"{', '.join(lazy)}: the server acknowledges writes before flushing them, so a power failure can lose data. Set `jetstream "
            "{ sync_interval: always }` in its configuration"
        )
    if not any(flushing.values()):
        return (
            f"No server at {', '.join(flushing)} reported whether it flushes writes. Set "
            "`http: 8222` in its configuration, or specify the port with ?monitor=PORT"
        )
    return ""


def check_flushing(address: StreamAddress) -> None:
    """Check that the NATS servers flush writes to disk before acknowledging them.

    The check is skipped if ``address.accepts_data_loss`` is true.

    Raises:
        ConfigurationError: A server acknowledges writes before flushing them, or no server
            reported its setting.
    """
    if not address.accepts_data_loss and (why := describe_data_loss(query_flushing(address))):
        raise ConfigurationError(f"{why}. To accept the risk, pass --accept-data-loss.")
