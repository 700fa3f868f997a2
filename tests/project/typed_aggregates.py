"""Calls of commands that mypy and pyright must accept, and those that they must reject.

Each checker fails if a line with ``type: ignore`` has no error.
"""

# pyright: reportUnnecessaryTypeIgnoreComment=true

from collections.abc import Mapping
from dataclasses import replace
from typing import assert_type

from landed import Key, Landed
from landed.aggregates import Event, Loaded, Store, Value


class Card(Value):
    cents: int = 0


class Issued(Event, name="issued"):
    cents: int


class Redeemed(Event, name="redeemed"):
    cents: int


class Cart(Value):
    cards: tuple[str, ...] = ()


class Closed(Value):
    pass


class Submitted(Event, name="submitted"):
    pass


def evolve_card(card: Card, event: Issued | Redeemed) -> Card:
    return replace(card, cents=event.cents)


def evolve_cart(cart: Cart | Closed, event: Submitted) -> Cart | Closed:
    return Closed()


def redeem(card: Card, cents: int) -> list[Redeemed]:
    return [Redeemed(cents)]


def move(payer: Card, payee: Card, cents: int) -> tuple[list[Redeemed], list[Issued]]:
    return [Redeemed(cents)], [Issued(cents)]


def cards_of(cart: Cart | Closed) -> tuple[str, ...]:
    return cart.cards if isinstance(cart, Cart) else ()


def submit(
    cart: Cart | Closed, cards: Mapping[str, Card]
) -> tuple[list[Submitted], dict[str, list[Redeemed]]]:
    return [Submitted()], {id: [Redeemed(1)] for id in cards}


def submit_a_card(card: Card) -> list[Submitted]:
    return [Submitted()]


store = Store(Landed("shop"), "memory:")
cards = store.aggregate("card", Card(), evolve_card)
carts = store.aggregate("cart", Cart(), evolve_cart)


def create_card(card: Card | None, event: Issued | Redeemed) -> Card:
    return Card(event.cents)


def create_cart(cart: Cart | Closed | None, event: Submitted) -> Cart | Closed:
    return Closed()


vouchers = store.aggregate("voucher", None, create_card)
baskets = store.aggregate("basket", None, create_cart)


def existing_excludes_the_initial_none(key: Key) -> None:
    assert_type(store.load_sync(vouchers["a"]).state, Card | None)
    assert_type(store.execute_sync(vouchers["a"].existing(), redeem, 5, key=key), Loaded[Card])
    assert_type(store.load_sync(vouchers.many(["a"]).existing())["a"].state, Card)
    assert_type(store.load_sync(baskets["a"].existing()).state, Cart | Closed)
    assert_type(store.load_sync(carts["a"].existing()).state, Cart | Closed)
    both = baskets["a"].existing(), vouchers.related(cards_of).existing()
    assert_type(store.execute_sync(both, submit, key=key)[1], dict[str, Loaded[Card]])
    store.execute_sync(vouchers["a"], redeem, 5, key=key)  # type: ignore[arg-type]


async def accepted(key: Key) -> None:
    assert_type(await store.execute(cards["a"].existing(), redeem, 5, key=key), Loaded[Card])
    both = store.execute_sync((cards["a"], cards["b"].at(3)), move, 5, key=key)
    assert_type(both, tuple[Loaded[Card], Loaded[Card]])
    cart, used = await store.execute((carts["a"], cards.related(cards_of)), submit, key=key)
    assert_type(cart.state, Cart | Closed)
    assert_type(used, dict[str, Loaded[Card]])
    assert_type((await store.load(cards.many([1])))[1].state, Card)
    assert_type(store.history_sync(cards["a"])[0].data, Issued | Redeemed)


def rejected(key: Key) -> None:
    card, cart, related = cards["a"], carts["a"], cards.related(cards_of)
    store.execute_sync(card, redeem, "5", key=key)  # type: ignore[arg-type]
    store.execute_sync(card, redeem, key=key)  # type: ignore[call-arg, arg-type]
    store.execute_sync(card, redeem, 5, 6, key=key)  # type: ignore[call-arg, arg-type]
    store.execute_sync(card, redeem, 5, key="a header")  # type: ignore[call-overload]
    store.execute_sync(cart, redeem, 5, key=key)  # type: ignore[arg-type]
    store.execute_sync(card, submit_a_card, key=key)  # type: ignore[call-arg, arg-type]
    store.execute_sync(card, move, 5, key=key)  # type: ignore[arg-type]
    store.execute_sync((card, cart), move, 5, key=key)  # type: ignore[arg-type]
    store.load_sync(related)  # type: ignore[arg-type]
    Redeemed("5")  # type: ignore[arg-type]
    Card().cents = 5  # type: ignore[misc]
