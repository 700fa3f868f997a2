"""Options that several commands share: addresses, the application path and logging."""

from __future__ import annotations

import atexit
import importlib
import inspect
import ipaddress
import json
import logging
import re
import sys
import threading
import traceback
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from enum import StrEnum
from functools import cache, partial
from logging.handlers import QueueHandler, QueueListener
from pathlib import Path
from queue import Full, Queue
from types import ModuleType
from typing import TYPE_CHECKING, Annotated, Final, NamedTuple, TextIO

import typer

from landed._internal.clock import Clock
from landed._internal.config import INVALID_URL
from landed._internal.errors import ConfigurationError, install_hint
from landed._internal.instrumentation import EventCallback, ignore_event

if TYPE_CHECKING:
    from landed.app import Landed


# --- Listen addresses


class ListenAddress(NamedTuple):
    """A host and port, or the path of a Unix socket."""

    host: str
    port: int

    def __str__(self) -> str:
        if self.is_socket_file:
            return f"unix:{self.host}"
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def is_socket_file(self) -> bool:
        """Whether this is a Unix socket, whose file permissions control access."""
        return self.host.startswith("/")

    @property
    def is_local(self) -> bool:
        """Whether only processes on this machine can connect."""
        if self.host == "localhost" or self.is_socket_file:
            return True
        try:
            return ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return False


def parse_address(text: str, flag: str) -> ListenAddress:
    """Parse ``HOST:PORT``. An IPv6 host must be in brackets.

    Raises:
        ConfigurationError: The address is invalid.
    """
    from landed._internal.errors import ConfigurationError

    host, colon, port = text.rpartition(":")
    bare = host.removeprefix("[").removesuffix("]")
    is_bracketed = host.startswith("[") and host.endswith("]")
    is_number = port.isascii() and port.isdecimal()
    if not colon or not bare or (":" in bare) != is_bracketed or not is_number:
        raise ConfigurationError(f"{flag} takes HOST:PORT, such as 127.0.0.1:10000, not {text!r}.")
    if int(port) > 65_535:
        raise ConfigurationError(f"{flag}: port {port} is above the maximum of 65535.")
    return ListenAddress(bare, int(port))


# --- Loading the application

_FRAMEWORKS: Final = ("fastapi", "starlette", "flask")

AppArgument = Annotated[
    str,
    typer.Argument(
        metavar="MODULE:APP", envvar="LANDED_APP", help="Your Landed object, such as shop:landed."
    ),
]


def import_target(target: str) -> tuple[ModuleType, object]:
    """Import ``package.module:attribute``, and return the module and the attribute's value.

    Raises:
        ConfigurationError: The module, one of its imports or the attribute does not exist.
    """
    module_name, _, name = target.partition(":")
    if not re.fullmatch(r"[\w-]+(\.[\w-]+)*:\w+", target):
        raise ConfigurationError(
            f"{target!r} is not a valid application name. Name the application as "
            "module:attribute, such as shop:landed."
        )
    here = str(Path.cwd())
    if here not in sys.path:
        sys.path.insert(0, here)
    with _explaining_errors(module_name):
        module = importlib.import_module(module_name)
    found = getattr(module, name, None)
    if found is None:
        raise ConfigurationError(
            f"{module_name} has no attribute {name}. After the colon, name the variable that "
            "holds your Landed object."
        )
    return module, found


@contextmanager
def _explaining_errors(module_name: str) -> Iterator[None]:
    """Convert configuration mistakes that surface in the application's own code to Landed's errors.

    Any other exception is a bug in that code, and keeps its traceback.
    """
    from sqlalchemy.exc import NoSuchModuleError, OperationalError

    from landed.db.database import unreachable

    try:
        yield
    except Exception as e:
        frames = [frame for frame, _ in traceback.walk_tb(e.__traceback__)]
        callers = {(frame.f_globals.get("__name__"), frame.f_code.co_name) for frame in frames}
        if isinstance(e, ModuleNotFoundError) and e.name:
            if f"{module_name}.".startswith(f"{e.name}."):
                message = (
                    f"There is no module {module_name} in {Path.cwd()} or in the installed "
                    "packages. Check the name, and run the command in your project's directory."
                )
            else:
                message = install_hint(e.name) or (
                    f"{module_name} imports {e.name}, which is not installed. Install it, or "
                    "activate your application's virtual environment."
                )
        elif ("psycopg.pq", "import_from_libpq") in callers:  # installed without libpq
            message = install_hint("psycopg")
        elif isinstance(e, KeyError) and ("os", "__getitem__") in callers:
            message = f"{module_name} needs the environment variable {e.args[0]}. Set it."
        elif ("sqlalchemy.engine.url", "make_url") in callers or isinstance(e, NoSuchModuleError):
            message = INVALID_URL
        elif isinstance(e, OperationalError) and e.statement is None:
            raise unreachable(e) from None
        else:
            raise
        raise ConfigurationError(message) from None


