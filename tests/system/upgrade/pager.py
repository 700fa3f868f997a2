"""An application for either release. Run it to make a call fail with each status, and to print the due pages."""

import asyncio
import os
import sys

import httpx
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker

from landed import Api, Landed

sessions = sessionmaker(create_engine(os.environ["BANK_URL"]))
landed = Landed("tests", sessions)
bank = Api("bank", "https://bank.example")
bank.transport = httpx.MockTransport(lambda request: httpx.Response(int(request.url.path[1:])))


@landed.effect(bank, key="status/{status}")
def pay(api, status: int):
    return api.post(f"/{status}")


@landed.on_incident
def page(incident: dict) -> None:
    if "die" in sys.argv:
        os._exit(0)
    sys.stdout.write(f"{incident['status_code']}\n")


async def main() -> None:
    await landed.start()
    for status in filter(str.isdigit, sys.argv):
        with sessions.begin() as db:
            pay.later(db, int(status))
        await landed.worker(queues=["effect"]).run_until_idle()
    if "page" in sys.argv:
        await landed.worker(queues=["alert"]).run_until_idle()
    await landed.close()


if __name__ == "__main__":
    asyncio.run(main())
