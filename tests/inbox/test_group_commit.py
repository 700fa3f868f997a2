"""Acknowledgements are durable, even with slow, lost, shared or failed commits."""

from __future__ import annotations

import asyncio
import threading
from contextlib import contextmanager
from functools import partial

import pytest
from sqlalchemy import event, text

from landed.inbox.group_commit import GroupLimits
from landed.inbox.receiver import ReceiverLimits
from tests.support.databases import AppDb
from tests.support.deliveries import TYPE, Endpoint, open_endpoint

INVOICE = {"type": TYPE, "data": {"id": "481", "cents": 1200}}


class Gate:
    """Holds up the commits of an engine."""

    def __init__(self, engine) -> None:
        self.commits = 0
        self._reached = threading.Event()
        self._opened = threading.Event()
        event.listen(engine, "commit", self._hold)

    def _hold(self, _conn) -> None:
        self.commits += 1
        self._reached.set()
        assert self._opened.wait(60)

    async def reached(self) -> None:
        await asyncio.to_thread(self._reached.wait, 30)

    def open(self) -> None:
        self._opened.set()


async def ready(endpoint: Endpoint) -> None:
    """Finish the receiver's startup, and disable its maintenance, so that only deliveries commit."""
    endpoint.receiver.verifier()
    endpoint.receiver._start_maintenance = lambda: None  # type: ignore[method-assign]


@contextmanager
def lost_commit(endpoint: Endpoint, *, takes_place: bool):
    """Break the connection during a commit, before or after it takes effect."""
    dialect = endpoint.runtime.engine.dialect
    commit, execute = dialect.do_commit, dialect.do_execute

    def cut(send, connection) -> None:
        if takes_place:
            send()
        connection.close()
        raise dialect.dbapi.OperationalError("server closed the connection unexpectedly")

    def execute_or_cut(cursor, statement, *arguments) -> None:
        send = partial(execute, cursor, statement, *arguments)
        is_commit = statement.startswith("WITH") and cursor.connection.autocommit is True
        return cut(send, cursor.connection) if is_commit else send()

    dialect.do_commit = lambda connection: cut(partial(commit, connection), connection)
    dialect.do_execute = execute_or_cut
    try:
        yield
    finally:
        dialect.do_commit, dialect.do_execute = commit, execute


async def test_the_receiver_responds_only_after_the_receipt_commits(app_db: AppDb):
    async with open_endpoint(app_db) as endpoint:
        await ready(endpoint)
        gate = Gate(endpoint.runtime.engine)
        posting = asyncio.create_task(endpoint.post(endpoint.webhook(INVOICE)))
        await gate.reached()
        # The loop continues meanwhile: another request gets its response.
        assert (await endpoint.post(endpoint.webhook(INVOICE, key=b"another's"))).status_code == 401
        assert not posting.done()
        gate.open()
        assert (await posting).status_code == 200


@pytest.mark.slow
async def test_an_unstorable_event_does_not_fail_the_other_deliveries_in_its_group_commit(
    app_db: AppDb, monkeypatch
):
    # On a busy machine, twenty commits can exceed the time limit for retrying members alone.
    monkeypatch.setattr("landed.inbox.group_commit.ALONE_S", 60.0)
    check = "CHECK (event_id <> 'm7')"
    with app_db.engine.begin() as conn:
        if app_db.is_postgres:
            conn.execute(text(f"ALTER TABLE landed.landed_receipts ADD CONSTRAINT late {check}"))
        else:
            conn.exec_driver_sql(
                "CREATE TRIGGER late BEFORE INSERT ON landed_receipts WHEN NEW.event_id = 'm7' "
                "BEGIN SELECT RAISE(ABORT, 'a limit found late'); END"
            )
    async with open_endpoint(app_db) as endpoint:
        await ready(endpoint)
        gate = Gate(endpoint.runtime.engine)
        first = asyncio.create_task(endpoint.post(endpoint.webhook(INVOICE, id="first")))
        await gate.reached()
        posting = [
            asyncio.create_task(endpoint.post(endpoint.webhook(INVOICE, id=f"m{n}")))
            for n in range(20)
        ]
        while len(endpoint.receiver._groups._waiting) < 20:
            await asyncio.sleep(0)
        gate.open()
        responses = [response.status_code for response in await asyncio.gather(*posting)]
        assert responses == [503 if n == 7 else 200 for n in range(20)]
        assert (await first).status_code == 200
        assert endpoint.counts()["receipts"] == 20


@pytest.mark.parametrize("takes_place", [False, True])
async def test_the_receiver_returns_503_when_the_outcome_of_its_commit_is_unknown(
    app_db: AppDb, takes_place: bool
):
    async with open_endpoint(app_db) as endpoint:
        await ready(endpoint)
        with lost_commit(endpoint, takes_place=takes_place):
            response = await endpoint.post(endpoint.webhook(INVOICE))
        assert response.status_code == 503
        assert response.headers["retry-after"] == "1"
        again = await endpoint.post(endpoint.webhook(INVOICE))
        expected = "duplicate" if takes_place else "accepted"
        assert (again.status_code, again.headers["landed-disposition"]) == (200, expected)
        assert endpoint.counts()["receipts"] == 1


async def test_receiver_returns_503_without_its_database(app_db: AppDb):
    async with open_endpoint(app_db) as endpoint:
        await ready(endpoint)
        engine = endpoint.runtime.engine
        is_down = True

        @event.listens_for(engine, "connect")
        def _refuse(*_):
            if is_down:
                raise engine.dialect.dbapi.OperationalError("connection refused")

        engine.dispose()
        down = await endpoint.post(endpoint.webhook(INVOICE))
        assert (down.status_code, down.headers["retry-after"]) == (503, "1")
        assert (await endpoint.client.get("/readyz")).status_code == 503
        assert (await endpoint.client.get("/healthz")).status_code == 200
        unsigned = endpoint.webhook(INVOICE, key=b"the secret of another")
        assert (await endpoint.post(unsigned)).status_code == 401
        is_down = False
        assert (await endpoint.post(endpoint.webhook(INVOICE))).headers[
            "landed-disposition"
        ] == "accepted"


async def test_receiver_returns_503_when_its_queue_is_full(app_db: AppDb):
    limits = ReceiverLimits(groups=GroupLimits(waiting=2))
    async with open_endpoint(app_db, limits=limits) as endpoint:
        await ready(endpoint)
        gate = Gate(endpoint.runtime.engine)
        posting = [asyncio.create_task(endpoint.post(endpoint.webhook(INVOICE, id="m0")))]
        await gate.reached()
        for n in (1, 2):
            posting.append(
                asyncio.create_task(endpoint.post(endpoint.webhook(INVOICE, id=f"m{n}")))
            )
            while len(endpoint.receiver._groups._waiting) < n:
                await asyncio.sleep(0)
        assert (await endpoint.post(endpoint.webhook(INVOICE, id="m3"))).status_code == 503
        gate.open()
        assert {response.status_code for response in await asyncio.gather(*posting)} == {200}
