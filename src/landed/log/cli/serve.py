"""The ``landed log serve`` command."""

from __future__ import annotations

import asyncio
import ctypes
import gc
import sys
import traceback
from collections.abc import Callable, Coroutine, Mapping
from contextlib import AsyncExitStack
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, NamedTuple

import typer

from landed._internal.addresses import ListenAddress, parse_address
from landed._internal.clock import SystemClock
from landed._internal.errors import ConfigurationError, StorageError
from landed._internal.event_lines import LogFormat, log_to
from landed._internal.process import on_stop_signal, require_posix

if TYPE_CHECKING:
    from ssl import SSLContext

    from landed._internal.instrumentation import EventCallback
    from landed.log.limits import Limits
    from landed.log.server import Server
    from landed.log.server.access import Access

FILES_EVERY_S: Final = 1.0
"""Interval between checks for a changed certificate or callers file."""
DEFAULT_LISTEN: Final = "127.0.0.1:10000"
_HEAP_OPTIONS: Final = ((-8, 1), (-3, 1 << 20), (-1, 4 << 20))
"""M_ARENA_MAX, M_MMAP_THRESHOLD and M_TRIM_THRESHOLD of ``mallopt``: one heap; blocks of 1 MiB or more
are returned to the system when they are freed; up to 4 MiB of free memory is kept."""
_SPARE_DESCRIPTORS: Final = 128
"""File descriptors reserved for storage files, logging, the admin port and the interpreter."""


class LoopChoice(StrEnum):
    """The event loop implementation that the server runs on."""

    AUTO = "auto"
    ASYNCIO = "asyncio"
    UVLOOP = "uvloop"


class SecurityFiles(NamedTuple):
    """Paths of the server's TLS files and of the file that lists the permitted callers."""

    callers: Path | None = None
    certificate: Path | None = None
    key: Path | None = None
    client_ca: Path | None = None

    @property
    def is_secure(self) -> bool:
        """Whether the server both authenticates callers and encrypts connections."""
        return self.callers is not None and self.certificate is not None


class ServeOptions(NamedTuple):
    """Parsed options of ``landed log serve``."""

    listen: ListenAddress
    engine: str
    extra: Mapping[str, Any]
    """Engine options in addition to those in its URL."""
    admin: ListenAddress | None
    limits: Limits
    log_format: LogFormat
    is_verbose: bool
    security: SecurityFiles = SecurityFiles()


def serve(
    *,
    engine: Annotated[
        str,
        typer.Option(
            "--engine",
            envvar="LANDED_ENGINE",
            metavar="URL",
            help="Storage: memory:, sqlite:///path/to/file or postgresql://user@host/database",
        ),
    ],
    listen: Annotated[
        str,
        typer.Option(
            "--listen",
            envvar="LANDED_LISTEN",
            metavar="HOST:PORT",
            help="Address to listen on, or unix:/path/to/socket. Port 0 picks a free port.",
        ),
    ] = DEFAULT_LISTEN,
    callers: Annotated[
        Path | None,
        typer.Option(
            "--callers",
            envvar="LANDED_CALLERS",
            metavar="FILE",
            help="TOML file that lists the allowed callers. See landed log keygen.",
        ),
    ] = None,
    tls_cert: Annotated[
        Path | None,
        typer.Option(
            "--tls-cert",
            envvar="LANDED_TLS_CERT",
            metavar="FILE",
            help="Server certificate in PEM format.",
        ),
    ] = None,
    tls_key: Annotated[
        Path | None,
        typer.Option(
            "--tls-key",
            envvar="LANDED_TLS_KEY",
            metavar="FILE",
            help="Private key of the server certificate.",
        ),
    ] = None,
    tls_client_ca: Annotated[
        Path | None,
        typer.Option(
            "--tls-client-ca",
            envvar="LANDED_TLS_CLIENT_CA",
            metavar="FILE",
            help="Require client certificates signed by this certificate authority.",
        ),
    ] = None,
    admin: Annotated[
        str | None,
        typer.Option(
            "--admin",
            envvar="LANDED_ADMIN",
            metavar="HOST:PORT",
            help="Serve /metrics, /healthz and /readyz on this address.",
        ),
    ] = None,
    insecure: Annotated[
        bool,
        typer.Option(
            "--insecure",
            help=(
                "Allow a non-loopback address without --callers or TLS. For trusted networks only."
            ),
        ),
    ] = False,
    settings: Annotated[
        list[str] | None,
        typer.Option(
            "--set",
            envvar="LANDED_SET",
            metavar="LIMIT=VALUE",
            help="Override a limit. Can be repeated.",
        ),
    ] = None,
    accept_data_loss: Annotated[
        bool,
        typer.Option(
            "--accept-data-loss",
            help="PostgreSQL: start even if its settings can lose acknowledged writes.",
        ),
    ] = False,
    loop: Annotated[
        LoopChoice, typer.Option("--loop", help="Event loop. auto uses uvloop if it is installed.")
    ] = LoopChoice.AUTO,
    log_format: Annotated[
        LogFormat,
        typer.Option(
            "--log-format",
            envvar="LANDED_LOG_FORMAT",
            help="Format of the log lines on standard error.",
        ),
    ] = LogFormat.TEXT,
    verbose: Annotated[bool, typer.Option("--verbose", help="Also log every commit.")] = False,
) -> None:
    """Serve an event log until SIGTERM or Ctrl-C.

    On shutdown, the server stops accepting connections and finishes the requests that it has
    received.

    Example: landed log serve --engine sqlite:///log.db --admin 127.0.0.1:9000

    A non-loopback address requires a callers file and TLS:
    landed log serve --engine sqlite:///log.db --listen 0.0.0.0:10000 --callers callers.toml
    --tls-cert cert.pem --tls-key key.pem
    """
    from landed.log.limits import Limits, with_settings

    options = ServeOptions(
        listen=_parse_listen(listen),
        security=SecurityFiles(callers, tls_cert, tls_key, tls_client_ca),
        engine=engine,
        extra={"accept_data_loss": "true"} if accept_data_loss else {},
        admin=None if admin is None else parse_address(admin, "--admin"),
        limits=with_settings(Limits(), settings or ()),
        log_format=log_format,
        is_verbose=verbose,
    )
    _check_security(options, insecure=insecure)
    require_posix("The log server")
    _allow_descriptors(options.limits.connections_max + options.limits.handshakes_max)
    _tune_allocator()
    _tune_gc()
    run_on(loop, lambda: _serve(options))


