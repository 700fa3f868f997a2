"""A FastAPI shop to which Landed was added. See docs/frameworks/fastapi.md.

landed dev store.main:app
"""

from typing import Annotated

from fastapi import Depends, FastAPI
from pydantic import BaseModel
from sqlalchemy.orm import Session

import store.payments  # noqa: F401  # registers the handlers and effects
from landed.fastapi import install
from store import checkout
from store.auth import current_user, staff
from store.core import landed
from store.database import Base, Order, User, engine, get_db

Base.metadata.create_all(engine)  # or Alembic

app = FastAPI()
install(landed, app, auth=staff)  # after any middleware
app.include_router(checkout.router)


class NewOrder(BaseModel):
    item: str


@app.post("/orders", status_code=201)
@landed.once
def place_order(
    new: NewOrder,
    user: Annotated[User, Depends(current_user)],
    db: Annotated[Session, Depends(get_db)],
):
    order = Order(user_id=user.id, item=new.item)
    db.add(order)
    db.commit()
    return {"id": order.id}
