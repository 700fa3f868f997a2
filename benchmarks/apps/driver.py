"""Run a class in its own process, and call its methods as the harness requests.

``python -m benchmarks.apps.driver MODULE:CLASS`` calls ``open()``, then reads one JSON array
``[method, arguments]`` per line. It writes an empty line after each call.
"""

import asyncio
import inspect
import json
import logging
import os
import pkgutil
import sys
from collections.abc import Callable


async def call(method: Callable, **arguments: object) -> None:
    if inspect.iscoroutinefunction(method):
        await method(**arguments)
    else:
        await asyncio.to_thread(method, **arguments)


async def main(target: str) -> None:
    logging.basicConfig(level=logging.ERROR)
    replies, sys.stdout = sys.stdout, sys.stderr
    requests = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(requests), sys.stdin
    )
    app = pkgutil.resolve_name(target)()
    await call(app.open)
    print(file=replies, flush=True)
    while line := await requests.readline():
        method, arguments = json.loads(line)
        await call(getattr(app, method), **arguments)
        print(file=replies, flush=True)
    os._exit(0)  # some libraries leave threads that would delay the exit


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
