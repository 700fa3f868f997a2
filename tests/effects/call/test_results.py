"""An effect stores what its function returns, and nothing else of a successful response."""

import httpx
import pytest
from sqlalchemy import select

from landed import Accepted, Found
from tests.effects.effect_runs import SYNC_AND_ASYNC, register, run
from tests.support.databases import on_sqlite
from tests.support.internals import effects


def create_key(app, then, **options):
    app.responses = lambda _: httpx.Response(201, json={"id": 7, "key": "s3cret"})
    return register(app, app.api, lambda api, _: api.post("/keys"), then=then, **options)


def read_results(app):
    with app.db.engine.connect() as conn:
        return b"".join(conn.scalars(select(effects.c.result)))


@SYNC_AND_ASYNC
@pytest.mark.parametrize("nothing", [None, Found(), Accepted()])
async def test_the_value_of_an_effect_that_returns_nothing_is_not_stored(app, nothing, is_async):
    effect = create_key(app, lambda _: nothing, is_async=is_async)
    async with app:
        await run(app, effect, 1)
        with pytest.raises(LookupError, match="returned nothing"):
            _ = (await effect.get(1)).value
    assert b"s3cret" not in read_results(app)


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("value", [7, False, "", {}])
async def test_a_returned_value_is_stored_without_the_response(app, value):
    effect = create_key(app, lambda _: value)
    async with app:
        await run(app, effect, 1)
        assert (await effect.get(1)).value == value
    assert b"s3cret" not in read_results(app)
