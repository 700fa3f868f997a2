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
from landed.offline.entries import Run, SettledNumbers
from landed.offline.errors import SendingFaultError
from landed.offline.sending.answers import Next, after_write
from landed.offline.sending.taken_numbers import (
    Contradiction,
    NotShown,
    Regressed,
    judge_taken,
    owners_of,
)
from landed.shared.errors import LandedError
from landed.shared.ids import ClientId, UserId


class InLog(NamedTuple):
    """The run is committed up to sequence ``upto``."""

    upto: int
    version: int | None
    """The aggregate's new version, or None if an earlier attempt had already written the events."""


class NotTaken(NamedTuple):
    """The log permanently rejected the first event of the run."""

    code: int
    """The protocol error code, or 0 if there is none."""
    reason: str


async def land(
    log: Log,
    run: Run,
    *,
    client_id: ClientId,
    user_id: UserId | None = None,
    timeout_s: float,
    expected_version: int | None = ANY,
) -> InLog | NotTaken | Regressed | NotShown:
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
            return await _judge(log, run, client_id, taken)
        # the server omitted the highest sequence, so check one event at a time
        fewer = run.entries[:1]
    except LandedError as error:
        if isinstance(error, VersionConflictError) and expected_version is not ANY:
            raise
        following = after_write(error)
        if following is Next.FAULT:
            raise SendingFaultError(
                "The log reported a version conflict for a write without an expected "
                f"version: {error}. Nothing was marked as synced."
            ) from error
        if following is not Next.BLOCK:
            raise
        if not fewer:
            code = error.code if isinstance(error, LogRejectedError) else 0
            is_large = isinstance(error, RequestTooLargeError)
            return NotTaken(code, "too large" if is_large else str(error))
    else:
        return InLog(run.last, appended.versions[0])
    rest = run._replace(entries=fewer)
    return await land(
        log,
        rest,
        client_id=client_id,
        user_id=user_id,
        timeout_s=timeout_s,
        expected_version=expected_version,
    )


async def _judge(
    log: Log, run: Run, client_id: ClientId, error: SequenceTakenError
) -> InLog | Regressed | NotShown:
    highest = error.highest_seq or run.first
    owners = await owners_of(log, run.key, client_id=client_id, first=run.first, last=run.last)
    match judge_taken(run, highest, owners):
        case SettledNumbers(upto=upto):
            return InLog(upto, None)
        case Contradiction():
            raise SendingFaultError(
                f"The log reported sequence {run.first} as taken, but its highest sequence "
                f"is {highest}. Nothing was marked as synced."
            ) from error
        case verdict:
            return verdict
