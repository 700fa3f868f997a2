"""The limits of docs/reference/input-limits.md, which are the same on both databases."""

import json
import os
from dataclasses import dataclass
from functools import reduce
from typing import Any

import pytest
from pydantic import BaseModel
from sqlalchemy.orm import Session

from landed import ConfigurationError, Key
from landed.inbox import ProviderEvent
from landed.providers import Webhook
from tests.support.databases import on_postgres, on_sqlite
from tests.support.memory_broker import Memory
from tests.support.sample_app import SampleApp

MIB = 1024 * 1024


class Model(BaseModel):
    values: list[Any]


@dataclass
class Record:
    values: list[Any]


def keep(db: Session, value: Any) -> None: ...


class LimitShop(SampleApp):
    def __init__(self, db):
        super().__init__(db)
        self.broker = Memory()
        self.stock = self.landed.outbox("stock", self.broker)

        @self.landed.job(key="{key}")
        def job(db: Session, key: str, value: Any = 0, model: Model | None = None): ...

        @self.landed.effect(self.api, key="{key}", order_by="{order}")
        def effect(api, key: str, order: str = "o", record: Record | None = None):
            api.post("/")

        self.job, self.effect = job, effect

    def call(self, call, value):
        with self.sessions.begin() as db:
            call(self, db, value)


TEXTS = {
    "job key": (2000, lambda shop, db, text: shop.job.later(db, text)),
    "effect key": (512, lambda shop, db, text: shop.effect.later(db, text)),
    "order key": (
        2000,
        lambda shop, db, text: shop.effect.later(
            db, "k", text[len("order/") :] if "\0" not in text else text
        ),
    ),
    "message key": (2000, lambda shop, db, text: shop.stock.publish(db, "t", {}, text)),
    "message type": (1000, lambda shop, db, text: shop.stock.publish(db, text, {})),
}
PAYLOADS = {
    "argument": lambda shop, db, value: shop.job.later(db, "k", value),
    "model": lambda shop, db, value: shop.job.later(db, "k", model=Model(values=[value])),
    "dataclass": lambda shop, db, value: shop.effect.later(db, "k", record=Record([value])),
    "message": lambda shop, db, value: shop.stock.publish(db, "t", value),
}


def nest(depth):
    return reduce(lambda inner, _: [inner], range(depth), 0)


@pytest.mark.parametrize("name", TEXTS)
async def test_a_text_works_up_to_its_limit_and_is_refused_beyond_it(app_db, name):
    limit, call = TEXTS[name]
    text = os.urandom(limit).hex()  # PostgreSQL compresses an index entry
    async with LimitShop(app_db) as shop:
        for bad, problem in (text[: limit + 1], f"{limit:,}"), ("a\0b", "NUL"):
            with pytest.raises((TypeError, ConfigurationError), match=problem):
                shop.call(call, bad)
        shop.call(call, text[:limit])
        await shop.work()
        assert await shop.incidents() == []


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("name", PAYLOADS)
async def test_a_payload_that_is_too_large_or_too_deep_is_refused(app_db, name):
    cycle = []
    cycle.append(cycle)
    async with LimitShop(app_db) as shop:
        with pytest.raises(TypeError, match="the limit is 16,777,216"):
            shop.call(PAYLOADS[name], "x" * 16 * MIB)
        for value in nest(70), nest(100_000), cycle:
            with pytest.raises(TypeError, match=r"64 levels|depth exceeded|Circular"):
                shop.call(PAYLOADS[name], value)
        shop.call(PAYLOADS[name], nest(50))


@on_sqlite
async def test_the_nesting_of_a_message_includes_its_cloudevent(app_db):
    async with LimitShop(app_db) as shop:
        shop.call(PAYLOADS["message"], nest(63))
        with pytest.raises(TypeError, match="64 levels"):
            shop.call(PAYLOADS["message"], nest(64))


def return_deep(db: Session):
    return nest(100_000)


@on_sqlite
async def test_run_refuses_a_deep_result(app_db):
    async with LimitShop(app_db) as shop:
        with shop.sessions() as db, pytest.raises(ConfigurationError, match="cannot be stored"):
            shop.landed.run_sync(return_deep, Key.shared("k"), db)


@on_sqlite
async def test_run_refuses_a_long_key_and_a_deep_argument(app_db):
    with pytest.raises(ConfigurationError, match="8,000"):
        Key.shared("k" * 8001)
    async with LimitShop(app_db) as shop:
        with shop.sessions() as db, pytest.raises(ConfigurationError, match="64 levels"):
            shop.landed.run_sync(keep, Key.shared("k"), db, nest(100_000))


@pytest.mark.slow
async def test_a_long_error_is_cut(app_db):
    app = SampleApp(app_db)

    @app.landed.job(retries=0)
    def fail(db: Session):
        raise ValueError("word " * MIB)

    async with app:
        app.enqueue(fail)
        await app.work()
        assert "ValueError: word" in json.dumps(incidents := await app.incidents())
    assert len(json.dumps(incidents)) < 50_000


@on_sqlite
async def test_a_batch_that_a_read_function_returns_has_the_same_limit(app_db):
    app = SampleApp(app_db)
    events = [ProviderEvent(str(n), "paid") for n in range(10_001)]
    source = app.landed.webhooks(Webhook("crm", verify=lambda *_: True, read=lambda *_: events))
    async with app:
        assert (await source.receive({}, b"{}")).headers["landed-disposition"] == "quarantined"


@pytest.mark.slow
@on_postgres
async def test_a_long_series_of_messages_keeps_its_order_and_has_no_gaps(app_db):
    async with LimitShop(app_db) as shop:
        for start, stop in (0, 300), (300, 601), (601, 604):
            with shop.sessions.begin() as db:
                shop.stock.publish_many(db, [("t", n, n % 9 == 0) for n in range(start, stop)])
                shop.stock.publish(db, "t", stop - 0.5, False)
        await shop.work()
    sent = [json.loads(message.body) for message in shop.broker.messages]
    assert len({event["sequence"] for event in sent}) == len(sent) == 607
    for key in "True", "False":
        series = sorted(
            (one["sequence"], one["data"]) for one in sent if one["partitionkey"] == key
        )
        assert [data for _, data in series] == sorted(data for _, data in series)
        assert [int(one.partition("-")[0]) - 1 for one, _ in series] == [*range(len(series))]
