"""How a FastAPI application's ``auth`` function is called."""

import asyncio
import threading
from typing import Annotated

import httpx
import pytest
from fastapi import Depends, FastAPI, Request
from sqlalchemy import create_engine

from landed import ConfigurationError, Landed


@pytest.fixture
def landed(tmp_path):
    return Landed("shop", create_engine(f"sqlite:///{tmp_path}/shop.db"))


def test_a_synchronous_function_does_not_block_the_event_loop(landed):
    threads = []

    def staff(request: "Unresolved"):  # noqa: F821  # as under TYPE_CHECKING
        threads.append(threading.current_thread())

    app = FastAPI()
    landed.metrics_collector()  # enables /landed
    landed.install(app, auth=staff)
    client = httpx.AsyncClient(transport=httpx.ASGITransport(app))
    assert asyncio.run(client.get("http://shop/landed/")).status_code == 403
    (thread,) = threads
    assert thread is not threading.current_thread()


def annotated(user: "Annotated[object, Depends(object)]"): ...
def default(request: Request, db=Depends(object)): ...  # noqa: B008


@pytest.mark.parametrize("auth", [annotated, default])
def test_a_dependency_is_rejected(landed, auth):
    with pytest.raises(ConfigurationError, match=f"auth={auth.__name__} uses Depends"):
        landed.install(FastAPI(), auth=auth)
