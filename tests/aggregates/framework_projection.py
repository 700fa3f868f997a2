"""Fill and rebuild a model of Django or Flask-SQLAlchemy, and print its rows after each step."""

from __future__ import annotations

import asyncio
import sys
import threading

from sqlalchemy import make_url

from landed import Key, Landed
from landed.aggregates import AggregateEvent, Store
from landed.flask import init_app
from tests.aggregates.shop import Card, evolve_card, issue


def configure_django(url: str) -> None:
    import django
    from django.conf import settings

    parts = make_url(url)
    database = {"ENGINE": f"django.db.backends.{parts.get_backend_name()}", "NAME": parts.database}
    if url.startswith("sqlite"):
        database["ENGINE"] += "3"
    else:
        database |= {"USER": parts.username, "HOST": parts.host or "", "PORT": parts.port or ""}
        database["OPTIONS"] = dict(parts.query)
    settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["landed.django"])
    django.setup()


def with_django(url: str):
    from django.db import connection, models

    configure_django(url)

    class Balance(models.Model):
        purse = models.TextField(primary_key=True)
        cents = models.IntegerField(default=0)

        class Meta:
            app_label = "purses"

    with connection.schema_editor() as editor:
        editor.create_model(Balance)
    landed = Landed("tests", caller="anonymous")

    def apply(event: AggregateEvent) -> None:
        row, _ = Balance.objects.get_or_create(purse=event.aggregate_id)
        row.cents += event.data.cents
        row.save()

    def rows() -> list:
        return list(Balance.objects.values_list("purse", "cents"))

    return landed, Store(landed), apply, lambda: Balance.objects.all().delete(), rows


def with_flask(url: str):
    from flask import Flask
    from flask_sqlalchemy import SQLAlchemy

    app, db = Flask(__name__), SQLAlchemy()

    class Balance(db.Model):
        purse = db.Column(db.Text, primary_key=True)
        cents = db.Column(db.Integer)

    landed = Landed("tests", db, caller="anonymous")
    store = Store(landed)

    def apply(event: AggregateEvent) -> None:
        id = event.aggregate_id
        row = db.session.get(Balance, id) or Balance(purse=id, cents=0)
        row.cents += event.data.cents
        db.session.add(row)

    app.config["SQLALCHEMY_DATABASE_URI"] = url
    db.init_app(app)
    init_app(landed, app)
    with app.app_context():
        db.create_all()

    def reset() -> None:
        Balance.query.delete()

    def rows() -> list:
        with app.app_context():
            return [(one.purse, one.cents) for one in Balance.query]

    return landed, store, apply, reset, rows


def main(framework: str, url: str) -> None:
    landed, store, apply, reset, rows = (with_django if framework == "django" else with_flask)(url)
    cards = store.aggregate("card", Card(), evolve_card)
    balances = store.projection("balances", version=1, reset=reset)
    balances.on(cards)(apply)
    for cents in (1, 2):
        store.execute_sync(cards["a"], issue, cents, key=Key.shared(str(cents)))

    async def work() -> None:
        await landed.start()
        await landed.worker().run()

    threading.Thread(target=asyncio.run, args=[work()], daemon=True).start()
    balances.wait_sync(cards["a"], timeout=60)
    print(rows())
    balances.rebuild_sync()
    balances.wait_sync(cards["a"], timeout=60)
    print(rows(), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
