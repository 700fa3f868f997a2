"""The steps of the write loop.

Each returns a result, which the transition table maps to the next step.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from collections.abc import Sequence as Seq
from typing import Any, Final, TypeVar

from landed.aggregates.commands.catch_up import CannotFold, catch_up, is_other_wish
from landed.aggregates.commands.command import Accept, Reject
from landed.aggregates.commands.execution import Execution
from landed.aggregates.commands.failures import read_failed, write_failed
from landed.aggregates.commands.moves import (
    At,
    Attempt,
    Saw,
    Weighed,
    can_land,
    is_behind,
    next_seq,
    next_versions,
    weigh,
)
from landed.aggregates.commands.outcomes import FaultKind
from landed.aggregates.commands.ownership import ForeignEvent, OwnEvent, find_request, who_owns
from landed.aggregates.projections.fold import fingerprint_in
from landed.aggregates.projections.interface import Advance, AnswerToKeep, RecordedAnswer
from landed.log.errors import AggregateMissingError
from landed.log.rules import Event, Part, Write
from landed.shared.errors import LandedError, StorageError
from landed.shared.ids import AggregateKey

S = TypeVar("S")
R = TypeVar("R")

# These aliases exist because an enum member lookup costs as much as a step.
_WELL_FORMED: Final = Saw.WELL_FORMED
_NO_HIT: Final = Saw.NO_HIT
_CLEAR: Final = Saw.CLEAR
_ACCEPTED: Final = Saw.ACCEPTED
_LANDED: Final = Saw.LANDED
_KEPT: Final = Saw.KEPT

_MAY_BE_STALE: Final = (Saw.CONFLICT, Saw.TAKEN, Saw.MISSING, Saw.REFUSED)
"""Rejections that a write based on stale states can cause."""
_REVERSIBLE: Final = (Saw.CONFLICT, Saw.IN_FLIGHT, Saw.MISSING)
"""Rejections that may be caused by a write that is not durable yet (rule S18)."""

_tuple_new = tuple.__new__
"""Builds named tuples on the hot path, at a third of the constructor's cost."""


async def enter(call: Execution[S, R]) -> Saw:
    """Validate the command and acquire the locks on its targets."""
    command = call.command
    call.rejection = command.malformed
    targets = command.targets
    if call.rejection is None and len(targets) > 1 and len(set(targets)) < len(targets):
        call.rejection = Reject(
            "same_target", "The targets of a command must be distinct aggregates."
        )
    if call.rejection is not None:
        return Saw.MALFORMED
    if call.turns.take_free(targets):
        call.turn = targets
        return _WELL_FORMED
    left_s = call.reader.deadline_at - call.reader.now()
    turn = await call.turns.take(targets, timeout_s=left_s)
    if turn is None:
        call.detail = "The deadline passed while waiting for other commands on the same aggregates."
        return Saw.OUT_OF_TIME
    call.turn = turn
    return _WELL_FORMED


async def catch_up_all(call: Execution[S, R]) -> Saw:
    """Catch up on every target, checking before and after whether the request is already committed."""
    reader, targets = call.reader, call.command.targets
    call.broken = None
    try:
        call.views = await reader.projection.load(targets, call.event_id, reader.domain)
        saw = _recognise(call)
        if saw is not _NO_HIT:
            return saw
        if not call.known_log.is_known:
            await call.known_log.ask(reader, reader.projection)
            # Another call may have folded the request meanwhile, so check before reading past it.
            call.views = await reader.projection.load(targets, call.event_id, reader.domain)
            saw = _recognise(call)
            if saw is not _NO_HIT:
                return saw
        if call.may_rest:
            # Skip the read. If a newer event exists, including this request's own, the expected
            # version makes the log reject the write, and the next attempt reads it.
            call.may_rest = False
            if call.policy.scan_horizon_s is None and all(view.version for view in call.views):
                return _look_for_other_writer(call)
        call.is_fresh = True
        for index, view in enumerate(call.views):
            caught_up = await catch_up(reader, view, call.event_id, is_doubted=call.is_doubted)
            if caught_up is view:
                # There are no new events, and this view was already checked.
                continue
            if isinstance(caught_up, CannotFold):
                # Another part may still prove that the whole request landed (rule S24).
                call.broken = caught_up
                continue
            call.views = (*call.views[:index], caught_up, *call.views[index + 1 :])
            if caught_up.own_answer is not None:
                return _recognise(call)
        if call.broken is not None:
            return Saw.BROKEN
        if call.policy.scan_horizon_s is not None and not call.has_scanned:
            saw = await _scan(call, call.policy.scan_horizon_s)
            if saw is not _NO_HIT:
                return saw
    except LandedError as error:
        return read_failed(call, error)
    return _look_for_other_writer(call)


