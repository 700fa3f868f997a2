"""A log in this very process: the same methods as a pool, without a wire between."""

from __future__ import annotations

import asyncio
import os

from landed.log.client.log import Log, LogInfo, LogRequest, T
from landed.log.client.validation import check_values
from landed.log.errors import PoolClosedError, ReadTimeoutError
from landed.log.protocol.codes import error_of
from landed.log.protocol.messages import ListAggregates, WireAnswer, operation_of
from landed.log.rules import LogResponse, Mutation, Request
from landed.log.storage.ask import submit_request
from landed.log.storage.interface import Engine
from landed.log.storage.listing import list_page
from landed.shared.errors import ConfigurationError, OutcomeUnknownError


class EmbeddedLog(Log):
    """A ``Log`` over an engine in this process. Owns the engine: closing one closes the other.

    What was submitted is carried to its end even if nobody waits for it any more (rule W20):
    a change that was cancelled or ran out of time is unknown, as it is over a wire.
    """

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._is_closed = False
        self._loop: asyncio.AbstractEventLoop | None = None
        self._process = os.getpid()

    async def info(self, *, timeout_s: float | None = None) -> LogInfo:  # noqa: ARG002
        """Which log this is. Answered at once, so ``timeout_s`` bounds nothing."""
        self._refuse_if_closed()
        identity = self._engine.identity
        return LogInfo(identity.log_id, identity.restore_epoch, self._engine.position)

    async def close(self) -> None:
        """Finish what was submitted and close the engine. Idempotent; a forked child closes nothing."""
        self._is_closed = True
        if self._process == os.getpid():
            await self._engine.close()

    def __repr__(self) -> str:
        state = "closed" if self._is_closed else f"at {self._engine.position}"
        return f"<EmbeddedLog {self._engine.identity.log_id} {state}>"

    async def ask(self, request: LogRequest, expected: type[T], timeout_s: float | None, /) -> T:
        """Submit, and wait that long.

        Raises:
            OutcomeUnknownError, ReadTimeoutError: the time was up first.
        """
        self._refuse_if_closed()
        self._check_home()
        answer: WireAnswer
        if isinstance(request, ListAggregates):
            listed: asyncio.Future[WireAnswer] = asyncio.get_running_loop().create_future()
            list_page(request, self._engine, listed.set_result)
            answer = await asyncio.shield(listed)
        else:
            check_values(request)
            answer = await self._submit(request, timeout_s)
        if isinstance(answer, expected):
            return answer
        raise error_of(operation_of(request), answer)

    async def _submit(self, request: Request, timeout_s: float | None) -> LogResponse:
        future = submit_request(self._engine, request)
        if future.done() or timeout_s is None:
            return await future
        # A timer instead of asyncio.wait: that costs a third of a whole write in memory.
        timer = asyncio.get_running_loop().call_later(
            timeout_s, _give_up, future, request, timeout_s
        )
        try:
            return await future
        finally:
            timer.cancel()

    def _check_home(self) -> None:
        """Refuse a second event loop, which would wait for ever, and a child that has no threads.

        Raises:
            ConfigurationError: it is called from another loop or process than before.
        """
        loop = asyncio.get_running_loop()
        if self._loop is None:
            self._loop = loop
        elif self._loop is not loop:
            raise ConfigurationError("this log belongs to another event loop; open one a loop")
        if self._process != os.getpid():
            raise ConfigurationError("this log belongs to the parent process; use landed serve")

    def _refuse_if_closed(self) -> None:
        if self._is_closed:
            raise PoolClosedError("the log is closed")


def _give_up(future: asyncio.Future[LogResponse], request: Request, timeout_s: float) -> None:
    if future.done():
        return
    if isinstance(request, Mutation):
        future.set_exception(
            OutcomeUnknownError("timeout", detail=f"not durable within {timeout_s} s")
        )
    else:
        future.set_exception(ReadTimeoutError(f"not answered within {timeout_s} s"))
