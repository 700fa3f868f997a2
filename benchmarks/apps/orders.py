"""An idempotent route, with ``landed.run``, with ``@landed.once`` and with a hand-written key table.

All three get their session from the same dependency, and commit the order once.
"""

import hashlib
import json
from collections.abc import AsyncIterator
from typing import Annotated

from benchmarks.apps.database import sessions
from fastapi import Depends, FastAPI, Header, HTTPException, Request, Response
from pydantic import BaseModel
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from landed import Key, Landed
from landed.fastapi import install


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    state: Mapped[str] = mapped_column(default="new")


class NewOrder(BaseModel):
    email: str


async def current_user(x_user: Annotated[str, Header()]) -> str:
    return x_user


async def get_db() -> AsyncIterator[AsyncSession]:
    async with sessions() as db:
        yield db


User = Annotated[str, Depends(current_user)]
Db = Annotated[AsyncSession, Depends(get_db)]


async def place_order(db: AsyncSession, new: NewOrder) -> dict:
    order = Order(email=new.email)
    db.add(order)
    await db.flush()
    return {"id": order.id, "email": order.email}


def with_run() -> FastAPI:
    app, landed = FastAPI(), Landed("shop", sessions, caller=current_user)
    install(landed, app)

    @app.post("/orders", status_code=201)
    async def place(new: NewOrder, db: Db, key: Annotated[Key, landed.idempotency_key()]) -> dict:
        return await landed.run(place_order, key, db, new)

    return app


def with_once() -> FastAPI:
    app, landed = FastAPI(), Landed("shop", sessions, caller=current_user)
    install(landed, app)

    @app.post("/orders", status_code=201)
    @landed.once
    async def place(new: NewOrder, db: Db) -> dict:
        async with db.begin():
            return await place_order(db, new)

    return app


def hand_written() -> FastAPI:
    """Stores the response body, but no status, headers or rejections."""
    app = FastAPI()
    claim = text("INSERT INTO keys VALUES (:user, :key, :hash) ON CONFLICT DO NOTHING RETURNING 1")
    read = text("SELECT hash, response FROM keys WHERE caller = :user AND key = :key")
    store = text("UPDATE keys SET response = :response WHERE caller = :user AND key = :key")

    @app.post("/orders")
    async def place(
        new: NewOrder,
        user: User,
        db: Db,
        request: Request,
        idempotency_key: Annotated[str, Header()],
    ) -> Response:
        digest = hashlib.sha256(await request.body()).digest()
        row = {"user": user, "key": idempotency_key, "hash": digest}
        async with db.begin():
            if await db.scalar(claim, row):
                response = json.dumps(await place_order(db, new))
                await db.execute(store, row | {"response": response})
            else:
                stored_digest, response = (await db.execute(read, row)).one()
                if stored_digest != digest:
                    raise HTTPException(422)
        return Response(response, 201, media_type="application/json")

    return app
