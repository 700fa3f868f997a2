"""A payment API that clients can retry safely. Three calls with one key create one charge.

    python examples/idempotency/idempotent_api.py

The charge and its key commit together. A client with an unknown outcome can look up its key, or
tombstone it so that a delayed request never runs.
"""

import asyncio
from datetime import timedelta
from typing import Annotated

import httpx
from fastapi import Body, FastAPI, Header, HTTPException
from pydantic import BaseModel
from sqlalchemy import create_engine, text
from sqlalchemy.event import listen
from sqlalchemy.orm import Session

from landed import Key, Landed, Rejected
from landed.effects import Contract
from landed.fastapi import Capabilities, install, key_router

engine = create_engine("sqlite:///payments.sqlite")
listen(engine, "connect", lambda conn, _: conn.execute("PRAGMA journal_mode=WAL"))
ACCOUNTS = {"Bearer 5ecret": "shop"}


def account(authorization: Annotated[str, Header()]) -> str:
    if authorization not in ACCOUNTS:
        raise HTTPException(401)
    return ACCOUNTS[authorization]


landed = Landed("payments", engine, caller=account)
app = FastAPI()
install(landed, app)
app.include_router(
    key_router(landed, Capabilities(key_retention=timedelta(days=30), rejections=(402,)))
)


Cents = Annotated[int, Body(embed=True, ge=1, le=10**9)]


class Charge(BaseModel):
    charged: int


def create_charge(db: Session, cents: int) -> Charge:
    if cents > 100_000:
        raise Rejected("declined", status=402)
    db.execute(text("INSERT INTO charges (cents) VALUES (:cents)"), {"cents": cents})
    return Charge(charged=cents)


@app.post("/charges", status_code=201)
def charge(cents: Cents, key: Key = landed.idempotency_key()) -> Charge:
    with Session(engine) as db:
        return landed.run_sync(create_charge, key, db, cents)


async def main() -> None:
    with engine.begin() as conn:
        conn.exec_driver_sql("CREATE TABLE charges (id INTEGER PRIMARY KEY, cents INT)")
    async with httpx.AsyncClient(
        transport=httpx.ASGITransport(app),
        base_url="http://bank",
        headers={"authorization": "Bearer 5ecret"},
    ) as http:

        async def send(key: str, cents: int) -> None:
            headers = {"Idempotency-Key": key}
            response = await http.post("/charges", json={"cents": cents}, headers=headers)
            print(f"{key}: {response.status_code} {response.text[:60]}")

        await asyncio.gather(*[send("invoice-481", 1200) for _ in range(3)])
        await send("invoice-481", 9900)
        await http.post("/idempotency-keys/invoice-482/tombstone")
        await send("invoice-482", 500)
        document = (await http.get("/.well-known/landed-api")).json()
        contract = Contract.from_document(document, source="http://bank, just read")
        print("a sender's contract:", contract.statuses)
    with engine.connect() as conn:
        count = conn.exec_driver_sql("SELECT count(*) FROM charges").scalar_one()
        print(f"charges made: {count}")


if __name__ == "__main__":
    asyncio.run(main())
