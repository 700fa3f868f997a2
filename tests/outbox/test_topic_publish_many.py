"""``publish_many`` has the result of a loop over ``publish``."""

import random

import pytest
from sqlalchemy import select
from sqlalchemy.event import listens_for
from sqlalchemy.orm import Session

from landed import Batch, ReceivedEvent
from landed.db.schema.tables import tasks
from tests.support.bus import Bus
from tests.support.databases import on_postgres, on_sqlite
from tests.support.sample_app import SampleApp


def sent_by_key(bus: Bus) -> dict[object, list[object]]:
    found: dict[object, list[object]] = {}
    for message in bus.reached:
        found.setdefault(message.order_key, []).append(message.type)
    found[None].sort()  # they have no order
    return found


@pytest.mark.slow
async def test_messages_are_sent_as_those_of_a_loop_are_and_their_ids_are_returned(
    app_db, monkeypatch
):
    monkeypatch.setattr("landed.queue.store.tasks._INSERT_ROWS", 7)
    app, rng, buses = SampleApp(app_db), random.Random(1), (Bus(), Bus())
    loop, many = app.landed.outbox("loop", buses[0]), app.landed.outbox("many", buses[1])
    messages = [(f"type{n}", {"n": n}, rng.choice(["a", 2, None])) for n in range(24)]
    async with app:
        with app.sessions.begin() as db:
            for message in messages:
                loop.publish(db, *message)
            first = dict(zip(("type", "data", "key"), messages[0], strict=True))
            ids = many.publish_many(db, [first, *messages[1:]])
            assert many.publish_many(db, []) == []
        await app.work()
    assert sent_by_key(buses[1]) == sent_by_key(buses[0])
    types = {str(message.message_id): message.type for message in buses[1].reached}
    assert [types[str(id)] for id in ids] == [type for type, _, _ in messages]


@pytest.mark.slow
async def test_each_message_of_a_batch_has_its_own_cause_and_a_replay_adds_none(app_db):
    app, bus, causes = SampleApp(app_db), Bus(), {}
    stock = app.landed.outbox("stock", bus)

    @app.stripe.on("paid", batch=10)
    def paid(events: Batch[ReceivedEvent], db: Session) -> None:
        messages = []
        for event in events:
            causes.setdefault(event.id, []).append(event.receipt_id)
            message = {"type": event.id, "key": "key", "cause": events.cause(event)}
            messages += [{**message, "data": {"part": part}} for part in (1, 2)]
        stock.publish_many(db, messages)

    async with app:
        for id in "ab":
            await app.deliver("paid", {}, id)
        await app.landed.worker(queues=["handle"]).run_until_idle()
        stored = app_db.rows(select(tasks.c.type, tasks.c.cause_id))
        assert sorted(stored) == [(id, causes[id][0]) for id in "aabb"]
        await app.work()
        replay = {"reason": "the handler was fixed"}
        response = await app.http(
            "POST", f"/api/handled/{causes['a'][0]}", json=replay, headers={"idempotency-key": "1"}
        )
        assert response.status_code == 200, response.text
        await app.work()
    assert len(causes["a"]) == 2
    assert sorted(message.type for message in bus.reached) == ["a", "a", "b", "b"]


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("invalid", "problem"),
    [
        (("", {}), "type must be a string"),
        (("placed", object()), "data cannot be stored as JSON"),
        (("placed", {}, 1.5), "key must be a string"),
        (("placed",), "pass type and data"),
        (("placed", {}, "\ud800"), "key cannot contain"),
        (("pla\0ced", {}), "type cannot contain"),
        ({"type": "placed", "data": {}, "cause": 7}, "cause must be the result of batch.cause"),
        ("placed", "pass a tuple"),
    ],
)
async def test_an_invalid_message_is_named_and_no_message_is_stored(app_db, invalid, problem):
    app, bus = SampleApp(app_db), Bus()
    stock = app.landed.outbox("stock", bus)
    async with app:
        with app.sessions.begin() as db, pytest.raises(TypeError, match=f"message 1: {problem}"):
            stock.publish_many(db, [("placed", {}), invalid])
        await app.work()
    assert bus.reached == []


@on_sqlite
@pytest.mark.parametrize("method", ["publish_many", "later_many"])
async def test_a_generator_is_rejected_before_it_can_commit_a_row_without_its_work(app_db, method):
    app, started = SampleApp(app_db), []
    store_all = register_bulk_call(app, method)

    def items():
        started.append(True)
        yield "placed", "7"

    async with app:
        for lazy in (items(), map(tuple, items())):
            with app.sessions.begin() as db, pytest.raises(TypeError, match="not a generator"):
                store_all(db, lazy)
    assert started == []


@on_postgres
@pytest.mark.parametrize("method", ["publish_many", "later_many"])
async def test_large_payloads_are_spread_over_several_statements(app_db, method):
    app, sizes = SampleApp(app_db), []
    store_all = register_bulk_call(app, method)
    async with app:
        with app.sessions.begin() as db:

            @listens_for(db.connection(), "before_cursor_execute", named=True)
            def measure(parameters, **_):
                sizes.append(len(str(parameters)))

            store_all(db, [("placed", "x" * 50_000)] * 60)
        assert len(app_db.rows(select(tasks.c.task_id))) == 60
    assert max(sizes) < 3_000_000 < sum(sizes)


def register_bulk_call(app: SampleApp, method: str):
    @app.landed.job
    def export(db: Session, type: str, data: str) -> None: ...

    return getattr(export if method == "later_many" else app.landed.outbox("stock", Bus()), method)
