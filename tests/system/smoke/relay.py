"""An application that republishes the messages of ORDERS_URL to STOCK_URL."""

from sqlalchemy import create_engine
from sqlalchemy.orm import Session

from landed import Landed, ReceivedEvent

landed = Landed("relay", create_engine("sqlite:///relay.sqlite"))
orders, stock = landed.inbox("orders"), landed.outbox("stock")


@orders.on("order.placed")
def reserve(event: ReceivedEvent, db: Session) -> None:
    stock.publish(db, "stock.reserved", event.data)
