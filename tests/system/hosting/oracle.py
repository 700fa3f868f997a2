"""Compares the clients' records with the shop's own table and the bank's charges.

It reads none of Landed's tables.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict

from tests.system.hosting.deployment import Deployment
from tests.system.hosting.traffic import BUSY, IN_PROGRESS, Exchange

CONSEQUENCES = {
    "plain": ["plain"],
    "once": ["once"],
    "run": ["run", "job"],
    "webhook": ["webhook"],
    "sms": ["sms"],
    "pay": ["charge", "paid"],
    "card": ["card"],
    "dashboard": [],
    "process": [],
}
BUSY_SHARE_MAX = 0.03
STARTUP_JOB = ("job", 0)
STARTUP_EVENT = ("card", 0)
LOGGED_PROBLEMS = re.compile(
    r"Traceback \(most recent call last\)|too many connections|WORKER TIMEOUT|NO MERCY|SIGKILL"
)


def list_expected(deployment: Deployment, exchanges: list[Exchange]) -> Counter[tuple[str, int]]:
    """List what must happen exactly once, because its request was acknowledged."""
    at_startup = {STARTUP_JOB, STARTUP_EVENT} if deployment.row.is_sqlite else {STARTUP_JOB}
    expected = at_startup if deployment.row.server.enqueues_at_startup else set()
    for exchange in exchanges:
        if exchange.is_acknowledged:
            expected.update((kind, exchange.number) for kind in CONSEQUENCES[exchange.route])
    return Counter(expected)


def list_happened(deployment: Deployment) -> Counter[tuple[str, int]]:
    charges = [("charge", number) for number in deployment.bank.charges]
    return Counter(deployment.query("SELECT kind, number FROM marks") + charges)


def list_missing(deployment: Deployment, exchanges: list[Exchange]) -> list[tuple[str, int]]:
    return list(list_expected(deployment, exchanges) - list_happened(deployment))


def check_consequences(deployment: Deployment, exchanges: list[Exchange]) -> list[str]:
    expected = list_expected(deployment, exchanges)
    happened = list_happened(deployment)
    # A plain request that got no response has an unknown outcome.
    possible = Counter(
        ("plain", e.number) for e in exchanges if e.route == "plain" and not e.status
    )
    failures = [f"acknowledged, but lost: {kind}" for kind, _ in expected - happened]
    for kind, number in happened - expected - possible:
        problem = (
            "happened twice" if happened[kind, number] > 1 else "happened, but not acknowledged"
        )
        failures.append(f"{problem}: {kind}")
    return failures


def is_acceptable(exchange: Exchange) -> bool:
    if exchange.status is None:
        # Servers close connections that they have accepted but not read, also without Landed.
        return exchange.phase == "recycling"
    if exchange.route == "plain":
        return exchange.is_acknowledged
    if exchange.status == BUSY:
        # On a slow machine, a duplicate can wait too long for a lock. The first requests have none.
        return exchange.has_retry_after and exchange.phase != "starting"
    return exchange.is_acknowledged or exchange.status in IN_PROGRESS


def check_responses(exchanges: list[Exchange]) -> list[str]:
    failures = []
    bodies = defaultdict(set)
    for exchange in exchanges:
        if exchange.is_acknowledged:
            bodies[exchange.route, exchange.number].add(exchange.body)
        elif not is_acceptable(exchange):
            body = " ".join(exchange.body.split())[:120]
            failures.append(f"{exchange.route} got {exchange.status or 'no response'}: {body}")
    if sum(exchange.status == BUSY for exchange in exchanges) > BUSY_SHARE_MAX * len(exchanges):
        failures.append(f"more than {BUSY_SHARE_MAX:.0%} of the responses were a 503")
    for (route, _), distinct in bodies.items():
        if route in ("run", "once", "pay", "card") and len(distinct) > 1:
            failures.append(f"a duplicate of {route} got another response")
    return failures


def check_versions(top_ups: list[dict]) -> list[str]:
    """Require that the commands of all processes gave each card the versions 1, 2, 3 and so on."""
    versions = defaultdict(list)
    for top_up in top_ups:
        versions[top_up["card"]].append(top_up["version"])
    return [
        f"{card} skipped or repeated a version"
        for card, numbers in versions.items()
        if sorted(numbers) != list(range(1, len(numbers) + 1))
    ]


def check_logs(deployment: Deployment) -> list[str]:
    """Find what a retry or a restart hid from the clients."""
    return [
        f"{log.name} has: {problem}"
        for log in deployment.machine.folder.glob("*.log")
        for problem in LOGGED_PROBLEMS.findall(log.read_text(errors="replace"))
    ]


def check_journal_mode(deployment: Deployment) -> list[str]:
    if not deployment.row.is_sqlite:
        return []
    [(mode,)] = deployment.query("PRAGMA journal_mode")
    chosen = "wal" if deployment.row.driver == "sqlite-wal" else "delete"
    return [] if mode == chosen else [f"the journal mode changed from {chosen} to {mode}"]
