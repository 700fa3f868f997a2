"""Behind a proxy that pools transactions: nothing is kept in a session, so nothing is lost with it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from sqlalchemy import create_engine

from landed.testing import FaultyApi
from landed.testing.boundaries import Crash
from tests.both_databases.conftest import AppDb
from tests.both_databases.stories import test_essential as essential
from tests.both_databases.stories.billing import billing
from tests.both_databases.stories.test_essential import bank, bus, is_done_once
from tests.support.crash_points import crash_at
from tests.support.pooler import pooled

__all__ = ["bank", "bus"]  # fixtures

pytestmark = pytest.mark.parametrize("app_db", ["postgres"], indirect=True)


@pytest.fixture
def behind(app_db: AppDb) -> Iterator[AppDb]:
    """The database, reached through the proxy; named statements are off, as such a proxy needs."""
    with pooled(app_db.url) as proxy:
        engine = create_engine(proxy.url, connect_args={"prepare_threshold": None})
        yield replace(app_db, given=engine)
        engine.dispose()
        assert proxy.hops >= 3, "connections got other servers in between"


async def test_duplicate_webhooks_are_handled_once_behind_a_connection_pooler(
    behind, bank: FaultyApi, bus: Path
):
    await essential.test_concurrent_and_later_duplicates_of_a_webhook_cause_one_receipt_and_one_charge(
        behind, bank, bus
    )


async def test_a_message_is_published_again_after_a_worker_crash_behind_a_connection_pooler(
    behind, bank: FaultyApi, bus: Path
):
    async with billing(behind, bank, bus, on_event=crash_at("crash-10", kill=False)) as service:
        await service.invoice()
        with pytest.raises(Crash):
            await service.work()
    async with billing(behind, bank, bus) as service:
        await service.recover()
        await is_done_once(service)
        assert len(service.published()) == 2, "again, under the same id"


async def test_a_charge_whose_response_was_lost_is_resolved_by_a_lookup_behind_a_connection_pooler(
    behind, bank: FaultyApi, bus: Path
):
    await essential.test_a_charge_with_an_unknown_outcome_is_resolved_by_a_lookup_and_not_resent(
        behind, bank, bus, "lose"
    )


async def test_the_apis_fence_rejects_the_effect_of_an_outdated_event_behind_a_connection_pooler(
    behind, bank: FaultyApi, bus: Path
):
    await essential.test_the_apis_fence_rejects_the_effect_of_an_older_event_that_arrives_after_a_newer_one(
        behind, bank, bus
    )
