"""A route that passes the request's key to ``store.execute``."""

from typing import Annotated
from uuid import uuid4

import pytest
from fastapi import Body, FastAPI, Header
from fastapi.testclient import TestClient

from landed import Key, Landed, Tenants
from landed.aggregates import Store
from landed.fastapi import install
from tests.aggregates.shop import Card, evolve_card, issue, redeem


def user(x_user: Annotated[str, Header()]) -> str:
    return x_user


class Service:
    """An application whose route does what the last part of its path says."""

    def __init__(self, log: str) -> None:
        tenants = Tenants(current=lambda: None, activate=lambda _tenant: (yield))
        landed, app = Landed("shop", caller=user, tenants=tenants), FastAPI()
        store = Store(landed, log)
        cards = store.aggregate("card", Card(), evolve_card)
        self.bonus = 0

        @app.post("/{tenant}/{action}")
        async def change(
            tenant: str,
            action: str,
            cents: Annotated[int, Body()],
            key: Annotated[Key, landed.idempotency_key()],
        ):
            command = redeem if action == "redeem" else issue
            with landed.for_tenant(tenant):
                card = cards[{"new_id": store.new_id(key), "uuid4": str(uuid4())}.get(action, "c")]
                for _ in range(2 if action == "twice" else 1):
                    done = await store.execute(card, command, cents + self.bonus, key=key)
            return {"id": done.id, "cents": done.state.cents}

        install(landed, app)
        self.http = TestClient(app, raise_server_exceptions=False)

    def post(self, key, cents=5, action="issue", *, user="ann", tenant="a", field="cents"):
        """Return the status, and the problem's code or one field of the response."""
        headers = {"idempotency-key": key, "x-user": user}
        response = self.http.post(f"/{tenant}/{action}", headers=headers, json=cents)
        document = response.json() if response.text.startswith("{") else {}
        return response.status_code, document.get("code", document.get(field))


def test_a_route_gives_each_key_of_a_caller_and_tenant_one_decision():
    service = Service("memory:")
    post = service.post
    with service.http:
        assert post("1") == (200, 5)
        assert post("2", 8, "redeem") == (409, "too_little")
        assert post("1", user="bob") == (200, 10)
        assert post("1", 7, tenant="b") == (200, 7)
        assert post("2", 8, "redeem") == (409, "too_little")
        assert post("1", 6) == (422, "idempotency_key_reused")
        service.bonus = 1  # a release that passes other arguments
        assert post("1") == (200, 5)
        service.bonus = 0

        first, retry, other = (post(key, action="new_id", field="id") for key in "334")
        assert first == retry != other
        assert post("5", action="uuid4") == (200, 5)
        assert post("5", action="uuid4") == (500, "result_unavailable")
        assert post("6", action="twice") == (500, None)
        assert post("7") == (200, 20), "only the first of two commands with one key ran"


def test_a_route_responds_with_503_if_the_log_cannot_be_opened():
    service = Service("postgresql://nobody@127.0.0.1:1/shop")
    assert service.post("1") == (503, "temporarily_unavailable")


@pytest.mark.parametrize("log", ["memory:", "sqlite:///{}/log.sqlite"])
def test_test_clients_nest_and_share_the_log(log, tmp_path):
    service = Service(log.format(tmp_path))
    with service.http as outer:
        assert service.post("1") == (200, 5)
        with TestClient(outer.app) as service.http:
            assert [service.post(key) for key in "12"] == [(200, 5), (200, 10)]
        service.http = outer
        assert service.post("3") == (200, 15)


def test_a_command_with_an_optional_key_runs_for_each_request_without_one():
    landed, app = Landed("shop", caller="anonymous"), FastAPI()
    store = Store(landed, "memory:")
    cards = store.aggregate("card", Card(), evolve_card)

    @app.post("/")
    def top_up(key: Annotated[Key, landed.idempotency_key(require_key=False)]) -> int:
        return store.execute_sync(cards["c"], issue, 5, key=key).state.cents

    install(landed, app)
    with TestClient(app) as http:
        keys = [{}, {}, {"idempotency-key": "a"}, {"idempotency-key": "a"}]
        assert [http.post("/", headers=key).json() for key in keys] == [5, 10, 15, 15]
    (header,) = app.openapi()["paths"]["/"]["post"]["parameters"]
    assert not header["required"]


def test_a_short_anonymous_key_gets_only_a_decision_that_is_already_stored(monkeypatch):
    service = Service("memory:")
    with service.http:
        assert service.post("1", user="anonymous") == (200, 5)
        monkeypatch.delenv("PYTEST_CURRENT_TEST")
        assert service.post("1", user="anonymous") == (200, 5)
        assert service.post("2", 1, "redeem", user="anonymous") == (400, "idempotency_key_invalid")
        assert service.post(str(uuid4()), 1, "redeem", user="anonymous") == (200, 4)
