"""Under simulated faults, each event of an offline device commits exactly once and in order."""

from collections import Counter

import pytest

from landed.log.offline import sender
from landed.log.offline.models import ConfirmedRun
from tests.simulation.fleet.explore import collect_if_due, collected_between_runs
from tests.simulation.offline_run import find_violations, find_violations_after_restore, simulate

pytestmark = pytest.mark.slow

SEEDS = 150
MANY = 5_000
RESTORED = 60


def check_seeds(seeds: range) -> Counter[str]:
    """Assert that the runs have no violations. Return the number of runs that reached each mark."""
    marks: Counter[str] = Counter()
    with collected_between_runs():
        for seed in seeds:
            collect_if_due()
            outcome = simulate(seed)
            assert [] == find_violations(outcome), f"seed {seed}"
            marks.update(set(outcome.marks))
    return marks


@pytest.mark.real_loop
def test_every_event_queued_on_an_offline_device_commits_once_and_in_order():
    marks = check_seeds(range(SEEDS))
    for mark in ("offline.landed.fresh", "offline.landed.taken", "offline.held", "killed"):
        assert marks[mark] > SEEDS // 10, marks
    assert not marks["offline.regressed"], "no store was restored here"
    assert not marks["offline.blocked"]


def check_seeds_with_restores(seeds: range) -> Counter[str]:
    """Do the same as ``check_seeds``, with devices that are restored from backups."""
    marks: Counter[str] = Counter()
    for seed in seeds:
        outcome = simulate(seed, is_restored=True)
        assert [] == find_violations_after_restore(outcome), f"seed {seed}"
        marks.update(set(+outcome.marks))
    return marks


@pytest.mark.real_loop
def test_a_device_restored_from_a_backup_loses_and_duplicates_nothing():
    marks = check_seeds_with_restores(range(500_000, 500_000 + RESTORED))
    assert marks["restored"] > RESTORED // 10, marks
    assert marks["offline.regressed"] > RESTORED // 20, marks
    assert marks["offline.renumbered"], marks


@pytest.mark.long
@pytest.mark.real_loop
def test_a_thousand_simulations_of_a_device_restored_from_a_backup_lose_no_event():
    check_seeds_with_restores(range(600_000, 601_000))


@pytest.mark.long
@pytest.mark.real_loop
def test_thousands_of_simulations_of_offline_devices_violate_no_invariant():
    check_seeds(range(100_000, 100_000 + MANY))


def has_violation(seeds: range) -> bool:
    return any(find_violations(simulate(seed)) for seed in seeds)


@pytest.mark.real_loop
def test_the_simulator_detects_a_device_that_marks_a_batch_synced_on_a_duplicate_sequence_error(
    monkeypatch,
):
    """After a restart, a batch can also contain events that were never sent."""
    monkeypatch.setattr(
        sender, "classify_taken", lambda run, highest, owners: ConfirmedRun(run, run.last)
    )
    assert has_violation(range(SEEDS))


@pytest.mark.real_loop
def test_the_simulator_detects_a_device_that_treats_an_unknown_outcome_as_synced(monkeypatch):
    original = sender.DirectSender._send

    async def send(self, run):
        settled = await original(self, run)
        return settled or ConfirmedRun(run, run.last)

    monkeypatch.setattr(sender.DirectSender, "_send", send)
    assert has_violation(range(SEEDS))
