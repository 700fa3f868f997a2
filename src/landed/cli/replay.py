"""``landed backfill`` and ``landed replay``."""

from __future__ import annotations

import math
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from landed.base.errors import ConfigurationError, LandedError
from landed.base.settings import ENVIRON
from landed.base.signals import StopRequests, reset_signals_on_fork
from landed.base.threads import run_coroutine
from landed.cli.operator import ByOption, CommandResult, actor_of, parse_time, with_options

if TYPE_CHECKING:
    from landed.cli.database import OpenedDatabase
    from landed.ops.replays.backfill import Backfill
    from landed.ops.replays.retained import Replay
    from landed.ops.replays.runs import Approval, Report

_SHOWN_MAX: Final = 20
SourceArgument = Annotated[str, typer.Argument(metavar="SOURCE", help="The source's name.")]
ApproverOption = Annotated[
    str | None,
    typer.Option(metavar="NAME", help="Who approved this run. Required, except for a dry run."),
]
RateOption = Annotated[
    float | None,
    typer.Option(
        metavar="N", help="The most lines or events per second. Required, except for a dry run."
    ),
]
ManifestOption = Annotated[
    Path | None,
    typer.Option(
        metavar="FILE",
        help="A JSON Lines file with [source, id] for each event that the provider sent. The "
        "report lists those that were never received.",
    ),
]
ReasonOption = Annotated[str, typer.Option(metavar="TEXT", help="A reason, stored with the run.")]
DryRunOption = Annotated[
    bool,
    typer.Option("--dry-run", help="Run the handlers, show what they would do, and store nothing."),
]


def _backfill(
    db: OpenedDatabase,
    source: SourceArgument,
    file: Annotated[
        Path,
        typer.Argument(
            metavar="FILE",
            help='A JSON Lines file with {"headers": {...}, "body": "..."} for each delivery, '
            "or a saved response of Stripe's list of events.",
        ),
    ],
    approved_by: ApproverOption = None,
    rate: RateOption = None,
    manifest: ManifestOption = None,
    is_stale_approved: Annotated[
        bool,
        typer.Option("--stale-signatures", help="Accept valid signatures with old timestamps."),
    ] = False,
    is_dry_run: DryRunOption = False,
    reason: ReasonOption = "",
    by: ByOption = None,
) -> CommandResult:
    """Import saved webhook deliveries, with the same verification and deduplication as live ones.

    A saved list of Stripe's events has no signatures, so its approver vouches for it. Its events are
    stored oldest first, and those without a handler are skipped.

    Workers run the handlers. A bad line is reported with its number, and the others are stored. An
    event that is already stored is a duplicate, so you can interrupt this command and run it again.
    The exit code is 1 if a line was rejected or an event of the manifest is still missing.

    Example: landed backfill stripe old.jsonl --stale-signatures --dry-run --app shop:landed

    Example: landed backfill stripe old.jsonl --stale-signatures --approved-by ann --rate 20
    --manifest sent.jsonl --app shop:landed
    """
    from landed.ops.replays.saved_lists import open_backfill

    approval = None if is_dry_run else _build_approval(by, approved_by, reason, rate)
    _check_source(db, source)
    assert db.app is not None, "it has a registry"
    db.app.runtime.startup.load_secrets(ENVIRON, is_sending=False)
    run = open_backfill(db, db.registry, source, file, is_stale_approved=is_stale_approved)
    return _execute(db, run, source, approval, manifest)


