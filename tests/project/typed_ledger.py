"""What editors say of a ledger: mypy reads this file, and fails where an error that is marked here is none.

Guards against a payload of another type, which would be refused only at a customer's request.
"""

from dataclasses import dataclass

from sqlalchemy import Connection
from sqlalchemy.ext.asyncio import AsyncConnection

from landed.effects.rules.answers import AttemptAnswer
from landed.webhooks import (
    Call,
    Contract,
    Ledger,
    ReceivedEvent,
    Settlement,
    SigningKey,
    StandardScheme,
    Tx,
)


@dataclass
class Invoice:
    id: str


@dataclass
class Charge:
    invoice: str


@dataclass
class Other:
    invoice: str


ledger = Ledger("mine", "sqlite:///app.db")
shop = ledger.producer(
    "shop",
    authentication=StandardScheme(keys=(SigningKey(id="k", secret=b"sixteen bytes or more"),)),
    types={"invoice.finalized": Invoice},
)
acme = ledger.recipient("acme", Contract())
collect = acme.effect("collect", Charge)


@collect.send
async def send(call: Call) -> AttemptAnswer:
    return call.answer("200")


@ledger.on(shop, "invoice.finalized")
def bill(tx: Tx, event: ReceivedEvent[Invoice]) -> None:
    ref = tx.request(collect, f"invoice/{event.data.id}/collect", Charge(event.data.id))
    is_new: bool = ref.is_created
    print(is_new)
    tx.publish("billing.opened", {"id": event.data.id}, key=event.data.id)


@collect.settled
def paid(tx: Tx, done: Settlement) -> None: ...


def mine(conn: Connection) -> None:
    ledger.join(conn).request(collect, "k", Charge("1"))


async def theirs(conn: AsyncConnection) -> None:
    await conn.run_sync(lambda conn: ledger.join(conn).request(collect, "k", Charge("1")))


def wrong(conn: Connection) -> None:
    ledger.join(conn).request(collect, "k", Other("1"))  # type: ignore[misc]


async def wrong_too(conn: AsyncConnection) -> None:
    await conn.run_sync(lambda conn: ledger.join(conn).request(collect, "k", Other("1")))  # type: ignore[misc]
