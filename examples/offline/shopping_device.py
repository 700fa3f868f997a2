"""Add items to the shopping list on a device that may be offline.

    uvicorn shopping_list:app                   # the server, which may be started later
    python shopping_device.py milk bread        # saves two items, and syncs for up to ten seconds

The queue is stored in ./shopping-device.db. SHOP_URL is the server, by default http://127.0.0.1:8000.
"""

import os
import sys
from uuid import uuid4

import httpx

from landed.aggregates import Event
from landed.log import DeviceQueue


class Added(Event, name="added"):  # as the server had it when this program was released
    item: str
    what: str


def main() -> None:
    url = os.environ.get("SHOP_URL", "http://127.0.0.1:8000")
    with (
        DeviceQueue.open("shopping-device.db", user="anonymous") as queue,
        httpx.Client(base_url=f"{url}/offline") as http,
    ):
        for what in sys.argv[1:]:
            queue.add("home", Added(str(uuid4()), what))
        synced = queue.sync(http, timeout=10)
    print(f"{synced.landed} landed, {synced.left} left")
    for held in (*synced.blocked, *synced.deferred):
        print(f"{held.key} waits: {held.reason}")


if __name__ == "__main__":
    main()
