"""Run a route, a webhook, a job and an effect in each framework, and print what that changed.

Run it in an empty directory. It compares every module that is not Landed's, with its classes.
"""

import asyncio
import importlib
import inspect
import logging
import os
import signal
import sys
import threading
import warnings
import weakref
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from types import MethodType

import django
import fastapi
import flask
import flask_sqlalchemy
import httpx
from django.conf import settings
from django.dispatch import Signal
from django.http import HttpResponse
from django.test import Client
from django.urls import path
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

LOADED_LATER = (
    *("aiosqlite", "django.db.backends.sqlite3.base", "httpcore"),
    *("django.db.models.signals", "sqlalchemy.dialects.postgresql", "sqlalchemy.dialects.sqlite"),
)
REGISTERED = {
    "django.db.backends.base.base.connection_created: receivers",
    "django.db.backends.signals.connection_created: receivers",
    "django.db.models.signals.post_migrate: receivers",
    "logger django.request: filters and handlers",
    "logger httpx: filters and handlers",
}
"""What Landed, and "landed.django" in INSTALLED_APPS, add through documented extension points."""
KEY = {"Idempotency-Key": "1"}
urlpatterns, sent = [], []


# --- The comparison


def is_landeds(value):
    if isinstance(value, partial):
        return any(map(is_landeds, (value.func, *value.args)))
    if issubclass(type(value), staticmethod | classmethod | MethodType):
        value = value.__func__
    if inspect.isfunction(value):  # functools.wraps copies __module__, but not the globals
        return value.__globals__.get("__name__", "").partition(".")[0] == "landed"
    kind = value if issubclass(type(value), type) else type(value)
    return str(kind.__module__).partition(".")[0] == "landed"


def is_code(value):
    return callable(value) or hasattr(type(value), "__get__")


def read_attributes():
    """Return the attributes of all other modules, and of the classes that they define."""
    found = {}
    for name, module in list(sys.modules.items()):
        if name.partition(".")[0] not in ("landed", "__main__"):
            for attribute, value in list(getattr(module, "__dict__", {}).items()):
                found[f"{name}.{attribute}"] = value
                if issubclass(type(value), type) and value.__module__ == name:
                    found |= {f"{name}.{attribute}.{key}": v for key, v in vars(value).items()}
    return found


def read_state(attributes):
    """Return listeners, receivers and settings, which change without an assignment."""
    with warnings.catch_warnings(action="ignore"):  # Django warns when a deprecated setting is read
        names = filter(str.isupper, dir(settings))
        state = {f"settings.{name}": repr(getattr(settings, name)) for name in names}
    for name, value in attributes.items():
        if issubclass(type(value), Signal):
            held = (
                one[1]() if isinstance(one[1], weakref.ref) else one[1] for one in value.receivers
            )
            state[f"{name}: receivers"] = list(filter(is_landeds, held))
        elif name.startswith("sqlalchemy.") and name.endswith(".dispatch"):
            for event in getattr(getattr(value, "dispatch", None), "_event_descriptors", ()):
                state[f"{name}.{event.name}: listeners"] = [
                    (kind, listener)
                    for kind, listeners in event._clslevel.items()
                    if attributes.get(f"{kind.__module__}.{kind.__name__}") is kind
                    for listener in listeners
                ]
    for name in ("", "asyncio", "django", "django.request", "httpx", "sqlalchemy"):
        logger = logging.getLogger(name)
        own = [*logger.filters, *logger.handlers]
        state[f"logger {name}: filters and handlers"] = list(filter(is_landeds, own))
    state["signal handlers"] = [signal.getsignal(one) for one in (signal.SIGINT, signal.SIGTERM)]
    return state | {"environment": dict(os.environ)}


def find_changes(run):
    before = read_attributes()
    state = read_state(before)
    run()
    after = read_attributes()
    # Libraries fill their own caches, so data counts only if it is Landed's.
    changes = {name for name, value in after.items() if is_landeds(value)}
    changes |= {
        name for name, old in before.items() if is_code(old) and after.get(name, old) is not old
    }
    return changes | {name for name, new in read_state(before).items() if new != state.get(name)}


# --- The applications


class Carrier(BaseHTTPRequestHandler):
    def do_POST(self):
        sent.append(self.path)
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_): ...


