"""Is every success of a user's own command in the log, at the reported version?"""

from __future__ import annotations

from collections.abc import Iterator

from landed.log.commands.models import ResponseSource
from tests.simulation.fleet.history import History


def every_success_is_at_its_version(history: History) -> Iterator[str]:
    """A success speaks of events that carry its key, on each of its targets, at that version."""
    for call in history.calls:
        done = call.done
        if done is None:
            continue
        for key, version in zip(call.request.targets, done.versions, strict=True):
            landed = [batch.version for batch in history.landed(key, call.request.event_id)]
            reported = f"call {call.number} returned version {version} of {history.names[key]}"
            if not landed:
                yield f"{reported}, but no event of request {call.request.number} is in the log"
            elif done.source is not ResponseSource.REBUILT and version != landed[0]:
                yield f"{reported}, but the event is at version {landed[0]}"


def a_command_is_atomic(history: History) -> Iterator[str]:
    """A command on several aggregates changes all of them or none."""
    for request in history.requests:
        counts = {len(history.landed(key, request.event_id)) for key in request.targets}
        if len(counts) > 1:
            yield f"request {request.number} landed on some of its targets and not on others"


def the_subject_is_sound(history: History) -> Iterator[str]:
    """The user's own checks of the final log."""
    if history.subject is not None:
        yield from history.subject.check(history.truth.batches)
