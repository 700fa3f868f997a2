"""A checkout that takes every product of a cart from its stock, atomically.    uvicorn checkout:app"""

import os
from collections.abc import Iterable, Mapping
from typing import Annotated

from fastapi import FastAPI, Query

from landed import Key, Landed, Rejected
from landed.aggregates import Event, Store, Value
from landed.fastapi import install


class Cart(Value):
    items: Mapping[str, int] = {}


class Added(Event, name="added"):
    product: str


class Submitted(Event, name="submitted"):
    pass


def evolve_cart(cart: Cart, event: Added | Submitted) -> Cart:
    match event:
        case Added(product):
            return Cart({**cart.items, product: cart.items.get(product, 0) + 1})
        case Submitted():
            return Cart()


class Stock(Value):
    left: int = 0


class Adjusted(Event, name="adjusted"):
    by: int


def evolve_stock(stock: Stock, event: Adjusted) -> Stock:
    return Stock(stock.left + event.by)


def adjust(stock: Stock, by: int) -> list[Adjusted]:
    if stock.left + by < 0:
        raise Rejected("out_of_stock")
    return [Adjusted(by)]


def add(cart: Cart, product: str) -> list[Added]:
    return [Added(product)]


def products_of(cart: Cart) -> Iterable[str]:
    return cart.items.keys()


def submit(
    cart: Cart, stocks: Mapping[str, Stock]
) -> tuple[list[Submitted], dict[str, list[Adjusted]]]:
    taken = {product: adjust(stocks[product], -count) for product, count in cart.items.items()}
    return [Submitted()], taken


app = FastAPI()
landed = Landed("checkout", caller="anonymous")
install(landed, app)
store = Store(landed, os.environ.get("LANDED", "sqlite:///checkout.sqlite"))
carts = store.aggregate("cart", Cart(), evolve_cart)
stocks = store.aggregate("stock", Stock(), evolve_stock)
Change = Annotated[int, Query(ge=-1_000_000, le=1_000_000)]


@app.post("/stock/{product}")
async def post_stock(product: str, by: Change, key: Key = landed.idempotency_key()) -> Stock:
    return (await store.execute(stocks[product], adjust, by, key=key)).state


@app.post("/carts/{id}/items")
async def post_item(id: str, product: str, key: Key = landed.idempotency_key()) -> Cart:
    return (await store.execute(carts[id], add, product, key=key)).state


@app.post("/carts/{id}/submit")
async def post_submit(id: str, key: Key = landed.idempotency_key()) -> dict[str, int]:
    _, taken = await store.execute((carts[id], stocks.related(products_of)), submit, key=key)
    return {product: stock.state.left for product, stock in taken.items()}
