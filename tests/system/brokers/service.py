"""The service of the chaos test: ``python -m tests.system.brokers.service DATABASE INBOX OUTBOX FOLDER MUTATION``.

It kills itself at a boundary if it can delete the file of that name in the folder.
"""

import asyncio
import logging
import os
import signal
import sys
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path

from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed, ReceivedEvent
from landed.inbox.broker import Inbox
from landed.inbox.reader_loop import ReaderLoop
from landed.incidents import broker_status

BOUNDARIES = {
    "before_receipt_insert": "before the receipt",
    "after_receipt_commit": "between the receipt and the acknowledgement",
    "handler": "in the handler, after publish",
    "before_message_send": "before the publication",
    "after_message_send": "between the confirmation and its record",
}


@dataclass
class Step:
    key: str
    n: int


def acknowledge_before_commit() -> None:
    store, pending = ReaderLoop._store, set()

    async def later(self, messages):
        await asyncio.sleep(0.3)
        await store(self, messages)

    async def store_in_background(self, messages):
        pending.add(asyncio.create_task(later(self, messages)))

    ReaderLoop._store = store_in_background


def identify_by_offset() -> None:
    parse, tags = Inbox._parse, count()

    def by_offset(self, message):
        offset = message.position or f"{os.getpid()}/{next(tags)}"  # AMQP has only delivery tags
        return [replace(event, id=offset) for event in parse(self, message)]

    Inbox._parse = by_offset


MUTATIONS = {"early-ack": acknowledge_before_commit, "offset-identity": identify_by_offset}


async def main(database: str, source: str, target: str, folder: str, mutation: str) -> None:
    logging.basicConfig(format="%(asctime)s %(process)d %(name)s %(message).300s")
    MUTATIONS.get(mutation, lambda: None)()
    broker_status.LEASE_S = 2.0
    passed: Counter[str] = Counter()

    def reach(boundary: str) -> None:
        passed[boundary] += 1
        if passed[boundary] > 2:
            with suppress(FileNotFoundError):
                Path(folder, boundary).unlink()
                os.kill(os.getpid(), signal.SIGKILL)

    landed = Landed("chaos", sessionmaker(create_engine(database, pool_pre_ping=True)))
    quick = {"session_timeout_ms": 3000, "heartbeat_interval_ms": 500}
    inbox = landed.inbox("in", source, options=quick if source.startswith("kafka") else None)
    outbox = landed.outbox("out", target, retries=0)  # an outage must not count as a failed attempt
    landed.runtime.on_event = lambda name, fields: name == "crash_point" and reach(fields["point"])
    failed: set[str] = set()

    def step(event: ReceivedEvent[Step], db: Session) -> None:
        db.execute(text("INSERT INTO handled (key, n) VALUES (:key, :n)"), vars(event.data))
        outbox.publish(db, "step.done", event.data, key=event.data.key)
        reach("handler")
        if event.data.n % 7 == 3 and event.id not in failed:
            failed.add(event.id)
            raise RuntimeError("rolled back after publish")

    inbox.on("step.even", name="even", backoff=0.05)(step)
    inbox.on("step.odd", name="odd", backoff=0.05)(step)
    async with landed.lifespan():
        await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