def _replay(
    db: OpenedDatabase,
    source: SourceArgument,
    since: Annotated[
        str,
        typer.Option(
            metavar="TIME", help="The earliest time of receipt, such as 2026-05-03T04:00Z."
        ),
    ],
    until: Annotated[
        str | None, typer.Option(metavar="TIME", help="The end of the range. Default: now.")
    ] = None,
    event_type: Annotated[
        str | None, typer.Option("--type", metavar="TYPE", help="Only events of this type.")
    ] = None,
    handler: Annotated[str | None, typer.Option(metavar="NAME", help="Only this handler.")] = None,
    allows_new_keys: Annotated[
        bool,
        typer.Option(
            "--allow-new-keys",
            help="Let a handler enqueue a job or an effect under another key than in its first run.",
        ),
    ] = False,
    approved_by: ApproverOption = None,
    rate: RateOption = None,
    manifest: ManifestOption = None,
    is_dry_run: DryRunOption = False,
    reason: ReasonOption = "",
    by: ByOption = None,
) -> CommandResult:
    """Pass retained events to their handlers again, for example after a fix.

    Workers run the handlers, which write their own rows again. Effects, jobs and messages that
    exist are not repeated, so you can interrupt this command and run it again. A handler that would
    repeat one under a new key is held with an incident. A range beyond retention is rejected.
    The exit code is 1 if an event of the manifest is missing, or if retention deleted an event during the run.

    Events are replayed in the order of their receipt. Those that different processes received are ordered by their
    hosts' clocks. An interrupted command prints the --since with which to continue.

    In a dry run, `later`, `publish`, `cancel`, `reschedule` and an aggregate's command raise in any other transaction
    than the handler's. That check misses a thread without the handler's context variables, as in a ThreadPoolExecutor.

    Example: landed replay stripe --since 2026-05-03T04:00Z --dry-run --app shop:landed

    Example: landed replay stripe --since 2026-05-03T04:00Z --type invoice.paid --approved-by ann
    --rate 20 --app shop:landed
    """
    from landed.ops.replays.retained import Replay, Selection
    from landed.queue.store.subscriptions import display_name, function_name

    approval = None if is_dry_run else _build_approval(by, approved_by, reason, rate)
    _check_source(db, source)
    handler_names = [
        candidate.name for candidate in db.registry.handlers.values() if candidate.source == source
    ]
    if handler not in (
        None,
        *handler_names,
        *map(display_name, handler_names),
        *map(function_name, handler_names),
    ):
        names = ", ".join(sorted(set(map(display_name, handler_names))))
        raise ConfigurationError(f"{source} has no handler {handler}. Its handlers are: {names}.")
    since_us = parse_time(since, "--since")
    until_us = None if until is None else parse_time(until, "--until")
    if since_us >= (until_us or db.read_sync(lambda tx: tx.now_us())):
        raise ConfigurationError(f"--since {since} must be earlier than {until or 'now'}.")
    selection = Selection(
        since_us=since_us,
        until_us=until_us,
        type=event_type,
        handler=handler,
        allows_new_keys=allows_new_keys,
    )
    return _execute(db, Replay(db, db.registry, source, selection), source, approval, manifest)


backfill = with_options(_backfill)
replay = with_options(_replay)


def _build_approval(
    by: str | None, approved_by: str | None, reason: str, rate: float | None
) -> Approval:
    from landed.ops.replays.runs import Approval

    if not (approved_by or "").strip() or rate is None:
        raise ConfigurationError(
            "This run needs an approver and a rate limit. Pass --approved-by NAME and --rate N, or "
            "pass --dry-run."
        )
    if not 0 < rate < math.inf:
        raise ConfigurationError(f"--rate must be a positive number per second, not {rate:g}.")
    return Approval(
        actor=actor_of(by), approved_by=str(approved_by), reason=reason, rate_per_s=rate
    )


def _check_source(db: OpenedDatabase, source: str) -> None:
    from landed.inbox.registry import sources_of

    sources = sources_of(db.registry)
    if source not in sources:
        raise ConfigurationError(
            f"The application has no source {source}. Its sources are: {', '.join(sources) or 'none'}."
        )


def _execute(
    db: OpenedDatabase,
    run: Backfill | Replay,
    source: str,
    approval: Approval | None,
    manifest: Path | None,
) -> CommandResult:
    """Run a backfill or a replay and return its report. Without ``approval``, this is a dry run."""
    from landed.ops.replays import gaps, runs
    from landed.ops.replays.backfill import Backfill
    from landed.ops.replays.dry_run import DryRun

    kind = runs.BACKFILL if isinstance(run, Backfill) else runs.REPLAY
    report = run.report
    expected = [] if manifest is None else gaps.read_manifest(manifest)
    missing_before = db.read_sync(lambda tx: gaps.find_missing(tx, source, expected))
    dry_run = DryRun(db, db.registry)
    id = None
    origin = None
    process: Callable[[Any], Any]
    if approval is not None:
        id = db.act(runs.record_start, kind, source, run.describe(), approval)
        origin = runs.origin_of(kind, id)
        process = partial(run.process, origin=origin)
    elif isinstance(run, Backfill):
        process = partial(dry_run.try_line, run)
    else:
        process = partial(dry_run.try_event, run)

    async def process_all(must_stop: Callable[[], bool], show: Callable[[], None]) -> None:
        rate_per_s = None if approval is None else approval.rate_per_s
        async for item in runs.pace(run.items(), rate_per_s, must_stop):
            await process(item)
            report.done += 1
            show()

    error = None
    with _stop_signals() as must_stop:
        try:
            with _progress_bar(kind, report) as show:
                run_coroutine(process_all(must_stop, show))
        except LandedError as e:
            error = str(e)
        is_interrupted = must_stop() and report.done < report.total
        is_complete = error is None and not is_interrupted
        summary: dict[str, Any] = {
            "is_complete": is_complete,
            "total": report.total,
            "done": report.done,
        }
        summary |= {**report.counts, "gaps": None}
        missing = None
        try:
            if manifest is not None:
                missing = db.read_sync(lambda tx: gaps.find_missing(tx, source, missing_before))
                counts = {"missing_before": len(missing_before), "missing_after": len(missing)}
                summary["gaps"] = {"expected": len(expected), **counts}
            if id is not None:
                db.act(runs.record_end, id, summary)
        except LandedError as e:  # the report is still printed
            error = error or str(e)
    document = {"origin": origin, **summary, "error": error, "missing": missing}
    document["remarks"] = run.list_remarks() if isinstance(run, Backfill) else []
    document |= {"rejections": report.rejected, **(dry_run.to_json() if id is None else {})}
    has_gaps = missing or report.rejected or report.counts["deleted"]
    return CommandResult(
        document,
        [*_format_results(document, report), *_format_end(document, run)],
        is_success=is_complete and not (error or has_gaps or dry_run.failures),
        is_interrupted=is_interrupted,
    )


