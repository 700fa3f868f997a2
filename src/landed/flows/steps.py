"""What each kind of step does: it returns what the journal has, or else starts and records its work."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Final, NoReturn
from uuid import UUID

from msgspec.structs import replace
from sqlalchemy import select

from landed.base.durations import Delay, parse_delay, resolve_delay
from landed.base.task_errors import HandlingError, RetryTransactionError
from landed.base.times import to_datetime
from landed.db.schema.tables import tasks as task_rows
from landed.effects.effect import Effect
from landed.effects.result import Result
from landed.effects.store.views import EffectView
from landed.flows import calls, endings, store
from landed.flows.calls import EncodedCall, Target
from landed.flows.definition import FlowFunction, Signal
from landed.flows.errors import Cancelled, FlowError, ProvenFailure, Suspend
from landed.flows.functions import StepNames, inspect_step, path_of, stored_name
from landed.flows.journal import Journal, Step, StepKind, StepState
from landed.flows.replay import Replay
from landed.flows.results import StepResult, decode_results
from landed.flows.workspace import Workspace
from landed.queue.store import tasks
from landed.restores.lineage import read_restores
from landed.runtime.functions.arguments import exact_json, to_comparable
from landed.runtime.transactions.causes import Tx

CALLS_MAX: Final = 1000
"""One transaction enqueues all calls of a step."""
_STEPS_PER_TURN: Final = 100

type Arguments = tuple[Sequence[Any], Mapping[str, Any]]


class Steps:
    """The steps of one turn. They change ``journal``, which the turn stores when it ends.

    Args:
        definition: The registered flow.
        flow: Its row.
        journal: Its steps so far.
        workspace: The turn's transaction.
        turn_id: The id of the turn's task.
        ended_effects: See ``LockedFlow``.
    """

    def __init__(
        self,
        definition: FlowFunction[..., Any],
        flow: store.FlowRow,
        journal: Journal,
        workspace: Workspace,
        turn_id: UUID | None = None,
        ended_effects: Sequence[EffectView] | None = None,
    ) -> None:
        self._definition = definition
        self._runtime = definition._runtime
        self._flow = flow
        self._journal = journal
        self._workspace = workspace
        self._turn_id = turn_id
        self._ended_effects = ended_effects
        self._called_keys: set[tuple[str, str]] = set()
        self._was_cancelled = False
        self.replay = Replay(
            flow.label,
            definition._reads,
            is_strict=self._runtime.is_dev or self._runtime.is_in_test,
        )
        self.new_calls: list[store.Call] = []
        self.next_turn: Delay | None = None
        """The delay of the turn that this one must enqueue, if any."""

    # --- run and now

    def run(self, function: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        """See ``Flow.run``."""
        step_function = inspect_step(self._runtime, function, self._definition._spec.function)
        names = self._runtime.registry.section(StepNames).get(path_of(function))
        name = names[0] if names else step_function.spec.name
        _, document = self._encode(step_function.arguments, (args, kwargs))
        step = self._advance(StepKind.RUN, name, [document])
        if step.state is StepState.WAITING:
            # If this step fails or snoozes, the rollback must not take an earlier step with it.
            if self._journal.added_count:
                self._yield()
            self._workspace.set_since(self._journal.since_us)
            result = self._workspace.run_step(
                step_function, step_function.arguments.decode(document)
            )
            step = self._journal.finish(step, _state_of([result]), [result])
        (result,) = decode_results(step.outcome)
        self.replay.record_work(has_succeeded=result.rejection is None, is_local=True)
        if result.rejection is not None:
            raise ProvenFailure(result.rejection.rebuild())
        return step_function.value.decode(result)

    def now(self) -> datetime:
        """See ``Flow.now``."""
        step = self._advance(StepKind.NOW, "now")
        if step.state is StepState.WAITING:
            now_us = self._workspace.transact(lambda tx: tx.db.now_us())
            step = self._journal.finish(step, StepState.SUCCEEDED, [StepResult(value=now_us)])
        (result,) = decode_results(step.outcome)
        return to_datetime(result.value)

    # --- call and call_all

    def call(self, target: Target, arguments: Arguments) -> Any:
        """See ``Flow.call``."""
        _, (result,) = self._call(target, [arguments], handles_given_up=False)
        if not result.succeeded:
            raise ProvenFailure(calls.to_rejection(target, result))
        return calls.value_type_of(target).decode(result)

    def call_all(self, target: Target, items: Any, *, handles_given_up: bool) -> list[Result]:
        """See ``Flow.call_all``."""
        # A set has no order that a replay would repeat, and a named tuple may be meant as one argument.
        if not isinstance(items, list | tuple) or not all(
            type(item) in (tuple, dict) for item in items
        ):
            raise FlowError(
                "call_all takes one list, with a tuple or a dict of arguments for each call, such as "
                "[(id,) for id in ids]."
            )
        if len(items) > CALLS_MAX:
            raise FlowError(
                f"call_all got {len(items):,} calls, and the limit is {CALLS_MAX:,}. Call it once for each batch."
            )
        arguments: list[Arguments] = [
            (item, {}) if type(item) is tuple else ((), item) for item in items
        ]
        encoded, results = self._call(target, arguments, handles_given_up=handles_given_up)
        return list(map(partial(calls.to_result, target), encoded, results, strict=True))

    def _call(
        self, target: Target, arguments: Sequence[Arguments], *, handles_given_up: bool
    ) -> tuple[list[EncodedCall], list[StepResult]]:
        encoded = self._encode_calls(target, arguments)
        step = self._advance(StepKind.CALL, target.name, [call.document for call in encoded])
        if step.started_at is None and encoded:
            self._start_calls(step, target, encoded)
        results = self._read_calls(step)
        if len(results) != len(encoded):
            raise FlowError(
                f"Step {step.position + 1} of {self._flow.label} was {target.name} with {len(results)} calls, "
                f"but the function now asks for {len(encoded)}. Roll back, or make the new calls in a new step."
            )
        unknown = next((result for result in results if result.succeeded is None), None)
        if unknown is not None and not handles_given_up:
            raise FlowError(
                f"{target.name} {unknown.key!r} was given up and may have been executed, so {self._flow.label} "
                f"can neither continue nor compensate. To decide in code, write `flow.call_all({target.name}, "
                "[…], handles_given_up=True)`. Or finish the work by hand, and discard this turn."
            )
        return encoded, results

    def _encode_calls(self, target: Any, arguments: Sequence[Arguments]) -> list[EncodedCall]:
        if not isinstance(target, Effect | FlowFunction) or target._runtime is not self._runtime:
            raise FlowError(
                "flow.call takes an effect or a flow of this application. Pass a function to flow.run. "
                "Enqueue a job in such a function, with its later."
            )
        encoded = [EncodedCall(*self._encode(target._arguments, one)) for one in arguments]
        for key, _ in encoded:
            if key and (target.name, key) in self._called_keys:
                raise FlowError(
                    f"{self._flow.label} calls {target.name} {key!r} twice, but a key is executed once. "
                    "Add a parameter to its key= that tells the calls apart."
                )
            self._called_keys.add((target.name, key))
        return encoded

    def _start_calls(self, step: Step, target: Target, encoded: Sequence[EncodedCall]) -> NoReturn:
        needs_value = not calls.value_type_of(target).is_none
        self._workspace.set_since(self._journal.since_us)
        try:
            started = self._workspace.transact(
                lambda tx: [calls.start(tx, target, one) for one in encoded]
            )
        except RetryTransactionError:
            raise
        except HandlingError as e:  # a job would be parked, and not continue after the fix
            raise FlowError(f"{self._flow.label} cannot call {target.name}. {e}") from None
        self.new_calls = [
            store.Call(step.position, ordinal, id, is_open, needs_value)
            for ordinal, (id, is_open) in enumerate(started)
        ]
        unfinished = sum(call.is_open for call in self.new_calls)
        self._journal.write(replace(step, unfinished=unfinished))
        if not unfinished:
            self._yield()
        raise Suspend

    def _read_calls(self, step: Step) -> list[StepResult]:
        """Return the outcomes of a step's calls, or suspend the flow while any is open."""
        if step.unfinished:
            raise Suspend
        if step.state is StepState.WAITING:
            if self._ended_effects and step.started_at is not None:
                results, since_us = calls.outcomes_of(self._ended_effects)
            else:
                results, since_us = self._workspace.transact(partial(self._read_outcomes, step))
            step = self._journal.finish(step, _state_of(results), results, since_us=since_us)
        results = decode_results(step.outcome)
        self.replay.record_work(
            has_succeeded=any(result.succeeded is not False for result in results)
        )
        return results

    def _read_outcomes(self, step: Step, tx: Tx) -> tuple[list[StepResult], int]:
        targets = store.read_targets(tx.conn, self._flow.flow_id, step.position)
        return calls.read_outcomes(tx.conn, targets)

    # --- sleep and wait_for

    def sleep(self, delay: datetime | timedelta | float) -> None:
        """See ``Flow.sleep``."""
        self._wait(StepKind.SLEEP, "sleep", parse_delay("sleep", "delay", delay))

    def wait_for(self, signal: Any, timeout: datetime | timedelta | float) -> Any:
        """See ``Flow.wait_for``."""
        name = self._definition.name
        if not isinstance(signal, Signal) or signal._flow is not self._definition:
            raise FlowError(
                f"wait_for in {name} takes a signal that {name}.signal(…) has returned."
            )
        step = self._wait(
            StepKind.WAIT_FOR, signal.name, parse_delay("wait_for", "timeout", timeout)
        )
        if step.state is StepState.SKIPPED:  # None would claim a timeout
            raise FlowError(
                f"Step {step.position + 1} of {self._flow.label} was {step.name}, which another version has "
                f'skipped. Deploy that version again, or write `flow.removed("{step.name}")` in its place.'
            )
        if step.state is StepState.TIMED_OUT:
            return None
        self.replay.record_work(has_succeeded=True)
        (result,) = decode_results(step.outcome)
        return signal._value.decode(result)

    def _wait(self, kind: StepKind, name: str, length: datetime | timedelta) -> Step:
        step = self._advance(kind, name)
        if step.state is StepState.WAITING:
            step = self._workspace.transact(partial(self._end_wait, step, length))
        if step.state is StepState.WAITING:
            raise Suspend
        if step.state is StepState.CANCELLED:
            self._was_cancelled = True
            raise ProvenFailure(Cancelled("cancelled", f"{self._definition.name} was cancelled."))
        return step

    def _end_wait(self, step: Step, length: datetime | timedelta, tx: Tx) -> Step:
        """Return a wait as it is now: ended by its signal, a cancellation or its time, or still waiting."""
        delay = Delay()
        if step.started_at is None:
            delay = resolve_delay(step.name, length, tx.db.now_us)
            step = replace(step, delay_us=max(0, delay.us), triggered_at=self._journal.since_us)
        sent = store.read_signals(tx.conn, self._flow.flow_id)
        signal = sent.get(step.name) if step.kind is StepKind.WAIT_FOR else None
        may_cancel = not (self._was_cancelled or self.replay.is_handling)
        cancellation = sent.get(store.CANCELLATION) if may_cancel else None
        # A lost run may have ended the wait for another reason, and then have taken the same steps.
        due_us = step.triggered_at + (step.delay_us or 0)
        since_us = min([due_us, *(one.triggered_at for one in (signal, cancellation) if one)])
        if (step.kind is StepKind.WAIT_FOR or cancellation) and _spans_restore(step, tx):
            since_us = step.triggered_at  # the signal or the cancellation itself may be lost
        finish = partial(self._journal.finish, step, since_us=since_us)
        if signal is None and cancellation is None:
            if delay.us > 0:
                self.next_turn = delay
                return self._journal.write(step)
            return finish(StepState.TIMED_OUT) if self._has_timer_fired(tx, step) else step
        self._delete_timer(step, tx)
        if signal is None or (cancellation and _is_cancelled_first(step, signal, cancellation)):
            return finish(StepState.CANCELLED)
        return finish(StepState.SUCCEEDED, decode_results(signal.value))

    def _has_timer_fired(self, tx: Tx, step: Step) -> bool:
        """Return whether a wait's time has passed. Only the queue knows, because it follows a clock's steps."""
        if step.timer_id in (None, self._turn_id):
            return True
        return not tasks.find_ids(tx.conn, select(task_rows.c.task_id), [step.timer_id])

    def _delete_timer(self, step: Step, tx: Tx) -> None:
        if step.timer_id is not None:
            endings.delete_timer(tx.conn, step.timer_id)

    # --- Changes between deploys

    def added(self, name: str) -> bool:
        """See ``Flow.added``."""
        return self._journal.has_added(stored_name(self._runtime.registry, name))

    def removed(self, name: str) -> None:
        """See ``Flow.removed``."""
        step = self._journal.skip_removed(stored_name(self._runtime.registry, name))
        if step is None:
            return
        if step.kind is StepKind.CALL:
            self._read_calls(step)
        elif step.state is StepState.WAITING:
            self._workspace.transact(partial(self._delete_timer, step))
            self._journal.finish(step, StepState.SKIPPED)
        elif step.state is StepState.CANCELLED:
            self._was_cancelled = True
            raise ProvenFailure(Cancelled("cancelled", f"{self._definition.name} was cancelled."))
        elif step.kind is StepKind.RUN or (step.kind, step.state) == (
            StepKind.WAIT_FOR,
            StepState.SUCCEEDED,
        ):
            self.replay.record_work(
                has_succeeded=step.state is StepState.SUCCEEDED, is_local=step.kind is StepKind.RUN
            )

    def changed(self, name: str) -> None:
        """See ``Flow.changed``."""
        self._journal.accept_changed(stored_name(self._runtime.registry, name))

    # --- All kinds

    def _advance(
        self, kind: StepKind, name: str, documents: Sequence[Mapping[str, Any]] | None = None
    ) -> Step:
        digest = None
        if documents is not None:
            comparable = b"\n".join(to_comparable(exact_json(dict(one))) for one in documents)
            digest = self._runtime.app_context.content_digest(comparable)
        if self._journal.added_count >= _STEPS_PER_TURN:
            self._yield()
        return self._journal.advance(kind, name, digest)

    def _encode(self, codec: Any, arguments: Arguments) -> tuple[str, dict[str, Any]]:
        try:
            encoded: tuple[str, dict[str, Any]] = codec.encode(*arguments)
        except TypeError as e:
            problem = str(e).partition(" Pass the session first")[0]
            raise FlowError(
                f"{self._flow.label} has passed invalid arguments to a step. {problem}"
            ) from None
        return encoded

    def _yield(self) -> NoReturn:
        """Commit the steps so far, and continue in another turn."""
        self.next_turn = Delay()
        raise Suspend


def _state_of(results: Sequence[StepResult]) -> StepState:
    outcomes = {result.succeeded for result in results}
    if None in outcomes:
        return StepState.UNKNOWN
    return StepState.REJECTED if False in outcomes else StepState.SUCCEEDED


def _spans_restore(step: Step, tx: Tx) -> bool:
    """Return whether a wait may have begun before a backup was restored.

    A failover does not count. It loses seconds at most, and would hold the calls of every waiting flow.
    """
    restores = read_restores(tx.conn)
    return any(not restore.is_failover and step.triggered_at < restore.at for restore in restores)


def _is_cancelled_first(
    step: Step, signal: store.SentSignal, cancellation: store.SentSignal
) -> bool:
    """Return whether a worker without any delay would have seen the cancellation, and not the signal."""
    return step.started_at is None or cancellation.sent_at <= max(step.started_at, signal.sent_at)
