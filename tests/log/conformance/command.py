"""``make conform``: check every engine against the same list of requirements."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Annotated, Final

import typer

from landed.base.errors import ConfigurationError
from tests.support.logs_on_postgres import DRIVERS, dsn

if TYPE_CHECKING:
    from tests.log.conformance.suite import Requirement
    from tests.log.conformance.suite.runner import MakeLog, Result


MEMORY: Final = "memory"
SQLITE: Final = "SQLite"


def conform(
    database: Annotated[
        str | None,
        typer.Option(
            "--database",
            metavar="URL",
            help="postgresql://user@host/database; the run creates and drops the schema 'landed'.",
        ),
    ] = None,
    only: Annotated[
        str,
        typer.Option("--only", metavar="WORDS", help="Run only requirements that contain WORDS."),
    ] = "",
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON.")] = False,
) -> None:
    """Run the conformance suite in memory, on SQLite, and optionally on your PostgreSQL with each driver.

    Each requirement gets a temporary log. Exits with 1 if an engine fails a requirement.

    Example: python -m tests.log.conformance --database postgresql://app@db/scratch
    """
    from tests.log.conformance.suite import all_requirements
    from tests.log.conformance.suite.runner import in_memory, on_postgres, on_sqlite, run_all

    chosen = [each for each in all_requirements() if only in each.sentence]
    if not chosen:
        raise ConfigurationError(f"No requirement contains {only!r}. Omit --only to run all.")
    engines: dict[str, MakeLog] = {MEMORY: in_memory, SQLITE: on_sqlite}
    if database is not None:
        engines |= {driver: on_postgres(dsn(database), driver) for driver in DRIVERS}
    results = list(_with_progress(run_all(chosen, engines), len(chosen) * len(engines)))
    failed = [result for result in results if result.failure]
    if as_json:
        typer.echo(json.dumps([_as_json(result) for result in results]))
    else:
        for sentence, found in _by_sentence(results).items():
            typer.echo(f"{sentence}: {_format_status(found)}")
        for result in failed:
            typer.echo(f"{result.engine}, {result.requirement.sentence}: {result.failure}")
        counted = [f"{name} {_count_passed(results, name)} of {len(chosen)}" for name in engines]
        typer.echo(f"passed: {', '.join(counted)}")
    if failed:
        raise typer.Exit(1)


def _by_sentence(results: Iterable[Result]) -> dict[str, list[Result]]:
    found: dict[str, list[Result]] = {}
    for result in results:
        found.setdefault(result.requirement.sentence, []).append(result)
    return found


def _format_status(found: list[Result]) -> str:
    failed = [result.engine for result in found if result.failure]
    return f"FAILED on {', '.join(failed)}" if failed else "passed"


def _count_passed(results: list[Result], engine: str) -> int:
    return sum(result.engine == engine and not result.failure for result in results)


def _as_json(result: Result) -> dict[str, object]:
    requirement: Requirement = result.requirement
    return {
        "requirement": requirement.sentence,
        "chapter": requirement.section,
        "engine": result.engine,
        "passed": not result.failure,
        "failure": result.failure,
    }


def _with_progress[T](results: Iterator[T], total: int) -> Iterator[T]:
    """Show a progress bar if standard error is a terminal."""
    from rich.console import Console
    from rich.progress import track

    console = Console(stderr=True)
    if not console.is_terminal:
        yield from results
        return
    yield from track(results, "requirements", total=total, console=console, transient=True)
