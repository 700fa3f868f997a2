"""Alerts go to every sink that was declared for them."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Sequence
from typing import Final

from landed.effects.publishing.sink import (
    AsyncSink,
    Delivered,
    NotDelivered,
    OutgoingMessage,
    SendResult,
)
from landed.shared.fingerprint import Json

_REMEMBERED_MAX: Final = 10_000


class AllSinks:
    """Hands a message to several sinks; it is done when all of them have it.

    Which of them have it is remembered in this process, so that one that is down does not make the
    others repeat themselves for ever.
    """

    def __init__(self, sinks: Sequence[AsyncSink]) -> None:
        self._sinks = tuple(sinks)
        self._taken: OrderedDict[tuple[str, int], dict[str, Json] | None] = OrderedDict()

    async def send(self, message: OutgoingMessage) -> SendResult:
        handed = await asyncio.gather(
            *(self._one(message, index, sink) for index, sink in enumerate(self._sinks))
        )
        proofs: list[Json] = []
        for answer in handed:
            if not isinstance(answer, Delivered):
                # One that says "never" must not keep the others from repeats of other alerts.
                return answer if isinstance(answer, NotDelivered) else NotDelivered(answer.error)
            proofs.append(answer.proof)
        for index in range(len(self._sinks)):
            self._taken.pop((message.message_id, index), None)
        return Delivered({"sinks": proofs})

    async def close(self) -> None:
        for sink in self._sinks:
            await sink.close()

    async def _one(self, message: OutgoingMessage, index: int, sink: AsyncSink) -> SendResult:
        taken_by = (message.message_id, index)
        if taken_by in self._taken:
            return Delivered(self._taken[taken_by])
        try:
            answer = await sink.send(message)
        except Exception as e:  # noqa: BLE001  # one sink's failure is that sink's
            return NotDelivered(f"{type(e).__name__}: {e}")
        if isinstance(answer, Delivered):
            self._taken[taken_by] = answer.proof
            while len(self._taken) > _REMEMBERED_MAX:
                self._taken.popitem(last=False)
        return answer
