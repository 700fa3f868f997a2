"""What the three shops share: their settings, and the rules of a gift card.

Every shop adds a row to its table ``marks`` for each thing that happens, and has the same routes.
"""

import os
import time

from landed import Api, Key, Landed
from landed.aggregates import Aggregate, Event, Loaded, Store, Value
from landed.providers import GitHub, Webhook

DATABASE_URL = os.environ["SHOP_DATABASE_URL"]
HAS_CARDS = "SHOP_HAS_CARDS" in os.environ
HAS_WORKER = "SHOP_HAS_WORKER" in os.environ
IS_BEHIND_POOLER = "SHOP_IS_BEHIND_POOLER" in os.environ
ENQUEUES_AT_STARTUP = "SHOP_ENQUEUES_AT_STARTUP" in os.environ
STARTUP_NUMBER = 0
WAIT_S = 10

BANK = Api("bank", os.environ["SHOP_BANK_URL"])
GITHUB = GitHub(secret=os.environ["SHOP_WEBHOOK_SECRET"])
SMS = Webhook(
    "sms",
    verify=lambda _headers, _body: True,
    read=lambda headers, _body: (headers["x-id"], "sent"),
    headers=["x-id"],
)


def describe_sms(event) -> tuple[str, int]:
    """Return the mark for an event of ``SMS``, which shows whether its body is whole."""
    return "sms" if isinstance(event.body, dict) else "a part of an sms", int(event.id)


class Card(Value):
    cents: int = 0
    last_writer: int = 0


class Added(Event, name="added"):
    cents: int
    writer: int
    """The id of the process that wrote the event."""


def evolve(card: Card, event: Added) -> Card:
    return Card(card.cents + event.cents, event.writer)


def add(card: Card, cents: int) -> list[Added]:
    return [Added(cents, os.getpid())]


def describe_card(card: Loaded[Card]) -> dict:
    return {"card": card.id, "version": card.version, "writer": card.state.last_writer}


def write_at_startup(landed: Landed, store: Store, cards: Aggregate) -> None:
    """Execute a command, and leave a SQLite log open for the server's fork."""
    if not DATABASE_URL.startswith("sqlite"):
        return
    # The store's first use also opens the application's database, which must be closed at a fork.
    store.load_sync(cards["startup"])
    landed.close_sync()
    store.execute_sync(cards["startup"], add, STARTUP_NUMBER, key=Key.shared("startup"))


def choose_card(number: int) -> str:
    """Return one of a few ids, so that the commands of different processes conflict."""
    return f"card-{number % 3}"


def identify_process() -> dict:
    """Return the process's id, slowly enough that concurrent requests go to the other processes."""
    time.sleep(0.1)
    return {"process": os.getpid()}