def run_on(choice: LoopChoice, main: Callable[[], Coroutine[None, None, None]]) -> None:
    """Run a coroutine on the chosen event loop.

    Raises:
        ConfigurationError: uvloop was requested but is not installed.
    """
    factory: Callable[[], asyncio.AbstractEventLoop] | None = None
    if choice is not LoopChoice.ASYNCIO:
        try:
            import uvloop
        except ImportError:
            if choice is LoopChoice.UVLOOP:
                raise ConfigurationError(
                    "uvloop is not installed. Run pip install uvloop, or use --loop asyncio."
                ) from None
        else:
            factory = uvloop.new_event_loop
    with asyncio.Runner(loop_factory=factory) as runner:
        runner.run(main())


async def _serve(options: ServeOptions) -> None:
    """Open the event log's storage, serve clients until shutdown, then close everything."""
    from landed.log.factory import open_engine
    from landed.log.server import serve as serve_engine
    from landed.log.server.metrics import EventCounts, pages

    ending = _shutdown_signal()
    clock = SystemClock()
    events = EventCounts(log_to(options.log_format, clock, is_verbose=options.is_verbose))
    asyncio.get_running_loop().set_exception_handler(_make_exception_handler(events))
    async with AsyncExitStack() as stack:
        engine = await open_engine(
            options.engine, limits=options.limits, clock=clock, on_event=events, **options.extra
        )
        stack.push_async_callback(engine.close)
        host, port = options.listen
        access, tls = _load_security(options.security)
        server = await serve_engine(
            engine,
            host=host,
            port=port,
            limits=options.limits,
            clock=clock,
            on_event=events,
            access=access,
            tls=tls,
        )
        stack.push_async_callback(server.close)
        file_watcher = asyncio.create_task(
            _watch_files(options.security, server, access, tls, events)
        )
        stack.callback(file_watcher.cancel)
        admin = None
        if options.admin is not None:
            from landed._internal.admin_server import serve_admin

            host, port = options.admin
            serving = serve_admin(pages(server, events), host=host, port=port)
            admin = ListenAddress(host, await stack.enter_async_context(serving))
            events("admin.listening", {"host": admin.host, "port": admin.port})
            # Registered again so that the server closes first and /readyz reports the shutdown.
            stack.push_async_callback(server.close)
        typer.echo(f"landed: listening on {ListenAddress(server.host, server.port)}")
        if admin is not None:
            typer.echo(f"landed: metrics on http://{admin}/metrics")
        await _first_of(ending, server.wait_stopped())
    if engine.is_stopped:
        raise StorageError(
            "The storage failed during a commit, and the outcome of that commit is unknown. "
            "Restart the server to recover what was committed.",
            is_outcome_known=False,
        )


