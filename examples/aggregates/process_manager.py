"""A process manager: hold a seat, charge for it, and then confirm the booking or release the seat.

python examples/aggregates/process_manager.py       SQLite in this folder, and a bank that is simulated
"""

import asyncio
import json
from collections.abc import Mapping
from datetime import timedelta

import httpx
from sqlalchemy import create_engine
from sqlalchemy.event import listen
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Key, Landed, Rejected, Result
from landed.aggregates import AggregateEvent, Event, Store, Value

engine = create_engine("sqlite:///bookings.sqlite")
listen(engine, "connect", lambda conn, _: conn.execute("PRAGMA journal_mode=WAL"))
landed = Landed("bookings", sessionmaker(engine))
store = Store(landed)
bank = Api("bank", "https://bank.example", idempotency_ttl=timedelta(days=1))


class Show(Value):
    free: int = 2


class SeatsChanged(Event, name="seats-changed"):
    by: int


def evolve_show(show: Show, event: SeatsChanged) -> Show:
    return Show(show.free + event.by)


class Booking(Value):
    show: str = ""
    status: str = "new"


class Placed(Event, name="placed"):
    show: str
    card: str


class Ended(Event, name="ended"):
    status: str


def evolve_booking(booking: Booking, event: Placed | Ended) -> Booking:
    if isinstance(event, Placed):
        return Booking(event.show, "paying")
    return Booking(booking.show, event.status)


shows = store.aggregate("show", Show(), evolve_show)
bookings = store.aggregate("booking", Booking(), evolve_booking)


def place(booking: Booking, show: Show, show_id: str, card: str):
    if not show.free:
        raise Rejected("sold_out")
    return [Placed(show_id, card)], [SeatsChanged(-1)]


@landed.effect(bank, key="{booking}")
def charge(api: httpx.Client, booking: str, card: str) -> httpx.Response:
    return api.post("/charges", json={"booking": booking, "card": card})


@store.on(bookings, Placed)
def start_payment(event: AggregateEvent[Placed], db: Session) -> None:
    charge.later(db, event.aggregate_id, card=event.data.card)


def settle(booking: Booking, shows: Mapping[str, Show], is_paid: bool | None):
    if booking.status != "paying":
        return [], {}
    if is_paid is None:  # the customer may have paid, so the seat stays held
        return [Ended("needs review")], {}
    if is_paid:
        return [Ended("confirmed")], {}
    return [Ended("cancelled")], {booking.show: [SeatsChanged(1)]}


def show_of(booking: Booking) -> list[str]:
    return [booking.show]


@charge.done(handles_given_up=True)
def finish_payment(result: Result, db: Session) -> None:
    both = bookings[result.key], shows.related(show_of)
    store.execute_sync(both, settle, result.succeeded, key=Key.shared(f"settle/{result.key}"))


def simulate_bank(request: httpx.Request) -> httpx.Response:
    return httpx.Response(402 if json.loads(request.content)["card"] == "empty" else 200, json={})


async def main() -> None:
    bank.transport = httpx.MockTransport(simulate_bank)
    await landed.start()
    for id, card in (("ann", "good"), ("bob", "empty")):
        both = bookings[id].new(), shows["friday"]
        await store.execute(both, place, "friday", card, key=Key.shared(f"place/{id}"))
    await landed.worker().run_until_idle()
    for id, booking in (await store.load(bookings.many(["ann", "bob"]))).items():
        print(id, booking.state.status)
    print("free seats:", (await store.load(shows["friday"])).state.free)
    await landed.close()
    engine.dispose()


if __name__ == "__main__":
    asyncio.run(main())