def load_app(target: str) -> Landed:
    """Import and return the ``Landed`` object that ``target`` names.

    This opens no database connection and needs no secret.

    Args:
        target: An import path of the form ``package.module:attribute``. The attribute is a
            ``Landed`` object, a function that returns one, or a web application whose module
            defines one. The current directory is searched first.

    Raises:
        ConfigurationError: The target does not exist, or does not lead to a ``Landed`` object.
    """
    from landed.app import Landed

    module, found = import_target(target)
    module_name = target.partition(":")[0]
    if any(base.__module__.partition(".")[0] in _FRAMEWORKS for base in type(found).__mro__):
        beside = {id(one): one for one in vars(module).values() if isinstance(one, Landed)}
        if len(beside) != 1:
            raise ConfigurationError(
                f"{module_name} has {len(beside)} Landed objects, so it is unclear which to use. "
                f"Name one, such as {module_name}:landed."
            )
        (found,) = beside.values()
    elif callable(found):
        try:
            inspect.signature(found).bind()
        except (TypeError, ValueError):
            raise ConfigurationError(
                f"{target} cannot be called without arguments. Name your Landed object, or a "
                "function that returns it."
            ) from None
        with _explaining_errors(module_name):
            found = found()
    if not isinstance(found, Landed):
        raise ConfigurationError(
            f"{target} is a {type(found).__name__}, not a Landed application. "
            f"Name your Landed object, such as {module_name}:landed."
        )
    return found


# --- Logging

FREQUENT: Final = frozenset(
    {
        "crash_point",
        "writer.committed",
        "landed.alert.age.max",
        "landed.unknown.age.max",
        "loop.ended",
    }
)
"""Events emitted for every commit or request. They are logged only with ``--verbose``."""


PROVOKED: Final = frozenset(
    {
        "audit.rejected",
        "audit.trimmed",
        "intake.rejected",
        "server.accept_failed",
        "server.client_dropped",
        "server.connection_rejected",
        "server.handshake_failed",
        "server.protocol_violated",
        "server.request_unfinished",
    }
)
"""Events that clients can trigger at will. Each is limited to one line per second."""
WAITING_MAX: Final = 10_000
"""Lines buffered for a slow reader. Further lines are dropped and counted."""
FLUSHED_WITHIN_S: Final = 1.0


class LogFormat(StrEnum):
    """The format of a log line."""

    TEXT = "text"
    JSON = "json"
    NONE = "none"


def log_to(
    form: LogFormat, clock: Clock, *, is_verbose: bool = False, out: TextIO | None = None
) -> EventCallback:
    """Return a callback that writes each instrumentation event as one text or JSON log line.

    Lines go to ``out``, or else to standard error. Unless ``is_verbose`` is set, very frequent
    events are skipped, and events that clients can trigger are limited to one line per second each.
    """
    if form is LogFormat.NONE:
        return ignore_event
    line_of = _json_line if form is LogFormat.JSON else _text_line
    write = _start_logger().info if out is None else partial(_print, out)
    logged_ms: dict[str, float] = {}
    suppressed: Counter[str] = Counter()

    def on_event(name: str, fields: Mapping[str, object]) -> None:
        if name in FREQUENT and not is_verbose:
            return
        if name in PROVOKED and not is_verbose:
            now_ms = clock.monotonic_ms()
            if now_ms < logged_ms.get(name, -1_000) + 1_000:
                suppressed[name] += 1
                return
            logged_ms[name] = now_ms
            if count := suppressed.pop(name, 0):
                fields = {**fields, "and_more": count}
        at = datetime.fromtimestamp(clock.wall_ms() / 1000, UTC).isoformat(timespec="milliseconds")
        write(line_of(at, name, fields))

    return on_event


class _DroppingQueueHandler(QueueHandler):
    """A handler that drops and counts records when its queue is full, so that logging never blocks."""

    _dropped = 0

    def enqueue(self, record: logging.LogRecord) -> None:
        if self._dropped:
            record.msg += (
                f"\n{self._dropped} log lines were dropped because standard error was not read."
            )
        try:
            self.queue.put_nowait(record)
        except Full:
            self._dropped += 1
        else:
            self._dropped = 0


class _StderrListener(QueueListener):
    """A logging queue listener that writes records directly to standard error.

    A ``StreamHandler`` could hang the process at exit: it holds its lock while blocked on a full
    pipe, and ``logging.shutdown`` waits for that lock.
    """

    def handle(self, record: logging.LogRecord) -> None:
        _print(sys.stderr, record.getMessage())


@cache
def _start_logger() -> logging.Logger:
    """Return a logger whose lines are written by a background thread."""
    records: Queue[logging.LogRecord] = Queue(WAITING_MAX)
    # Outside the logger hierarchy, so that an application's logging setup cannot disable it.
    logger = logging.Logger("landed.events")  # noqa: LOG001
    logger.addHandler(_DroppingQueueHandler(records))
    _StderrListener(records).start()

    @atexit.register
    def flush() -> None:
        waiting = threading.Thread(target=records.join, daemon=True)
        waiting.start()
        waiting.join(FLUSHED_WITHIN_S)

    return logger


def _print(out: TextIO, line: str) -> None:
    with suppress(OSError):  # a closed pipe must not stop the process
        print(line, file=out, flush=True)


def _json_line(at: str, name: str, fields: Mapping[str, object]) -> str:
    return json.dumps({"at": at, "event": name, **fields}, default=str, separators=(",", ":"))


def _text_line(at: str, name: str, fields: Mapping[str, object]) -> str:
    return " ".join([at, name, *(f"{key}={_word(value)}" for key, value in fields.items())])


def _word(value: object) -> str:
    text = str(value)
    is_plain = text and text.isprintable() and not any(c in text for c in ' "=')
    return text if is_plain else json.dumps(text)
