"""A second sender, which uses two ids for all of its events, and sends their types in a header."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from random import Random
from typing import Any, Final

from landed import Landed
from landed.inbox import ProviderEvent
from landed.providers import Webhook
from tests.simulation.shop.history import History, Work
from tests.simulation.shop.scenario import App, Crash, Data, Operate, ReuseId, Scenario

SOURCE: Final = "cashier"
HANDLERS: Final = {"paid": "h91", "refunded": "h92"}
ITEMS: Final = range(900, 908)


def _id_of(work: Work) -> str:
    return f"payment-{work.item // 6}"


def _type_of(work: Work) -> str:
    return "paid" if work.item % 3 else "refunded"


def add_conflicts(scenario: Scenario) -> Scenario:
    """Give some scenarios different deliveries under one id, their redeliveries, and decisions in between."""
    rng, steps = Random(f"conflicts 508414 {scenario.seed}"), list(scenario.steps)
    if rng.random() >= 0.18 or scenario.app.is_ordinary:
        return scenario
    for _ in range(3):
        burst: list[Data] = [
            ReuseId(rng.choice(ITEMS), rng.choice((0, 0, 0, 1)), rng.choice((0, 1)))
            for _ in range(rng.randint(2, 5))
        ]
        if rng.random() < 0.2:
            burst.insert(1, Crash(commits=1, is_after_commit=rng.random() < 0.5))
        burst += [Operate(choice=rng.randrange(24)) for _ in range(rng.randrange(3))]
        start = rng.randint(0, len(steps))
        steps[start:start] = burst
    return replace(scenario, app=replace(scenario.app, has_conflicts=True), steps=tuple(steps))


def register(landed: Landed, app: App) -> Any:
    """Return the application's source for this sender."""

    def read(headers: Any, body: bytes) -> ProviderEvent:
        return ProviderEvent(headers["id"], headers["type"], subject=json.loads(body)["item"])

    provider = Webhook(SOURCE, verify=lambda *_: True, read=read, headers=["id", "type", "item"])
    return landed.webhooks(provider, tenant="{tenant}" if app.options.get("tenants") else None)


def create_request(work: Work) -> dict[str, Any]:
    """Return the arguments of the POST that delivers an event."""
    return {
        "url": f"/{SOURCE}",
        "headers": {"id": _id_of(work), "type": _type_of(work), "item": str(work.item)},
        "json": {"item": f"i{work.item}", "tenant": work.tenant},
    }


def find_lost(history: History, incidents: list[dict[str, Any]]) -> Iterator[Work]:
    """Yield the acknowledged deliveries that were neither handled nor rejected, and have no incident."""
    reported = {work for incident in incidents for work in incident["works"]}
    explained = {*reported, *history.works("discarded"), *history.works("handled_reused")}
    for work in history.works("acknowledged_reused"):
        if not {work, work.of(HANDLERS[_type_of(work)])} & explained:
            yield work


def find_mishandled(history: History) -> Iterator[str]:
    """Yield a message for each run that is repeated, unapproved, or mixed with another delivery."""
    unreleased: Counter[object] = Counter()
    for work in history.works("handled_reused"):
        runs = [(fact.type, fact.header) for fact in history.find("handled_reused", work)]
        if runs != [(_type_of(work), str(work.item))] or history.find("discarded", work):
            yield f"{work} is {_type_of(work)}, and was handled as {runs}"
        unreleased[work.tenant, _id_of(work)] += not history.find("released", work)
    for id, count in unreleased.items():
        if count > 1:
            yield f"{count} deliveries under {id} were handled without an operator"
