"""The ``landed log copy`` command."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Annotated, Final
from urllib.parse import unquote

import typer

from landed._internal.config import redacted
from landed._internal.errors import ConfigurationError

if TYPE_CHECKING:
    from landed.log.postgres.dsn import Dsn
    from landed.log.storage.copy import CopyProgress, CopyResult, CopySource, CopyTarget

_SQLITE: Final = "sqlite:///"
_POSTGRES: Final = ("postgresql://", "postgres://")
_URL_FORMS: Final = "The log URL must be sqlite:///path or postgresql://user@host/database"


def copy(
    source: Annotated[str, typer.Argument(metavar="FROM", help="URL of the log to copy.")],
    target: Annotated[
        str, typer.Argument(metavar="TO", help="URL of the new log. It must not exist yet.")
    ],
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON.")] = False,
) -> None:
    """Copy a log to another storage engine and verify the copy.

    The copy can be opened only after both sides have been compared in full. It keeps all versions,
    events, client ids, sequences, timestamps, trims, deletes and the feed order. Its restore epoch
    is higher, so projections are recomputed.

    FROM is not changed. Stop its writers first. A SQLite file that is in use is rejected, and
    PostgreSQL writers get a busy response during the copy. Later writes to FROM are not copied.

    If the command is interrupted, run it again to resume. Exits with 1 if the two sides differ.

    Example: landed log copy sqlite:///log.db postgresql://app@db/shop

    To copy back: landed log copy postgresql://app@db/shop sqlite:////var/lib/shop/log.db
    """
    from landed.log.storage.copy import copy_log

    if source == target:
        raise ConfigurationError("FROM and TO are the same log. Choose another target.")
    with ExitStack() as open_now:
        original = open_now.enter_context(_source(source))
        copy_of_it = open_now.enter_context(_target(target))
        with _progress_bar() as progress:
            copied = copy_log(original, copy_of_it, progress=progress)
    _print(copied, target, as_json=as_json)
    if copied.differences:
        raise typer.Exit(1)


@contextmanager
def _source(url: str) -> Iterator[CopySource]:
    if path := _path(url):
        from landed.log.storage.sqlite.copy import FileSource

        file = FileSource(path)
        try:
            yield file
        finally:
            file.close()
        return
    dsn = _dsn(url)
    from landed.log.storage.postgres.copy import TablesSource

    tables = TablesSource(dsn)
    try:
        yield tables
    finally:
        tables.close()


@contextmanager
def _target(url: str) -> Iterator[CopyTarget]:
    if path := _path(url):
        from landed.log.storage.sqlite.copy import FileTarget

        file = FileTarget(path)
        try:
            yield file
        finally:
            file.close()
        return
    dsn = _dsn(url)
    from landed.log.storage.postgres.copy import TablesTarget

    tables = TablesTarget(dsn)
    try:
        yield tables
    finally:
        tables.close()


def _path(url: str) -> str:
    """Return the file path of a SQLite URL, or an empty string for other URLs."""
    if not url.startswith(_SQLITE):
        return ""
    path, _, query = url.removeprefix(_SQLITE).partition("?")
    if query or not path:
        raise ConfigurationError(
            f"A SQLite log URL must be sqlite:///path, without options. Got {redacted(url)!r}."
        )
    return unquote(path)


def _dsn(url: str) -> Dsn:
    from landed.log.postgres.dsn import SCHEME, parse_dsn

    for scheme in _POSTGRES:
        if url.startswith(scheme):
            # Engine options do not affect a copy, so the server's URL can be reused.
            own = ("accept_data_loss", "prepare")
            return parse_dsn(SCHEME + url.removeprefix(scheme), own=own)
    raise ConfigurationError(f"{_URL_FORMS}. Got {redacted(url)!r}.")


@contextmanager
def _progress_bar() -> Iterator[CopyProgress]:
    """Show a progress bar on standard error if it is a terminal."""
    from rich.console import Console
    from rich.progress import Progress as Bar

    console = Console(stderr=True)
    with Bar(console=console, transient=True, disable=not console.is_terminal) as bar:
        task = bar.add_task("copying", total=None)
        yield lambda what, done, all_: bar.update(
            task, description=what, completed=done, total=all_
        )


def _print(copied: CopyResult, target: str, *, as_json: bool) -> None:
    identity = copied.identity
    if as_json:
        found = copied._asdict()
        found["identity"] = (
            None
            if identity is None
            else {"log_id": str(identity.log_id), "restore_epoch": identity.restore_epoch}
        )
        typer.echo(json.dumps(found))
        return
    for difference in copied.differences:
        typer.echo(difference)
    counts = (
        f"{copied.entries} entries, {copied.aggregates} aggregates, {copied.sequences} sequences"
    )
    if identity is None:
        typer.echo(f"{counts}: the two sides differ, so {target} cannot be opened as a log")
        return
    if copied.resumed_after:
        typer.echo(f"continued after position {copied.resumed_after}")
    typer.echo(f"{counts}: the same on both sides, digest {copied.digest}")
    typer.echo(
        f"log {identity.log_id} at restore epoch {identity.restore_epoch}, up to position "
        f"{copied.position}. Later writes to FROM are not in the copy."
    )
