"""Capture a paid checkout and thank for it: a DBOS workflow for each event."""

import hashlib
import hmac
import json
import os
from contextlib import asynccontextmanager
from email.message import EmailMessage
from smtplib import SMTP
from typing import Annotated

import httpx
from dbos import DBOS, SetWorkflowID, SQLAlchemyDatasource
from fastapi import Body, FastAPI, HTTPException, Request
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

url = os.environ["DATABASE_URL"]
DBOS(config={"name": "shop", "system_database_url": url, "run_admin_server": False})
rows = SQLAlchemyDatasource.create(url)
stripe = httpx.Client(
    base_url=os.environ["STRIPE_API_URL"],
    headers={"authorization": f"Bearer {os.environ['STRIPE_API_KEY']}"},
)


class Base(DeclarativeBase): ...


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    state: Mapped[str] = mapped_column(default="new")


@rows.transaction()
def become(order: int, state: str) -> str:
    found = rows.sql_session().get_one(Order, order)
    found.state = state
    return found.email


@DBOS.step(retries_allowed=True, max_attempts=10)
def capture(order: int, payment: str) -> bool:
    answer = stripe.post(
        f"/v1/payment_intents/{payment}/capture",
        headers={"idempotency-key": f"capture/{order}"},
    )
    if answer.status_code >= 500:
        answer.raise_for_status()  # so that it is tried again
    return answer.is_success


@DBOS.step(retries_allowed=True, max_attempts=10)
def thank(order: int, to: str) -> None:
    mail = EmailMessage()
    mail["To"], mail["From"], mail["Subject"] = to, "shop@example.org", f"Order {order} is paid"
    with SMTP(os.environ.get("SMTP_HOST", "localhost")) as smtp:
        smtp.send_message(mail)


@DBOS.workflow()
def paid(order: int, payment: str) -> None:
    become(order, "paid")
    if capture(order, payment):
        thank(order, become(order, "captured"))
    else:
        become(order, "rejected")


@asynccontextmanager
async def lifespan(_app: FastAPI):
    Base.metadata.create_all(rows.engine)
    DBOS.launch()
    yield
    DBOS.destroy()


app = FastAPI(lifespan=lifespan)


@app.post("/stripe")
async def delivered(request: Request) -> None:
    body = await request.body()
    parts = dict(part.split("=", 1) for part in request.headers["stripe-signature"].split(","))
    signed = parts["t"].encode() + b"." + body
    expected = hmac.new(os.environ["STRIPE_WEBHOOK_SECRET"].encode(), signed, hashlib.sha256)
    if not hmac.compare_digest(expected.hexdigest(), parts["v1"]):
        raise HTTPException(401)
    event = json.loads(body)
    if event["type"] == "checkout.session.completed":
        checkout = event["data"]["object"]
        with SetWorkflowID(event["id"]):
            await DBOS.start_workflow_async(
                paid, int(checkout["client_reference_id"]), checkout["payment_intent"]
            )


@app.post("/orders", status_code=201)
def place(email: Annotated[str, Body(embed=True)]) -> dict:
    with Session(rows.engine) as db, db.begin():
        order = Order(email=email)
        db.add(order)
        db.flush()
        return {"id": order.id}
