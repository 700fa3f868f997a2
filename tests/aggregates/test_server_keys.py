"""An application on a log server, with the keys that ``landed log keygen`` creates."""

from contextlib import asynccontextmanager

import pytest
from sqlalchemy.orm import Session

from landed.aggregates import AggregateEvent
from landed.cli.app import run
from landed.log import AggregateKey, Event, Write, connect
from landed.log.errors import NotAllowedError
from landed.log.server.access import Access
from landed.log.server.listener import serve
from tests.aggregates.test_handlers import Cards, redeem
from tests.support.databases import on_sqlite
from tests.support.internals import SystemClock
from tests.support.sample_app import note


@pytest.fixture
def start(app_db, tmp_path, capsys, monkeypatch):
    """Return a context manager that serves a log, and yields it with the application."""

    @asynccontextmanager
    async def start(*options: str):
        cards = Cards(app_db, log=f"landed+unix://{tmp_path}/log")
        assert run(["log", "keygen", "service", "--app-name", cards.landed.name, *options]) == 0
        entry, variable = capsys.readouterr()
        monkeypatch.setenv(*variable.strip().split("=", 1))
        (callers := tmp_path / "callers.toml").write_text(entry)
        async with await connect("memory:") as log:
            server = await serve(
                log._engine, host=f"{tmp_path}/log", clock=SystemClock(), access=Access(callers)
            )
            try:
                yield log, cards
            finally:
                await cards.landed.close()
                await server.close()

    return start


@on_sqlite
async def test_the_guides_key_runs_handlers_projections_and_erasures_beside_another_application(
    start,
):
    async with start("--allow-delete") as (log, cards):
        cards.record()

        @cards.store.projection("all", version=1, reset=lambda db: None).on(cards.cards)
        def project(event: AggregateEvent, db: Session) -> None:
            db.execute(note(f"project {event.data.cents}"))

        for cents in 1, 2:
            await cards.do(redeem, "7", cents)
            for number in range(250):  # more than a page of the feed
                key = AggregateKey.from_packed(number.to_bytes(48))
                event = Event.new(1, b"x", client_seq=cents, event_id=None)
                await log.write(Write.to(key, [event], client_id=key.org, expected_version=None))
        notes = sorted(await cards.work_until(4))
        assert notes == ["project 1", "project 2", "record 7 1", "record 7 2"]
        await cards.store.erase(cards.cards["7"])
        await cards.work()
        assert (
            await log.details(cards.store.encode(cards.cards["7"], redeem(None, 1)[0]).key)
        ).is_deleted


@on_sqlite
async def test_an_erasure_without_the_right_to_delete_changes_nothing_and_stops_no_handler(start):
    async with start() as (_, cards):
        cards.record()
        await cards.do(redeem, "7", 1)
        with pytest.raises(NotAllowedError, match='set may = "delete"'):
            await cards.store.erase(cards.cards["7"])
        await cards.do(redeem, "7", 2)
        assert await cards.work_until(2) == ["record 7 1", "record 7 2"]