def _format_results(document: dict[str, Any], report: Report) -> Iterator[str]:
    for rejection in report.rejected[:_SHOWN_MAX]:
        yield f"line {rejection['line']}: {rejection['reason']}: {rejection['detail']}"
    if len(report.rejected) > _SHOWN_MAX:
        yield "--json lists all rejected lines"
    yield from document["remarks"]
    if any(rejection["reason"] == "timestamp_out_of_range" for rejection in report.rejected):
        yield "To accept valid signatures with old timestamps, pass --stale-signatures."
    yield from (f"new effect {key}" for key in document.get("effects", ()))
    yield from document.get("tasks", ())
    for name in document.get("skipped", ()):
        yield f"{name} has atomic=False, so a dry run does not call it. Its work is not listed."
    yield from (f"handler failed: {failure}" for failure in document.get("failures", ()))
    counts = ", ".join(
        f"{count:,} {name.replace('_', ' ')}" for name, count in report.counts.items()
    )
    yield f"Processed {report.done:,} of {report.total:,}: {counts}."
    if (gaps := document["gaps"]) is None:
        yield "Gaps: not measured. To find events that were never received, pass --manifest FILE."
        return
    yield (
        f"Gaps: {gaps['missing_after']:,} of the manifest's {gaps['expected']:,} events are missing "
        f"({gaps['missing_before']:,} before this run)."
    )
    yield from (f"  missing: {source} {id}" for source, id in document["missing"][:_SHOWN_MAX])
    if gaps["missing_after"] > _SHOWN_MAX:
        yield "  --json lists all of them"


def _format_end(document: dict[str, Any], run: Backfill | Replay) -> Iterator[str]:
    from landed.ops.replays.retained import Replay

    origin = document["origin"]
    yield (
        f"Origin: {origin}" if origin else "This was a dry run. Its transactions were rolled back."
    )
    if document["error"]:
        yield f"Failed: {document['error']}"
    if document["is_complete"]:
        return
    if origin and isinstance(run, Replay):
        since = run.find_rest_since().isoformat()
        yield f"Not finished. To continue, run the command again with --since {since}"
    else:
        yield "Not finished. Run the command again."


@contextmanager
def _stop_signals() -> Iterator[Callable[[], bool]]:
    """Yield a function that returns whether SIGINT or SIGTERM has arrived. A later Ctrl-C kills."""
    requests = StopRequests()
    is_main = threading.current_thread() is threading.main_thread()
    numbers = (signal.SIGINT, signal.SIGTERM) if is_main else ()

    def stop(number: int, _frame: object) -> None:
        is_stopping = requests.first_at_s is not None
        if requests.add(number) and is_stopping:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)

    previous = {number: signal.signal(number, stop) for number in numbers}
    if is_main:
        reset_signals_on_fork()  # a dry run calls the application's handlers
    try:
        yield lambda: requests.first_at_s is not None
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)


@contextmanager
def _progress_bar(label: str, report: Report) -> Iterator[Callable[[], None]]:
    """Yield a function that draws the report's progress, if standard error is a terminal."""
    if not sys.stderr.isatty():
        yield lambda: None
        return
    from rich.console import Console
    from rich.progress import MofNCompleteColumn, Progress

    columns = (*Progress.get_default_columns(), MofNCompleteColumn())
    with Progress(*columns, console=Console(stderr=True), transient=True) as bar:
        task = bar.add_task(label, total=report.total)
        yield lambda: bar.update(task, completed=report.done)
