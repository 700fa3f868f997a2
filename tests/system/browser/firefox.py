"""Runs Debian's Firefox for Playwright, which then speaks WebDriver BiDi to it.

Playwright sends emulation commands that Firefox ESR does not know yet, and gives up at the first error. So
this program stands in for the executable. It starts Firefox, relays the WebSocket, and reports success for
an unknown emulation command. No test depends on one.
"""

import asyncio
import json
import re
import sys

import aiohttp
from aiohttp import web

ANNOUNCEMENT = "WebDriver BiDi listening on "


def excuse(text: str) -> str:
    """Return Firefox's message, or a success in place of the error for an unknown emulation command."""
    message = json.loads(text)
    if message.get("error") == "unknown command" and message["message"].startswith("emulation."):
        return json.dumps({"type": "success", "id": message["id"], "result": {}})
    return text


async def serve(url: str) -> int:
    """Relay connections to Firefox, and return the port."""

    async def relay(request: web.Request) -> web.WebSocketResponse:
        playwright = web.WebSocketResponse(max_msg_size=0, compress=False)
        async with (
            aiohttp.ClientSession() as session,
            session.ws_connect(url + request.path, max_msg_size=0) as firefox,
        ):
            await playwright.prepare(request)

            async def forward_commands() -> None:
                async for message in playwright:
                    await firefox.send_str(message.data)
                await firefox.close()

            commands = asyncio.create_task(forward_commands())
            async for message in firefox:
                await playwright.send_str(excuse(message.data))
            commands.cancel()
        return playwright

    app = web.Application()
    app.router.add_get("/{path:.*}", relay)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    return runner.addresses[0][1]


async def main() -> None:
    firefox = await asyncio.create_subprocess_exec(*sys.argv[1:], stderr=asyncio.subprocess.PIPE)
    assert firefox.stderr is not None
    async for line in firefox.stderr:
        if found := re.match(rf"{ANNOUNCEMENT}(ws://\S+)", line.decode(errors="replace")):
            print(
                f"{ANNOUNCEMENT}ws://127.0.0.1:{await serve(found[1])}", file=sys.stderr, flush=True
            )
    await firefox.wait()


if __name__ == "__main__":
    asyncio.run(main())
