"""A late outcome that races with another worker's update of the same effect."""

from __future__ import annotations

import pytest

from landed.effects import attempts as beginning
from landed.effects import attempts as ending
from landed.effects import attempts as late_responses
from landed.effects.models import Ambiguous, EffectState, Success
from landed.effects.records import view
from tests.both_databases import worker_lives, workers

pytestmark = pytest.mark.real_loop


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
async def test_a_late_success_that_races_with_a_new_attempt_is_not_lost(app_db, monkeypatch):
    async with workers.acme(app_db) as acme:
        app_context, contract = acme.worker_context.database.context, acme.contract
        effect_id = acme.ask("k")

        def begin(worker):
            return app_db.transact(
                lambda c: beginning.begin(
                    app_context.on(c), view(c, effect_id), contract, worker=worker
                )
            )

        def end(effect, response, **which):
            return app_db.transact(
                lambda c: worker_lives.end_attempt(
                    app_context.on(c),
                    effect,
                    contract,
                    response,
                    delays=worker_lives.DELAYS,
                    **which,
                )
            )

        first = begin("w1")
        acme.outdate(effect_id)
        assert app_db.transact(
            lambda c: ending.abandon(
                app_context.on(c), view(c, effect_id), contract, delays=worker_lives.DELAYS
            )
        )
        assert acme.see(effect_id).state is EffectState.UNKNOWN
        begun = []

        def view_and_then(conn, wanted):
            found = view(conn, wanted)
            if not begun:  # another worker, on another connection, right after the look
                begun.append(begin("w2"))
            return found

        monkeypatch.setattr(late_responses, "view", view_and_then)
        end(first.effect, Success(b"ok"), attempt_no=1)
        assert acme.see(effect_id).has_late_success
        end(begun[0].effect, Ambiguous("no answer"))
        assert acme.see(effect_id).state is EffectState.CONFIRMED
