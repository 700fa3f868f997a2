"""A page of another site cannot change anything through the demo's port."""

from __future__ import annotations

import pytest

from tests.support import forked
from tests.system.demo.demo_process import HTTP
from tests.system.log.accounts_process import Process

pytestmark = pytest.mark.slow

WITHOUT_PREFLIGHT = [
    {},
    {"Content-Type": "text/plain"},
    {"Content-Type": "text/plain; application/json"},
    {"Content-Type": "application/x-www-form-urlencoded"},
    {"Content-Type": "multipart/form-data"},
]
"""The headers with which a browser sends a POST to another site without asking it first."""


def test_the_demo_rejects_a_post_that_another_site_can_send(tmp_path):
    ready = "demo ready at http://127.0.0.1:"
    environment = {"LANDED_DEMO_PORT": "0", forked.NESTED_FORKS: "1"}
    with Process(module="demo", ready=ready, cwd=tmp_path, **environment) as demo:

        def post(path: str, headers: dict[str, str]) -> int:
            return HTTP.post(demo.url + path, content=b'{"order": 7}', headers=headers).status_code

        def count_records() -> list[int]:
            paths = "/recipients/records/7", "/bank/books?order=7"
            return [len(HTTP.get(demo.url + path).json()) for path in paths]

        for path in ("/recipients/billing/7", "/bank/old/charges", "/orders/7/paid"):
            assert {post(path, headers) for headers in WITHOUT_PREFLIGHT} == {415}, path
        assert count_records() == [0, 0]
        as_json = {"Content-Type": "application/json; charset=utf-8"}
        assert post("/recipients/billing/7", as_json) == 200
        assert count_records() == [1, 0]
        code, errors = demo.stop()
        assert code == 0, errors
