"""``connect``: one URL in, one ``Log`` out. Packages are imported only when their scheme is used."""

# ruff: noqa: PLC0415  # a scheme that is not used costs nothing and needs nothing installed

from __future__ import annotations

from dataclasses import fields
from typing import TYPE_CHECKING, Final
from urllib.parse import parse_qsl, quote, unquote

from landed.log.limits import Limits, with_settings
from landed.shared.clock import Clock, SystemClock
from landed.shared.errors import ConfigurationError
from landed.shared.extras import missing_extra_error
from landed.shared.instrumentation import EventCallback, ignore_event
from landed.shared.redaction import redacted

if TYPE_CHECKING:
    from landed.log.client.log import Log
    from landed.log.storage.interface import Engine

POSSIBLE: Final = (
    "memory:  sqlite:///relative/path  sqlite:////absolute/path  "
    "postgresql://user@host/database  landed://host:port[,host:port]"
)
_POSTGRES_SCHEMES: Final = ("postgresql", "postgres")
_SERVED: Final = ("landed", "landed+tls", "landed+unix")
_JETSTREAM: Final = "nats"
_ENGINES: Final = ("memory", "sqlite", *_POSTGRES_SCHEMES, _JETSTREAM)
_LIMITS: Final = frozenset(field.name for field in fields(Limits))
_HOW: Final = (
    "an engine is memory:, sqlite:///path (four slashes for an absolute one), "
    "postgresql://user@host/database or nats://a,b,c/name?file=path"
)


async def connect(
    url: str,
    *,
    limits: Limits | None = None,
    clock: Clock | None = None,
    on_event: EventCallback = ignore_event,
    password: str | None = None,
    **options: object,
) -> Log:
    """Open the log that a URL names.

    Close it when done, or let a block do so: ``async with await connect(url) as log: ...``

    Args:
        url: ``memory:`` (gone with the process), ``sqlite:///path`` (a file that this process
            alone owns), ``postgresql://user@host/database`` (a database that any number of
            processes write), or ``landed://host:port[,host:port]`` (nodes that ``landed serve``
            runs; the port is 10000 unless said). ``landed+tls://`` encrypts, and ``landed+unix:///path``
            is a socket on this machine; both send the key in ``LANDED_API_KEY``, if there is one.
        limits: of an engine in this process; ``Limits()`` if None.
        clock: of an engine in this process; the machine's if None.
        password: of the user in the database, if it is not in the URL. It is never shown.
        options: as keywords or as the URL's query, keywords winning. For an engine in this process
            the names of ``Limits``, and for PostgreSQL also those of libpq, ``accept_data_loss``
            and ``prepare``; for ``landed:`` those of ``PoolOptions``.

    Raises:
        ConfigurationError: no such scheme or option, or a value that cannot work.
        StorageError: the log cannot be opened: in use, damaged, not ours, or no server.
    """
    scheme, colon, rest = url.partition(":")
    if not colon or scheme not in {*_ENGINES, *_SERVED}:
        raise ConfigurationError(f"no log is at {redacted(url)!r}; possible are  {POSSIBLE}")
    if scheme == _JETSTREAM:
        raise ConfigurationError(
            "a log on JetStream is reached through its nodes: run `landed serve --engine "
            "'nats://a,b,c/NAME?file=NAME.db' --advertise HOST:PORT` on two or three machines, and "
            "connect to landed://HOST:PORT,HOST:PORT"
        )
    if scheme in _SERVED:
        address, _, query = rest.partition("?")
        return _connect_pool(scheme, address, on_event, {**_parse_query(query), **options})
    from landed.log.client.embedded import EmbeddedLog

    if scheme in _POSTGRES_SCHEMES and password is None:
        from landed.shared.postgres.dsn import without_password

        url, password = without_password(url)
    engine = await open_engine(
        url,
        limits=limits or Limits(),
        clock=clock or SystemClock(),
        on_event=on_event,
        password=password,
        **options,
    )
    return EmbeddedLog(engine)


