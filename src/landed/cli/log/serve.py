"""``landed serve``: a log on a port."""

from __future__ import annotations

import asyncio
import ctypes
import gc
import signal
import sys
import traceback
from collections.abc import Callable, Coroutine, Mapping
from contextlib import AsyncExitStack
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, NamedTuple

import typer

from landed.cli.addresses import ListenAddress, parse_address
from landed.cli.log_lines import LogFormat

if TYPE_CHECKING:
    from ssl import SSLContext

    from landed.log.limits import Limits
    from landed.log.server import Server
    from landed.log.server.access import Access
    from landed.shared.instrumentation import EventCallback

FILES_EVERY_S: Final = 1.0
"""How often it looks for a renewed certificate or another list of callers."""
DEFAULT_LISTEN: Final = "127.0.0.1:10000"
_HEAP_OPTIONS: Final = ((-8, 1), (-3, 1 << 20), (-1, 4 << 20))
"""M_ARENA_MAX, M_MMAP_THRESHOLD and M_TRIM_THRESHOLD of ``mallopt``: one heap; blocks of 1 MiB or more
are returned to the system when they are freed; up to 4 MiB of free memory is kept."""
_SPARE_DESCRIPTORS: Final = 128
"""For the store's files, the log, the operator's port and the interpreter."""


class LoopChoice(StrEnum):
    """Which event loop serves."""

    AUTO = "auto"
    ASYNCIO = "asyncio"
    UVLOOP = "uvloop"


class Guard(NamedTuple):
    """The files that say who may connect, and how."""

    callers: Path | None = None
    certificate: Path | None = None
    key: Path | None = None
    client_ca: Path | None = None

    @property
    def is_closed(self) -> bool:
        """Nobody unknown gets in, and nobody on the way can listen."""
        return self.callers is not None and self.certificate is not None


class ServeOptions(NamedTuple):
    """What one server was asked to do."""

    listen: ListenAddress
    engine: str
    extra: Mapping[str, str]
    """Options of the engine, besides those of its URL."""
    admin: ListenAddress | None
    limits: Limits
    log_format: LogFormat
    is_verbose: bool
    guard: Guard = Guard()


def serve(
    *,
    engine: Annotated[
        str,
        typer.Option(
            "--engine",
            metavar="URL",
            help="memory:, sqlite:///path/to/file, postgresql://user@host/database or "
            "nats://a,b,c/name?file=path",
        ),
    ],
    listen: Annotated[
        str,
        typer.Option(
            "--listen", metavar="HOST:PORT", help="Port 0 picks one. Or unix:/path/to/socket."
        ),
    ] = DEFAULT_LISTEN,
    advertise: Annotated[
        str | None,
        typer.Option("--advertise", metavar="HOST:PORT", help="JetStream: how clients reach it."),
    ] = None,
    callers: Annotated[
        Path | None,
        typer.Option("--callers", metavar="FILE", help="Who may connect; see landed key."),
    ] = None,
    tls_cert: Annotated[
        Path | None,
        typer.Option("--tls-cert", metavar="FILE", help="The server's certificate, in PEM."),
    ] = None,
    tls_key: Annotated[
        Path | None, typer.Option("--tls-key", metavar="FILE", help="The certificate's key.")
    ] = None,
    tls_client_ca: Annotated[
        Path | None,
        typer.Option(
            "--tls-client-ca",
            metavar="FILE",
            help="Clients must show a certificate of this authority.",
        ),
    ] = None,
    admin: Annotated[
        str | None,
        typer.Option("--admin", metavar="HOST:PORT", help="Serve /metrics, /healthz and /readyz."),
    ] = None,
    insecure: Annotated[
        bool,
        typer.Option(
            "--insecure",
            help="Listen beyond loopback without --callers or TLS: the network itself is trusted.",
        ),
    ] = False,
    settings: Annotated[
        list[str] | None,
        typer.Option("--set", metavar="LIMIT=VALUE", help="Change a limit; may be repeated."),
    ] = None,
    accept_data_loss: Annotated[
        bool,
        typer.Option(
            "--accept-data-loss",
            help="PostgreSQL, JetStream: serve although the servers' settings may lose acknowledged writes.",
        ),
    ] = False,
    loop: Annotated[
        LoopChoice, typer.Option("--loop", help="auto: uvloop where it is installed.")
    ] = LoopChoice.AUTO,
    log_format: Annotated[
        LogFormat, typer.Option("--log-format", help="Form of the log on standard error.")
    ] = LogFormat.TEXT,
    verbose: Annotated[bool, typer.Option("--verbose", help="Log every flush as well.")] = False,
) -> None:
    """Serve a log on a port, until SIGTERM or Ctrl-C.

    Then it accepts nothing more, answers the requests that it has received, and exits.

    Example: landed serve --engine sqlite:///log.db --admin 127.0.0.1:9000

    Beyond this machine it wants to know its callers, and encrypts:
    landed serve --engine sqlite:///log.db --listen 0.0.0.0:10000 --callers callers.toml
    --tls-cert cert.pem --tls-key key.pem
    """
    from landed.log.limits import Limits, with_settings

    options = ServeOptions(
        listen=_parse_listen(listen),
        guard=Guard(callers, tls_cert, tls_key, tls_client_ca),
        engine=engine,
        extra=_engine_options(engine, advertise, accepts_data_loss=accept_data_loss),
        admin=None if admin is None else parse_address(admin, "--admin"),
        limits=with_settings(Limits(), settings or ()),
        log_format=log_format,
        is_verbose=verbose,
    )
    _check_guard(options, insecure=insecure)
    _allow_descriptors(options.limits.connections_max + options.limits.handshakes_max)
    _one_heap()
    _collect_seldom()
    run_on(loop, lambda: _serve(options))


