"""A second sender, which uses a few ids for all of its events, and sends their types in a header.

Its events of the type ``credited`` are top-ups of one wallet. Their handler reads the wallet, takes some time, and writes it
without a lock. It skips an event whose id the wallet already has.
"""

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
from tests.simulation.shop.scenario import (
    App,
    Crash,
    Data,
    Deploy,
    Operate,
    Replay,
    Restart,
    ReuseId,
    Scenario,
    Wait,
)

SOURCE: Final = "cashier"
HANDLERS: Final = {"paid": "h91", "refunded": "h92", "credited": "h93"}
_PAYMENTS: Final = range(900, 908)
_SHARING_AN_ID: Final = range(912, 918)
_WITH_OWN_IDS: Final = (918, 924)
_TOP_UPS: Final = (*_SHARING_AN_ID, *_WITH_OWN_IDS)
ITEMS: Final = (*_PAYMENTS, *_TOP_UPS)


def _id_of(work: Work) -> str:
    return f"payment-{work.item // 6}"


def _type_of(work: Work) -> str:
    if work.item in _TOP_UPS:
        return "credited"
    return "paid" if work.item % 3 else "refunded"


def add_conflicts(scenario: Scenario) -> Scenario:
    """Give some scenarios different deliveries under one id, their redeliveries, and decisions in between."""
    rng, steps = Random(f"conflicts 508414 {scenario.seed}"), list(scenario.steps)
    if rng.random() >= 0.18 or scenario.app.is_ordinary:
        return scenario
    for _ in range(3):
        burst: list[Data] = [
            ReuseId(rng.choice(_PAYMENTS), rng.choice((0, 0, 0, 1)), rng.choice((0, 1)))
            for _ in range(rng.randint(2, 5))
        ]
        if rng.random() < 0.2:
            burst.insert(1, Crash(commits=1, is_after_commit=rng.random() < 0.5))
        burst += [Operate(choice=rng.randrange(24)) for _ in range(rng.randrange(3))]
        start = rng.randint(0, len(steps))
        steps[start:start] = burst
    return replace(scenario, app=replace(scenario.app, has_conflicts=True), steps=tuple(steps))


def add_top_ups(scenario: Scenario) -> Scenario:
    """End some scenarios with top-ups. The earlier steps stay, because seeds are recorded for them."""
    rng = Random(f"top-ups {scenario.seed}")
    if rng.random() >= 0.15 or scenario.app.is_ordinary:
        return scenario
    deploy = Deploy("app", value={"has_conflicts": True, "has_wallet": True})
    # On SQLite, only the calls of two workers overlap.
    steps: list[Data] = [deploy, replace(deploy, overlaps=True)]
    others = Crash(rng.randrange(6)), Restart(), Operate(choice=rng.randrange(24)), Wait(2)
    for next_item in _WITH_OWN_IDS:
        items = rng.sample(_SHARING_AN_ID, rng.randint(3, 4))
        steps += [ReuseId(item, rng.choice((0, 0, 0, 1)), rng.randrange(2)) for item in items]
        steps += Replay("conflicts"), ReuseId(next_item, process=1)
        steps += rng.sample(others, rng.randint(0, 2))
    return replace(scenario, steps=(*scenario.steps, *steps))


def register(landed: Landed, app: App) -> Any:
    """Return the application's source for this sender."""

    def read(headers: Any, body: bytes) -> ProviderEvent:
        return ProviderEvent(headers["id"], headers["type"], subject=json.loads(body)["item"])

    provider = Webhook(SOURCE, verify=lambda *_: True, read=read, headers=["id", "type", "item"])
    return landed.webhooks(provider, tenant="{tenant}" if app.options.get("tenants") else None)


def create_request(work: Work) -> dict[str, Any]:
    """Return the arguments of the POST that delivers an event."""
    wallet = {"id": "wallet"} if work.item in _TOP_UPS else {}
    return {
        "url": f"/{SOURCE}",
        "headers": {"id": _id_of(work), "type": _type_of(work), "item": str(work.item)},
        "json": {"item": f"i{work.item}", "tenant": work.tenant, **wallet},
    }


def can_handle(app: App, work: Work) -> bool:
    """Return whether a release has the handler of an event of this sender."""
    return app.has_wallet if work.item in _TOP_UPS else app.has_conflicts


def read_wallet(history: History, tenant: str | None) -> dict[str, int]:
    """Return the committed amounts of a tenant's wallet, by the ids of their events."""
    writes = [f for f in history.find("handled_reused") if f.wallet and f.work.tenant == tenant]
    return writes[-1].wallet if writes else {}


def find_wrong_wallets(history: History) -> Iterator[str]:
    """Yield a message for each wallet that lacks a top-up whose handler has returned, or has one twice."""
    returned = history.works("topped_up")
    for tenant in dict.fromkeys(work.tenant for work in returned):
        amounts = sorted(read_wallet(history, tenant).values())
        expected = sorted(work.item for work in returned if work.tenant == tenant)
        if not set(expected) <= set(amounts) or len(set(amounts)) < len(amounts):
            yield f"the wallet of {tenant} has {amounts}, after the top-ups {expected}"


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
    ids = Counter((fact.work.tenant, fact.id) for fact in history.find("handled_reused"))
    yield from (f"{count} events had the id {id}" for id, count in ids.items() if count > 1)
    for id, count in unreleased.items():
        if count > 1:
            yield f"{count} deliveries under {id} were handled without an operator"
