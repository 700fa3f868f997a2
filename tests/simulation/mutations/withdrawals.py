"""Mutations of cancellations and of held rejections in an order, which the model test must detect."""

from __future__ import annotations

from typing import Final

from landed.effects.effect import Effect
from landed.effects.store import attempts, state_changes
from tests.simulation.mutations.mutation import Swap, mutation
from tests.simulation.mutations.simulations import SHOP


@mutation(
    rule="`cancel(run_done=True)` calls `done`",
    patch="it never does",
    caught_by="work_ends_or_has_an_incident",
    simulation=SHOP,
)
def cancel_skips_done(swap: Swap) -> None:
    swap.edit(Effect._cancel, "if self._call_options.run_done", "if False")


@mutation(
    rule="`cancel(run_done=False)` does not call `done`",
    patch="it always does",
    caught_by="cancellation_settles_once",
    simulation=SHOP,
)
def cancel_always_runs_done(swap: Swap) -> None:
    swap.edit(Effect._cancel, "if self._call_options.run_done", "if True")


@mutation(
    rule="Only the call that has cancelled an effect gets `True`",
    patch="so does a second call",
    caught_by="cancellation_settles_once",
    simulation=SHOP,
)
def second_cancel_succeeds(swap: Swap) -> None:
    old = "EffectReason.APPLICATION:\n        return False"
    swap.edit(state_changes.cancel, old, old.replace("False", "not effect.is_given_up"))


@mutation(
    rule="A rejection that waits for an operator holds its order",
    patch="later effects are sent",
    caught_by="held_rejection_keeps_its_place",
    simulation=SHOP,
)
def held_rejection_frees_its_order(swap: Swap) -> None:
    swap.edit(attempts._reason, "effect.order_key is not None", "False")


WITHDRAWALS: Final = (
    cancel_skips_done,
    cancel_always_runs_done,
    second_cancel_succeeds,
    held_rejection_frees_its_order,
)
