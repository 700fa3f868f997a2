"""The shop in Flask, with Flask-SQLAlchemy."""

from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import text

from landed import Landed, Operator
from landed.aggregates import Store
from landed.flask import init_app
from tests.system.hosting.apps import common

app = Flask("shop")
app.config["SQLALCHEMY_DATABASE_URI"] = common.DATABASE_URL
if common.IS_BEHIND_POOLER and "+psycopg:" in common.DATABASE_URL:
    app.config["SQLALCHEMY_ENGINE_OPTIONS"] = {"connect_args": {"prepare_threshold": None}}
db = SQLAlchemy(app)
landed = Landed("shop", db, caller="anonymous")
github = landed.webhooks(common.GITHUB)
sms = landed.webhooks(common.SMS)


class Mark(db.Model):
    __tablename__ = "marks"
    id = db.Column(db.Integer, primary_key=True)
    kind = db.Column(db.String)
    number = db.Column(db.Integer)


def mark(kind: str, number: int) -> dict:
    row = Mark(kind=kind, number=number)
    db.session.add(row)
    db.session.flush()
    return {"id": row.id}


def log_in() -> None:
    """Make a query, which leaves the request's transaction open."""
    db.session.execute(text("SELECT 1"))


@sms.on("sent", atomic=True)
def sent(event):
    mark(*common.describe_sms(event))


@github.on("push", atomic=True)
def pushed(event):
    mark("webhook", event.body["number"])


@landed.job(key="{number}", atomic=True)
def pack(number: int):
    mark("job", number)


@landed.effect(common.BANK, key="{number}")
def charge(api, number: int):
    return api.post("/charges", json={"number": number})


@charge.done(atomic=True)
def charged(result):
    mark("paid" if result.succeeded else "unpaid", int(result.key))


def place_order(number: int) -> dict:
    pack.later(db.session, number)
    return mark("run", number)


@app.post("/plain/<int:number>")
def plain(number):
    response = mark("plain", number)
    db.session.commit()
    return response


@app.post("/process/<int:number>")
def process(number):
    return common.identify_process()


@app.post("/once/<int:number>")
@landed.once
def once(number):
    response = mark("once", number)
    db.session.commit()
    return response


@app.post("/run/<int:number>")
def run(number):
    log_in()
    return landed.run_sync(place_order, landed.idempotency_key(), number)


@app.post("/pay/<int:number>")
def pay(number):
    charge.later(db.session, number)
    db.session.commit()
    succeeded = charge.wait_sync(number, timeout=common.WAIT_S).succeeded
    return {"succeeded": succeeded}


if common.HAS_CARDS:
    store = Store(landed)
    cards = store.aggregate("card", common.Card(), common.evolve)

    @store.on(cards, common.Added, atomic=True)
    def added(event):
        mark("card", event.data.cents)

    @app.post("/card/<int:number>")
    def top_up(number):
        card = cards[common.choose_card(number)]
        loaded = store.execute_sync(card, common.add, number, key=landed.idempotency_key())
        return common.describe_card(loaded)


init_app(landed, app, auth=lambda: Operator("ann"))

if common.ENQUEUES_AT_STARTUP:
    with app.app_context():
        pack.later(db.session, common.STARTUP_NUMBER)
        db.session.commit()
        common.write_at_startup(landed, store, cards)
        db.engine.dispose()  # as SQLAlchemy advises before a fork
