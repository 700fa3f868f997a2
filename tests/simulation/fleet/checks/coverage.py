"""Coverage marks, which name the edge cases that a run has reached.

A run without violations proves little if it met no fault. A test fails if no seed reaches a mark.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from landed.log import Done
from landed.log.commands.models import ResponseSource
from landed.log.model import FeedKind, Write
from tests.simulation.fleet.history import History

_ALWAYS: Final = "any"

_ENTRY_MARKS: Final[dict[str, tuple[str, dict[object, str]]]] = {
    "log.wrote": (
        "response",
        {
            "OutcomeUnknown": "unknown outcome",
            "VersionConflict": "conflict (2003)",
            "SequenceTaken": "taken (2002)",
            "SequenceInFlight": "in flight (2013)",
        },
    ),
    "log.read_owner": (
        "owner",
        {
            "own": "taken: by the same event",
            "other": "taken: by another event",
            "unwritten": "taken: unwritten",
        },
    ),
    "writer.flush_failed": ("", {_ALWAYS: "flush failed"}),
    "net.lost_before": ("", {_ALWAYS: "request lost"}),
    "net.lost_after": ("", {_ALWAYS: "response lost"}),
    "net.reset": ("", {_ALWAYS: "reset at a byte"}),
    "net.half_closed": ("", {_ALWAYS: "half closed"}),
    "net.refused": ("", {_ALWAYS: "connection refused"}),
    "net.unanswered": ("", {_ALWAYS: "connection attempt timed out"}),
    "fault.wall_step": ("", {_ALWAYS: "wall clock stepped"}),
    "fault.reset_host": ("", {_ALWAYS: "every connection of a host reset"}),
    "server.crashed": (
        "silent",
        {True: "server crashed, connections hang", False: "server crashed, connections reset"},
    ),
    "server.started": ("", {_ALWAYS: "server started again on the same disk"}),
    "writer.stopped": ("", {_ALWAYS: "engine stopped after an unknown commit"}),
    "disk.full": ("", {_ALWAYS: "disk full"}),
    "disk.unknown_lost": ("", {_ALWAYS: "I/O error at COMMIT, not stored"}),
    "disk.unknown_stored": ("", {_ALWAYS: "I/O error at COMMIT, stored"}),
    "disk.crash_before": ("", {_ALWAYS: "crash before a flush"}),
    "disk.crash_torn": ("", {_ALWAYS: "crash within a flush"}),
    "disk.crash_after": ("", {_ALWAYS: "crash after a flush"}),
    "fault.pause_host": ("", {_ALWAYS: "host stopped and continued"}),
    "log.duplicated": (
        "reason",
        {
            "resent by the pool": "a write resent by the pool",
            "delivered twice": "a write delivered twice",
        },
    ),
    "replica.killed": ("", {_ALWAYS: "replica restarted"}),
    "engine.busy": ("", {_ALWAYS: "server busy"}),
    "engine.reported_unknown": ("", {_ALWAYS: "committed write reported as unknown"}),
    "caller.lost_response": ("", {_ALWAYS: "response not received"}),
}
"""For each name of a timeline entry, the field to inspect and the mark for each of its values."""


def marks_of(history: History) -> frozenset[str]:
    """Return the marks that a run reached."""
    marks = set()
    for entry in history.entries:
        rule = _ENTRY_MARKS.get(entry.name)
        if rule is not None:
            field, by_value = rule
            mark = by_value.get(entry.fields[field] if field else _ALWAYS)
            if mark is not None:
                marks.add(mark)
        elif entry.name == "writer.committed" and entry.fields["changes"] != 1:
            marks.add("several changes in one flush")
        elif entry.name == "log.read" and entry.fields.get("is_cut"):
            marks.add("a history read in several pages")
    marks.update(_outcome_mark(call.outcome) for call in history.calls)
    marks.update(_call_marks(history))
    marks.update(_eviction_marks(history))
    marks.update(_late_write_marks(history))
    marks.update(_random_write_marks(history))
    return frozenset(marks)


def _outcome_mark(outcome: object) -> str:
    if outcome is None:
        return "outcome: interrupted"
    if isinstance(outcome, Done):
        return f"outcome: done, {outcome.source.value}"
    return f"outcome: {type(outcome).__name__}"


def _call_marks(history: History) -> Iterator[str]:
    is_original_elsewhere = is_concurrent = False
    for call in history.calls:
        others = [other for other in history.calls_of(call.request.event_id) if other is not call]
        if (
            call.done is not None
            and call.done.source is ResponseSource.ORIGINAL
            and not call.writes
        ):
            is_original_elsewhere |= all(
                other.replica != call.replica for other in others if other.writes
            )
        is_concurrent |= any(
            other.began_at < (call.ended_at or 0.0) and call.began_at < (other.ended_at or 0.0)
            for other in others
        )
    if any(call.done is not None and call.request.guarantor for call in history.calls):
        yield "a write that only checks one of its accounts"
    if is_original_elsewhere:
        yield "original response on the other replica"
    if is_concurrent:
        yield "two calls of one request at once"


def _eviction_marks(history: History) -> Iterator[str]:
    """Yield a mark if a replica reread an account that it had already folded."""
    folded: dict[tuple[str, object], int] = {}
    for entry in history.entries:
        if entry.name == "replica.killed":
            folded = {at: since for at, since in folded.items() if at[0] != entry.host}
        elif entry.name == "log.read" and entry.fields.get("versions"):
            at = (entry.host, entry.fields["key"])
            since = entry.fields["since"]
            assert isinstance(since, int)
            if since == 1 and at in folded:
                yield "account evicted and folded again"
                return
            folded[at] = since


def _late_write_marks(history: History) -> Iterator[str]:
    """Yield a mark if a write reached the engine after its caller had stopped waiting."""
    given_up: set[object] = set()
    for entry in history.entries:
        if entry.name == "log.wrote" and entry.fields["response"] == "OutcomeUnknown":
            given_up.add(entry.fields["parts"])
        elif entry.name == "engine.received" and entry.fields["parts"] in given_up:
            yield "write arrives after it was given up"
            return
        elif entry.name == "log.write":
            given_up.discard(entry.fields["parts"])


def _random_write_marks(history: History) -> Iterator[str]:
    generations: dict[object, int] = {}
    for operation in history.final_log.operations:
        if operation.kind is FeedKind.TRIMMED:
            yield "aggregate trimmed"
        elif operation.batch is None:
            yield "aggregate deleted"
        else:
            if len(operation.batch.events) > 1:
                yield "several events in one batch"
            if operation.generation > generations.get(operation.key, 1):
                yield (
                    "recreated, versions continue"
                    if operation.version > 1
                    else "recreated, versions restart"
                )
            generations[operation.key] = operation.generation
    if any(
        isinstance(operation.request, Write) and len(operation.request.parts) > 2
        for operation in history.random_writes
    ):
        yield "a write of three parts"


ALL_MARKS: Final[tuple[str, ...]] = (
    *(
        mark
        for _, by_value in _ENTRY_MARKS.values()
        for mark in by_value.values()
        if mark != "taken: unwritten"  # needs a trim or a delete of an account, which no run has
    ),
    "several changes in one flush",
    "a history read in several pages",
    "write arrives after it was given up",
    "two calls of one request at once",
    "original response on the other replica",
    "account evicted and folded again",
    "aggregate trimmed",
    "aggregate deleted",
    "recreated, versions continue",
    "recreated, versions restart",
    "several events in one batch",
    "a write of three parts",
    "a write that only checks one of its accounts",
    "outcome: done, fresh",
    "outcome: done, original",
    "outcome: done, rebuilt",
    "outcome: CommandRejected",
    "outcome: KeyReused",
    "outcome: Conflicted",
    "outcome: Unresolved",
    "outcome: Unavailable",
    "outcome: interrupted",
)
"""The marks that the runs must reach."""
