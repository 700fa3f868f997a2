"""Ask an engine and wait for the answer: one request, or many with a single future between them."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from types import MethodType

from landed.log.rules import LogResponse, Request
from landed.log.storage.interface import Engine


def ask(engine: Engine, request: Request) -> asyncio.Future[LogResponse]:
    """Submit a request now; the future holds its answer.

    A cancelled future does not take the request back (rule W20).
    """
    future: asyncio.Future[LogResponse] = asyncio.get_running_loop().create_future()

    def done(answer: LogResponse) -> None:
        if not future.done():
            future.set_result(answer)

    engine.submit(request, done)
    return future


def ask_all(engine: Engine, requests: Sequence[Request]) -> asyncio.Future[list[LogResponse]]:
    """Submit many requests now, in order; the future holds their answers, in the same order.

    No task and no future per request: this is what a benchmark measures an engine with.
    """
    loop = asyncio.get_running_loop()
    future: asyncio.Future[list[LogResponse]] = loop.create_future()
    answers: list[LogResponse | None] = [None] * len(requests)
    missing = len(requests)

    def done(at: int, answer: LogResponse) -> None:
        nonlocal missing
        answers[at] = answer
        missing -= 1
        if not missing and not future.done():
            future.set_result([answer for answer in answers if answer is not None])

    for at, request in enumerate(requests):
        engine.submit(request, MethodType(done, at))  # a partial would be three objects
    if not requests:
        future.set_result([])
    return future
