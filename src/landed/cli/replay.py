"""``landed replay``: plan, approve and run backfills and replays."""

from __future__ import annotations

import hashlib
import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any
from uuid import UUID

import typer

from landed._internal.config import ENVIRON
from landed._internal.process import run_coroutine
from landed.cli.operator import (
    ByOption,
    CommandResult,
    WhyOption,
    actor_of,
    command,
    digest_in,
    when,
)

if TYPE_CHECKING:
    from sqlalchemy import RowMapping

    from landed.cli.database import OpenedDatabase
    from landed.ops.audit import Action
    from landed.ops.replays.execution import (
        DeliveryFile,
        ProgressCallback,
        ReplayContext,
        ReplayItems,
        ReplayProgress,
    )
    from landed.ops.replays.plans import ReplayPlan


# --- Gap reports before and after a replay


def gaps_of(opened_database: OpenedDatabase, id: UUID) -> list[dict[str, Any]]:
    """Return the gap reports of the webhook replay ``id``, oldest first.

    A gap is an event that the provider sent but Landed never received. Each report's ``phase``
    field says whether the report was made ``"before"`` or ``"after"`` the replay.
    """
    from landed.ops.replays.gaps import reports_of

    reports = opened_database.read_sync(lambda tx: reports_of(tx.conn, id))
    return [{"phase": phase, **report} for phase, report in reports.items()]


def measure(opened_database: OpenedDatabase, row: RowMapping, phase: str) -> None:
    """Store a report of the webhook events that the provider sent but Landed never received.

    ``row`` is the replay's database row, and ``phase`` is ``"before"`` or ``"after"``. The sent
    events are read from the file passed to ``landed replay create --manifest``. Without that file,
    the report says "not measured". Does nothing if the phase already has a report.
    """
    from landed.ops.replays import gaps as ops_gaps

    if any(gap["phase"] == phase for gap in gaps_of(opened_database, row["replay_id"])):
        return
    selection = json.loads(row["plan"])["selection"]
    path = selection["manifest"]
    manifest = None if path is None else _manifest(Path(path), selection["manifest_sha256"])
    opened_database.transact_sync(
        lambda tx: ops_gaps.measure(
            tx,
            source=row["source"],
            manifest=manifest,
            phase=phase,
            replay_id=row["replay_id"],
        )
    )


def _manifest(path: Path, sha256: str) -> list[tuple[str, str]]:
    from landed._internal.errors import ConfigurationError

    check_digest(path, sha256)
    listed: list[tuple[str, str]] = []
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        if not line.strip():
            continue
        try:
            source, id = json.loads(line)
        except (ValueError, TypeError):
            raise ConfigurationError(
                f"{path}, line {number}: expected a JSON array [source, id]."
            ) from None
        listed.append((str(source), str(id)))
    return listed


def check_digest(path: Path, sha256: str) -> None:
    """Check that a replay's input file still has the SHA-256 digest ``sha256``.

    Raises:
        ApprovalMissingError: The file has changed since the replay was created.
    """
    from landed._internal.task_errors import ApprovalMissingError

    if digest_of(path) != sha256:
        raise ApprovalMissingError(
            f"{path} has changed since the replay was planned. Create a new replay."
        )