def create_shop(name, *database):
    from landed import Api, Landed
    from landed.providers import StandardWebhooks

    landed = Landed(name, *database, caller="anonymous")
    provider = StandardWebhooks(
        "whsec_" + "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=", name=name
    )

    @landed.effect(Api("carrier", f"http://127.0.0.1:{carrier.server_port}"), key="{cause}")
    def ship(api, cause: str):
        return api.post(f"/{name}/{cause}")

    return landed, landed.webhooks(provider), ship


async def create(db: AsyncSession) -> None: ...


def create_sync(db: Session) -> None: ...


async def finish(landed):
    from landed.testing import deliver, settle

    await deliver(landed, landed.name, "paid", {})
    await settle(landed)
    await landed.close()


async def run_fastapi():
    from landed import Key
    from landed.fastapi import install

    engine = create_async_engine("sqlite+aiosqlite:///fastapi.db")
    sessions, app = async_sessionmaker(engine), fastapi.FastAPI()
    landed, source, ship = create_shop("fastapi", sessions)

    @source.on("paid")
    async def paid(event, db: AsyncSession):
        await ship.later(db, "webhook")

    @landed.job(key="{order}")
    async def pack(db: AsyncSession, order: int):
        await ship.later(db, "job")

    @app.post("/orders")
    @landed.once
    async def place():
        async with sessions() as db:
            await landed.run(create, Key.shared("1"), db)
            await pack.later(db, 1)
            await db.commit()

    install(landed, app)
    await landed.start()
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as client:
        await client.post("http://shop/orders", headers=KEY)
    await finish(landed)
    await engine.dispose()


def run_sqlalchemy():
    from landed import Key

    engine = create_engine("sqlite:///plain.db")
    landed, source, ship = create_shop("plain", sessionmaker(engine))

    @source.on("paid")
    def paid(event, db: Session):
        ship.later(db, "webhook")

    @landed.job(key="{order}")
    def pack(db: Session, order: int):
        ship.later(db, "job")

    with Session(engine) as db:  # not a sessionmaker's subclass
        landed.run_sync(create_sync, Key.shared("1"), db)
        pack.later(db, 1)
        db.commit()
    asyncio.run(finish(landed))


def run_flask():
    from landed.flask import init_app

    app = flask.Flask("shop")
    app.config["SQLALCHEMY_DATABASE_URI"] = f"sqlite:///{Path('flask.db').resolve()}"
    db = flask_sqlalchemy.SQLAlchemy(app)
    landed, source, ship = create_shop("flask", db)
    init_app(landed, app)

    @source.on("paid", atomic=True)
    def paid(event):
        ship.later(db.session, "webhook")

    @landed.job(key="{order}", atomic=True)
    def pack(order: int):
        ship.later(db.session, "job")

    @app.post("/orders")
    @landed.once
    def place():
        pack.later(db.session, 1)
        db.session.commit()
        return ""

    app.test_client().post("/orders", headers=KEY).close()
    asyncio.run(finish(landed))


def run_django():
    from django.core.management import call_command

    django.setup()
    landed, source, ship = create_shop("django")

    @source.on("paid", atomic=True)
    def paid(event):
        ship.later("webhook")

    @landed.job(key="{order}", atomic=True)
    def pack(order: int):
        ship.later("job")

    @landed.once
    def place(request):
        pack.later(1)
        return HttpResponse()

    urlpatterns.append(path("orders", place))
    call_command("migrate", verbosity=0)
    Client().post("/orders", headers=KEY)
    asyncio.run(finish(landed))


def run_all():
    assert "landed" not in sys.modules
    asyncio.run(run_fastapi())
    run_sqlalchemy()
    run_flask()
    run_django()
    shops = ("fastapi", "plain", "flask", "django")
    assert {*sent} == {f"/{name}/{cause}" for name in shops for cause in ("webhook", "job")}, sent


if __name__ == "__main__":
    settings.configure(
        ALLOWED_HOSTS=["*"],
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}},
        INSTALLED_APPS=["landed.django"],
        MIDDLEWARE=["landed.django.Middleware"],
        ROOT_URLCONF="__main__",
        SECRET_KEY="secret",
    )
    carrier = HTTPServer(("127.0.0.1", 0), Carrier)
    threading.Thread(target=carrier.serve_forever, daemon=True).start()
    for module in LOADED_LATER:
        importlib.import_module(module)
    django.db.connections.all()  # fills in the defaults of DATABASES
    print("\n".join(sorted(find_changes(run_all) - REGISTERED)) or "no changes")
