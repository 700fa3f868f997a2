"""``make conform``: check every engine against the same list of requirements."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Annotated, Final, TypeVar

import typer

from landed._internal.errors import ConfigurationError

if TYPE_CHECKING:
    from tests.log.conformance.suite import Requirement
    from tests.log.conformance.suite.runner import MakeLog, Result

_T = TypeVar("_T")

MEMORY: Final = "memory"
SQLITE: Final = "SQLite"
POSTGRES: Final = "PostgreSQL"


def conform(
    database: Annotated[
        str | None,
        typer.Option(
            "--database",
            metavar="URL",
            help="postgresql://user@host/database; scratch schemas are made there and dropped.",
        ),
    ] = None,
    only: Annotated[
        str, typer.Option("--only", metavar="WORDS", help="Requirements with these words in them.")
    ] = "",
    as_markdown: Annotated[
        bool, typer.Option("--markdown", help="Print the page docs/development/conformance.md.")
    ] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON.")] = False,
) -> None:
    """Check that an engine keeps every promise of a log: in memory, on SQLite, and on your PostgreSQL.

    Uses logs of its own and deletes them. Exits with 1 if an engine fails a requirement.

    Example: python -m tests.log.conformance --database postgresql://app@db/scratch
    """
    from tests.log.conformance.suite import all_requirements
    from tests.log.conformance.suite.runner import in_memory, on_sqlite, run_all

    chosen = [each for each in all_requirements() if only in each.sentence]
    if not chosen:
        raise ConfigurationError(f"no requirement has {only!r} in it: leave out --only to see all")
    engines: dict[str, MakeLog] = {MEMORY: in_memory, SQLITE: on_sqlite}
    if database is not None:
        engines[POSTGRES] = _log_on(database)
    results = list(_with_progress(run_all(chosen, engines), len(chosen) * len(engines)))
    failed = [result for result in results if result.failure]
    if as_json:
        typer.echo(json.dumps([_as_json(result) for result in results]))
    elif as_markdown:
        typer.echo(page(results), nl=False)
    else:
        for sentence, found in _by_sentence(results).items():
            typer.echo(f"{sentence}: {_format_status(found)}")
        for result in failed:
            typer.echo(f"{result.engine}, {result.requirement.sentence}: {result.failure}")
        counted = [f"{name} {_count_passed(results, name)} of {len(chosen)}" for name in engines]
        typer.echo(f"held: {', '.join(counted)}")
    if failed:
        raise typer.Exit(1)


def page(results: Iterable[Result]) -> str:
    """The page of requirements, from what a run came to."""
    results = list(results)
    engines = list(dict.fromkeys(result.engine for result in results))
    lines = [
        "# What every engine promises",
        "",
        "Printed by `python -m tests.log.conformance --markdown --database postgresql://…`; do not edit. Each line is a",
        "function in `tests/log/conformance/suite`, run on a log of its own on every engine.",
    ]
    section = ""
    for found in _by_sentence(results).values():
        requirement = found[0].requirement
        if section != (section := requirement.section):
            lines += ["", f"## {section.replace('_', ' ').capitalize()}", ""]
            lines += [f"| | {' | '.join(engines)} |", "| --- " * (1 + len(engines)) + "|"]
        cells = ["failed" if result.failure else "held" for result in found]
        lines.append(f"| {requirement.sentence} | {' | '.join(cells)} |")
    totals = [f"{name} {_count_passed(results, name)}" for name in engines]
    count = len(results) // max(1, len(engines))
    return "\n".join([*lines, "", f"Held, of {count}: {', '.join(totals)}."]) + "\n"


def _log_on(database: str) -> MakeLog:
    from landed.log.postgres.dsn import parse_dsn

    dsn = parse_dsn(database, own=("accept_data_loss", "prepare"))
    # Imported only now: it needs the driver, and parsing has just checked for that.
    from tests.log.conformance.suite.runner import on_postgres

    return on_postgres(dsn)


def _by_sentence(results: Iterable[Result]) -> dict[str, list[Result]]:
    found: dict[str, list[Result]] = {}
    for result in results:
        found.setdefault(result.requirement.sentence, []).append(result)
    return found


def _format_status(found: list[Result]) -> str:
    failed = [result.engine for result in found if result.failure]
    return f"FAILED on {', '.join(failed)}" if failed else "held"


def _count_passed(results: list[Result], engine: str) -> int:
    return sum(result.engine == engine and not result.failure for result in results)


def _as_json(result: Result) -> dict[str, object]:
    requirement: Requirement = result.requirement
    return {
        "requirement": requirement.sentence,
        "chapter": requirement.section,
        "engine": result.engine,
        "held": not result.failure,
        "failure": result.failure,
    }


def _with_progress(results: Iterator[_T], total: int) -> Iterator[_T]:
    """Show a bar on standard error, if that is a terminal."""
    from rich.console import Console
    from rich.progress import track

    console = Console(stderr=True)
    if not console.is_terminal:
        yield from results
        return
    yield from track(results, "requirements", total=total, console=console, transient=True)
