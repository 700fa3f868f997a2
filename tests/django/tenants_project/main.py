"""A django-tenants project in one script. Arguments: the database URL, and the guide's code."""

import asyncio
import json
import sys
from datetime import UTC, datetime
from unittest.mock import patch

import django
from django.conf import settings
from django.core.checks import run_checks
from django.core.management import call_command
from django.db import connection, transaction
from django.http import JsonResponse
from django.test import Client
from django.urls import path
from sqlalchemy import make_url

from landed import ConfigurationError, Landed, Tenants
from landed.providers import Stripe
from landed.testing import deliver, eager, settle

url, hook = make_url(sys.argv[1]), sys.argv[2]
SHARED = [
    "django_tenants",
    "customers",
    "django.contrib.contenttypes",
    "django.contrib.auth",
    "landed.django",
]
settings.configure(
    DATABASES={
        "default": {
            "ENGINE": "django_tenants.postgresql_backend",
            "NAME": url.database,
            "HOST": url.query.get("host") or url.host,
            "PORT": url.port,
            "USER": url.username,
        }
    },
    DATABASE_ROUTERS=["django_tenants.routers.TenantSyncRouter"],
    SHARED_APPS=SHARED,
    TENANT_APPS=["notes"],
    INSTALLED_APPS=[*SHARED, "notes"],
    TENANT_MODEL="customers.Customer",
    TENANT_DOMAIN_MODEL="customers.Domain",
    TENANT_LIMIT_SET_CALLS=True,
    MIDDLEWARE=["landed.django.Middleware", "django_tenants.middleware.main.TenantMainMiddleware"],
    ALLOWED_HOSTS=["*"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="test",
    DEFAULT_AUTO_FIELD="django.db.models.AutoField",
)
django.setup()

from customers.models import Customer, Domain  # noqa: E402
from django_tenants.utils import schema_context  # noqa: E402
from notes.models import Note  # noqa: E402

names = {"Landed": Landed, "Tenants": Tenants}
exec(hook, names)
landed, seen = names["landed"], []
with patch.object(landed.runtime, "tenants", None):
    assert "landed.E006" in [one.id for one in run_checks(tags=["landed"])]


@landed.effect(key="{order}", on_unknown="incident")
def email(api, order: int):
    seen.append(["email", connection.schema_name, Note.objects.filter(text="shipped").count()])


@email.done(atomic=True)
def emailed(result):
    Note.objects.create(text="emailed")


@landed.job(key="{order}", atomic=True)
def ship(order: int):
    Note.objects.create(text="shipped")
    transaction.on_commit(lambda: email.later(order))


@landed.webhooks(Stripe("whsec_" + "a" * 32), tenant="{schema}").on("paid", atomic=True)
def paid(event):
    Note.objects.create(text="paid")
    with connection.cursor() as cursor:
        cursor.execute("SELECT set_config(%s, %s, false)", ["app.tenant", event.tenant])


@landed.job(cron="0 0 29 2 *", atomic=True)
def probe():
    with connection.cursor() as cursor:
        cursor.execute("SELECT current_schema, coalesce(current_setting('app.tenant', true), '')")
        seen.append(["probe", connection.schema_name, *cursor.fetchone()])


try:

    @landed.effect(key="{order}", on_unknown="incident")
    async def ping(api, order: int): ...

except ConfigurationError:
    seen.append(["async effects are rejected"])


@landed.once(caller="anonymous")
def place(request):
    Note.objects.create(text="placed")
    ship.later(7)
    return JsonResponse({"tenant": connection.schema_name})


urlpatterns = [path("orders", place)]

call_command("migrate_schemas", shared=True, verbosity=0)
with connection.schema_editor() as editor:
    editor.create_model(Customer)
    editor.create_model(Domain)
for name in ("acme", "globex"):
    customer = Customer(schema_name=name)
    customer.save(verbosity=0)
    Domain.objects.create(domain=name, tenant=customer)
    with schema_context(name), connection.schema_editor() as editor:
        editor.create_model(Note)
for name in ("acme", "globex") * 2:
    response = Client().post("/orders", headers={"host": name, "Idempotency-Key": "k"})
    assert response.json() == {"tenant": name}
    asyncio.run(deliver(landed, "stripe", "paid", {"schema": name}))
asyncio.run(settle(landed))
for day in range(1, 9):
    probe.later(datetime(2030, 1, day, tzinfo=UTC))
asyncio.run(settle(landed))
notes = {}
for name in ("acme", "globex"):
    with schema_context(name):
        notes[name] = sorted(Note.objects.values_list("text", flat=True))
with eager(landed):
    with transaction.atomic():
        for name in ("acme", "globex"):
            with schema_context(name):
                ship.later(8)
    for name in ("acme", "globex"):
        with schema_context(name):
            assert Note.objects.filter(text="shipped").count() == 2
sys.stdout.write(json.dumps([notes, sorted(seen)]))
