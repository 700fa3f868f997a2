"""Customers who use the service over HTTP, each on a thread, and who retry as the docs advise."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from uuid import uuid4

import httpx
from examples.applications.subscriptions.fake_providers import DECLINED_CARD, FULL_REGION, GOOD_CARD

from tests.system.ordinary_days.deployment import Deployment

STORIES = ("buys", "exports", "is refused", "pays late", "buys", "never pays", "is declined")
CREDITS = 10
RETRY_S = 4
REMINDER_S = 20
DAY_S = 86_400


class StoppedError(Exception):
    """The rehearsal has ended while a customer was still waiting."""


@dataclass
class Customer:
    """What a customer wants, and what the service has told them."""

    email: str
    story: str
    hanging_url: str | None
    account: int | None = None
    token: str = "none"
    purchases: int = 0
    export: str | None = None
    waits_for: str | None = "the sign-up"
    error: str | None = None


class Traffic:
    """A stream of new customers, one every ``interval_s`` seconds."""

    def __init__(self, deployment: Deployment) -> None:
        self.customers: list[Customer] = []
        self.interval_s = 6.0
        self._deployment = deployment
        self._numbers = count()
        self._closed = threading.Event()
        self._stopped = threading.Event()
        self._arrivals = threading.Thread(target=self._arrive, daemon=True)
        self._arrivals.start()

    def add_customer(self, story: str | None = None, hanging_url: str | None = None) -> Customer:
        number = next(self._numbers)
        story = story or STORIES[number % len(STORIES)]
        customer = Customer(f"customer{number}@example.org", story, hanging_url)
        self.customers.append(customer)
        threading.Thread(target=self._run, args=[customer], daemon=True).start()
        return customer

    def stop_arrivals(self) -> None:
        self._closed.set()
        self._arrivals.join()

    def stop(self) -> None:
        self.stop_arrivals()
        self._stopped.set()

    def _arrive(self) -> None:
        self.add_customer("keeps buying")  # so that every event meets a purchase
        while not self._closed.is_set():
            self.add_customer()
            self._closed.wait(self.interval_s)

    def _run(self, customer: Customer) -> None:
        try:
            self._play_story(customer)
        except StoppedError:
            return
        except httpx.HTTPStatusError as error:
            customer.error = f"status {error.response.status_code} for {customer.waits_for}"
        customer.waits_for = None

    def _play_story(self, customer: Customer) -> None:
        if self._sign_up(customer) != "ready":
            return
        match customer.story:
            case "buys":
                self._buy(customer)
            case "keeps buying":
                while not self._closed.wait(self.interval_s):
                    self._buy(customer)
            case "exports":
                self._export(customer)
            case "pays late" | "never pays":
                self._miss_payment(customer)

    def _sign_up(self, customer: Customer) -> str:
        form = {
            "email": customer.email,
            "region": FULL_REGION if customer.story == "is refused" else "europe",
            "payment_method": DECLINED_CARD if customer.story == "is declined" else GOOD_CARD,
            "webhook_url": customer.hanging_url or f"{self._deployment.providers_url}/customer/200",
        }
        credentials = self._request(customer, "POST", "/accounts", form)
        customer.account = credentials["id"]
        customer.token = credentials["token"]
        customer.waits_for = "the workspace"
        unfinished = ("signing_up", "provisioning")
        account = self._poll(customer, "/account", lambda body: body["state"] not in unfinished)
        return account["state"]

    def _buy(self, customer: Customer) -> None:
        customer.waits_for = "a purchase"
        order = {"credits": CREDITS, "payment_method": GOOD_CARD}
        customer.purchases += 1
        self._request(customer, "POST", "/credits", order)

    def _export(self, customer: Customer) -> None:
        customer.waits_for = "the export"
        path = f"/exports/{self._request(customer, 'POST', '/exports')['id']}"
        customer.export = self._poll(customer, path, lambda body: body["percent"] == 100)["csv"]

    def _miss_payment(self, customer: Customer) -> None:
        customer.waits_for = "the time of the reminder"
        stripe = self._deployment.providers.stripe
        stripe_customer = stripe.find("customer", email=customer.email)[0]
        subscription = stripe.find("subscription", customer=stripe_customer["id"])[0]
        # The service sends its reminder a day before Stripe's next attempt.
        invoice = stripe.fail_renewal(subscription, time.time() + DAY_S + REMINDER_S)
        self._pause(5)
        if customer.story == "pays late":
            stripe.pay(invoice)
        self._pause(REMINDER_S)

    def _poll(self, customer: Customer, path: str, is_finished: Callable[[dict], bool]) -> dict:
        for pause_s in count(RETRY_S):
            self._pause(pause_s)
            body = self._request(customer, "GET", path)
            if is_finished(body):
                break
        return body

    def _request(self, customer: Customer, method: str, path: str, body: object = None) -> dict:
        """Retry a lost response, a 409 and a 5xx with the same key."""
        url = self._deployment.url + path
        headers = {"Authorization": f"Bearer {customer.token}", "Idempotency-Key": str(uuid4())}
        pauses_s = count(RETRY_S)
        while True:
            with suppress(httpx.TransportError):
                response = self._deployment.http.request(method, url, json=body, headers=headers)
                if response.status_code != 409 and not response.is_server_error:
                    return response.raise_for_status().json()
            self._pause(next(pauses_s))

    def _pause(self, seconds: float) -> None:
        if self._stopped.wait(seconds):
            raise StoppedError
