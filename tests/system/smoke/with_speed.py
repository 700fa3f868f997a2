"""Serve a request with the event loop and the HTTP parser of the speed extra, and send it with aiohttp."""

import asyncio
import socket

import httpx
import uvicorn
import uvloop
from starlette.responses import PlainTextResponse

from landed import Api


async def main():
    config = uvicorn.Config(PlainTextResponse("ok"), http="httptools", lifespan="off")
    server = uvicorn.Server(config)
    listening = socket.create_server(("127.0.0.1", 0))
    url = f"http://127.0.0.1:{listening.getsockname()[1]}"
    serving = asyncio.create_task(server.serve([listening]))
    pools = Api("smoke", http="aiohttp", trust_env=False).pools
    with pools.borrow(httpx.URL(url), is_async=True, reuse=True) as transport:
        async with httpx.AsyncClient(transport=transport, timeout=60) as client:
            assert (await client.get(url)).text == "ok"
    server.should_exit = True
    await serving


uvloop.run(main())
