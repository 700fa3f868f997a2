"""The guide's steps for renaming a field, with several releases on one log."""

import itertools
import random
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import httpx
import pytest
from fastapi import FastAPI

from landed import Key, Landed
from landed.aggregates import Event, Store, readable_by_older_code
from landed.fastapi import install
from landed.log import UndecodableEventError
from tests.aggregates.shop import Card
from tests.aggregates.tills import Release
from tests.support.serving import served


def cents_to_amount(old: dict[str, Any]) -> dict[str, Any]:
    return {"amount": old["cents"]}


class Original(Event, name="paid"):
    cents: int


class Prepared(Event, name="paid"):
    cents: int | None = None
    amount: int | None = None


class Renamed(Event, name="paid", upcasts=[readable_by_older_code(cents_to_amount)]):
    amount: int


class Undeclared(Event, name="paid", upcasts=[cents_to_amount]):
    amount: int


def evolve_original(card: Card, event: Original) -> Card:
    return Card(card.cents + event.cents)


def evolve_prepared(card: Card, event: Prepared) -> Card:
    return Card(card.cents + (event.amount or event.cents or 0))


def evolve_renamed(card: Card, event: Renamed) -> Card:
    return Card(card.cents + event.amount)


RELEASES = {Original: evolve_original, Prepared: evolve_prepared, Renamed: evolve_renamed}
CARDS = "abc"


def create_app(url: str, paid: Any) -> FastAPI:
    landed, app = Landed("shop", caller="anonymous"), FastAPI()
    store = Store(landed, url)
    cards = store.aggregate("card", Card(), RELEASES[paid], snapshot_version=1)

    def pay(_card: Card, cents: int) -> list[Any]:
        return [paid(cents)]

    async def post(id: str, cents: int, key: Key = landed.idempotency_key()) -> list[int]:
        card = await store.execute(cards[id], pay, cents, key=key)
        return [card.version, card.state.cents]

    app.post("/{id}")(post)
    install(landed, app)
    return app


class Fleet:
    """Replicas behind a load balancer, and clients that send each request to two of them."""

    def __init__(self, url: str) -> None:
        self._url, self._numbers = url, itertools.count(1)
        self._replicas: dict[str, ExitStack] = {}
        self._draining: set[str] = set()
        self._in_flight: Counter[str] = Counter()
        self._changed = threading.Condition()
        self.is_stopped = False
        self.paid: list[tuple[str, int, int, int]] = []
        """Each payment's card, its cents, and the version and balance in its response."""

    def start(self, release: Any) -> None:
        stack = ExitStack()
        address = stack.enter_context(served(create_app(self._url, release)))
        with self._changed:
            self._replicas[address] = stack

    def stop_oldest(self) -> None:
        with self._changed:
            self._draining.add(address := next(iter(self._replicas)))
            assert self._changed.wait_for(lambda: not self._in_flight[address], 60)
            stack = self._replicas.pop(address)
            self._draining.remove(address)
        stack.close()

    def wait_for_traffic(self) -> None:
        with self._changed:
            goal = len(self.paid) + 20
            assert self._changed.wait_for(lambda: self.is_stopped or len(self.paid) >= goal, 60)

    def send_until_stopped(self, seed: int) -> None:
        rng = random.Random(seed)
        try:
            with httpx.Client(trust_env=False, timeout=60) as http:
                while not self.is_stopped:
                    card, cents = rng.choice(CARDS), next(self._numbers)
                    first, retry = (self._send(http, rng, card, cents) for _ in range(2))
                    assert first == retry
                    with self._changed:
                        self.paid.append((card, cents, *first))
                        self._changed.notify_all()
        finally:
            with self._changed:
                self.is_stopped = True
                self._changed.notify_all()

    def _send(self, http: httpx.Client, rng: random.Random, card: str, cents: int) -> Any:
        with self._changed:
            address = rng.choice([one for one in self._replicas if one not in self._draining])
            self._in_flight[address] += 1
        try:
            key = {"idempotency-key": f"pay-{cents}"}
            response = http.post(f"{address}/{card}?cents={cents}", headers=key)
        finally:
            with self._changed:
                self._in_flight[address] -= 1
                self._changed.notify_all()
        assert response.status_code == 200, response.text
        return response.json()


@pytest.mark.slow
def test_a_rolling_deploy_and_a_rollback_with_an_upcast_fail_no_request(postgres_url):
    fleet = Fleet(postgres_url)
    for _ in range(2):
        fleet.start(Original)
    with ThreadPoolExecutor(3) as pool:
        clients = [pool.submit(fleet.send_until_stopped, seed) for seed in range(3)]
        try:
            fleet.wait_for_traffic()
            for release in Prepared, Renamed, Prepared, Renamed:  # the third is the rollback
                for _ in range(2):
                    fleet.start(release)
                    fleet.wait_for_traffic()
                    fleet.stop_oldest()
        finally:
            fleet.is_stopped = True
    for _ in range(2):
        fleet.stop_oldest()
    for client in clients:
        client.result()
    assert len(fleet.paid) >= 180
    for card in CARDS:
        payments = sorted((one for one in fleet.paid if one[0] == card), key=lambda one: one[2])
        balances = itertools.accumulate(cents for _, cents, _, _ in payments)
        assert [one[2:] for one in payments] == list(enumerate(balances, 1))


def define(*upcasts: Any) -> type[Event]:
    class Paid(Event, name="paid", upcasts=upcasts):
        amount: int

    return Paid


OPTIONAL = readable_by_older_code(dict)


@pytest.mark.parametrize(
    ("writer", "reader", "error"),
    [
        (Renamed, Prepared, None),
        (Renamed, Original, "has no field 'amount'"),
        (Undeclared, Prepared, "was written with 1 upcasts"),
        (define(OPTIONAL, OPTIONAL), define(), None),
        (define(dict, OPTIONAL), define(dict), None),
        (define(dict, OPTIONAL), define(), "was written with 2 upcasts"),
        (define(OPTIONAL, dict), define(OPTIONAL), "was written with 2 upcasts"),
    ],
)
def test_older_code_reads_an_event_only_if_it_has_its_fields_and_lacks_only_declared_upcasts(
    tmp_path, writer, reader, error
):
    newer, older = (Release(f"sqlite:///{tmp_path}/log.sqlite", one) for one in (writer, reader))
    newer.pay(writer(250), "key")
    newer.landed.close_sync()
    try:
        if error is None:
            assert "amount=250" in older.load()[0]
        else:
            with pytest.raises(UndecodableEventError, match=error):
                older.load()
    finally:
        older.landed.close_sync()
