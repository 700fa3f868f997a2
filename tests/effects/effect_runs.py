"""Runs of an effect in the sample application, and an API whose responses a function supplies."""

from typing import Any

import httpx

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
