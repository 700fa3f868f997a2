"""The application that wrote the stored sample rows. Its names are part of those rows.

That includes this module's name, by which a retry under ``Key.shared`` is recognized. Do not move it.
"""

from __future__ import annotations

from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Key, Landed, ReceivedEvent, Rejected
from landed.aggregates import Store
from landed.providers import StandardWebhooks
from tests.aggregates.shop import Card, evolve_card, issue

SECRET = "whsec_" + "c2FtcGxl" * 4


class Shop:
    """An application with one function of each kind. ``calls`` lists those that ran."""

    def __init__(self, url: str, *, auto_migrate: bool = False) -> None:
        self.engine = create_engine(url)
        self.has_log = self.engine.dialect.name == "postgresql"
        self.calls: list[str] = []
        self.landed = landed = Landed(
            "shop", sessionmaker(self.engine), caller="anonymous", auto_migrate=auto_migrate
        )
        hooks = landed.webhooks(StandardWebhooks(SECRET, name="hooks"), ignore=["order.viewed"])

        @landed.effect(Api("bank"), key="{order}", on_unknown="incident")
        def charge(api, order: str) -> str:
            self.calls.append(f"charge {order}")
            if order == "declined":
                raise Rejected("declined", "The card was declined.")
            if order == "lost":
                raise TimeoutError
            return f"receipt for {order}"

        @landed.job(key="{order}")
        def pack(db: Session, order: str) -> None:
            self.calls.append(f"pack {order}")

        @hooks.on("order.shipped")
        def shipped(event: ReceivedEvent, db: Session) -> None:
            self.calls.append(f"shipped {event.object['order']}")

        self.charge, self.pack = charge, pack
        if self.has_log:
            self.store = Store(landed)
            self.cards = self.store.aggregate("card", Card(), evolve_card)

    def order(self, order: str) -> str:
        with Session(self.engine) as db:
            return self.landed.run_sync(self.place, Key.shared(order), db, order)

    def place(self, db: Session, order: str) -> str:
        self.calls.append(f"place {order}")
        self.charge.later(db, order)
        self.pack.later(db, order)
        return f"placed {order}"

    async def top_up(self, card: str, cents: int) -> int:
        done = await self.store.execute(self.cards[card], issue, cents, key=Key.shared("top-up"))
        return done.state.cents

    async def close(self) -> None:
        await self.landed.close()
        self.engine.dispose()
