"""Guests can share a key, so their cookies are replayed only briefly."""

import time
from uuid import uuid4

import pytest
from fastapi import FastAPI, Response
from fastapi.testclient import TestClient
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker

from landed import Landed
from landed.fastapi import install
from tests.support.sqlite import wal_url


@pytest.mark.parametrize(
    ("caller", "delay_s", "browser", "is_replayed"),
    [
        ("anonymous", 30, "testclient", True),
        ("anonymous", 90, "testclient", False),
        ("anonymous", 30, "another", False),
        (lambda: "ann", 90, "another", True),
    ],
)
def test_a_late_retry_or_another_browser_gets_no_guests_cookie(
    tmp_path, monkeypatch, caller, delay_s, browser, is_replayed
):
    engine = create_engine(wal_url(tmp_path / "shop.db"))
    app, landed = FastAPI(), Landed("shop", sessionmaker(engine), caller=caller)

    @app.post("/baskets")
    @landed.once
    def create(response: Response):
        response.set_cookie("session", "secret")

    install(landed, app)
    headers, time_ns = {"idempotency-key": str(uuid4())}, time.time_ns
    with TestClient(app) as client:
        client.post("/baskets", headers=headers)
        client.cookies.clear()
        monkeypatch.setattr(time, "time_ns", lambda: time_ns() + delay_s * 10**9)
        retry = client.post("/baskets", headers=headers | {"user-agent": browser})
    engine.dispose()
    assert (retry.status_code, "set-cookie" in retry.headers) == (200, is_replayed)
