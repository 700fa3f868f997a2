"""Test the gift cards under simulated timeouts, crashes and duplicates.    python explored_cards.py"""

from gift_cards import Card, Cents, issue, move, redeem, void
from landed.testing import explore


def never_overdrawn(card: Card) -> bool:
    return card.cents >= 0


def careless(card: Card, cents: Cents) -> Card:  # bug: does not check the balance
    card.redeemed(cents)
    return card


if __name__ == "__main__":
    explore(issue, redeem, move, void, check=never_overdrawn, runs=10)
    print("10 runs are clean")
    try:
        explore(issue, careless, check=never_overdrawn)
    except AssertionError as wrong:
        print(f"careless: {wrong}")