def digest_of(path: Path) -> str:
    """Return a file's SHA-256 digest in hexadecimal.

    Raises:
        ConfigurationError: The file cannot be read.
    """
    from landed._internal.errors import ConfigurationError

    try:
        with path.open("rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    except OSError as e:
        raise ConfigurationError(f"{path} cannot be read: {e.strerror}") from None


# --- Commands

replay = typer.Typer()
ReplayArgument = Annotated[UUID, typer.Argument(metavar="REPLAY", help="The replay's id.")]
_COUNTERS = ("accepted", "duplicates", "ignored", "quarantined", "conflicts", "rejected")


class ReplayKind(StrEnum):
    """The kind of replay, which determines which webhook events are processed.

    ``backfill`` reads events from a file. ``reprocess`` takes quarantined events. ``rerun`` takes
    events that were already handled.
    """

    BACKFILL = "backfill"
    REPROCESS = "reprocess"
    RERUN = "rerun"


@command(replay)
def create(
    db: OpenedDatabase,
    source: Annotated[str, typer.Argument(metavar="SOURCE", help="The webhook source's name.")],
    why: WhyOption,
    by: ByOption = None,
    label: Annotated[str, typer.Option(help="A name for the replay.")] = "replay",
    kind: Annotated[
        ReplayKind,
        typer.Option(
            help=(
                "backfill: deliveries from a file. reprocess: quarantined events. rerun: handled "
                "events."
            )
        ),
    ] = ReplayKind.BACKFILL,
    file: Annotated[
        Path | None,
        typer.Option(
            help=(
                "backfill: a JSON Lines file of deliveries, each with headers and body or "
                "body_base64."
            )
        ),
    ] = None,
    manifest: Annotated[
        Path | None,
        typer.Option(
            help="A JSON Lines file of [source, id] for each event that the provider sent."
        ),
    ] = None,
    since: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="rerun: the start time, such as 2026-12-13T08:00 (UTC)."),
    ] = None,
    until: Annotated[str | None, typer.Option(metavar="TIME", help="rerun: the end time.")] = None,
    event_type: Annotated[str | None, typer.Option("--type", help="rerun: only this type.")] = None,
    handler: Annotated[str | None, typer.Option(help="rerun: only this handler.")] = None,
    rate: Annotated[
        float | None, typer.Option(min=0.001, help="The maximum items per second.")
    ] = None,
    stale: Annotated[
        bool,
        typer.Option("--stale-signatures", help="Accept valid signatures with old timestamps."),
    ] = False,
    sensitive: Annotated[
        bool, typer.Option("--sensitive", help="Require an approver other than you.")
    ] = False,
    dry: Annotated[
        bool, typer.Option("--dry-run", help="Show what it would do, and roll back all changes.")
    ] = False,
) -> CommandResult:
    """Create a replay as a draft. It runs only after approval.

    Example: landed replay create shop --app shop:landed --file old.jsonl --reason "outage"
    --dry-run
    """
    from landed._internal.errors import ConfigurationError
    from landed.inbox.registry import sources_of
    from landed.ops.replays import plans
    from landed.ops.replays.execution import DeliveryFile

    _check_options(kind, file, since, is_narrowed=bool(until or event_type or handler), stale=stale)
    again = _selected(db, since, until) | {"type": event_type, "handler": handler} if since else {}
    plan = plans.ReplayPlan(
        kind=kind.value,
        label=label,
        source=source,
        input=str(file or ("handled" if again else "quarantine")),
        selection={
            "file_sha256": None if file is None else digest_of(file),
            "manifest": None if manifest is None else str(manifest),
            "manifest_sha256": None if manifest is None else digest_of(manifest),
            **again,
        },
        rate_per_s=rate,
        is_stale_approved=stale,
        is_sensitive=sensitive,
    )
    if source not in sources_of(db.registry):
        raise ConfigurationError(
            f"The application has no webhook source {source}. Pass the name of a registered source."
        )
    if dry:
        if again:
            db.read_sync(lambda tx: plans.check_retained(tx.conn, plan))
            return _dry_run(db, plan)
        if file is None:
            raise ConfigurationError(
                "--dry-run applies only to a backfill from --file, or to --kind rerun. "
                "Remove it from `landed replay create`."
            )
        _load_secrets(db)
        return _dry_run(db, plan, DeliveryFile(file))
    replay_id = db.act(plans.create, plan, by=actor_of(by), why=why)
    digest = plan.digest().hex()
    return CommandResult(
        {"replay_id": replay_id, "state": "draft", "plan_digest": digest},
        [
            f"replay {replay_id} is a draft",
            f"plan {digest}",
            f"approve it with: landed replay approve {replay_id} --plan {digest}",
        ],
    )


def _check_options(
    kind: ReplayKind, file: Path | None, since: str | None, *, is_narrowed: bool, stale: bool
) -> None:
    """Reject options that do not apply to this kind of replay."""
    from landed._internal.errors import ConfigurationError

    if (kind is ReplayKind.BACKFILL) != (file is not None):
        raise ConfigurationError(
            "--file FILE is required for a backfill, and applies to no other kind. Pass "
            "it to `landed replay create` only with --kind backfill."
        )
    if (kind is ReplayKind.RERUN) != (since is not None):
        raise ConfigurationError(
            '--kind rerun and --since must be used together: --kind rerun --since "2026-12-13T08:00"'
        )
    if kind is not ReplayKind.RERUN and is_narrowed:
        raise ConfigurationError(
            "--until, --type and --handler apply only to --kind rerun. Remove them, or run "
            "`landed replay create --kind rerun`."
        )
    if kind is not ReplayKind.BACKFILL and stale:
        raise ConfigurationError(
            "--stale-signatures applies only to a backfill from --file. Remove it from "
            "`landed replay create`."
        )


