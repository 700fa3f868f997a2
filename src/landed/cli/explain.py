"""``landed explain``, which prints the history of a task, an event, a request or an aggregate."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated, Any, Final
from uuid import UUID

import typer

from landed.base.task_errors import ActionRejectedError
from landed.cli.operator import CommandResult, format_time, require_store, with_options

if TYPE_CHECKING:
    from landed.app import Landed
    from landed.cli.database import OpenedDatabase
    from landed.ops.audit import Action
    from landed.ops.history.subjects import SubjectTimeline
    from landed.ops.history.timeline import TimelineEntry


_TRACEBACK_LINES: Final = 6
"""A long traceback keeps this many lines at each end."""
_OWN_FRAME: Final = re.compile(
    r'[ |]*File "(?!<|.*(?:-packages|/lib/python|\\Lib\\|[/\\]src[/\\]landed[/\\]))'
)
"""It goes by the path's form, because a worker may have other folders than this command."""


def _explain(
    db: OpenedDatabase | None,
    app: Landed | None,
    action: Action,
    what: Annotated[
        str,
        typer.Argument(
            metavar="SUBJECT",
            help="order/77, request/5f0c2a9be317, an aggregate such as account/42, a provider's event id, an idempotency key, or any id.",
        ),
    ],
    reveal: Annotated[
        bool, typer.Option("--reveal", help="Print payloads too. This is audited.")
    ] = False,
) -> CommandResult:
    """Show what happened to a subject: its events, jobs, effects, flows and operators' decisions, in order.

    It begins with the present state of each unfinished step. Repeated attempts share a line, and --json has each of them.
    The history includes the work that enqueued them, and the work that they enqueued. A step's own id shows only that step.
    With --app, it also shows an aggregate's history, and with --reveal its state.

    It shows up to 100 steps, and follows their causes five steps back. Through a job that serves many subjects, it
    also shows their steps. It says if retention has deleted a step's cause, or a step with exactly this key.

    Example: landed explain order/77 --database sqlite:///app.db
    """
    from landed.cli.aggregate_history import explain_aggregate

    if db is None:
        require_store(app)
    work = CommandResult([], []) if db is None else _explain_work(db, action, what, reveal=reveal)
    aggregate = explain_aggregate(app, db, action, what, reveal=reveal)
    if not work.document and not aggregate.document:
        sentences = [f"Nothing matches {what}.", *work.lines]
        if app is None:
            sentences.append("An aggregate needs --app.")
        elif db is None:
            sentences.append("`landed aggregates list` shows the names of the aggregates.")
        raise ActionRejectedError(" ".join(sentences))
    if not work.document:
        return aggregate
    return CommandResult(aggregate.document + work.document, work.lines + aggregate.lines)


def _explain_work(db: OpenedDatabase, action: Action, what: str, *, reveal: bool) -> CommandResult:
    from landed.cli.incidents import find_try_now_commands
    from landed.ops import audit
    from landed.ops.history.subjects import describe_searches, load_subject
    from landed.ops.triage import unknown_requests
    from landed.ops.triage.payloads import reveal_subject
    from landed.ops.triage.request_timeline import explain_requests

    subject = db.in_background().read_sync(lambda tx: load_subject(tx, what))
    if db.read_sync(lambda tx: unknown_requests.find_keys(tx.conn, what)):
        unknown_requests.sweep_sync(db, what)  # the printed commands need an incident
    requests = db.read_sync(lambda tx: explain_requests(tx, what))
    db.act(audit.audit_timelines, action, {step.id: step.kind for step in subject.steps})
    steps = [
        {**asdict(step), "lines": [line.to_json() for line in step.lines]} for step in subject.steps
    ]
    document = requests + steps
    try_now = db.read_sync(lambda tx: find_try_now_commands(tx, [step["id"] for step in steps]))
    for step in steps:
        if step["id"] in try_now:
            step["resolvable_by"] = (try_now[step["id"]], *step["resolvable_by"])
    if reveal:
        for entry in document:
            contents = db.act(reveal_subject, action, str(entry["id"]))
            entry["payloads"] = [payload.decode(errors="replace") for payload in contents]
    lines = (
        [f"{what} {subject.status}.", *_format_present(db, subject, try_now), ""]
        if subject.status
        else []
    )
    for request in requests:
        lines += _format_section(request, 0, len(request["lines"]))
    histories = [
        {**step, "lines": list(_abridge_tracebacks(folded)), "waits_for": ""}
        for step, folded in zip(steps, subject.folded, strict=True)
    ]
    for index, start, stop in subject.sections:
        lines += _format_section(histories[index], start, stop)
    lines += subject.notes
    if not document:
        lines.append(db.read_sync(lambda tx: describe_searches(tx.conn)))
    return CommandResult(document, lines)


