"""A shop whose web process handles webhooks and charges, and leaves its hungry job to other workers."""

import os
import threading
from pathlib import Path
from typing import Any

from fastapi import FastAPI
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Landed, Operator, ReceivedEvent
from landed.fastapi import install
from landed.providers import Stripe

sessions = sessionmaker(create_engine(os.environ["DATABASE_URL"]))
landed, app = Landed("shop", sessions), FastAPI()
install(landed, app, auth=lambda _: Operator("ann"), except_queues=["pdf"])
stripe = landed.webhooks(Stripe())


@landed.effect(Api("bank", os.environ["BANK_URL"]), key="{order}")
def charge(api: Any, order: int) -> Any:
    return api.post(f"/charges/{order}")


@landed.job(queue="pdf", atomic=False)
def render(order: int) -> None:
    pages = b"x" * 400_000_000
    if os.environ.get("HAS_LITTLE_MEMORY"):
        threading.Event().wait()  # the test is not as prompt as the kernel
    Path(f"{order}.pdf").write_bytes(pages[:1])


@stripe.on("paid")
def paid(db: Session, event: ReceivedEvent) -> None:
    charge.later(db, event.object["order"])
    if event.object["order"] < 2:
        render.later(db, event.object["order"])