async def open_engine(
    url: str,
    *,
    limits: Limits,
    clock: Clock,
    on_event: EventCallback = ignore_event,
    password: str | None = None,
    **options: object,
) -> Engine:
    """Open the engine that a URL names, in this process.

    Args:
        url: ``memory:``, ``sqlite:///path``, ``postgresql://user@host/database`` or
            ``nats://host,host,host/name``, with options as its query.
        limits: of this process; options of the URL and keywords change them.
        clock: of this process.
        password: for a database. One in the URL is refused: command lines show it.
        options: as for ``connect``.

    Raises:
        ConfigurationError: no engine has such a URL, or an option cannot work.
        StorageError: the log cannot be opened.
    """
    scheme, colon, rest = url.partition(":")
    if not colon or scheme not in _ENGINES:
        raise ConfigurationError(f"{_HOW}: {redacted(url)!r}")
    address, _, query = rest.partition("?")
    chosen = {**_parse_query(query), **options}
    bounds = {name: chosen.pop(name) for name in list(chosen) if name in _LIMITS}
    limits = with_settings(limits, [f"{name}={value}" for name, value in bounds.items()])
    if scheme in _POSTGRES_SCHEMES:
        return await _on_postgres(address, chosen, password, limits, clock, on_event)
    if scheme == _JETSTREAM:
        return await _on_jetstream(address, chosen, limits, clock, on_event)
    if chosen:
        raise ConfigurationError(
            f"{next(iter(chosen))!r} is no option of this engine; there are: "
            + ", ".join(sorted(_LIMITS))
        )
    if scheme == "memory":
        if address:
            raise ConfigurationError(f"a log in memory has no name; {_HOW}: {redacted(url)!r}")
        from landed.log.storage.memory import open_memory

        return await open_memory(limits=limits, clock=clock, on_event=on_event)
    path = unquote(address.removeprefix("///"))
    if not address.startswith("///") or not path:
        raise ConfigurationError(
            f"a log on SQLite is named by its file: sqlite:///path: {redacted(url)!r}"
        )
    from landed.log.storage.sqlite import open_sqlite

    return await open_sqlite(path, limits=limits, clock=clock, on_event=on_event)


async def _on_postgres(
    address: str,
    options: dict[str, object],
    password: str | None,
    limits: Limits,
    clock: Clock,
    on_event: EventCallback,
) -> Engine:
    from landed.shared.postgres.dsn import SCHEME, parse_dsn

    own = ("accept_data_loss", "migrate", "prepare")
    query = "&".join(f"{name}={quote(str(value))}" for name, value in options.items())
    dsn = parse_dsn(f"{SCHEME}{address.removeprefix('//')}?{query}", own=own, password=password)
    # Only now: without the driver this package cannot be imported, and parsing has just told so.
    from landed.log.storage.postgres import open_postgres

    return await open_postgres(dsn, limits=limits, clock=clock, on_event=on_event)


async def _on_jetstream(
    address: str, options: dict[str, object], limits: Limits, clock: Clock, on_event: EventCallback
) -> Engine:
    try:
        from landed.log.storage.jetstream import open_jetstream
    except ModuleNotFoundError as error:
        raise ConfigurationError(str(missing_extra_error(error))) from None
    from landed.log.storage.jetstream.address import parse_address

    return await open_jetstream(
        parse_address(address, options), limits=limits, clock=clock, on_event=on_event
    )


def _parse_query(query: str) -> dict[str, object]:
    try:
        pairs = parse_qsl(query, keep_blank_values=True, strict_parsing=bool(query))
    except ValueError:
        raise ConfigurationError(
            f"options are written name=value&name=value: {redacted(f'?{query}')[1:]!r}"
        ) from None
    return dict(pairs)


def _connect_pool(
    scheme: str, address: str, on_event: EventCallback, options: dict[str, object]
) -> Log:
    import os
    from random import Random

    from landed.log.client.options import PORT, parse_address, pool_options
    from landed.log.client.pool.pool import Pool

    if scheme != "landed":
        options.setdefault("api_key", os.environ.get("LANDED_API_KEY") or None)
        options["tls"] = scheme == "landed+tls"
    if scheme == "landed+unix":
        path = unquote(address.removeprefix("//"))
        if not path.startswith("/"):
            raise ConfigurationError(
                "a Unix socket is named by its path: landed+unix:///run/log.sock"
            )
        return Pool(pool_options([path], options), jitter=Random(), on_event=on_event)  # noqa: S311
    nodes = address.removeprefix("//").rstrip("/")
    if not address.startswith("//") or not nodes or "/" in nodes or "@" in nodes:
        raise ConfigurationError(
            f"nodes are named host:port[,host:port], not {redacted(address)!r}"
        )
    addresses = [str(parse_address(text, default_port=PORT)) for text in nodes.split(",")]
    return Pool(pool_options(addresses, options), jitter=Random(), on_event=on_event)  # noqa: S311  # no secret
