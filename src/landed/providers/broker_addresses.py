"""The URL of a Kafka, RabbitMQ or NATS broker, with its options."""

from __future__ import annotations

import inspect
import re
import ssl
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import IPv6Address
from itertools import cycle, islice
from typing import Any, Final
from urllib.parse import SplitResult, parse_qsl, unquote, urlsplit

from landed.base.errors import ConfigurationError
from landed.base.task_errors import InvalidOptionError
from landed.incidents.broker_status import format_error

_LABEL: Final = r"[-\w\xa1-\U0010ffff]+"
_HOST: Final = re.compile(rf"(?:\[(?P<ipv6>.+)\]|{_LABEL}(?:\.{_LABEL})*\.?)(?::(?P<port>[0-9]+))?")
_PORT_MAX: Final = 65535
ADAPTERS: Final = {
    "kafka": "kafka",
    "kafka+tls": "kafka",
    "amqp": "rabbitmq",
    "amqps": "rabbitmq",
    "nats": "nats",
    "nats+tls": "nats",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class BrokerAddress:
    """A parsed message broker URL, together with the options for the broker's client.

    The URL has the form ``scheme://user:password@host,host/name?query``.
    """

    label: str
    """The inbox or outbox, for error messages."""
    url: SplitResult = field(repr=False)
    scheme: str
    hosts: list[str]
    user: str | None
    password: str | None = field(repr=False)
    name: str
    query: dict[str, str] = field(repr=False)
    options: Mapping[str, Any] = field(repr=False)

    @classmethod
    def parse(cls, label: str, url: str, options: Mapping[str, Any] | None) -> BrokerAddress:
        """Parse a Kafka, RabbitMQ or NATS URL into a ``BrokerAddress``.

        Raises:
            ConfigurationError: The scheme is not supported, a host is malformed, or the name is missing.
        """
        with suppress(ValueError):
            # urlsplit rejects an IPv6 address in a list of hosts.
            parts = urlsplit(url.replace("[", "%5B").replace("]", "%5D"))
            account, _, host_list = parts.netloc.rpartition("@")
            hosts = host_list.replace("%5B", "[").replace("%5D", "]").split(",")
            query = dict(parse_qsl(parts.query, keep_blank_values=True))
            user, _, password = map(unquote, account.partition(":"))
            name = unquote(parts.path.rpartition("/")[2])
            is_nested = parts.path.count("/") > (2 if parts.scheme.startswith("amqp") else 1)
            # A password with an unescaped "/" ends the host early, and would appear in the client's errors.
            has_hosts = all(map(_is_host, hosts)) and "@" not in "".join([parts.path, *query])
            is_complete = parts.scheme in ADAPTERS and has_hosts and name
            if is_complete and not (is_nested or parts.fragment):
                return cls(
                    label=label,
                    url=parts,
                    scheme=parts.scheme,
                    hosts=hosts,
                    user=user or None,
                    password=password or None,
                    name=name,
                    query=query,
                    options=options or {},
                )
        # The URL is not quoted, because any part of a malformed one may be the password.
        raise InvalidOptionError(
            f"{label}: The address is not a broker URL. Write kafka://HOSTS/TOPIC, amqp://HOSTS/[VHOST/]NAME "
            "or nats://HOSTS/SUBJECT, where HOSTS is like user:password@host:1234,host2:1234. For TLS, use "
            "kafka+tls, amqps or nats+tls. Percent-encode special characters in the password and the name."
        )

    def with_failover[C](
        self, connect: Callable[[str], Awaitable[C]]
    ) -> Callable[[], Awaitable[C]]:
        """Return a function that calls ``connect`` with each host, until one succeeds.

        Each call starts after the host that was tried last, because that one has probably failed.
        """
        hosts = cycle(self.hosts)

        async def connect_to_any() -> C:
            failures = []
            for host in islice(hosts, len(self.hosts)):
                try:
                    return await connect(host)
                except Exception as e:  # noqa: BLE001  # each client has its own
                    failures.append(f"{host}: {format_error(e)}")
            raise ConnectionError("; ".join(failures))

        return connect_to_any

    def error(self, problem: str) -> ConfigurationError:
        """Return a ``ConfigurationError`` that names the inbox or outbox that uses this broker URL."""
        return InvalidOptionError(f"{self.label}: {problem}")

    def check_query(self, *allowed: str) -> None:
        """Raise ``ConfigurationError`` if the URL has a query parameter that is not allowed."""
        for name in self.query.keys() - set(allowed):
            raise self.error(
                f"The URL parameter {name!r} is not supported here. Use {', '.join(allowed)}, or options=."
            )

    def read_start(self) -> str | None:
        """Return ``?start=``, which says where a new consumer group begins, or ``None``."""
        start = self.query.get("start")
        if start not in (None, "earliest", "latest"):
            raise self.error(f"start={start} is invalid. Use ?start=earliest or ?start=latest.")
        return start

    def start_missing_error(self, group: str) -> ConfigurationError:
        """Return the error for a new consumer group whose topic already has messages."""
        return ConfigurationError(
            f"{self.name} already has messages, and the consumer group {group} is new. To continue where "
            "an earlier consumer stopped, add ?group=ITS_NAME to the URL. Otherwise add ?start=earliest "
            "to handle those messages, or ?start=latest to skip them."
        )

    def check_options(self, client: Callable[..., object], reserved: Collection[str]) -> None:
        """Check that each name in ``options=`` is a parameter of the broker's client.

        Raises ``ConfigurationError`` for an unknown name, or for one in ``reserved``, which Landed
        must set itself.
        """
        for name in self.options:
            if name in reserved:
                raise self.error(f"Landed controls {name!r}. Remove it from options=.")
            if name not in inspect.signature(client).parameters:
                raise self.error(
                    f"{name!r} is not an option of {client.__qualname__}. Correct the name or "
                    "remove it from options=."
                )

    def tls_context(self, option: str) -> ssl.SSLContext | None:
        """Return the ``SSLContext`` for the connection, or ``None`` if the URL does not use TLS.

        ``option`` names the client option in which the user may pass a context. If there is none, a
        default context is created, with the CA certificate from the URL's ``cafile`` parameter if
        given.
        """
        context: ssl.SSLContext | None = self.options.get(option)
        cafile = self.query.get("cafile")
        if not self.scheme.endswith(("+tls", "amqps")):
            if context is not None or cafile is not None:
                tls_scheme = "amqps" if self.scheme == "amqp" else f"{self.scheme}+tls"
                raise self.error(f"TLS is configured, so the URL must start with {tls_scheme}://.")
            return None
        if context is not None and cafile is not None:
            raise self.error(
                f"The TLS certificate is configured twice: "
                f"use either ?cafile= or the option {option!r}."
            )
        try:
            return context or ssl.create_default_context(cafile=cafile)
        except OSError as e:
            raise self.error(
                f"cafile={cafile} cannot be loaded: {e}. Pass the path of a CA certificate in "
                "PEM format."
            ) from None


def _is_host(host: str) -> bool:
    """Return whether this is ``HOST[:PORT]``. Raise ``ValueError`` for an invalid IPv6 address."""
    match = _HOST.fullmatch(host)
    if match and match["ipv6"]:
        IPv6Address(match["ipv6"])
    return match is not None and int(match["port"] or 0) <= _PORT_MAX
