"""Runs of an effect in the sample application, and an API whose responses a function supplies."""

from typing import Any

import httpx
import pytest

from landed import Api
from tests.support.sample_app import SampleApp


def fake_api(respond: Any, **options: Any) -> Api:
    api = Api("bank", "https://bank.example", **options)
    api.transport = httpx.MockTransport(respond)
    return api


async def run(app: SampleApp, effect: Any, *orders: int) -> list[str]:
    """Enqueue the effect, run what is due, and return the states."""
    with app.sessions.begin() as db:
        for order in orders:
            effect.later(db, order)
    await app.work()
    return [(await effect.get(order)).state for order in orders]


SYNC_AND_ASYNC = pytest.mark.parametrize("is_async", [False, True])


def register(app, api, send, *, is_async=False, then=lambda response: response, **options):
    """Register an effect that calls ``send(api, order)``, and then ``then(response)``."""

    def call(api, order: int):
        return then(send(api, order))

    async def call_async(api, order: int):
        return then(await send(api, order))

    options = {"name": "call", "backoff": 3600, **options}
    return app.landed.effect(api, key="{order}", **options)(call_async if is_async else call)


class SdkError(Exception):
    def __init__(self, status):
        self.http_status = status