def _make_exception_handler(
    on_event: EventCallback,
) -> Callable[[asyncio.AbstractEventLoop, dict[str, Any]], None]:
    """Return an event loop exception handler that logs errors with their traceback."""

    def handle(_loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        error = context.get("exception")
        if isinstance(error, OSError) and "socket" in context:
            # asyncio reports every failed accept() when descriptors run out. This event is throttled.
            on_event("server.accept_failed", {"error": str(error)})
            return
        trace = "".join(traceback.format_exception(error)) if error else ""
        on_event("loop.failed", {"message": context.get("message", ""), "trace": trace})

    return handle


def _parse_listen(text: str) -> ListenAddress:
    if text.startswith("unix:"):
        return ListenAddress(str(Path(text.removeprefix("unix:")).absolute()), 0)
    return parse_address(text, "--listen")


def _check_security(options: ServeOptions, *, insecure: bool) -> None:
    """Reject options that would expose the server without authentication or encryption.

    Raises:
        ConfigurationError: The options are unsafe or incomplete. The message names the fix.
    """
    security = options.security
    listen = options.listen
    admin = options.admin
    if (security.certificate is None) != (security.key is None):
        raise ConfigurationError("--tls-cert and --tls-key must be used together.")
    if security.client_ca is not None and security.certificate is None:
        raise ConfigurationError("--tls-client-ca needs --tls-cert and --tls-key.")
    if insecure:
        return
    if admin is not None and not admin.is_local:
        raise ConfigurationError(
            f"--admin {admin} can be reached from other machines and has no authentication. "
            "Listen on 127.0.0.1, or add --insecure if the network is trusted."
        )
    if security.callers is not None and security.certificate is None and not listen.is_socket_file:
        raise ConfigurationError(
            "--callers needs --tls-cert and --tls-key, because API keys would be sent unencrypted."
        )
    if not listen.is_local and not security.is_secure:
        raise ConfigurationError(
            f"{listen} can be reached from other machines. Add --callers (see landed log keygen), "
            "--tls-cert and --tls-key. Alternatively, listen on 127.0.0.1, or add --insecure if "
            "the network is trusted."
        )


def _load_security(security: SecurityFiles) -> tuple[Access | None, SSLContext | None]:
    from landed._internal.sockets import server_context
    from landed.log.server.access import Access

    access = None if security.callers is None else Access(security.callers)
    if access is not None and access.needs_certificates and security.client_ca is None:
        raise ConfigurationError(
            f"{security.callers} identifies callers by certificate, but no CA was given to "
            "verify the certificates. Add --tls-client-ca, or give the callers API keys "
            "(landed log keygen)."
        )
    if security.certificate is None or security.key is None:
        return access, None
    return access, server_context(security.certificate, security.key, client_ca=security.client_ca)


async def _watch_files(
    security: SecurityFiles,
    server: Server,
    access: Access | None,
    tls: SSLContext | None,
    on_event: EventCallback,
) -> None:
    """Reload the server's TLS certificate and list of allowed clients when their files change."""
    from landed._internal.sockets import load_certificate

    def reload_callers() -> None:
        if access is not None:
            access.reload()
            server.close_revoked()

    def reload_certificate() -> None:
        if tls is not None and security.certificate and security.key:
            load_certificate(tls, security.certificate, security.key)

    files = [file for file in security[:3] if file is not None]
    modified_ns = [_changed_ns(file) for file in files]
    while files:
        await asyncio.sleep(FILES_EVERY_S)
        latest_ns = [_changed_ns(file) for file in files]
        if latest_ns == modified_ns:
            continue
        modified_ns = latest_ns
        # An error in one reload must not prevent the other.
        for reload in (reload_callers, reload_certificate):
            try:
                reload()
            except ConfigurationError as error:
                on_event("server.files_rejected", {"error": str(error)})
            else:
                on_event("server.files_reloaded", {"files": len(files)})


def _changed_ns(file: Path) -> int:
    try:
        return file.stat().st_mtime_ns
    except OSError:
        return 0  # briefly missing while it is being replaced


def _allow_descriptors(connections: int) -> None:
    """Raise the soft limit of open files to fit the connections, up to the hard limit."""
    import resource

    limit = connections + _SPARE_DESCRIPTORS
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard != resource.RLIM_INFINITY:
        limit = min(limit, hard)
    if soft != resource.RLIM_INFINITY and soft < limit:
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))


def _tune_gc() -> None:
    """Run the cyclic garbage collector less often, since the server creates few cycles.

    With the default thresholds, collection took a quarter of the server's time and caused its
    longest pauses.
    """
    gc.collect()
    gc.freeze()
    gc.set_threshold(100_000, 20, 100)


def _tune_allocator() -> None:
    """Configure glibc to use a single heap and return large freed blocks to the system.

    By default, glibc keeps a heap per thread, which held about 30 MB more than was in use.
    """
    set_option = getattr(ctypes.CDLL(None), "mallopt", None) if sys.platform == "linux" else None
    if set_option is not None:
        for option in _HEAP_OPTIONS:
            set_option(*option)


def _shutdown_signal() -> asyncio.Future[None]:
    """Return a future that completes on SIGTERM or SIGINT."""
    loop = asyncio.get_running_loop()
    ending: asyncio.Future[None] = loop.create_future()

    def end(_number: int) -> None:
        if not ending.done():
            ending.set_result(None)

    on_stop_signal(end)
    return ending


async def _first_of(ending: asyncio.Future[None], stopped: Coroutine[None, None, None]) -> None:
    watch = asyncio.ensure_future(stopped)
    try:
        await asyncio.wait((ending, watch), return_when=asyncio.FIRST_COMPLETED)
    finally:
        watch.cancel()