explain = with_options(_explain, why="viewed with landed explain")


def _format_present(
    db: OpenedDatabase, subject: SubjectTimeline, try_now: dict[UUID, str]
) -> Iterator[str]:
    """Yield the state of each unfinished step, and then the commands of their incidents."""
    from landed.cli.incidents import format_commands
    from landed.ops.triage.listing import IncidentList

    ids = [step.id for step in subject.steps]
    pairs = db.in_background().read_sync(lambda tx: IncidentList(tx).find_of_steps(ids))
    for step in subject.steps:
        for work in step.unfinished:
            yield f"  {work.name} ({step.subject}): {work.state}"
            if work.attempts:
                yield f"    attempts: {work.attempts:,}"
            if work.last_error:
                yield f"    last error: {work.last_error}"
            yield f"    next: {work.describe_next()}"
        if step.id in try_now and step.id not in dict(pairs):
            yield f"    Try now: {try_now[step.id]}"
    # A group's error is left out, because it may be that of another subject or tenant.
    for incident in {incident["id"]: incident for _, incident in pairs}.values():
        function = f" ({incident['function']})" if incident["function"] else ""
        yield f"  Incident: {incident['subject']} {incident['summary']}{function}"
        yield from format_commands(incident)


def _abridge_tracebacks(lines: Sequence[TimelineEntry]) -> Iterator[dict[str, Any]]:
    """Yield a step's entries as JSON, with only the latest traceback of each function."""
    traced = sorted(
        (line for line in lines if line.traceback),
        key=lambda line: line.repeat.attempt_no if line.repeat else 0,
    )
    latest = {line.repeat.owner: line for line in traced if line.repeat}
    for line in lines:
        frames = line.traceback.splitlines() if line in latest.values() else []
        if len(frames) > _TRACEBACK_LINES:
            own = list(filter(_OWN_FRAME.match, frames))[2 - _TRACEBACK_LINES :]
            frames = ["Traceback (shortened; --json prints all of it):", *own, frames[-1]]
        yield {**line.to_json(), "traceback": "\n".join(frames)}


def _format_section(step: dict[str, Any], start: int, stop: int) -> list[str]:
    # The state is that of the step. Beside the subject alone, it would read as the order's own.
    name, subject = step.get("name"), step["subject"]
    title = f"{name} ({subject})" if name else subject
    if start:
        output = [f"Continued: {title}"]
    else:
        heading = ": ".join(filter(None, (f"{title} is {step['state']}", step["explanation"])))
        output = [heading, f"  {step['kind']} {step['id']}"]
    for line in step["lines"][start:stop]:
        output.append(
            f"  {format_time(line['at_us'])}  {line['text']}"
            + (f": {line['detail']}" if line["detail"] else "")
        )
        output += [f"      {frame}" for frame in line["traceback"].splitlines()]
    if stop < len(step["lines"]):
        return output
    for title, items in (
        ("next", [step["waits_for"]] if step["waits_for"] else []),
        # A line for each, because a shell would run all of these opposite commands.
        *(("can be resolved by", [way]) for way in step["resolvable_by"]),
        ("related", [f"{kind} {id}" for kind, id in step["related"]]),
    ):
        if items:
            output.append(f"  {title}: {'; '.join(items)}")
    return output + [f"  payload: {payload}" for payload in step.get("payloads", ())]
