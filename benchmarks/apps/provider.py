"""An HTTP provider. ``POST /KEY`` returns 200 at once."""

import asyncio
import re
from urllib.parse import urlsplit

from benchmarks.apps.common import PROVIDER_URL, mark

RESPONSE = b"HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}"


class Provider:
    """A bare socket server, so that it takes little CPU from the measured processes."""

    async def open(self) -> None:
        url = urlsplit(PROVIDER_URL)
        self.server = await asyncio.start_server(self.serve, url.hostname, url.port, backlog=1024)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                if length := re.search(rb"content-length: (\d+)", head, re.IGNORECASE):
                    await reader.readexactly(int(length[1]))
                key = int(head.split()[1].removeprefix(b"/"))
                mark("start", key)
                mark("end", key)
                writer.write(RESPONSE)
        except (asyncio.IncompleteReadError, ConnectionError):
            writer.close()