@command(replay)
def approve(
    db: OpenedDatabase,
    id: ReplayArgument,
    plan: Annotated[
        str, typer.Option(metavar="DIGEST", help="The digest of the plan that you reviewed.")
    ],
    by: ByOption = None,
) -> CommandResult:
    """Approve a plan by its digest.

    A changed plan has another digest, and needs a new approval.

    Example: landed replay approve 0198… --plan 3f2a… --database sqlite:///app.db --actor ann
    """
    from landed.ops.replays import plans

    db.act(plans.approve, id, by=actor_of(by), plan_digest=digest_in(plan, "--plan"))
    is_file = db.read_sync(lambda tx: plans.load(tx.conn, id))["kind"] == ReplayKind.BACKFILL.value
    where = f"start it on the machine that has its file: landed replay start {id} --app MODULE:APP"
    line = f"replay {id} is approved; {where if is_file else 'a worker will run it'}"
    return CommandResult({"replay_id": id, "state": "approved"}, [line])


@command(replay)
def start(db: OpenedDatabase, id: ReplayArgument) -> CommandResult:
    """Run an approved replay in this process.

    Only a backfill needs this command, on the machine that has its file. Workers run the other
    kinds.

    You can kill and restart it at any time, or run it in several processes. Exits with 1 if the
    replay paused.

    Example: landed replay start 0198… --app shop:landed
    """
    return _go(db, id)


@command(replay)
def resume(db: OpenedDatabase, action: Action, id: ReplayArgument) -> CommandResult:
    """Resume a paused replay in this process.

    Example: landed replay resume 0198… --app shop:landed --reason "acme has recovered"
    """
    from landed.ops.replays import plans

    _ = db.registry  # fail before the replay is resumed
    db.act(plans.resume, action, id)
    return _go(db, id)


@command(replay)
def pause(
    db: OpenedDatabase,
    id: ReplayArgument,
    why: WhyOption = "paused by an operator",
    by: ByOption = None,
) -> CommandResult:
    """Pause a replay until it is resumed.

    Example: landed replay pause 0198… --database sqlite:///app.db
    """
    from landed.ops.replays import plans

    paused = db.act(plans.pause, id, because=f"{actor_of(by)}: {why}")
    state = db.read_sync(lambda tx: plans.load(tx.conn, id))["state"]
    line = f"replay {id} is paused" if paused else f"replay {id} was not running: it is {state}"
    return CommandResult({"replay_id": id, "state": state}, [line])


@command(replay)
def report(
    db: OpenedDatabase,
    id: Annotated[
        UUID | None,
        typer.Argument(metavar="[REPLAY]", help="The replay's id; without it, all are listed."),
    ] = None,
) -> CommandResult:
    """Show replays: their state, counts and remaining gaps.

    Example: landed replay report 0198… --database sqlite:///app.db
    """
    from landed.ops.replays import plans

    if id is not None:
        return _report(db, id)
    rows = db.read_sync(lambda tx: plans.newest(tx.conn))
    lines = [
        f"{row['replay_id']}  {when(row['created_at'])}  {row['state']}  {row['kind']} "
        f"{row['source']}  {row['label']}"
        for row in rows
    ]
    return CommandResult([_replay_json(row) for row in rows], lines or ["there are no replays"])


def _go(db: OpenedDatabase, id: UUID) -> CommandResult:
    """Run a replay in this process until it completes or pauses."""
    from landed._internal.task_errors import ActionRejectedError
    from landed.inbox.registry import sources_of
    from landed.ops.replays import plans
    from landed.ops.replays.execution import run_replay

    row = db.read_sync(lambda tx: plans.load(tx.conn, id))
    if row["source"] not in sources_of(db.registry):
        raise ActionRejectedError(
            f"The application no longer has the webhook source {row['source']}. Register "
            "it again to run this replay."
        )
    assert db.app is not None, "it has a registry"
    if row["state"] in ("approved", "paused", "running"):
        measure(db, row, "before")
    with _bar() as on_progress:
        progress = run_coroutine(
            run_replay(
                _replay_context(db, on_event=db.app.runtime.on_event),
                id,
                _items(db, row),
                on_progress=on_progress,
            )
        )
    if progress.state == "completed":
        measure(db, row, "after")
    return _report(db, id)._replace(is_success=progress.state == "completed")


