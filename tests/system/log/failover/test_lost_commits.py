"""After a failover, a running process discards cached events that the new server may lack."""

from __future__ import annotations

from contextlib import ExitStack, closing
from uuid import uuid4

import pytest

from landed import Key
from landed.log import Read, connect
from tests.aggregates.shop import issue
from tests.aggregates.test_renames import Release
from tests.log.conformance.suite.harness import key, write
from tests.system.log.failover.servers import Server, server_directory
from tests.system.log.failover.test_failover import pair_of

pytestmark = pytest.mark.slow


def add(release: Release, cents: int) -> int:
    card = release.kinds["card"]["1"]
    return release.store.execute_sync(card, issue, cents, key=Key.shared(str(uuid4()))).state.cents


@pytest.mark.parametrize("loss", ["failover", "snapshot"])
def test_no_command_sees_an_event_that_the_server_has_lost(loss):
    """Another process reuses the lost version, so the cached state seems current."""
    with server_directory() as home, ExitStack() as stack:
        old, new = Server(home, "old"), Server(home, "new")
        stack.callback(old.stop)
        stack.callback(new.stop)
        old.initdb()
        old.start()
        url = f"postgresql://postgres@127.0.0.1:{old.port},127.0.0.1:{new.port}/postgres"
        running, other = (stack.enter_context(closing(Release(url, "card"))) for _ in range(2))
        add(running, 1)
        new.copy(old, is_standby=loss == "failover")
        add(running, 100)
        old.kill()
        new.start()
        if loss == "failover":
            new.promote()
        else:  # only a process that has seen the lost event can notice
            assert running.store.load_sync(running.kinds["card"]["1"]).state.cents == 1
        assert (add(other, 2), add(running, 4)) == (3, 7)


@pytest.mark.parametrize(("is_strict", "restores"), [(True, 0), (False, 1)])
async def test_a_failover_counts_as_a_restore_unless_both_servers_replicate_synchronously(
    is_strict, restores
):
    with pair_of(is_strict=is_strict) as pair:
        async with await connect(f"postgresql://postgres@{pair.hosts}/postgres") as log:
            await log.write(write(key(), 1))
            before = await log.info()
            pair.primary.kill()
            pair.promote_standby()
            assert len((await log.read(Read(key()))).batches) == 1
            assert (await log.info()).restore_epoch == before.restore_epoch + restores


async def test_a_failover_counts_as_a_restore_after_synchronous_replication_is_turned_off():
    """An operator turns synchronous replication off on the primary alone."""
    with pair_of(is_strict=True) as pair:
        pair.primary.crash()
        pair.primary.start()
        pair.primary.set_standby_names("*")
        pair.primary.wait_for_standby()
        async with await connect(f"postgresql://postgres@{pair.hosts}/postgres") as log:
            await log.write(write(key(), 1))
            before = await log.info()
            pair.primary.set_standby_names("")
            await log.read(Read(key()))
            pair.primary.kill()
            pair.promote_standby()
            await log.read(Read(key()))
            assert (await log.info()).restore_epoch == before.restore_epoch + 1
