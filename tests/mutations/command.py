"""What the explorer is worth, and every order of one small world.

python -m tests.mutations          break each rule on purpose, and say how it is caught
python -m tests.mutations --small  go through every order of one small world
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, TypeVar

import typer

from landed._internal.errors import ConfigurationError

if TYPE_CHECKING:
    from tests.mutations.hunt import Caught
    from tests.small_worlds.search import Searched

T = TypeVar("T")

_ABOVE: Final = (
    "Each rule was switched off, and the first run that noticed was made as small as it goes while",
    "the same check stays broken. Numbers are those of the table in `mutations.md`; the command is",
    "`python -m tests.mutations --save FOLDER`.",
    "",
)


def break_rules(*, save: Path | None, as_json: bool, jobs: int = 1) -> int:
    """Break every rule, print how each was caught, and save the stories; the exit code."""
    from tests.mutations import table
    from tests.mutations.hunt import hunt_all

    began = time.perf_counter()
    jobs = jobs or os.cpu_count() or 1
    caught: list[Caught] = []
    hunted = hunt_all(jobs=jobs, is_told=save is not None)
    for number, one in enumerate(_watched(hunted, len(table.MUTATIONS)), start=1):
        caught.append(one)
        if not as_json:
            _print(number, one)
    took_s = time.perf_counter() - began
    if save is not None:
        _save(save, caught)
    escaped = [one for one in caught if one.seed is None]
    if as_json:
        typer.echo(json.dumps([_as_json(one) for one in caught]))
    else:
        runs = sum(one.runs for one in caught)
        typer.echo(
            f"{len(caught)} rules broken, {len(caught) - len(escaped)} caught, "
            f"in {runs} runs and {took_s:.0f} s"
        )
    return 1 if escaped else 0


def _watched(hunted: Iterable[T], total: int) -> Iterator[T]:
    """Show a bar on standard error, if that is a terminal."""
    from rich.console import Console
    from rich.progress import track

    console = Console(stderr=True)
    if not console.is_terminal:
        yield from hunted
        return
    yield from track(hunted, "rules broken", total=total, console=console, transient=True)


def _print(number: int, caught: Caught) -> None:
    mutation = caught.mutation
    typer.echo(f"{number:>2}  {mutation.rule}")
    typer.echo(f"    broken: {mutation.patch}")
    if caught.seed is None:
        typer.echo(f"    UNCAUGHT in {caught.runs} runs")
        return
    invariant = mutation.caught_by.replace("_", " ")
    typer.echo(f"    caught: {invariant}; {mutation.ground.name}, run {caught.runs}")


def _save(folder: Path, caught: Sequence[Caught]) -> None:
    """A page of stories for each half, in the order of the table."""
    pages: dict[str, list[str]] = {}
    for number, one in enumerate(caught, start=1):
        half = one.mutation.half.value
        page = pages.setdefault(half, [f"# Rules broken on purpose: {half}", "", *_ABOVE])
        page += _section(number, one)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for half, lines in pages.items():
            name = half.rstrip("?").replace(" ", "-")
            (folder / f"{name}.md").write_text("\n".join(lines).rstrip() + "\n")
    except OSError as error:
        raise ConfigurationError(f"cannot write {error.filename}: {error.strerror}") from None


def _section(number: int, caught: Caught) -> list[str]:
    mutation = caught.mutation
    told = caught.story or (f"not noticed in {caught.runs} runs",)
    return [
        *(f"## {number}. {mutation.rule}", ""),
        *(f"`{mutation.name}`. Broken: {mutation.patch}.", ""),
        *("```", *told, "```", ""),
    ]


def _as_json(caught: Caught) -> dict[str, object]:
    mutation = caught.mutation
    return {
        "name": mutation.name,
        "half": mutation.half.value,
        "rule": mutation.rule,
        "patch": mutation.patch,
        "caught_by": mutation.caught_by,
        "ground": mutation.ground.name,
        "seed": caught.seed,
        "runs": caught.runs,
        "sentence": caught.sentence,
        "took_s": round(caught.took_s, 3),
    }


def search_small(*, as_json: bool) -> int:
    """Go through every state of a small world, and print how many there were; the exit code."""
    from tests.small_worlds.search import searching
    from tests.small_worlds.state import Size

    began = time.perf_counter()
    size = Size()
    searched = _last(searching(size))
    took_s = time.perf_counter() - began
    if as_json:
        told = {
            "size": size._asdict(),
            "states": searched.states,
            "steps": searched.steps,
            "ends": searched.ends,
            "broken": searched.broken,
            "sentence": searched.sentence,
            "way": searched.way,
            "took_s": round(took_s, 3),
        }
        typer.echo(json.dumps(told))
        return 1 if searched.broken else 0
    typer.echo(
        f"{size.requests} requests, {size.calls} calls of each, {size.sendings} sendings of a call, "
        f"{size.replicas} replicas, at most {size.faults} faults: every order"
    )
    typer.echo(
        f"{searched.states} states, {searched.steps} steps between them, {searched.ends} ends, "
        f"in {took_s:.0f} s: " + ("a promise is broken" if searched.broken else "clean")
    )
    if searched.broken is not None:
        for line in searched.way:
            typer.echo(f"  {line}")
        typer.echo(f"{searched.broken.replace('_', ' ')}: {searched.sentence}")
    return 1 if searched.broken else 0


def _last(searching: Iterator[Searched]) -> Searched:
    """Show how far it is on standard error, if that is a terminal; returns the end."""
    from rich.console import Console

    console = Console(stderr=True)
    searched: Searched | None = None
    if not console.is_terminal:
        for searched in searching:  # noqa: B007  # the last one is the whole
            pass
    else:
        with console.status("searching") as status:
            for searched in searching:
                status.update(f"{searched.states} states, {searched.steps} steps")
    assert searched is not None, "a search tells of its end at least"
    return searched


def main(
    *,
    small: bool = False,
    save: Path | None = None,
    jobs: int = 1,
    as_json: Annotated[bool, typer.Option("--json")] = False,
) -> None:
    """Break each rule on purpose, or go through every order of one small world."""
    raise typer.Exit(
        search_small(as_json=as_json)
        if small
        else break_rules(save=save, as_json=as_json, jobs=jobs)
    )
