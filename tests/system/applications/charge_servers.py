"""One shop in each framework, with the route of docs/guides/payments.md.

argv: framework, database URL, the bank's URL, and a listening socket's number or ``worker``.

``POST /orders/ORDER/payments?card=CARD`` pays an order for the user ``ann``. The header ``timeout`` limits the
wait. With the header ``die``, the process kills itself between the commit and the wait.
"""

import asyncio
import logging
import os
import re
import signal
import socket
import sys
from functools import partial
from typing import Annotated

from sqlalchemy import create_engine, make_url, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Key, Landed, Rejected, Result
from landed.fastapi import install
from landed.flask import init_app

TABLES = """
CREATE TABLE orders (id integer PRIMARY KEY, state text NOT NULL DEFAULT 'new');
CREATE TABLE payments (id serial PRIMARY KEY, order_id integer REFERENCES orders);
INSERT INTO orders SELECT generate_series(1, 100)
"""
START = "UPDATE orders SET state = 'paying' WHERE id = :order AND state = 'new'"
INSERT = "INSERT INTO payments (order_id) VALUES (:order) RETURNING id"
FINISH = "UPDATE orders SET state = :state WHERE id = (SELECT order_id FROM payments WHERE id = :payment)"


def declare_charge(landed, bank):
    @landed.effect(Api("bank", bank, concurrency=16), key="{payment}")
    async def charge(api, payment: int, card: str):
        return await api.post("/charges", json={"payment": payment, "card": card})

    return charge


def insert_payment(db, order):
    if not db.execute(text(START), {"order": order}).rowcount:
        raise Rejected("not_payable", status=409)
    return db.scalar(text(INSERT), {"order": order})


def record_result(db, result):
    state = "paid" if result.succeeded else "new"
    db.execute(text(FINISH), {"state": state, "payment": int(result.key)})


def die_if(is_requested):
    if is_requested:
        os.kill(os.getpid(), signal.SIGKILL)


def to_body(result):
    if not result.succeeded:
        raise Rejected("card_declined", status=402)
    return {"payment": int(result.key)}


def fastapi_app(landed):
    from fastapi import FastAPI

    app = FastAPI()
    install(landed, app, worker=False)

    def serve(listening):
        import uvicorn

        uvicorn.Server(uvicorn.Config(app, log_level="critical")).run(sockets=[listening])

    return app, serve


def fastapi_async(url, bank):
    from fastapi import Depends, Header

    engine = create_async_engine(url.replace("postgresql:", "postgresql+psycopg_async:"))
    sessions = async_sessionmaker(engine)
    landed = Landed("shop", sessions, caller="ann")
    charge, (app, serve) = declare_charge(landed, bank), fastapi_app(landed)

    @charge.done
    async def charged(result: Result, db: AsyncSession) -> None:
        await db.run_sync(record_result, result)

    async def open_payment(db: AsyncSession, order: int, card: str) -> int:
        payment = await db.run_sync(insert_payment, order)
        await charge.later(db, payment, card)
        return payment

    async def get_db():
        async with sessions() as db:
            yield db

    @app.post("/orders/{order}/payments", status_code=201)
    async def pay(
        order: int,
        card: str,
        timeout: Annotated[float, Header()],
        key: Annotated[Key, landed.idempotency_key()],
        db: Annotated[AsyncSession, Depends(get_db)],
        die: Annotated[bool, Header()] = False,
    ):
        payment = await landed.run(open_payment, key, db, order, card)
        die_if(die)
        return to_body(await charge.wait(payment, timeout=timeout))

    return landed, serve


def fastapi_sync(url, bank):
    from fastapi import Depends, Header

    sessions = sessionmaker(create_engine(url.replace("postgresql:", "postgresql+psycopg:")))
    landed = Landed("shop", sessions, caller="ann")
    charge, (app, serve) = declare_charge(landed, bank), fastapi_app(landed)

    @charge.done
    def charged(result: Result, db: Session) -> None:
        record_result(db, result)

    def open_payment(db: Session, order: int, card: str) -> int:
        payment = insert_payment(db, order)
        charge.later(db, payment, card)
        return payment

    def get_db():
        with sessions() as db:
            yield db

    @app.post("/orders/{order}/payments", status_code=201)
    def pay(
        order: int,
        card: str,
        timeout: Annotated[float, Header()],
        key: Annotated[Key, landed.idempotency_key()],
        db: Annotated[Session, Depends(get_db)],
        die: Annotated[bool, Header()] = False,
    ):
        payment = landed.run_sync(open_payment, key, db, order, card)
        die_if(die)
        return to_body(charge.wait_sync(payment, timeout=timeout))

    return landed, serve