def run_on(choice: LoopChoice, main: Callable[[], Coroutine[None, None, None]]) -> None:
    """Run a coroutine on the chosen event loop.

    Raises:
        ConfigurationError: uvloop was asked for and is not installed.
    """
    factory: Callable[[], asyncio.AbstractEventLoop] | None = None
    if choice is not LoopChoice.ASYNCIO:
        try:
            import uvloop
        except ImportError:
            if choice is LoopChoice.UVLOOP:
                from landed.shared.errors import ConfigurationError

                raise ConfigurationError(
                    "uvloop is not installed: pip install 'landed[speed]', or --loop asyncio"
                ) from None
        else:
            factory = uvloop.new_event_loop
    with asyncio.Runner(loop_factory=factory) as runner:
        runner.run(main())


async def _serve(options: ServeOptions) -> None:
    """Open, listen, wait for the end, and close in the reverse order."""
    from landed.cli.log_lines import log_to
    from landed.log.connect import open_engine
    from landed.log.server import serve as serve_engine
    from landed.log.server.admin import serve_admin
    from landed.log.server.metrics import EventCounts, pages
    from landed.shared.clock import SystemClock
    from landed.shared.errors import StorageError

    ending = _ending_of_process()
    clock = SystemClock()
    events = EventCounts(log_to(options.log_format, clock, is_verbose=options.is_verbose))
    asyncio.get_running_loop().set_exception_handler(_logging_errors(events))
    async with AsyncExitStack() as stack:
        engine = await open_engine(
            options.engine, limits=options.limits, clock=clock, on_event=events, **options.extra
        )
        stack.push_async_callback(engine.close)
        host, port = options.listen
        access, tls = _opened(options.guard)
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
        following = asyncio.create_task(_follow_files(options.guard, server, access, tls, events))
        stack.callback(following.cancel)
        operator = None
        if options.admin is not None:
            host, port = options.admin
            operator = await serve_admin(pages(server, events), host=host, port=port)
            stack.push_async_callback(operator.close)
            events("admin.listening", {"host": operator.host, "port": operator.port})
            # Once more, so that it happens first and /readyz can say what is going on.
            stack.push_async_callback(server.close)
        typer.echo(f"landed: listening on {ListenAddress(server.host, server.port)}")
        if operator is not None:
            typer.echo(
                f"landed: metrics on http://{ListenAddress(operator.host, operator.port)}/metrics"
            )
        await _first_of(ending, server.wait_stopped())
    if engine.is_stopped:
        raise StorageError(
            "the storage failed during a commit, and it is unknown what it wrote; "
            "start again to see what landed",
            is_outcome_known=False,
        )