def _replay_context(db: OpenedDatabase, **options: Any) -> ReplayContext:
    from landed.ops.replays.execution import ReplayContext

    return ReplayContext(database=db, registry=db.registry, **options)


def _report(db: OpenedDatabase, id: UUID) -> CommandResult:
    from landed.ops.replays import plans

    row = db.read_sync(lambda tx: plans.load(tx.conn, id))
    gaps = gaps_of(db, id)
    because = f": {row['pause_reason']}" if row["pause_reason"] else ""
    counts = "  ".join(f"{row[name]} {name}" for name in _COUNTERS)
    lines = [
        f"replay {id} is {row['state']}{because}",
        f"{row['kind']} of {row['source']} from {row['input']}: {row['label']}",
        f"requested by {row['requested_by']}: {row['reason']}",
        f"{_approval(row)}",
        f"{counts}  {row['new_effects']} new effects",
        *[f"gap {gap['phase']}: {gap['verdict']}" for gap in gaps],
    ]
    return CommandResult({**_replay_json(row), "gaps": gaps}, lines)


def _approval(row: RowMapping) -> str:
    return f"approved by {row['approved_by']}" if row["approved_by"] else "not approved yet"


def _replay_json(row: RowMapping) -> dict[str, Any]:
    columns = {name: value for name, value in row.items() if name not in ("plan", "plan_digest")}
    return {
        **columns,
        "plan": json.loads(row["plan"]),
        "plan_digest": bytes(row["plan_digest"]).hex(),
    }


def _items(db: OpenedDatabase, row: RowMapping) -> ReplayItems:
    from landed.ops.replays.execution import DeliveryFile, stored_events

    if row["kind"] != ReplayKind.BACKFILL.value:
        return stored_events(db, row)
    _load_secrets(db)
    path = Path(row["input"])
    check_digest(path, json.loads(row["plan"])["selection"]["file_sha256"])
    return DeliveryFile(path)


def _load_secrets(db: OpenedDatabase) -> None:
    """Load the webhook signing secrets from the environment, to verify deliveries read from a file."""
    assert db.app is not None, "the source was found in its registry"
    db.app.runtime.load_secrets(ENVIRON, is_sending=False)


def _selected(db: OpenedDatabase, since: str, until: str | None) -> dict[str, Any]:
    """Parse the time range of the events to replay into microseconds since 1970."""
    from landed._internal.errors import ConfigurationError

    def read(text: str) -> int:
        try:
            moment = datetime.fromisoformat(text)
        except ValueError:
            raise ConfigurationError(
                f"{text!r} is not a valid time. Use ISO 8601, such as 2026-12-13T08:00."
            ) from None
        zoned = moment if moment.tzinfo else moment.replace(tzinfo=UTC)
        return int(zoned.timestamp()) * 1_000_000

    now_us = db.context.now_us()
    return {"since_us": read(since), "until_us": now_us if until is None else read(until)}


def _dry_run(
    db: OpenedDatabase, plan: ReplayPlan, file: DeliveryFile | None = None
) -> CommandResult:
    from landed.ops.replays.dry_run import preview
    from landed.ops.replays.execution import HandledEvents

    items = file or HandledEvents(db, plan.source, plan.selection, not_after=db.context.new_id())
    result = run_coroutine(preview(_replay_context(db), plan, items))
    lines = ["Would handle: " + ", ".join(f"{n} {name}" for name, n in result.counts.items())]
    lines += [f"new effect {key}" for key in result.effects]
    lines += result.tasks
    lines += [f"handler failed: {failure}" for failure in result.failures]
    return CommandResult(result.to_json(), lines)


@contextmanager
def _bar() -> Iterator[ProgressCallback]:
    """Yield a callback that draws a progress bar, if standard error is a terminal."""
    if not sys.stderr.isatty():
        yield lambda _progress: None
        return
    from rich.console import Console
    from rich.progress import Progress as Bar

    with Bar(console=Console(stderr=True), transient=True) as bar:
        task = bar.add_task("replaying", total=None)

        def on_progress(progress: ReplayProgress) -> None:
            what = "replaying" if progress.why is None else f"waiting for {progress.why}"
            bar.update(task, completed=progress.done, total=progress.total, description=what)

        yield on_progress
