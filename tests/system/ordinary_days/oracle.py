"""Compares what each customer should have received with the fake providers' records.

It reads the service's own tables too, but none of Landed's.
"""

from __future__ import annotations

import json
from collections import Counter
from dataclasses import dataclass, field

from examples.applications.subscriptions.fake_providers import FakeProviders

from tests.system.ordinary_days.deployment import Deployment
from tests.system.ordinary_days.traffic import CREDITS, Customer

SUBSCRIBED = ["customer", "subscription", "payment_intent"]
READY = [*SUBSCRIBED, "workspace", "state ready", "mail welcome", "webhook workspace.ready"]
PURCHASE = ["payment_intent", "credits", "webhook credits.purchased"]
EXPECTED = {
    "is declined": ["customer", "state declined"],
    "is refused": [*SUBSCRIBED, "refund", "cancellation", "state refused", "mail refused"],
    "buys": READY,
    "keeps buying": READY,
    "exports": [*READY, "export", "mail export_ready"],
    "pays late": READY,
    "never pays": [*READY, "mail payment_failed", "mail payment_reminder"],
}
OPTIONAL = {"pays late": ["mail payment_failed"]}  # the payment can overtake it
ACCOUNTS = """
    SELECT id, state, billing_status,
        (SELECT coalesce(sum(credits), 0) FROM purchases WHERE account_id = accounts.id)
    FROM accounts
"""


@dataclass
class Findings:
    """One description for each affected customer."""

    wrong: list[str] = field(default_factory=list)
    """Something happened that should not have, or happened twice."""
    stranded: list[str] = field(default_factory=list)
    """Nothing is wrong, but something has not happened yet."""


def check_customers(deployment: Deployment, customers: list[Customer]) -> Findings:
    findings = Findings()
    accounts = {row[0]: row[1:] for row in deployment.postgres.query(ACCOUNTS)}
    for customer in customers:
        records = Counter(read_providers(deployment.providers, customer))
        state, billing_status, credits = accounts.get(customer.account, ("signing_up", None, 0))
        records["credits"] = credits // CREDITS
        if state not in ("signing_up", "provisioning"):
            records[f"state {state}"] = 1
        if customer.export is not None:
            records["export" if is_export_correct(customer) else "incorrect export"] = 1

        expected = Counter(EXPECTED[customer.story] + PURCHASE * customer.purchases)
        excess = records - expected - Counter(OPTIONAL.get(customer.story))
        missing = list(expected - records)
        if status := read_stripe_status(deployment.providers, customer):
            if billing_status != status:
                missing.append("current billing status")
            events = read_webhooks(deployment.providers, customer)
            if not any(event["data"] == {"status": status} for event in events):
                missing.append("webhook billing.changed")
        if customer.hanging_url:
            missing = [record for record in missing if not record.startswith("webhook")]

        if customer.error:
            findings.wrong.append(customer.error)
        elif excess:
            findings.wrong.append(f"unexpected {', '.join(sorted(excess))}")
        elif customer.waits_for:
            findings.stranded.append(f"waits for {customer.waits_for}")
        elif missing:
            findings.stranded.append(f"no {', '.join(missing)}")
    return findings


def read_providers(providers: FakeProviders, customer: Customer) -> list[str]:
    """List what the providers have executed for a customer."""
    records = ["workspace" for _ in providers.hosting.find_workspaces(customer.account)]
    stripe = providers.stripe
    for stripe_customer in stripe.find("customer", email=customer.email):
        records.append("customer")
        for kind in ("subscription", "payment_intent", "refund"):
            records += [kind for _ in stripe.find(kind, customer=stripe_customer["id"])]
        if stripe.find("subscription", customer=stripe_customer["id"], cancel_at_period_end=True):
            records.append("cancellation")

    # A mail is sent at least once, so a repeat of the same mail is allowed.
    mails = [mail for mail in providers.mails if mail["to"] == customer.email]
    distinct = {(mail["template"], mail["about"]) for mail in mails}
    records += [f"mail {template}" for template, _ in distinct]

    # How many changes of the billing status the service sees depends on timing.
    types = [event["type"] for event in read_webhooks(providers, customer)]
    return records + [f"webhook {type}" for type in types if type != "billing.changed"]


def read_webhooks(providers: FakeProviders, customer: Customer) -> list[dict]:
    """Return a customer's events, deduplicated by id as their server would."""
    bodies = {hook["headers"]["webhook-id"]: hook["body"] for hook in providers.webhooks}
    events = map(json.loads, bodies.values())
    return [event for event in events if event["account"] == customer.account]


def read_stripe_status(providers: FakeProviders, customer: Customer) -> str | None:
    for stripe_customer in providers.stripe.find("customer", email=customer.email):
        for subscription in providers.stripe.find("subscription", customer=stripe_customer["id"]):
            return subscription["status"]
    return None


def is_export_correct(customer: Customer) -> bool:
    rows = [f"{month},{customer.account * month}" for month in range(1, 13)]
    return customer.export.splitlines() == ["month,requests", *rows]
