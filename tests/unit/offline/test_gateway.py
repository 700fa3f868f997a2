"""The JavaScript module as a phone gets it."""

from __future__ import annotations

import json
from uuid import UUID, uuid4

import pytest
from fastapi import FastAPI
from starlette.testclient import TestClient

from landed import ConfigurationError, Landed
from landed.aggregates import Store
from landed.log import AggregateKey

PARTS = ("queue.js", "store.js", "sync.js", "tabs.js")


def client(check=None) -> TestClient:
    store = Store(Landed("shop", caller="anonymous"), "memory:")
    key, app = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3)), FastAPI()
    app.mount("/landed/offline", store.browser_sync(key=lambda *_: key, check=check))
    return TestClient(app)


def test_the_browser_queues_javascript_is_served_gzipped_under_10_kb_and_supports_etags():
    """Guards against a page that a slow network keeps from opening."""
    with client() as http:
        responses = [http.get(f"/landed/offline/{name}") for name in PARTS]
        assert sum(int(response.headers["content-length"]) for response in responses) < 10_000
        assert all(response.headers["content-encoding"] == "gzip" for response in responses)
        known = {"if-none-match": responses[0].headers["etag"]}
        assert http.get("/landed/offline/queue.js", headers=known).status_code == 304
        assert http.get("/landed/offline/gateway.py").status_code == 404


def test_the_browser_sync_endpoint_accepts_only_json_up_to_one_mebibyte():
    """Guards against another site that posts a form, and against a body that fills the memory."""
    with client() as http:
        path = "/landed/offline/events"
        assert http.post(path, content=b"{}").status_code == 415
        assert http.post(path, json={}).status_code == 400
        assert http.post(path, json=["x" * 1_100_000]).status_code == 413


@pytest.mark.parametrize(
    ("data", "landed"),
    [
        pytest.param(
            b'[1e+21, 0.1, {"a": "\\u0000"}, %b]' % (b"[" * 50 + b"]" * 50), 1, id="valid"
        ),
        pytest.param(b"[" * 300 + b"]" * 300, 0, id="too deep"),
        pytest.param(b'{"$defaulted": 1e999}', 0, id="infinite"),
        pytest.param(b'{"a": 1, "a": 2}', 0, id="repeated member"),
        pytest.param(b'"\xff"', 0, id="not UTF-8"),
    ],
)
def test_the_browser_sync_endpoint_rejects_an_event_whose_data_could_not_be_decoded_later(
    data, landed
):
    """Guards against one user's event that stops an aggregate's loads or handlers for good."""
    event = {"seq": 1, "id": str(uuid4()), "type": "noted", "ms": 1, "data": "HERE"}
    body = {"user": "anonymous", "device": str(uuid4()), "name": "a", "tried": 0, "events": [event]}
    with client() as http:
        found = http.post(
            "/landed/offline/events",
            content=json.dumps(body).encode().replace(b'"HERE"', data),
            headers={"content-type": "application/json"},
        ).json()
    assert found["landed"] == landed
    assert landed or found["rejected"]["code"] == "invalid_event"


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("result", [False, True, 0, "forbidden", iter(())])
def test_a_check_that_returns_a_value_accepts_no_event(result, is_async):
    """``True`` raises too, because a predicate may deny with ``None``, as ``re.match`` does."""
    results = [None, result]

    async def check(*_):
        return results.pop()

    event = {"seq": 1, "id": str(uuid4()), "type": "noted", "ms": 1, "data": 1}
    body = {"user": "anonymous", "device": str(uuid4()), "name": "a", "tried": 0, "events": [event]}
    with client(check if is_async else lambda *_: results.pop()) as http:
        with pytest.raises(ConfigurationError, match="raise Rejected"):
            http.post("/landed/offline/events", json=body)
        body["events"] = [event | {"id": str(uuid4())}]  # the sequence is still free
        assert http.post("/landed/offline/events", json=body).json()["landed"] == 1