def serve_wsgi(app, listening):
    from werkzeug.serving import make_server

    logging.disable(logging.WARNING)
    make_server("127.0.0.1", 0, app, threaded=True, fd=listening.fileno()).serve_forever()


def flask(url, bank):
    from flask import Flask, request
    from flask_sqlalchemy import SQLAlchemy

    app = Flask("shop")
    app.config["SQLALCHEMY_DATABASE_URI"] = url.replace("postgresql:", "postgresql+psycopg:")
    db = SQLAlchemy(app)
    landed = Landed("shop", db, caller="ann")
    charge = declare_charge(landed, bank)
    init_app(landed, app)

    @charge.done(atomic=True)
    def charged(result: Result) -> None:
        record_result(db.session, result)

    def open_payment(session: Session, order: int, card: str) -> int:
        payment = insert_payment(session, order)
        charge.later(session, payment, card)
        return payment

    @app.post("/orders/<int:order>/payments")
    def pay(order):
        key, card = landed.idempotency_key(), request.args["card"]
        payment = landed.run_sync(open_payment, key, db.session, order, card)
        die_if("die" in request.headers)
        return to_body(charge.wait_sync(payment, timeout=float(request.headers["timeout"]))), 201

    return landed, partial(serve_wsgi, app)


def django(url, bank):
    from django.conf import settings
    from django.core.management import call_command
    from django.core.wsgi import get_wsgi_application
    from django.db import connection, transaction
    from django.http import JsonResponse
    from django.urls import path

    parts, urls = make_url(url), type("Urls", (), {"urlpatterns": []})
    database = {"ENGINE": "django.db.backends.postgresql", "NAME": parts.database}
    database |= {"HOST": parts.query.get("host") or parts.host, "USER": parts.username}
    settings.configure(
        DATABASES={"default": {**database, "PORT": parts.port, "ATOMIC_REQUESTS": True}},
        INSTALLED_APPS=["landed.django"],
        MIDDLEWARE=["landed.django.Middleware"],
        ROOT_URLCONF=urls,
    )
    app = get_wsgi_application()
    with connection.cursor() as cursor:  # the server and the worker start together
        cursor.execute("SELECT pg_advisory_lock(1)")
        call_command("migrate", verbosity=0, skip_checks=True)
    connection.close()
    landed = Landed("shop", caller="ann")
    charge = declare_charge(landed, bank)

    def execute(statement, **values):
        cursor = connection.cursor()
        cursor.execute(re.sub(r":(\w+)", r"%(\1)s", statement), values)
        return cursor

    @charge.done(atomic=True)
    def charged(result: Result) -> None:
        execute(FINISH, state="paid" if result.succeeded else "new", payment=int(result.key))

    def open_payment(order: int, card: str) -> int:
        if not execute(START, order=order).rowcount:
            raise Rejected("not_payable", status=409)
        (payment,) = execute(INSERT, order=order).fetchone()
        charge.later(payment, card)
        return payment

    @transaction.non_atomic_requests
    def pay(request, order):
        key, card = landed.idempotency_key(request), request.GET["card"]
        payment = landed.run_sync(open_payment, key, order, card)
        die_if("die" in request.headers)
        result = charge.wait_sync(payment, timeout=float(request.headers["timeout"]))
        return JsonResponse(to_body(result), status=201)

    urls.urlpatterns.append(path("orders/<int:order>/payments", pay))
    return landed, partial(serve_wsgi, app)


FRAMEWORKS = {each.__name__: each for each in (fastapi_async, fastapi_sync, flask, django)}
"""Each takes the two URLs, and returns the ``Landed`` object and a function that serves a socket."""


async def work(landed):
    await landed.start()
    await landed.worker().run()


def main():
    framework, url, bank, role = sys.argv[1:]
    landed, serve = FRAMEWORKS[framework](url, bank)
    if role == "worker":
        asyncio.run(work(landed))
    else:
        serve(socket.socket(fileno=int(role)))


if __name__ == "__main__":
    main()
