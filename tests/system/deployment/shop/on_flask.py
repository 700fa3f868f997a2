"""The shop on Flask and Flask-SQLAlchemy."""

from common import DATABASE_URL, ENGINE_OPTIONS, RELEASE, TIMEOUT_S, bank, post
from flask import Flask, request
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import text

from landed import Landed, ReceivedEvent, Result
from landed.flask import init_app
from landed.providers import StandardWebhooks

db = SQLAlchemy()
landed = Landed("shop", db, caller="anonymous", auto_migrate=False)
carrier = landed.webhooks(StandardWebhooks(name="carrier"))
app = Flask(__name__)
app.config.update(SQLALCHEMY_DATABASE_URI=DATABASE_URL, SQLALCHEMY_ENGINE_OPTIONS=ENGINE_OPTIONS)


def create_order(row: dict) -> dict:
    order = db.session.scalar(text("INSERT INTO orders (ref) VALUES (:ref) RETURNING id"), row)
    charge.later(db.session, order, ref=row["ref"])
    return {"id": order, "release": RELEASE}


@app.post("/orders")
def place():
    key = landed.idempotency_key()
    return landed.run_sync(create_order, key, request.get_json()), 201


@landed.effect(bank, key="{order}", timeout=TIMEOUT_S)
def charge(api, order: int, ref: str):
    return api.post("/charges", json={"ref": ref})


@charge.done(atomic=True)
def charged(result: Result) -> None:
    if not result.succeeded:
        return
    row = {"o": int(result.key), "r": (result.value or {}).get("ref", "manual")}
    db.session.execute(text("INSERT INTO receipts (order_id, ref) VALUES (:o, :r)"), row)


@carrier.on("parcel.shipped", atomic=True)
def shipped(event: ReceivedEvent) -> None:
    db.session.execute(text("INSERT INTO parcels (ref) VALUES (:ref)"), event.object)
    notify.later(db.session, event.object["ref"])


@landed.effect(post, key="{ref}", timeout=TIMEOUT_S)
def notify(api, ref: str):
    return api.post("/letters", json={"ref": ref})


if RELEASE >= 2:

    @carrier.on("parcel.shipped", atomic=True)
    def survey(event: ReceivedEvent) -> None:
        db.session.execute(text("INSERT INTO surveys (ref) VALUES (:ref)"), event.object)


db.init_app(app)
init_app(landed, app)