def _logging_errors(
    note: EventCallback,
) -> Callable[[asyncio.AbstractEventLoop, dict[str, Any]], None]:
    """Log errors that no session handles, with their traceback."""

    def handle(_loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        error = context.get("exception")
        trace = "".join(traceback.format_exception(error)) if error else ""
        note("loop.failed", {"message": context.get("message", ""), "trace": trace})

    return handle


def _engine_options(
    engine: str, advertise: str | None, *, accepts_data_loss: bool
) -> dict[str, str]:
    from landed.shared.errors import ConfigurationError

    options = {"accept_data_loss": "true"} if accepts_data_loss else {}
    is_one_of_many = engine.startswith("nats:")
    if is_one_of_many and advertise is None:
        raise ConfigurationError(
            "say where clients reach this node when it writes: --advertise HOST:PORT"
        )
    if advertise is not None:
        if not is_one_of_many:
            raise ConfigurationError(
                "--advertise is for logs on JetStream, which have several nodes"
            )
        options["advertise"] = str(parse_address(advertise, "--advertise"))
    return options


def _parse_listen(text: str) -> ListenAddress:
    if text.startswith("unix:"):
        return ListenAddress(str(Path(text.removeprefix("unix:")).absolute()), 0)
    return parse_address(text, "--listen")


def _check_guard(options: ServeOptions, *, insecure: bool) -> None:
    """Refuse to be reached by everybody, unless the user accepts the risk.

    Raises:
        ConfigurationError: with what to say instead.
    """
    from landed.shared.errors import ConfigurationError

    guard, listen, admin = options.guard, options.listen, options.admin
    if (guard.certificate is None) != (guard.key is None):
        raise ConfigurationError("--tls-cert and --tls-key belong together")
    if guard.client_ca is not None and guard.certificate is None:
        raise ConfigurationError("--tls-client-ca needs --tls-cert and --tls-key")
    if insecure:
        return
    if admin is not None and not admin.is_local:
        raise ConfigurationError(
            f"--admin {admin} can be reached from other machines, and asks nobody who he is. "
            "Let it listen on 127.0.0.1, or say --insecure if the network itself is trusted"
        )
    if guard.callers is not None and guard.certificate is None and not listen.is_socket_file:
        raise ConfigurationError(
            "--callers needs --tls-cert and --tls-key: in the clear, keys could be read on the way"
        )
    if not listen.is_local and not guard.is_closed:
        raise ConfigurationError(
            f"{listen} can be reached from other machines: say who may connect (--callers; landed key "
            "makes one) and encrypt (--tls-cert, --tls-key). Or listen on 127.0.0.1, or say --insecure if "
            "the network itself is trusted"
        )


def _opened(guard: Guard) -> tuple[Access | None, SSLContext | None]:
    from landed.log.server.access import Access
    from landed.shared.errors import ConfigurationError
    from landed.shared.tls import server_context

    access = None if guard.callers is None else Access(guard.callers)
    if access is not None and access.needs_certificates and guard.client_ca is None:
        raise ConfigurationError(
            f"{guard.callers} knows callers by their certificates: say which authority vouches for them "
            "(--tls-client-ca), or give them keys (landed key)"
        )
    if guard.certificate is None or guard.key is None:
        return access, None
    return access, server_context(guard.certificate, guard.key, client_ca=guard.client_ca)


async def _follow_files(
    guard: Guard, server: Server, access: Access | None, tls: SSLContext | None, note: EventCallback
) -> None:
    """Take over what changes in the callers' file and the certificate, without a restart."""
    from landed.shared.errors import ConfigurationError
    from landed.shared.tls import load_certificate

    def take_callers() -> None:
        if access is not None:
            access.reload()
            server.end_unknown()

    def take_certificate() -> None:
        if tls is not None and guard.certificate and guard.key:
            load_certificate(tls, guard.certificate, guard.key)

    files = [file for file in guard[:3] if file is not None]
    known = [_changed_ns(file) for file in files]
    while files:
        await asyncio.sleep(FILES_EVERY_S)
        if (now := [_changed_ns(file) for file in files]) == known:
            continue
        known = now
        for take in (take_callers, take_certificate):  # a fault in one does not hold up the other
            try:
                take()
            except ConfigurationError as error:
                note("server.files_refused", {"error": str(error)})
            else:
                note("server.files_reloaded", {"files": len(files)})


def _changed_ns(file: Path) -> int:
    try:
        return file.stat().st_mtime_ns
    except OSError:
        return 0  # gone for a moment, while another takes its place


def _allow_descriptors(connections: int) -> None:
    """Raise the soft limit of open files as far as the connections need it and we may."""
    try:
        import resource
    except ImportError:
        return
    wanted = connections + _SPARE_DESCRIPTORS
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard != resource.RLIM_INFINITY:
        wanted = min(wanted, hard)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def _collect_seldom() -> None:
    """Look for cycles seldom: almost nothing here makes any.

    With Python's own thresholds the collector walks the requests of every flush several times and
    the whole cache now and then, which was a quarter of the server's time and its longest pauses.
    """
    gc.collect()
    gc.freeze()
    gc.set_threshold(100_000, 20, 100)


def _one_heap() -> None:
    """Have the C library keep one heap and give large blocks back, where it is glibc.

    By itself it gives each thread a heap of its own and keeps more after each large block that was
    freed: some 30 MB above what was in use, for copies of caches and for the pages of each
    thread. Speed here does not depend on the allocator of the C library.
    """
    set_option = getattr(ctypes.CDLL(None), "mallopt", None) if sys.platform == "linux" else None
    if set_option is not None:
        for option in _HEAP_OPTIONS:
            set_option(*option)


def _ending_of_process() -> asyncio.Future[None]:
    """Done when the process is told to end; the signal does nothing else."""
    loop = asyncio.get_running_loop()
    ending: asyncio.Future[None] = loop.create_future()

    def end() -> None:
        if not ending.done():
            ending.set_result(None)

    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, end)
    return ending


async def _first_of(ending: asyncio.Future[None], stopped: Coroutine[None, None, None]) -> None:
    watch = asyncio.ensure_future(stopped)
    try:
        await asyncio.wait((ending, watch), return_when=asyncio.FIRST_COMPLETED)
    finally:
        watch.cancel()