async def judge(call: Execution[S, R]) -> Saw:
    """Determine whether each attempt with an unknown outcome can still commit."""
    if call.rejected:
        call.rejected = tuple([one for one in call.rejected if can_land(one, call.views)])
    if not call.unknown:
        return Saw.LAST_LOOK if call.is_last_look else _CLEAR
    live = []
    for attempt in call.unknown:
        weighed, parts = weigh(attempt, call.views)
        if weighed is Weighed.LIVE:
            live.append(attempt)
        elif weighed is Weighed.ASK_OWNER:
            saw = await _ask_owners(call, attempt, parts)
            if saw is not Saw.SIBLING:
                return saw
    call.unknown = tuple(live)
    if call.is_last_look:
        return Saw.LAST_LOOK
    return Saw.LIVE if live else Saw.DEAD


async def decide(call: Execution[S, R]) -> Saw:
    """Run the command's business rules and build the write."""
    try:
        return _decide(call)
    except Exception:
        if call.is_fresh:
            raise
        return Saw.STALE  # a stale state may lack something that the request refers to


def _decide(call: Execution[S, R]) -> Saw:
    command, views = call.command, call.views
    decision = command.decide(tuple([view.state for view in views]))
    if isinstance(decision, Reject):
        if not call.is_fresh:
            return Saw.STALE
        call.rejection = decision
        return Saw.REJECTED_IN_DOUBT if call.may_land else Saw.REJECTED
    _check_shape(decision, len(views))
    if call.is_deriving:
        client_seqs = tuple([next_seq(view) for view in views])
        call.is_deriving = False
    else:
        client_seqs = call.attempt.client_seqs
    fold, event_id = call.reader.domain.fold, call.event_id
    guards, parts, states = [], [], []
    for view, first_seq, proposed in zip(views, client_seqs, decision.events, strict=True):
        key, state, version = view[:3]
        events = []
        for client_seq, new in enumerate(proposed, first_seq):
            major, value, minor, event_ms, iv = new
            event = _tuple_new(Event, (client_seq, 0, event_id, event_ms, major, minor, value, iv))
            # Fold before sending, so that a bug in the domain cannot hide a successful write.
            state = fold(state, event, key)
            events.append(event)
        _check_fingerprint(call, events, key)
        states.append(state)
        # The expected version comes from this attempt's view. Only version 0 may create.
        guards.append(version)
        parts.append(_tuple_new(Part, (key, tuple(events), version, version == 0, True)))
    call.attempt = _tuple_new(Attempt, (client_seqs, tuple(guards)))
    call.next_states = tuple(states)
    call.write = _tuple_new(Write, (call.identity.client_id, tuple(parts), None))
    return _ACCEPTED


async def send(call: Execution[S, R]) -> Saw:
    """Send the write once, without retrying."""
    assert call.write is not None
    timeout_s = call.reader.timeout_s()
    if timeout_s <= 0:
        return Saw.OUT_OF_TIME
    try:
        landed = await call.reader.log.write(call.write, timeout_s=timeout_s)
    except LandedError as error:
        call.last_sent = write_failed(call, error)
        saw = call.last_sent
        if not call.is_fresh and saw in _MAY_BE_STALE:
            saw = Saw.STALE
        elif saw is Saw.REGRESSED:
            saw = await _why_below(call)
        is_reversible = saw is Saw.CONFLICT or call.last_sent in _REVERSIBLE
        if is_reversible and call.attempt not in call.rejected:
            call.rejected = (*call.rejected, call.attempt)
        return saw
    call.versions = landed.versions
    call.is_landed = True
    return _LANDED


