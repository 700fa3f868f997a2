"""The steps of the write loop. Each does one thing and says, in the table's words, what it saw.

Which step comes next is none of their business: that is in moves.py.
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

# Named here because looking a member up in its enumeration costs as much as a step.
_WELL_FORMED: Final = Saw.WELL_FORMED
_NO_HIT: Final = Saw.NO_HIT
_CLEAR: Final = Saw.CLEAR
_ACCEPTED: Final = Saw.ACCEPTED
_LANDED: Final = Saw.LANDED
_KEPT: Final = Saw.KEPT

_MAY_BE_STALE: Final = (Saw.CONFLICT, Saw.TAKEN, Saw.MISSING, Saw.REFUSED)
"""What the log answers to a write that rests on old states."""
_REVERSIBLE: Final = (Saw.CONFLICT, Saw.IN_FLIGHT, Saw.MISSING)
"""Rejections that may be caused by a write that is not durable yet (rule S18)."""

_tuple_new = tuple.__new__
"""Named tuples are made by it where every command passes: a third of the cost."""


async def enter(call: Execution[S, R]) -> Saw:
    """Look at the wish itself, and wait for its turn; nothing has been read yet."""
    command = call.command
    call.rejection = command.malformed
    targets = command.targets
    if call.rejection is None and len(targets) > 1 and len(set(targets)) < len(targets):
        call.rejection = Reject("same_target", "every target must be another aggregate")
    if call.rejection is not None:
        return Saw.MALFORMED
    if call.turns.take_free(targets):
        call.turn = targets
        return _WELL_FORMED
    left_s = call.reader.deadline_at - call.reader.now()
    turn = await call.turns.take(targets, timeout_s=left_s)
    if turn is None:
        call.detail = "other commands on the same aggregates took all the time there was"
        return Saw.OUT_OF_TIME
    call.turn = turn
    return _WELL_FORMED


async def catch_up_all(call: Execution[S, R]) -> Saw:
    """Look for the request, fold what is new of every target, and look again."""
    reader, targets = call.reader, call.command.targets
    call.broken = None
    try:
        call.views = await reader.projection.load(targets, call.event_id, reader.domain)
        saw = _recognise(call)
        if saw is not _NO_HIT:
            return saw
        if not call.known_log.is_known:
            await call.known_log.ask(reader, reader.projection)
            # Another call may have folded the request meanwhile: look before reading past it.
            call.views = await reader.projection.load(targets, call.event_id, reader.domain)
            saw = _recognise(call)
            if saw is not _NO_HIT:
                return saw
        if call.may_rest:
            # The expected version proves that nothing is newer, this request's own event included: if
            # something is, the log refuses the write, and then it is read.
            call.may_rest = False
            if call.policy.scan_horizon_s is None and all(view.version for view in call.views):
                return _look_for_other_writer(call)
        call.is_fresh = True
        for index, view in enumerate(call.views):
            caught_up = await catch_up(reader, view, call.event_id, is_doubted=call.is_doubted)
            if caught_up is view:
                # Nothing is new, and the request was looked for in it already.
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
    """Weigh every unknown attempt against what is visible now."""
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
    """Run the business rules, and make the write that they ask for."""
    try:
        return _decide(call)
    except Exception:
        if call.is_fresh:
            raise
        return Saw.STALE  # like a rejection: an old state may lack what the request names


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
            # Folded before it is sent, so that a mistake in a domain cannot hide a success.
            state = fold(state, event, key)
            events.append(event)
        _check_fingerprint(call, events, key)
        states.append(state)
        # The guard is this attempt's own cursor, and only a cursor of 0 may create.
        guards.append(version)
        parts.append(_tuple_new(Part, (key, tuple(events), version, version == 0, True)))
    call.attempt = _tuple_new(Attempt, (client_seqs, tuple(guards)))
    call.next_states = tuple(states)
    call.write = _tuple_new(Write, (call.identity.client_id, tuple(parts), None))
    return _ACCEPTED


async def send(call: Execution[S, R]) -> Saw:
    """Send the write, once."""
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
    """Keep the answer and move the cursor, all parts in one step.

    A projection that fails here changes nothing for the caller: the event is in the log, and the
    next catch-up folds it (rule S14).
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
            FaultKind.REGRESSED, f"landed at versions {versions} instead of {expected}"
        )
        return Saw.ASTRAY
    return _KEPT


