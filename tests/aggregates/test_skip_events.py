"""``landed aggregates skip-events`` moves the position of the handlers to the log's end."""

from __future__ import annotations

import asyncio

import pytest

from landed import ConfigurationError
from landed.log import connect
from tests.aggregates.command_line import cli
from tests.aggregates.handled_cards import Cards, recording, redeem
from tests.aggregates.shop import Redeemed

__all__ = ["cli"]


async def skip(cli, cards: Cards, option: str = "--yes") -> tuple[int, str]:
    try:
        return await asyncio.to_thread(cli, cards.landed, f"aggregates skip-events {option}")
    finally:
        await cards.__aexit__()


def with_handler(cards: Cards) -> Cards:
    cards.record(Redeemed)
    return cards


@pytest.mark.parametrize(("option", "handled"), [("--yes", [1, 3]), ("", [1, 2, 3])])
async def test_a_handler_that_is_added_after_a_pause_misses_only_skipped_events(
    app_db, cli, option, handled
):
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 1)
        await cards.work_until(1)
    async with Cards(app_db) as cards:
        await cards.do(redeem, "c", 2)
    code, output = await skip(cli, Cards(app_db), option)
    assert (code, "Would move" in output) == (0, not option)
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 3)
        assert await cards.work_until(len(handled)) == [f"record c {n}" for n in handled]


async def test_handlers_continue_on_a_log_that_was_replaced_on_purpose(app_db, cli, tmp_path):
    other = f"sqlite:///{tmp_path}/other"
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 1)
        await cards.work_until(1)
    async with await connect(other):
        pass
    async with Cards(app_db, log=other) as cards:
        await cards.do(redeem, "c", 0)
    cards = with_handler(Cards(app_db, log=other))
    with pytest.raises(ConfigurationError, match="landed aggregates skip-events"):
        await cards.landed.start()
    await cards.__aexit__()
    assert (await skip(cli, with_handler(Cards(app_db, log=other))))[0] == 0
    async with with_handler(Cards(app_db, log=other)) as cards:
        await cards.do(redeem, "c", 2)
        assert await cards.work_until(2) == ["record c 1", "record c 2"]


async def test_the_events_that_a_handler_waits_for_cannot_be_skipped(app_db, cli):
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 1)
    code, output = await skip(cli, with_handler(Cards(app_db)))
    assert (code, "would miss events" in output) == (2, True)
    async with recording(app_db) as cards:
        assert await cards.work_until(1) == ["record c 1"]


async def test_skipping_before_the_first_handler_stores_no_position(app_db, cli):
    async with Cards(app_db):
        pass
    assert "No handler has started" in (await skip(cli, Cards(app_db)))[1]
    async with Cards(app_db) as cards:
        await cards.do(redeem, "c", 1)
    async with recording(app_db) as cards:
        await cards.do(redeem, "c", 2)
        assert await cards.work_until(1) == ["record c 2"]