async def record(call: Execution[S, R]) -> Saw:
    """Store the result and advance the projection, atomically for all targets.

    A projection failure does not affect the caller. The event is in the log, and the next catch-up
    folds it (rule S14).
    """
    assert call.write is not None
    expected = next_versions(call.attempt)
    versions = call.versions or expected
    fingerprint, life_ms = bytes(call.command.fingerprint), call.policy.life_ms
    steps: list[Advance[S]] = []
    for index, part in enumerate(call.write.parts):
        state, version = call.next_states[index], versions[index]
        answered: RecordedAnswer[S] = _tuple_new(
            RecordedAnswer, (state, version, fingerprint, True, None)
        )
        call.answers[index] = answered
        entry = _tuple_new(AnswerToKeep, (call.event_id, answered, life_ms))
        base, newest_ms = call.attempt.guards[index], call.views[index].newest_ms
        client_seq = part.events[-1].client_seq
        step = (part.key, base, state, version, client_seq, newest_ms, (entry,))
        steps.append(_tuple_new(Advance, step))
    if len(steps) > 1:
        steps.sort(key=lambda step: step.key)
    try:
        await call.projection.record(steps)
    except StorageError as error:
        call.note("loop.record_failed", {"event_id": call.event_id, "detail": str(error)})
    if versions != expected:
        call.broken = CannotFold(
            FaultKind.REGRESSED,
            (f"The write was committed at versions {versions} instead of the expected {expected}."),
        )
        return Saw.ASTRAY
    return _KEPT


async def verify(call: Execution[S, R]) -> Saw:
    """Look up which events hold the client sequences of the rejected attempt (rule S20)."""
    saw = await _ask_owners(call, call.attempt, tuple(range(len(call.attempt.client_seqs))))
    if saw is Saw.UNWRITTEN:
        await _raise_floors(call)
    return saw


async def settle(call: Execution[S, R]) -> Saw:
    """Find or rebuild the result of a request that is known to be committed.

    Each target without a result is caught up again, because its view may predate the commit.
    """
    call.is_landed = True
    reader = call.reader
    try:
        for index, key in enumerate(call.command.targets):
            if call.answers[index] is not None:
                continue
            (view,) = await reader.projection.load((key,), call.event_id, reader.domain)
            if view.own_answer is None:
                # The aggregate is known to have been written, so always verify "not found".
                caught_up = await catch_up(reader, view, call.event_id, is_doubted=True)
                if isinstance(caught_up, CannotFold):
                    call.broken = caught_up
                    return Saw.BROKEN
                view = caught_up
            answered = view.own_answer
            if answered is None:
                version = call.landed_at.get(index, 1)
                if is_behind(view, version):
                    call.detail = (
                        f"Version {version} of aggregate {key} is committed but not readable yet."
                    )
                    return Saw.BEHIND
                answered = RecordedAnswer(view.state, view.version, None, is_exact=False)
            elif is_other_wish(answered.fingerprint, call.command.fingerprint):
                return Saw.OTHER_FINGERPRINT
            call.answers[index] = answered
    except LandedError as error:
        saw = read_failed(call, error)
        return Saw.BEHIND if saw is Saw.READ_FAILED else saw
    return Saw.ANSWERED


STEPS: Final[dict[At, Callable[[Execution[Any, Any]], Awaitable[Saw]]]] = {
    At.ENTER: enter,
    At.CATCH_UP: catch_up_all,
    At.JUDGE: judge,
    At.DECIDE: decide,
    At.SEND: send,
    At.RECORD: record,
    At.VERIFY: verify,
    At.SETTLE: settle,
}


def _recognise(call: Execution[S, R]) -> Saw:
    """Check whether the views hold this request's result, for all targets or for some."""
    call.answers = [view.own_answer for view in call.views]
    if call.answers.count(None) == len(call.answers):
        return _NO_HIT
    known = [answered for answered in call.answers if answered is not None]
    if any(is_other_wish(answered.fingerprint, call.command.fingerprint) for answered in known):
        return Saw.OTHER_FINGERPRINT
    return Saw.HIT if len(known) == len(call.answers) else Saw.PARTIAL_HIT


def _look_for_other_writer(call: Execution[S, R]) -> Saw:
    """Check whether this request was written under a client id that is not configured.

    Another service may use the same key for a different command. An identical command was more
    likely written by a replica of this service that already has a new client id.
    """
    for view in call.views:
        answered = view.answered
        if answered is None or answered.other_writer is None:
            continue
        if not is_other_wish(answered.fingerprint, call.command.fingerprint):
            call.detail = (
                "This request is in the log under the unknown client id "
                f"{answered.other_writer}. If the id belongs to this service, add it to "
                "other_client_ids on every replica before any replica writes under it. If "
                "it belongs to another service, use a new idempotency key."
            )
            return Saw.OTHER_WRITER
    return _NO_HIT