async def verify(call: Execution[S, R]) -> Saw:
    """Ask the log who owns the sequences of the attempt that was refused (rule S20)."""
    saw = await _ask_owners(call, call.attempt, tuple(range(len(call.attempt.client_seqs))))
    if saw is Saw.UNWRITTEN:
        await _raise_floors(call)
    return saw


async def settle(call: Execution[S, R]) -> Saw:
    """Find the answer of a request that is in the log, or rebuild it.

    Each part without an answer is caught up anew, since what was seen of it before may be older
    than the proof.
    """
    call.is_landed = True
    reader = call.reader
    try:
        for index, key in enumerate(call.command.targets):
            if call.answers[index] is not None:
                continue
            (view,) = await reader.projection.load((key,), call.event_id, reader.domain)
            if view.own_answer is None:
                # A part that landed was written: "not found" is always looked into here.
                caught_up = await catch_up(reader, view, call.event_id, is_doubted=True)
                if isinstance(caught_up, CannotFold):
                    call.broken = caught_up
                    return Saw.BROKEN
                view = caught_up
            answered = view.own_answer
            if answered is None:
                version = call.landed_at.get(index, 1)
                if is_behind(view, version):
                    call.detail = f"version {version} of {key} is not readable yet"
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
    """Say whether the views hold the request's answer, wholly, in part, or another request's."""
    call.answers = [view.own_answer for view in call.views]
    if call.answers.count(None) == len(call.answers):
        return _NO_HIT
    known = [answered for answered in call.answers if answered is not None]
    if any(is_other_wish(answered.fingerprint, call.command.fingerprint) for answered in known):
        return Saw.OTHER_FINGERPRINT
    return Saw.HIT if len(known) == len(call.answers) else Saw.PARTIAL_HIT


def _look_for_other_writer(call: Execution[S, R]) -> Saw:
    """Say whether the very request is there under a client id that is not known to be ours.

    Another service may use the same key for a wish of its own. The same wish is more likely our own,
    written by a replica that has another client id already.
    """
    for view in call.views:
        answered = view.answered
        if answered is None or answered.other_writer is None:
            continue
        if not is_other_wish(answered.fingerprint, call.command.fingerprint):
            call.detail = (
                f"this request is in the log under client id {answered.other_writer}, which this "
                "replica does not know. If it is this service's, name it in other_client_ids on every "
                "replica before any of them writes under it; if it is another service's, send a new key"
            )
            return Saw.OTHER_WRITER
    return _NO_HIT


async def _scan(call: Execution[S, R], horizon_s: float) -> Saw:
    """Look back in the log for a request whose answer has expired."""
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
            # It landed after this attempt's catch-up: the view is older than the answer.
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
    """Ask about each part: any of them ours proves the whole, any sibling's disproves it."""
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
    """Say why the log named a version below ours: some servers call a deleted aggregate version 0."""
    for view in call.views:
        if not view.version:
            continue
        try:
            details = await call.reader.details(view.key)
        except AggregateMissingError:
            return Saw.REGRESSED
        except LandedError:
            return Saw.CONFLICT  # nothing was written, and the next catch-up says what is wrong
        if details.is_deleted:
            call.broken = CannotFold(FaultKind.CLOSED, f"{view.key} is deleted")
            return Saw.CLOSED
        if details.version < view.version:
            return Saw.REGRESSED
    return Saw.CONFLICT  # a delete that was accepted and is not visible yet


async def _raise_floors(call: Execution[S, R]) -> None:
    """Remember, for later calls, how far the log says the sequence is taken.

    Never used inside this call: the taken sequence may be on our own event, out of sight.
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
            f"a decision holds events for each of the {targets} targets, at least one each; "
            f"got {[len(events) for events in decision.events]}"
        )


def _check_fingerprint(call: Execution[S, R], events: Seq[Event], key: AggregateKey) -> None:
    """Insist that the events tell the command's own fingerprint.

    Otherwise this process would recognise a retry, and every replica that reads the events from the
    log would refuse it as another request.
    """
    domain, wished = call.reader.domain, call.command.fingerprint
    told = fingerprint_in(events, call.event_id, key, domain)
    if told is not None and told != wished:
        raise ValueError(
            f"not sent: the command's fingerprint is {wished!r}, but "
            f"{type(domain).__name__}.fingerprint_of reads {told!r} back from its event; make both "
            "of the same operation and parts, in the same order"
        )
