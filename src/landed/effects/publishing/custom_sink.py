"""Adapts an application's sink, synchronous or asynchronous, to the publisher."""

from __future__ import annotations

import asyncio
import inspect
import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from landed.effects.publishing.sink import (
    Delivered,
    NotDelivered,
    OutgoingMessage,
    SendResult,
    Sink,
)


class CustomSink:
    """Validates a sink's results, and runs a synchronous sink on ``threads`` threads of its own."""

    def __init__(self, sink: Sink, *, threads: int) -> None:
        self._sink = sink
        self._threads = threads
        self._executor: ThreadPoolExecutor | None = None

    @property
    def dedup_window_s(self) -> float | None:
        return getattr(self._sink, "dedup_window_s", None)

    async def send(self, message: OutgoingMessage) -> SendResult:
        result = await self._call(self._sink.send, message)
        if not isinstance(result, SendResult):
            return NotDelivered(
                f"{type(self._sink).__name__}.send returned {type(result).__name__}. Return "
                "Delivered() once the destination has acknowledged the message."
            )
        if isinstance(result, Delivered):
            # An unusual value in the proof must not fail the transaction that records a whole batch.
            return Delivered(json.loads(json.dumps(result.proof, default=str)))
        return result

    async def close(self) -> None:
        try:
            if (close := getattr(self._sink, "close", None)) is not None:
                await self._call(close)
        finally:
            if self._executor is not None:
                self._executor.shutdown(wait=False)
                self._executor = None

    async def _call(self, method: Callable[..., Any], *args: Any) -> Any:
        if inspect.iscoroutinefunction(method):
            return await method(*args)
        if self._executor is None:
            self._executor = ThreadPoolExecutor(self._threads, thread_name_prefix="landed sink")
        result = await asyncio.get_running_loop().run_in_executor(self._executor, method, *args)
        return await result if inspect.isawaitable(result) else result
