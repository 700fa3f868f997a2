"""A Django project in one file. ``python -m tests.system.brokers.django_service`` migrates and runs the worker once."""

import django
from django.conf import settings
from django.core.management import call_command

settings.configure(
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": "stock.sqlite",
            "OPTIONS": {"init_command": "PRAGMA journal_mode = WAL"},
        }
    },
    INSTALLED_APPS=["landed.django"],
)
django.setup()

from django.db import connection  # noqa: E402

from landed import Landed, ReceivedEvent  # noqa: E402

landed = Landed("warehouse")
orders, stock = landed.inbox("orders", key="{sku}"), landed.outbox("stock")


@orders.on("order.placed", atomic=True)
def reserve(event: ReceivedEvent) -> None:
    with connection.cursor() as cursor:
        update = "UPDATE items SET reserved = reserved + %(count)s WHERE sku = %(sku)s RETURNING reserved"
        ((reserved,),) = cursor.execute(update, event.data).fetchall()
    change = {"sku": event.data["sku"], "reserved": reserved}
    stock.publish("stock.reserved", change, key=event.data["sku"])


if __name__ == "__main__":
    call_command("migrate", verbosity=0)
    call_command("landed", "worker", "--once")
