"""``python -m demo.shop_server PORT`` serves the demo application on loopback."""

import asyncio
import sys
from typing import Final

from demo.shop import HOST, app
from landed._internal.http_server import serve
from landed._internal.sockets import bind

READY: Final = "demo shop: listening on"


def main() -> None:
    """Serve until SIGTERM."""
    listening = bind(HOST, int(sys.argv[1]))
    port = listening.getsockname()[1]

    def ready() -> None:
        print(f"{READY} http://{HOST}:{port}", flush=True)  # noqa: T201

    asyncio.run(serve(app, listening, on_ready=ready, grace_s=4, is_open=True))


if __name__ == "__main__":
    main()