async def _scan(call: Execution[S, R], horizon_s: float) -> Saw:
    """Scan the log for a request whose stored result has expired."""
    reader = call.reader
    views = list(call.views)
    for index, view in enumerate(views):
        if not view.version:
            continue
        found = await find_request(
            reader.page,
            view.key,
            client_ids=call.identity.own,
            event_id=call.event_id,
            since_ms=view.newest_ms - int(horizon_s * 1000),
            domain=reader.domain,
        )
        if found is None:
            continue
        if is_behind(view, found.version):
            # It was committed after this attempt's catch-up, so the view is too old.
            call.has_scanned = True
            call.landed_at = {**call.landed_at, index: found.version}
            is_other = is_other_wish(found.fingerprint, call.command.fingerprint)
            return Saw.OTHER_FINGERPRINT if is_other else Saw.PARTIAL_HIT
        answered = RecordedAnswer(view.state, view.version, found.fingerprint, is_exact=False)
        entry = AnswerToKeep(call.event_id, answered, call.policy.life_ms)
        await reader.projection.advance(
            Advance(
                view.key,
                view.version,
                view.state,
                view.version,
                view.client_seq,
                view.newest_ms,
                (entry,),
            )
        )
        views[index] = view._replace(answered=answered)
    call.has_scanned = True
    call.views = tuple(views)
    return _recognise(call)


async def _ask_owners(call: Execution[S, R], attempt: Attempt, parts: tuple[int, ...]) -> Saw:
    """Look up the owner of each part's sequence.

    One event of this request proves that the whole write committed. One event of another request
    proves that it did not.
    """
    is_sibling = False
    try:
        for index in parts:
            owner = await who_owns(
                call.reader.page,
                call.command.targets[index],
                client_seq=attempt.client_seqs[index],
                client_id=call.identity.client_id,
                event_id=call.event_id,
                domain=call.reader.domain,
            )
            if isinstance(owner, OwnEvent):
                call.note("loop.asked_owner", {"event_id": call.event_id, "owner": "ours"})
                call.landed_at = {**call.landed_at, index: owner.version}
                if is_other_wish(owner.fingerprint, call.command.fingerprint):
                    return Saw.OTHER_FINGERPRINT
                return Saw.OURS
            is_sibling = is_sibling or isinstance(owner, ForeignEvent)
    except LandedError as error:
        return read_failed(call, error)
    saw = Saw.SIBLING if is_sibling else Saw.UNWRITTEN
    call.note("loop.asked_owner", {"event_id": call.event_id, "owner": saw.value})
    return saw


async def _why_below(call: Execution[S, R]) -> Saw:
    """Classify a conflict whose actual version is below the expected one.

    Some servers report a deleted aggregate as version 0.
    """
    for view in call.views:
        if not view.version:
            continue
        try:
            details = await call.reader.details(view.key)
        except AggregateMissingError:
            return Saw.REGRESSED
        except LandedError:
            return Saw.CONFLICT  # nothing was written, and the next catch-up reports the cause
        if details.is_deleted:
            call.broken = CannotFold(FaultKind.CLOSED, f"Aggregate {view.key} is deleted.")
            return Saw.CLOSED
        if details.version < view.version:
            return Saw.REGRESSED
    return Saw.CONFLICT  # a delete that was accepted and is not visible yet


async def _raise_floors(call: Execution[S, R]) -> None:
    """Store the highest client sequence that the log reported, for later calls.

    This call must not use it, because the sequence may belong to its own event, not yet visible.
    """
    taken = call.taken
    if taken is None or taken.highest_seq is None:
        return
    for key, client_seq in zip(call.command.targets, call.attempt.client_seqs, strict=True):
        is_named = taken.key == key if taken.key is not None else True
        if is_named and taken.attempted_seq in (None, client_seq):
            try:
                await call.projection.raise_floor(key, taken.highest_seq)
            except StorageError as error:
                call.note("loop.record_failed", {"event_id": call.event_id, "detail": str(error)})


def _check_shape(decision: Accept, targets: int) -> None:
    if len(decision.events) != targets or not all(decision.events):
        raise ValueError(
            f"A decision must contain at least one event for each of the {targets} targets, "
            f"but the event counts are {[len(events) for events in decision.events]}."
        )


def _check_fingerprint(call: Execution[S, R], events: Seq[Event], key: AggregateKey) -> None:
    """Check that the domain derives the command's fingerprint from the events.

    Otherwise this process would recognize a retry, but replicas that read the events from the log
    would reject it as a reused key.
    """
    domain, wished = call.reader.domain, call.command.fingerprint
    told = fingerprint_in(events, call.event_id, key, domain)
    if told is not None and told != wished:
        raise ValueError(
            f"The write was not sent. The command's fingerprint is {wished!r}, but "
            f"{type(domain).__name__}.fingerprint_of returns {told!r} for its event. Build "
            "both from the same operation and parts, in the same order."
        )
