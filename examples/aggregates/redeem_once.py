"""A gift card that neither a retry nor a race can overdraw.    landed dev redeem_once:app

curl -X POST 'localhost:8000/cards/a/redeem?cents=3000' -H 'Idempotency-Key: first'
"""

from typing import Annotated

from fastapi import FastAPI

from landed import Key, Landed, Rejected
from landed.aggregates import Event, Store, Value
from landed.fastapi import install


class Card(Value):
    cents: int = 5000


class Redeemed(Event, name="redeemed"):
    cents: int


def evolve(card: Card, event: Redeemed) -> Card:
    return Card(card.cents - event.cents)


app = FastAPI()
landed = Landed("cards", caller="anonymous")
install(landed, app)
store = Store(landed, "sqlite:///cards.sqlite")
cards = store.aggregate("card", Card(), evolve)


def redeem(card: Card, cents: int) -> list[Redeemed]:
    if not 0 < cents <= card.cents:
        raise Rejected("invalid_amount")
    return [Redeemed(cents)]


@app.post("/cards/{id}/redeem")
async def post_redeem(id: str, cents: int, key: Annotated[Key, landed.idempotency_key()]):
    return await store.execute(cards[id], redeem, cents, key=key)
