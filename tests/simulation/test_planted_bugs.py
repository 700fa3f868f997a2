"""Rules broken on purpose: a simulator that finds nothing proves nothing unless it finds these.

Each test patches one rule away, in the test only, and counts how many seeds it takes to notice.
"""

from __future__ import annotations

from itertools import islice

from landed._internal.errors import OutcomeUnknownError
from landed.log.client.pool import Pool
from landed.log.commands import steps
from landed.log.commands.transitions import Step, StepResult
from landed.log.model import SequenceInFlight, SequenceTaken
from landed.log.model.requests import ANY
from landed.log.projections.memory import MemoryProjection
from landed.log.storage.group_commit import writer
from landed.log.storage.memory import MemoryStore
from tests.simulation.fleet.explore import explore

SEEDS = 150


def is_found(invariant: str, *, start: int = 0, runs: int = 3) -> bool:
    """Whether an invariant is broken in the first runs that are not clean; one often breaks another.

    ``start``: a seed not far before the one that found it last, so that a test need not live them all.
    """
    broken = (report for report in explore(range(start, start + SEEDS)) if report.violations)
    return any(
        violation.invariant == invariant
        for report in islice(broken, runs)
        for violation in report.violations
    )


def test_the_simulator_detects_a_retry_with_a_new_client_sequence_after_an_unknown_outcome(
    monkeypatch,
):
    recognise = steps._recognize

    def look_only_once(call):
        return recognise(call) if call.attempts == 1 else StepResult.NO_HIT

    async def validate_nothing(call):
        return StepResult.DEAD if call.unknown else StepResult.CLEAR

    monkeypatch.setattr(steps, "_recognize", look_only_once)
    monkeypatch.setitem(steps.STEPS, Step.EVALUATE, validate_nothing)
    assert is_found("a_request_commits_at_most_once", start=10)


def test_the_simulator_detects_a_projection_that_does_not_look_up_stored_responses(monkeypatch):
    view = MemoryProjection._view

    def forgetful(self, key, event_id, domain):
        return view(self, key, None, domain)

    monkeypatch.setattr(MemoryProjection, "_view", forgetful)
    assert is_found("a_request_commits_at_most_once", runs=5)


def test_the_simulator_detects_a_projection_that_advances_without_storing_the_response(monkeypatch):
    record = MemoryProjection.record

    async def moves_only_the_cursor(self, steps):
        await record(self, [step._replace(entries=()) for step in steps])

    monkeypatch.setattr(MemoryProjection, "record", moves_only_the_cursor)
    assert is_found("a_request_commits_at_most_once", start=15)


def test_the_simulator_detects_a_log_that_checks_the_client_sequence_before_the_expected_version(
    monkeypatch,
):
    judge = writer.validate_write

    def swapped(write, uncommitted, **rest):
        unguarded = write._replace(
            parts=tuple(part._replace(expected_version=ANY) for part in write.parts)
        )
        result = judge(unguarded, uncommitted, **rest)
        is_sequence = isinstance(result, SequenceTaken | SequenceInFlight)
        return result if is_sequence else judge(write, uncommitted, **rest)

    monkeypatch.setattr(writer, "validate_write", swapped)
    assert is_found("expected_version_is_checked_before_sequence", start=25)


def test_the_simulator_detects_a_log_client_that_resends_a_write_after_an_unknown_outcome(
    monkeypatch,
):
    write_once = Pool.write

    async def sends_again(self, write, *, timeout_s=None):
        try:
            return await write_once(self, write, timeout_s=timeout_s)
        except OutcomeUnknownError:
            return await write_once(self, write, timeout_s=timeout_s)

    monkeypatch.setattr(Pool, "write", sends_again)
    assert is_found("a_write_is_sent_at_most_once")


def test_the_simulator_detects_treating_a_duplicate_sequence_error_as_success(monkeypatch):
    async def believes(call):
        return StepResult.OWN_EVENT

    monkeypatch.setattr(steps, "_find_owners", lambda call, attempt, parts: believes(call))
    assert is_found("every_success_is_in_the_log", start=310)


def test_the_simulator_detects_a_log_writer_that_acknowledges_rolled_back_writes(monkeypatch):
    roll_back = writer.GroupCommitWriter._roll_back

    def claims_success(self, error):
        for group in list(self._groups):
            for done, response in zip(group.callbacks, group.responses, strict=True):
                done(response)
            group.callbacks.clear()
        roll_back(self, error)

    monkeypatch.setattr(writer.GroupCommitWriter, "_roll_back", claims_success)
    assert is_found("at_the_moment", runs=10)


def test_the_simulator_detects_a_log_store_that_persists_only_one_account_of_a_money_transfer(
    monkeypatch,
):
    commit = MemoryStore.commit

    def half(self, group):
        commit(self, group[:1])

    monkeypatch.setattr(MemoryStore, "commit", half)
    assert is_found("a_transfer_is_atomic", start=10, runs=10)


def test_the_simulator_detects_a_log_writer_that_treats_an_unknown_commit_as_rolled_back(
    monkeypatch,
):
    monkeypatch.setattr(writer.GroupCommitWriter, "_stop", writer.GroupCommitWriter._roll_back)
    assert any(report.violations for report in explore(range(105, 700)))


def test_the_simulator_detects_a_log_writer_that_reuses_log_positions_after_a_restart(monkeypatch):
    open_store = MemoryStore.open
    monkeypatch.setattr(MemoryStore, "open", lambda self: (0, open_store(self)[1]))
    assert is_found("at_the_moment", runs=20)


def test_the_simulator_reports_no_violation_without_an_injected_bug():
    assert not any(report.violations for report in explore(range(5)))
