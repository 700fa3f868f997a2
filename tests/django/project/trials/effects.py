"""A shop, and a handler that misbehaves in the way that its event names."""

import os
import signal
import threading
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from django.db import IntegrityError, close_old_connections, connection, transaction

from landed import Batch, Landed
from landed.frameworks.django import connection as adapter
from landed.providers import Stripe
from trials.models import Entry, Order

landed = Landed("shop", caller="anonymous")
events = landed.webhooks(Stripe(), max_body_bytes=3_000_000)
released = threading.Event()
stopped = threading.Event()


@events.on("checkout.session.completed", atomic=True)
def paid(event):
    order = Order.objects.select_for_update().get(pk=event.object["order"])
    refund.later(order.pk, payment=event.object["payment"])


@landed.effect(Stripe.api(), key="{order}", backoff=0, fail_on=400)
def refund(api, order: int, payment: str):
    state = Order.objects.get(pk=order).state  # an effect may read
    return api.post("/v1/refunds", data={"payment_intent": payment, "reason": state})


@refund.done(atomic=True)
def refunded(result):
    Order.objects.filter(pk=result.key).update(state="refunded" if result.succeeded else "rejected")


@landed.effect(key="{order}", on_unknown="incident")
def doubtful(api, order: int):
    raise TimeoutError


@landed.job(key="{order}", retries=0, atomic=True)
def deadlocked(order: int):
    Entry.objects.create(order_id=order, what="deadlocked")
    if is_first_time("deadlocked"):
        with connection.cursor() as cursor:
            cursor.execute("DO $$ BEGIN RAISE deadlock_detected; END $$")


@landed.job(key="{is_own}", retries=0, atomic=True)
def cut_off(is_own: bool):
    if not is_first_time(f"cut_off {is_own}"):
        return
    with (connection if is_own else connection.copy()).cursor() as cursor:
        cursor.execute("SELECT pg_terminate_backend(pg_backend_pid())")


@landed.job(key="{order}", atomic=True)
def expire(order: int):
    Entry.objects.create(order_id=order, what="job")


@landed.job(key="{orders}", batch=10, retries=0, atomic=True)
def review(orders: Batch[int]):
    for order in orders:
        Entry.objects.create(order=Order.objects.get(pk=order), what=f"one of {len(orders)}")
        with orders.cause(order):
            expire.later(order)


@landed.job(cron="0 3 * * *", timezone="UTC", atomic=True)
def nightly(tick: datetime):
    Order.objects.filter(state="stale").update(state=f"closed at {tick.hour}")


@landed.job(key="{order}", timeout=0.2, retries=0, atomic=True)
def slow(order: int):
    Entry.objects.create(order_id=order, what="slow")
    try:
        while not released.wait(0.02):
            Order.objects.count()
    finally:
        stopped.set()


def die_at_own_commit(*, is_committed):
    """Kill the process at the running handler's commit, and not at one of the dispatcher's."""
    own = connection.connection
    commit = adapter._OwnedConnection.commit

    def commit_or_die(self):
        if self.real is not own:
            return commit(self)
        if is_committed:
            own.commit()
        return die()

    adapter._OwnedConnection.commit = commit_or_die


def is_first_time(name):
    with suppress(FileExistsError):
        Path(os.environ["SCRATCH"], name).touch(exist_ok=False)
        return True
    return False


def die():
    os.kill(os.getpid(), signal.SIGKILL)


@landed.job(atomic=False, backoff=0)
def archive(order: int):
    with transaction.atomic(durable=True):
        Entry.objects.create(order_id=order, what="archived")
    if is_first_time("archive"):
        raise ZeroDivisionError
    expire.later(order)


@events.on("trial", retries=2, backoff=0, atomic=True)
def trial(event):
    how, order = event.object["how"], event.object["order"]
    Entry.objects.create(order_id=order, what=how)
    refund.later(order, payment=f"pi_{order}")
    transaction.on_commit(lambda: Entry.objects.create(order_id=order, what="hook"))
    match how:
        case "raises_once" if is_first_time(how):
            raise ZeroDivisionError
        case "closes_and_raises_once" if is_first_time(how):
            connection.close()
            raise ZeroDivisionError
        case "closes" if is_first_time(how):
            connection.close()
        case "closes_and_continues" if is_first_time(how):
            close_old_connections()
            Order.objects.count()
        case "commits_on_the_driver" if is_first_time(how):
            connection.connection.commit()
            raise ZeroDivisionError
        case "hook_raises":
            transaction.on_commit(lambda: 1 / 0)
        case "hook_closes":
            transaction.on_commit(connection.close)
        case "bad_foreign_key":
            Entry.objects.create(order_id=10**6, what=how)
        case "marked_for_rollback":
            transaction.set_rollback(True)
        case "swallows_an_error":
            with suppress(IntegrityError):
                Order.objects.create(pk=order)
        case "raw_commit":
            with connection.cursor() as cursor:
                cursor.execute("COMMIT")
            raise ZeroDivisionError
        case "kill_in_handler" if is_first_time(how):
            die()
        case "kill_before_commit" if is_first_time(how):
            die_at_own_commit(is_committed=False)
        case "kill_after_commit" if is_first_time(how):
            die_at_own_commit(is_committed=True)
