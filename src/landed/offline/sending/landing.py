"""Appending a run of events and determining its outcome, for both SQLite and browser queues."""

from __future__ import annotations

from typing import NamedTuple

from landed.log.client.log import Log
from landed.log.errors import (
    LogRejectedError,
    RequestTooLargeError,
    SequenceTakenError,
    VersionConflictError,
)
from landed.log.rules import ANY, Write
from landed.offline.entries import ConfirmedRun, Run
from landed.offline.errors import SendingFaultError
from landed.offline.sending.answers import SendAction, choose_action
from landed.offline.sending.taken_numbers import (
    Contradiction,
    NotVisible,
    Regressed,
    classify_taken,
    owners_of,
)
from landed.shared.errors import LandedError
from landed.shared.ids import ClientId, UserId


class Committed(NamedTuple):
    """The run is committed up to sequence ``upto``."""

    upto: int
    version: int | None
    """The aggregate's new version, or None if an earlier attempt had already written the events."""


class RunRejected(NamedTuple):
    """The log permanently rejected the first event of the run."""

    code: int
    """The protocol error code, or 0 if there is none."""
    reason: str


async def append_run(
    log: Log,
    run: Run,
    *,
    client_id: ClientId,
    user_id: UserId | None = None,
    timeout_s: float,
    expected_version: int | None = ANY,
) -> Committed | RunRejected | Regressed | NotVisible:
    """Append a run, or determine how much of it is already in the log.

    A rejected run is halved repeatedly, until its valid prefix is committed or the invalid event is
    isolated.

    Raises:
        SendingFaultError: The log returned an impossible response, which indicates a bug.
        VersionConflictError: The aggregate is not at ``expected_version``.
        LandedError: The failure is transient or the outcome is unknown. Resend the same events.
    """
    write = Write.to(
        run.key,
        [entry.event() for entry in run.entries],
        client_id=client_id,
        expected_version=expected_version,
        user_id=user_id,
    )
    fewer = run.entries[: len(run.entries) // 2]
    try:
        appended = await log.write(write, timeout_s=timeout_s)
    except SequenceTakenError as taken:
        if taken.highest_seq is not None or not fewer:
            return await _resolve_taken(log, run, client_id, taken)
        # the server omitted the highest sequence, so check one event at a time
        fewer = run.entries[:1]
    except LandedError as error:
        if isinstance(error, VersionConflictError) and expected_version is not ANY:
            raise
        following = choose_action(error)
        if following is SendAction.FAULT:
            raise SendingFaultError(
                "The log reported a version conflict for a write without an expected "
                f"version: {error}. Nothing was marked as synced."
            ) from error
        if following is not SendAction.BLOCK:
            raise
        if not fewer:
            code = error.code if isinstance(error, LogRejectedError) else 0
            is_large = isinstance(error, RequestTooLargeError)
            return RunRejected(code, "too large" if is_large else str(error))
    else:
        return Committed(run.last, appended.versions[0])
    rest = run._replace(entries=fewer)
    return await append_run(
        log,
        rest,
        client_id=client_id,
        user_id=user_id,
        timeout_s=timeout_s,
        expected_version=expected_version,
    )


async def _resolve_taken(
    log: Log, run: Run, client_id: ClientId, error: SequenceTakenError
) -> Committed | Regressed | NotVisible:
    highest = error.highest_seq or run.first
    owners = await owners_of(log, run.key, client_id=client_id, first=run.first, last=run.last)
    match classify_taken(run, highest, owners):
        case ConfirmedRun(upto=upto):
            return Committed(upto, None)
        case Contradiction():
            raise SendingFaultError(
                f"The log reported sequence {run.first} as taken, but its highest sequence "
                f"is {highest}. Nothing was marked as synced."
            ) from error
        case verdict:
            return verdict
