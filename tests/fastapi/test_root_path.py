"""Landed's endpoints in a FastAPI application behind a proxy with a path prefix."""

import asyncio

import httpx
import pytest
from fastapi import FastAPI
from sqlalchemy import create_engine

from landed import Landed
from landed.fastapi import install


@pytest.mark.parametrize(
    ("root_path", "sent"), [("/api", ""), ("/api", "/api"), ("/landed", "/landed"), ("", "")]
)
def test_dashboard_files_are_served_whether_or_not_a_proxy_strips_the_root_path(
    tmp_path, root_path, sent
):
    landed = Landed("shop", create_engine(f"sqlite:///{tmp_path}/shop.db"))
    landed.metrics_collector()  # enables /landed
    install(landed, app := FastAPI())
    client = httpx.AsyncClient(
        transport=httpx.ASGITransport(app, root_path=root_path), base_url="http://shop"
    )
    assert asyncio.run(client.get(f"{sent}/landed/static/landed.css")).status_code == 200
