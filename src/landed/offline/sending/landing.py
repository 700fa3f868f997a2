"""One request to the log, and what became of it: the same judgement for a queue on SQLite and in a browser."""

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
    """The log holds the run up to a number."""

    upto: int
    version: int | None
    """The aggregate's, with these events in it. None: they were there before, and an answer was lost."""


class NotTaken(NamedTuple):
    """The log refuses the first event of the run, for good."""

    code: int
    """The protocol's number; 0 where the refusal has none."""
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
    """Append a run, or find out that it is there.

    Where the log refuses several events, half of them are tried, and half of those: what is before the
    event at fault lands, and then it is alone.

    Raises:
        SendingFaultError: the log gave an answer that is impossible here: a bug in Landed.
        VersionConflictError: the aggregate is not at ``expected_version``.
        LandedError: nobody knows, or not now: send the same events again.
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
        fewer = run.entries[:1]  # without the highest sequence, each is asked about alone
    except LandedError as error:
        if isinstance(error, VersionConflictError) and expected_version is not ANY:
            raise
        following = after_write(error)
        if following is Next.FAULT:
            raise SendingFaultError(
                f"a write without an expected version was answered: {error}; nothing was marked as synced"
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
                f"number {run.first} was called taken, and {highest} the highest one seen"
            ) from error
        case verdict:
            return verdict
