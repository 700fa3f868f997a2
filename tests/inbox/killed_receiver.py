"""Webhook receivers in processes that are killed with SIGKILL.

A server reads one JSON request per line, and forks receivers for it. It has already imported the
libraries, so each starts in a few milliseconds.
"""

from __future__ import annotations

import asyncio
import json
import os
import signal
import subprocess
import sys
import traceback
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from sqlalchemy import event

from landed.db.connections.connection import AppContext
from tests.support import forked
from tests.support.databases import APP_NAME, DIGEST_KEY, AppDb
from tests.support.deliveries import cloudevents, open_endpoint
from tests.support.process_output import kill_with_children, next_line


@contextmanager
def receivers() -> Iterator[Receivers]:
    """Run the server that forks the receivers, within the block."""
    process = forked.Popen(
        [sys.executable, "-m", "tests.inbox.killed_receiver"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    try:
        yield Receivers(process)
    finally:
        assert process.stdin is not None
        process.stdin.close()
        try:
            process.wait(60)
        except subprocess.TimeoutExpired:
            kill_with_children(process)
            raise
        assert process.stdout is not None
        process.stdout.close()


class Receivers:
    """A client that requests new processes."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def deliver(
        self,
        url: str,
        events: list[dict[str, Any]],
        *,
        processes: int = 1,
        at_once: bool = False,
        **kill: Any,
    ) -> list[dict[str, Any]]:
        """Deliver events in new processes. Return each one's responses and the signal that killed it.

        ``kill`` is ``point="before_receipt_commit"``, ``statement=3`` or ``commit="before"`` (or ``"after"``).
        """
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        request = {"url": url, "events": events, "at_once": at_once, "kill": kill}
        self._process.stdin.write(json.dumps([request] * processes) + "\n")
        self._process.stdin.flush()
        response: list[dict[str, Any]] = json.loads(next_line(self._process))
        return response


def main() -> None:
    """Serve until standard input ends."""
    for line in sys.stdin:
        started = [_fork(request) for request in json.loads(line)]
        results = []
        for pid, reader in started:
            with os.fdopen(reader) as pipe:
                responses = [json.loads(reported) for reported in pipe]
            _, status = os.waitpid(pid, 0)
            results.append({"responses": responses, "signal": os.waitstatus_to_exitcode(status)})
        print(json.dumps(results), flush=True)


def _fork(request: Mapping[str, Any]) -> tuple[int, int]:
    reader, writer = os.pipe()
    pid = os.fork()
    if pid:
        os.close(writer)
        return pid, reader
    os.close(reader)
    try:
        asyncio.run(_run_receiver(request, writer))
    except BaseException:
        traceback.print_exc()  # os._exit would hide it
        raise
    finally:
        os._exit(0 if sys.exception() is None else 1)


async def _run_receiver(request: Mapping[str, Any], writer: int) -> None:
    kill = request["kill"]

    def on_event(name: str, fields: Mapping[str, object]) -> None:
        if name == "crash_point" and fields["point"] == kill.get("point"):
            os.kill(os.getpid(), signal.SIGKILL)

    db = AppDb("", request["url"], AppContext(APP_NAME, DIGEST_KEY), None)  # type: ignore[arg-type]
    async with open_endpoint(db, cloudevents(), on_event=on_event) as endpoint:
        # Keep startup and maintenance statements from counting toward the kill point.
        endpoint.receiver.verifier()
        endpoint.receiver._start_maintenance = lambda: None  # type: ignore[method-assign]
        _arm(endpoint.runtime.engine, kill)

        async def deliver(wanted: Mapping[str, Any]) -> None:
            response = await endpoint.post(endpoint.cloudevent(**wanted))
            reported = {
                "status": response.status_code,
                "disposition": response.headers.get("landed-disposition"),
                "receipt": response.headers.get("landed-receipt"),
            }
            os.write(writer, json.dumps(reported).encode() + b"\n")

        if request["at_once"]:
            await asyncio.gather(*map(deliver, request["events"]))
        else:
            for wanted in request["events"]:
                await deliver(wanted)


def _arm(engine: Any, kill: Mapping[str, Any]) -> None:
    left = kill.get("statement")

    @event.listens_for(engine, "before_cursor_execute")
    def _count(*_: object) -> None:
        nonlocal left
        if left is not None:
            left -= 1
            if left < 0:
                os.kill(os.getpid(), signal.SIGKILL)

    if "commit" in kill:
        commit = engine.dialect.do_commit

        def killed(connection: Any) -> None:
            if kill["commit"] == "after":
                commit(connection)
            os.kill(os.getpid(), signal.SIGKILL)

        engine.dialect.do_commit = killed

        @event.listens_for(engine, "before_cursor_execute")
        def _kill_before_autocommit(_conn: object, cursor: Any, statement: str, *_: object) -> None:
            is_commit = statement.startswith("WITH") and cursor.connection.autocommit is True
            if is_commit and kill["commit"] != "after":
                os.kill(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    main()
