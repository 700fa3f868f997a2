"""An application for either release. Run it to deliver events, written ``ID:TYPE:CENTS``, and to handle what is due."""

import asyncio
import json
import os
import sys

from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed, ReceivedEvent
from landed.providers import Webhook

landed = Landed("tests", sessionmaker(create_engine(os.environ["BANK_URL"])))
source = landed.webhooks(
    Webhook(
        "bank",
        verify=lambda *_: True,
        read=lambda headers, _: (headers["id"], headers["type"]),
        headers=["id", "type"],
    )
)


@source.on("paid")
def paid(event: ReceivedEvent, db: Session) -> None:
    sys.stdout.write(f"{event.id}:paid:{event.object['cents']}\n")


@source.on("refunded")
def refunded(event: ReceivedEvent, db: Session) -> None:
    sys.stdout.write(f"{event.id}:refunded:{event.object['cents']}\n")


async def main() -> None:
    await landed.start()
    for event in sys.argv[1:]:
        id, type, cents = event.split(":")
        body = json.dumps({"cents": int(cents)}).encode()
        response = await source.receive({"id": id, "type": type}, body)
        assert "landed-disposition" in response.headers
    await landed.worker().run_until_idle()
    await landed.close()


if __name__ == "__main__":
    asyncio.run(main())
