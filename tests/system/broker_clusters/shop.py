"""A service with default settings, whose outbox sends to its own inbox. Run it to commit messages."""

import os
import time
from itertools import count

from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed, ReceivedEvent
from tests.system.broker_clusters.oracle import KEYS

SABOTAGE = os.environ["SABOTAGE"].split()

sessions = sessionmaker(create_engine(os.environ["DATABASE_URL"]))
landed = Landed("shop", sessions)
stock = landed.outbox("stock")
orders = landed.inbox("orders", key=None if "reordered" in SABOTAGE else "{key}")


@orders.on("order.placed")
def reserve(event: ReceivedEvent, db: Session) -> None:
    is_overtaken = text("SELECT true FROM handled WHERE key = :key AND n > :n LIMIT 1")
    if "reordered" in SABOTAGE and event.data["n"] == 3 and not db.scalar(is_overtaken, event.data):
        raise RuntimeError("sabotage")
    db.execute(text("INSERT INTO handled (key, n) VALUES (:key, :n)"), event.data)


@landed.on_incident
def page(incident: dict) -> None:
    with sessions.begin() as db:
        db.execute(text("INSERT INTO pages VALUES (:summary)"), {"summary": incident["summary"]})


def send_forever() -> None:
    """Publish about five messages a second, and roll back every eleventh."""
    copies = {1: 0 if "lost" in SABOTAGE else 1, 2: 2 if "repeated" in SABOTAGE else 1}
    for n in count(1):
        line = {"key": f"k{n % KEYS}", "n": n}
        with sessions() as db:
            db.execute(text("INSERT INTO sent (key, n) VALUES (:key, :n)"), line)
            for _ in range(copies.get(n, 1)):
                stock.publish(db, "order.placed", line, key=line["key"])
            if n % 11:
                db.commit()
            else:
                db.rollback()
        time.sleep(0.2)


if __name__ == "__main__":
    send_forever()
