"""Functions on typed aggregates under every fault: one execution and one response per key."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from landed import Aggregate, Landed, Rejected, event
from landed._internal.errors import ConfigurationError
from landed.log.aggregates import store as deciding
from landed.log.aggregates.base import at_version, copy_of, get_pending_events
from landed.log.aggregates.snapshots import Snapshots
from landed.log.aggregates.store import AggregateStore, Decide, Decision, Outcome
from landed.testing import explore
from landed.testing.exploration import simulate

pytestmark = pytest.mark.real_loop  # runs bring a loop of their own

SEEDS = 6
HUNTED = (7, 20, 61, *range(30))
"""What is broken on purpose is looked for here, first where it was found last."""
MANY = 10_000


class Card(Aggregate):
    cents: int = 0

    @event
    def added(self, by: int) -> None:
        self.cents += by


def add(card: Card, by: int) -> None:
    if card.cents + by < 0:
        raise Rejected("too_little", left=card.cents)
    card.added(by)


def add_and_look(card: Card, other: Card, by: int) -> dict[str, int]:
    add(card, by)
    return {"other": other.cents}


def add_to_both(card: Card, other: Card, by: int) -> None:
    add(card, by)
    other.added(1)


landed = Landed("cards", "memory:")


def add_to_loaded(cards: list[Card], by: int) -> None:
    for card in (*cards, landed.aggregates.get_sync(Card, "a")):
        add(card, by)


def split(card: Card) -> None:
    add(card, -5)
    Card(f"from {card.id}").added(5)


FUNCTIONS: list[Callable[..., Any]] = [add, add_and_look, add_to_both, add_to_loaded, split]
DRAW = {"by": lambda rng: rng.choice((5, 7, -6, -20))}


def is_covered(card: Card) -> bool:
    return card.cents >= 0


def test_each_idempotency_key_executes_once_and_has_one_response_under_simulated_faults():
    """Guards against events that land twice, and against a no to what had landed."""
    runs = [simulate(seed, FUNCTIONS, check=is_covered, draw=DRAW) for seed in range(SEEDS)]
    assert [run.wrong for run in runs] == [[]] * SEEDS
    assert sum(run.obstacles for run in runs) > SEEDS, "nothing was in the way"


def test_cached_aggregate_state_equals_the_replayed_history_under_simulated_faults(monkeypatch):
    """Guards against a snapshot that does not match its version, under every fault."""
    monkeypatch.setattr(Snapshots, "every", 2)
    monkeypatch.setattr(Snapshots, "lookup_after", 1)
    explore(*FUNCTIONS, check=is_covered, draw=DRAW, runs=SEEDS // 2)


@pytest.mark.long
def test_each_idempotency_key_executes_once_in_many_simulated_runs():
    for seed in range(1_000, 1_000 + MANY):
        explore(*FUNCTIONS, check=is_covered, draw=DRAW, seed=seed)


def test_the_simulator_detects_a_violated_business_invariant_and_reports_the_seed():
    """Guards against an explorer that is content with everything."""

    def careless(card: Card, by: int) -> None:
        card.added(by)

    with pytest.raises(AssertionError, match=r"Card \w, .*'cents': -(.|\n)*seed=\d+\) repeats it"):
        explore(careless, check=is_covered, draw=DRAW, runs=len(HUNTED))


def test_the_simulator_raises_and_names_a_parameter_whose_values_it_cannot_generate():
    def weigh(card: Card, by: complex) -> None: ...

    with pytest.raises(ConfigurationError, match="Cannot generate values for the parameter by"):
        explore(weigh)


def _is_noticed() -> bool:
    return any(simulate(seed, FUNCTIONS, check=is_covered, draw=DRAW).wrong for seed in HUNTED)


def test_the_simulator_detects_an_idempotency_key_stored_without_an_expected_version(
    monkeypatch,
):
    record_part = deciding.record_part
    monkeypatch.setattr(
        deciding, "record_part", lambda *of: record_part(*of)._replace(expected_version=None)
    )
    assert _is_noticed()


def test_the_simulator_detects_a_command_rejected_on_stale_state(monkeypatch):
    attempt = AggregateStore._attempt

    async def hasty(
        self: AggregateStore, command: Any, decide: Decide, *, is_fresh: bool
    ) -> Outcome:
        if is_fresh:
            return await attempt(self, command, decide, is_fresh=True)
        unit = await self._begin(command, is_fresh=False)
        return await self._write(command, unit, await deciding._run(command, decide, unit))

    monkeypatch.setattr(AggregateStore, "_attempt", hasty)
    assert _is_noticed()


def test_the_simulator_detects_a_missing_version_check_on_an_aggregate_that_was_only_read(
    monkeypatch,
):
    write = deciding.Write
    monkeypatch.setattr(
        deciding, "Write", lambda who, parts: write(who, tuple(p for p in parts if p.events))
    )
    assert _is_noticed()


def test_the_simulator_detects_a_rejection_that_is_returned_without_being_stored(monkeypatch):
    write = AggregateStore._write

    async def forgetful(
        self: AggregateStore, command: Any, unit: Any, decision: Decision
    ) -> Outcome:
        if decision.is_rejection:
            return Outcome(decision.response, is_replayed=False)
        return await write(self, command, unit, decision)

    monkeypatch.setattr(AggregateStore, "_write", forgetful)
    assert _is_noticed()


def test_the_simulator_detects_aggregate_state_cached_before_its_commit(monkeypatch):
    write = AggregateStore._write

    async def hasty(self: AggregateStore, command: Any, unit: Any, decision: Decision) -> Outcome:
        for address, state in unit.states.items():
            if get_pending_events(state) and not decision.is_rejection:
                early = copy_of(state)
                at_version(early, state.version + 1)
                self._cache(self._names.key_of(address), unit.loaded[address]._replace(state=early))
        return await write(self, command, unit, decision)

    monkeypatch.setattr(AggregateStore, "_write", hasty)
    assert _is_noticed()
