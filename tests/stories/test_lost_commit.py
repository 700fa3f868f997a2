"""The connection to the disk breaks around COMMIT, and the file's contents are unknown.

The engine neither runs the change again by itself nor calls it a failure: it stops, the caller
gets an unknown outcome, and the same request sent again after a restart finds out.
"""

from __future__ import annotations

from uuid import UUID

import pytest

from landed._internal.clock import SystemClock
from landed._internal.errors import StorageError
from landed.log import Done, RetryPolicy, SafeLoop, ServiceIdentity
from landed.log.client.embedded import EmbeddedLog
from landed.log.commands.models import ResponseSource, Unresolved
from landed.log.limits import Limits
from landed.log.model import Read
from landed.log.storage.sqlite import SqliteStore, open_sqlite
from tests.simulation.fleet.bank.decide import command_of
from tests.simulation.fleet.bank.domain import Accounts, Deposit, account_key

IDENTITY = ServiceIdentity.from_config("0d9e9cd1-0000-4000-8000-000000000014")
ACCOUNT = UUID(int=14)
OPENING, KEY = UUID(int=1), UUID(int=2)


async def deposit(engine, cents: int, key: UUID):
    loop = SafeLoop(
        EmbeddedLog(engine),
        identity=IDENTITY,
        domain=Accounts(),
        policy=RetryPolicy(attempts_max=2),
    )
    return await loop.execute(command_of(Deposit(ACCOUNT, cents), key))


@pytest.mark.parametrize("is_written", [True, False], ids=["committed", "not committed"])
async def test_a_command_whose_sqlite_commit_has_an_unknown_outcome_applies_once_when_retried(
    tmp_path, monkeypatch, is_written: bool
):
    path = tmp_path / "log.sqlite"
    commits = []
    commit = SqliteStore.commit

    def lose_the_response(store, group):
        commits.append(len(group))
        if is_written:
            commit(store, group)
        raise StorageError("the response to COMMIT is lost", is_outcome_known=False)

    engine = await open_sqlite(path, limits=Limits(), clock=SystemClock())
    assert isinstance(await deposit(engine, 100_000, OPENING), Done)
    with monkeypatch.context() as broken:
        broken.setattr(SqliteStore, "commit", lose_the_response)
        outcome = await deposit(engine, 50_000, KEY)
        assert isinstance(outcome, Unresolved), "neither a success nor a failure"
        assert [1] == commits, "nothing was run again behind the caller's back"
        assert engine.is_stopped
    await engine.close()

    engine = await open_sqlite(path, limits=Limits(), clock=SystemClock())
    again = await deposit(engine, 50_000, KEY)
    assert isinstance(again, Done)
    assert (ResponseSource.ORIGINAL if is_written else ResponseSource.FRESH) is again.source
    assert 150_000 == again.result.balance_cents
    batches = [batch async for batch in EmbeddedLog(engine).read_all(Read(account_key(ACCOUNT)))]
    assert [OPENING, KEY] == [event.event_id for batch in batches for event in batch.events]
    await engine.close()
