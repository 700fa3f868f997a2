"""Mutations of the index of stored responses, which must follow the cursor and last for the window."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from landed.log.commands import catch_up
from landed.log.commands.models import RetryPolicy
from landed.log.projections import base as fold
from landed.log.projections.memory import MemoryProjection
from tests.simulation.mutations.mutation import Mutation, Swap, mutation
from tests.simulation.mutations.simulations import FLEET
from tests.support.simulated.event_loop import sim_loop, this_host

_rule: Final = partial(mutation, simulation=FLEET)
_ONCE: Final = "a_request_commits_at_most_once"


@_rule(
    rule="Every attempt checks the index for a stored result",
    patch="the projection never finds a result",
    caught_by=_ONCE,
)
def index_not_queried(swap: Swap) -> None:
    view = MemoryProjection._view

    def mutated(self: Any, key: Any, event_id: Any, domain: Any) -> Any:
        return view(self, key, None, domain)

    swap(MemoryProjection, "_view", mutated)


@_rule(
    rule="Recording a write stores its result together with the cursor",
    patch="recording a write moves the cursor and stores no result",
    caught_by=_ONCE,
)
def write_not_indexed(swap: Swap) -> None:
    record = MemoryProjection.record

    async def only_the_cursor(self: Any, steps: Any) -> None:
        await record(self, [step._replace(entries=()) for step in steps])

    swap(MemoryProjection, "record", only_the_cursor)


@_rule(
    rule="Folding an event stores its result together with the cursor",
    patch="folding moves the cursor and stores no results",
    caught_by=_ONCE,
)
def fold_not_indexed(swap: Swap) -> None:
    advance = MemoryProjection.advance

    async def only_the_cursor(self: Any, step: Any) -> bool:
        return await advance(self, step._replace(entries=()))

    swap(MemoryProjection, "advance", only_the_cursor)


@_rule(
    rule="The index and the cursor are stored together",
    patch="replicas share their cursors but not their results",
    caught_by=_ONCE,
)
def cursors_shared_without_results(swap: Swap) -> None:
    init = MemoryProjection.__init__

    def sharing(self: Any, **rest: Any) -> None:
        init(self, **rest)
        loop = sim_loop()
        shared = loop.__dict__.setdefault("cursors_shared_without_results", self._aggregates)
        self._aggregates = shared
        self._own = {}

    view = MemoryProjection._view
    advance, record = MemoryProjection.advance, MemoryProjection.record

    def view_own_results(self: Any, key: Any, event_id: Any, domain: Any) -> Any:
        seen = view(self, key, event_id, domain)
        is_mine = event_id is not None and (key, event_id) in self._own
        return seen if is_mine else seen._replace(recorded=None)

    def mark(self: Any, step: Any) -> None:
        for entry in step.entries:
            self._own[step.key, entry.event_id] = True

    async def advancing(self: Any, step: Any) -> bool:
        mark(self, step)
        return await advance(self, step)

    async def recording(self: Any, steps: Any) -> None:
        for step in steps:
            mark(self, step)
        await record(self, steps)

    swap(MemoryProjection, "__init__", sharing)
    swap(MemoryProjection, "_view", view_own_results)
    swap(MemoryProjection, "advance", advancing)
    swap(MemoryProjection, "record", recording)


@_rule(
    rule="A result's age is measured in server time, never on a host's wall clock",
    patch="a folded event's age is the host's wall clock minus its timestamp",
    caught_by=_ONCE,
)
def age_by_wall_clock(swap: Swap) -> None:
    def by_wall(*, batch_ms: int, newest_ms: int, life_ms: float) -> float:
        return life_ms - max(0, sim_loop().clock(this_host()).wall_ms() - batch_ms)

    swap(fold, "remaining_ttl_ms", by_wall)


@_rule(
    rule="A result is retained for the whole window",
    patch="results expire after a quarter of the window",
    caught_by=_ONCE,
)
def window_cut_short(swap: Swap) -> None:
    life_ms: Any = RetryPolicy.life_ms
    swap(RetryPolicy, "life_ms", property(lambda self: life_ms.fget(self) / 4))


@_rule(
    rule="A request found while folding gets its result, however old the event is",
    patch="a request found while folding is looked up only in the index",
    caught_by=_ONCE,
)
def found_but_not_returned(swap: Swap) -> None:
    fold_page = swap.original(catch_up, "fold_page")

    def mutated(view: Any, batches: Any, **rest: Any) -> Any:
        folded = fold_page(view, batches, **rest)
        if not isinstance(folded, fold.FoldedPage):
            return folded
        return folded._replace(view=folded.view._replace(recorded=view.recorded))

    swap(catch_up, "fold_page", mutated)


RESPONSE_INDEX: Final[tuple[Mutation, ...]] = (
    index_not_queried,
    write_not_indexed,
    fold_not_indexed,
    cursors_shared_without_results,
    age_by_wall_clock,
    window_cut_short,
    found_but_not_returned,
)
