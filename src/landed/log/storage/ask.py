"""Awaitable wrappers around the callback-based ``Engine.submit``."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from types import MethodType

from landed.log.rules import LogResponse, Request
from landed.log.storage.interface import Engine


def submit_request(engine: Engine, request: Request) -> asyncio.Future[LogResponse]:
    """Submit a request immediately and return a future for its response.

    Cancelling the future does not cancel the request (rule W20).
    """
    future: asyncio.Future[LogResponse] = asyncio.get_running_loop().create_future()

    def done(response: LogResponse) -> None:
        if not future.done():
            future.set_result(response)

    engine.submit(request, done)
    return future


def submit_all(engine: Engine, requests: Sequence[Request]) -> asyncio.Future[list[LogResponse]]:
    """Submit requests in order and return one future for all their responses, in the same order.

    Creates no task or future per request, so benchmarks can use it to measure an engine.
    """
    loop = asyncio.get_running_loop()
    future: asyncio.Future[list[LogResponse]] = loop.create_future()
    responses: list[LogResponse | None] = [None] * len(requests)
    missing = len(requests)

    def done(at: int, response: LogResponse) -> None:
        nonlocal missing
        responses[at] = response
        missing -= 1
        if not missing and not future.done():
            future.set_result([response for response in responses if response is not None])

    for at, request in enumerate(requests):
        engine.submit(request, MethodType(done, at))  # cheaper than functools.partial
    if not requests:
        future.set_result([])
    return future
