"""Replays of a handler whose keys differ from those of its first run."""

from itertools import count

import pytest
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from tests.support.databases import on_sqlite
from tests.support.replay_shop import driver, shop  # noqa: F401
from tests.support.sample_app import note

# ruff: noqa: F811  # the fixture `shop`
REPLAY = "replay", "stripe", "--since", "2020-01-01T00:00Z"
APPROVAL = "--approved-by", "ann", "--rate", "1000"


async def replay(shop, *options):
    assert (await shop.json(*REPLAY, *APPROVAL, *options))[0] == 0
    await shop.work()


@pytest.mark.slow
async def test_a_new_key_is_held_until_the_operator_allows_it(shop):
    async with shop:
        await shop.handle(1)
        shop.prefix = "new-"
        code, dry_run = await shop.json(*REPLAY, "--dry-run")
        assert (code, "--allow-new-keys" in dry_run["failures"][0]) == (1, True)
        code, dry_run = await shop.json(*REPLAY, "--dry-run", "--allow-new-keys")
        assert (code, dry_run["effects"]) == (0, ["charge/new-1"])

        await replay(shop)
        assert await shop.resolve((await shop.incidents())[0], "retry") == 200
        (incident,) = await shop.incidents()
        assert "--allow-new-keys" in incident["error"]["text"]
        assert (shop.charged(), shop.notes()) == (["1"], ["evt_1"])

        assert await shop.resolve(incident, incident["actions"][-1]["action"]) == 200
        await replay(shop, "--allow-new-keys")
        assert (shop.charged(), await shop.incidents()) == (["1", "new-1"], [])


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("is_atomic", [True, False])
@pytest.mark.parametrize("is_many", [False, True])
@pytest.mark.parametrize(
    ("first", "second", "is_held"),
    [
        (["new"], ["new"], True),
        (["a", "new"], ["a", "new"], True),
        (["a"], ["a"], False),
        (["a"], ["a", "b"], False),
        ([], ["a", "b"], False),
    ],
)
async def test_only_a_key_that_may_replace_an_earlier_one_is_held(
    shop, is_atomic, is_many, first, second, is_held
):
    runs, ids = iter([first, second]), count()

    @shop.landed.job(key="{payout}")
    def pay_out(db: Session, payout: str) -> None:
        db.execute(note(payout))

    def enqueue(event: ReceivedEvent, db: Session) -> None:
        keys = [f"row-{next(ids)}" if key == "new" else key for key in next(runs)]
        if is_many:
            pay_out.later_many(db, [(key,) for key in keys])
        for key in keys:
            pay_out.later(db, key)

    def commit(event: ReceivedEvent) -> None:
        with shop.sessions.begin() as db:
            enqueue(event, db)

    shop.stripe.on("settled", atomic=is_atomic)(enqueue if is_atomic else commit)
    async with shop:
        await shop.deliver("settled", {})
        await shop.work()
        await replay(shop)
        assert len(await shop.incidents()) == is_held
    assert len(shop.notes()) == len(first if is_held else second)


@on_sqlite
async def test_a_job_without_a_key_is_held_if_its_handler_cannot_recognize_it(shop):
    @shop.landed.job
    def pay_out(db: Session) -> None:
        db.execute(note("paid"))

    @shop.stripe.on("settled", atomic=False)
    def settle(event: ReceivedEvent) -> None:
        with shop.sessions.begin() as db:
            pay_out.later(db)

    async with shop:
        await shop.deliver("settled", {})
        await shop.work()
        await replay(shop)
        assert (shop.notes(), len(await shop.incidents())) == (["paid"], 1)
