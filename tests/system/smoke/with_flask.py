"""Use a Flask view, a webhook, the dashboard and the worker."""

import os
from pathlib import Path

from flask import Flask
from flask_sqlalchemy import SQLAlchemy

from landed import Landed, Operator
from landed.flask import init_app
from landed.providers import Stripe

os.environ["STRIPE_WEBHOOK_SECRET"] = "whsec_" + "0123456789abcdef" * 2
app = Flask("shop")
app.config.update(SQLALCHEMY_DATABASE_URI=f"sqlite:///{Path('shop.db').resolve()}", TESTING=True)
db = SQLAlchemy(app)
landed = Landed("shop", db, caller="anonymous")
init_app(landed, app, auth=lambda: Operator("ada"))
landed.webhooks(Stripe())


@landed.job(key="{order}", atomic=True)
def thank(order: int): ...


@app.post("/orders")
@landed.once
def place():
    thank.later(db.session, 1)
    db.session.commit()
    return "placed"


client = app.test_client()
assert (
    client.post("/orders", headers={"Idempotency-Key": "8e03978e-40d5-43e8-bc93-6894a57f9324"}).text
    == "placed"
)
assert client.post("/landed/stripe", json={}).status_code in (400, 401)
assert client.get("/landed/api/incidents").status_code == 200
assert app.test_cli_runner().invoke(args="landed worker --once").exit_code == 0
assert thank.get_sync(1).state == "done"
