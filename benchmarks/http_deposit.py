"""One HTTP deposit on a warm replica: what it asks of the log, and where its processor time goes.

The app is called as a server calls it, without a socket, by one caller that makes one deposit after
the other. Each layer is what it adds to the layers below it, measured one right after the other.
"""

from __future__ import annotations

import statistics
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, MutableMapping
from contextlib import AsyncExitStack
from typing import Any, Final
from uuid import UUID, uuid4

from benchmarks.report import Figure, Plan, Report
from fastapi import FastAPI, Request, Response

from demo.accounts import AccountService, Settings
from landed import connect
from landed.log.aggregates import RetryPolicy, ServiceIdentity
from landed.log.client.base import Log

COUNTED: Final = 20
_BODY: Final = b'{"amountCents":5}'
_ANSWER: Final = b'{"accountId":"00000000-0000-0000-0000-000000000001","balanceCents":5}'
_PATH: Final = f"/api/accounts/{UUID(int=1)}/deposit"

Once = Callable[[], Awaitable[None]]
"""Make one deposit, or a part of one."""


class Counted:
    """A log that counts what is asked of it."""

    def __init__(self, log: Log) -> None:
        self._log = log
        self.calls: Counter[str] = Counter()

    def __getattr__(self, name: str) -> Any:
        method = getattr(self._log, name)
        if name not in {"read", "write", "details", "trim", "delete", "info"}:
            return method

        def counting(*arguments: Any, **options: Any) -> Any:
            self.calls[name] += 1
            return method(*arguments, **options)

        return counting


async def count_calls(report: Report, identity: ServiceIdentity) -> None:
    """Count what HTTP deposits on a warm replica ask of the log."""
    report.doing("loop: calls of an HTTP deposit")
    async with AsyncExitStack() as stack:
        log = Counted(await connect("memory:"))
        deposit = posting(await _service(stack, log, identity))
        await deposit()
        log.calls.clear()
        for _ in range(COUNTED):
            await deposit()
        counts = ", ".join(f"{n / COUNTED:g} {name}" for name, n in sorted(log.calls.items()))
        report.add(
            Figure(
                bench="loop",
                subject="calls of the log for one HTTP deposit on a warm replica",
                rounds=(sum(log.calls.values()) / COUNTED,),
                unit="calls",
                measured=counts,
                target=1.0,
                is_more_better=False,
            )
        )


async def measure_layers(
    plan: Plan, report: Report, identity: ServiceIdentity, *, by_hand: Once, by_loop: Once
) -> None:
    """Report the processor time of each layer, all threads of this process.

    Args:
        plan: how often.
        report: takes a line a layer.
        identity: of the service.
        by_hand: the write to a log in memory, and nothing else.
        by_loop: a command made and executed, which makes the same write.
    """
    report.doing("loop: an HTTP deposit by layer")
    async with AsyncExitStack() as stack:
        parts = {
            "hand": by_hand,
            "loop": by_loop,
            "framework": posting(_framework_alone()),
            "whole": posting(await _service(stack, await connect("memory:"), identity)),
        }
        found = await _micros(parts, rounds=plan.rounds, deposits=30 if plan.is_quick else 500)
    layers: Mapping[str, Callable[[int], float]] = {
        "the log, one write": lambda at: found["hand"][at],
        "the command and the safe loop": lambda at: found["loop"][at] - found["hand"][at],
        "FastAPI, with a route that does nothing": lambda at: found["framework"][at],
        "the account service: key, strict body, answer, feed": lambda at: (
            found["whole"][at] - found["loop"][at] - found["framework"][at]
        ),
    }
    report.add(
        Figure(
            bench="loop",
            subject="an HTTP deposit, against a FastAPI route that does nothing",
            rounds=tuple(
                [found["whole"][at] / found["framework"][at] for at in range(plan.rounds)]
            ),
            unit="x",
            measured=f"{statistics.median(found['whole']):.0f} us cpu",
            against=f"{statistics.median(found['framework']):.0f} us cpu",
            target=4.5,
            is_more_better=False,
        )
    )
    of = statistics.median(found["whole"])
    for name, layer in layers.items():
        rounds = tuple([layer(at) for at in range(plan.rounds)])
        report.add(
            Figure(
                bench="loop",
                subject=f"HTTP deposit by layer: {name}",
                rounds=rounds,
                unit="us cpu",
                measured=f"{statistics.median(rounds) / of:.0%} of {of:,.0f} us",
            )
        )


async def _micros(
    parts: Mapping[str, Once], *, rounds: int, deposits: int
) -> dict[str, list[float]]:
    """Processor time of one call of each part, round by round, every other round backwards."""
    for once in parts.values():
        for _ in range(deposits // 3):
            await once()  # so that all of them are warm
    found: dict[str, list[float]] = {name: [] for name in parts}
    for at in range(rounds):
        for name in list(parts)[:: 1 if at % 2 == 0 else -1]:
            began = time.process_time()
            for _ in range(deposits):
                await parts[name]()
            found[name].append((time.process_time() - began) / deposits * 1e6)
    return found


async def _service(stack: AsyncExitStack, log: Any, identity: ServiceIdentity) -> FastAPI:
    """Run an account service on a log for as long as the stack is open; it closes the log."""

    async def opened() -> Any:
        return log

    service = AccountService(opened, Settings(identity=identity, policy=RetryPolicy()))
    await stack.enter_async_context(service.running())
    return service.app


def _framework_alone() -> FastAPI:
    """An app with one route that reads its body and answers the same whatever it says."""
    app = FastAPI(openapi_url=None)

    @app.post("/api/accounts/{account}/deposit")
    async def deposit(request: Request, account: str) -> Response:  # noqa: ARG001  # read from the path
        await request.body()
        return Response(_ANSWER, media_type="application/json")

    return app


def posting(app: FastAPI, path: str = _PATH, sent: bytes = _BODY, *, expects: int = 200) -> Once:
    """Post to an app, each time under a key of its own, as a server would. A deposit, unless told."""

    async def post() -> None:
        status = 0

        async def receive() -> MutableMapping[str, Any]:
            return {"type": "http.request", "body": sent, "more_body": False}

        async def send(message: MutableMapping[str, Any]) -> None:
            nonlocal status
            status = message.get("status", status)

        await app(_scope(path, sent), receive, send)
        if status != expects:
            raise SystemExit(f"a request to {path} was answered {status}")

    return post


def _scope(path: str, sent: bytes) -> dict[str, Any]:
    headers = [
        (b"host", b"accounts"),
        (b"x-user", b"ann"),
        (b"content-type", b"application/json"),
        (b"content-length", str(len(sent)).encode()),
        (b"idempotency-key", f'"{uuid4()}"'.encode()),
    ]
    return {
        "type": "http",
        "asgi": {"version": "3.0", "spec_version": "2.3"},
        "http_version": "1.1",
        "method": "POST",
        "scheme": "http",
        "path": path,
        "raw_path": path.encode(),
        "root_path": "",
        "query_string": b"",
        "headers": headers,
        "client": ("127.0.0.1", 50_000),
        "server": ("127.0.0.1", 80),
    }
